//! What `client_probe ... failover` needs to know about a sync group or an ungrouped instance.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_proto::track::{FailureKind, ProbePath};

use super::comparison::Comparison;
use super::observers::FailingObserver;
use super::own_member::OwnMember;
use super::report::InstanceReport;
use super::router::Member;
use super::succession::Succession;
use crate::api::{OwnTestState, Timestamp};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailoverObservation {
    /// Set if this node is MASTER, and a probe with `failover` is failing on another node and passing on none.
    pub(crate) outage: Option<Outage>,
    /// Why no other node can take over, if there is an outage.
    pub(crate) refusal: Option<String>,
    /// The instances of this master against which the last run of a probe has failed, which may become an outage.
    pub(crate) failures: Vec<ProbeFailures>,
    /// Whether every probe with `failover` is passing on some node.
    pub(crate) is_passing: bool,
    /// Whether any node reports that the probe or its own test has ever passed.
    pub(crate) has_ever_passed: bool,
    /// For how long this node has been in its state.
    pub(crate) time_in_state: Duration,
    /// Whether this node is unserving until its own test has passed for long enough.
    pub(crate) awaits_own_test: bool,
    /// For how long all own tests of this node have been passing.
    pub(crate) own_test_passing_for: Option<Duration>,
    /// Set if another node reports that this one has failed the verification of a move.
    pub(crate) failed_verification: Option<FailedVerification>,
    /// Another node that is verifying a move, and may undo it.
    pub(crate) verifying_peer: Option<String>,
    /// Whether this node has received no advert since it became unserving.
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
    pub(crate) comparison: Comparison,
    /// The state of the own test on this node and on each backup.
    pub(crate) own_tests: Vec<OwnTestState>,
    /// The nodes of which one would take over.
    pub(crate) successors: Vec<String>,
    /// Whether one of those nodes is unserving, as after it has given way to this one.
    pub(crate) has_unserving_successor: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProbeFailures {
    pub(crate) instance: String,
    pub(crate) paths: Vec<ProbePath>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailedVerification {
    pub(crate) observer: String,
    pub(crate) error: String,
    /// The time by the observer's clock, which identifies the verification.
    pub(crate) at: Timestamp,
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
        let peers = || with_keyword.iter().flat_map(|member| member.peers());

        let outage = succession.and_then(|succession| {
            with_keyword.iter().find_map(|member| outage(member, succession, scripts_end))
        });
        let verifying_peer = peers().find(|peer| peer.report.verifies_move);
        let is_master_unheard = first.own().is_master_unheard;
        Some(Self {
            refusal: outage.as_ref().and(succession).and_then(Succession::refusal),
            outage,
            failures: with_keyword.iter().filter_map(|member| probe_failures(member)).collect(),
            is_passing: with_keyword.iter().all(|member| member.is_verified()),
            has_ever_passed: with_keyword.iter().any(|member| has_ever_passed(member.report()))
                || peers().any(|peer| has_ever_passed(peer.report)),
            time_in_state: first.time_since(first.report().since),
            awaits_own_test: first.own().awaits_own_test,
            own_test_passing_for: own_test_passing_for(&with_keyword),
            failed_verification: failed_verification(first),
            verifying_peer: verifying_peer.map(|peer| cluster.label(peer.node).to_owned()),
            is_master_unheard,
            reported_master: if is_master_unheard { reported_master(first) } else { None },
        })
    }
}

/// Returns the failure that another node has just reported, if it shows that this node may serve no client.
fn outage(
    member: &OwnMember<'_>,
    succession: &Succession<'_>,
    scripts_end: Option<Timestamp>,
) -> Option<Outage> {
    if !member.member().is_master() || member.is_verified() {
        return None;
    }
    // A notify script may be restarting the service, even if an early run was answered.
    let has_served =
        member.peers().any(|peer| member.answered_run(peer).is_some_and(|began| Some(began) >= scripts_end));
    if member.is_starting_up() && !has_served {
        return None;
    }

    let counts = |failing: &&FailingObserver<'_>| {
        let is_inherited = failing.member.report.client_probe.as_ref().is_some_and(|probe| probe.inherited);
        member.is_current(failing.member) && !is_inherited && failing.kind != FailureKind::Local
    };
    let failing = member.observers().failing().iter().find(counts)?;

    // A node that is not next in the election gets the VIPs when the one before it gives way too.
    let successors = succession.next_masters();
    let mut backups = Vec::new();
    for peer in member.peers() {
        if successors.contains(&peer.node) || peer.can_win() && !peer.report.is_unserving() {
            backups.push(peer.report);
        }
    }

    let cluster = member.cluster();
    let tested = std::iter::once(member.report()).chain(backups.iter().copied());
    Some(Outage {
        observer: cluster.label(failing.member.node).to_owned(),
        error: failing.error.to_owned(),
        reported_at: cluster.report(failing.member.node)?.at,
        comparison: Comparison::of(member.report(), &backups),
        own_tests: tested.map(|report| report.own_test_state().clone()).collect(),
        successors: successors.iter().map(|node| cluster.label(*node).to_owned()).collect(),
        has_unserving_successor: backups.iter().any(|backup| backup.is_unserving()),
    })
}

fn probe_failures(member: &OwnMember<'_>) -> Option<ProbeFailures> {
    if !member.member().is_master() {
        return None;
    }
    let mut probes = Vec::new();
    for peer in member.peers().filter(|peer| !member.is_outdated(*peer)) {
        probes.extend(peer.report.client_probe.as_ref().filter(|probe| !probe.error.is_empty()));
    }
    (!probes.is_empty()).then(|| ProbeFailures {
        instance: member.report().name.clone(),
        paths: probes.iter().flat_map(|probe| &probe.failed_paths).copied().collect(),
    })
}

fn has_ever_passed(report: &InstanceReport) -> bool {
    report.probe_has_passed
        || report.client_probe.as_ref().is_some_and(|probe| probe.answered_at.is_some())
        || matches!(report.own_test_state(), OwnTestState::Passing | OwnTestState::Failing)
}

/// An own test that is unknown is left out, because it cannot have been the one that has failed.
fn own_test_passing_for(members: &[&OwnMember<'_>]) -> Option<Duration> {
    let mut times = Vec::new();
    for member in members {
        let Some(test) = &member.report().own_test else { continue };
        match test.state {
            OwnTestState::Passing => times.push(member.time_since(test.since)),
            OwnTestState::Unknown => {}
            _ => return None,
        }
    }
    times.into_iter().min()
}

fn failed_verification(member: &OwnMember<'_>) -> Option<FailedVerification> {
    let cluster = member.cluster();
    for peer in member.peers().filter(|peer| member.is_current(*peer)) {
        if let Some(failed) = &peer.report.failed_successor
            && failed.node == cluster.label(member.member().node)
        {
            let observer = cluster.label(peer.node).to_owned();
            return Some(FailedVerification { observer, error: failed.error.clone(), at: failed.at });
        }
    }
    None
}

/// Returns the master that `member` must leave the VIPs to. Of two unserving masters, only the earlier one does.
fn reported_master(member: &OwnMember<'_>) -> Option<IpAddr> {
    let cluster = member.cluster();
    let takes_precedence = |peer: Member<'_>| {
        !member.member().is_master()
            || !peer.report.is_unserving()
            || cluster.local_time(peer.node, peer.report.since) > member.report().since
    };
    let master = member
        .peers()
        .find(|peer| peer.is_master() && member.is_current(*peer) && takes_precedence(*peer))?;
    Some(cluster.source(master))
}
