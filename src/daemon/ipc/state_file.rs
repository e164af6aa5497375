//! The shared state file, from which a replacement process resumes after one or all of the daemon's processes
//! are killed.
//!
//! A worker writes it through a memory mapping, so it is always current and an update needs no system call.
//! The supervisor reads it to check the worker's heartbeat, and at startup if a previous daemon left one.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::sync::atomic::Ordering;

use nix::sys::memfd::{MFdFlags, memfd_create};
use rustc_hash::FxHashMap;
use tracing::warn;
use vrrpd_model::config::InstanceKey;
use vrrpd_model::units::Instant;
use vrrpd_proto::drain::DrainProgress;
use vrrpd_proto::engine::{InstanceId, SavedLease, ScriptId};
use vrrpd_proto::takeover::lease::LeaseId;
use vrrpd_proto::takeover::services::Condition;
use vrrpd_proto::track::{ProbeKey, SavedCheck};
use vrrpd_proto::vrrp::State;
use vrrpd_sys::kernel::HangTimer;
use vrrpd_sys::os::SharedWords;

use super::host_id::host_id;
use super::state_records::{
    AH_SEQUENCE, CHECK_UNKNOWN, COUNT, DELAYED_DRAIN_SCRIPT, DRAIN, GROUP, HEADER_WORDS, HEARTBEAT, LEASE,
    LEASE_UNTIL, LEFT_RUNNING, MAX_SCRIPTS, NOTIFY_PENDING, NOTIFY_SCRIPT, RECORD_WORDS, SESSION_DOWN,
    SESSION_UNKNOWN, SESSION_UP, SavedScript, TAKEOVER_FILE, check_word, condition, condition_word,
    drain_word, name_hash, read_whole, session_word, state_word,
};
pub(crate) use super::state_records::{MAGIC, Records, StateRecord, build_hash};
use crate::daemon::process::heartbeat;
use crate::daemon::process::run_files::RunFile;

/// The supervisor's handle to the state file.
#[derive(Debug)]
pub(crate) struct StateFile {
    file: File,
    /// The path at which the next daemon finds the state file; `None` for an anonymous file.
    path: Option<RunFile>,
    host_id: u64,
}

impl StateFile {
    /// Creates a state file that contains `records`. If `path` is `None` or cannot be written, the file is
    /// anonymous (a memfd).
    pub(crate) fn create(path: Option<RunFile>, records: &Records) -> io::Result<Self> {
        let host_id = host_id();
        let bytes = records.to_bytes(host_id);
        if let Some(path) = path {
            match path.replace(&bytes) {
                Ok(file) => return Ok(Self { file, path: Some(path), host_id }),
                Err(error) => {
                    warn!(
                        "cannot write the state file {path}, which a new daemon needs to resume after a crash: {error}"
                    )
                }
            }
        }
        let file = File::from(memfd_create(c"vrrpd states", MFdFlags::MFD_CLOEXEC)?);
        file.write_all_at(&bytes, 0)?;
        Ok(Self { file, path: None, host_id })
    }

    /// Duplicates the state file's descriptor, for passing it to a worker.
    pub(crate) fn share(&self) -> io::Result<OwnedFd> {
        Ok(self.file.try_clone()?.into())
    }

    /// Replaces the contents of the state file with `records`, for the next VRRP process. None may be
    /// running.
    pub(crate) fn fill(&self, records: &Records) -> io::Result<()> {
        self.file.write_all_at(&records.to_bytes(self.host_id), 0)
    }

    /// Clears the heartbeat before a worker is started.
    pub(crate) fn reset_heartbeat(&self) -> io::Result<()> {
        self.file.write_all_at(&[0; 8], HEARTBEAT as u64 * 8)
    }

    /// The time of the worker's last heartbeat; `None` before its first one.
    pub(crate) fn last_heartbeat(&self) -> Option<Instant> {
        last_heartbeat(&self.file)
    }

    /// Reads the current records from the state file.
    pub(crate) fn records(&self) -> Records {
        read_records(&self.file, self.host_id).unwrap_or_default()
    }

    /// Clears the instance states after the VIPs were removed. Keeps the etcd leases and the services that
    /// could not be stopped.
    pub(crate) fn clear_instances(&self) {
        if let Err(error) = self.fill(&self.records().resumed(&[])) {
            warn!("cannot write the state file: {error}");
        }
    }

    /// Returns the path of the file in which the VRRP process saves the state of its `vrrp_takeover` blocks.
    pub(crate) fn takeover_file(&self) -> Option<RunFile> {
        self.path.as_ref().map(|path| path.sibling("takeovers"))
    }

    /// Removes the state file and the file with the `vrrp_takeover` state after a clean shutdown.
    pub(crate) fn remove(&self) {
        self.path.iter().chain(&self.takeover_file()).for_each(RunFile::remove);
    }
}

/// Reads the records of a state file. A truncated file, or one with another host ID, has none.
fn read_records(file: &File, host_id: u64) -> io::Result<Records> {
    Ok(Records::read(&read_whole(file)?, host_id).unwrap_or_default())
}

/// Returns the last heartbeat time that a worker has written to this state file, or `None` before the first.
pub(crate) fn last_heartbeat(file: &File) -> Option<Instant> {
    let mut bytes = [0; 8];
    file.read_exact_at(&mut bytes, HEARTBEAT as u64 * 8).ok()?;
    Some(Instant::from_nanos(u64::from_ne_bytes(bytes))).filter(|time| *time != Instant::ZERO)
}

/// The objects for which the state file has records.
#[derive(Clone, Copy, Default)]
pub(crate) struct Layout<'a> {
    pub(crate) instances: &'a [(InstanceId, InstanceKey)],
    pub(crate) groups: &'a [(InstanceId, &'a str)],
    /// The instances and sync groups that have notify scripts.
    pub(crate) scripts: &'a [InstanceId],
    /// The instances with `auth_type AH`.
    pub(crate) with_ah: &'a [InstanceId],
    /// The instances with `drain_connections`, each with the progress of its current drain.
    pub(crate) drains: &'a [(InstanceId, Option<DrainProgress>)],
    pub(crate) sessions: &'a [String],
    pub(crate) services: &'a [String],
    /// The names of the `vrrp_takeover` blocks with a lease.
    pub(crate) leases: &'a [String],
    /// The services that were removed from the configuration but may still run, each with the name of its
    /// `vrrp_takeover` block.
    pub(crate) left: &'a [(String, u64)],
    /// The checks with probes, each with its current state.
    pub(crate) checks: &'a [(ScriptId, ProbeKey, Option<SavedCheck>)],
}

/// A worker's memory mapping of the state file.
#[derive(Debug)]
pub(crate) struct StateWriter {
    file: File,
    words: SharedWords,
    instances: FxHashMap<InstanceId, usize>,
    groups: FxHashMap<InstanceId, usize>,
    /// Offset of the notify script records of each instance and sync group. Its [`DELAYED_DRAIN_SCRIPT`] follows them.
    scripts: FxHashMap<InstanceId, usize>,
    /// Offset of the AH sequence number record of each instance that has one.
    ah_sequences: FxHashMap<InstanceId, usize>,
    /// Offset of the drain record of each instance that has one.
    drains: FxHashMap<InstanceId, usize>,
    /// Offset of each BFD session's record, by `bfd_instance` name.
    sessions: FxHashMap<String, usize>,
    /// Offset of the record of each check with probes.
    checks: FxHashMap<ScriptId, usize>,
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
    pub(crate) fn map(descriptor: impl AsFd) -> io::Result<Self> {
        let file = File::from(descriptor.as_fd().try_clone_to_owned()?);
        let words = SharedWords::map(&file, HEADER_WORDS)?;
        Ok(Self {
            words,
            file,
            instances: FxHashMap::default(),
            groups: FxHashMap::default(),
            scripts: FxHashMap::default(),
            ah_sequences: FxHashMap::default(),
            drains: FxHashMap::default(),
            sessions: FxHashMap::default(),
            checks: FxHashMap::default(),
            services: FxHashMap::default(),
            leases: FxHashMap::default(),
            left_running: Vec::new(),
            hang_timer: None,
        })
    }

    /// Makes every heartbeat of this worker restart `timer`, with which the supervisor detects a hung worker.
    pub(crate) fn with_hang_timer(self, timer: HangTimer) -> Self {
        Self { hang_timer: Some(timer), ..self }
    }

    /// Lays out the state file, and keeps the values that it already has.
    ///
    /// # Errors
    ///
    /// The file system is full. A replacement process then finds no records.
    pub(crate) fn arrange(&mut self, layout: Layout<'_>) -> io::Result<()> {
        let Layout { instances, groups, scripts, with_ah, drains, sessions, services, leases, left, checks } =
            layout;
        let previous = read_records(&self.file, host_id())?;
        let before = std::mem::take(&mut self.instances);
        self.instances.reserve(instances.len());
        self.groups.clear();
        // The scripts follow the ID, which outlasts a change of the key or name.
        let old_keys: FxHashMap<_, _> = self
            .scripts
            .drain()
            .map(|(id, offset)| (id, self.words[offset].load(Ordering::Acquire)))
            .collect();
        self.ah_sequences.clear();
        self.drains.clear();
        self.sessions.clear();
        self.checks.clear();
        self.services.clear();
        self.leases.clear();
        let has_takeovers = !services.is_empty() || !leases.is_empty();
        let count = instances.len() + sessions.len() + services.len() + left.len() + 2 * leases.len();
        let count = count
            + groups.len()
            + (MAX_SCRIPTS + 1) * scripts.len()
            + with_ah.len()
            + drains.len()
            + checks.len()
            + usize::from(has_takeovers);
        let words = SharedWords::map(&self.file, HEADER_WORDS + count * RECORD_WORDS);
        self.words = words.inspect_err(|_| self.words[COUNT].store(0, Ordering::Release))?;
        let mut offset = HEADER_WORDS;
        for (id, key) in instances {
            self.instances.insert(*id, offset);
            // Most instances keep their key and their offset in a reload.
            let key = build_hash(key);
            if before.get(id) != Some(&offset) || self.words[offset].load(Ordering::Acquire) != key {
                let record = previous.instances.get(&key);
                let last_advert = record.map_or(0, |record| record.last_advert.as_nanos());
                // A reader of the half-written record sees an instance in INIT.
                self.write(offset + 2, &[0]);
                self.write(offset, &[key, last_advert, record.map_or(0, state_word)]);
            }
            offset += RECORD_WORDS;
        }
        for (id, name) in groups {
            let key = name_hash(name);
            self.groups.insert(*id, offset);
            self.write(offset + 2, &[GROUP]);
            offset = self.write(offset, &[key, 0, GROUP + previous.groups.get(&key).map_or(0, state_word)]);
        }
        for name in sessions {
            let up = previous.sessions.get(&name_hash(name)).copied();
            self.sessions.insert(name.clone(), offset);
            self.write(offset + 2, &[SESSION_UNKNOWN]);
            offset = self.write(offset, &[name_hash(name), 0, up.map_or(SESSION_UNKNOWN, session_word)]);
        }
        for name in services {
            let condition = previous.services.get(&name_hash(name)).copied().unwrap_or_default();
            self.services.insert(name.clone(), offset);
            self.write(offset + 2, &[condition_word(Condition::Unknown)]);
            offset = self.write(offset, &[name_hash(name), 0, condition_word(condition)]);
        }
        for (takeover, service) in left {
            offset = self.write(offset, &[name_hash(takeover), *service, LEFT_RUNNING]);
        }
        self.left_running = left.to_vec();
        if has_takeovers {
            offset = self.write(offset, &TAKEOVER_FILE);
        }
        for name in leases {
            let key = name_hash(name);
            let [id, until] =
                previous.leases.iter().find(|lease| lease.0 == key).map_or([0, 0], |lease| lease.1);
            self.leases.insert(name.clone(), offset);
            offset = self.write(offset, &[key, id, LEASE, key, until, LEASE_UNTIL]);
        }
        for (id, key, state) in checks {
            self.checks.insert(*id, offset);
            self.write(offset + 2, &[CHECK_UNKNOWN]);
            self.write(offset, &[key.0]);
            offset += RECORD_WORDS;
            if let Some(state) = state {
                self.record_check(*id, state);
            }
        }
        for id in scripts {
            let key = self.key_of(*id);
            let old_key = old_keys.get(id).unwrap_or(&key);
            let saved = previous.scripts.get(old_key);
            self.scripts.insert(*id, offset);
            offset = self.write_scripts(offset, key, saved.map_or(&[], Vec::as_slice));

            let is_delayed = previous.delayed_drain_scripts.contains(old_key);
            self.write(offset + 2, &[DELAYED_DRAIN_SCRIPT]);
            offset = self.write(offset, &[key, is_delayed.into(), DELAYED_DRAIN_SCRIPT]);
        }
        for id in with_ah {
            let key = self.key_of(*id);
            let sequence = previous.ah_sequences.get(&key).copied().unwrap_or(0);
            self.ah_sequences.insert(*id, offset);
            self.write(offset + 2, &[AH_SEQUENCE]);
            offset = self.write(offset, &[key, sequence.into(), AH_SEQUENCE]);
        }
        for (id, progress) in drains {
            self.drains.insert(*id, offset);
            self.write(offset + 2, &[DRAIN]);
            offset = self.write(offset, &[self.key_of(*id), drain_word(*progress), DRAIN]);
        }
        self.write(COUNT, &[count as u64]);
        Ok(())
    }

    /// Returns the hash by which the records identify an instance or sync group.
    fn key_of(&self, id: InstanceId) -> u64 {
        self.offset_of(id).map_or(0, |offset| self.words[offset].load(Ordering::Acquire))
    }

    /// Stores `values` in the mapped state file in order, starting at word `offset`. Returns the offset after them.
    fn write(&self, offset: usize, values: &[u64]) -> usize {
        for (word, value) in self.words[offset..].iter().zip(values) {
            word.store(*value, Ordering::Release);
        }
        offset + values.len()
    }

    /// Returns the BFD sessions whose state has been recorded, and whether each is up.
    pub(crate) fn sessions(&self) -> impl Iterator<Item = (&str, bool)> {
        self.sessions.iter().filter_map(|(name, offset)| {
            match self.words[offset + 2].load(Ordering::Acquire) {
                SESSION_DOWN => Some((name.as_str(), false)),
                SESSION_UP => Some((name.as_str(), true)),
                _ => None,
            }
        })
    }

    /// Records whether a BFD session is up.
    pub(crate) fn record_session(&self, name: &str, up: bool) {
        self.store(self.sessions.get(name), 2, session_word(up));
    }

    /// Reads the state file. Until [`Self::arrange`] rewrites it, that is what the previous VRRP process saved.
    pub(crate) fn records(&self) -> Records {
        read_records(&self.file, host_id()).unwrap_or_default()
    }

    /// Records the state of a check with probes.
    pub(crate) fn record_check(&self, id: ScriptId, state: &SavedCheck) {
        self.store(self.checks.get(&id), 1, state.since.as_nanos());
        self.store(self.checks.get(&id), 2, check_word(state));
    }

    /// Returns the recorded state of each `vrrp_service`.
    pub(crate) fn services(&self) -> impl Iterator<Item = (&str, Condition)> {
        self.services.iter().filter_map(|(name, offset)| {
            Some((name.as_str(), condition(self.words[offset + 2].load(Ordering::Acquire))?))
        })
    }

    /// Records the state that a `vrrp_service` is in, or may soon be in.
    pub(crate) fn record_service(&self, name: &str, condition: Condition) {
        self.store(self.services.get(name), 2, condition_word(condition));
    }

    /// Returns the services that a reload removed from these `vrrp_takeover` blocks but the previous VRRP process could
    /// not stop. Must be called before [`Self::arrange`] rewrites the state file and drops their records.
    pub(crate) fn left_by_predecessor<'a>(
        &self,
        takeovers: impl Iterator<Item = &'a str>,
    ) -> Vec<(String, u64)> {
        let previous = self.records();
        let left_in = |name: &'a str| {
            let services_left =
                previous.left_running.iter().filter(move |(takeover, _)| *takeover == name_hash(name));
            services_left.map(|(_, service)| (name.to_owned(), *service))
        };
        takeovers.flat_map(left_in).collect()
    }

    /// Whether the previous VRRP process saved an up-to-date `vrrp_takeover` state. Must be called before
    /// [`Self::arrange`] rewrites the state file.
    pub(crate) fn predecessor_saved_takeovers(&self) -> bool {
        self.records().has_takeover_file
    }

    /// Returns the services that were removed from the configuration but may still run, as passed to the last
    /// [`Self::arrange`].
    pub(crate) fn left_running(&self) -> &[(String, u64)] {
        &self.left_running
    }

    /// Returns the leases in the state file, which may still exist in etcd.
    pub(crate) fn leases(&self) -> impl Iterator<Item = SavedLease> {
        self.leases.iter().filter_map(|(name, offset)| {
            let [id, until] = [1, 4].map(|index| self.words[offset + index].load(Ordering::Acquire));
            let until = (until != 0).then(|| Instant::from_nanos(until));
            (id != 0).then(|| SavedLease { takeover: name.clone(), id: LeaseId(id), until })
        })
    }

    /// Records a lease that may exist in etcd and, if this node holds it, when it expires.
    pub(crate) fn record_lease(&self, name: &str, id: LeaseId, until: Option<Instant>) {
        let Some(offset) = self.leases.get(name) else { return };
        if self.words[offset + 1].load(Ordering::Acquire) != id.0 {
            // A reader of the half-written record sees a lease that is not held.
            self.write(offset + 4, &[0]);
            self.write(offset + 1, &[id.0]);
        }
        self.write(offset + 4, &[until.map_or(0, Instant::as_nanos)]);
    }

    /// Records the time of an instance's latest advert.
    #[inline]
    pub(crate) fn record_advert(&self, id: InstanceId, now: Instant) {
        self.store(self.instances.get(&id), 1, now.as_nanos());
    }

    /// Records the AH sequence number of an instance's latest advert.
    pub(crate) fn record_ah_sequence(&self, id: InstanceId, sequence: u32) {
        self.store(self.ah_sequences.get(&id), 1, sequence.into());
    }

    /// Records the state of an instance or sync group, and whether the notify scripts for that state have yet to start.
    pub(crate) fn record_state(&self, id: InstanceId, state: State, notify_pending: bool) {
        let word = state_word(&StateRecord::new(state, notify_pending));
        self.store(self.instances.get(&id), 2, word);
        self.store(self.groups.get(&id), 2, GROUP + word);
    }

    /// Records that the notify scripts for the current state of an instance or sync group have started.
    pub(crate) fn record_notify_started(&self, id: InstanceId) {
        if let Some(word) = self.offset_of(id).and_then(|offset| self.words.get(offset + 2)) {
            word.fetch_and(!NOTIFY_PENDING, Ordering::Release);
        }
    }

    /// Records the running notify scripts of an instance or sync group, which are given oldest first.
    pub(crate) fn record_scripts(&self, id: InstanceId, scripts: &[SavedScript]) {
        if let Some(&offset) = self.scripts.get(&id) {
            self.write_scripts(offset, self.words[offset].load(Ordering::Acquire), scripts);
        }
    }

    /// Fills [`MAX_SCRIPTS`] records with the latest of `scripts`. Returns the offset after them.
    fn write_scripts(&self, mut offset: usize, key: u64, scripts: &[SavedScript]) -> usize {
        let latest = &scripts[scripts.len().saturating_sub(MAX_SCRIPTS)..];
        for index in 0..MAX_SCRIPTS {
            let record = latest.get(index).map_or([key, 0, NOTIFY_SCRIPT], |script| script.to_record(key));
            // The type comes first, so that a half-written record is not read as another kind.
            self.write(offset + 2, &record[2..]);
            offset = self.write(offset, &record);
        }
        offset
    }

    /// Returns the notify scripts in `records`, each with its instance or sync group. They may have exited.
    pub(crate) fn scripts(&self, records: &Records) -> Vec<(InstanceId, SavedScript)> {
        let mut scripts = Vec::new();
        for (id, offset) in &self.scripts {
            let key = self.words[*offset].load(Ordering::Acquire);
            for script in records.scripts.get(&key).into_iter().flatten() {
                scripts.push((*id, *script));
            }
        }
        scripts
    }

    /// Records the progress of an instance's drain, or that it has none.
    pub(crate) fn record_drain(&self, id: InstanceId, progress: Option<DrainProgress>) {
        self.store(self.drains.get(&id), 1, drain_word(progress));
    }

    /// Records whether the `notify_drain` of an instance or sync group waits for a client probe.
    pub(crate) fn record_delayed_drain_script(&self, id: InstanceId, is_delayed: bool) {
        self.store(self.scripts.get(&id), MAX_SCRIPTS * RECORD_WORDS + 1, is_delayed.into());
    }

    /// Returns the instances and sync groups whose `notify_drain` is recorded as waiting for a client probe, and clears
    /// those records. A drain that continues is recorded again.
    pub(crate) fn take_delayed_drain_scripts(&self) -> Vec<InstanceId> {
        let keys = self.records().delayed_drain_scripts;
        let ids: Vec<_> =
            self.scripts.keys().copied().filter(|id| keys.contains(&self.key_of(*id))).collect();
        for id in &ids {
            self.record_delayed_drain_script(*id, false);
        }
        ids
    }

    /// Whether the state file has a record for this instance or sync group.
    pub(crate) fn has_record(&self, id: InstanceId) -> bool {
        self.offset_of(id).is_some()
    }

    /// Returns the offset of the record of an instance or sync group.
    fn offset_of(&self, id: InstanceId) -> Option<usize> {
        self.instances.get(&id).or_else(|| self.groups.get(&id)).copied()
    }

    /// Writes the current time to shared memory as this worker's heartbeat. Passing a future time suspends
    /// the supervisor's hang detection until then.
    #[inline]
    pub(crate) fn heartbeat(&self, now: Instant) {
        self.words[HEARTBEAT].store(now.as_nanos(), Ordering::Release);
        if let Some(timer) = &self.hang_timer {
            timer.postpone(now + heartbeat::TIMEOUT);
        }
    }

    /// Stores `value` in word `index` of the state file record at offset `record`, if that record exists.
    #[inline]
    fn store(&self, record: Option<&usize>, index: usize, value: u64) {
        if let Some(word) = record.and_then(|offset| self.words.get(offset + index)) {
            word.store(value, Ordering::Release);
        }
    }
}
#[cfg(test)]
mod tests;
