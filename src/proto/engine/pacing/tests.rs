//! Tests of the times at which rate-limited announcements are sent.

use vrrpd_model::config::Gaps;
use vrrpd_model::units::IfName;

use super::*;
use crate::track::{Link, Stacking, StackingKind};

const A: InstanceId = InstanceId(0);
const B: InstanceId = InstanceId(1);

fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

fn index(n: u32) -> IfIndex {
    IfIndex::new(n).unwrap()
}

/// Returns three test interfaces: the plain links eth1 and eth2, and eth3, a VMAC on eth1.
fn interfaces() -> Interfaces {
    let mut interfaces = Interfaces::default();
    for n in 1..=3 {
        interfaces.insert(Link {
            stacking: (n == 3)
                .then(|| Stacking { parent: Some(index(1)), kind: StackingKind::PrivateMacvlan }),
            ..Link::plain(index(n), name(n))
        });
    }
    interfaces
}

fn name(n: u32) -> IfName {
    IfName::new(&format!("eth{n}")).unwrap()
}

fn burst(interface: u32, addresses: &[&str]) -> Vec<Announcement> {
    let announce = |address: &&str| Announcement {
        interface: index(interface),
        mac: MacAddr::BROADCAST,
        address: address.parse().unwrap(),
    };
    addresses.iter().map(announce).collect()
}

/// Runs a [`Pacing`] and records each announcement with its time.
struct Recorder {
    pacing: Pacing,
    now: Instant,
    interfaces: Interfaces,
    sent: Vec<(u128, String)>,
}

impl Recorder {
    fn new(limits: &AnnounceLimits) -> Self {
        let mut pacing = Pacing::default();
        let interfaces = interfaces();
        pacing.set(Instant::ZERO, limits, &interfaces, &mut Vec::new());
        Self { pacing, now: Instant::ZERO, interfaces, sent: Vec::new() }
    }

    fn announce(&mut self, id: InstanceId, addresses: Vec<Announcement>, repeat: u32) {
        let mut out = Vec::new();
        self.pacing.announce(self.now, id, addresses.into(), repeat, &self.interfaces, &mut out);
        self.record(out);
    }

    fn run_until(&mut self, end: Duration) {
        while let Some(at) = self.pacing.deadline().filter(|&at| at <= Instant::ZERO + end) {
            let mut out = Vec::new();
            self.now = at;
            self.pacing.due(at, |_| true, &mut out);
            assert!(!out.is_empty(), "woke for nothing");
            self.record(out);
        }
        self.now = Instant::ZERO + end;
    }

    fn record(&mut self, out: Vec<Action>) {
        let at = self.now.since(Instant::ZERO).as_millis();
        for action in out {
            let Action::Vrrp(_, vrrp::Action::Announce { addresses, repeat }) = action else { panic!() };
            for _ in 0..repeat {
                self.sent.extend(addresses.iter().map(|announced| (at, announced.address.to_string())));
            }
        }
    }

    fn sent(&self) -> Vec<(u128, &str)> {
        self.sent.iter().map(|(at, address)| (*at, address.as_str())).collect()
    }
}

fn global(arp: u64, na: u64) -> AnnounceLimits {
    AnnounceLimits { alone: Gaps { arp: ms(arp), na: ms(na) }, groups: Vec::new() }
}

fn grouped(arp: u64, na: u64, members: &[u32]) -> AnnounceLimits {
    let gaps = Gaps { arp: ms(arp), na: ms(na) };
    let interfaces = members.iter().map(|&n| name(n)).collect();
    AnnounceLimits { groups: vec![GarpGroup { gaps, interfaces }], ..global(100, 100) }
}

/// Checks that the addresses of all instances on an interface take turns in sending rate-limited announcements. The
/// expected times were observed with keepalived.
#[test]
fn addresses_take_turns_on_an_interface_over_all_its_instances() {
    let mut recorder = Recorder::new(&global(200, 0));
    recorder.announce(A, burst(1, &["10.0.0.11", "10.0.0.12", "fd00::1"]), 2);
    recorder.announce(B, burst(1, &["10.0.0.21"]), 3);
    recorder.run_until(ms(9_000));
    let expected = [
        (0, "10.0.0.11"),
        (0, "fd00::1"),
        (0, "fd00::1"),
        (200, "10.0.0.12"),
        (400, "10.0.0.11"),
        (600, "10.0.0.21"),
        (800, "10.0.0.12"),
        (1_000, "10.0.0.21"),
        (1_200, "10.0.0.21"),
    ];
    assert_eq!(recorder.sent(), expected);
}

#[test]
fn interfaces_do_not_wait_for_each_other() {
    let mut recorder = Recorder::new(&global(200, 0));
    recorder.announce(A, [burst(1, &["10.0.0.11"]), burst(2, &["10.1.0.13"])].concat(), 2);
    recorder.run_until(ms(9_000));
    let expected = [(0, "10.0.0.11"), (0, "10.1.0.13"), (200, "10.0.0.11"), (200, "10.1.0.13")];
    assert_eq!(recorder.sent(), expected);
}

#[test]
fn vmac_shares_the_limit_of_its_parent() {
    let mut recorder = Recorder::new(&global(200, 0));
    recorder.announce(A, [burst(1, &["10.0.0.11"]), burst(3, &["10.0.0.13"])].concat(), 1);
    recorder.run_until(ms(9_000));
    assert_eq!(recorder.sent(), [(0, "10.0.0.11"), (200, "10.0.0.13")]);
}

#[test]
fn interfaces_of_a_group_share_its_intervals_instead_of_the_global_ones() {
    let mut recorder = Recorder::new(&grouped(300, 0, &[1, 2]));
    recorder.announce(A, [burst(1, &["10.0.0.11", "fd00::1"]), burst(2, &["10.1.0.13"])].concat(), 2);
    recorder.run_until(ms(9_000));
    let expected = [
        (0, "10.0.0.11"),
        (0, "fd00::1"),
        (0, "fd00::1"),
        (300, "10.1.0.13"),
        (600, "10.0.0.11"),
        (900, "10.1.0.13"),
    ];
    assert_eq!(recorder.sent(), expected);
}

#[test]
fn new_burst_replaces_the_queued_rounds() {
    let mut recorder = Recorder::new(&global(100, 0));
    recorder.announce(A, burst(1, &["10.0.0.11", "10.0.0.12"]), 3);
    recorder.run_until(ms(250));
    recorder.announce(A, burst(1, &["10.0.0.11", "10.0.0.12"]), 3);
    recorder.run_until(ms(9_000));
    let times = |address: &str| recorder.sent().iter().filter(|(_, announced)| *announced == address).count();
    assert_eq!((times("10.0.0.11"), times("10.0.0.12")), (2 + 3, 1 + 3));
    let gaps: Vec<_> = recorder.sent().windows(2).map(|pair| pair[1].0 - pair[0].0).collect();
    assert_eq!(gaps, [100; 8]);
}

#[test]
fn removed_address_is_no_longer_announced() {
    use vrrpd_model::config::{Prefix, VirtualAddress};
    let mut recorder = Recorder::new(&global(100, 0));
    recorder.announce(A, burst(1, &["10.0.0.11"]), 3);
    recorder.announce(B, burst(1, &["10.0.0.11"]), 1);
    let address = VirtualAddress::plain(Prefix::host("10.0.0.11".parse().unwrap()));
    recorder.pacing.forget(A, &[InterfaceAddress { interface: index(1), address }]);
    recorder.run_until(ms(9_000));
    assert_eq!(recorder.sent(), [(0, "10.0.0.11"), (100, "10.0.0.11")]);
    recorder.announce(A, burst(1, &["10.0.0.11"]), 2);
    recorder.pacing.forget_interface(index(1));
    assert_eq!(recorder.pacing.deadline(), None);
}

#[test]
fn stalled_instance_loses_its_queued_announcements() {
    let mut recorder = Recorder::new(&global(100, 0));
    recorder.announce(A, burst(1, &["10.0.0.11", "10.0.0.12"]), 3);
    let mut out = Vec::new();
    recorder.pacing.due(Instant::ZERO + ms(5_000), |_| false, &mut out);
    assert_eq!((out, recorder.pacing.deadline()), (Vec::new(), None));
}

#[test]
fn queued_announcements_follow_changed_intervals() {
    let mut recorder = Recorder::new(&global(10_000, 0));
    recorder.announce(A, burst(1, &["10.0.0.11", "10.0.0.12"]), 2);
    let mut out = Vec::new();
    recorder.now = Instant::ZERO + ms(50);
    recorder.pacing.set(recorder.now, &global(0, 0), &recorder.interfaces, &mut out);
    recorder.record(out);
    recorder.run_until(ms(9_000));
    let expected = [(0, "10.0.0.11"), (50, "10.0.0.12"), (50, "10.0.0.12"), (50, "10.0.0.11")];
    assert_eq!(recorder.sent(), expected);
}
