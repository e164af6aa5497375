//! The shared state file, from which a replacement process resumes after one or all of the daemon's processes
//! are killed.
//!
//! A worker writes it through a memory mapping, so it is always current and an update needs no system call.
//! The supervisor reads it to check the worker's heartbeat, and at startup if a previous daemon left one.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::sync::atomic::{AtomicU64, Ordering};

use nix::sys::memfd::{MFdFlags, memfd_create};
use rustc_hash::FxHashMap;
use tracing::warn;
use vrrpd_model::config::InstanceKey;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{InstanceId, SavedLease};
use vrrpd_proto::takeover::lease::LeaseId;
use vrrpd_proto::takeover::services::Condition;
use vrrpd_proto::vrrp::State;
use vrrpd_sys::kernel::HangTimer;
use vrrpd_sys::os::SharedWords;

use super::state_records::{
    COUNT, HEADER_WORDS, HEARTBEAT, HOOKS_WAIT, LEASE, LEASE_UNTIL, LEFT_RUNNING, RECORD_WORDS, SESSION_DOWN,
    SESSION_UNKNOWN, SESSION_UP, TAKEOVER_FILE, condition, condition_word, name_hash, read_whole,
    session_word, word,
};
pub(in crate::daemon) use super::state_records::{MAGIC, Record, Records, build_hash, host_id};
use crate::daemon::process::heartbeat;
use crate::daemon::process::run_files::RunFile;

/// The supervisor's handle to the state file.
#[derive(Debug)]
pub(in crate::daemon) struct StateFile {
    file: File,
    /// The path at which the next daemon finds the state file; `None` for an anonymous file.
    path: Option<RunFile>,
    host_id: u64,
}

impl StateFile {
    /// Creates a state file that contains `records`. If `path` is `None` or cannot be written, the file is
    /// anonymous (a memfd).
    pub(in crate::daemon) fn create(path: Option<RunFile>, records: &Records) -> io::Result<Self> {
        let here = host_id();
        let text = records.to_bytes(here);
        let named = path.and_then(|path| match path.replace(&text) {
            Ok(file) => Some((file, Some(path))),
            Err(error) => {
                warn!("cannot write {path}: states will be lost if all processes are killed: {error}");
                None
            }
        });
        let (file, path) = match named {
            Some(named) => named,
            None => {
                let file = File::from(memfd_create(c"vrrpd states", MFdFlags::MFD_CLOEXEC)?);
                file.write_all_at(&text, 0)?;
                (file, None)
            }
        };
        Ok(Self { file, path, host_id: here })
    }

    /// Duplicates the file descriptor, for passing it to a worker.
    pub(in crate::daemon) fn share(&self) -> io::Result<OwnedFd> {
        Ok(self.file.try_clone()?.into())
    }

    /// Replaces the contents with `records`, for the next worker. No worker may be running.
    pub(in crate::daemon) fn fill(&self, records: &Records) -> io::Result<()> {
        self.file.write_all_at(&records.to_bytes(self.host_id), 0)
    }

    /// Clears the heartbeat before a worker is started.
    pub(in crate::daemon) fn reset_heartbeat(&self) -> io::Result<()> {
        self.file.write_all_at(&[0; 8], HEARTBEAT as u64 * 8)
    }

    /// The time of the worker's last heartbeat; `None` before its first one.
    pub(in crate::daemon) fn last_heartbeat(&self) -> Option<Instant> {
        last_heartbeat(&self.file)
    }

    /// Reads the current records from the file.
    pub(in crate::daemon) fn records(&self) -> Records {
        let text = read_whole(&self.file).ok();
        text.and_then(|text| Records::read(&text, self.host_id)).unwrap_or_default()
    }

    /// Clears the instance states after the VIPs were removed. Keeps the etcd leases and the services that
    /// could not be stopped.
    pub(in crate::daemon) fn clear_instances(&self) {
        if let Err(error) = self.fill(&self.records().resumed(&[])) {
            warn!("cannot write the file of states: {error}");
        }
    }

    /// Returns the path of the file in which the VRRP process saves the state of its `vrrp_takeover` blocks.
    pub(in crate::daemon) fn takeover_file(&self) -> Option<RunFile> {
        self.path.as_ref().map(|path| path.sibling("takeovers"))
    }

    /// Removes the state file and the file with the `vrrp_takeover` state after a clean shutdown.
    pub(in crate::daemon) fn remove(&self) {
        self.path.iter().chain(&self.takeover_file()).for_each(RunFile::remove);
    }
}

/// Returns the last heartbeat time that a worker has written to this state file, or `None` before the first.
pub(in crate::daemon) fn last_heartbeat(file: &File) -> Option<Instant> {
    let mut bytes = [0; 8];
    file.read_exact_at(&mut bytes, HEARTBEAT as u64 * 8).ok()?;
    Some(Instant::from_nanos(u64::from_ne_bytes(bytes))).filter(|sign| *sign != Instant::ZERO)
}

/// A worker's memory mapping of the state file.
#[derive(Debug)]
pub(in crate::daemon) struct StateWriter {
    file: File,
    words: SharedWords,
    instances: FxHashMap<InstanceId, usize>,
    /// Offset of each BFD session's record, by `bfd_instance` name.
    sessions: FxHashMap<String, usize>,
    /// Offset of each service's record, by `vrrp_service` name.
    services: FxHashMap<String, usize>,
    /// Offset of each lease's records, by `vrrp_takeover` name.
    leases: FxHashMap<String, usize>,
    left_running: Vec<(String, u64)>,
    /// The supervisor's timer for detecting that this process hangs.
    hang_timer: Option<HangTimer>,
}

impl StateWriter {
    /// Maps the state file that `descriptor` refers to.
    pub(in crate::daemon) fn map(descriptor: impl AsFd) -> io::Result<Self> {
        let file = File::from(descriptor.as_fd().try_clone_to_owned()?);
        let words = SharedWords::map(&file, HEADER_WORDS)?;
        Ok(Self {
            words,
            file,
            instances: FxHashMap::default(),
            sessions: FxHashMap::default(),
            services: FxHashMap::default(),
            leases: FxHashMap::default(),
            left_running: Vec::new(),
            hang_timer: None,
        })
    }

    /// Makes every heartbeat postpone the supervisor's hang timer.
    pub(in crate::daemon) fn with_hang_timer(self, alarm: HangTimer) -> Self {
        Self { hang_timer: Some(alarm), ..self }
    }

    /// Lays out one record for each instance, BFD session, service and lease, and keeps the values that the
    /// file already has. `left` lists the services that were removed from the configuration but may still
    /// run, each with the name of its `vrrp_takeover` block.
    ///
    /// # Errors
    ///
    /// The file system is full. A replacement process then finds no records.
    pub(in crate::daemon) fn arrange(
        &mut self,
        instances: &[(InstanceId, InstanceKey)],
        sessions: &[String],
        services: &[String],
        leases: &[String],
        left: &[(String, u64)],
    ) -> io::Result<()> {
        let known = Records::read(&read_whole(&self.file)?, host_id()).unwrap_or_default();
        let before = std::mem::take(&mut self.instances);
        self.instances.reserve(instances.len());
        self.sessions.clear();
        self.services.clear();
        self.leases.clear();
        let has_takeovers = !services.is_empty() || !leases.is_empty();
        let count = instances.len() + sessions.len() + services.len() + left.len() + 2 * leases.len();
        let count = count + usize::from(has_takeovers);
        let words = SharedWords::map(&self.file, HEADER_WORDS + count * RECORD_WORDS);
        self.words = words.inspect_err(|_| self.words[COUNT].store(0, Ordering::Release))?;
        for (nth, (id, key)) in instances.iter().enumerate() {
            let place = HEADER_WORDS + nth * RECORD_WORDS;
            self.instances.insert(*id, place);
            if before.get(id) == Some(&place) {
                // An instance never changes its key, and most keep their offset in a reload.
                continue;
            }
            let record = known.instance(key).copied();
            // A reader of the half-written record sees an instance in INIT.
            self.words[place + 2].store(0, Ordering::Release);
            self.words[place].store(build_hash(key), Ordering::Release);
            let last_advert = record.map_or(0, |record| record.last_advert.as_nanos());
            self.words[place + 1].store(last_advert, Ordering::Release);
            self.words[place + 2].store(record.as_ref().map_or(0, word), Ordering::Release);
        }
        for (nth, name) in sessions.iter().enumerate() {
            let place = HEADER_WORDS + (instances.len() + nth) * RECORD_WORDS;
            let up = known.sessions.get(&name_hash(name)).copied();
            self.words[place + 2].store(SESSION_UNKNOWN, Ordering::Release);
            self.words[place].store(name_hash(name), Ordering::Release);
            self.words[place + 2].store(up.map_or(SESSION_UNKNOWN, session_word), Ordering::Release);
            self.sessions.insert(name.clone(), place);
        }
        for (nth, name) in services.iter().enumerate() {
            let place = HEADER_WORDS + (instances.len() + sessions.len() + nth) * RECORD_WORDS;
            let condition = known.services.get(&name_hash(name)).copied().unwrap_or_default();
            self.words[place + 2].store(condition_word(Condition::Unknown), Ordering::Release);
            self.words[place].store(name_hash(name), Ordering::Release);
            self.words[place + 2].store(condition_word(condition), Ordering::Release);
            self.services.insert(name.clone(), place);
        }
        for (nth, (takeover, service)) in left.iter().enumerate() {
            let place =
                HEADER_WORDS + (instances.len() + sessions.len() + services.len() + nth) * RECORD_WORDS;
            for (offset, word) in [name_hash(takeover), *service, LEFT_RUNNING].into_iter().enumerate() {
                self.words[place + offset].store(word, Ordering::Release);
            }
        }
        self.left_running = left.to_vec();
        if has_takeovers {
            let place = HEADER_WORDS + (count - 2 * leases.len() - 1) * RECORD_WORDS;
            for (offset, word) in TAKEOVER_FILE.into_iter().enumerate() {
                self.words[place + offset].store(word, Ordering::Release);
            }
        }
        for (nth, name) in leases.iter().enumerate() {
            let place = HEADER_WORDS + (count - 2 * (leases.len() - nth)) * RECORD_WORDS;
            let key = name_hash(name);
            let left = known.leases.iter().find(|(known, _)| *known == key);
            let [id, until] = left.map(|(_, lease)| *lease).unwrap_or_default();
            for (offset, word) in [key, id, LEASE, key, until, LEASE_UNTIL].into_iter().enumerate() {
                self.words[place + offset].store(word, Ordering::Release);
            }
            self.leases.insert(name.clone(), place);
        }
        self.words[COUNT].store(count as u64, Ordering::Release);
        Ok(())
    }

    /// The BFD sessions whose state is known, and whether each is up.
    pub(in crate::daemon) fn sessions(&self) -> impl Iterator<Item = (&str, bool)> {
        self.sessions.iter().filter_map(|(name, place)| match self.words[place + 2].load(Ordering::Acquire) {
            SESSION_DOWN => Some((name.as_str(), false)),
            SESSION_UP => Some((name.as_str(), true)),
            _ => None,
        })
    }

    /// Records whether a BFD session is up.
    pub(in crate::daemon) fn record_session(&self, name: &str, up: bool) {
        let word = self.sessions.get(name).and_then(|place| self.words.get(place + 2));
        if let Some(word) = word {
            word.store(session_word(up), Ordering::Release);
        }
    }

    /// Returns the recorded state of each `vrrp_service`.
    pub(in crate::daemon) fn services(&self) -> impl Iterator<Item = (&str, Condition)> {
        self.services.iter().filter_map(|(name, place)| {
            Some((name.as_str(), condition(self.words[place + 2].load(Ordering::Acquire))?))
        })
    }

    /// Records the state that a `vrrp_service` is in, or may soon be in.
    pub(in crate::daemon) fn record_service(&self, name: &str, condition: Condition) {
        let word = self.services.get(name).and_then(|place| self.words.get(place + 2));
        if let Some(word) = word {
            word.store(condition_word(condition), Ordering::Release);
        }
    }

    /// Returns the services that were removed from these `vrrp_takeover` blocks and that the previous process
    /// could not stop. Must be called before the first [`Self::arrange`], which drops the records that it is
    /// not given.
    pub(in crate::daemon) fn left_by_predecessor<'a>(
        &self,
        takeovers: impl Iterator<Item = &'a str>,
    ) -> Vec<(String, u64)> {
        let known =
            read_whole(&self.file).ok().and_then(|text| Records::read(&text, host_id())).unwrap_or_default();
        let of = |name: &'a str| {
            let theirs = known.left_running.iter().filter(move |(takeover, _)| *takeover == name_hash(name));
            theirs.map(|(_, service)| (name.to_owned(), *service))
        };
        takeovers.flat_map(of).collect()
    }

    /// Whether the previous VRRP process kept the file with the `vrrp_takeover` state up to date. Valid until
    /// the first [`Self::arrange`].
    pub(in crate::daemon) fn predecessor_saved_takeovers(&self) -> bool {
        let known = read_whole(&self.file).ok().and_then(|text| Records::read(&text, host_id()));
        known.is_some_and(|known| known.has_takeover_file)
    }

    /// Returns the services that were removed from the configuration but may still run, as passed to the last
    /// [`Self::arrange`].
    pub(in crate::daemon) fn left_running(&self) -> &[(String, u64)] {
        &self.left_running
    }

    /// The recorded leases, which may still exist in etcd.
    pub(in crate::daemon) fn leases(&self) -> impl Iterator<Item = SavedLease> {
        self.leases.iter().filter_map(|(name, place)| {
            let [id, until] = [1, 4].map(|offset| self.words[place + offset].load(Ordering::Acquire));
            let until = (until != 0).then(|| Instant::from_nanos(until));
            (id != 0).then(|| (name.clone(), LeaseId(id), until))
        })
    }

    /// Records a lease that may exist in etcd and, if this node holds it, when it expires.
    pub(in crate::daemon) fn record_lease(&self, name: &str, id: LeaseId, until: Option<Instant>) {
        let Some(place) = self.leases.get(name) else { return };
        let [known_id, known_until] = [1, 4].map(|offset| &self.words[place + offset]);
        let until = until.map_or(0, Instant::as_nanos);
        if known_id.load(Ordering::Acquire) != id.0 {
            // A reader of the half-written record sees a lease that is not held.
            known_until.store(0, Ordering::Release);
            known_id.store(id.0, Ordering::Release);
        }
        known_until.store(until, Ordering::Release);
    }

    /// Records the time of an instance's latest advert.
    #[inline]
    pub(in crate::daemon) fn record_advert(&self, id: InstanceId, now: Instant) {
        self.store(id, 1, now.as_nanos());
    }

    /// Records the state of an instance, and whether the notify scripts for that state have yet to start.
    pub(in crate::daemon) fn record_state(&self, id: InstanceId, state: State, hooks_wait: bool) {
        self.store(id, 2, word(&Record { state, last_advert: Instant::ZERO, hooks_wait }));
    }

    /// Records that the notify scripts for an instance's current state have started.
    pub(in crate::daemon) fn record_hooks_started(&self, id: InstanceId) {
        if let Some(word) = self.instances.get(&id).and_then(|place| self.words.get(place + 2)) {
            word.fetch_and(!HOOKS_WAIT, Ordering::Release);
        }
    }

    /// Writes the heartbeat. A time in the future announces a long operation that lasts until then.
    #[inline]
    pub(in crate::daemon) fn heartbeat(&self, now: Instant) {
        self.words[HEARTBEAT].store(now.as_nanos(), Ordering::Release);
        if let Some(alarm) = &self.hang_timer {
            alarm.postpone(now + heartbeat::TIMEOUT);
        }
    }

    #[inline]
    fn store(&self, id: InstanceId, offset: usize, value: u64) {
        let word: Option<&AtomicU64> =
            self.instances.get(&id).and_then(|place| self.words.get(place + offset));
        if let Some(word) = word {
            word.store(value, Ordering::Release);
        }
    }
}
#[cfg(test)]
#[path = "state_file_tests.rs"]
mod tests;
