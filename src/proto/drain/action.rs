//! The actions that drains request from the host, and the results that it reports.

use std::net::IpAddr;
use std::sync::Arc;

use vrrpd_model::units::{IfIndex, Instant, MacAddr};

use super::mac_table::AdvertSender;
use super::probes::ProbeReport;
use super::signal::{OutgoingSignal, Signal};
use super::status::DrainProgress;
use super::target::DrainTarget;
use super::warning::DrainWarning;
use crate::vrrp::{Hiccup, InstanceId};

/// What the drains request from the engine.
#[derive(Debug)]
pub(crate) enum DrainEffect {
    Perform(InstanceId, DrainAction),
    /// Count the connections. The result is [`DrainEvent::Counted`].
    Count(Vec<CountTarget>),
    /// Keep the hiccup for status output.
    Record(InstanceId, Hiccup),
    /// Store this for the next VRRP process. `None` if the instance no longer drains.
    Save(InstanceId, Option<DrainProgress>),
    Instance(InstanceId, InstanceEffect),
}

/// Matches a [`DrainAction`] with its result, which can arrive after a later action has replaced it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestId(u32);

impl RequestId {
    pub(super) fn next(self) -> Self {
        Self(self.0.wrapping_add(1))
    }
}

/// What the drains request from an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InstanceEffect {
    /// Announce each VIP once, if the instance is MASTER.
    Announce,
    /// Run `notify_drain`.
    Notify,
    /// Let the next [`Self::Notify`] run the sync group's script again.
    RearmGroupScript,
    /// Send the last advert as MASTER again, because the winner has not received it.
    RepeatPartingAdvert,
    /// Stop waiting for the rules of a master, which are installed or have failed.
    RulesSettled,
}

/// An action for one instance. It is performed in order with the instance's other actions.
#[derive(Clone, Debug, PartialEq)]
pub enum DrainAction {
    /// Create the chains that [`Self::Forward`] will need, and keep them until the given time. That takes milliseconds,
    /// in which a new master with a virtual MAC address would lose the packets that its first advert has attracted.
    Prepare {
        target: Arc<DrainTarget>,
        until: Instant,
    },
    /// Forward the segments of unknown connections. The instance's later actions must wait for the rules. The result is
    /// [`DrainEvent::Forwarding`] or [`DrainEvent::NotForwarding`].
    Forward(ForwardRules),
    /// Extend the rules of [`Self::Forward`] until this time.
    RenewForwarding(Instant),
    /// Begin or stop noting which connections are forwarded, because the predecessor does not answer.
    WatchSegments(bool),
    /// Like [`Self::StopForwarding`], and then reset the noted connections. Their clients would otherwise wait for seconds
    /// until their next retransmission.
    ResetForwarded,
    /// Drop the segments of unknown connections until the given time, [`Self::Forward`] or [`Self::StopForwarding`]. The
    /// instance's later actions must wait for the rules. The results are those of [`Self::Forward`].
    Withhold {
        request: RequestId,
        target: Arc<DrainTarget>,
        until: Instant,
    },
    /// Forward the segments that the rules have been dropping; see [`DrainEvent::Forwarding`].
    ConfirmForwarding,
    StopForwarding,
    /// Accept the TCP and ICMP packets that arrive for the VIPs until the given time, without holding the VIPs. A
    /// repetition changes that time. A failure is reported as [`DrainEvent::NotKept`].
    Keep {
        request: RequestId,
        target: Arc<DrainTarget>,
        until: Instant,
    },
    /// Undo [`Self::Keep`].
    Release(Arc<DrainTarget>),
    /// Drop the resets with which the kernel refuses new connections. Clients still send their SYNs here until they learn
    /// of the successor, but the service may have stopped, and a NAT rule for local addresses no longer matches. A client
    /// that gets no answer tries again. The instance's later actions should wait for the rules.
    DropRefusals {
        target: Arc<DrainTarget>,
        /// Whether the SYNs are dropped too. A service that hangs would accept connections, and never answer them.
        drops_syns: bool,
    },
    StopDroppingRefusals,
    /// Reset the connections, ahead of the queued actions. A connection whose reset cannot be sent is left alone, because
    /// it can continue if the VIP returns.
    Reset(Arc<DrainTarget>),
    /// Send a signal at once.
    Signal(OutgoingSignal),
    /// Send a signal when the resets have left and the instance's earlier actions are complete. The successor then
    /// announces the VIPs, which must follow this node's last segment.
    SignalAfterResets(OutgoingSignal),
}

/// The arguments of [`DrainAction::Forward`].
#[derive(Clone, Debug, PartialEq)]
pub struct ForwardRules {
    pub request: RequestId,
    pub target: Arc<DrainTarget>,
    pub to: MacAddr,
    pub until: Instant,
    pub start: ForwardStart,
}

/// What a master's kernel may already have when it begins to forward.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ForwardStart {
    /// Probably no connection, unless it holds the VIPs.
    Takeover,
    /// The connections of its own drain.
    TakeoverInDrain,
    /// Its connections from before a hiccup. It may also have answered SYNs that were queued meanwhile, although another
    /// node has accepted their connections.
    Return,
    /// The rules of a previous VRRP process.
    Resumed,
}

/// What the kernel can do for a master that forwards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KernelSupport {
    /// The kernel rejects the rules, so the keyword has no effect.
    None,
    /// The kernel lacks the egress hook of Linux 5.16.
    IngressOnly,
    #[default]
    Full,
}

/// An input for the drains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrainEvent {
    Supported(KernelSupport),
    /// The result of `Action::CountConnections`. It is empty if the connections cannot be listed.
    Counted(Vec<ConnectionCount>),
    /// The rules of a [`DrainAction::Forward`] or [`DrainAction::Withhold`] are installed.
    Forwarding {
        instance: InstanceId,
        request: RequestId,
        /// Whether they drop the segments until [`DrainAction::ConfirmForwarding`], as those of a gateway do.
        needs_confirmation: bool,
    },
    /// Such a request has failed, or has been undone.
    NotForwarding {
        instance: InstanceId,
        request: RequestId,
    },
    /// A [`DrainAction::Keep`] has failed.
    NotKept {
        instance: InstanceId,
        request: RequestId,
    },
    /// A signal for this host has arrived on the interface.
    Signal(IfIndex, Signal),
    /// Adverts arrive from a new source address, or in frames from a new MAC address.
    AdvertSender(AdvertSender),
    /// The kernel has refused to send the multicast adverts of these instances. It may report a lost carrier only later.
    AdvertsUnsent(Vec<InstanceId>),
    /// The node that has taken over these VIPs reports that it does not have `drain_connections`.
    SuccessorLacksKeyword(Vec<IpAddr>),
    /// The state of all client probes. It is needed at the start, and at each change while
    /// `EngineView::needs_probe_reports` holds.
    ClientProbes(Vec<ProbeReport>),
    /// The shutdown must not wait for drains. They end at once, and no other begins.
    Abort,
}

/// A draining instance whose connections are to be counted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountTarget {
    pub instance: InstanceId,
    pub target: Arc<DrainTarget>,
    /// Whether another node holds the VIPs. This node's own earlier connections to them must then be reset, because
    /// their segments no longer stay on this host.
    pub has_successor: bool,
    /// The MAC address from which that node sends its queries. Its own connections to the VIPs do not count.
    pub successor_mac: Option<MacAddr>,
}

/// The number of connections that a draining instance has left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectionCount {
    pub instance: InstanceId,
    pub connections: u64,
    /// What may keep some of the connections from being drained, with one entry for each kind.
    pub warnings: Vec<DrainWarning>,
}
