//! Table tests of the state machine of RFC 9568 §6.4: the actions, next state and next deadline for each
//! state and event.

mod advert_cache;
mod split_brain;

use std::net::IpAddr;

use vrrpd_model::config::{
    AnnounceSchedule, InitialState, OldChecksum, Preemption, Prefix, Rule, RuleAction, Transport,
    UnicastPeer, UnicastPeers, VirtualAddress,
};
use vrrpd_model::units::{Centiseconds, Family, IfIndex, IfName, MacAddr, Priority, Vrid};

use super::*;
use crate::packet::{self, Advert, ChecksumForm, Datagram};
use crate::vrrp::Reason;
use crate::vrrp::advert_codec::addresses_to_advertise;
use crate::vrrp::{Announcement, InterfaceAddress, Notice, Path, ReleasePath};
use crate::vrrp::{Fault, HeldResources, ResumeState, Routing};

const OWN: [u8; 4] = [10, 0, 0, 5];
const BELOW: [u8; 4] = [10, 0, 0, 4];
const ABOVE: [u8; 4] = [10, 0, 0, 6];
const GROUP: [u8; 4] = [224, 0, 0, 18];

pub(in crate::vrrp) fn settings() -> VrrpInstance {
    VrrpInstance {
        initial_state: InitialState::Master,
        addresses: vec![VirtualAddress::plain(Prefix::host([10, 0, 0, 100].into()))],
        ..VrrpInstance::with_defaults(
            "VI_1",
            Vrid::new(51).unwrap(),
            AdvertInterval::V3(Centiseconds::new(100).unwrap()),
        )
    }
}

pub(in crate::vrrp) fn healthy(settings: &VrrpInstance) -> InstanceConditions {
    let interface = IfIndex::new(2).unwrap();
    let announcement =
        |address: IpAddr| Announcement { interface, mac: MacAddr([2, 0, 0, 0, 0, 1]), address };
    let place = |address: &VirtualAddress| InterfaceAddress { interface, address: address.clone() };
    InstanceConditions {
        rank: vrrpd_model::units::Rank::Healthy,
        path: Some(Path {
            interface: Some(interface),
            source: OWN.into(),
            addresses: settings.all_addresses().map(place).collect(),
            routing: Arc::new([]),
            announcements: settings.all_addresses().map(|one| announcement(one.prefix.address())).collect(),
            monitored: Arc::default(),
            vmac_parent: None,
            extra_announcements: Arc::default(),
            own_announcement: Some(announcement(OWN.into())),
        }),
        faults: Vec::new(),
        defers_fault: false,
        abstains: false,
        reported_master: None,
        has_services: false,
        awaited_master: None,
        waiting: false,
        priority: settings.priority,
        admin_state: AdminState::Ordinary,
        release_path: Some(ReleasePath { interface: Some(interface) }),
    }
}

fn resources() -> HeldResources {
    HeldResources { addresses: healthy(&settings()).path.unwrap().addresses, routing: Arc::new([]) }
}

fn faulty(settings: &VrrpInstance, fault: Fault) -> InstanceConditions {
    let well = healthy(settings);
    let release_path = well.release_path.filter(|_| !matches!(fault, Fault::InterfaceDown(_)));
    InstanceConditions { faults: vec![fault], release_path, ..well }
}

fn at(milliseconds: u64) -> Instant {
    Instant::from_nanos(1_000_000_000_000) + Duration::from_millis(milliseconds)
}

/// Time in milliseconds at which the instance under test enters its state. The tested event follows at [`NOW`].
const BEFORE: u64 = 0;
const NOW: u64 = 500;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Input {
    Healthy,
    Waiting,
    LinkDown,
    ScriptFailed,
    Due,
    Advert(u8, [u8; 4]),
    InvalidAdvert,
    AddressLost,
    Stop,
}

fn instance(settings: VrrpInstance, state: State) -> Instance {
    let circumstances = healthy(&settings);
    let down = faulty(&settings, Fault::InterfaceDown(IfName::new("eth0").unwrap()));
    let mut instance = Instance::new(Arc::new(settings), Instant::ZERO);
    let mut out = Vec::new();
    match state {
        State::Init => {}
        State::Fault => instance.update(at(BEFORE), down, &mut out),
        State::Backup => instance.update(at(BEFORE), circumstances, &mut out),
        State::Master => {
            // Timed so that the first advert is sent at `BEFORE`.
            instance.update(at(BEFORE) - Duration::from_secs(40), circumstances, &mut out);
            instance.due(at(BEFORE), &mut out);
        }
    }
    assert_eq!(instance.state(), state);
    instance
}

fn apply(instance: &mut Instance, what: Input) -> Vec<String> {
    let mut out = Vec::new();
    let (settings, now) = (instance.settings().clone(), at(NOW));
    match what {
        Input::Healthy => instance.update(now, healthy(&settings), &mut out),
        Input::Waiting => {
            instance.update(now, InstanceConditions { waiting: true, ..healthy(&settings) }, &mut out);
        }
        Input::LinkDown => {
            let fault = Fault::InterfaceDown(IfName::new("eth0").unwrap());
            instance.update(now, faulty(&settings, fault), &mut out);
        }
        Input::ScriptFailed => {
            instance.update(now, faulty(&settings, Fault::Script("check".into())), &mut out);
        }
        Input::Due => instance.due(instance.deadline().unwrap_or(now), &mut out),
        Input::Advert(priority, from) => receive(instance, priority, from, 255, &mut out),
        Input::InvalidAdvert => receive(instance, 254, ABOVE, 254, &mut out),
        Input::AddressLost => {
            instance.run_election(now, &mut out, |one, out| one.resign_for_removal(now, "a VIP", out))
        }
        Input::Stop => instance.end(now, NoticeKind::Stopped, &mut out),
    }
    // SNMP reports of dropped packets do not affect the state machine.
    out.iter().filter(|action| !matches!(action, Action::Reject(_))).map(describe).collect()
}

fn receive(instance: &mut Instance, priority: u8, from: [u8; 4], hop_limit: u8, out: &mut Vec<Action>) {
    let settings = instance.settings().clone();
    let advert = Advert {
        vrid: settings.vrid,
        priority: WirePriority::from_byte(priority),
        interval: settings.advert_interval,
        addresses: addresses_to_advertise(&settings),
    };
    let (source, destination) = (from.into(), GROUP.into());
    let mut payload = Vec::new();
    let form = ChecksumForm::PseudoHeader;
    advert.encode(&packet::Authentication::None, form, source, destination, &mut payload);
    let datagram = Datagram { hop_limit: Some(hop_limit), ..Datagram::new(source, destination, &payload) };
    instance.receive(at(NOW), &datagram, out);
}

fn describe(action: &Action) -> String {
    match action {
        Action::Send(sent) => format!("advert {}", sent.advert.priority.byte()),
        Action::BlockPackets(_) => "block".into(),
        Action::UnblockPackets(_) => "unblock".into(),
        Action::AddAddresses(_) => "add".into(),
        Action::RemoveAddresses(_) => "remove".into(),
        Action::AddRouting(_) => "route".into(),
        Action::RemoveRouting(_) => "unroute".into(),
        Action::Announce { repeat, .. } => format!("announce {repeat}"),
        Action::Notify(Notice { kind: NoticeKind::Entered(state), .. }) => state.to_string(),
        Action::Notify(Notice { kind, .. }) => format!("{kind:?}"),
        Action::SaveReplayState(..) => "Remember".to_owned(),
        Action::Probe(_) => "probe".to_owned(),
        Action::Reject(rejection) => format!("{:?}", rejection.reason),
        other => format!("{other:?}"),
    }
}

/// The master down interval of the instance under test, in nanoseconds.
const DOWN: u64 = 3_609_375_000;
const SKEW: u64 = 609_375_000;
const SECOND: u64 = 1_000_000_000;
/// Nanoseconds from the tested event until a one-second timer that started at [`BEFORE`] expires.
const HALF_SECOND: u64 = 500_000_000;

/// Checks that a backup that wakes up late extends its timeout for a lower-priority master, but only once. A late
/// wake-up often means that the physical machine was paused, including a master that runs on it.
#[test]
fn late_wakeup_extends_the_timeout_of_a_lower_priority_master_once() {
    let mut instance = instance(settings(), State::Backup);
    instance.election_mut().lease_mut().set(false, false);
    receive(&mut instance, 50, BELOW, 255, &mut Vec::new());
    instance.election_mut().wait_for_lease(at(3_700));
    assert!(instance.election().backup().preempted_master().is_some());
    let late = Duration::from_secs(4);
    for (now, is_excused, is_heard) in [(8_000, true, true), (9_000, false, true), (10_000, false, false)] {
        assert_eq!(instance.election_mut().handle_late_wakeup(at(now), late), is_excused, "{now}");
        instance.due(at(now), &mut Vec::new());
        assert_eq!(instance.election().backup().preempted_master().is_some(), is_heard, "{now}");
    }
}

#[test]
fn every_state_handles_every_event_as_in_rfc_9568_6_4() {
    use Input::{AddressLost, Advert, Due, Healthy, InvalidAdvert, LinkDown, ScriptFailed, Stop, Waiting};
    use State::{Backup, Fault, Init, Master};
    let claim: &[&str] = &["advert 100", "add", "announce 5", "MASTER"];
    let answer: &[&str] = &["advert 100", "announce 5", "LowerPriorityAdvert"];
    let none: &[&str] = &[];
    let cases = [
        (Init, Healthy, &["BACKUP"] as &[&str], Backup, Some(DOWN)),
        (Init, Waiting, none, Init, None),
        (Init, LinkDown, &["FAULT"], Fault, None),
        (Init, ScriptFailed, &["FAULT"], Fault, None),
        (Init, Due, none, Init, None),
        (Init, Advert(200, ABOVE), none, Init, None),
        (Init, Advert(0, ABOVE), none, Init, None),
        (Init, InvalidAdvert, none, Init, None),
        (Init, AddressLost, none, Init, None),
        (Init, Stop, &["Stopped"], Init, None),
        (Fault, Healthy, &["BACKUP"], Backup, Some(DOWN)),
        (Fault, Waiting, none, Fault, None),
        (Fault, LinkDown, none, Fault, None),
        (Fault, ScriptFailed, none, Fault, None),
        (Fault, Due, none, Fault, None),
        (Fault, Advert(200, ABOVE), none, Fault, None),
        (Fault, Advert(0, ABOVE), none, Fault, None),
        (Fault, InvalidAdvert, none, Fault, None),
        (Fault, AddressLost, none, Fault, None),
        (Fault, Stop, &["Stopped"], Init, None),
        (Backup, Healthy, none, Backup, Some(DOWN - HALF_SECOND)),
        (Backup, Waiting, none, Backup, Some(DOWN - HALF_SECOND)),
        (Backup, LinkDown, &["FAULT"], Fault, None),
        (Backup, ScriptFailed, &["FAULT"], Fault, None),
        (Backup, Due, claim, Master, Some(SECOND)),
        (Backup, Advert(200, BELOW), none, Backup, Some(DOWN)),
        (Backup, Advert(255, BELOW), none, Backup, Some(DOWN)),
        (Backup, Advert(100, BELOW), none, Backup, Some(DOWN)),
        (Backup, Advert(100, ABOVE), none, Backup, Some(DOWN)),
        (Backup, Advert(99, ABOVE), none, Backup, Some(DOWN - HALF_SECOND)),
        (Backup, Advert(0, BELOW), none, Backup, Some(SKEW)),
        (Backup, InvalidAdvert, none, Backup, Some(DOWN - HALF_SECOND)),
        (Backup, AddressLost, none, Backup, Some(DOWN - HALF_SECOND)),
        (Backup, Stop, &["Stopped"], Init, None),
        (Master, Healthy, none, Master, Some(HALF_SECOND)),
        (Master, Waiting, none, Master, Some(HALF_SECOND)),
        (Master, LinkDown, &["remove", "FAULT"], Fault, None),
        (Master, ScriptFailed, &["advert 0", "remove", "FAULT"], Fault, None),
        (Master, Due, &["advert 100"], Master, Some(SECOND)),
        (Master, Advert(101, BELOW), &["remove", "BACKUP"], Backup, Some(DOWN)),
        (Master, Advert(255, BELOW), &["remove", "BACKUP"], Backup, Some(DOWN)),
        (Master, Advert(100, ABOVE), &["remove", "BACKUP"], Backup, Some(DOWN)),
        (Master, Advert(100, BELOW), answer, Master, Some(SECOND)),
        (Master, Advert(100, OWN), none, Master, Some(HALF_SECOND)),
        (Master, Advert(99, ABOVE), answer, Master, Some(SECOND)),
        (Master, Advert(0, ABOVE), &["advert 100"], Master, Some(SECOND)),
        (Master, InvalidAdvert, none, Master, Some(HALF_SECOND)),
        (Master, AddressLost, &["advert 0", "remove", "BACKUP"], Backup, Some(SKEW)),
        (Master, Stop, &["advert 0", "remove", "Stopped"], Init, None),
    ];
    for (state, what, expected, next_state, wait) in cases {
        let mut instance = instance(settings(), state);
        let now = if what == Due { instance.deadline().unwrap_or(at(NOW)) } else { at(NOW) };
        let got = apply(&mut instance, what);
        assert_eq!(got, expected, "{state} {what:?}");
        assert_eq!(instance.state(), next_state, "{state} {what:?}");
        let deadline = instance.deadline().map(|at| at.since(now).as_nanos());
        assert_eq!(deadline, wait.map(u128::from), "{state} {what:?}");
    }
}

#[test]
fn options_change_single_decisions() {
    use State::{Backup, Fault, Master};
    let nopreempt = VrrpInstance { preemption: Preemption::Never, ..settings() };
    let delayed = VrrpInstance { preemption: Preemption::Delayed(Duration::from_secs(9)), ..settings() };
    let curt = VrrpInstance { lower_prio_no_advert: true, ..settings() };
    let polite = VrrpInstance { higher_prio_send_advert: true, ..settings() };
    let owner = VrrpInstance { priority: Priority::OWNER, owner_ignore_adverts: true, ..settings() };
    let unicast = VrrpInstance {
        transport: Transport::Unicast(UnicastPeers {
            peers: [BELOW, ABOVE]
                .map(|peer| UnicastPeer { address: peer.into(), min_ttl: 0, max_ttl: 255 })
                .into(),
            ttl: None,
            check_source: false,
            old_checksum: OldChecksum::Never,
        }),
        ..settings()
    };
    let cases = [
        (&nopreempt, Backup, Input::Advert(1, BELOW), &[] as &[&str], Backup, Some(DOWN)),
        (&nopreempt, Backup, Input::Advert(0, BELOW), &[], Backup, Some(SKEW)),
        (&delayed, Backup, Input::Advert(1, BELOW), &[], Backup, Some(DOWN)),
        (
            &curt,
            Master,
            Input::Advert(1, BELOW),
            &["announce 5", "LowerPriorityAdvert"],
            Master,
            Some(HALF_SECOND),
        ),
        (&polite, Master, Input::Advert(200, BELOW), &["advert 100", "remove", "BACKUP"], Backup, Some(DOWN)),
        (&owner, Master, Input::Advert(255, ABOVE), &[], Master, Some(HALF_SECOND)),
        (&unicast, Fault, Input::Healthy, &["announce 1", "BACKUP"], Backup, Some(DOWN)),
        (&unicast, Master, Input::Stop, &["advert 0", "advert 0", "remove", "Stopped"], State::Init, None),
    ];
    for (settings, state, what, expected, next_state, wait) in cases {
        let mut instance = instance(settings.clone(), state);
        assert_eq!(apply(&mut instance, what), expected, "{state} {what:?}");
        assert_eq!(instance.state(), next_state, "{state} {what:?}");
        let deadline = instance.deadline().map(|deadline| deadline.since(at(NOW)).as_nanos());
        assert_eq!(deadline, wait.map(u128::from), "{state} {what:?}");
    }
}

#[test]
fn an_owner_claims_as_it_starts_and_waits_after_a_fault() {
    let owner = || VrrpInstance { priority: Priority::OWNER, ..settings() };
    let mut starting = instance(owner(), State::Init);
    assert_eq!(apply(&mut starting, Input::Healthy), ["advert 255", "add", "announce 5", "MASTER"]);
    let modest = VrrpInstance { initial_state: InitialState::Backup, ..owner() };
    assert_eq!(apply(&mut instance(modest, State::Init), Input::Healthy), ["BACKUP"]);
    let mut recovering = instance(owner(), State::Fault);
    assert_eq!(apply(&mut recovering, Input::Healthy), ["BACKUP"]);
}

#[test]
fn priority_change_rescales_the_running_skew_timer() {
    let mut backup = instance(settings(), State::Backup);
    let mut out = Vec::new();
    receive(&mut backup, 0, ABOVE, 255, &mut out);
    let better = InstanceConditions { priority: Priority::new(228).unwrap(), ..healthy(&settings()) };
    backup.update(at(NOW + 100), better, &mut out);
    assert_eq!(out, []);
    // 28/256 s after the priority 0 advert. keepalived waits three more intervals here.
    assert_eq!(backup.deadline(), Some(at(NOW) + Duration::from_nanos(109_375_000)));
}

#[test]
fn packets_are_blocked_before_the_addresses_come_and_until_they_are_gone() {
    let closed = || VrrpInstance { accept: false, ..settings() };
    let mut claiming = instance(closed(), State::Backup);
    assert_eq!(apply(&mut claiming, Input::Due), ["advert 100", "block", "add", "announce 5", "MASTER"]);
    let endings = [
        (Input::Stop, &["advert 0", "remove", "unblock", "Stopped"] as &[&str]),
        (Input::ScriptFailed, &["advert 0", "remove", "unblock", "FAULT"]),
        (Input::Advert(200, BELOW), &["remove", "unblock", "BACKUP"]),
        (Input::AddressLost, &["advert 0", "remove", "unblock", "BACKUP"]),
    ];
    for (what, expected) in endings {
        assert_eq!(apply(&mut instance(closed(), State::Master), what), expected, "{what:?}");
    }
    let owner = VrrpInstance { priority: Priority::OWNER, ..closed() };
    let mut starting = instance(owner, State::Init);
    assert_eq!(apply(&mut starting, Input::Healthy), ["advert 255", "add", "announce 5", "MASTER"]);
}

#[test]
fn reload_that_changes_accept_mode_blocks_or_unblocks_the_vips() {
    let closed = || VrrpInstance { accept: false, ..settings() };
    for (before, after, expected) in [
        (settings(), closed(), "block"),
        (closed(), settings(), "unblock"),
        (closed(), closed(), "advert 100"),
    ] {
        let mut master = instance(before, State::Master);
        let mut out = Vec::new();
        master.retire(&healthy(&after), &mut out);
        master.reconfigure(at(NOW), Arc::new(after.clone()), healthy(&after), &mut out);
        assert_eq!(describe(&out[0]), expected);
        assert!(out.iter().all(|action| !["add", "remove"].contains(&&*describe(action))), "{out:?}");
    }
}

#[test]
fn resumed_master_that_must_listen_first_blocks_packets_at_once() {
    let closed = VrrpInstance { accept: false, ..settings() };
    let last_advert = at(0) - Duration::from_secs(10);
    let saved = ResumeState {
        key: closed.key(),
        state: State::Master,
        last_advert,
        is_notify_pending: false,
        replay: ReplayState::default(),
    };
    let mut instance = Instance::new(Arc::new(closed.clone()), at(0));
    let mut out = Vec::new();
    instance.start(at(0), healthy(&closed), resources(), Some(&saved), false, &mut out);
    assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), ["block"]);
}

#[test]
fn the_identification_counts_adverts_and_skips_0() {
    let mut master = instance(settings(), State::Master);
    let mut ids = Vec::new();
    while ids.len() <= u16::MAX.into() {
        let mut out = Vec::new();
        master.due(master.deadline().unwrap(), &mut out);
        ids.extend(out.iter().filter_map(|action| match action {
            Action::Send(sent) => Some(sent.id),
            _ => None,
        }));
    }
    assert_eq!(ids[ids.len() - 3..], [u16::MAX, 1, 2]);
}

#[test]
fn of_two_owners_the_higher_address_wins_and_no_priority_changes() {
    let owner = || VrrpInstance { priority: Priority::OWNER, ..settings() };
    let cases = [
        (ABOVE, &["remove", "BACKUP"] as &[&str], State::Backup),
        (BELOW, &["advert 255", "announce 5", "LowerPriorityAdvert"], State::Master),
    ];
    for (from, expected, next_state) in cases {
        let mut instance = Instance::new(Arc::new(owner()), Instant::ZERO);
        instance.update(at(NOW), healthy(&owner()), &mut Vec::new());
        assert_eq!(apply(&mut instance, Input::Advert(255, from)), expected, "{from:?}");
        assert_eq!((instance.state(), instance.election().priority()), (next_state, Priority::OWNER));
    }
}

#[test]
fn refreshes_of_an_earlier_mastership_are_gone() {
    let schedule = AnnounceSchedule {
        delay: Duration::ZERO,
        refresh: Duration::from_secs(2),
        refresh_repeat: 1,
        ..AnnounceSchedule::default()
    };
    let refreshing = VrrpInstance { announce: schedule, ..settings() };
    let mut instance = instance(refreshing, State::Master);
    for _ in 0..3 {
        apply(&mut instance, Input::AddressLost);
        let claim = instance.deadline().unwrap();
        instance.due(claim, &mut Vec::new());
        assert_eq!(instance.state(), State::Master);
    }
    let (from, mut out) = (instance.deadline().unwrap(), Vec::new());
    while instance.deadline().unwrap() < from + Duration::from_secs(20) {
        instance.due(instance.deadline().unwrap(), &mut out);
    }
    let refreshes = out.iter().filter(|action| matches!(action, Action::Announce { repeat: 1, .. })).count();
    assert_eq!(refreshes, 10, "one every 2 s, after four masterships");
}

#[test]
fn routes_and_rules_are_added_after_the_vips_and_removed_before_them() {
    let owner = Arc::new(VrrpInstance { priority: Priority::OWNER, ..settings() });
    let mut conditions = healthy(&owner);
    let rule = Routing::Rule(Box::new(Rule::plain(Family::V4, 5, RuleAction::Nop)));
    conditions.path.as_mut().unwrap().routing = Arc::new([rule.clone()]);
    let mut instance = Instance::new(owner, at(0));
    let mut out = Vec::new();
    let done = |out: &mut Vec<Action>| out.drain(..).map(|action| describe(&action)).collect::<Vec<_>>();
    instance.start(at(0), conditions, HeldResources::default(), None, false, &mut out);
    assert_eq!(done(&mut out), ["advert 255", "add", "route", "announce 5", "MASTER"]);
    instance.run_election(at(1), &mut out, |one, out| one.resign_for_removal(at(1), &rule.to_string(), out));
    assert_eq!(done(&mut out), ["advert 0", "unroute", "remove", "BACKUP"]);
    instance.run_election(at(2), &mut out, |one, out| one.resign_for_removal(at(2), &rule.to_string(), out));
    assert_eq!(done(&mut out), Vec::<String>::new(), "a backup holds no rule to lose");
}

mod resume;

#[test]
fn reason_distinguishes_preemption_from_a_silent_master() {
    let mut preempts = instance(settings(), State::Backup);
    receive(&mut preempts, 90, BELOW, 255, &mut Vec::new());
    let mut alone = instance(settings(), State::Backup);
    for instance in [&mut preempts, &mut alone] {
        instance.due(at(5_000), &mut Vec::new());
    }
    assert_eq!(preempts.election().reason(), Reason::Preempted(BELOW.into(), Priority::new(90).unwrap()));
    assert_eq!(alone.election().reason(), Reason::MasterDown(Duration::from_secs(5), None));
}

#[test]
fn instance_in_init_has_no_conflicts() {
    let mut instance = Instance::new(Arc::new(settings()), Instant::ZERO);
    let mut out = Vec::new();
    for time in (0..10_000).step_by(100) {
        let what = Conflict::SecondMaster(ABOVE.into(), Priority::DEFAULT);
        instance.record_router_conflict(at(time), what, Duration::from_secs(1), &mut out);
        assert_eq!(instance.conflicts().count(), 0, "another master is expected in INIT");
    }
    assert_eq!((instance.conflicts().count(), out.len()), (0, 0));
}
