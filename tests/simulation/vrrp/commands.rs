//! `switchover` and `maintenance` commands for instances without services, also under random faults.

mod with_checks;
mod with_services;

use std::sync::Arc;
use std::time::Duration;

use vrrpd_control::outcome_of;
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::engine::{
    Abort, CommandInfo, OperatorAction, OperatorCommand, OperatorReply, TargetOutcome,
};
use vrrpd_proto::vrrp::{AdminState, AdvertStatus, State};
use vrrpd_simulate::lan::{self, Host, HostState, Observer, Random, Step, wire};

use super::harness::action_trace;
use super::harness::conf::{ms, secs};
use super::harness::models::{address, instance, model};

/// Measures the total outage and split brain time of the VIP, and checks that no instance in maintenance is
/// MASTER.
#[derive(Default)]
struct Invariants {
    last: Option<(Instant, usize)>,
    outage: Duration,
    split_brain: Duration,
}

impl Observer for Invariants {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        if matches!(step.cause, lan::Cause::Setup) {
            return;
        }
        let owners = step.hosts.iter().filter(|host| host.holds_since(address(51)).is_some()).count();
        if let Some((since, before)) = self.last.replace((step.at, owners)) {
            let span = step.at.since(since);
            match before {
                0 => self.outage += span,
                1 => {}
                _ => self.split_brain += span,
            }
        }
        let host = &step.hosts[step.host];
        let Some(engine) = host.engine().filter(|_| host.state() == HostState::Running) else { return };
        for instance in engine.instances() {
            let is_out = host.admin_states().iter().any(|(saved, ordered)| {
                *saved.key() == instance.settings().key() && ordered.state == AdminState::Maintenance
            });
            assert!(!(is_out && instance.state() == State::Master), "MASTER in maintenance at {}", step.at);
        }
    }
}

fn command(number: u32, names: &[&str], task: OperatorAction) -> OperatorCommand {
    let names = names.iter().map(|name| (*name).to_owned()).collect();
    OperatorCommand { id: number, names, action: task, info: Arc::default() }
}

struct Lan {
    sim: lan::Lan<Invariants>,
    commands: u32,
}

impl Lan {
    /// Starts all nodes and waits until node 0 is the stable master.
    fn settled(seed: u64, texts: &[String]) -> Self {
        let machines = wire(texts.iter().map(|text| model(text))).unwrap();
        let mut sim = lan::Lan::new(machines, seed, Invariants::default()).unwrap();
        (0..texts.len()).for_each(|host| sim.start(host).unwrap());
        sim.settle(secs(3_600)).unwrap();
        let mut lan = Self { sim, commands: 0 };
        assert_eq!(lan.owners(), [0], "{texts:?}");
        lan.reset_times();
        lan
    }

    fn reset_times(&mut self) {
        let last = Some((self.sim.now(), self.owners().len()));
        self.sim.observer = Invariants { last, ..Invariants::default() };
    }

    fn owners(&self) -> Vec<usize> {
        self.sim.holders(address(51)).into_iter().map(|holder| holder.host).collect()
    }

    fn state(&self, host: usize) -> State {
        self.host(host).engine().unwrap().instances().next().unwrap().state()
    }

    fn host(&self, host: usize) -> &Host {
        &self.sim.hosts()[host]
    }

    fn run_for(&mut self, time: Duration) {
        self.sim.run_for(time);
    }

    /// Sends an operator command to a node. Returns its result and how long it took.
    fn command(&mut self, host: usize, task: OperatorAction) -> (TargetOutcome, Duration) {
        let began = self.sim.now();
        self.commands += 1;
        let request = command(self.commands, &["VI"], task);
        self.sim.send_command(host, request).unwrap();
        for _ in 0..100_000 {
            if let Some((number, steered)) = self.sim.take_replies(host).pop() {
                assert_eq!(number, self.commands);
                let OperatorReply::Ended(mut endings) = steered else { panic!("{steered:?}") };
                return (endings.pop().unwrap().1, self.sim.now().since(began));
            }
            self.run_for(ms(1));
        }
        panic!("no answer to {task:?}");
    }

    /// Sends an operator command to node 0, and asserts that its message contains `expected`.
    #[track_caller]
    fn assert_message(&mut self, task: OperatorAction, expected: &str) {
        let reply = OperatorReply::Ended(vec![("VI".into(), self.command(0, task).0)]);
        let text = format!("{:?}", outcome_of(&reply));
        assert!(text.contains(expected), "{text}");
    }
}

const SWITCH: OperatorAction = OperatorAction::SwitchOver { release: false };
const LEAVE: OperatorAction = OperatorAction::EnterMaintenance { release: false, force: false };

fn pair(more: &str) -> [String; 2] {
    [200, 100].map(|priority| instance("VI", 51, "eth0", priority, more))
}

#[test]
fn a_switchover_and_its_return_cause_no_outage() {
    let v3 = |text: [String; 2], interval: &str| {
        text.map(|text| text.replace("advert_int 1", &format!("version 3\n advert_int {interval}")))
    };
    let three = |[first, second]: [String; 2]| {
        vec![first, second.clone(), second.replace("priority 100", "priority 50")]
    };
    for texts in [
        pair("").to_vec(),
        pair(" preempt_delay 20").to_vec(),
        pair(" down_timer_adverts 2").to_vec(),
        v3(pair(""), "1").to_vec(),
        v3(pair(""), "0.01").to_vec(),
        v3(pair(""), "10").to_vec(),
        three(pair("")),
    ] {
        let mut lan = Lan::settled(3, &texts);
        let (ending, _) = lan.command(0, SWITCH);
        assert!(matches!(ending, TargetOutcome::Moved(Some(_), Duration::ZERO, _)), "{ending:?} {texts:?}");
        lan.run_for(secs(3_600));
        assert_eq!((lan.owners(), lan.state(0)), (vec![1], State::Backup), "{texts:?}");
        assert_eq!(lan.sim.observer.outage, Duration::ZERO, "{texts:?}");
        assert!(lan.sim.observer.split_brain < ms(5), "{:?} {texts:?}", lan.sim.observer.split_brain);
        let (ending, _) = lan.command(0, OperatorAction::Return);
        assert_eq!(ending, TargetOutcome::IsMaster, "{texts:?}");
        lan.run_for(secs(60));
        assert_eq!((lan.owners(), lan.sim.observer.outage), (vec![0], Duration::ZERO), "{texts:?}");
    }
}

#[test]
fn without_preemption_the_vip_is_released_and_taken_back_if_no_peer_takes_over() {
    let owner = pair("").map(|text| text.replace("priority 200", "priority 255"));
    for texts in [pair(" state BACKUP\n nopreempt"), owner] {
        let mut lan = Lan::settled(5, &texts);
        let (ending, took) = lan.command(0, SWITCH);
        assert!(matches!(ending, TargetOutcome::Moved(Some(_), gap, _) if took - gap <= ms(1)), "{ending:?}");
        assert!(
            lan.sim.observer.outage > ms(500) && lan.sim.observer.outage < ms(700),
            "{:?}",
            lan.sim.observer.outage
        );
        lan.run_for(secs(100));
        assert_eq!(lan.owners(), [1]);
        lan.sim.crash(1).unwrap();
        lan.run_for(secs(10));
        assert_eq!((lan.owners(), lan.host(0).admin_states()), (vec![0], &[][..]), "it is held no more");
        lan.reset_times();
        let (ending, _) = lan.command(0, SWITCH);
        assert!(matches!(ending, TargetOutcome::NoPeerTookOver(..)), "{ending:?}");
        lan.run_for(secs(10));
        assert_eq!(lan.owners(), [0]);
        assert!(lan.sim.observer.outage <= secs(1), "{:?}", lan.sim.observer.outage);
    }
}

#[test]
fn a_node_without_peers_keeps_the_vip() {
    let mut lan = Lan::settled(5, &pair("")[..1]);
    for task in [SWITCH, LEAVE] {
        let (ending, took) = lan.command(0, task);
        assert!(matches!(ending, TargetOutcome::NoPeerTookOver(..)), "{ending:?}");
        assert!(took <= secs(5) + ms(1), "{took:?}");
    }
    lan.run_for(secs(10));
    assert_eq!(
        (lan.owners(), lan.sim.observer.outage, lan.host(0).admin_states()),
        (vec![0], Duration::ZERO, &[][..])
    );
    let (ending, _) = lan.command(0, OperatorAction::EnterMaintenance { release: false, force: true });
    assert_eq!(ending, TargetOutcome::ForcedOut(Abort::NoPeer));
    assert_eq!(lan.owners(), [0; 0]);
    lan.run_for(secs(5));
    assert_eq!(lan.command(0, SWITCH).0, TargetOutcome::NotMaster(State::Backup, AdvertStatus::Absent));
    let (ending, _) = lan.command(0, OperatorAction::LeaveMaintenance);
    assert!(
        matches!(ending, TargetOutcome::Rejoined(_, true, AdvertStatus::Absent | AdvertStatus::Unknown)),
        "{ending:?}"
    );
    lan.run_for(secs(10));
    assert_eq!(lan.owners(), [0]);
}

#[test]
fn a_node_in_fault_names_the_master_unless_its_link_is_down() {
    for (link, expected) in [("eth1", "is MASTER with priority 100"), ("eth0", "it is not known whether")] {
        let mut lan = Lan::settled(5, &pair("track_interface {\n eth1\n}"));
        lan.sim.set_link(0, &IfName::new(link).unwrap(), false).unwrap();
        lan.run_for(secs(10));
        for task in [OperatorAction::Return, LEAVE, OperatorAction::LeaveMaintenance] {
            lan.assert_message(task, expected);
        }
    }
}

#[test]
fn a_handover_that_fails_in_a_split_brain_names_that_cause() {
    for lines in ["", "nopreempt"] {
        let mut lan = Lan::settled(5, &pair(lines));
        lan.sim.network.is_tapped = true;
        lan.sim.network.firewalls = vec![0, 1];
        lan.run_for(secs(15));
        lan.assert_message(LEAVE, "is also MASTER");
        lan.assert_message(
            OperatorAction::EnterMaintenance { release: true, force: true },
            "it is not known whether",
        );
        assert_eq!(lan.owners(), [1]);
    }
}

#[test]
fn a_node_in_maintenance_never_becomes_master() {
    let texts = pair("");
    let mut lan = Lan::settled(5, &texts);
    assert!(matches!(lan.command(0, LEAVE).0, TargetOutcome::Moved(Some(_), Duration::ZERO, _)));
    let eth0 = IfName::new("eth0").unwrap();
    let quiet = |lan: &mut Lan, what: &str| {
        lan.run_for(secs(30));
        assert_eq!(lan.state(0), State::Backup, "{what}");
        assert_eq!(lan.sim.holders(address(51)).iter().filter(|one| one.host == 0).count(), 0, "{what}");
    };
    quiet(&mut lan, "the peer is MASTER");
    lan.sim.crash(1).unwrap();
    quiet(&mut lan, "no node is MASTER");
    assert!(
        lan.host(0).engine().unwrap().instances().next().unwrap().election().master().is_none(),
        "no master is reported"
    );
    lan.sim.kill_worker(0).unwrap();
    lan.sim.respawn_worker(0).unwrap();
    quiet(&mut lan, "another worker");
    lan.sim.reload(0, model(&texts[0].replace("priority 200", "priority 255").replace("VI", "WEB"))).unwrap();
    quiet(&mut lan, "another name and priority");
    lan.sim.reload(0, model(&texts[0])).unwrap();
    lan.sim.set_link(0, &eth0, false).unwrap();
    lan.run_for(secs(1));
    assert_eq!(lan.state(0), State::Fault);
    lan.sim.set_link(0, &eth0, true).unwrap();
    quiet(&mut lan, "the link is back");
    lan.sim.crash(0).unwrap();
    lan.sim.start(0).unwrap();
    quiet(&mut lan, "another boot");
    lan.sim.start(1).unwrap();
    lan.run_for(secs(10));
    assert!(matches!(
        lan.command(0, OperatorAction::LeaveMaintenance).0,
        TargetOutcome::Rejoined(_, true, AdvertStatus::From(..))
    ));
    lan.run_for(secs(10));
    assert_eq!(lan.owners(), [0]);
}

#[test]
fn a_sync_group_goes_as_a_whole() {
    let group = "vrrp_sync_group G {\n group {\n VI\n B\n }\n}\n";
    let text = |priority, more| {
        instance("VI", 51, "eth0", priority, more) + &instance("B", 52, "eth1", priority, more) + group
    };
    for more in ["", " state BACKUP\n nopreempt"] {
        let mut lan = Lan::settled(9, &[text(200, more), text(100, more)]);
        let both = |lan: &Lan| {
            [51, 52].map(|vrid| {
                lan.sim.holders(address(vrid)).into_iter().map(|holder| holder.host).collect::<Vec<_>>()
            })
        };
        let (ending, _) = lan.command(0, SWITCH);
        assert!(matches!(ending, TargetOutcome::Moved(Some(_), ..)), "{ending:?}");
        lan.run_for(secs(100));
        assert_eq!(both(&lan), [[1], [1]], "{more}");
        assert!(matches!(lan.command(1, LEAVE).0, TargetOutcome::Moved(Some(_), ..)), "{more}");
        lan.run_for(secs(100));
        assert_eq!(both(&lan), [[0], [0]], "{more}");
        lan.sim.crash(1).unwrap();
        let (ending, _) = lan.command(0, SWITCH);
        assert!(matches!(ending, TargetOutcome::NoPeerTookOver(..)), "{ending:?}");
        lan.run_for(secs(10));
        assert_eq!(both(&lan), [[0], [0]], "{more}");
    }
}

#[test]
fn switchover_back_without_names_affects_only_the_instances_on_hold() {
    let text = |priority| {
        [("VI", 51), ("B", 52), ("C", 53)]
            .map(|(name, vrid)| instance(name, vrid, "eth0", priority, ""))
            .concat()
    };
    let mut lan = Lan::settled(5, &[200, 100].map(text));
    let mut run = |names: &[&str], action| {
        lan.sim.send_command(0, command(1, names, action)).unwrap();
        lan.run_for(secs(20));
        let holds = [51, 52, 53].map(|vrid| lan.host(0).holds_since(address(vrid)).is_some());
        (holds, lan.sim.take_replies(0))
    };
    run(&["VI"], SWITCH);
    assert_eq!(run(&["B"], LEAVE).0, [false, false, true]);
    let returned = OperatorReply::Ended(vec![("VI".into(), TargetOutcome::IsMaster)]);
    assert_eq!(run(&[], OperatorAction::Return), ([true, false, true], vec![(1, returned)]));
}

#[test]
fn a_reload_that_removes_the_instance_ends_its_switchover() {
    let texts = pair("");
    let mut lan = Lan::settled(5, &texts);
    lan.sim.send_command(0, command(1, &["VI"], SWITCH)).unwrap();
    lan.sim.reload(0, model(&instance("B", 52, "eth0", 200, ""))).unwrap();
    lan.run_for(secs(10));
    let removed = OperatorReply::Ended(vec![("VI".into(), TargetOutcome::Removed)]);
    assert_eq!((lan.owners(), lan.sim.take_replies(0)), (vec![1], vec![(1, removed)]));
    lan.sim.reload(0, model(&texts[0])).unwrap();
    lan.run_for(secs(10));
    assert_eq!(lan.owners(), [0], "the instance returns with its configured priority");
}

#[test]
fn a_command_with_a_duration_expires() {
    for task in [SWITCH, LEAVE] {
        let mut lan = Lan::settled(5, &pair(""));
        let ends = lan.sim.now().as_nanos() / 1_000_000_000 + 100;
        let remark = Arc::new(CommandInfo { until: Some(ends), ..CommandInfo::default() });
        lan.sim.send_command(0, OperatorCommand { info: remark, ..command(1, &["VI"], task) }).unwrap();
        lan.run_for(secs(95));
        assert_eq!(lan.owners(), [1]);
        // A worker that starts in the meantime inherits the expiry time.
        lan.sim.kill_worker(0).unwrap();
        lan.sim.respawn_worker(0).unwrap();
        lan.run_for(secs(3));
        assert_eq!(lan.owners(), [1]);
        lan.run_for(secs(10));
        assert_eq!((lan.owners(), lan.host(0).admin_states()), (vec![0], &[][..]));
        assert_eq!(lan.sim.observer.outage, Duration::ZERO);
    }
}

#[test]
fn a_release_cancels_a_switchover_that_waits_for_the_preempt_delay() {
    for action in [
        OperatorAction::SwitchOver { release: true },
        OperatorAction::EnterMaintenance { release: true, force: true },
    ] {
        let mut lan = Lan::settled(5, &pair("preempt_delay 300"));
        for (number, action) in [(1, SWITCH), (2, action)] {
            assert_eq!(lan.owners(), [0]);
            lan.sim.send_command(0, command(number, &["VI"], action)).unwrap();
            lan.run_for(secs(10));
        }
        assert_eq!(lan.owners(), [1], "{action:?}");
        let cancelled = OperatorReply::Ended(vec![("VI".into(), TargetOutcome::Cancelled)]);
        assert_eq!(lan.sim.take_replies(0)[0], (1, cancelled));
        lan.run_for(secs(600));
        assert_eq!((lan.owners(), lan.sim.observer.split_brain), (vec![1], Duration::ZERO));
    }
}

#[test]
fn a_command_is_rejected_while_another_is_in_progress() {
    let mut lan = Lan::settled(5, &pair(""));
    let request = |number, task| command(number, &["VI"], task);
    lan.sim.send_command(0, request(1, SWITCH)).unwrap();
    lan.run_for(secs(1));
    for task in [SWITCH, LEAVE, OperatorAction::Return, OperatorAction::LeaveMaintenance] {
        lan.sim.send_command(0, request(2, task)).unwrap();
        assert_eq!(lan.sim.take_replies(0), [(2, OperatorReply::Busy("VI".into()))]);
    }
    lan.run_for(secs(10));
    assert!(matches!(&lan.sim.take_replies(0)[..], [(1, OperatorReply::Ended(_))]));
}

#[test]
fn under_random_faults_every_command_ends_and_one_node_recovers() {
    let eth0 = IfName::new("eth0").unwrap();
    for seed in 0..200 {
        let mut chance = Random::new(seed);
        let more = ["", " state BACKUP\n nopreempt", " preempt_delay 5"][chance.below(3)];
        let mut texts = pair(more).to_vec();
        texts.push(instance("VI", 51, "eth0", 150, more));
        let machines = wire(texts.iter().map(|text| model(text))).unwrap();
        let mut sim = lan::Lan::new(machines, seed, Invariants::default()).unwrap();
        sim.lateness = ms(3);
        (0..3).for_each(|host| sim.start(host).unwrap());
        let (mut given, mut answered, mut lost) = (0, 0, 0);
        for _ in 0..60 {
            let host = chance.below(3);
            match chance.below(10) {
                0 => drop(sim.set_link(host, &eth0, false)),
                1..=2 => drop(sim.set_link(host, &eth0, true)),
                3 => {
                    if sim.kill_worker(host).is_ok() {
                        // A command in progress gets no answer.
                        lost += 1;
                        sim.respawn_worker(host).unwrap();
                    }
                }
                4 => drop(sim.reload(host, model(&texts[host]))),
                _ => {
                    let tasks = [
                        SWITCH,
                        OperatorAction::SwitchOver { release: true },
                        LEAVE,
                        OperatorAction::EnterMaintenance { release: false, force: true },
                        OperatorAction::LeaveMaintenance,
                        OperatorAction::Return,
                    ];
                    given += 1;
                    let task = tasks[chance.below(tasks.len())];
                    sim.send_command(host, command(given, &[], task)).unwrap();
                }
            }
            let pause = chance.up_to(secs(8));
            sim.run_for(pause);
            answered += (0..3).map(|host| sim.take_replies(host).len()).sum::<usize>();
        }
        (0..3).for_each(|host| sim.set_link(host, &eth0, true).unwrap());
        sim.run_for(secs(20));
        answered += (0..3).map(|host| sim.take_replies(host).len()).sum::<usize>();
        assert!(answered + lost >= given as usize && answered <= given as usize, "seed {seed}");
        for host in 0..3 {
            sim.send_command(host, command(0, &[], OperatorAction::LeaveMaintenance)).unwrap();
        }
        sim.run_for(secs(60));
        assert_eq!(sim.holders(address(51)).len(), 1, "seed {seed}");
    }
}

#[test]
fn a_member_that_waits_for_its_sync_group_reports_whether_it_has_a_master() {
    let single = |priority| instance("VI", 51, "eth0", priority, "");
    let group = |first, second| {
        single(first)
            + &instance("db", 52, "eth0", second, "")
            + "vrrp_sync_group G {\ngroup {\nVI\ndb\n}\n}\n"
    };
    for (master, absent) in [(single(150), 1), (group(150, 150), 0)] {
        let machines = wire([model(&master), model(&group(100, 100))]).unwrap();
        let mut sim = lan::Lan::new(machines, 1, Invariants::default()).unwrap();
        (0..2).for_each(|host| sim.start(host).unwrap());
        sim.run_for(secs(5));
        for _ in 0..20 {
            let instances = sim.hosts()[1].engine().unwrap().instances();
            assert_eq!(
                instances.filter(|one| one.adverts(sim.now()) == AdvertStatus::Absent).count(),
                absent
            );
            sim.run_for(ms(500));
        }
    }
}
