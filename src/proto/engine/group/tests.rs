//! Tests of sync groups on one host: the order in which members change state, and the adverts that they send.

use std::net::IpAddr;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{
    AnnounceSchedule, InitialState, Prefix, Rule, RuleAction, SyncGroup, TrackFile, TrackProcess,
    TrackScript, Tracked, UpDownDelay, VirtualAddress, VrrpInstance, VrrpScript,
};
use vrrpd_model::units::{
    AdvertInterval, Centiseconds, Family, IfIndex, IfName, Instant, MacAddr, Priority, Vrid, Weight,
    WirePriority,
};

use super::*;
use crate::engine::Resume;
use crate::engine::{Engine, Event, Listen, ListenTo, ScriptId};
use crate::packet::{
    Addresses, Advert, Authentication, ChecksumForm, Claim, ClaimKind, Datagram, ReceivedClaim,
};
use crate::track::{Link, LinkAddress, Outcome, ScriptAction};
use crate::vrrp::{ResumeState, Routing};

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn at(milliseconds: u64) -> Instant {
    Instant::from_nanos(1_000_000_000_000) + Duration::from_millis(milliseconds)
}

/// Returns a test instance derived from `number`. For 1, it is `V1` on `eth1` with VRID 1 and VIP 10.0.1.100.
fn member(number: u8, priority: u8) -> VrrpInstance {
    VrrpInstance {
        interface: IfName::new(&format!("eth{number}")),
        initial_state: InitialState::Master,
        priority: Priority::new(priority).unwrap(),
        addresses: vec![VirtualAddress::plain(Prefix::host(ip(&format!("10.0.{number}.100"))))],
        announce: AnnounceSchedule { repeat: NonZeroU32::MIN, ..AnnounceSchedule::default() },
        ..VrrpInstance::with_defaults(
            &format!("V{number}"),
            Vrid::new(number).unwrap(),
            AdvertInterval::V3(Centiseconds::new(100).unwrap()),
        )
    }
}

fn members(priorities: &[u8]) -> Vec<Arc<VrrpInstance>> {
    (1..).zip(priorities).map(|(number, priority)| member(number, *priority).into()).collect()
}

/// Returns a configuration with all `instances` in the sync group `G`.
fn grouped(instances: Vec<Arc<VrrpInstance>>) -> Model {
    let group = SyncGroup {
        name: "G".into(),
        members: instances.iter().map(|instance| instance.name.clone()).collect(),
        track_interfaces: Vec::new(),
        track_scripts: Vec::new(),
        track_files: Vec::new(),
        track_processes: Vec::new(),
        track_bfds: Vec::new(),
        tracking_weight: false,
        notify: Arc::default(),
    };
    Model { instances, sync_groups: vec![group], ..Model::default() }
}

/// Adds a `vrrp_script` to `model` and makes the instance `V2` track it.
fn with_script(mut model: Model) -> Model {
    let name = "check".to_owned();
    model.scripts.push(VrrpScript {
        name: name.clone(),
        test: vrrpd_model::config::Test::Readable("/dev/null".into()),
        interval: Duration::from_secs(1),
        timeout: None,
        weight: Weight::FAULT,
        reverse: false,
        rise: NonZeroU32::MIN,
        fall: NonZeroU32::MIN,
        init_fail: false,
        unproven: false,
    });
    Arc::make_mut(&mut model.instances[1]).track_scripts.push(TrackScript {
        name,
        weight: Weight::FAULT,
        reverse: false,
    });
    model
}

struct Host {
    engine: Engine,
    /// The result that the simulated host returns at once whenever a track script is run.
    script: Outcome,
    /// The root causes of the state changes so far, each after the name of its instance.
    causes: Vec<String>,
}

const GOOD: Outcome = Outcome::Exited(0);
const BAD: Outcome = Outcome::Exited(1);

impl Host {
    /// Returns a host whose engine knows its links and addresses, but has not started.
    fn gathering(model: Model) -> Self {
        let mut host = Self { engine: Engine::new(model, at(0)), script: GOOD, causes: Vec::new() };
        for number in 1..=3 {
            host.handle(0, Event::Link(link(number, true)));
            let address = ip(&format!("10.0.{number}.1"));
            let interface = IfIndex::new(number).unwrap();
            let address =
                LinkAddress { interface, address, prefix_len: 24, secondary: false, tentative: false };
            host.handle(0, Event::Address(address));
        }
        host
    }

    fn started_with(model: Model, saved: &Resume) -> (Self, Vec<String>) {
        let mut host = Self::gathering(model);
        let trace = host.handle(0, Event::Start(saved));
        (host, trace)
    }

    fn started(model: Model) -> Self {
        Self::started_with(model, &Resume::default()).0
    }

    /// Handles an event, and describes the resulting adverts, address changes and notifications.
    fn handle(&mut self, milliseconds: u64, event: Event<'_>) -> Vec<String> {
        let mut out = Vec::new();
        self.engine.handle(at(milliseconds), event, &mut out);
        self.record_causes(&out);
        out.iter().filter_map(|action| self.describe(action)).collect()
    }

    fn record_causes(&mut self, actions: &[Action]) {
        for action in actions {
            if let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action {
                self.causes.extend(notice.cause.as_ref().map(|cause| format!("{}: {cause}", notice.name)));
            }
        }
    }

    fn describe(&self, action: &Action) -> Option<String> {
        let Action::Vrrp(id, vrrp_action) = action else { return None };
        let name = || {
            let found = self.engine.ids().zip(self.engine.instances()).find(|(other, _)| other == id);
            found.map_or("gone".to_owned(), |(_, instance)| instance.settings().name.clone())
        };
        Some(match vrrp_action {
            vrrp::Action::Send(sent) => format!("{} sends {}", name(), sent.advert.priority.byte()),
            vrrp::Action::BlockPackets(_) => format!("{} blocks", name()),
            vrrp::Action::UnblockPackets(_) => format!("{} unblocks", name()),
            vrrp::Action::AddAddresses(_) => format!("{} adds", name()),
            vrrp::Action::RemoveAddresses(_) => format!("{} removes", name()),
            vrrp::Action::AddRouting(_) => format!("{} routes", name()),
            vrrp::Action::RemoveRouting(_) => format!("{} stops to route", name()),
            vrrp::Action::Announce { .. } => format!("{} announces", name()),
            vrrp::Action::Notify(notice) | vrrp::Action::NotifyScripts(notice) => match notice.kind {
                NoticeKind::Entered(state) => format!("{} {state}", notice.name),
                kind => format!("{} {kind:?}", notice.name),
            },
            _ => return None,
        })
    }

    /// Runs the timers up to the given time, and returns the described actions with their times.
    fn run_until(&mut self, milliseconds: u64) -> Vec<(Duration, String)> {
        let mut trace = Vec::new();
        while let Some(due) = self.engine.deadline().filter(|due| *due <= at(milliseconds)) {
            let mut out = Vec::new();
            self.engine.handle(due, Event::Due, &mut out);
            let runs = |action: &Action| matches!(action, Action::Script(_, _, ScriptAction::Run { .. }));
            if out.iter().any(runs) {
                let output = (self.script != GOOD).then(|| "refused".into());
                self.engine.handle(due, Event::ScriptEnded(ScriptId(0), self.script, output), &mut out);
            }
            self.record_causes(&out);
            trace.extend(
                out.iter().filter_map(|action| self.describe(action)).map(|line| (due.since(at(0)), line)),
            );
        }
        trace
    }

    /// Delivers an advert from a peer with a higher address to the numbered member of the sync group.
    fn receive(&mut self, milliseconds: u64, number: u8, priority: u8) -> Vec<String> {
        let listen = self.listen(number);
        let advert = Advert {
            vrid: Vrid::new(number).unwrap(),
            priority: WirePriority::from_byte(priority),
            interval: AdvertInterval::V3(Centiseconds::new(100).unwrap()),
            addresses: Addresses::new(Family::V4, [ip(&format!("10.0.{number}.100"))]).unwrap(),
        };
        let (source, destination) = (ip(&format!("10.0.{number}.9")), ip("224.0.0.18"));
        let (none, form) = (Authentication::None, ChecksumForm::PseudoHeader);
        let mut payload = Vec::new();
        advert.encode(&none, form, source, destination, &mut payload);
        self.handle(milliseconds, Event::Packet(listen, Datagram::new(source, destination, &payload)))
    }

    fn listen(&self, number: u8) -> Listen {
        Listen {
            family: Family::V4,
            interface: IfIndex::new(u32::from(number)),
            to: ListenTo::Group(ip("224.0.0.18")),
            uses_ah: false,
        }
    }

    fn states(&self) -> Vec<State> {
        self.engine.instances().map(|instance| instance.state()).collect()
    }
}

fn link(number: u32, up: bool) -> Link {
    Link { up, ..Link::plain(IfIndex::new(number).unwrap(), IfName::new(&format!("eth{number}")).unwrap()) }
}

const ALL_MASTER: [State; 2] = [State::Master, State::Master];
const ALL_BACKUP: [State; 2] = [State::Backup, State::Backup];
const ALL_FAULT: [State; 2] = [State::Fault, State::Fault];

fn master_group() -> Host {
    let mut host = Host::started(grouped(members(&[150, 150])));
    host.run_until(3_900);
    assert_eq!(host.states(), ALL_MASTER);
    host
}

#[test]
fn at_the_start_a_group_in_backup_is_notified_before_its_members() {
    let (_, trace) = Host::started_with(grouped(members(&[150, 150])), &Resume::default());
    assert_eq!(trace, ["G BACKUP", "V1 removes", "V1 BACKUP", "V2 removes", "V2 BACKUP"]);
}

#[test]
fn the_first_to_time_out_waits_and_the_last_goes_first() {
    let mut host = Host::started(grouped(members(&[150, 100])));
    let trace = host.run_until(3_700);
    let due = Duration::from_nanos(3_609_375_000);
    assert!(trace.iter().all(|(when, _)| *when == due), "{trace:?}");
    let lines: Vec<&str> = trace.iter().map(|(_, line)| line.as_str()).collect();
    let wanted = ["V2 sends 100", "V2 adds", "V2 MASTER", "V1 sends 150", "V1 adds", "V1 MASTER", "G MASTER"];
    assert_eq!(lines, wanted);
}

#[test]
fn no_member_becomes_master_while_another_has_a_master() {
    let mut host = Host::started(grouped(members(&[150, 150])));
    for second in 1..20 {
        host.receive(second * 1_000, 2, 200);
        host.run_until(second * 1_000 + 999);
        assert_eq!(host.states(), ALL_BACKUP, "after {second} s");
    }
    // V1 is already waiting for the group, so both become MASTER as soon as V2's master times out.
    host.run_until(19_000 + 3_000);
    assert_eq!(host.states(), ALL_BACKUP);
    host.run_until(19_000 + 3_420);
    assert_eq!(host.states(), ALL_MASTER);
}

#[test]
fn accepted_advert_cancels_a_members_readiness() {
    let mut host = Host::started(grouped(members(&[150, 100])));
    host.run_until(3_500);
    assert_eq!(host.states(), ALL_BACKUP);
    host.receive(3_500, 1, 200);
    host.run_until(3_700);
    assert_eq!(host.states(), ALL_BACKUP, "V2 has timed out, but V1 has a master again");
    host.run_until(3_500 + 3_420);
    assert_eq!(host.states(), ALL_MASTER);
}

#[test]
fn higher_priority_on_one_link_moves_all_members_to_backup_silently() {
    let mut host = master_group();
    let trace = host.receive(4_000, 2, 200);
    assert_eq!(trace, ["V2 removes", "V2 BACKUP", "V1 removes", "V1 BACKUP", "G BACKUP"]);
}

#[test]
fn a_fault_of_one_is_a_fault_of_all_and_each_sends_one_release_in_the_same_turn() {
    let mut host = Host::started(with_script(grouped(members(&[150, 150]))));
    let lines = |trace: Vec<(Duration, String)>| -> Vec<String> {
        trace.into_iter().map(|(_, line)| line).filter(|line| !line.ends_with("sends 150")).collect()
    };
    assert_eq!(lines(host.run_until(3_400)), ["V2 BACKUP", "V1 BACKUP", "G BACKUP"]);
    host.run_until(3_900);
    assert_eq!(host.states(), ALL_MASTER);
    host.script = BAD;
    let failed = ["V2 sends 0", "V2 removes", "V2 FAULT", "V1 sends 0", "V1 removes", "V1 FAULT", "G FAULT"];
    assert_eq!(lines(host.run_until(4_900)), failed);
    host.script = GOOD;
    assert_eq!(lines(host.run_until(5_900)), ["V2 BACKUP", "V1 BACKUP", "G BACKUP"]);
}

#[test]
fn member_without_a_link_sends_nothing_and_the_others_send_priority_0() {
    let mut host = master_group();
    let trace = host.handle(4_000, Event::Link(link(1, false)));
    assert_eq!(trace, ["V1 removes", "V1 FAULT", "V2 sends 0", "V2 removes", "V2 FAULT", "G FAULT"]);
}

#[test]
fn a_group_recovers_only_when_no_member_is_at_fault() {
    let mut host = master_group();
    host.handle(4_000, Event::Link(link(1, false)));
    assert_eq!(host.handle(4_100, Event::Link(link(2, false))), Vec::<String>::new());
    assert_eq!(host.handle(4_200, Event::Link(link(1, true))), Vec::<String>::new());
    assert_eq!(host.states(), ALL_FAULT);
    let trace = host.handle(4_300, Event::Link(link(2, true)));
    assert_eq!(trace, ["V2 BACKUP", "V1 BACKUP", "G BACKUP"]);
    let back = host.run_until(8_000).into_iter().find(|(_, line)| line == "G MASTER");
    assert_eq!(back.map(|(when, _)| when), Some(Duration::from_nanos(4_300_000_000 + 3_414_062_500)));
}

#[test]
fn deleted_vip_makes_all_members_resign_for_a_skew_time() {
    let mut host = master_group();
    let interface = IfIndex::new(1).unwrap();
    let address = ip("10.0.1.100");
    let gone = LinkAddress { interface, address, prefix_len: 32, secondary: false, tentative: false };
    host.handle(4_000, Event::Address(gone));
    let trace = host.handle(4_000, Event::AddressGone(gone));
    let wanted =
        ["V1 sends 0", "V1 removes", "V1 BACKUP", "V2 sends 0", "V2 removes", "V2 BACKUP", "G BACKUP"];
    assert_eq!(trace, wanted);
    host.run_until(4_500);
    assert_eq!(host.states(), ALL_MASTER);
}

#[test]
fn deleted_rule_makes_all_members_resign_for_a_skew_time() {
    let rule = Rule::plain(Family::V4, 5, RuleAction::Nop);
    let mut instances = members(&[150, 150]);
    Arc::make_mut(&mut instances[0]).rules.push(rule.clone());
    let mut host = Host::started(grouped(instances));
    host.run_until(3_900);
    let trace = host.handle(4_000, Event::RoutingGone(Box::new(Routing::Rule(Box::new(rule)))));
    let wanted = [
        "V1 sends 0",
        "V1 stops to route",
        "V1 removes",
        "V1 BACKUP",
        "V2 sends 0",
        "V2 removes",
        "V2 BACKUP",
        "G BACKUP",
    ];
    assert_eq!(trace, wanted);
    host.run_until(4_500);
    assert_eq!(host.states(), ALL_MASTER);
}

#[test]
fn lower_priority_advert_makes_every_member_announce() {
    let mut host = Host::started(grouped(members(&[150, 150])));
    for number in 1..=2 {
        let mac = Some(MacAddr([2, 0, 0, 0, 0, 1]));
        host.handle(1, Event::Link(Link { mac, ..link(number, true) }));
    }
    host.run_until(3_900);
    let trace = host.receive(4_000, 1, 100);
    assert_eq!(trace, ["V1 sends 150", "V1 announces", "V1 LowerPriorityAdvert", "V2 announces"]);
}

#[test]
fn at_a_stop_members_are_notified_before_the_group() {
    let mut host = master_group();
    let trace = host.handle(4_000, Event::Stop);
    let wanted =
        ["V1 sends 0", "V2 sends 0", "V2 removes", "V1 removes", "V1 Stopped", "V2 Stopped", "G Stopped"];
    assert_eq!(trace, wanted);
}

#[test]
fn a_fast_handover_ends_early_once_the_vips_of_all_members_are_announced() {
    for (announced, released_at) in [(&[2][..], 4_050), (&[2, 1], 4_006)] {
        let fast = |number| Arc::new(VrrpInstance { fast_handover: true, ..member(number, 150) });
        let mut host = Host::started(grouped(vec![fast(1), fast(2)]));
        for number in [1, 2] {
            host.handle(0, Event::Link(Link { mac: Some(MacAddr([2; 6])), ..link(number, true) }));
        }
        host.run_until(3_900);

        assert_eq!(host.receive(4_000, 2, 200), ["V2 BACKUP", "V1 BACKUP", "G BACKUP"]);
        for number in announced {
            let claim = Claim { address: ip(&format!("10.0.{number}.100")), mac: MacAddr([6; 6]) };
            let message = ReceivedClaim { claim, kind: ClaimKind::Announcement }.into();
            host.handle(4_001, Event::Claimed(IfIndex::new(*number).unwrap(), message));
        }
        assert!(host.run_until(released_at - 1).is_empty());
        host.run_until(released_at);
        assert_eq!(host.states(), ALL_BACKUP, "{announced:?}");
    }
}

#[test]
fn owners_in_a_group_claim_together_after_one_interval() {
    let mut host = Host::started(grouped(members(&[255, 255])));
    host.run_until(999);
    assert_eq!(host.states(), ALL_BACKUP);
    host.run_until(1_000);
    assert_eq!(host.states(), ALL_MASTER);
    let mut mixed = Host::started(grouped(members(&[255, 150])));
    mixed.run_until(3_400);
    assert_eq!(mixed.states(), ALL_BACKUP);
    mixed.run_until(3_420);
    assert_eq!(mixed.states(), ALL_MASTER);
}

#[test]
fn restarted_worker_resumes_a_group_without_notifications() {
    let saved = master_group().engine.view().save();
    let (mut host, trace) = Host::started_with(grouped(members(&[150, 150])), &saved);
    assert_eq!(host.states(), ALL_MASTER);
    assert!(!trace.iter().any(|line| line.contains("MASTER")), "{trace:?}");
    assert_eq!(host.handle(10, Event::Link(link(1, false))).last().map(String::as_str), Some("G FAULT"));
}

#[test]
fn restarted_worker_notifies_a_group_whose_scripts_had_not_started() {
    let saved = Resume { groups: Vec::new(), ..master_group().engine.view().save() };
    let (_, mut trace) = Host::started_with(grouped(members(&[150, 150])), &saved);
    trace.retain(|line| line.contains("MASTER"));
    assert_eq!(trace, ["G MASTER"]);
}

#[test]
fn restarted_worker_with_a_faulty_member_releases_the_whole_group() {
    let saved = master_group().engine.view().save();
    let mut model = grouped(members(&[150, 150]));
    let name = IfName::new("eth9").unwrap();
    let tracked = vrrpd_model::config::TrackInterface { name, weight: Weight::FAULT, reverse: false };
    Arc::make_mut(&mut model.instances[1]).track_interfaces.push(tracked);
    let (host, trace) = Host::started_with(model, &saved);
    assert_eq!(host.states(), ALL_FAULT);
    let wanted = ["V1 sends 0", "V1 removes", "V1 FAULT", "V2 sends 0", "V2 removes", "V2 FAULT", "G FAULT"];
    assert_eq!(trace, wanted);
}

#[test]
fn a_reload_that_changes_nothing_changes_nothing() {
    let mut host = master_group();
    let trace = host.handle(4_000, Event::Reload(Box::new(grouped(members(&[150, 150])))));
    assert_eq!(trace, Vec::<String>::new());
}

#[test]
fn member_added_by_a_reload_runs_its_own_election_while_the_others_stay_master() {
    let mut host = master_group();
    let trace = host.handle(4_000, Event::Reload(Box::new(grouped(members(&[150, 150, 150])))));
    assert_eq!(trace, ["V3 removes", "V3 BACKUP"]);
    let trace = host.run_until(4_000 + 3_414);
    assert!(trace.iter().all(|(_, line)| line.contains("sends 150")), "{trace:?}");
    let trace = host.run_until(4_000 + 3_415).into_iter().map(|(_, line)| line);
    let joined: Vec<String> = trace.filter(|line| line.starts_with("V3")).collect();
    assert_eq!(joined, ["V3 sends 150", "V3 adds", "V3 MASTER"]);
}

#[test]
fn added_member_that_finds_a_master_moves_the_group_to_backup() {
    let mut host = master_group();
    host.handle(4_000, Event::Reload(Box::new(grouped(members(&[150, 150, 150])))));
    let trace = host.receive(4_500, 3, 200);
    assert_eq!(trace, ["V1 removes", "V1 BACKUP", "V2 removes", "V2 BACKUP", "G BACKUP"]);
}

#[test]
fn members_are_independent_after_a_reload_removes_their_group() {
    let mut host = master_group();
    let free = Model { instances: members(&[150, 150]), ..Model::default() };
    assert_eq!(host.handle(4_000, Event::Reload(Box::new(free))), Vec::<String>::new());
    host.handle(4_100, Event::Link(link(1, false)));
    assert_eq!(host.states(), [State::Fault, State::Master]);
    // With the group restored, the fault of one member affects the other.
    let trace = host.handle(4_200, Event::Reload(Box::new(grouped(members(&[150, 150])))));
    assert_eq!(trace, ["V2 sends 0", "V2 removes", "V2 FAULT", "G FAULT"]);
}

#[test]
fn group_added_by_a_reload_is_notified() {
    let mut host = master_group();
    let free = Model { instances: members(&[150, 150]), ..Model::default() };
    host.handle(4_000, Event::Reload(Box::new(free)));
    let trace = host.handle(4_100, Event::Reload(Box::new(grouped(members(&[150, 150])))));
    assert_eq!(trace, ["G MASTER"]);
}

#[test]
fn pending_track_script_keeps_the_whole_group_in_init() {
    let (mut host, trace) =
        Host::started_with(with_script(grouped(members(&[150, 150]))), &Resume::default());
    assert_eq!(trace, ["V1 removes", "V2 removes"]);
    assert_eq!(host.states(), [State::Init, State::Init]);
    host.script = BAD;
    let trace: Vec<String> = host.run_until(1).into_iter().map(|(_, line)| line).collect();
    assert_eq!(trace, ["V2 FAULT", "V1 FAULT", "G FAULT"]);
}

mod probes;
mod tracked;

#[test]
fn every_member_names_the_fault_that_began_and_the_one_that_ended_last() {
    let mut host = Host::started(with_script(grouped(members(&[150, 150]))));
    host.run_until(5_000);
    host.causes.clear();
    host.script = BAD;
    host.run_until(7_000);
    host.handle(7_000, Event::Link(link(1, false)));
    host.script = GOOD;
    host.run_until(9_000);
    host.handle(9_000, Event::Link(link(1, true)));
    let expected = [
        "V2: check check failed: exited with status 1: refused",
        "V1: sync group member V2 entered FAULT: check check failed: exited with status 1: refused",
        "V1: interface eth1 is up again",
        "V2: sync group member V1 entered BACKUP: interface eth1 is up again",
    ];
    assert_eq!(host.causes, expected);
}

#[test]
fn a_lost_election_names_the_weights_and_a_preemption_their_recovery() {
    for (weight, lowered) in [(-60, 90), (60, 150)] {
        let mut model = with_script(Model { instances: members(&[150, 150]), ..Model::default() });
        Arc::make_mut(&mut model.instances[1]).track_scripts[0].weight = Weight::new(weight).unwrap();
        let mut host = Host::started(model);
        host.run_until(5_000);
        host.script = BAD;
        host.run_until(7_000);
        host.receive(7_000, 2, lowered + 10);
        host.script = GOOD;
        for now in (8_000..14_000).step_by(1_000) {
            host.run_until(now);
            host.receive(now, 2, lowered + 10);
        }
        let lost = format!(
            "V2: priority lowered to {lowered}: check check failed: exited with status 1: refused (weight {weight})"
        );
        assert_eq!(host.causes, [&lost, "V2: check check passes again"]);
    }
}
