//! Tests of what the state file preserves across restarts, reloads and upgrades.

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};

use super::*;

fn instances(vrids: &[u8]) -> Vec<(InstanceId, InstanceKey)> {
    let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
    let key = |vrid| VrrpInstance::with_defaults("one", Vrid::new(vrid).unwrap(), interval).key();
    (0..).map(InstanceId).zip(vrids.iter().map(|&vrid| key(vrid))).collect()
}

fn master(at: u64) -> Record {
    Record { state: State::Master, last_advert: Instant::from_nanos(at), hooks_wait: false }
}

#[test]
fn the_supervisor_sees_what_the_worker_wrote_last() {
    let file = StateFile::create(None, &Records::default()).unwrap();
    let all = instances(&[1, 2]);
    let mut writer = StateWriter::of(file.share().unwrap()).unwrap();
    writer.arrange(&all, &[], &[], &[], &[]).unwrap();
    assert_eq!(file.last_sign(), None);
    writer.alive(Instant::from_nanos(9));
    writer.advertised(all[0].0, Instant::from_nanos(7));
    writer.entered(all[0].0, State::Master, true);
    writer.entered(all[1].0, State::Fault, false);
    assert_eq!(file.last_sign(), Some(Instant::from_nanos(9)));
    assert_eq!(file.records().of(&all[0].1), Some(&Record { hooks_wait: true, ..master(7) }));
    writer.hooks_started(all[0].0);
    assert_eq!(file.records().of(&all[0].1), Some(&master(7)));
    assert_eq!(file.records().of(&all[1].1).unwrap().state, State::Fault);
    assert_eq!(file.records().count(State::Master), 1);
}

#[test]
//=> a_restart_and_a_reload_keep_the_records
fn a_successor_and_a_reload_keep_what_is_known() {
    let all = instances(&[1, 2, 3]);
    let file = StateFile::create(None, &Records::default()).unwrap();
    let mut first = StateWriter::of(file.share().unwrap()).unwrap();
    first.arrange(&all[..2], &[], &[], &[], &[]).unwrap();
    first.advertised(all[1].0, Instant::from_nanos(7));
    first.entered(all[1].0, State::Master, false);

    let mut second = StateWriter::of(file.share().unwrap()).unwrap();
    second.arrange(&[all[2].clone(), all[1].clone()], &[], &[], &[], &[]).unwrap();
    let records = file.records();
    assert_eq!(records.of(&all[1].1), Some(&master(7)));
    assert_eq!(records.of(&all[2].1).unwrap().state, State::Init);
    assert_eq!(records.of(&all[0].1), None);
}

fn sessions(writer: &StateWriter) -> Vec<(&str, bool)> {
    let mut known: Vec<_> = writer.sessions().collect();
    known.sort_unstable();
    known
}

#[test]
//=> bfd_session_states_survive_a_restart
fn a_successor_knows_how_sessions_are() {
    let all = instances(&[1, 2]);
    let names = ["a", "b", "c"].map(str::to_owned);
    let file = StateFile::create(None, &Records::default()).unwrap();
    let mut first = StateWriter::of(file.share().unwrap()).unwrap();
    first.arrange(&all[..1], &names, &[], &[], &[]).unwrap();
    assert_eq!(sessions(&first), []);
    first.session_told("a", true);
    first.session_told("b", false);
    first.session_told("d", true);
    first.entered(all[0].0, State::Master, false);
    let known = [("a", true), ("b", false)];
    let mut second = StateWriter::of(file.share().unwrap()).unwrap();
    second.arrange(&all, &names, &[], &[], &[]).unwrap();
    assert_eq!(sessions(&second), known);
    assert_eq!(file.records().of(&all[0].1).unwrap().state, State::Master);
    assert_eq!(file.records().count(State::Init), 1, "a session is no instance");
    // Another build hashes the instance keys differently.
    let handed = Records::handed_over(&file.file, [(all[0].1.clone(), number(&all[0].1))].into_iter());
    file.fill(&handed).unwrap();
    let mut third = StateWriter::of(file.share().unwrap()).unwrap();
    third.arrange(&all, &names, &[], &[], &[]).unwrap();
    assert_eq!(sessions(&third), known);
}

#[test]
//=> service_conditions_survive_a_restart
fn a_successor_knows_what_runs() {
    let all = instances(&[1]);
    let names = ["fs", "db", "app"].map(str::to_owned);
    let file = StateFile::create(None, &Records::default()).unwrap();
    let mut first = StateWriter::of(file.share().unwrap()).unwrap();
    first.arrange(&all, &[], &names[..2], &[], &[]).unwrap();
    first.service_told("fs", Condition::Running);
    first.service_told("db", Condition::Stopped);
    first.entered(all[0].0, State::Master, false);
    let handed = Records::handed_over(&file.file, [(all[0].1.clone(), number(&all[0].1))].into_iter());
    file.fill(&handed).unwrap();
    let mut second = StateWriter::of(file.share().unwrap()).unwrap();
    second.arrange(&all, &["fs".to_owned()], &names, &[], &[]).unwrap();
    let mut known: Vec<_> = second.services().collect();
    known.sort_unstable_by_key(|(name, _)| *name);
    assert_eq!(known, [("app", Condition::Unknown), ("db", Condition::Stopped), ("fs", Condition::Running)]);
    assert_eq!(sessions(&second), [], "a service is no session");
    assert_eq!(file.records().of(&all[0].1).unwrap().state, State::Master);
}

#[test]
//=> a_full_file_system_is_not_fatal
fn a_worker_goes_on_without_room_for_its_states() {
    use nix::fcntl::{FcntlArg, SealFlag, fcntl};
    let file = memfd_create(c"full", MFdFlags::MFD_ALLOW_SEALING).unwrap();
    let mut writer = StateWriter::of(&file).unwrap();
    fcntl(&file, FcntlArg::F_ADD_SEALS(SealFlag::F_SEAL_GROW)).unwrap();
    let all = instances(&[1]);
    assert!(writer.arrange(&all, &[], &[], &[], &[]).is_err());
    writer.entered(all[0].0, State::Master, true);
    writer.hooks_started(all[0].0);
    writer.alive(Instant::from_nanos(9));
}

#[test]
//=> a_truncated_file_or_one_from_another_boot_is_ignored
fn a_file_of_another_boot_or_half_a_file_says_nothing() {
    let all = instances(&[1]);
    let instances = [(number(&all[0].1), master(7))].into_iter().collect();
    let known = Records {
        instances,
        sessions: [(session_number("b"), true)].into_iter().collect(),
        services: [(1, Condition::Broken)].into_iter().collect(),
        left: [(1, 5), (2, 5)].into(),
        leases: [(2, [77, 9]), (1, [78, 0])].into(),
        has_takeover_file: true,
    };
    let text = known.text(1);
    assert_eq!(Records::read(&text, 1), Some(known));
    assert_eq!(Records::read(&text, 2), None, "of another boot or namespace");
    for len in 0..text.len() {
        assert_eq!(Records::read(&text[..len], 1), None, "{len} bytes");
    }
    assert_eq!(Records::read(b"vrrpd", 1), None);
    assert_eq!(Records::read(&[0xff; 64], 1), None);
}

#[test]
//=> leases_survive_a_restart
fn a_successor_finds_the_lease_of_its_predecessor() {
    let file = StateFile::create(None, &Records::default()).unwrap();
    let writer = || StateWriter::of(file.share().unwrap()).unwrap();
    let (all, names) = (instances(&[1, 2]), ["web".to_owned(), "db".to_owned()]);
    let mut first = writer();
    first.arrange(&all, &[], &["fs".to_owned()], &names, &[]).unwrap();
    assert_eq!(first.leases().count(), 0);
    let until = |nanos| Some(Instant::from_nanos(nanos));
    first.lease_told("web", LeaseId(7), until(9));
    first.lease_told("db", LeaseId(8), None);
    first.service_told("fs", Condition::Running);
    first.entered(all[0].0, State::Master, false);
    let mut second = writer();
    second.arrange(&all[..1], &[], &[], &names[..1], &[]).unwrap();
    let known: Vec<_> = second.leases().collect();
    assert_eq!(known, [("web".to_owned(), LeaseId(7), until(9))]);
    assert_eq!(file.records().of(&all[0].1).unwrap().state, State::Master);
}

#[test]
//=> services_left_running_survive_a_restart
fn a_successor_knows_what_could_not_be_stopped() {
    let file = StateFile::create(None, &Records::default()).unwrap();
    let writer = || StateWriter::of(file.share().unwrap()).unwrap();
    let (all, names) = (instances(&[1]), ["web".to_owned()]);
    let left = [("web".to_owned(), 7), ("db".to_owned(), 8), ("web".to_owned(), 9)];
    let mut first = writer();
    first.arrange(&all, &[], &["fs".to_owned()], &names, &left).unwrap();
    first.service_told("fs", Condition::Running);
    first.lease_told("web", LeaseId(7), None);
    assert_eq!(first.left(), left);
    let known = || writer().left_by_predecessor(["web", "mail"].into_iter());
    assert_eq!(known(), [left[0].clone(), left[2].clone()]);
    // After repeated worker crashes the supervisor removes the VIPs.
    file.forget();
    assert_eq!((known().len(), file.records().count(State::Init)), (2, 0));
    // A new daemon starts after all processes of this one were killed.
    file.fill(&file.records().resumed(&[])).unwrap();
    assert_eq!(known().len(), 2);
    let mut second = writer();
    second.arrange(&all, &[], &[], &names, &known()).unwrap();
    assert_eq!(second.leases().count(), 1);
    second.arrange(&all, &[], &[], &names, &[]).unwrap();
    assert_eq!(known(), []);
}

#[test]
//=> the_takeover_file_is_valid_only_after_a_worker_that_writes_it
fn the_takeover_file_counts_only_after_a_worker_that_writes_it() {
    let services = [(session_number("fs"), Condition::Running)].into_iter().collect();
    let released = Records { services, ..Records::default() };
    let file = StateFile::create(None, &released).unwrap();
    let writer = || StateWriter::of(file.share().unwrap()).unwrap();
    assert!(file.records().has_takeovers() && !writer().predecessor_saved_takeovers());
    writer().arrange(&instances(&[1]), &[], &["fs".to_owned()], &["web".to_owned()], &[]).unwrap();
    assert_eq!(file.records().services, released.services);
    file.forget();
    assert!(writer().predecessor_saved_takeovers());
    writer().arrange(&instances(&[1]), &[], &[], &[], &[]).unwrap();
    assert!(!file.records().has_takeovers());
}
