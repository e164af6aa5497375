//! What the engine orders.

use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{OwnInterface, VrrpScript};
use vrrpd_model::units::{Family, IfIndex, Instant};

use super::{Make, ToStore};
use crate::takeover::fence;
use crate::takeover::services as takeover;
use crate::track::ScriptAction;
use crate::vrrp::{self, Announcement, HeldResources};

/// Number of an instance or of a sync group, which has hooks too; never used again after a reload removed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InstanceId(pub u32);

/// Number of a check; never used again after a reload removed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ScriptId(pub u32);

/// An order to whoever acts on the host. What came of it returns as an [`super::Event`].
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Start to receive there.
    Listen(Listen),
    /// No instance listens there any more.
    Unlisten(Listen),
    /// What comes in there waits in a buffer of this many bytes.
    ReceiveBuffer(Listen, u32),
    /// Others remove addresses from this interface again and again: tell the operator who.
    NameRemover(IfIndex),
    /// Make an interface of our own, or make it right.
    MakeInterface(Make),
    /// Nobody needs this interface any more.
    RemoveInterface(Arc<OwnInterface>),
    /// An order of one instance.
    Vrrp(InstanceId, vrrp::Action),
    /// Put these static addresses in place, then routes and rules; what is there already is adopted.
    KeepStatics(HeldResources),
    /// Take these static rules and routes away, then addresses; what is not there is no error.
    DropStatics(HeldResources),
    /// Call the agent of a service, or end such a call; [`takeover::Order::Release`] and its counterpart never come here.
    Service(takeover::Order),
    /// Call the agent that can switch a node off, or end such a call; it returns as [`super::Event::ServiceCalled`] too.
    Fence(fence::Order),
    /// Ask the store; what it says returns as [`super::Event::StoreAnswered`]. That a lease is returned must not be said before
    /// everything that was ordered until now is done.
    AskStore(ToStore),
    /// The kernel is to remove the addresses of this instance by itself shortly before that time, whoever hangs or is dead;
    /// `None` takes that back. It holds for those that are added after the first such order.
    Expire(InstanceId, Option<Instant>),
    /// Report on the link that the last service of this VIP has started, provided that the kernel has the VIP.
    AnnounceReady(Announcement),
    /// [`super::Engine::defended`] has changed although no address was added or removed.
    RefreshClaimFilter,
    /// An order concerning one check.
    Script(ScriptId, Arc<VrrpScript>, ScriptAction),
}

/// Where packets are received: one socket serves all instances with the same value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Listen {
    /// Address family.
    pub family: Family,
    /// With an authentication header (IP protocol 51) or without (112).
    pub sealed: bool,
    /// Interface that packets must come in by; `None` for any (unicast without `interface`).
    pub interface: Option<IfIndex>,
    /// Group or own addresses.
    pub to: ListenTo,
}

/// What a receive socket is bound to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ListenTo {
    /// A multicast group, joined on the interface.
    Group(IpAddr),
    /// Any unicast address of this host: peers may know it by another one than its adverts leave from.
    Unicast,
}
