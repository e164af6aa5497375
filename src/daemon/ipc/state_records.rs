//! The format of the state file: a header, followed by records of three 64-bit words.
//!
//! The last word of a record gives its type. Unknown types are ignored, so an older version can read a newer
//! version's file.

use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};

use rustc_hash::FxHashMap;
use tracing::warn;
use vrrpd_model::config::InstanceKey;
use vrrpd_model::units::{Instant, stable_hash};
use vrrpd_proto::takeover::services::Condition;
use vrrpd_proto::vrrp::{ResumeState, State};

use crate::daemon::process::run_files::RunFile;
/// Length of the state file's header in 64-bit words: [`MAGIC`], the host ID, the heartbeat and the record
/// count.
pub(in crate::daemon) const HEADER_WORDS: usize = 4;
/// The first 8 bytes of the state file: the program name and the format version.
pub(in crate::daemon) const MAGIC: u64 = u64::from_be_bytes(*b"vrrpd\0\0\x01");
/// Index of the heartbeat time in the header.
pub(in crate::daemon) const HEARTBEAT: usize = 2;
/// Index of the record count in the header.
pub(in crate::daemon) const COUNT: usize = 3;
/// Length of a state file record in 64-bit words. An instance's record has its key hash, the time of its last
/// advert, and its state.
pub(in crate::daemon) const RECORD_WORDS: usize = 3;
/// Flag in the state field of an instance's record: the notify scripts for that state have not started.
pub(in crate::daemon) const HOOKS_WAIT: u64 = 1 << 8;
/// State field value for a BFD session that is down. The BFD values follow the VRRP instance states 0 to 3.
pub(in crate::daemon) const SESSION_DOWN: u64 = 4;
pub(in crate::daemon) const SESSION_UP: u64 = 5;
/// State field value for a BFD session whose state has not been reported yet.
pub(in crate::daemon) const SESSION_UNKNOWN: u64 = 6;

/// Base of the state field values in `vrrp_service` records; the state's index in [`CONDITIONS`] is added to
/// it.
const SERVICE: u64 = 16;
/// Record type of a service that was removed from the configuration but has not stopped. The record holds the
/// name hashes of its `vrrp_takeover` block and of the service.
pub(in crate::daemon) const LEFT_RUNNING: u64 = 66;
/// A marker record: the VRRP process keeps the file with the `vrrp_takeover` state up to date. Release
/// 788821e drops this record, which marks that file as stale.
pub(in crate::daemon) const TAKEOVER_FILE: [u64; RECORD_WORDS] = [0, 0, 67];
/// Record types of an etcd lease, which takes two records: the lease ID and the expiry time.
pub(in crate::daemon) const LEASE: u64 = 64;
pub(in crate::daemon) const LEASE_UNTIL: u64 = 65;
const CONDITIONS: [Condition; 5] =
    [Condition::Unknown, Condition::Stopped, Condition::Running, Condition::Broken, Condition::Unclean];
/// The saved state of one VRRP instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::daemon) struct Record {
    pub(in crate::daemon) state: State,
    /// When the instance last sent an advert.
    pub(in crate::daemon) last_advert: Instant,
    /// The notify scripts for `state` have not started.
    pub(in crate::daemon) hooks_wait: bool,
}

/// The parsed contents of a state file. Everything is keyed by a hash of its name or key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::daemon) struct Records {
    pub(in crate::daemon) instances: FxHashMap<u64, Record>,
    /// Whether each BFD session is up.
    pub(in crate::daemon) sessions: FxHashMap<u64, bool>,
    pub(in crate::daemon) services: FxHashMap<u64, Condition>,
    /// Services that were removed from the configuration but may still run, as name hashes of
    /// (`vrrp_takeover` block, service).
    pub(in crate::daemon) left_running: Vec<(u64, u64)>,
    pub(in crate::daemon) leases: Vec<(u64, [u64; 2])>,
    /// Whether the file with the `vrrp_takeover` state was kept up to date together with these records.
    pub(in crate::daemon) has_takeover_file: bool,
}

impl Records {
    /// Reads the file that a dead daemon left. Returns no records unless it is intact and from this boot and
    /// network namespace.
    pub(in crate::daemon) fn read_leftover(file: Option<&RunFile>) -> Self {
        let Some(file) = file else { return Self::default() };
        match file.read() {
            Ok(text) => text.and_then(|text| Self::read(&text, host_id())).unwrap_or_default(),
            Err(error) => {
                warn!("ignoring {file}: {error}");
                Self::default()
            }
        }
    }

    /// Parses a state file. Returns `None` if it is truncated or was written with another host ID.
    pub(in crate::daemon) fn read(text: &[u8], here: u64) -> Option<Self> {
        let words: Vec<u64> = text
            .chunks_exact(8)
            .map(|word| word.try_into().map(u64::from_ne_bytes))
            .collect::<Result<_, _>>()
            .ok()?;
        let (head, records) = words.split_at_checked(HEADER_WORDS)?;
        let count = usize::try_from(*head.get(COUNT)?).ok()?;
        if head[..HEARTBEAT] != [MAGIC, here] || records.len() / RECORD_WORDS < count {
            return None;
        }
        let records = records.chunks_exact(RECORD_WORDS).take(count);
        let instance = |words: &[u64]| Some((*words.first()?, record(words)?));
        let session = |words: &[u64]| match words {
            [key, _, SESSION_DOWN] => Some((*key, false)),
            [key, _, SESSION_UP] => Some((*key, true)),
            _ => None,
        };
        let left = |words: &[u64]| match words {
            [takeover, service, LEFT_RUNNING] => Some((*takeover, *service)),
            _ => None,
        };
        let lease = |(one, other): (&[u64], &[u64])| match (one, other) {
            (&[key, id, LEASE], &[same, until, LEASE_UNTIL]) if key == same => Some((key, [id, until])),
            _ => None,
        };
        Some(Self {
            has_takeover_file: records.clone().any(|words| words == TAKEOVER_FILE),
            leases: records.clone().zip(records.clone().skip(1)).filter_map(lease).collect(),
            instances: records.clone().filter_map(instance).collect(),
            sessions: records.clone().filter_map(session).collect(),
            left_running: records.clone().filter_map(left).collect(),
            services: records
                .filter_map(|words| Some((*words.first()?, condition(*words.last()?)?)))
                .collect(),
        })
    }

    /// Reads the state file of the previous binary in an upgrade. `instances` gives the hash that it used for
    /// each instance key.
    pub(in crate::daemon) fn handed_over(
        file: &File,
        instances: impl Iterator<Item = (InstanceKey, u64)>,
    ) -> Self {
        let text = read_whole(file).unwrap_or_default();
        // The host ID depends on the build, but an upgrade stays within the same boot and network namespace.
        let there = text.get(8..16).and_then(|word| word.try_into().ok()).map(u64::from_ne_bytes);
        let Some(theirs) = there.and_then(|there| Self::read(&text, there)) else {
            return Self::default();
        };
        let record =
            |(key, old_hash): (InstanceKey, u64)| Some((build_hash(&key), *theirs.instances.get(&old_hash)?));
        let instances = instances.filter_map(record).collect();
        Self { instances, ..theirs }
    }

    /// The records for a worker that resumes the instances in `past`. Leases are always kept, because peers
    /// must wait for a lease that is neither renewed nor revoked. Removed services that may still run are
    /// kept too.
    pub(in crate::daemon) fn resumed(&self, past: &[ResumeState]) -> Self {
        let record = |past: &ResumeState| {
            let ResumeState { key, state, last_advert, hooks_wait, .. } = past;
            (build_hash(key), Record { state: *state, last_advert: *last_advert, hooks_wait: *hooks_wait })
        };
        let instances = past.iter().map(record).collect();
        let (leases, left) = (self.leases.clone(), self.left_running.clone());
        Self {
            instances,
            leases,
            left_running: left,
            has_takeover_file: self.has_takeover_file,
            ..Self::default()
        }
    }

    /// The record of the instance with this key.
    pub(in crate::daemon) fn instance(&self, key: &InstanceKey) -> Option<&Record> {
        self.instances.get(&build_hash(key))
    }

    /// Whether the VRRP process that wrote these records has a `vrrp_takeover` block, and so may take long to
    /// stop.
    pub(in crate::daemon) fn has_takeovers(&self) -> bool {
        self.has_takeover_file || !self.services.is_empty()
    }

    /// Counts the instances in `state`.
    pub(in crate::daemon) fn count(&self, state: State) -> usize {
        self.instances.values().filter(|record| record.state == state).count()
    }

    pub(in crate::daemon) fn to_bytes(&self, here: u64) -> Vec<u8> {
        let count = self.instances.len() + self.sessions.len() + self.services.len();
        let count =
            count + self.left_running.len() + 2 * self.leases.len() + usize::from(self.has_takeover_file);
        let head = [MAGIC, here, 0, count as u64];
        let instance = |(key, record): (&u64, &Record)| [*key, record.last_advert.as_nanos(), word(record)];
        let session = |(key, up): (&u64, &bool)| [*key, 0, session_word(*up)];
        let service = |(key, condition): (&u64, &Condition)| [*key, 0, condition_word(*condition)];
        let records = self.instances.iter().flat_map(instance).chain(self.sessions.iter().flat_map(session));
        let lease = |(key, [id, until]): &(u64, [u64; 2])| [*key, *id, LEASE, *key, *until, LEASE_UNTIL];
        let left = |(takeover, service): &(u64, u64)| [*takeover, *service, LEFT_RUNNING];
        let records = records
            .chain(self.services.iter().flat_map(service))
            .chain(self.left_running.iter().flat_map(left));
        let records = records.chain(self.leases.iter().flat_map(lease));
        let records = records.chain(self.has_takeover_file.then_some(TAKEOVER_FILE).into_iter().flatten());
        head.into_iter().chain(records).flat_map(u64::to_ne_bytes).collect()
    }
}

/// Reads the whole file without moving the file offset, which the supervisor and the worker share.
pub(in crate::daemon) fn read_whole(file: &File) -> io::Result<Vec<u8>> {
    let len = usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?;
    let mut text = vec![0; len];
    file.read_exact_at(&mut text, 0)?;
    Ok(text)
}

fn record(words: &[u64]) -> Option<Record> {
    let &[_, last_advert, word] = words else { return None };
    let state = match word & !HOOKS_WAIT {
        0 => State::Init,
        1 => State::Backup,
        2 => State::Master,
        3 => State::Fault,
        _ => return None,
    };
    Some(Record { state, last_advert: Instant::from_nanos(last_advert), hooks_wait: word & HOOKS_WAIT != 0 })
}

pub(in crate::daemon) fn word(record: &Record) -> u64 {
    let state = match record.state {
        State::Init => 0,
        State::Backup => 1,
        State::Master => 2,
        State::Fault => 3,
    };
    state | if record.hooks_wait { HOOKS_WAIT } else { 0 }
}

pub(in crate::daemon) fn session_word(up: bool) -> u64 {
    if up { SESSION_UP } else { SESSION_DOWN }
}

pub(in crate::daemon) fn condition_word(condition: Condition) -> u64 {
    let code = CONDITIONS.iter().position(|known| *known == condition).unwrap_or_default();
    SERVICE + code as u64
}

pub(in crate::daemon) fn condition(word: u64) -> Option<Condition> {
    let code = usize::try_from(word.checked_sub(SERVICE)?).ok()?;
    CONDITIONS.get(code).copied()
}

/// Hashes the name of a BFD session, service or `vrrp_takeover` block. The result is the same in every build
/// (FNV-1a), so it survives an upgrade.
pub(in crate::daemon) fn name_hash(name: &str) -> u64 {
    stable_hash(name.bytes())
}

/// Hashes a value. The result is stable only within one build, so an upgrade hands the old hashes over
/// explicitly.
pub(in crate::daemon) fn build_hash(what: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    what.hash(&mut hasher);
    hasher.finish()
}

/// Identifies this boot, network namespace and program version. Monotonic times and addresses from any other
/// are meaningless.
pub(in crate::daemon) fn host_id() -> u64 {
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let namespace = fs::metadata("/proc/self/ns/net").map(|about| (about.dev(), about.ino())).ok();
    build_hash(&(boot, namespace, env!("CARGO_PKG_VERSION")))
}
