//! Keeps the history in memory, and saves it in the background.
//!
//! A change is appended to the file at once, so that it survives `kill -9`. The file is rewritten from memory when it has
//! doubled in size, which bounds it. One write runs at a time, on a blocking thread, so a hung disk delays nothing else.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};
use vrrpd_control::{
    History, Identity, InstanceRecord, InstanceTransition, OutageLog, ServerHistory, ServerRecord,
};
use vrrpd_host::resources::blocking;
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::text::visible_path;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::ServerTransition;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::{kernel, os};

use super::expiry;
use super::file::{self, WriteError};
use super::format::{self, Entry};
use crate::daemon::process::wall_clock;

/// Time between two attempts to write a file that cannot be written.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// Time after which an unfinished write becomes a health problem.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the daemon's exit waits for the last write.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);
/// Bytes that may be appended to the file beyond twice its size at the last rewrite.
const SLACK: usize = 64 * 1024;
/// Limit on the changes that wait to be appended. With more, the file is rewritten instead.
const MAX_PENDING: usize = 16 * 1024;
/// To spare flash memory under flapping, at most this many appends are synced in each [`SYNC_PERIOD`]. The kernel writes
/// the others back within about 30 s.
const MAX_SYNCS: u32 = 16;
const SYNC_PERIOD: Duration = Duration::from_secs(600);
/// Limit on the average rate of rewrites, in bytes per second. It matters only if thousands of instances flap.
const REWRITE_RATE: u64 = 128 * 1024;

/// The recent state changes and outages of all instances and virtual servers, including those of earlier runs.
pub(crate) struct HistoryStore {
    shared: Arc<Shared>,
    writer: JoinHandle<()>,
}

/// What the supervisor shares with the task that writes the file.
struct Shared {
    path: PathBuf,
    state: Mutex<State>,
    has_work: Notify,
    is_stopping: Notify,
}

#[derive(Default)]
struct State {
    history: History,
    servers: ServerHistory,
    outages: OutageLog,
    /// Whether the file is written. Nothing can show the history while the control socket is disabled.
    is_enabled: bool,
    /// Whether the file lacks some changes.
    is_dirty: bool,
    /// The changes to append to the file, or `None` if it must be rewritten.
    pending: Option<Vec<Entry>>,
    is_stopping: bool,
    /// When the write in progress began.
    writing_since: Option<Instant>,
    /// Since when and why writes fail.
    failure: Option<(Instant, String)>,
}

impl HistoryStore {
    /// Loads the history file at `path`. After an upgrade, `inherited` are the changes of the current run. Requires a
    /// tokio runtime.
    pub(crate) fn load(
        path: PathBuf,
        inherited: &[InstanceTransition],
        instances: &[Arc<VrrpInstance>],
    ) -> Self {
        let (stored, error) = match file::read(&path) {
            Ok(None) => (Vec::new(), None),
            Ok(Some(content)) => {
                let (stored, damage) = format::decode(&content);
                (stored, damage.map(|damage| damage.to_string()))
            }
            Err(error) => (Vec::new(), Some(error.to_string())),
        };
        if let Some(error) = &error {
            warn!("Cannot read the history file {}: {error}. It will be replaced", visible_path(&path));
        }
        let mut state = State { is_dirty: error.is_some() || !inherited.is_empty(), ..State::default() };
        state.configure_outages(instances);
        let mut changes = Vec::new();
        for entry in stored {
            match entry {
                Entry::Instance(change) => changes.push(change),
                Entry::Server(record) => state.servers.add(record),
                Entry::Outage(record) => drop(state.outages.add(&record)),
            }
        }
        state.outages.start_counting(kernel::unix_time());
        state.history = History::new(&merge(changes, inherited), instances, wall_clock::unix_at_zero());
        let shared = Arc::new(Shared {
            path,
            state: Mutex::new(state),
            has_work: Notify::new(),
            is_stopping: Notify::new(),
        });
        let writer = Writer {
            shared: shared.clone(),
            has_logged: error.is_some(),
            has_written: false,
            file: None,
            syncs: (kernel::now(), 0),
        };
        Self { shared, writer: tokio::spawn(writer.run()) }
    }

    /// Applies a configuration. `is_enabled` is whether the history is saved.
    pub(crate) fn configure(&self, instances: &[Arc<VrrpInstance>], is_enabled: bool) {
        let mut state = self.shared.lock();
        state.history.apply_reload(instances, wall_clock::unix_at_zero());
        state.configure_outages(instances);
        state.is_enabled = is_enabled;
        self.shared.has_work.notify_one();
    }

    pub(crate) fn add(&self, changes: &[InstanceTransition]) {
        let mut state = self.shared.lock();
        state.history.add(changes);
        state.queue(changes.iter().cloned().map(Entry::Instance));
        self.shared.has_work.notify_one();
    }

    pub(crate) fn add_server_changes(&self, changes: &[ServerTransition]) {
        let mut state = self.shared.lock();
        for transition in changes {
            let record = ServerRecord { transition: transition.clone(), earlier_run: None };
            state.servers.add(record.clone());
            state.queue([Entry::Server(record)]);
        }
        self.shared.has_work.notify_one();
    }

    pub(crate) fn add_outages(&self, records: impl Iterator<Item = InstanceRecord>) {
        let mut state = self.shared.lock();
        for record in records {
            // The control process could otherwise make the log grow without a limit.
            let is_accepted = record.record.is_own() || state.outages.is_configured(record.instance);
            if is_accepted && state.outages.add(&record) {
                state.queue([Entry::Outage(record)]);
            }
        }
        self.shared.has_work.notify_one();
    }

    /// Returns a copy of the records of outages, for a new control process.
    pub(crate) fn outages(&self) -> OutageLog {
        self.shared.lock().outages.clone()
    }

    /// Returns a copy of the virtual servers' history, for a new control process.
    pub(crate) fn servers(&self) -> ServerHistory {
        self.shared.lock().servers.clone()
    }

    /// Returns a copy of the history, for a new control process.
    pub(crate) fn snapshot(&self) -> History {
        self.shared.lock().history.clone()
    }

    /// Returns the changes of the current run, for an upgrade. The new binary reads the others from the file.
    pub(crate) fn current_run(&self) -> Vec<InstanceTransition> {
        self.shared.lock().history.changes().filter(|change| change.earlier_run.is_none()).collect()
    }

    /// Returns the health problem if the history cannot be saved.
    pub(crate) fn problem(&self) -> Option<Problem> {
        let state = self.shared.lock();
        let is_hung = |since: &Instant| kernel::now().since(*since) > WRITE_TIMEOUT;
        let hung =
            state.writing_since.filter(is_hung).map(|since| (since, "the disk does not respond".to_owned()));
        let (since, why) = state.failure.clone().or(hung).filter(|_| state.is_enabled)?;
        let path = self.shared.path.display();
        let cause = format_args!("Cannot write the history file {path}: {why}");
        Some(Problem::new(Code::HistoryUnavailable, ObjectKind::File, &path, since, cause))
    }

    /// Records the daemon's stop `at` that time, and waits briefly until the file is complete.
    pub(crate) async fn stop(&mut self, at: Instant) {
        let stops = self.shared.lock().history.stops(at);
        self.shared.lock().is_stopping = true;
        self.add(&stops);
        self.shared.is_stopping.notify_one();
        drop(timeout(STOP_TIMEOUT, &mut self.writer).await);
    }
}

impl Drop for HistoryStore {
    fn drop(&mut self) {
        self.writer.abort();
    }
}

impl State {
    fn configure_outages(&mut self, instances: &[Arc<VrrpInstance>]) {
        self.outages.configure(Identity::of_all(instances));
    }

    /// Queues entries for the file.
    fn queue(&mut self, entries: impl IntoIterator<Item = Entry>) {
        for entry in entries {
            self.is_dirty = true;
            self.pending.take_if(|pending| pending.len() >= MAX_PENDING);
            if let Some(pending) = &mut self.pending {
                pending.push(entry);
            }
        }
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Appends the changes that an upgrade has handed over to those of the file, which contains most of them already.
fn merge(mut stored: Vec<InstanceTransition>, inherited: &[InstanceTransition]) -> Vec<InstanceTransition> {
    let mut inherited = inherited.to_vec();
    // Earlier versions hand over no identities, and a reload may have renamed an instance since it was saved.
    let by_name: HashMap<_, usize> =
        inherited.iter().map(|one| (one.at, one.name.clone())).zip(0..).collect();
    let by_identity: HashMap<_, usize> =
        inherited.iter().map(|one| (one.at, one.identity)).zip(0..).collect();
    stored.retain(|change| {
        let position =
            by_name.get(&(change.at, change.name.clone())).or(by_identity.get(&(change.at, change.identity)));
        let Some(same) = position.and_then(|index| inherited.get_mut(*index)) else { return true };
        // A version without causes, or without their full form, may have run in between.
        same.cause = change.cause.clone().or(same.cause.take());
        false
    });
    stored.extend(inherited);
    stored
}

/// The task that writes the history file.
struct Writer {
    shared: Arc<Shared>,
    /// Whether an error has been logged since the last successful write.
    has_logged: bool,
    /// Whether any write of this process has succeeded.
    has_written: bool,
    /// The file as this process has last written it.
    file: Option<Written>,
    /// The start of the current [`SYNC_PERIOD`], and the number of syncs in it.
    syncs: (Instant, u32),
}

#[derive(Clone, Copy)]
struct Written {
    length: usize,
    /// The length at which the file is rewritten.
    limit: usize,
}

impl Writer {
    async fn run(mut self) {
        loop {
            let (has_work, is_stopping) = {
                let state = self.shared.lock();
                (state.is_dirty && state.is_enabled, state.is_stopping)
            };
            let pause = if has_work { self.write().await } else { Duration::ZERO };
            if is_stopping {
                return;
            } else if !has_work {
                self.wait_for_work().await;
            } else if !pause.is_zero() {
                tokio::select! {
                    () = sleep(pause) => {}
                    () = self.shared.is_stopping.notified() => {}
                }
            }
        }
    }

    /// Waits for a change, or until the file must be rewritten so that it does not expire.
    async fn wait_for_work(&self) {
        let is_idle = timeout(expiry::REFRESH_INTERVAL, self.shared.has_work.notified()).await.is_err();
        if is_idle && expiry::can_expire(&self.shared.path) {
            let mut state = self.shared.lock();
            state.is_dirty = true;
            state.pending = None;
        }
    }

    /// Brings the file up to date, and returns how long to wait before the next write.
    async fn write(&mut self) -> Duration {
        let (history, servers, outages, pending) = {
            let mut state = self.shared.lock();
            state.is_dirty = false;
            state.writing_since = Some(kernel::now());
            (
                state.history.clone(),
                state.servers.clone(),
                state.outages.clone(),
                state.pending.replace(Vec::new()),
            )
        };
        let before = self.file.take();
        let append = before.filter(|file| file.length < file.limit).zip(pending);
        let is_compaction = before.is_some() && append.is_none();
        let (shared, sync) = (self.shared.clone(), self.may_sync());
        let result = blocking::run(move || {
            let servers = servers.iter().cloned().map(Entry::Server);
            let changes = history.changes().map(Entry::Instance).chain(servers);
            save(&shared.path, outages.records().map(Entry::Outage).chain(changes), append, sync)
        })
        .await;
        self.shared.lock().writing_since = None;
        match result {
            Ok(file) => {
                self.record_success(file);
                let is_large = is_compaction && file.length > SLACK;
                Duration::from_secs(if is_large { file.length as u64 / REWRITE_RATE } else { 0 })
            }
            Err(error) => {
                self.record_failure(&error);
                RETRY_INTERVAL
            }
        }
    }

    fn may_sync(&mut self) -> bool {
        let now = kernel::now();
        if now.since(self.syncs.0) > SYNC_PERIOD {
            self.syncs = (now, 0);
        }
        self.syncs.1 = self.syncs.1.saturating_add(1);
        self.syncs.1 <= MAX_SYNCS || self.shared.lock().is_stopping
    }

    fn record_success(&mut self, file: Written) {
        self.file = Some(file);
        self.has_logged = false;
        self.has_written = true;
        if self.shared.lock().failure.take().is_some() {
            info!("State changes are being saved again");
        }
    }

    fn record_failure(&mut self, error: &WriteError) {
        let is_supported = match error {
            WriteError::NoDirectory(_) => false,
            // A file system that is read-only by design, unlike one that was remounted after an error.
            WriteError::Io(error) => self.has_written || error.kind() != io::ErrorKind::ReadOnlyFilesystem,
        };
        if !std::mem::replace(&mut self.has_logged, true) {
            let path = visible_path(&self.shared.path);
            let message = format!(
                "Cannot write the history file {path}: {error}. A restart will lose the state changes"
            );
            if is_supported { warn!("{message}") } else { info!("{message}") }
        }
        let mut state = self.shared.lock();
        let since = state.failure.take().map_or_else(kernel::now, |(since, _)| since);
        state.failure = is_supported.then(|| (since, error.to_string()));
        state.is_dirty |= is_supported;
        state.pending = None;
    }
}

/// Appends changes to the file if possible, and otherwise replaces it with `all` entries. Blocks.
fn save(
    path: &Path,
    all: impl Iterator<Item = Entry> + Clone,
    append: Option<(Written, Vec<Entry>)>,
    sync: bool,
) -> Result<Written, WriteError> {
    let unix_at_zero = wall_clock::unix_at_zero();
    let appended = append.and_then(|(before, changes)| {
        let lines = format::encode(changes.iter().cloned(), unix_at_zero);
        let length = file::append(path, before.length, lines, sync).ok()?;
        Some(Written { length, ..before })
    });
    let written = match appended {
        Some(written) => written,
        None => {
            let length = file::replace(path, format::encode(all, unix_at_zero))?;
            expiry::remove_expired(path);
            Written { length, limit: 2 * length + SLACK }
        }
    };
    if written.length > SLACK {
        os::trim_heap();
    }
    Ok(written)
}

#[cfg(test)]
mod tests;
