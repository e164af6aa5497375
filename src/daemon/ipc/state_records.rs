//! The format of the state file: a header, followed by records of three 64-bit words.
//!
//! The last word of a record gives its type. Unknown types are ignored, so an older version can read a newer
//! version's file.

use std::fs::File;
use std::hash::{Hash, Hasher};
use std::io;
use std::os::unix::fs::FileExt;

use rustc_hash::{FxHashMap, FxHashSet};
use siphasher::sip::SipHasher13;
use tracing::warn;
use vrrpd_model::config::InstanceKey;
use vrrpd_model::units::{Instant, stable_hash};
use vrrpd_proto::drain::{DrainKind, DrainProgress, NoticeProgress};
use vrrpd_proto::takeover::services::Condition;
use vrrpd_proto::track::{ProbeKey, SavedCheck};
use vrrpd_proto::vrrp::{ReplayState, ResumeState, State};

use super::host_id::host_id;
use crate::daemon::process::procfs::ProcessId;
use crate::daemon::process::run_files::RunFile;

/// Length of the state file's header in 64-bit words: [`MAGIC`], the host ID, the heartbeat and the record
/// count.
pub(crate) const HEADER_WORDS: usize = 4;
/// The first 8 bytes of the state file: the program name and the format version.
pub(crate) const MAGIC: u64 = u64::from_be_bytes(*b"vrrpd\0\0\x01");
/// Word index of the heartbeat time in the state file's header.
pub(crate) const HEARTBEAT: usize = 2;
/// Word index of the record count in the state file's header.
pub(crate) const COUNT: usize = 3;
/// Length of a state file record in 64-bit words. An instance's record has its key hash, the time of its last
/// advert, and its state.
pub(crate) const RECORD_WORDS: usize = 3;
/// Flag in the state field of an instance's record: the notify scripts for that state have not started.
pub(crate) const NOTIFY_PENDING: u64 = 1 << 8;
/// State field value for a BFD session that is down. The BFD values follow the VRRP instance states 0 to 3.
pub(crate) const SESSION_DOWN: u64 = 4;
pub(crate) const SESSION_UP: u64 = 5;
/// State field value for a BFD session whose state has not been reported yet.
pub(crate) const SESSION_UNKNOWN: u64 = 6;

/// In the state file, a `vrrp_service`'s state is stored as this number plus its index in [`CONDITIONS`].
const SERVICE: u64 = 16;
/// Record type of a service that was removed from the configuration but has not stopped. The record holds the
/// name hashes of its `vrrp_takeover` block and of the service.
pub(crate) const LEFT_RUNNING: u64 = 66;
/// A record in the state file that marks the separate file with the `vrrp_takeover` state as up to date. A
/// state file without this record has a writer that does not maintain the other file, which then counts as stale.
pub(crate) const TAKEOVER_FILE: [u64; RECORD_WORDS] = [0, 0, 67];
/// Record types of an etcd lease, which takes two records: the lease ID and the expiry time.
pub(crate) const LEASE: u64 = 64;
pub(crate) const LEASE_UNTIL: u64 = 65;
/// Record types of a check with probes. The record holds the check's [`ProbeKey`] and when it entered its state.
pub(crate) const CHECK_UNKNOWN: u64 = 68;
const CHECK_DOWN: u64 = 69;
const CHECK_UP: u64 = 70;
// Type 71 is reserved: the files of versions up to 2.0.0 have such a record.
/// A sync group's record holds its name hash, and this number plus the state field of an instance's record.
pub(crate) const GROUP: u64 = 72;
/// Record type of a notify script that may still be running. The record holds the hash that identifies its instance or
/// sync group, and a [`ProcessId`] or 0.
pub(crate) const NOTIFY_SCRIPT: u64 = 76;
/// Replaces [`NOTIFY_SCRIPT`] once the scripts of a later state change have started.
const OVERTAKEN_SCRIPT: u64 = 77;
/// Record type of an instance with `auth_type AH`. The record holds its key hash, and the last sequence number that it
/// has sent or 0.
pub(crate) const AH_SEQUENCE: u64 = 78;
/// Record type of an instance or sync group with notify scripts. The record holds the hash that identifies it, and 1
/// while its `notify_drain` waits for a client probe. 2.0.0 knows only this record, and not [`DRAIN`].
pub(crate) const DELAYED_DRAIN_SCRIPT: u64 = 79;
/// Record type of an instance with `drain_connections`. The record holds its key hash, and the index in
/// [`DRAIN_PROGRESS`].
pub(crate) const DRAIN: u64 = 80;
/// Number of notify script records per instance or sync group. A link flap can leave two scripts running for each of
/// MASTER, FAULT, BACKUP and MASTER.
pub(crate) const MAX_SCRIPTS: usize = 8;
/// The VRRP states, indexed by their value in the state file.
const STATES: [State; 4] = [State::Init, State::Backup, State::Master, State::Fault];
const CONDITIONS: [Condition; 5] =
    [Condition::Unknown, Condition::Stopped, Condition::Running, Condition::Broken, Condition::Unclean];
const DRAIN_PROGRESS: [Option<DrainProgress>; 10] = [
    None,
    Some(DrainProgress { kind: DrainKind::Commanded, notice: NoticeProgress::AwaitingSuccessor }),
    Some(DrainProgress { kind: DrainKind::Commanded, notice: NoticeProgress::AwaitingProbe }),
    Some(DrainProgress { kind: DrainKind::Commanded, notice: NoticeProgress::Done }),
    Some(DrainProgress { kind: DrainKind::AfterFailure, notice: NoticeProgress::AwaitingSuccessor }),
    Some(DrainProgress { kind: DrainKind::AfterFailure, notice: NoticeProgress::AwaitingProbe }),
    Some(DrainProgress { kind: DrainKind::AfterFailure, notice: NoticeProgress::Done }),
    Some(DrainProgress { kind: DrainKind::Preempted, notice: NoticeProgress::AwaitingSuccessor }),
    Some(DrainProgress { kind: DrainKind::Preempted, notice: NoticeProgress::AwaitingProbe }),
    Some(DrainProgress { kind: DrainKind::Preempted, notice: NoticeProgress::Done }),
];

/// The saved state of one VRRP instance or sync group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StateRecord {
    pub(crate) state: State,
    /// When the instance last sent an advert.
    pub(crate) last_advert: Instant,
    /// Whether the notify scripts for the instance's recorded VRRP state have yet to be started.
    pub(crate) notify_pending: bool,
}

impl StateRecord {
    /// Creates a record without an advert.
    pub(crate) fn new(state: State, notify_pending: bool) -> Self {
        Self { state, last_advert: Instant::ZERO, notify_pending }
    }
}

/// A notify script whose exit the VRRP process has not seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SavedScript {
    pub(crate) process: ProcessId,
    /// Whether the scripts of a later state change have started.
    pub(crate) is_overtaken: bool,
}

impl SavedScript {
    pub(crate) fn to_record(self, key: u64) -> [u64; RECORD_WORDS] {
        [key, self.process.to_word(), if self.is_overtaken { OVERTAKEN_SCRIPT } else { NOTIFY_SCRIPT }]
    }
}

/// The parsed contents of a state file. Everything is keyed by a hash of its name or key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Records {
    pub(crate) instances: FxHashMap<u64, StateRecord>,
    pub(crate) groups: FxHashMap<u64, StateRecord>,
    /// The latest notify scripts of each instance and sync group, which may have exited.
    pub(crate) scripts: FxHashMap<u64, Vec<SavedScript>>,
    /// The instances that are draining.
    pub(crate) drains: FxHashMap<u64, DrainProgress>,
    /// The instances and sync groups whose `notify_drain` waits for a client probe.
    pub(crate) delayed_drain_scripts: FxHashSet<u64>,
    /// The last AH sequence number that each instance has sent.
    pub(crate) ah_sequences: FxHashMap<u64, u32>,
    /// Whether each BFD session is up.
    pub(crate) sessions: FxHashMap<u64, bool>,
    pub(crate) checks: FxHashMap<ProbeKey, SavedCheck>,
    pub(crate) services: FxHashMap<u64, Condition>,
    /// Services that were removed from the configuration but may still run, as name hashes of
    /// (`vrrp_takeover` block, service).
    pub(crate) left_running: Vec<(u64, u64)>,
    pub(crate) leases: Vec<(u64, [u64; 2])>,
    /// Whether the file with the `vrrp_takeover` state was kept up to date together with these records.
    pub(crate) has_takeover_file: bool,
}

impl Records {
    /// Reads the state file that a dead daemon left. Returns no records unless it is intact and from this
    /// boot and network namespace.
    pub(crate) fn read_leftover(file: Option<&RunFile>) -> Self {
        let Some(file) = file else { return Self::default() };
        let bytes = file.read().inspect_err(|error| warn!("ignoring {file}: {error}")).unwrap_or_default();
        bytes.and_then(|bytes| Self::read(&bytes, host_id())).unwrap_or_default()
    }

    /// Parses a state file. Returns `None` if it is truncated or was written with another host ID.
    pub(crate) fn read(bytes: &[u8], host: u64) -> Option<Self> {
        let words: Vec<u64> = bytes.as_chunks().0.iter().copied().map(u64::from_ne_bytes).collect();
        let (&[magic, writer, _, count], body) = words.split_first_chunk::<HEADER_WORDS>()?;
        if magic != MAGIC || writer != host {
            return None;
        }
        let entries = body.as_chunks::<RECORD_WORDS>().0.get(..usize::try_from(count).ok()?)?;
        let mut records = Self::default();
        for (index, entry) in entries.iter().enumerate() {
            match *entry {
                TAKEOVER_FILE => records.has_takeover_file = true,
                [key, process, kind @ (NOTIFY_SCRIPT | OVERTAKEN_SCRIPT)] if process != 0 => {
                    let process = ProcessId::from_word(process);
                    let script = SavedScript { process, is_overtaken: kind == OVERTAKEN_SCRIPT };
                    records.scripts.entry(key).or_default().push(script);
                }
                [key, word, DRAIN] => {
                    records.drains.extend(drain_progress(word).map(|progress| (key, progress)))
                }
                [key, 1, DELAYED_DRAIN_SCRIPT] => drop(records.delayed_drain_scripts.insert(key)),
                [key, sequence, AH_SEQUENCE] => {
                    records.ah_sequences.extend(u32::try_from(sequence).ok().map(|sequence| (key, sequence)));
                }
                [key, _, SESSION_DOWN] => drop(records.sessions.insert(key, false)),
                [key, _, SESSION_UP] => drop(records.sessions.insert(key, true)),
                [key, since, kind @ (CHECK_DOWN | CHECK_UP)] => {
                    let check = SavedCheck { is_up: kind == CHECK_UP, since: Instant::from_nanos(since) };
                    records.checks.insert(ProbeKey(key), check);
                }
                [takeover, service, LEFT_RUNNING] => records.left_running.push((takeover, service)),
                [key, id, LEASE] => match entries.get(index + 1) {
                    Some(&[same, until, LEASE_UNTIL]) if same == key => {
                        records.leases.push((key, [id, until]))
                    }
                    _ => {}
                },
                [key, last_advert, kind] => {
                    records.instances.extend(record(last_advert, kind).map(|record| (key, record)));
                    records.groups.extend(record(0, kind.wrapping_sub(GROUP)).map(|record| (key, record)));
                    records.services.extend(condition(kind).map(|condition| (key, condition)));
                }
            }
        }
        Some(records)
    }

    /// Reads the state file of the previous binary in an upgrade. `instances` gives the hash that it used for
    /// each instance key.
    pub(crate) fn handed_over(file: &File, instances: impl Iterator<Item = (InstanceKey, u64)>) -> Self {
        let bytes = read_whole(file).unwrap_or_default();
        // The host ID depends on the build, but an upgrade stays within the same boot and network namespace.
        let old_host = bytes.get(8..16).and_then(|word| word.try_into().ok()).map(u64::from_ne_bytes);
        let mut records = old_host.and_then(|old_host| Self::read(&bytes, old_host)).unwrap_or_default();
        let old = std::mem::take(&mut records.instances);
        for (key, old_hash) in instances {
            let hash = build_hash(&key);
            records.instances.extend(old.get(&old_hash).map(|record| (hash, *record)));
            if let Some(scripts) = records.scripts.remove(&old_hash) {
                records.scripts.insert(hash, scripts);
            }
            if let Some(progress) = records.drains.remove(&old_hash) {
                records.drains.insert(hash, progress);
            }
            if records.delayed_drain_scripts.remove(&old_hash) {
                records.delayed_drain_scripts.insert(hash);
            }
        }
        records
    }

    /// Returns the records for a VRRP process that resumes the `past` instance states.
    ///
    /// Records of etcd leases are always kept, because peers must wait for a lease that is neither renewed
    /// nor revoked. Removed services that may still run are kept too.
    pub(crate) fn resumed(&self, past: &[ResumeState]) -> Self {
        let record = |past: &ResumeState| {
            let ResumeState { state, last_advert, is_notify_pending: notify_pending, .. } = *past;
            (build_hash(&past.key), StateRecord { state, last_advert, notify_pending })
        };
        let instances = past.iter().map(record).collect();
        // Only masters resume, so any other group starts again and is notified again.
        let mut groups = self.groups.clone();
        groups.retain(|_, group| group.state == State::Master && !past.is_empty());
        let (ah_sequences, sessions, checks, services) = Default::default();
        Self { instances, groups, ah_sequences, sessions, checks, services, ..self.clone() }
    }

    /// Returns the saved state of the VRRP instance with this key.
    pub(crate) fn instance(&self, key: &InstanceKey) -> Option<&StateRecord> {
        self.instances.get(&build_hash(key))
    }

    /// Returns the progress of the drain of the VRRP instance with this key.
    pub(crate) fn drain(&self, key: &InstanceKey) -> Option<DrainProgress> {
        self.drains.get(&build_hash(key)).copied()
    }

    /// Returns what a new daemon needs so that peers do not reject the adverts of this instance as replays.
    pub(crate) fn replay_state(&self, key: &InstanceKey) -> ReplayState {
        ReplayState::after_sequence(self.ah_sequences.get(&build_hash(key)).copied().unwrap_or(0))
    }

    /// Whether the VRRP process that wrote these records has a `vrrp_takeover` block, and so may take long to
    /// stop.
    pub(crate) fn has_takeovers(&self) -> bool {
        self.has_takeover_file || !self.services.is_empty()
    }

    /// Counts the instances in `state`.
    pub(crate) fn count(&self, state: State) -> usize {
        self.instances.values().filter(|record| record.state == state).count()
    }

    pub(crate) fn to_bytes(&self, host: u64) -> Vec<u8> {
        let entries = self.entries();
        let header = [MAGIC, host, 0, entries.len() as u64];
        let words = header.into_iter().chain(entries.into_flattened());
        words.flat_map(u64::to_ne_bytes).collect()
    }

    /// Encodes the records that follow the header of the state file.
    fn entries(&self) -> Vec<[u64; RECORD_WORDS]> {
        let mut entries = Vec::with_capacity(self.instances.len());
        for (&key, instance) in &self.instances {
            entries.push([key, instance.last_advert.as_nanos(), state_word(instance)]);
        }

        for (&key, group) in &self.groups {
            entries.push([key, 0, GROUP + state_word(group)]);
        }
        for (&key, scripts) in &self.scripts {
            entries.extend(scripts.iter().map(|script| script.to_record(key)));
        }
        for (&key, &progress) in &self.drains {
            entries.push([key, drain_word(Some(progress)), DRAIN]);
        }
        entries.extend(self.delayed_drain_scripts.iter().map(|&key| [key, 1, DELAYED_DRAIN_SCRIPT]));

        for (&key, &is_up) in &self.sessions {
            entries.push([key, 0, session_word(is_up)]);
        }
        for (&ProbeKey(key), check) in &self.checks {
            entries.push([key, check.since.as_nanos(), check_word(check)]);
        }

        for (&key, &condition) in &self.services {
            entries.push([key, 0, condition_word(condition)]);
        }
        for &(takeover, service) in &self.left_running {
            entries.push([takeover, service, LEFT_RUNNING]);
        }
        for &(key, [id, until]) in &self.leases {
            entries.push([key, id, LEASE]);
            entries.push([key, until, LEASE_UNTIL]);
        }
        if self.has_takeover_file {
            entries.push(TAKEOVER_FILE);
        }
        entries
    }
}

/// Reads all of `file` without moving its offset, because the supervisor and the worker share that offset.
pub(crate) fn read_whole(file: &File) -> io::Result<Vec<u8>> {
    let len = usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?;
    let mut bytes = vec![0; len];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(bytes)
}

fn record(last_advert: u64, word: u64) -> Option<StateRecord> {
    let state = *STATES.get(usize::try_from(word & !NOTIFY_PENDING).ok()?)?;
    Some(StateRecord {
        state,
        last_advert: Instant::from_nanos(last_advert),
        notify_pending: word & NOTIFY_PENDING != 0,
    })
}

pub(crate) fn state_word(record: &StateRecord) -> u64 {
    let state = STATES.iter().position(|state| *state == record.state).unwrap_or_default() as u64;
    state | if record.notify_pending { NOTIFY_PENDING } else { 0 }
}

pub(crate) fn session_word(up: bool) -> u64 {
    if up { SESSION_UP } else { SESSION_DOWN }
}

pub(crate) fn check_word(check: &SavedCheck) -> u64 {
    if check.is_up { CHECK_UP } else { CHECK_DOWN }
}

pub(crate) fn condition_word(condition: Condition) -> u64 {
    let code = CONDITIONS.iter().position(|listed| *listed == condition).unwrap_or_default();
    SERVICE + code as u64
}

pub(crate) fn condition(word: u64) -> Option<Condition> {
    let code = usize::try_from(word.checked_sub(SERVICE)?).ok()?;
    CONDITIONS.get(code).copied()
}

pub(crate) fn drain_word(progress: Option<DrainProgress>) -> u64 {
    DRAIN_PROGRESS.iter().position(|listed| *listed == progress).unwrap_or_default() as u64
}

fn drain_progress(word: u64) -> Option<DrainProgress> {
    *DRAIN_PROGRESS.get(usize::try_from(word).ok()?)?
}

/// Hashes the name of a sync group, BFD session, service or `vrrp_takeover` block. The result is the same in every build
/// (FNV-1a), so it survives an upgrade.
pub(crate) fn name_hash(name: &str) -> u64 {
    stable_hash(name.bytes())
}

/// Hashes a value. The algorithm is fixed, but Rust may change what `Hash` feeds it, so an upgrade hands the old hashes
/// over explicitly. After a crash, an instance whose hash has changed starts as BACKUP.
pub(crate) fn build_hash(value: &impl Hash) -> u64 {
    let mut hasher = SipHasher13::new();
    value.hash(&mut hasher);
    hasher.finish()
}
