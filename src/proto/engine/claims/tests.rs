//! Tests of when a master probes for a VIP that another host may have, and of the conflict that it then reports.

use std::ops::Range;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::{IfName, Instant, MacAddr};

use super::*;
use crate::engine::engine::tests::multicast;
use crate::engine::{Action, Engine, Event};
use crate::health::Code;
use crate::packet::{Claim, ReceivedClaim};
use crate::track::{Link, LinkAddress, Stacking};
use crate::vrrp;

const OWN: MacAddr = MacAddr([2, 0, 0, 0, 0, 1]);
const VIRTUAL: MacAddr = MacAddr([0, 0, 0x5e, 0, 1, 51]);
const FOREIGN: MacAddr = MacAddr([2, 0, 0, 0, 0, 7]);
/// The index of the interface that has the VIP, and of its parent if it is a VMAC.
const INTERFACE: u32 = 2;
const PARENT: u32 = 3;

/// An engine that is MASTER of 10.0.0.100, with a clock in milliseconds.
struct Master {
    engine: Engine,
    now: u64,
    probed_at: Vec<u64>,
}

impl Master {
    fn new(has_vmac: bool) -> Self {
        let instances = vec![multicast(51, &["10.0.0.100"]).into()];
        let engine = Engine::new(Model { instances, ..Model::default() }, Instant::ZERO);
        let mut master = Self { engine, now: 0, probed_at: Vec::new() };
        let link = |number, name, mac| Link {
            mac: Some(mac),
            ..Link::plain(IfIndex::new(number).unwrap(), IfName::new(name).unwrap())
        };
        let mut eth0 = link(INTERFACE, "eth0", OWN);
        if has_vmac {
            master.handle(Event::Link(link(PARENT, "lower", OWN)));
            let stacking = Stacking { parent: IfIndex::new(PARENT), kind: StackingKind::PrivateMacvlan };
            eth0 = Link { mac: Some(VIRTUAL), stacking: Some(stacking), ..eth0 };
        }
        let (interface, address) = (eth0.index, IpAddr::from([10, 0, 0, 1]));
        master.handle(Event::Link(eth0));
        let own = LinkAddress { interface, address, prefix_len: 24, secondary: false, tentative: false };
        master.handle(Event::Address(own));
        master.handle(Event::Start(&Default::default()));
        master
    }

    /// Returns whether the engine sends a probe in response to `event`.
    fn handle(&mut self, event: Event<'_>) -> bool {
        let mut out = Vec::new();
        self.engine.handle(Instant::ZERO + Duration::from_millis(self.now), event, &mut out);
        out.iter().any(|action| matches!(action, Action::Vrrp(_, vrrp::Action::Probe(_))))
    }

    fn receive(&mut self, interface: u32, mac: MacAddr, kind: ClaimKind) {
        let claim = Claim { address: IpAddr::from([10, 0, 0, 100]), mac };
        self.handle(Event::Claimed(IfIndex::new(interface).unwrap(), ReceivedClaim { claim, kind }.into()));
    }

    /// Runs the timers during `time`, and answers each probe with `replies`.
    fn run(&mut self, time: Range<u64>, replies: &[(u32, MacAddr, ClaimKind)]) {
        for now in time.step_by(100) {
            self.now = now;
            if self.handle(Event::Due) {
                self.probed_at.push(now);
                for (interface, mac, kind) in replies {
                    self.receive(*interface, *mac, *kind);
                }
            }
        }
    }

    fn codes(&self) -> Vec<Code> {
        let conflicts = self.engine.instances().flat_map(Instance::conflicts);
        conflicts.flat_map(|(_, conflict)| conflict.problem_codes(true)).copied().collect()
    }
}

#[test]
fn a_healthy_master_sends_no_probe() {
    let mut master = Master::new(false);
    master.receive(INTERFACE, FOREIGN, ClaimKind::Probe);
    master.run(0..60_000, &[]);
    assert!(master.probed_at.is_empty());
}

#[test]
fn a_single_claim_is_probed_twice_and_not_reported() {
    let mut master = Master::new(false);
    master.receive(INTERFACE, FOREIGN, ClaimKind::Announcement);
    master.run(0..60_000, &[]);
    assert_eq!((master.codes(), master.probed_at), (vec![], vec![500, 1_500]));
}

#[test]
fn a_host_that_answers_probes_is_reported_within_three_seconds_and_cleared_within_six() {
    let cases: [(bool, MacAddr, ClaimKind, u32, &[Code]); 3] = [
        (false, FOREIGN, ClaimKind::Other, INTERFACE, &[Code::DuplicateAddress]),
        (false, FOREIGN, ClaimKind::Announcement, INTERFACE, &[Code::SplitBrain, Code::DuplicateAddress]),
        (true, VIRTUAL, ClaimKind::Announcement, PARENT, &[Code::SplitBrain]),
    ];
    for (has_vmac, mac, kind, reply_interface, codes) in cases {
        let mut master = Master::new(has_vmac);
        master.receive(INTERFACE, mac, kind);
        for time in [0..3_000, 3_000..100_000] {
            master.run(time, &[(reply_interface, mac, ClaimKind::Other)]);
            assert_eq!(master.codes(), codes);
        }
        master.run(100_000..106_000, &[]);
        assert_eq!(master.codes(), []);
        master.probed_at.clear();
        master.run(106_000..120_000, &[]);
        assert!(master.probed_at.is_empty());
    }
}

#[test]
fn a_link_that_reflects_frames_is_not_a_second_master() {
    let mut master = Master::new(true);
    master.receive(INTERFACE, VIRTUAL, ClaimKind::Announcement);
    master.run(0..10_000, &[(PARENT, OWN, ClaimKind::Probe), (PARENT, VIRTUAL, ClaimKind::Other)]);
    assert_eq!((master.codes(), master.probed_at), (vec![], vec![500]));
}

#[test]
fn a_host_that_keeps_announcing_without_answering_stays_reported() {
    let mut master = Master::new(false);
    for start in (0..200_000).step_by(8_000) {
        master.receive(INTERFACE, FOREIGN, ClaimKind::Announcement);
        master.receive(INTERFACE, FOREIGN, ClaimKind::Announcement);
        master.run(start..start + 8_000, &[]);
        assert!(start < 40_000 || !master.codes().is_empty(), "at {start}");
    }
}
