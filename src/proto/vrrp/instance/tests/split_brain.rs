//! Tests which of two masters a client follows during and after a split brain.

use std::collections::VecDeque;
use std::net::IpAddr;

use vrrpd_model::config::{InitialState, IpvlanMode, NameWish, OwnInterface, OwnKind};
use vrrpd_model::units::{AdvertInterval, Centiseconds, Family, IfIndex, MacAddr, Priority};

use super::super::*;
use super::{healthy, settings};
use crate::packet::neighbour::ProbeMark;
use crate::packet::{Advert, Authentication, ChecksumForm, Claim};
use crate::vrrp::{AddressProbe, Evidence};

/// What happens to the adverts that are sent to a node. ARP always arrives.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Delivery {
    Received,
    Dropped,
    Lost,
}
use Delivery::{Dropped, Lost, Received};

/// Two nodes, of which node 0 has the higher priority. `None` is a node that is switched off.
struct Pair {
    nodes: [Option<Instance>; 2],
    now: Instant,
    /// The sender of each announcement, and of each reply that makes the switch move the virtual MAC address.
    announcers: Vec<usize>,
    has_vmac: bool,
}

fn node(priority: u8, now: Instant, base: VrrpInstance) -> Instance {
    let priority = Priority::new(priority).unwrap();
    let settings = VrrpInstance { priority, initial_state: InitialState::Backup, ..base };
    let mut conditions = healthy(&settings);
    let path = conditions.path.as_mut().unwrap();
    path.monitored = path.announcements.clone();
    let mut instance = Instance::new(Arc::new(settings), Instant::ZERO);
    instance.update(now, conditions, &mut Vec::new());
    instance
}

const VIRTUAL_MAC: MacAddr = MacAddr([0, 0, 0x5e, 0, 1, 51]);
const VMAC: OwnKind = OwnKind::Vmac(VIRTUAL_MAC);

fn own_interface(kind: OwnKind) -> Box<OwnInterface> {
    Box::new(OwnInterface {
        name: IfName::new("vrrp.51").unwrap(),
        parent: IfName::new("eth0").unwrap(),
        kind,
        family: Family::V4,
        keeps_ipv6: false,
        copies_link_local: false,
        group: None,
        wish: NameWish { given: None, prefix: "vrrp".to_owned(), vrid: settings().vrid },
    })
}

fn announces(actions: &[Action]) -> bool {
    actions.iter().any(|action| matches!(action, Action::Announce { .. }))
}

impl Pair {
    fn settled() -> Self {
        Self::settled_with(&settings())
    }

    fn settled_with_vmac() -> Self {
        Self::settled_with(&VrrpInstance { own_interface: Some(own_interface(VMAC)), ..settings() })
    }

    fn settled_with(base: &VrrpInstance) -> Self {
        let now = Instant::ZERO + Duration::from_secs(1_000);
        let nodes = [150, 100].map(|priority| Some(node(priority, now, base.clone())));
        let mut pair = Self { nodes, now, announcers: Vec::new(), has_vmac: base.own_interface.is_some() };
        assert_eq!(pair.run(20, [Received; 2]), [0]);
        pair
    }

    /// Returns the nodes to which announcements send the client during `seconds`, in order.
    fn run(&mut self, seconds: u32, deliveries: [Delivery; 2]) -> Vec<usize> {
        self.announcers.clear();
        for _ in 0..seconds * 100 {
            self.now = self.now + Duration::from_millis(10);
            for number in [0, 1] {
                let mut out = Vec::new();
                if let Some(node) = &mut self.nodes[number] {
                    node.due(self.now, &mut out);
                }
                self.transmit(number, out, deliveries);
            }
        }
        let mut followed = self.announcers.clone();
        followed.dedup();
        followed
    }

    fn transmit(&mut self, from: usize, actions: Vec<Action>, deliveries: [Delivery; 2]) {
        let mut queue = VecDeque::from([(from, actions)]);
        while let Some((from, actions)) = queue.pop_front() {
            let to = 1 - from;
            for action in actions {
                match action {
                    Action::Send(sent) => {
                        queue.push_back((to, self.advert(to, &sent.advert, deliveries[to])))
                    }
                    Action::Announce { .. } if self.has_vmac => {
                        self.announcers.push(from);
                        queue.push_back((to, self.arp(to, Evidence::VirtualMacMessage)));
                    }
                    Action::Announce { repeat, .. } => {
                        self.announcers.push(from);
                        queue.extend((0..repeat).map(|_| (to, self.arp(to, Evidence::Announcement))));
                    }
                    Action::Probe(_) if !self.nodes[to].as_ref().is_some_and(Instance::is_master) => {}
                    Action::Probe(AddressProbe { mark: Some(ProbeMark::Held), .. }) => {
                        self.announcers.push(to);
                        queue.push_back((from, self.arp(from, Evidence::VirtualMacReply)));
                        queue.push_back((to, self.arp(to, Evidence::VirtualMacProbe(VIRTUAL_MAC))));
                    }
                    Action::Probe(_) => {
                        queue.push_back((from, self.arp(from, Evidence::Use)));
                        queue.push_back((to, self.arp(to, Evidence::Probe)));
                    }
                    _ => {}
                }
            }
        }
    }

    fn advert(&mut self, to: usize, advert: &Advert, delivery: Delivery) -> Vec<Action> {
        let (source, group) = (IpAddr::from([10, 0, 0, 9]), IpAddr::from([224, 0, 0, 18]));
        let (mut payload, mut out) = (Vec::new(), Vec::new());
        advert.encode(&Authentication::None, ChecksumForm::PseudoHeader, source, group, &mut payload);
        let datagram = Datagram { hop_limit: Some(255), ..Datagram::new(source, group, &payload) };
        match (&mut self.nodes[to], delivery) {
            (Some(node), Received) => node.receive(self.now, &datagram, &mut out),
            (Some(node), Dropped) => {
                node.count_tapped(self.now, &IfName::new("eth0").unwrap(), &datagram, &mut out)
            }
            (None, _) | (_, Lost) => {}
        }
        out
    }

    fn arp(&mut self, to: usize, evidence: Evidence) -> Vec<Action> {
        let address = IpAddr::from([10, 0, 0, 100]);
        let [mac, senders_mac] = [to, 1 - to].map(|number| MacAddr([2, 0, 0, 0, 0, number as u8]));
        let (interface, source) = (IfIndex::new(2).unwrap(), IpAddr::from([0, 0, 0, 0]));
        let probe = Some(AddressProbe { interface, mac, source, target: address, mark: None });
        let seen = Sighting { claim: Claim { address, mac: senders_mac }, evidence, probe };
        let mut out = Vec::new();
        if let Some(node) = &mut self.nodes[to] {
            node.handle_claim(self.now, &IfName::new("eth0").unwrap(), &seen, &mut out);
        }
        out
    }

    fn split_brain_reports(&self) -> usize {
        self.nodes
            .iter()
            .flatten()
            .filter(|node| node.conflicts().any(|(_, what)| what.shows_master()))
            .count()
    }
}

#[test]
fn a_master_that_receives_no_adverts_never_draws_clients_from_the_new_master() {
    for deliveries in [[Dropped, Lost], [Dropped, Dropped], [Lost, Dropped], [Lost, Lost]] {
        assert_eq!(Pair::settled().run(60, deliveries), [1], "{deliveries:?}");
    }
}

#[test]
fn clients_settle_on_one_master_in_a_split_brain_and_return_to_the_survivor() {
    for (deliveries, winner) in
        [([Dropped, Lost], 1), ([Dropped; 2], 1), ([Received, Dropped], 0), ([Lost; 2], 1)]
    {
        let mut pair = Pair::settled();
        assert_eq!(pair.run(15, deliveries).last(), Some(&winner), "{deliveries:?}");
        assert!(!pair.run(60, deliveries).contains(&(1 - winner)), "{deliveries:?}");
        assert_eq!(pair.split_brain_reports(), 2, "{deliveries:?}");
        pair.nodes[winner] = None;
        assert_eq!(pair.run(3, deliveries), [1 - winner], "{deliveries:?}");
    }
}

#[test]
fn a_second_master_stays_reported_while_it_sends_no_adverts() {
    for advertising_seconds in [1, 10] {
        let mut pair = Pair::settled();
        while !pair.nodes[1].as_ref().unwrap().is_master() {
            pair.run(1, [Received, Lost]);
        }
        pair.run(advertising_seconds - 1, [Received, Lost]);
        // Like keepalived, the second master now sends nothing, and only its kernel answers probes.
        pair.nodes[1] = None;
        let mut reported = Vec::new();
        for _ in 0..3_000 {
            pair.now = pair.now + Duration::from_millis(10);
            let mut out = Vec::new();
            pair.nodes[0].as_mut().unwrap().due(pair.now, &mut out);
            if out.iter().any(|action| matches!(action, Action::Probe(_))) {
                pair.arp(0, Evidence::Use);
            }
            reported.push(pair.split_brain_reports() == 1);
        }
        assert!(!reported[600..].contains(&false), "{advertising_seconds}");
    }
}

#[test]
fn the_vips_are_announced_once_and_only_after_the_claims_have_ended() {
    let mut pair = Pair::settled();
    for evidence in [[Evidence::Announcement; 15], [Evidence::Use; 15]].concat() {
        assert!(!announces(&pair.arp(0, evidence)));
        assert!(pair.run(1, [Received; 2]).is_empty());
    }
    pair.run(2, [Received; 2]);
    assert_eq!(pair.announcers, [0]);
    assert!(pair.run(60, [Received; 2]).is_empty());
}

#[test]
fn in_a_split_brain_a_release_is_answered_at_once_and_a_probe_is_not() {
    for deliveries in [[Lost; 2], [Dropped; 2]] {
        let mut pair = Pair::settled();
        pair.run(30, deliveries);
        assert!(!announces(&pair.arp(0, Evidence::Probe)), "{deliveries:?}");
        assert!(announces(&pair.arp(0, Evidence::Release)), "{deliveries:?}");
    }
}

#[test]
fn a_new_master_answers_a_release_unless_it_has_just_announced() {
    for evidence in [Evidence::Release, Evidence::Probe] {
        let mut pair = Pair::settled();
        // The master down interval is 3.2 s.
        pair.nodes = [Some(node(200, pair.now - Duration::from_millis(500), settings())), None];
        assert_eq!(pair.run(3, [Lost; 2]), [0]);
        assert!(!announces(&pair.arp(0, evidence)));
        pair.run(1, [Lost; 2]);
        assert!(announces(&pair.arp(0, evidence)));
    }
}

#[test]
fn each_regular_lower_priority_advert_is_answered_without_a_backoff() {
    for centiseconds in [100, 10, 5] {
        let advert_interval = AdvertInterval::V3(Centiseconds::new(centiseconds).unwrap());
        let mut pair = Pair::settled_with(&VrrpInstance { advert_interval, ..settings() });
        pair.run(30, [Received, Lost]);
        assert_eq!(pair.run(3, [Received, Lost]), [0]);
        assert_eq!(pair.announcers.len(), usize::from(300 / centiseconds), "{advert_interval:?}");
    }
}

#[test]
fn a_master_with_a_vmac_does_not_probe_while_adverts_show_the_second_master() {
    let mut pair = Pair::settled_with_vmac();
    pair.run(3, [Received, Lost]);
    // The second master's gratuitous ARP may be read before its first advert.
    pair.arp(0, Evidence::VirtualMacMessage);
    pair.run(1, [Received, Dropped]);
    assert!(pair.nodes[1].as_ref().unwrap().is_master());
    assert_eq!(pair.run(3, [Received, Dropped]), [0]);
}

#[test]
fn the_virtual_mac_address_settles_on_one_master_when_adverts_are_lost() {
    for survivor in [0, 1] {
        let mut pair = Pair::settled_with_vmac();
        pair.run(5, [Lost; 2]);
        // Both masters probe once each has received gratuitous ARP from the other.
        pair.arp(1, Evidence::VirtualMacMessage);
        pair.run(5, [Lost; 2]);
        assert_eq!(pair.run(60, [Lost; 2]).len(), 1);
        assert_eq!(pair.split_brain_reports(), 2);

        pair.nodes[1 - survivor] = None;
        assert_eq!(pair.run(3, [Lost; 2]), [survivor]);
        pair.run(3, [Lost; 2]);
        assert_eq!(pair.split_brain_reports(), 0);
    }
}

#[test]
fn probes_after_an_ordinary_failover_raise_no_conflict() {
    let mut pair = Pair::settled();
    pair.nodes[0] = None;
    for _ in 0..15 {
        pair.arp(1, Evidence::Probe);
        pair.run(1, [Received; 2]);
        assert_eq!(pair.split_brain_reports(), 0);
    }
}

#[test]
fn a_preemption_is_announced_once_more_only_with_a_vmac() {
    for (own_interface, bursts) in [(None, 1), (Some(own_interface(VMAC)), 2)] {
        let mut pair = Pair::settled();
        pair.nodes[1] = Some(node(200, pair.now, VrrpInstance { own_interface, ..settings() }));
        assert_eq!(pair.run(4, [Received; 2]), [1]);
        assert_eq!(pair.announcers.len(), bursts);
    }
}

#[test]
fn a_new_master_probes_for_the_former_one_unless_a_reply_would_move_a_virtual_mac() {
    let ipvlan = OwnKind::Ipvlan { mode: IpvlanMode::default(), address: None };
    for (kind, expected) in [(None, true), (Some(ipvlan), true), (Some(VMAC), false)] {
        let mut pair = Pair::settled();
        let own_interface = kind.clone().map(own_interface);
        pair.nodes[1] = Some(node(100, pair.now, VrrpInstance { own_interface, ..settings() }));
        pair.run(2, [Received; 2]);
        pair.nodes[0] = None;
        assert_eq!(pair.run(4, [Lost; 2]), [1]);

        pair.arp(1, Evidence::Probe);
        let mut out = Vec::new();
        pair.nodes[1].as_mut().unwrap().due(pair.now + Duration::from_secs(1), &mut out);
        assert_eq!(out.iter().any(|action| matches!(action, Action::Probe(_))), expected, "{kind:?}");
    }
}

#[test]
fn a_new_master_answers_the_end_of_an_overlap_although_it_has_just_announced() {
    let mut pair = Pair::settled();
    pair.nodes = [Some(node(200, pair.now - Duration::from_millis(500), settings())), None];
    assert_eq!(pair.run(3, [Lost; 2]), [0]);
    assert!(!announces(&pair.arp(0, Evidence::Release)));
    assert!(announces(&pair.arp(0, Evidence::Handover)));
}

#[test]
fn in_an_overlap_only_an_announcement_of_the_virtual_mac_is_answered_by_a_probe() {
    let mut pair = Pair::settled();
    let now = pair.now;
    let master = pair.nodes[0].as_mut().unwrap();
    master
        .run_election(now, &mut Vec::new(), |election, out| fast_handover::join_overlap(election, now, out));
    for evidence in [Evidence::Announcement, Evidence::Probe, Evidence::Release, Evidence::VirtualMacReply] {
        assert_eq!(pair.arp(0, evidence), [], "{evidence:?}");
    }
    assert!(matches!(pair.arp(0, Evidence::VirtualMacMessage)[..], [Action::Probe(_)]));
}
