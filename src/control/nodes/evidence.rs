//! What the client probes of all nodes show about the current master of one instance.

use serde::{Deserialize, Serialize};
use vrrpd_proto::track::FailureKind;

use super::own_member::{OwnMember, OwnProbe};
use super::router::Member;
use crate::api::Timestamp;

/// The variants are ordered from the strongest evidence to the weakest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Evidence {
    /// The last run has succeeded. It began after this node's last state change and after the holder's notify scripts.
    Answered {
        holder: String,
        observer: String,
        is_own: bool,
        began: Timestamp,
    },
    Unanswered {
        observer: String,
        error: String,
        kind: FailureKind,
    },
    /// A probe runs or is about to, but has no result that counts yet.
    Pending,
    /// A node may begin to probe. The text says why it does not yet.
    Awaited(String),
    /// No node will probe, for the given reason if there is a particular one.
    NoObserver(Option<String>),
}

impl Evidence {
    /// Returns the strongest evidence of any node. Among equals, this node's own is the most recent. An answer counts if
    /// its run began at `counts_from` or later.
    pub(super) fn of(member: &OwnMember<'_>, counts_from: Timestamp) -> Self {
        let mut strongest = Self::of_own_probe(member, counts_from);
        for peer in member.peers().filter(|peer| !member.is_holder(*peer)) {
            let evidence = Self::of_peer(member, peer, counts_from);
            if evidence.strength() > strongest.strength() {
                strongest = evidence;
            }
        }

        if strongest == Self::NoObserver(None)
            && let Some(unknown) = member.cluster().unknown_nodes().into_iter().next()
        {
            return Self::NoObserver(Some(unknown.description));
        }
        strongest
    }

    /// Whether there is nothing to wait for.
    pub(crate) fn is_settled(&self) -> bool {
        matches!(self, Self::Answered { .. } | Self::NoObserver(_))
    }

    fn strength(&self) -> u8 {
        match self {
            Self::NoObserver(None) => 0,
            Self::NoObserver(Some(_)) => 1,
            Self::Awaited(_) => 2,
            Self::Pending => 3,
            Self::Unanswered { .. } => 4,
            Self::Answered { .. } => 5,
        }
    }

    fn of_own_probe(member: &OwnMember<'_>, counts_from: Timestamp) -> Self {
        match &member.own().probe {
            OwnProbe::Usable(_) if !member.member().is_master() => {
                Self::of_runs(member, member.member(), counts_from)
            }
            OwnProbe::Usable(_) | OwnProbe::None => Self::NoObserver(None),
            OwnProbe::Paused(reason) => {
                Self::NoObserver(Some(format!("the client probe is paused: {reason}")))
            }
        }
    }

    fn of_peer(member: &OwnMember<'_>, peer: Member<'_>, counts_from: Timestamp) -> Self {
        let (report, label) = (peer.report, member.cluster().label(peer.node));
        if report.client_probe.is_some() {
            return Self::of_runs(member, peer, counts_from);
        }
        // Whether the master that this node has replaced will run a probe shows only when it has left MASTER.
        if member.member().is_master() && peer.is_master() {
            return Self::Pending;
        }

        match &report.paused_probe {
            Some(pause) => {
                let reason = format!("the client probe on {label} is paused: {}", pause.reason);
                if pause.awaits_master { Self::Awaited(reason) } else { Self::NoObserver(Some(reason)) }
            }
            None => Self::NoObserver(None),
        }
    }

    /// Returns the evidence of a node whose probe runs, or begins when it hears the holder.
    fn of_runs(member: &OwnMember<'_>, observer: Member<'_>, counts_from: Timestamp) -> Self {
        let Some(probe) = observer.report.client_probe.as_ref().filter(|_| !member.is_outdated(observer))
        else {
            return Self::Pending;
        };

        let label = member.cluster().label(observer.node).to_owned();
        if let Some(began) = member.passed_run(observer).filter(|began| *began >= counts_from)
            && let Some(holder) = member.holder_label()
        {
            let is_own = member.cluster().is_local(observer.node);
            return Self::Answered { holder, observer: label, is_own, began };
        }
        if probe.error.is_empty() {
            return Self::Pending;
        }
        Self::Unanswered {
            observer: label,
            error: probe.error.clone(),
            kind: probe.failure.unwrap_or_default(),
        }
    }
}
