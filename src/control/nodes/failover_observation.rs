//! What `client_probe ... failover` needs to know about a sync group or an ungrouped instance.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_proto::track::FailureKind;

use super::observers::FailingObserver;
use super::own_member::OwnMember;
use super::succession::Succession;
use crate::api::Timestamp;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailoverObservation {
    /// Set if this node is MASTER, and a probe with `failover` is failing on another node and passing on none.
    pub(crate) outage: Option<Outage>,
    /// Why `switchover` would be refused, if there is an outage.
    pub(crate) refusal: Option<String>,
    /// Whether every probe with `failover` is passing on some node.
    pub(crate) is_passing: bool,
    /// Another node that is verifying a move, and may undo it.
    pub(crate) verifying_peer: Option<String>,
    /// Another node whose automatic switchover has not helped.
    pub(crate) suspended_peer: Option<String>,
    /// Whether this node has received no advert since its automatic switchover began.
    pub(crate) is_master_unheard: bool,
    /// The source address of a node that has just reported MASTER, while [`Self::is_master_unheard`] is set.
    pub(crate) reported_master: Option<IpAddr>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Outage {
    pub(crate) observer: String,
    pub(crate) error: String,
    /// When the observer has made its report, by its own clock.
    pub(crate) reported_at: Timestamp,
}

impl FailoverObservation {
    /// Returns `None` unless a client probe of `members` has `failover`. `succession` is set if this node is MASTER, and
    /// `scripts_end` is when the holder's notify scripts have ended.
    pub(super) fn of(
        members: &[OwnMember<'_>],
        succession: Option<&Succession<'_>>,
        scripts_end: Option<Timestamp>,
    ) -> Option<Self> {
        let with_keyword: Vec<_> = members.iter().filter(|member| member.own().has_failover).collect();
        let first = with_keyword.first()?;
        let cluster = first.cluster();

        let outage = with_keyword.iter().find_map(|member| outage(member, scripts_end));
        let mut observation = Self {
            refusal: outage.as_ref().and(succession).and_then(Succession::refusal),
            outage,
            is_passing: with_keyword.iter().all(|member| member.is_verified()),
            is_master_unheard: first.own().is_master_unheard,
            ..Self::default()
        };
        for peer in with_keyword.iter().flat_map(|member| member.peers()) {
            let label = || Some(cluster.label(peer.node).to_owned());
            if peer.report.verifies_move {
                observation.verifying_peer = label();
            }
            if peer.report.failover_suspended {
                observation.suspended_peer = label();
            }
        }
        if observation.is_master_unheard {
            let master = first.peers().find(|peer| peer.is_master() && first.is_current(*peer));
            observation.reported_master = master.map(|master| cluster.source(master));
        }
        Some(observation)
    }
}

/// Returns the failure that another node has just reported, if it shows that this node serves no client.
fn outage(member: &OwnMember<'_>, scripts_end: Option<Timestamp>) -> Option<Outage> {
    if !member.member().is_master() || member.is_verified() {
        return None;
    }
    // A notify script may be restarting the service, even if an early run was answered.
    let has_served =
        member.peers().any(|peer| member.answered_run(peer).is_some_and(|began| Some(began) >= scripts_end));
    if member.is_starting_up() && !has_served {
        return None;
    }

    let cluster = member.cluster();
    for &FailingObserver { member: observer, error, kind } in member.observers().failing() {
        let is_inherited = observer.report.client_probe.as_ref().is_some_and(|probe| probe.inherited);
        if member.is_current(observer) && !is_inherited && kind != FailureKind::Local {
            return Some(Outage {
                observer: cluster.label(observer.node).to_owned(),
                error: error.to_owned(),
                reported_at: cluster.report(observer.node)?.at,
            });
        }
    }
    None
}
