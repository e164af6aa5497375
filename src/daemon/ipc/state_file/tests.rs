//! Tests of what the state file preserves across restarts, reloads and upgrades.

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};
use vrrpd_proto::drain::{DrainKind, NoticeProgress};

use super::*;
use crate::daemon::process::procfs::ProcessId;

fn instances(vrids: &[u8]) -> Vec<(InstanceId, InstanceKey)> {
    let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
    let key = |vrid| VrrpInstance::with_defaults("one", Vrid::new(vrid).unwrap(), interval).key();
    (0..).map(InstanceId).zip(vrids.iter().map(|&vrid| key(vrid))).collect()
}

fn master(at: u64) -> StateRecord {
    StateRecord { state: State::Master, last_advert: Instant::from_nanos(at), notify_pending: false }
}

#[test]
fn the_supervisor_sees_what_the_worker_wrote_last() {
    let file = StateFile::create(None, &Records::default()).unwrap();
    let all = instances(&[1, 2]);
    let mut writer = StateWriter::map(file.share().unwrap()).unwrap();
    writer.arrange(Layout { instances: &all, ..Layout::default() }).unwrap();
    assert_eq!(file.last_heartbeat(), None);
    writer.heartbeat(Instant::from_nanos(9));
    writer.record_advert(all[0].0, Instant::from_nanos(7));
    writer.record_state(all[0].0, State::Master, true);
    writer.record_state(all[1].0, State::Fault, false);
    assert_eq!(file.last_heartbeat(), Some(Instant::from_nanos(9)));
    assert_eq!(file.records().instance(&all[0].1), Some(&StateRecord { notify_pending: true, ..master(7) }));
    writer.record_notify_started(all[0].0);
    assert_eq!(file.records().instance(&all[0].1), Some(&master(7)));
    assert_eq!(file.records().instance(&all[1].1).unwrap().state, State::Fault);
    assert_eq!(file.records().count(State::Master), 1);
}

#[test]
fn a_restart_and_a_reload_keep_the_records() {
    let all = instances(&[1, 2, 3]);
    let file = StateFile::create(None, &Records::default()).unwrap();
    let mut first = StateWriter::map(file.share().unwrap()).unwrap();
    first.arrange(Layout { instances: &all[..2], ..Layout::default() }).unwrap();
    first.record_advert(all[1].0, Instant::from_nanos(7));
    first.record_state(all[1].0, State::Master, false);

    let mut second = StateWriter::map(file.share().unwrap()).unwrap();
    second.arrange(Layout { instances: &[all[2].clone(), all[1].clone()], ..Layout::default() }).unwrap();
    let records = file.records();
    assert_eq!(records.instance(&all[1].1), Some(&master(7)));
    assert_eq!(records.instance(&all[2].1).unwrap().state, State::Init);
    assert_eq!(records.instance(&all[0].1), None);
}

fn sessions(writer: &StateWriter) -> Vec<(&str, bool)> {
    let mut known: Vec<_> = writer.sessions().collect();
    known.sort_unstable();
    known
}

#[test]
fn bfd_session_states_survive_a_restart() {
    let all = instances(&[1, 2]);
    let names = ["a", "b", "c"].map(str::to_owned);
    let file = StateFile::create(None, &Records::default()).unwrap();
    let mut first = StateWriter::map(file.share().unwrap()).unwrap();
    first.arrange(Layout { instances: &all[..1], sessions: &names, ..Layout::default() }).unwrap();
    assert_eq!(sessions(&first), []);
    first.record_session("a", true);
    first.record_session("b", false);
    first.record_session("d", true);
    first.record_state(all[0].0, State::Master, false);
    let known = [("a", true), ("b", false)];
    let mut second = StateWriter::map(file.share().unwrap()).unwrap();
    second.arrange(Layout { instances: &all, sessions: &names, ..Layout::default() }).unwrap();
    assert_eq!(sessions(&second), known);
    assert_eq!(file.records().instance(&all[0].1).unwrap().state, State::Master);
    assert_eq!(file.records().count(State::Init), 1, "a session is no instance");
    // Another build hashes the instance keys differently.
    let handed = Records::handed_over(&file.file, [(all[0].1.clone(), build_hash(&all[0].1))].into_iter());
    file.fill(&handed).unwrap();
    let mut third = StateWriter::map(file.share().unwrap()).unwrap();
    third.arrange(Layout { instances: &all, sessions: &names, ..Layout::default() }).unwrap();
    assert_eq!(sessions(&third), known);
}

#[test]
fn service_conditions_survive_a_restart() {
    let all = instances(&[1]);
    let names = ["fs", "db", "app"].map(str::to_owned);
    let file = StateFile::create(None, &Records::default()).unwrap();
    let mut first = StateWriter::map(file.share().unwrap()).unwrap();
    first.arrange(Layout { instances: &all, services: &names[..2], ..Layout::default() }).unwrap();
    first.record_service("fs", Condition::Running);
    first.record_service("db", Condition::Stopped);
    first.record_state(all[0].0, State::Master, false);
    let handed = Records::handed_over(&file.file, [(all[0].1.clone(), build_hash(&all[0].1))].into_iter());
    file.fill(&handed).unwrap();
    let mut second = StateWriter::map(file.share().unwrap()).unwrap();
    second
        .arrange(Layout {
            instances: &all,
            sessions: &["fs".to_owned()],
            services: &names,
            ..Layout::default()
        })
        .unwrap();
    let mut known: Vec<_> = second.services().collect();
    known.sort_unstable_by_key(|(name, _)| *name);
    assert_eq!(known, [("app", Condition::Unknown), ("db", Condition::Stopped), ("fs", Condition::Running)]);
    assert_eq!(sessions(&second), [], "a service is no session");
    assert_eq!(file.records().instance(&all[0].1).unwrap().state, State::Master);
}

#[test]
fn a_full_file_system_is_not_fatal() {
    use nix::fcntl::{FcntlArg, SealFlag, fcntl};
    let file = memfd_create(c"full", MFdFlags::MFD_ALLOW_SEALING).unwrap();
    let mut writer = StateWriter::map(&file).unwrap();
    fcntl(&file, FcntlArg::F_ADD_SEALS(SealFlag::F_SEAL_GROW)).unwrap();
    let all = instances(&[1]);
    assert!(writer.arrange(Layout { instances: &all, ..Layout::default() }).is_err());
    writer.record_state(all[0].0, State::Master, true);
    writer.record_notify_started(all[0].0);
    writer.heartbeat(Instant::from_nanos(9));
}

#[test]
fn a_truncated_file_or_one_from_another_boot_is_ignored() {
    let all = instances(&[1]);
    let instances = [(build_hash(&all[0].1), master(7))].into_iter().collect();
    let known = Records {
        ah_sequences: FxHashMap::default(),
        drains: [(4, DrainProgress { kind: DrainKind::Commanded, notice: NoticeProgress::Done })]
            .into_iter()
            .collect(),
        delayed_drain_scripts: [3].into_iter().collect(),
        checks: FxHashMap::default(),
        instances,
        sessions: [(name_hash("b"), true)].into_iter().collect(),
        services: [(1, Condition::Broken)].into_iter().collect(),
        left_running: [(1, 5), (2, 5)].into(),
        leases: [(2, [77, 9]), (1, [78, 0])].into(),
        has_takeover_file: true,
        groups: [(3, StateRecord::new(State::Fault, true))].into_iter().collect(),
        scripts: [(
            3,
            [false, true]
                .map(|is_overtaken| SavedScript { process: ProcessId::from_word(u64::MAX), is_overtaken })
                .into(),
        )]
        .into_iter()
        .collect(),
    };
    let text = known.to_bytes(1);
    assert_eq!(Records::read(&text, 1), Some(known));
    assert_eq!(Records::read(&text, 2), None, "of another boot or namespace");
    for len in 0..text.len() {
        assert_eq!(Records::read(&text[..len], 1), None, "{len} bytes");
    }
    assert_eq!(Records::read(b"vrrpd", 1), None);
    assert_eq!(Records::read(&[0xff; 64], 1), None);
}

#[test]
fn leases_survive_a_restart() {
    let file = StateFile::create(None, &Records::default()).unwrap();
    let writer = || StateWriter::map(file.share().unwrap()).unwrap();
    let (all, names) = (instances(&[1, 2]), ["web".to_owned(), "db".to_owned()]);
    let mut first = writer();
    first
        .arrange(Layout {
            instances: &all,
            services: &["fs".to_owned()],
            leases: &names,
            ..Layout::default()
        })
        .unwrap();
    assert_eq!(first.leases().count(), 0);
    let until = |nanos| Some(Instant::from_nanos(nanos));
    first.record_lease("web", LeaseId(7), until(9));
    first.record_lease("db", LeaseId(8), None);
    first.record_service("fs", Condition::Running);
    first.record_state(all[0].0, State::Master, false);
    let mut second = writer();
    second.arrange(Layout { instances: &all[..1], leases: &names[..1], ..Layout::default() }).unwrap();
    let known: Vec<_> = second.leases().collect();
    assert_eq!(known, [SavedLease { takeover: "web".to_owned(), id: LeaseId(7), until: until(9) }]);
    assert_eq!(file.records().instance(&all[0].1).unwrap().state, State::Master);
}

#[test]
fn services_left_running_survive_a_restart() {
    let file = StateFile::create(None, &Records::default()).unwrap();
    let writer = || StateWriter::map(file.share().unwrap()).unwrap();
    let (all, names) = (instances(&[1]), ["web".to_owned()]);
    let left = [("web".to_owned(), 7), ("db".to_owned(), 8), ("web".to_owned(), 9)];
    let mut first = writer();
    first
        .arrange(Layout {
            instances: &all,
            services: &["fs".to_owned()],
            leases: &names,
            left: &left,
            ..Layout::default()
        })
        .unwrap();
    first.record_service("fs", Condition::Running);
    first.record_lease("web", LeaseId(7), None);
    assert_eq!(first.left_running(), left);
    let known = || writer().left_by_predecessor(["web", "mail"].into_iter());
    assert_eq!(known(), [left[0].clone(), left[2].clone()]);
    // After repeated worker crashes the supervisor removes the VIPs.
    file.clear_instances();
    assert_eq!((known().len(), file.records().count(State::Init)), (2, 0));
    // A new daemon starts after all processes of this one were killed.
    file.fill(&file.records().resumed(&[])).unwrap();
    assert_eq!(known().len(), 2);
    let mut second = writer();
    second.arrange(Layout { instances: &all, leases: &names, left: &known(), ..Layout::default() }).unwrap();
    assert_eq!(second.leases().count(), 1);
    second.arrange(Layout { instances: &all, leases: &names, ..Layout::default() }).unwrap();
    assert_eq!(known(), []);
}

#[test]
fn the_takeover_file_is_valid_only_after_a_worker_that_writes_it() {
    let services = [(name_hash("fs"), Condition::Running)].into_iter().collect();
    let released = Records { services, ..Records::default() };
    let file = StateFile::create(None, &released).unwrap();
    let writer = || StateWriter::map(file.share().unwrap()).unwrap();
    assert!(file.records().has_takeovers() && !writer().predecessor_saved_takeovers());
    writer()
        .arrange(Layout {
            instances: &instances(&[1]),
            services: &["fs".to_owned()],
            leases: &["web".to_owned()],
            ..Layout::default()
        })
        .unwrap();
    assert_eq!(file.records().services, released.services);
    file.clear_instances();
    assert!(writer().predecessor_saved_takeovers());
    writer().arrange(Layout { instances: &instances(&[1]), ..Layout::default() }).unwrap();
    assert!(!file.records().has_takeovers());
}

#[test]
fn the_states_of_checks_survive_a_restart_and_an_upgrade() {
    let file = StateFile::create(None, &Records::default()).unwrap();
    let mut first = StateWriter::map(file.share().unwrap()).unwrap();
    let state = |is_up| SavedCheck { is_up, since: Instant::from_nanos(7) };
    let checks = [0, 1, 2].map(|id| (ScriptId(id), ProbeKey(id.into()), (id == 0).then(|| state(true))));
    first.arrange(Layout { instances: &instances(&[1]), checks: &checks, ..Layout::default() }).unwrap();
    first.record_check(ScriptId(1), &state(false));
    let expected = FxHashMap::from_iter([(ProbeKey(0), state(true)), (ProbeKey(1), state(false))]);
    assert_eq!(first.records().checks, expected);
    file.fill(&Records::handed_over(&file.file, std::iter::empty())).unwrap();
    assert_eq!(file.records().checks, expected);
    file.clear_instances();
    assert!(file.records().checks.is_empty(), "the states are out of date after a long outage");
}

#[test]
fn the_progress_of_a_drain_survives_an_upgrade_until_the_drain_ends() {
    let file = StateFile::create(None, &Records::default()).unwrap();
    let all = instances(&[1]);
    let (id, key) = all[0].clone();
    let mut writer = StateWriter::map(file.share().unwrap()).unwrap();
    writer.arrange(Layout { instances: &all, drains: &[(id, None)], ..Layout::default() }).unwrap();

    for kind in [DrainKind::Commanded, DrainKind::Preempted, DrainKind::AfterFailure] {
        for notice in [NoticeProgress::AwaitingSuccessor, NoticeProgress::AwaitingProbe, NoticeProgress::Done]
        {
            let progress = Some(DrainProgress { kind, notice });
            writer.record_drain(id, progress);
            let handed_over = Records::handed_over(&file.file, [(key.clone(), build_hash(&key))].into_iter());
            assert_eq!(handed_over.drain(&key), progress);
        }
    }

    writer.record_drain(id, None);
    assert_eq!(file.records().drain(&key), None);
}
