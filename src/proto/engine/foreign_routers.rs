//! Handles adverts that match none of this node's instances. They are common and harmless, unless they list
//! one of this node's VIPs.
//!
//! An advert also reaches the sockets of other instances if their interfaces are on the same link, as a VMAC and its
//! parent are. Such a copy is no conflict.

use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tracing::{info, warn};
use vrrpd_model::config::Transport;
use vrrpd_model::units::{Instant, LogLimit, Vrid, WirePriority};

use super::index::Index;
use super::instances::InstanceTable;
use crate::packet::vrrp::{peek, stated_interval};
use crate::packet::{Datagram, format_addresses};
use crate::vrrp::{Conflict, Instance, Slot};

/// Minimum time between two log messages about the same virtual router.
const LOG_INTERVAL: Duration = Duration::from_secs(3600);

/// Maximum number of other virtual routers' adverts inspected per [`WINDOW`], to limit the CPU cost of a flood.
const MAX_INSPECTED: u32 = 256;
const WINDOW: Duration = Duration::from_millis(100);

/// A kind of log message about a foreign virtual router.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Message {
    /// No local instance has the advert's VRID (`log_unknown_vrids`).
    UnknownVrid,
    /// A foreign virtual router advertises one of this node's VIPs.
    SharedVip,
}

/// Inspects the adverts of foreign virtual routers, with rate limits.
#[derive(Debug)]
pub(super) struct ForeignRouters {
    log_limit: LogLimit<(Message, Vrid)>,
    inspect_limit: LogLimit<()>,
    /// The sender and time of the last packet that each master has received.
    delivered: FxHashMap<Slot, (IpAddr, Instant)>,
}

impl Default for ForeignRouters {
    fn default() -> Self {
        let inspect_limit = LogLimit::new(Duration::ZERO).at_most(MAX_INSPECTED, WINDOW);
        Self { log_limit: LogLimit::new(LOG_INTERVAL), inspect_limit, delivered: FxHashMap::default() }
    }
}

impl ForeignRouters {
    pub(super) fn log_unknown_vrid(&mut self, now: Instant, vrid: Vrid, from: IpAddr) {
        if let Some(suppressed) = self.log_limit.admit(now, &(Message::UnknownVrid, vrid)) {
            info!("Unknown VRID({vrid}) received from {from}. ignoring...{suppressed}");
        }
    }

    /// Records that a master has received a packet on its own socket.
    pub(super) fn record_delivery(&mut self, now: Instant, slot: Slot, from: IpAddr) {
        self.delivered.insert(slot, (from, now));
    }

    /// Checks whether an advert conflicts with a VIP of this node. If so, warns and returns the VIP with its instance.
    pub(super) fn inspect(
        &mut self,
        now: Instant,
        vrid: Vrid,
        datagram: &Datagram<'_>,
        index: &Index,
        instances: &InstanceTable,
    ) -> Option<(Slot, IpAddr)> {
        if !self.may_inspect(now) {
            return None;
        }
        let (WirePriority::Is(priority), listing) = peek(datagram)? else { return None };
        let (slot, vip) = listing.iter().find_map(|address| Some((index.with_vip(address)?, address)))?;
        let same_vrid = index.with_vrid(vrid);
        // An instance that cannot receive is in FAULT, so another router is expected to be MASTER.
        let slot = if same_vrid.is_empty() { slot } else { listening_instance(instances, same_vrid, vip)? };
        let (instance, from, to) = (&instances[slot], datagram.source, datagram.destination);
        let settings = instance.settings();
        let may_be_copy = settings.vrid == vrid && accepts_destination(instance, to);
        if may_be_copy && self.is_copy(now, slot, instance, datagram) {
            return None;
        }
        // The first copy from a new sender can be read before the original.
        if may_be_copy && !instance.conflicts().any(|(_, what)| matches!(what, Conflict::ForeignRouter(..))) {
            return Some((slot, vip));
        }
        let Some(suppressed) = self.log_limit.admit(now, &(Message::SharedVip, vrid)) else {
            return Some((slot, vip));
        };
        if settings.vrid != vrid {
            warn!(
                "VRID mismatch: {from} advertises our VIP {vip} with VRID {vrid} (ours is {}), priority \
                 {priority} and addresses {}; nodes that share a VIP need the same \
                 `virtual_router_id`{suppressed}",
                settings.vrid,
                format_addresses(listing.iter())
            );
        } else if may_be_copy {
            warn!(
                "Interface mismatch: {from} advertises our VIP {vip} with VRID {vrid}, but its adverts do not reach \
                 instance `{}`; compare `interface` on both nodes{suppressed}",
                settings.name
            );
        } else if let Some(source) = instance.election().source() {
            warn!(
                "Unicast mismatch: {from} advertises our VIP {vip} with VRID {vrid}, but instance `{}` does not \
                 accept adverts to {to} (its source address is {source}); make each node's `unicast_src_ip` a \
                 `unicast_peer` of the other, or use multicast on both{suppressed}",
                settings.name
            );
        }
        Some((slot, vip))
    }

    /// Whether `instance` has sent an advert that arrived on another socket, or receives it too. A backup that
    /// receives no adverts soon becomes MASTER, so nothing needs to be recorded for backups.
    fn is_copy(&self, now: Instant, slot: Slot, instance: &Instance, datagram: &Datagram<'_>) -> bool {
        let is_recent = |(from, at): &(IpAddr, Instant)| {
            *from == datagram.source && now.since(*at) < stated_interval(datagram) * 2
        };
        !instance.is_master()
            || instance.election().source() == Some(datagram.source)
            || self.delivered.get(&slot).is_some_and(is_recent)
    }

    fn may_inspect(&mut self, now: Instant) -> bool {
        self.inspect_limit.admit(now, &()).is_some()
    }
}

/// Returns the instance among `slots` that has `vip` and an open receive socket.
fn listening_instance(instances: &InstanceTable, slots: &[Slot], vip: IpAddr) -> Option<Slot> {
    let mut listening = slots.iter().copied().filter(|slot| instances.socket(*slot).is_some());
    listening.find(|slot| instances[*slot].settings().all_addresses().any(|own| own.prefix.address() == vip))
}

fn accepts_destination(instance: &Instance, destination: IpAddr) -> bool {
    match instance.settings().transport {
        Transport::Multicast { group } => destination == group,
        Transport::Unicast(_) => instance.election().source() == Some(destination),
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use vrrpd_model::config::{Model, VrrpInstance};
    use vrrpd_model::units::IfIndex;
    use vrrpd_model::units::{Family, IfName, MacAddr};

    use super::super::engine::tests::multicast;
    use super::super::{Event, Listen, ListenTo};
    use super::*;
    use crate::engine::{Action, Engine};
    use crate::packet::Claim;
    use crate::packet::{ClaimKind, ReceivedClaim};
    use crate::track::{Link, LinkAddress};
    use crate::vrrp;

    const OWN: MacAddr = MacAddr([2, 0, 0, 0, 0, 1]);
    const OTHER_OWN: MacAddr = MacAddr([2, 0, 0, 0, 0, 2]);
    const FOREIGN: MacAddr = MacAddr([2, 0, 0, 0, 0, 7]);

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(1_000 + seconds)
    }

    fn handle(engine: &mut Engine, seconds: u64, event: Event<'_>) -> Vec<Action> {
        let mut out = Vec::new();
        engine.handle(at(seconds), event, &mut out);
        out
    }

    /// Returns an engine that is MASTER of 10.0.0.100 and 10.0.0.101 on `eth0`, and also has `eth1`.
    fn master() -> Engine {
        master_with(multicast(51, &["10.0.0.100", "10.0.0.101"]))
    }

    fn master_with(settings: VrrpInstance) -> Engine {
        let instances = vec![settings.into()];
        let mut engine = Engine::new(Model { instances, ..Model::default() }, at(0));
        for (index, name, mac) in [(2, "eth0", OWN), (3, "eth1", OTHER_OWN)] {
            let link = Link::plain(IfIndex::new(index).unwrap(), IfName::new(name).unwrap());
            handle(&mut engine, 0, Event::Link(Link { mac: Some(mac), ..link }));
        }
        let (interface, address) = (IfIndex::new(2).unwrap(), ip("10.0.0.1"));
        let own = LinkAddress { interface, address, prefix_len: 24, secondary: false, tentative: false };
        handle(&mut engine, 0, Event::Address(own));
        handle(&mut engine, 0, Event::Start(&Default::default()));
        assert_eq!(engine.view().announced().count(), 2);
        engine
    }

    fn datagram<'a>(source: &str, destination: &str, payload: &'a [u8]) -> Datagram<'a> {
        Datagram {
            waited: Duration::ZERO,
            source: ip(source),
            destination: ip(destination),
            hop_limit: Some(255),
            claimed_len: payload.len(),
            payload,
            sealed: None,
        }
    }

    fn claimed(interface: u32, claim: Claim) -> Event<'static> {
        Event::Claimed(
            IfIndex::new(interface).unwrap(),
            ReceivedClaim { claim, kind: ClaimKind::Announcement }.into(),
        )
    }

    /// Returns the addresses that are announced after `claim`, before the second regular burst.
    fn announced_after(mut engine: Engine, claim: Event<'_>) -> Vec<IpAddr> {
        assert_eq!(handle(&mut engine, 0, claim), [], "a claim gets no immediate answer");
        let mut announced = Vec::new();
        while let Some(now) = engine.deadline().filter(|now| *now < at(4)) {
            let mut actions = Vec::new();
            engine.handle(now, Event::Due, &mut actions);
            for action in actions {
                if let Action::Vrrp(_, vrrp::Action::Announce { addresses, repeat, .. }) = action {
                    for _ in 0..repeat {
                        announced.extend(addresses.iter().map(|vip| vip.address));
                    }
                }
            }
        }
        announced
    }

    #[test]
    fn only_a_foreign_claim_on_the_same_link_is_followed_by_an_announcement() {
        let cases = [
            ("another host", 2, "10.0.0.101", FOREIGN, 2),
            ("ourselves", 2, "10.0.0.101", OWN, 0),
            ("ourselves by another interface", 2, "10.0.0.101", OTHER_OWN, 0),
            ("on another link", 3, "10.0.0.101", FOREIGN, 0),
            ("on a link that is gone", 9, "10.0.0.101", FOREIGN, 0),
            ("another address", 2, "10.0.0.102", FOREIGN, 0),
        ];
        for (case, interface, address, mac, expected) in cases {
            let claim = claimed(interface, Claim { address: ip(address), mac });
            assert_eq!(announced_after(master(), claim).len(), expected, "{case}");
        }
    }

    #[test]
    fn a_no_track_address_is_not_announced_after_a_claim() {
        let mut settings = multicast(51, &["10.0.0.100", "10.0.0.101"]);
        settings.addresses[1].no_track = true;
        for (address, expected) in [("10.0.0.101", vec![]), ("10.0.0.100", vec![ip("10.0.0.100")])] {
            let claim = claimed(2, Claim { address: ip(address), mac: FOREIGN });
            assert_eq!(announced_after(master_with(settings.clone()), claim), expected);
        }
    }

    #[test]
    fn removed_instance_answers_no_claim() {
        let mut engine = master();
        handle(&mut engine, 1, Event::Reload(Box::default()));
        assert_eq!(engine.view().announced().count(), 0);
        let claim = Claim { address: ip("10.0.0.100"), mac: FOREIGN };
        assert_eq!(handle(&mut engine, 2, claimed(2, claim)), []);
    }

    #[test]
    fn foreign_router_with_our_vip_is_logged_once_an_hour() {
        let mut limit = ForeignRouters::default().log_limit;
        let [one, other] = [7, 8].map(|vrid| (Message::SharedVip, Vrid::new(vrid).unwrap()));
        let times: Vec<u64> = (0..=7_200).filter(|second| limit.admit(at(*second), &one).is_some()).collect();
        assert_eq!(times, [0, 3_600, 7_200]);
        assert!(limit.admit(at(7_200), &other).is_some());
    }

    #[test]
    fn only_a_few_packets_of_a_flood_are_inspected() {
        let mut routers = ForeignRouters::default();
        let packets = (0..50_000_u64).map(|n| at(0) + Duration::from_micros(n * 20));
        assert_eq!(packets.filter(|now| routers.may_inspect(*now)).count(), 10 * MAX_INSPECTED as usize);
    }

    #[test]
    fn an_advert_on_another_socket_is_a_mismatch_only_if_it_is_no_copy() {
        for (case, source, group, interfaces, is_mismatch) in [
            ("this node's own", "10.0.0.1", "224.0.0.18", &[3][..], false),
            ("on both interfaces", "10.0.0.9", "224.0.0.18", &[3, 2], false),
            ("on the wrong interface", "10.0.0.9", "224.0.0.18", &[3], true),
            ("to the wrong group", "10.0.0.9", "224.0.0.19", &[2], true),
        ] {
            let mut engine = master();
            let payload = &[0x31, 51, 50, 1, 0, 100, 0, 0, 10, 0, 0, 100];
            for second in 1..6 {
                handle(&mut engine, second, Event::Due);
                for interface in interfaces {
                    let (interface, to) = (IfIndex::new(*interface), ListenTo::Group(ip(group)));
                    let listen = Listen { family: Family::V4, uses_ah: false, interface, to };
                    handle(&mut engine, second, Event::Packet(listen, datagram(source, group, payload)));
                }
            }
            let mut conflicts = engine.instances().flat_map(Instance::conflicts);
            assert_eq!(
                conflicts.any(|(_, what)| matches!(what, Conflict::ForeignRouter(..))),
                is_mismatch,
                "{case}"
            );
        }
    }

    #[test]
    fn a_foreign_virtual_router_changes_nothing_for_ours() {
        let to = ListenTo::Group(ip("224.0.0.18"));
        let listen = Listen { family: Family::V4, uses_ah: false, interface: IfIndex::new(2), to };
        let mut engine = master();
        for payload in
            [&[0x31, 52, 255, 1, 0, 100, 0, 0, 10, 0, 0, 100][..], &[0x31, 52, 255, 9, 0, 100, 0, 0]]
        {
            let datagram = datagram("10.0.0.9", "224.0.0.18", payload);
            assert_eq!(handle(&mut engine, 1, Event::Packet(listen, datagram)), []);
        }
    }
}
