//! What the engine hears of.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{InstanceKey, Model, OwnInterface, TrackProcess};
use vrrpd_model::units::IfIndex;

use super::{KnownLease, Listen, Ordered, SavedTakeover, ScriptId, Steer, Unmanaged};
use crate::bfd;
use crate::packet::{Datagram, ReceivedClaim};
use crate::takeover::lease;
use crate::takeover::services::{CallId, CallResult, Condition};
use crate::track::{Link, LinkAddress, Outcome};
use crate::vrrp::{Past, Routing};

/// A fact. The time at which it happened goes with it.
#[derive(Debug)]
pub enum Event<'a> {
    /// These interfaces will be wanted by what follows, [`Event::Start`] or [`Event::Reload`]: make them now, so that
    /// no instance begins without.
    Prepare(&'a [OwnInterface]),
    /// What operators have ordered before this process began; told before [`Event::Start`].
    Duties(Vec<(InstanceKey, Ordered)>),
    /// The services that were unmanaged before this process began; must precede [`Event::Start`].
    Unmanaged(Unmanaged),
    /// How a predecessor left services, by their names; told before [`Event::Start`].
    Services(Vec<(String, Condition)>),
    /// What it could not stop of services that these takeovers do not have any more, by numbers.
    LeftRunning(Vec<(String, u64)>),
    /// The takeovers as a predecessor saved them; sent before [`Event::Start`].
    Takeovers(Vec<SavedTakeover>),
    /// The predecessor died during a shutdown, so no service may be started; sent before [`Event::Start`].
    ShuttingDown,
    /// What a predecessor had of the store, by the names of the takeovers; told before [`Event::Start`].
    Leases(Vec<KnownLease>),
    /// Every link and address that exists has been told: begin, where a predecessor left off if there was one.
    Start(&'a [Past]),
    /// The deadline of the engine has passed.
    Due,
    /// A packet came in; everything that waits in a socket is told before any [`Event::Due`].
    Packet(Listen, Datagram<'a>),
    /// An interface exists or changed.
    Link(Link),
    /// An interface is gone, and with it its addresses.
    LinkGone(IfIndex),
    /// An address exists or changed.
    Address(LinkAddress),
    /// An address is gone, and not because an action removed it.
    AddressGone(LinkAddress),
    /// An address is gone because the kernel removed it with the first one of its subnet: nobody wanted that.
    AddressSwept(LinkAddress),
    /// Another host on that interface claims one of the addresses in [`super::Engine::defended`].
    Claimed(IfIndex, ReceivedClaim),
    /// A route or rule that an action put in place and that is tracked is gone, and not because an action removed it.
    RoutingGone(Box<Routing>),
    /// The process of a run is there: its time counts from now.
    ScriptStarted(ScriptId),
    /// A run of a check could not be started, because the host is out of PIDs, memory or file descriptors.
    ScriptPostponed(ScriptId),
    /// A run of a check ended.
    ScriptEnded(ScriptId, Outcome),
    /// A call of the agent of a service or of a node has ended.
    ServiceCalled(CallId, CallResult),
    /// The store has answered, or could not be asked.
    StoreAnswered(lease::Answer),
    /// The number in a file that is tracked; 0 when there is no such file.
    File {
        /// `file` of its block.
        path: String,
        /// The number.
        value: i32,
    },
    /// How many processes run that a `vrrp_track_process` asks for; told ahead of the reload that brings it.
    Processes {
        /// The block.
        of: Arc<TrackProcess>,
        /// How many.
        count: u32,
    },
    /// How a `bfd_instance` is; one that was never told counts as down.
    Bfd(bfd::News),
    /// A socket was opened: what comes in there will be told.
    Listening(Listen),
    /// A socket could not be opened or broke: nothing can be heard there.
    ListenFailed(Listen),
    /// This process woke up so much later than planned; told when everything was that came in meanwhile.
    HeldUp(Duration),
    /// The machine was suspended for so long, which [`vrrpd_model::units::Instant`]s leave out; [`Event::Clock`] follows.
    Slept(Duration),
    /// The wall clock was set: its time since the Unix epoch at [`vrrpd_model::units::Instant::ZERO`].
    Clock(Duration),
    /// What the kernel makes of the virtual servers: whoever holds the address of one that it does not serve must not draw
    /// traffic.
    Balanced(Balanced),
    /// Run this configuration from now on.
    Reload(Box<Model>),
    /// An operator orders something; [`super::Engine::take_answers`] has what came of it.
    Steer(Steer),
    /// Count from 0 again.
    ClearCounters,
    /// Give everything up.
    Stop,
}

/// Whether the kernel serves the virtual servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Balanced {
    /// Its table is being filled for the first time.
    NotYet,
    /// Nothing is known to be refused.
    All,
    /// Not these.
    Except(Unserved),
}

impl From<Option<Unserved>> for Balanced {
    fn from(unserved: Option<Unserved>) -> Self {
        unserved.map_or(Self::All, Self::Except)
    }
}

/// Virtual servers that the kernel does not serve.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unserved {
    /// Why, in words for the log.
    pub reason: Arc<str>,
    /// Their addresses; `None` means those of every virtual server, as when packets are known by their mark.
    pub addresses: Option<Vec<IpAddr>>,
}
