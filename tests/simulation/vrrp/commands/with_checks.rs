//! `switchover` and `maintenance` refuse a peer whose weighted checks are failing, or that lacks a VIP. The hold ends
//! when the new master's checks fail.

use std::sync::Arc;

use vrrpd_control::{Outcome, outcome_of};
use vrrpd_model::config::Model;
use vrrpd_model::units::IfName;
use vrrpd_proto::engine::{Action, CommandInfo, OperatorAction, OperatorCommand};
use vrrpd_proto::vrrp::{self, NoticeKind, State, Subject};
use vrrpd_simulate::lan::{Lan, Observer, Step, wire};

use crate::vrrp::harness::action_trace;
use crate::vrrp::harness::conf::{ms, secs};
use crate::vrrp::harness::models::{SERVICES, address, instance, leased, model, preempting};

const SWITCHOVER: OperatorAction = OperatorAction::SwitchOver { release: false };
const MAINTENANCE: OperatorAction = OperatorAction::EnterMaintenance { release: false, force: false };
const NOPREEMPT: &str = " state BACKUP\n nopreempt\n";

#[derive(Default)]
struct Recorder {
    /// The reason code of each transition of node 0 to BACKUP.
    reasons: Vec<&'static str>,
    ran_twice: bool,
}

impl Observer for Recorder {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        self.ran_twice |= step.hosts.iter().filter(|host| host.services().next().is_some()).count() > 1;
        for action in step.actions.iter().filter(|_| step.host == 0) {
            if let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action
                && notice.kind == NoticeKind::Entered(State::Backup)
                && matches!(notice.subject, Subject::Instance(_))
            {
                self.reasons.push(notice.reason.code());
            }
        }
    }
}

struct Pair(Lan<Recorder>);

impl Pair {
    /// Starts two nodes, of which node 0 becomes MASTER.
    fn new(models: [Model; 2]) -> Self {
        let mut pair = Self(Lan::new(wire(models).unwrap(), 1, Recorder::default()).unwrap());
        for node in 0..2 {
            pair.0.start(node).unwrap();
            assert_eq!(pair.after(10), [0]);
        }
        pair.0.observer.reasons.clear();
        pair
    }

    fn holders(&self, vrid: u8) -> Vec<usize> {
        self.0.holders(address(vrid)).iter().map(|holder| holder.host).collect()
    }

    /// Runs the simulation, and returns the nodes that hold the first VIP afterwards.
    fn after(&mut self, seconds: u64) -> Vec<usize> {
        self.0.run_for(secs(seconds));
        self.holders(51)
    }

    fn set_check(&mut self, node: usize, passes: bool) {
        self.0.set_check(node, "proxy", passes).unwrap();
        self.0.run_for(secs(3));
    }

    fn run(&mut self, node: usize, action: OperatorAction) -> Result<String, String> {
        self.run_with(node, &[], action, CommandInfo::default())
    }

    fn run_with(
        &mut self,
        node: usize,
        names: &[&str],
        action: OperatorAction,
        info: CommandInfo,
    ) -> Result<String, String> {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        self.0.send_command(node, OperatorCommand { id: 1, names, action, info: Arc::new(info) }).unwrap();
        for _ in 0..20_000 {
            match self.0.take_replies(node).pop().map(|(_, reply)| outcome_of(&reply)) {
                Some(Outcome::Done(text)) => return Ok(text),
                Some(Outcome::Failed(text)) => return Err(text),
                Some(refused) => panic!("{refused:?}"),
                None => self.0.run_for(ms(10)),
            }
        }
        panic!("the command did not return");
    }

    /// Asserts that `action` is undone because of the peer's priority, and leaves no trace.
    #[track_caller]
    fn assert_refused(&mut self, action: OperatorAction, case: &str) {
        let text = self.run(0, action).expect_err(case);
        assert!(text.contains("probably failing") && text.contains("this node is MASTER"), "{case}: {text}");
        assert_eq!((self.holders(51), self.after(60)), (vec![0], vec![0]), "{case}");
        assert!(self.0.hosts()[0].admin_states().is_empty() && !self.0.observer.ran_twice, "{case}");
    }
}

fn script(weight: i32) -> String {
    format!("vrrp_script proxy {{\n script /bin/true\n interval 1\n weight {weight}\n}}\n")
}

fn checked(priority: u8, weight: i32, lines: &str) -> String {
    script(weight) + &instance("VI", 51, "eth0", priority, &format!("{lines} track_script {{\n proxy\n }}\n"))
}

/// Returns a sync group in which only the second member has a weighted check.
fn group(priority: u8, lines: &str) -> Model {
    let second = instance("VJ", 52, "eth1", priority, &format!("{lines} track_script {{\n proxy\n }}\n"));
    let group = "vrrp_sync_group G {\n group {\n VI\n VJ\n }\n sync_group_tracking_weight\n}\n";
    model(&(script(-60) + &instance("VI", 51, "eth0", priority, lines) + &second + group))
}

/// Returns a configuration with a lease, and with the services that `services` defines.
fn with_lease(priority: u8, services: &str) -> Model {
    let mut model = model(&(checked(priority, -60, NOPREEMPT) + services));
    let lease_only = leased(priority, "").takeovers.remove(0);
    match model.takeovers.first_mut() {
        Some(takeover) => takeover.lease = lease_only.lease,
        None => model.takeovers.push(lease_only),
    }
    model
}

type Layout = (&'static str, fn(u8) -> Model);
const PREEMPTING: [Layout; 5] = [
    ("plain", |priority| model(&checked(priority, -60, ""))),
    ("positive weight", |priority| model(&checked(priority, 60, ""))),
    ("preempt_delay", |priority| model(&checked(priority, -60, " state BACKUP\n preempt_delay 3\n"))),
    ("lease", |priority| preempting(with_lease(priority, ""))),
    ("lease and services", |priority| preempting(with_lease(priority, SERVICES))),
];
const OTHERS: [Layout; 6] = [
    ("nopreempt", |priority| model(&checked(priority, -60, NOPREEMPT))),
    ("nopreempt, lease", |priority| with_lease(priority, "")),
    ("nopreempt, services", |priority| model(&(checked(priority, -60, NOPREEMPT) + SERVICES))),
    ("nopreempt, lease and services", |priority| with_lease(priority, SERVICES)),
    ("sync group", |priority| group(priority, "")),
    ("nopreempt, sync group", |priority| group(priority, NOPREEMPT)),
];

#[test]
fn a_peer_whose_check_fails_is_refused_until_it_recovers() {
    let release = OperatorAction::SwitchOver { release: true };
    for (case, layout) in PREEMPTING.into_iter().chain(OTHERS) {
        for action in [SWITCHOVER, MAINTENANCE, release] {
            let mut pair = Pair::new([150, 100].map(layout));
            pair.set_check(1, false);
            pair.assert_refused(action, case);
            pair.set_check(1, true);
            let text = pair.run(0, action).expect(case);
            assert!(text.contains("is MASTER with priority 1"), "{case}: {text}");
            assert_eq!(pair.after(60), [1], "{case}");
        }
    }
}

#[test]
fn a_preempting_master_refuses_without_leaving_master() {
    let mut pair = Pair::new([150, 100].map(PREEMPTING[0].1));
    pair.set_check(1, false);
    pair.assert_refused(MAINTENANCE, "plain");
    assert_eq!(pair.0.observer.reasons, [""; 0]);
}

#[test]
fn force_hands_over_to_a_peer_whose_check_fails() {
    for (case, layout) in PREEMPTING.into_iter().chain(OTHERS) {
        for action in [
            OperatorAction::ForceSwitchOver { release: false },
            OperatorAction::EnterMaintenance { release: false, force: true },
        ] {
            let mut pair = Pair::new([150, 100].map(layout));
            pair.set_check(1, false);
            pair.run(0, action).expect(case);
            assert_eq!(pair.after(60), [1], "{case}");
        }
    }
}

#[test]
fn the_hold_ends_when_a_peer_that_was_forced_recovers_and_fails_again() {
    let mut pair = Pair::new([150, 100].map(PREEMPTING[0].1));
    pair.set_check(1, false);
    pair.run(0, OperatorAction::ForceSwitchOver { release: false }).unwrap();
    assert_eq!(pair.after(10), [1]);
    pair.set_check(1, true);
    assert_eq!(pair.after(10), [1]);
    pair.set_check(1, false);
    assert_eq!(pair.after(10), [0]);
}

#[test]
fn a_peer_is_refused_only_strictly_within_the_weights_below_the_floor() {
    // This node has 150, or 90 if its check of weight -60 fails.
    for (peer, is_refused) in [(30, false), (31, true), (89, true), (90, false)] {
        let mut pair =
            Pair::new([model(&checked(150, -60, "")), model(&instance("VI", 51, "eth0", peer, ""))]);
        assert_eq!(pair.run(0, SWITCHOVER).is_err(), is_refused, "{peer}");
    }
    // Without weights, and for an address owner, any peer is accepted.
    for own in [checked(150, 0, ""), checked(255, -60, "")] {
        let mut pair = Pair::new([own, instance("VI", 51, "eth0", 2, "")].map(|text| model(&text)));
        assert!(pair.run(0, SWITCHOVER).unwrap().contains("with priority 2"));
    }
}

#[test]
fn a_peer_with_the_same_priority_is_refused_if_only_it_lacks_a_positive_weight() {
    for lines in ["", NOPREEMPT] {
        let mut pair = Pair::new([100, 100].map(|priority| model(&checked(priority, 2, lines))));
        pair.set_check(1, false);
        pair.assert_refused(MAINTENANCE, lines);
        pair.set_check(0, false);
        pair.run(0, MAINTENANCE).expect(lines);
        assert_eq!(pair.after(10), [1]);
    }
    let mut pair = Pair::new([100, 100].map(|priority| model(&checked(priority, 2, ""))));
    assert!(pair.run(0, MAINTENANCE).unwrap().contains("with priority 102"));
}

#[test]
fn the_weights_of_all_kinds_of_tracked_objects_add_up() {
    let objects = "track_file state {\n file /nonexistent/state\n}\nvrrp_track_process proxy {\n process proxy\n}\n\
                   bfd_instance wan {\n neighbor_ip 192.0.2.254\n}\n";
    let tracked = " track_interface {\n eth1 weight -10\n eth2 weight 5 reverse\n }\n track_file {\n state weight -20\n }\n \
                   track_process {\n proxy weight 7\n }\n track_bfd {\n wan weight -8\n }\n";
    // The floor is 150 - 10 - 5 - 20 - 8 = 107, and the weights add up to 50.
    let own = model(&(objects.to_owned() + &instance("VI", 51, "eth0", 150, tracked)));
    for (peer, is_refused) in [(57, false), (58, true), (106, true), (107, false)] {
        let mut pair = Pair::new([own.clone(), model(&instance("VI", 51, "eth0", peer, ""))]);
        assert_eq!(pair.run(0, MAINTENANCE).is_err(), is_refused, "{peer}");
    }
}

#[test]
fn a_node_below_its_own_floor_refuses_no_peer() {
    let file = "track_file load {\n file /run/load\n}\n".to_owned();
    let lines = format!("{NOPREEMPT} track_file {{\n load weight -1\n }}\n");
    let mut pair =
        Pair::new([150, 100].map(|priority| model(&(file.clone() + &checked(priority, -60, &lines)))));
    pair.set_check(1, false);
    pair.0.set_file(0, "/run/load", 140).unwrap();
    assert_eq!(pair.after(10), [0]);
    assert!(pair.run(0, MAINTENANCE).unwrap().contains("with priority 40"));
    assert_eq!(pair.after(10), [1]);
}

#[test]
fn all_refuses_only_the_instance_whose_peer_is_degraded() {
    let both = |priority| model(&(checked(priority, -60, "") + &instance("VJ", 52, "eth0", priority, "")));
    let mut pair = Pair::new([150, 100].map(both));
    pair.set_check(1, false);
    assert!(pair.run(0, SWITCHOVER).is_err());
    assert_eq!((pair.after(60), pair.holders(52)), (vec![0], vec![1]));
}

#[test]
fn services_never_run_twice_when_the_refusal_comes_too_late_for_the_tie_break() {
    let mut pair =
        Pair::new([150, 100].map(|priority| model(&(checked(priority, -60, NOPREEMPT) + SERVICES))));
    pair.set_check(1, false);
    pair.0.network.delay = ms(150);
    pair.assert_refused(SWITCHOVER, "slow network");
}

#[test]
fn the_hold_ends_when_the_check_of_the_new_master_fails() {
    let interruptions: [fn(&mut Pair); 4] = [
        |_| {},
        |pair| pair.0.upgrade(0).unwrap(),
        |pair| pair.0.reload(0, pair.0.hosts()[0].model().clone()).unwrap(),
        // The priority falls while this node has no VRRP process.
        |pair| {
            pair.0.kill_worker(0).unwrap();
            pair.set_check(1, false);
            pair.0.respawn_worker(0).unwrap();
        },
    ];
    for (case, layout) in PREEMPTING {
        for interrupt in interruptions {
            let mut pair = Pair::new([150, 100].map(layout));
            pair.run(0, SWITCHOVER).expect(case);
            interrupt(&mut pair);
            pair.0.set_check(1, "proxy", false).unwrap();
            assert_eq!(pair.after(15), [0], "{case}");
            assert!(!pair.0.observer.ran_twice, "{case}");
        }
    }
}

#[test]
fn the_hold_of_a_sync_group_ends_for_all_members() {
    let mut pair = Pair::new([150, 100].map(|priority| group(priority, "")));
    pair.run(0, SWITCHOVER).unwrap();
    pair.set_check(1, false);
    assert_eq!((pair.after(10), pair.holders(52)), (vec![0], vec![0]));
}

#[test]
fn the_hold_ends_only_below_the_priority_at_the_handover() {
    let plain = |priority| model(&instance("VI", 51, "eth0", priority, ""));
    let mut pair = Pair::new([150, 100].map(plain));
    pair.run(0, SWITCHOVER).unwrap();
    for (priority, holder) in [(120, 1), (100, 1), (99, 0)] {
        pair.0.reload(1, plain(priority)).unwrap();
        assert_eq!(pair.after(30), [holder], "{priority}");
    }
}

#[test]
fn a_falling_priority_ends_neither_maintenance_nor_nopreempt() {
    for (action, lines, admin_states) in [(MAINTENANCE, "", 1), (SWITCHOVER, NOPREEMPT, 0)] {
        let lines = format!("{lines} track_interface {{\n eth1 weight -60\n }}\n");
        let mut pair =
            Pair::new([150, 100].map(|priority| model(&instance("VI", 51, "eth0", priority, &lines))));
        pair.run(0, action).unwrap();
        pair.0.set_link(1, &IfName::new("eth1").unwrap(), false).unwrap();
        assert_eq!((pair.after(30), pair.0.hosts()[0].admin_states().len()), (vec![1], admin_states));
    }
}

#[test]
fn the_reason_of_the_transition_names_the_command() {
    for (case, layout) in PREEMPTING.into_iter().chain(OTHERS) {
        for (action, code) in [(SWITCHOVER, "switchover"), (MAINTENANCE, "maintenance")] {
            let mut pair = Pair::new([150, 100].map(layout));
            pair.run(0, action).expect(case);
            assert_eq!(pair.0.observer.reasons[0], code, "{case}");
        }
    }
}

#[test]
fn switchover_back_fails_on_the_node_that_took_over() {
    for names in [&["VI"][..], &[]] {
        let mut pair = Pair::new([150, 100].map(PREEMPTING[0].1));
        pair.run(0, SWITCHOVER).unwrap();
        let mut back = |node| pair.run_with(node, names, OperatorAction::Return, CommandInfo::default());
        assert!(back(1).unwrap_err().contains("no switchover to undo"));
        back(0).unwrap();
    }
}

#[test]
fn repeated_maintenance_keeps_the_reason_unless_it_gives_one() {
    let mut pair = Pair::new([150, 100].map(PREEMPTING[0].1));
    for (at, given, expected) in [(1, "kernel", "kernel"), (2, "", "kernel"), (3, "disk", "disk")] {
        let info = CommandInfo { at, reason: given.to_owned(), ..CommandInfo::default() };
        pair.run_with(0, &[], MAINTENANCE, info).unwrap();
        let info = &pair.0.hosts()[0].admin_states()[0].1.info;
        assert_eq!((info.at, info.reason.as_str()), (1, expected));
    }
}

/// Adds the VIP 10.0.0.7 to the last instance.
fn with_further_vip(mut model: Model) -> Model {
    let other = self::model(&instance("VI", 51, "eth0", 100, "").replace("192.0.2.51", "10.0.0.7"));
    let last = Arc::make_mut(model.instances.last_mut().unwrap());
    last.addresses.push(other.instances[0].addresses[0].clone());
    model
}

impl Pair {
    /// Asserts that `action` is undone because the peer lacks `vip`, and leaves no trace.
    #[track_caller]
    fn assert_keeps(&mut self, vip: &str, action: OperatorAction, case: &str) {
        let text = self.run(0, action).expect_err(case);
        let expected = format!("does not advertise {vip}, which would be on no node. The command was undone");
        assert!(text.contains(&expected), "{case}: {text}");
        assert_eq!((self.holders(51), self.after(60)), (vec![0], vec![0]), "{case}");
        assert_eq!(self.0.holders(vip.parse().unwrap()).len(), 1, "{case}");
        assert!(self.0.hosts()[0].admin_states().is_empty() && !self.0.observer.ran_twice, "{case}");
    }
}

#[test]
fn a_handover_to_a_peer_that_lacks_a_vip_is_undone() {
    let fast: [Layout; 2] = [
        ("fast_handover", |priority| model(&checked(priority, -60, " fast_handover\n"))),
        ("fast_handover, nopreempt", |priority| {
            model(&checked(priority, -60, &format!("{NOPREEMPT} fast_handover\n")))
        }),
    ];
    for (case, layout) in PREEMPTING.into_iter().chain(OTHERS).chain(fast) {
        for action in [SWITCHOVER, MAINTENANCE, OperatorAction::SwitchOver { release: true }] {
            let mut pair = Pair::new([with_further_vip(layout(150)), layout(100)]);
            pair.assert_keeps("10.0.0.7", action, case);
            pair.assert_keeps("10.0.0.7", action, case);

            pair.0.reload(1, with_further_vip(layout(100))).unwrap();
            pair.after(10);
            pair.run(0, action).expect(case);
            assert_eq!(pair.after(60), [1], "{case}");
        }
    }
}

#[test]
fn a_master_refuses_a_peer_that_lacks_a_vip_without_leaving_master_unless_a_script_must_run_again() {
    let cloud = |peer| format!("notify_master /bin/true\nunicast_peer {{\n 192.0.2.{peer}\n}}\n");
    for (lines, expected) in
        [([String::new(), String::new()], &[][..]), ([cloud(2), cloud(1)], &["maintenance"])]
    {
        let first = with_further_vip(model(&instance("VI", 51, "eth0", 150, &lines[0])));
        let mut pair = Pair::new([first, model(&instance("VI", 51, "eth0", 100, &lines[1]))]);
        pair.assert_keeps("10.0.0.7", MAINTENANCE, &lines[0]);
        assert_eq!(pair.0.observer.reasons, expected);
    }
}

#[test]
fn the_vips_return_from_a_peer_that_lacks_one_even_without_a_higher_priority() {
    for (lines, peer_priority) in [("", 100), (NOPREEMPT, 100), (NOPREEMPT, 150)] {
        let node = |priority| model(&instance("VI", 51, "eth0", priority, lines));
        let mut pair = Pair::new([with_further_vip(node(100)), node(peer_priority)]);
        pair.assert_keeps("10.0.0.7", MAINTENANCE, &format!("{lines} {peer_priority}"));
    }
}

#[test]
fn a_handover_that_loses_a_vip_fails_even_if_it_cannot_be_undone() {
    let node = |priority| model(&instance("VI", 51, "eth0", priority, ""));
    let mut pair = Pair::new([node(150), with_further_vip(node(100))]);
    pair.run(0, SWITCHOVER).unwrap();
    assert_eq!(pair.after(10), [1]);

    let text = pair.run(1, MAINTENANCE).unwrap_err();
    assert!(text.contains("took over, but does not advertise 10.0.0.7"), "{text}");
    assert_eq!(pair.after(60), [0]);
    assert!(pair.0.hosts()[1].admin_states().is_empty());
}

#[test]
fn a_handover_to_a_peer_that_lacks_a_member_of_the_sync_group_is_undone() {
    for lines in ["", NOPREEMPT] {
        let mut pair = Pair::new([group(150, lines), model(&instance("VI", 51, "eth0", 100, lines))]);
        pair.assert_keeps("192.0.2.52", MAINTENANCE, lines);
    }
}

#[test]
fn force_or_an_allow_comment_hands_over_to_a_peer_that_lacks_a_vip_with_a_warning() {
    let node = |priority| model(&instance("VI", 51, "eth0", priority, ""));
    let mut allowing = with_further_vip(node(150));
    allowing.allowed_lints.allow("addresses-differ", "VI");

    let forced = OperatorAction::EnterMaintenance { release: false, force: true };
    for (own, action, is_reported) in [
        (with_further_vip(node(150)), forced, true),
        (allowing, MAINTENANCE, true),
        (node(150), MAINTENANCE, false),
    ] {
        let mut pair = Pair::new([own, node(100)]);
        let text = pair.run(0, action).unwrap();
        assert_eq!(text.contains("advertises other VIPs"), is_reported, "{text}");
        assert_eq!(pair.after(60), [1]);
    }
}

#[test]
fn a_peer_with_a_further_vip_takes_over() {
    let node = |priority| model(&instance("VI", 51, "eth0", priority, ""));
    let mut pair = Pair::new([node(150), with_further_vip(node(100))]);
    pair.run(0, MAINTENANCE).unwrap();
    assert_eq!(pair.after(60), [1]);
}
