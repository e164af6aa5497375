//! The events of a plan: failures, repairs and reloads.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use super::policy::Tracker;
use super::site::Edit;
use crate::clock::SECOND;
use crate::topology::{Lan, Node, Server};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Node(Node, NodeFailure),
    Network(NetworkFailure),
    Server(Server, ServerFailure),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeFailure {
    Tracker(Tracker),
    Stopped,
    /// All processes of the node are suspended, but its kernel still replies.
    Paused,
    InterfaceDown(Lan),
    InterfaceDeleted(Lan),
    AddressesFlushed(Lan),
    /// A firewall drops incoming adverts.
    AdvertsDropped,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NetworkFailure {
    NoCarrier(Node, Lan),
    /// Every node loses its carrier on this LAN.
    SwitchDown(Lan),
    /// The node keeps its carrier, but the switch forwards none of its frames.
    Disconnected(Node, Lan),
    DisconnectedFromBothLans(Node),
    /// The nodes reach the client and the real servers, but not each other.
    SplitBrain,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServerFailure {
    /// The server closes its connections and refuses new ones.
    Stopped,
    /// Only the health check fails.
    Unhealthy,
    Disconnected,
}

impl Failure {
    /// Returns how much the time until a daemon detects the failure or its repair varies between runs.
    fn jitter(self) -> Duration {
        match self {
            // The kernel reports carrier changes at most once per second.
            Self::Network(NetworkFailure::NoCarrier(..) | NetworkFailure::SwitchDown(_))
            | Self::Node(_, NodeFailure::InterfaceDown(_) | NodeFailure::InterfaceDeleted(_))
            | Self::Node(_, NodeFailure::Tracker(Tracker::Uplink)) => SECOND,
            // Track scripts run once per second.
            Self::Node(_, NodeFailure::Tracker(Tracker::Script)) => SECOND,
            Self::Node(..) | Self::Network(_) | Self::Server(..) => Duration::ZERO,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    StartAll,
    Fail(Failure),
    Repair(Failure),
    FailFor(Failure, Duration),
    /// Deletes a VIP from whichever node holds it.
    DeleteVip(IpAddr),
    /// Edits the configuration, and reloads these nodes in this order.
    Reload(Edit, Vec<Node>),
}

/// Actions that follow each other at once. The cluster settles and is judged after each event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    number: usize,
    actions: Vec<Action>,
}

impl Event {
    pub(super) fn new(number: usize, actions: Vec<Action>) -> Self {
        Self { number, actions }
    }

    pub(crate) fn number(&self) -> usize {
        self.number
    }

    pub(crate) fn actions(&self) -> &[Action] {
        &self.actions
    }

    /// Returns how much the time until a daemon reacts to the event varies between runs.
    pub(crate) fn jitter(&self) -> Duration {
        let jitters = self.actions.iter().map(|action| match action {
            Action::Fail(failure) | Action::Repair(failure) | Action::FailFor(failure, _) => failure.jitter(),
            Action::StartAll | Action::DeleteVip(_) | Action::Reload(..) => Duration::ZERO,
        });
        jitters.max().unwrap_or_default()
    }
}

impl fmt::Display for Event {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "event {} {:?}", self.number, self.actions)
    }
}
