//! Tests of saving and loading the history, with real files.

use std::fs;

use vrrpd_control::Identity;
use vrrpd_model::text::{Redacted, Secret};
use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};
use vrrpd_proto::balancer::{Cause, ServerState};
use vrrpd_proto::vrrp::{self, Reason};

use super::*;

fn instances() -> [Arc<VrrpInstance>; 1] {
    let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
    [Arc::new(VrrpInstance::with_defaults("web", Vrid::new(1).unwrap(), interval))]
}

fn change(at: u64) -> InstanceTransition {
    let state = if at.is_multiple_of(2) { vrrp::State::Backup } else { vrrp::State::Fault };
    InstanceTransition {
        identity: Identity::of_all(&instances()).pop(),
        cause: Some(format!("cause {at:500}").into()),
        ..InstanceTransition::new("web".into(), Instant::from_nanos(at), state, Reason::Fault)
    }
}

fn open(path: &Path, inherited: &[InstanceTransition]) -> HistoryStore {
    let store = HistoryStore::load(path.to_owned(), inherited, &instances());
    store.configure(&instances(), true);
    store
}

async fn until(what: &str, is_reached: impl Fn() -> bool) {
    let reached = async {
        while !is_reached() {
            sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(Duration::from_secs(60), reached).await.expect(what);
}

async fn saved(store: &HistoryStore) {
    let is_saved = || {
        let state = store.shared.lock();
        !state.is_dirty && state.writing_since.is_none()
    };
    until("the file is written", is_saved).await;
}

/// Returns the time of each change, and whether it is from an earlier run.
fn times(store: &HistoryStore) -> Vec<(u64, bool)> {
    store.snapshot().changes().map(|change| (change.at.as_nanos(), change.earlier_run.is_some())).collect()
}

#[tokio::test]
async fn changes_survive_a_crash_and_an_upgrade_without_duplicates() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("state/history");
    let crashing = open(&path, &[]);
    for at in [1, 2] {
        crashing.add(&[change(at)]);
        saved(&crashing).await;
    }
    drop(crashing);
    let restarted = open(&path, &[]);
    restarted.add(&[change(3)]);
    saved(&restarted).await;
    assert_eq!(restarted.current_run(), [change(3)]);
    drop(restarted);

    let mut upgraded =
        open(&path, &[InstanceTransition { cause: None, identity: None, ..change(3) }, change(4)]);
    assert_eq!(times(&upgraded), [(1, true), (2, true), (3, false), (4, false)]);
    assert_eq!(upgraded.current_run(), [change(3), change(4)]);
    upgraded.stop(kernel::now()).await;
    saved(&upgraded).await;
    let reasons: Vec<_> = open(&path, &[]).snapshot().changes().map(|change| change.reason.code()).collect();
    assert_eq!(reasons, ["fault", "fault", "fault", "fault", "stop"]);
}

#[tokio::test]
async fn the_file_stays_bounded_under_flapping() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("history");
    let store = open(&path, &[]);
    for first in (0..1500).step_by(50) {
        store.add(&(first..first + 50).map(change).collect::<Vec<_>>());
        saved(&store).await;
        assert!(fs::metadata(&path).unwrap().len() < 6 * SLACK as u64);
    }
    assert_eq!(times(&open(&path, &[])).last(), Some(&(1499, true)));
}

#[tokio::test]
async fn a_failing_write_is_a_problem_until_a_retry_succeeds() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("history");
    let store = open(&path, &[]);
    store.add(&[change(1)]);
    saved(&store).await;
    assert_eq!(store.problem(), None);

    fs::remove_file(&path).unwrap();
    fs::create_dir(&path).unwrap();
    store.add(&[change(2)]);
    until("the problem appears", || store.problem().is_some()).await;
    let problem = store.problem().unwrap();
    assert_eq!((problem.code(), Path::new(&problem.object().name)), (Code::HistoryUnavailable, &*path));

    fs::remove_dir(&path).unwrap();
    until("the problem ends", || store.problem().is_none()).await;
    assert_eq!(times(&open(&path, &[])), [(1, true), (2, true)]);
}

#[tokio::test]
async fn changes_of_real_servers_survive_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("history");
    let transition = ServerTransition {
        at: Instant::from_nanos(1),
        server: "10.0.0.100:80/tcp".to_owned(),
        real: Some("10.0.0.5:80".to_owned()),
        from: ServerState::Up,
        to: ServerState::Down,
        cause: Cause::Check,
        detail: Redacted::with_detail("MISC_CHECK: exited with status 1", &Secret::new("no route").into()),
    };
    let store = open(&path, &[]);
    store.add_server_changes(std::slice::from_ref(&transition));
    saved(&store).await;
    let servers = open(&path, &[]).servers();
    let loaded: Vec<_> =
        servers.iter().map(|record| (&record.transition, record.earlier_run.is_some())).collect();
    assert_eq!(loaded, [(&transition, true)]);
}

#[tokio::test]
async fn a_read_only_file_system_is_a_problem_only_if_it_was_writable() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(&directory.path().join("history"), &[]);
    for has_written in [false, true] {
        let shared = store.shared.clone();
        let mut writer =
            Writer { shared, has_logged: false, has_written, file: None, syncs: (Instant::ZERO, 0) };
        writer.record_failure(&WriteError::Io(io::ErrorKind::ReadOnlyFilesystem.into()));
        assert_eq!(store.problem().is_some(), has_written);
    }
}
