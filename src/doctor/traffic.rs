//! Selects the captured adverts that concern one instance.

use std::cmp::Reverse;
use std::net::IpAddr;

use vrrpd_model::cluster::PriorityRange;
use vrrpd_model::units::{Family, Priority, WirePriority};
use vrrpd_proto::track::Interfaces;

use super::adverts::{Flow, FlowKey};
use super::observation::{Observation, TestResult};
use super::peers::Peers;
use super::plan::Destination;
use super::target::{Target, has_vip};

pub(super) type FlowRef<'a> = (&'a FlowKey, &'a Flow);

/// The adverts with an instance's VRID, by the role of their sender.
#[derive(Debug, Default)]
pub(super) struct Traffic<'a> {
    /// The adverts that this node sent as MASTER.
    pub(super) own: Vec<FlowRef<'a>>,
    /// The adverts of the other nodes of the virtual router, one flow per sender.
    pub(super) peers: Vec<FlowRef<'a>>,
    /// The adverts that are addressed to the instance but list none of its VIPs.
    pub(super) foreign: Vec<FlowRef<'a>>,
    /// Whether the firewall blocks outgoing adverts, so that this node may be MASTER without sending any.
    pub(super) is_send_blocked: bool,
    /// This node's role according to its daemon, which holds even if none of its adverts leaves the host.
    pub(super) role: Role,
}

/// Whether the daemon on this host holds the VIPs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Role {
    /// vrrpd is MASTER or has just changed its state, or another daemon cannot reach the master that advertises.
    Master,
    /// The state of the daemon is unknown, and the peers' adverts need not have made it a backup.
    Unknown,
    /// No daemon runs, vrrpd is not MASTER, or another daemon receives adverts that outrank it.
    #[default]
    NotMaster,
}

impl<'a> Traffic<'a> {
    pub(super) fn of(target: &Target<'_>, interfaces: &Interfaces, observation: &'a Observation) -> Self {
        let Target { settings, endpoint, .. } = target;
        let mut traffic = Self::default();
        for (key, flow) in observation.sent.with_vrid(settings.vrid) {
            if is_on_link(target, key) && is_same_router(target, flow) {
                traffic.own.push((key, flow));
            }
        }

        let test = observation.tests.get(endpoint).and_then(|tests| tests.own);
        // Adverts for a unicast peer that is switched off pass the firewall, but never reach the link.
        let is_sending = !target.is_multicast() && observation.can_send(&settings.name) == Some(true);
        traffic.is_send_blocked =
            traffic.own.is_empty() && !is_sending && test == Some(TestResult::SendBlocked);

        for (key, flow) in observation.arrived.with_vrid(settings.vrid) {
            if !is_on_link(target, key)
                || !is_for_this_host(target, key, interfaces)
                || traffic.is_reflected(target, key)
            {
                continue;
            }
            if is_same_router(target, flow) {
                if key.uses_ah == endpoint.uses_ah {
                    traffic.peers.push((key, flow));
                }
            } else if is_for_instance(target, key) {
                traffic.foreign.push((key, flow));
            }
        }

        keep_one_per_sender(&mut traffic.peers);
        keep_one_per_sender(&mut traffic.foreign);
        traffic.role = traffic.find_role(target, interfaces, observation);
        traffic
    }

    fn find_role(&self, target: &Target<'_>, interfaces: &Interfaces, observation: &Observation) -> Role {
        if let Some(view) = observation.daemon.get(&target.settings.name) {
            return if view.is_master || view.is_in_transition { Role::Master } else { Role::NotMaster };
        }
        if observation.is_daemon_absent {
            return Role::NotMaster;
        }

        let Some((master, flow)) = latest(&self.peers) else { return Role::Unknown };
        if Peers::new(target, interfaces, observation).lacks_node(master) {
            return Role::Master;
        }

        // keepalived can miss unicast adverts that are not addressed to its own source address.
        let is_addressed = target.is_multicast() || target.endpoint.source == Some(master.destination);
        let is_outranked =
            is_addressed && observation.is_delivered(master) && !may_outrank(target, master, flow);
        if is_outranked { Role::NotMaster } else { Role::Unknown }
    }

    /// Whether the adverts are this node's own. Some links reflect those, and the kernel is right to drop them.
    pub(super) fn is_reflected(&self, target: &Target<'_>, key: &FlowKey) -> bool {
        target.endpoint.source == Some(key.source) || self.own.iter().any(|(own, _)| own.source == key.source)
    }

    /// Whether this node was MASTER at some time during the run, or may have been.
    pub(super) fn may_be_master(&self) -> bool {
        !self.own.is_empty() || self.is_send_blocked || self.role == Role::Master
    }

    /// Returns the peer that advertised last, unless it has resigned.
    pub(super) fn peer_master(&self) -> Option<IpAddr> {
        latest(&self.peers).map(|(key, _)| key.source)
    }

    /// Returns the source address of the last advert, and whether this node sent it.
    pub(super) fn master(&self) -> Option<(IpAddr, bool)> {
        let flows = [(latest(&self.own), true), (latest(&self.peers), false)];
        let masters = flows.into_iter().filter_map(|(flow, is_own)| Some((flow?, is_own)));
        masters.max_by_key(|((_, flow), _)| flow.last).map(|((key, _), is_own)| (key.source, is_own))
    }

    pub(super) fn peer_priority(&self) -> Option<Priority> {
        match latest(&self.peers)?.1.priority {
            WirePriority::Is(priority) => Some(priority),
            WirePriority::Release => None,
        }
    }
}

pub(super) fn is_on_link(target: &Target<'_>, key: &FlowKey) -> bool {
    let endpoint = &target.endpoint;
    Family::of(key.source) == endpoint.family && endpoint.interface.is_none_or(|index| index == key.interface)
}

fn is_for_this_host(target: &Target<'_>, key: &FlowKey, interfaces: &Interfaces) -> bool {
    match &target.endpoint.destination {
        Destination::Group(group) => key.destination == *group,
        Destination::Peers(_) => interfaces.holding(key.destination).is_some(),
    }
}

fn is_for_instance(target: &Target<'_>, key: &FlowKey) -> bool {
    match &target.endpoint.destination {
        Destination::Group(_) => true,
        Destination::Peers(peers) => {
            target.endpoint.source == Some(key.destination) || peers.contains(&key.source)
        }
    }
}

/// Whether this node can win the election against the sender of an advert.
fn may_outrank(target: &Target<'_>, key: &FlowKey, flow: &Flow) -> bool {
    let settings = target.settings;
    let highest = PriorityRange::of(settings).map_or(settings.priority.get(), |range| range.max);
    // The number in a tracked file can raise the priority by any amount.
    !settings.track_files.is_empty()
        || (highest, target.endpoint.source) > (flow.priority.byte(), Some(key.source))
}

/// Keeps the largest flow of each sender. Without `interface`, an advert is captured on a bond and again on its port.
fn keep_one_per_sender(flows: &mut Vec<FlowRef<'_>>) {
    flows.sort_by_key(|(key, flow)| (key.source, Reverse(flow.count)));
    flows.dedup_by_key(|(key, _)| key.source);
}

fn latest<'a>(flows: &[FlowRef<'a>]) -> Option<FlowRef<'a>> {
    let active = flows.iter().copied().filter(|(_, flow)| flow.priority != WirePriority::Release);
    active.max_by_key(|(_, flow)| flow.last)
}

/// Whether an advert lists one of the instance's VIPs, or lists none like the instance's own adverts.
fn is_same_router(target: &Target<'_>, flow: &Flow) -> bool {
    (flow.addresses.is_empty() && target.settings.addresses.is_empty())
        || flow.addresses.iter().any(|address| has_vip(target.settings, *address))
}
