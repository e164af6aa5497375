//! One host: an engine, interfaces, and a kernel that remembers what it was told to hold.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{InstanceKey, Model, Prefix, VrrpScript};
use vrrpd_model::units::{IfIndex, IfName, Instant, MacAddr};
use vrrpd_proto::bfd::Sessions;
use vrrpd_proto::engine::{Engine, InstanceId, KnownLease, Listen, Ordered, ScriptId, Steered, Unmanaged};
use vrrpd_proto::packet::ReceivedClaim;
use vrrpd_proto::takeover::lease::Answer;
use vrrpd_proto::takeover::services::{CallId, CallResult, Task};
use vrrpd_proto::track::{Link, LinkAddress, Outcome};
use vrrpd_proto::vrrp::{Past, Routing};

use super::fences::FenceCall;
use super::saved::SavedServices;
use super::services::Services;
use super::sessions::Carried;
use super::{Error, Packet};

/// Number of the first interface; 1 is the loopback interface of a real host.
const FIRST_INDEX: IfIndex = IfIndex::new(2).expect("2 is not 0");

/// Hosts that one LAN can have addresses for here.
pub(super) const MOST_HOSTS: usize = 254;

/// What a host is made of.
#[derive(Clone, Debug)]
pub struct Machine {
    /// Its configuration.
    pub model: Model,
    /// Its interfaces.
    pub interfaces: Vec<Interface>,
}

/// An Ethernet interface and where it is plugged in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    /// Its name.
    pub name: IfName,
    /// Number of the segment: all interfaces with the same one are on one LAN.
    pub segment: usize,
    /// The host's own addresses on it.
    pub addresses: Vec<Prefix>,
}

/// What a host can be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    /// Without power: holds nothing.
    Off,
    /// As it should be.
    Running,
    /// Like SIGSTOP: time passes, the kernel goes on, the daemon does not.
    Paused,
    /// The whole machine stands still, and its monotonic clock with it.
    Suspended,
    /// The worker is gone and the kernel keeps what it put there.
    WorkerDead,
    /// Stopped in good order.
    Stopped,
}

/// An interface that exists.
#[derive(Clone, Debug)]
pub(super) struct Port {
    pub(super) link: Link,
    pub(super) segment: usize,
    pub(super) addresses: Vec<Prefix>,
}

/// What the kernel tells besides packets.
#[derive(Clone, Debug)]
pub(super) enum Fact {
    Link(Link),
    LinkGone(IfIndex),
    Address(LinkAddress),
    AddressGone(LinkAddress),
    RoutingGone(Box<Routing>),
    /// Another host announced an address on this interface.
    Claimed(IfIndex, ReceivedClaim),
    /// An agent has exited: the worker that waits for it, the call and the outcome.
    ServiceEnded(u32, CallId, CallResult),
    /// The path and the new value of a tracked file.
    File(String, i32),
    /// Of which worker, which check, and whether it succeeded.
    CheckEnded(u32, ScriptId, Arc<VrrpScript>, bool),
    /// Of which worker.
    StoreAnswered(u32, Answer),
    /// The same of an agent that was to switch a host off.
    FenceEnded(u32, CallId, Outcome),
}

/// A virtual address in the kernel.
#[derive(Clone, Copy, Debug)]
pub(super) struct Held {
    pub(super) since: Instant,
    pub(super) prefix_len: u8,
    /// For whom it was put there, if that one has a lease.
    pub(super) of: Option<InstanceId>,
    /// When the kernel removes it by itself.
    pub(super) until: Option<Instant>,
}

/// A simulated host.
#[derive(Debug)]
pub struct Host {
    pub(super) model: Model,
    pub(super) life: Life,
    pub(super) engine: Option<Engine>,
    pub(super) ports: Vec<Port>,
    pub(super) held: BTreeMap<(IpAddr, IfIndex), Held>,
    pub(super) routing: Vec<Routing>,
    pub(super) blocked: BTreeSet<IpAddr>,
    pub(super) listens: Vec<Listen>,
    /// What came in while the daemon was paused, and when.
    pub(super) packets: VecDeque<(Instant, Listen, Rc<Packet>)>,
    pub(super) facts: VecDeque<Fact>,
    /// Left by a worker that died.
    pub(super) past: Vec<Past>,
    /// What operators have ordered, as its supervisor keeps it.
    pub(super) duties: Vec<(InstanceKey, Ordered)>,
    /// The unmanaged services, which the supervisor keeps on disk.
    pub(super) unmanaged: Unmanaged,
    /// What came of orders, with their numbers.
    pub(super) answers: Vec<(u32, Steered)>,
    /// Deadline of the engine, and when the daemon will really wake for it.
    pub(super) wake: Option<(Instant, Instant)>,
    /// Names of the checks that fail.
    pub(super) failing: BTreeSet<String>,
    /// Values of tracked files, by path.
    pub(super) files: BTreeMap<String, i32>,
    pub(super) services: Services,
    pub(super) saved: SavedServices,
    pub(super) fence_calls: Vec<FenceCall>,
    /// When the addresses of instances with a lease are to be gone.
    pub(super) expiries: Vec<(InstanceId, Instant)>,
    /// What a worker that died had of the store.
    pub(super) leases: Vec<KnownLease>,
    /// It ends when its services have stopped.
    pub(super) is_stopping: bool,
    /// The supervisor was killed: a new daemon takes over when this worker has exited.
    pub(super) restart_pending: bool,
    /// Store requests that were sent before this time, by the host's clock, get no response: the store process was dead.
    pub(super) store_process_since: Instant,
    /// BFD with other hosts; `None` while no process speaks it.
    pub(super) sessions: Option<Sessions>,
    /// What came in for them while the daemon was paused.
    pub(super) session_packets: Vec<Carried>,
    /// Names of the sessions without a path.
    pub(super) pathless: BTreeSet<String>,
    /// Number of its worker: what an earlier one started is gone with it.
    pub(super) worker: u32,
    /// How far its monotonic clock is behind.
    pub(super) asleep: Duration,
    pub(super) suspended_at: Instant,
}

impl Host {
    /// Host `number`, which is off.
    pub(super) fn new(number: usize, machine: Machine) -> Result<Self, Error> {
        let mut ports: Vec<Port> = Vec::with_capacity(machine.interfaces.len());
        for Interface { name, segment, addresses } in machine.interfaces {
            if ports.iter().any(|port| port.link.name == name) {
                return Err(Error::SameName(number, name));
            }
            let index = free_index(&ports);
            let [_, _, high, low] = index.get().to_be_bytes();
            let [.., host_high, host_low] = number.to_be_bytes();
            let mac = Some(MacAddr([2, 0, host_high, host_low, high, low]));
            ports.push(Port { link: Link { mac, ..Link::plain(index, name) }, segment, addresses });
        }
        Ok(Self::off(machine.model, ports))
    }

    /// A host without power.
    pub(super) fn off(model: Model, ports: Vec<Port>) -> Self {
        Self {
            model,
            life: Life::Off,
            engine: None,
            ports,
            held: BTreeMap::new(),
            routing: Vec::new(),
            blocked: BTreeSet::new(),
            listens: Vec::new(),
            packets: VecDeque::new(),
            facts: VecDeque::new(),
            past: Vec::new(),
            duties: Vec::new(),
            unmanaged: Unmanaged::new(),
            answers: Vec::new(),
            wake: None,
            failing: BTreeSet::new(),
            files: BTreeMap::new(),
            services: Services::default(),
            saved: SavedServices::default(),
            fence_calls: Vec::new(),
            expiries: Vec::new(),
            leases: Vec::new(),
            is_stopping: false,
            restart_pending: false,
            store_process_since: Instant::ZERO,
            sessions: None,
            session_packets: Vec::new(),
            pathless: BTreeSet::new(),
            worker: 0,
            asleep: Duration::ZERO,
            suspended_at: Instant::ZERO,
        }
    }

    /// The configuration that it runs, or will.
    pub fn model(&self) -> &Model {
        &self.model
    }

    /// What operators have ordered that holds.
    pub fn duties(&self) -> &[(InstanceKey, Ordered)] {
        &self.duties
    }

    /// The answers to commands, with their numbers, that [`super::Lan::answers`] has not removed yet.
    pub fn answers(&self) -> &[(u32, Steered)] {
        &self.answers
    }

    /// What it is at this moment.
    pub fn life(&self) -> Life {
        self.life
    }

    /// Its rules, with the states and priorities of the instances; `None` when no worker is there.
    pub fn engine(&self) -> Option<&Engine> {
        self.engine.as_ref()
    }

    /// When its engine is due, by the clock of the simulation.
    pub fn deadline(&self) -> Option<Instant> {
        self.engine.as_ref().and_then(Engine::deadline).map(|deadline| deadline + self.asleep)
    }

    /// The virtual and static addresses that it holds, in order.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.held.keys().map(|(address, _)| *address)
    }

    /// Since when it holds an address; its own ones are there from the beginning, but not without power.
    pub fn holds_since(&self, address: IpAddr) -> Option<Instant> {
        let held = self.held.iter().filter(|((held, _), _)| *held == address).map(|(_, held)| held.since);
        let is_own = self.life != Life::Off && self.ports.iter().any(|port| port.has(address));
        held.min().or(is_own.then_some(Instant::ZERO))
    }

    /// The services that run here, or may.
    pub fn services(&self) -> impl Iterator<Item = &str> {
        self.services.active()
    }

    /// Whether a service has started completely and has not stopped since.
    pub fn is_running(&self, service: &str) -> bool {
        self.services.is_running(service)
    }

    /// How many stops of a service have exited with an error or timed out since the host was powered on.
    pub fn failed_stops(&self, service: &str) -> u32 {
        self.services.failed_stops(service)
    }

    /// The agent actions in progress, by service, including those that a dead worker or a killed agent has left behind.
    pub fn agent_actions(&self) -> impl Iterator<Item = (&str, Task)> {
        self.services.actions()
    }

    /// Whether the worker has lost its supervisor, so that it would get no successor.
    pub fn is_unsupervised(&self) -> bool {
        self.restart_pending
    }

    /// Whether the daemon is shutting down and waits for its services to stop.
    pub fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    /// Routes and rules that it holds.
    pub fn routing(&self) -> &[Routing] {
        &self.routing
    }

    /// Addresses to and from which it drops packets.
    pub fn blocked(&self) -> &BTreeSet<IpAddr> {
        &self.blocked
    }

    /// Where it receives.
    pub fn listens(&self) -> &[Listen] {
        &self.listens
    }

    /// What its kernel says of its interfaces.
    pub fn links(&self) -> impl Iterator<Item = &Link> {
        self.ports.iter().map(|port| &port.link)
    }

    pub(super) fn port(&self, index: IfIndex) -> Option<&Port> {
        self.ports.iter().find(|port| port.link.index == index)
    }

    /// Everything that a worker reads before it begins.
    pub(super) fn facts_at_start(&self) -> Vec<Fact> {
        let links = self.ports.iter().map(|port| Fact::Link(port.link.clone()));
        let own = self.ports.iter().flat_map(Port::link_addresses);
        let held = self.held.iter().map(|((address, interface), held)| held.told(*address, *interface));
        links.chain(own.chain(held).map(Fact::Address)).collect()
    }
}

impl Port {
    pub(super) fn has(&self, address: IpAddr) -> bool {
        self.addresses.iter().any(|own| own.address() == address)
    }

    pub(super) fn link_addresses(&self) -> impl Iterator<Item = LinkAddress> {
        let interface = self.link.index;
        let told = move |own: &Prefix| link_address(interface, own.address(), own.length());
        self.addresses.iter().map(told)
    }
}

impl Held {
    pub(super) fn told(self, address: IpAddr, interface: IfIndex) -> LinkAddress {
        link_address(interface, address, self.prefix_len)
    }
}

fn link_address(interface: IfIndex, address: IpAddr, prefix_len: u8) -> LinkAddress {
    LinkAddress { interface, address, prefix_len, secondary: false, tentative: false }
}

/// A number that no interface has had.
pub(super) fn free_index(ports: &[Port]) -> IfIndex {
    let last = ports.iter().map(|port| port.link.index.get()).max();
    last.and_then(|last| IfIndex::new(last.saturating_add(1))).unwrap_or(FIRST_INDEX)
}
