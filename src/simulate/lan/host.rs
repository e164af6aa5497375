//! A simulated host: its engine, its interfaces, and the state of its kernel and supervisor.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Model, OwnInterface, OwnKind, Prefix, VrrpScript};
use vrrpd_model::units::{Family, IfIndex, IfName, Instant, MacAddr};
use vrrpd_proto::bfd::Sessions;
use vrrpd_proto::drain::DrainEvent;
use vrrpd_proto::engine::{
    AdminOverride, Engine, InstanceId, InstanceRef, InterfaceRequest, Interruption, Listen, ListenTo,
    OperatorReply, Resume, ScriptId, Unmanaged,
};
use vrrpd_proto::packet::NeighborMessage;
use vrrpd_proto::takeover::fence;
use vrrpd_proto::takeover::lease::QueryReply;
use vrrpd_proto::takeover::services::{CallId, CallResult, Task};
use vrrpd_proto::track::{Link, LinkAddress, Stacking, StackingKind};
use vrrpd_proto::vrrp::Routing;

use super::bfd::BfdPacket;
use super::frame::{Frame, FrameKind};
use super::saved::SavedServices;
use super::services::Services;
use super::switch::Station;
use super::tcp::Tcp;
use super::{Error, HostState, Packet};

/// Index of a host's first interface. On a real host, 1 is the loopback interface.
const FIRST_INDEX: IfIndex = IfIndex::new(2).expect("2 is not 0");

/// Maximum number of hosts, limited by the /24 from which they get their default addresses.
pub(super) const MAX_HOSTS: usize = 254;

/// The description of a simulated host.
#[derive(Clone, Debug)]
pub struct Machine {
    /// The configuration that the host runs.
    pub model: Model,
    pub interfaces: Vec<Interface>,
}

/// An Ethernet interface of a [`Machine`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    pub name: IfName,
    /// Number of the network segment. Interfaces with the same number are on one LAN.
    pub segment: usize,
    /// The host's own addresses on this interface.
    pub addresses: Vec<Prefix>,
}

/// An interface in the simulated kernel, with the network segment that it is connected to.
#[derive(Clone, Debug)]
pub(super) struct Port {
    pub(super) link: Link,
    pub(super) segment: usize,
    pub(super) addresses: Vec<Prefix>,
}

/// An input for the VRRP process other than an advert or a timer.
#[derive(Clone, Debug)]
pub(super) enum Input {
    Link(Link),
    LinkGone(IfIndex),
    Address(LinkAddress),
    AddressGone(LinkAddress),
    RoutingGone(Box<Routing>),
    /// An ARP or neighbor discovery message of another host arrived on this interface.
    Claimed(IfIndex, NeighborMessage),
    /// An advert was captured on this interface, ahead of the firewall.
    Tapped(IfIndex, Rc<Packet>),
    /// A resource agent or fence agent has exited. Holds the generation of the VRRP process that waits for it, the call ID and
    /// the result.
    AgentEnded(u32, CallId, CallResult),
    /// The path and the new value of a tracked file.
    File(String, i32),
    /// A track script has exited. Holds the generation of the VRRP process that started it, the script, and
    /// whether it succeeded.
    CheckEnded(u32, ScriptId, Arc<VrrpScript>, bool),
    /// An etcd response for the VRRP process with this generation number.
    EtcdResponse(u32, QueryReply),
    /// The result of a drain action, or a signal of another host.
    Drain(DrainEvent),
}

/// A VIP or static address in the simulated kernel.
#[derive(Clone, Copy, Debug)]
pub(super) struct HeldAddress {
    pub(super) since: Instant,
    pub(super) prefix_len: u8,
    /// The instance that added this VIP, if that instance uses an etcd lease.
    pub(super) instance: Option<InstanceId>,
    /// When the address's lifetime ends and the kernel removes it.
    pub(super) until: Option<Instant>,
}

/// A fence agent call in progress.
#[derive(Clone, Debug)]
pub(super) struct FenceCall {
    pub(super) id: CallId,
    pub(super) node: String,
    pub(super) task: fence::AgentAction,
    /// Whether a reboot has switched the power off, and has yet to switch it on.
    pub(super) has_cut_power: bool,
}

#[derive(Debug, Default)]
pub struct Host {
    pub(super) model: Model,
    pub(super) state: HostState,
    pub(super) engine: Option<Engine>,
    pub(super) ports: Vec<Port>,
    pub(super) held: BTreeMap<(IpAddr, IfIndex), HeldAddress>,
    pub(super) routing: Vec<Routing>,
    pub(super) blocked: BTreeSet<IpAddr>,
    pub(super) tcp: Tcp,
    pub(super) listens: Vec<Listen>,
    /// Packets that arrived while the daemon was paused, with their arrival times.
    pub(super) packets: VecDeque<(Instant, Listen, Rc<Packet>)>,
    pub(super) queued_inputs: VecDeque<Input>,
    /// What a killed VRRP process has left for its replacement.
    pub(super) resume: Resume,
    /// The administrative states that `vrrpd switchover` and `vrrpd maintenance` have set, as the supervisor
    /// stores them.
    pub(super) admin_states: Vec<(InstanceRef, AdminOverride)>,
    /// The unmanaged services, which the supervisor keeps on disk.
    pub(super) unmanaged: Unmanaged,
    /// Replies to operator commands, each with the ID of its command.
    pub(super) replies: Vec<(u32, OperatorReply)>,
    /// The engine's next deadline, and the slightly later time at which the simulated daemon wakes up to
    /// handle it.
    pub(super) wake: Option<(Instant, Instant)>,
    /// Names of the track scripts that fail.
    pub(super) failing: BTreeSet<String>,
    /// Whether a failing probe times out.
    pub(super) probes_time_out: bool,
    /// The names of the failing checks whose runs last until their timeout.
    pub(super) hanging: BTreeSet<String>,
    pub(super) interruptions: Vec<(InstanceId, Interruption)>,
    /// The checks with probes whose next result is scheduled, each with the number of its VRRP process.
    pub(super) probes: BTreeSet<(u32, ScriptId)>,
    /// Values of tracked files, by path.
    pub(super) files: BTreeMap<String, i32>,
    pub(super) services: Services,
    pub(super) saved: SavedServices,
    pub(super) fence_calls: Vec<FenceCall>,
    /// For each instance with an etcd lease, the time by which the kernel must have removed its VIPs.
    pub(super) expiries: BTreeMap<InstanceId, Instant>,
    /// The daemon is shutting down, and exits when its services have stopped.
    pub(super) is_stopping: bool,
    /// Whether the supervisor was killed. A new daemon then starts when the VRRP process has exited.
    pub(super) restart_pending: bool,
    /// When the etcd client process was last restarted, by the host's clock. Requests sent earlier get no
    /// response.
    pub(super) etcd_client_since: Option<Instant>,
    /// The BFD sessions with other simulated hosts, or `None` while no BFD process runs.
    pub(super) sessions: Option<Sessions>,
    /// The index of each BFD session in `sessions`, by name.
    pub(super) session_indexes: BTreeMap<String, usize>,
    /// BFD packets that arrived while the daemon was paused.
    pub(super) session_packets: Vec<BfdPacket>,
    /// Names of the BFD sessions whose path is down.
    pub(super) broken_sessions: BTreeSet<String>,
    /// Counts the starts of this host's VRRP process. Script and agent results for an earlier process are discarded.
    pub(super) worker: u32,
    /// Total time spent suspended, by which the host's monotonic clock lags the simulation clock.
    pub(super) clock_lag: Duration,
    pub(super) suspended_at: Option<Instant>,
}

impl Host {
    /// Creates the simulated host with this number, powered off.
    pub(super) fn new(number: usize, machine: Machine) -> Result<Self, Error> {
        let mut ports: Vec<Port> = Vec::with_capacity(machine.interfaces.len());
        for Interface { name, segment, addresses } in machine.interfaces {
            if ports.iter().any(|port| port.link.name == name) {
                return Err(Error::DuplicateInterface(number, name));
            }
            let index = free_index(&ports);
            let [_, _, high, low] = index.get().to_be_bytes();
            let [.., host_high, host_low] = number.to_be_bytes();
            let mac = Some(MacAddr([2, 0, host_high, host_low, high, low]));
            ports.push(Port { link: Link { mac, ..Link::plain(index, name) }, segment, addresses });
        }
        Ok(Self { model: machine.model, ports, ..Self::default() })
    }

    /// Returns the configuration that the host runs, or will run when started.
    pub fn model(&self) -> &Model {
        &self.model
    }

    /// Returns the administrative states that `vrrpd switchover` and `vrrpd maintenance` have set on the
    /// host.
    pub fn admin_states(&self) -> &[(InstanceRef, AdminOverride)] {
        &self.admin_states
    }

    /// Returns the replies to operator commands that [`Lan::take_replies`](super::Lan::take_replies) has not removed
    /// yet, each with the ID of its command.
    pub fn replies(&self) -> &[(u32, OperatorReply)] {
        &self.replies
    }

    /// Returns the outages, hiccups and departures that the host has observed since it was powered on.
    pub fn interruptions(&self) -> impl Iterator<Item = &Interruption> {
        self.interruptions.iter().map(|(_, interruption)| interruption)
    }

    pub fn state(&self) -> HostState {
        self.state
    }

    /// Returns the host's engine, or `None` if no VRRP process runs.
    pub fn engine(&self) -> Option<&Engine> {
        self.engine.as_ref()
    }

    /// Returns the engine's next deadline on the simulation clock.
    pub fn deadline(&self) -> Option<Instant> {
        self.engine.as_ref().and_then(Engine::deadline).map(|deadline| deadline + self.clock_lag)
    }

    /// Returns the VIPs and static addresses that the host holds, in ascending order.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.held.keys().map(|(address, _)| *address)
    }

    /// Returns when the simulated host acquired `address`, or `None` if it does not have it. The permanent addresses of
    /// a powered-on host give [`Instant::ZERO`].
    pub fn holds_since(&self, address: IpAddr) -> Option<Instant> {
        let held = self.held_as(address).map(|(_, held)| held.since);
        let is_own = self.state != HostState::Off && self.ports.iter().any(|port| port.has(address));
        held.min().or(is_own.then_some(Instant::ZERO))
    }

    /// Returns the services that are running or partly started.
    pub fn services(&self) -> impl Iterator<Item = &str> {
        self.services.active()
    }

    /// Whether a service has started completely and has not stopped since.
    pub fn is_running(&self, service: &str) -> bool {
        self.services.is_running(service)
    }

    /// Returns how many attempts to stop a service have failed or timed out since the host was powered on.
    pub fn failed_stops(&self, service: &str) -> u32 {
        self.services.failed_stops(service)
    }

    /// Returns the resource agent actions in progress, with their service names. Includes actions that
    /// outlive a dead VRRP process or a killed agent.
    pub fn agent_actions(&self) -> impl Iterator<Item = (&str, Task)> {
        self.services.actions()
    }

    /// Whether the supervisor has been killed, so that the VRRP process would not be restarted if it died.
    pub fn is_unsupervised(&self) -> bool {
        self.restart_pending
    }

    /// Whether the daemon is shutting down and waits for its services to stop.
    pub fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    /// Returns the routes and rules that the daemon has installed.
    pub fn routing(&self) -> &[Routing] {
        &self.routing
    }

    /// Returns the addresses whose packets the firewall drops.
    pub fn blocked(&self) -> &BTreeSet<IpAddr> {
        &self.blocked
    }

    /// Whether the host has a route or a rule for `drain_connections`.
    pub fn has_drain_state(&self) -> bool {
        self.tcp.has_drain_state()
    }

    /// Returns the open VRRP sockets.
    pub fn listens(&self) -> &[Listen] {
        &self.listens
    }

    pub fn links(&self) -> impl Iterator<Item = &Link> {
        self.ports.iter().map(|port| &port.link)
    }

    pub(super) fn port(&self, index: IfIndex) -> Option<&Port> {
        self.ports.iter().find(|port| port.link.index == index)
    }

    /// Returns the addresses that the VRRP process reads from the kernel at startup.
    pub(super) fn link_addresses(&self) -> Vec<LinkAddress> {
        let held = self.held.iter().map(|(key, held)| held.to_link_address(*key));
        self.ports.iter().flat_map(Port::link_addresses).chain(held).collect()
    }

    /// Ends the suspend of a simulated host at `now`, and returns how long the suspend lasted.
    pub(super) fn end_suspend(&mut self, now: Instant) -> Duration {
        let duration = self.suspended_at.take().map_or(Duration::ZERO, |at| now.since(at));
        self.clock_lag += duration;
        self.tcp.postpone(duration);
        duration
    }

    /// Returns the interface on the network segment `segment` that receives packets for `destination`.
    pub(super) fn interface_for(&self, segment: usize, destination: IpAddr) -> Option<IfIndex> {
        let mut ports =
            self.ports.iter().filter(|port| port.segment == segment && port.link.stacking.is_none());
        let is_addressed = |port: &&Port| destination.is_multicast() || port.has(destination);
        ports.find(is_addressed).map(|port| port.link.index)
    }

    /// Returns the interfaces on which the daemon has added `address`.
    fn held_as(&self, address: IpAddr) -> impl Iterator<Item = (IfIndex, &HeldAddress)> {
        let entries =
            self.held.range((address, FIRST_INDEX)..).take_while(move |((held, _), _)| *held == address);
        entries.map(|((_, interface), held)| (*interface, held))
    }

    /// Returns the interfaces on which the kernel answers for `address`. It does so without a daemon too.
    pub(super) fn answering_ports(&self, address: IpAddr) -> impl Iterator<Item = &Port> {
        let is_kernel_running = !matches!(self.state, HostState::Off | HostState::Suspended);
        let with_vip = self.held_as(address).filter_map(|(interface, _)| self.port(interface));
        let with_own_address = self.ports.iter().filter(move |port| port.has(address));
        with_vip.chain(with_own_address).filter(move |port| is_kernel_running && port.link.up)
    }

    /// Returns the interface that receives the frames for `station`.
    pub(super) fn port_of(&self, station: Station) -> Option<&Port> {
        self.ports.iter().find(|port| port.link.up && port.station() == Some(station))
    }

    /// Returns the kernel's reply to a frame. Because a VMAC has `accept_local`, it also replies to a gratuitous ARP.
    pub(super) fn reply_to(&self, frame: Frame) -> Option<Frame> {
        let port = self.answering_ports(frame.address).find(|port| port.segment == frame.source.segment)?;
        let is_answered = match frame.kind {
            FrameKind::Probe(_) => true,
            FrameKind::Announcement => frame.address.is_ipv4() && port.is_vmac(),
            FrameKind::Ready | FrameKind::Reply(_) => false,
        };
        let reply = Frame {
            source: port.station()?,
            address: frame.address,
            kind: FrameKind::Reply(frame.source.mac),
        };
        is_answered.then_some(reply)
    }

    /// Returns the interface on which the daemon receives a frame. It watches only the VIPs that it holds, and those
    /// that a switchover is moving to a peer.
    pub(super) fn watching_interface(&self, frame: Frame) -> Option<IfIndex> {
        let Frame { source, address, .. } = frame;
        let held = self.held_as(address).map(|(interface, _)| interface);
        let moving = self.engine.as_ref()?.view().moving_vips().filter(|vip| vip.address == address);
        let mut ports =
            held.chain(moving.map(|vip| vip.interface)).filter_map(|interface| self.port(interface));
        let with_vip = ports.find(|port| port.segment == source.segment && port.link.up)?;

        let receiver = match frame.destination() {
            Some(destination) => self.port_of(destination)?,
            None => with_vip,
        };
        Some(receiver.link.index)
    }

    /// Whether the socket `listen` receives a packet that arrived on `interface`.
    pub(super) fn socket_receives(&self, listen: Listen, interface: IfIndex, packet: &Packet) -> bool {
        let parent = |index| self.port(index)?.link.stacking?.parent;
        let is_on_interface =
            listen.interface.is_none_or(|index| index == interface || parent(index) == Some(interface));
        let is_addressed = match listen.to {
            ListenTo::Group(group) => group == packet.destination,
            ListenTo::Unicast => !packet.destination.is_multicast(),
        };
        is_on_interface
            && is_addressed
            && listen.family == Family::of(packet.destination)
            && listen.uses_ah == packet.headers.is_some()
    }

    pub(super) fn add_routing(&mut self, list: &[Routing]) {
        let new: Vec<_> = list.iter().filter(|new| !self.routing.contains(new)).cloned().collect();
        self.routing.extend(new);
    }

    pub(super) fn remove_routing(&mut self, list: &[Routing]) {
        self.routing.retain(|held| !list.contains(held));
    }

    /// Creates a VMAC or an ipvlan. Its link state is that of its parent.
    pub(super) fn create_interface(&mut self, request: &InterfaceRequest, notifications: &mut Vec<Input>) {
        let Some(parent) = self.port(request.parent) else { return };
        let own = &request.interface;
        let (mac, kind, address) = match own.kind {
            OwnKind::Vmac(mac) => (Some(mac), StackingKind::PrivateMacvlan, None),
            OwnKind::Ipvlan { address, .. } => (parent.link.mac, StackingKind::IpvlanL2, address),
        };
        let before = self.ports.iter().find(|port| port.link.name == own.name);
        let index = before.map_or_else(|| free_index(&self.ports), |port| port.link.index);
        let link = Link {
            up: parent.link.up,
            mac,
            mtu: parent.link.mtu,
            stacking: Some(Stacking { parent: Some(request.parent), kind }),
            vrf: request.vrf,
            ..Link::plain(index, own.name.clone())
        };
        let link_local = request.link_local.and_then(|address| Prefix::new(address.into(), 64));
        let addresses = link_local.into_iter().chain(address).collect();
        let port = Port { link, segment: parent.segment, addresses };
        notifications.push(Input::Link(port.link.clone()));
        notifications.extend(port.link_addresses().map(Input::Address));
        self.ports.retain(|port| port.link.index != index);
        self.ports.push(port);
    }

    /// Removes a VMAC or an ipvlan, and returns the address for which it received frames.
    pub(super) fn remove_interface(
        &mut self,
        own: &OwnInterface,
        notifications: &mut Vec<Input>,
    ) -> Option<Station> {
        let position = self.ports.iter().position(|port| port.link.name == own.name)?;
        let port = self.ports.remove(position);
        self.held.retain(|(_, interface), _| *interface != port.link.index);
        notifications.push(Input::LinkGone(port.link.index));
        port.station()
    }

    /// Returns the next BFD deadline on the simulation clock, or `None` while the BFD process does not run.
    pub(super) fn session_deadline(&self) -> Option<Instant> {
        let runs_bfd = matches!(self.state, HostState::Running | HostState::WorkerDead);
        let deadline = self.sessions.as_ref().filter(|_| runs_bfd)?.deadline();
        (deadline != Instant::MAX).then(|| deadline + self.clock_lag)
    }
}

impl Port {
    pub(super) fn station(&self) -> Option<Station> {
        Some(Station { segment: self.segment, mac: self.link.mac? })
    }

    pub(super) fn is_vmac(&self) -> bool {
        self.link.stacking.is_some_and(|over| over.kind == StackingKind::PrivateMacvlan)
    }

    pub(super) fn has(&self, address: IpAddr) -> bool {
        self.addresses.iter().any(|own| own.address() == address)
    }

    pub(super) fn link_addresses(&self) -> impl Iterator<Item = LinkAddress> {
        self.addresses.iter().map(|own| link_address(self.link.index, own.address(), own.length()))
    }
}

impl HeldAddress {
    pub(super) fn to_link_address(self, (address, interface): (IpAddr, IfIndex)) -> LinkAddress {
        link_address(interface, address, self.prefix_len)
    }
}

fn link_address(interface: IfIndex, address: IpAddr, prefix_len: u8) -> LinkAddress {
    LinkAddress { interface, address, prefix_len, secondary: false, tentative: false }
}

/// Returns an interface index above all those in use.
fn free_index(ports: &[Port]) -> IfIndex {
    let last = ports.iter().map(|port| port.link.index.get()).max();
    last.and_then(|last| IfIndex::new(last.saturating_add(1))).unwrap_or(FIRST_INDEX)
}
