//! The administrative state that outlives all processes: instances in maintenance, paused or with a switchover hold,
//! and unmanaged services.
//!
//! It is stored on disk, so that maintenance survives a reboot. A disk may be slow, so the file is written on
//! a blocking thread.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::{info, warn};
use vrrpd_control::Outcome;
use vrrpd_host::resources::blocking;
use vrrpd_host::{AtomicFile, sync_parent};
use vrrpd_model::config::{InstanceKey, Model};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{AdminOverride, InstanceRef, OperatorCommand, Unmanaged};
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_proto::vrrp::AdminState;
use vrrpd_sys::kernel;

use super::socket::CommandId;
use crate::daemon::process::directory::create_directory;
use crate::daemon::process::pid_paths::PidPaths;
use crate::daemon::process::state_directory::{is_volatile, maintenance_path};

/// Format version of the maintenance file.
const FORMAT: u32 = 1;
/// The space that is reserved for one VRRP instance in the maintenance file.
const BYTES_PER_INSTANCE: usize = 1024;
/// Delay before a failed write is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// The JSON format of the maintenance file, which other versions also read.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct AdminFile {
    #[serde(rename = "form")]
    format: u32,
    /// The kernel's boot ID when the maintenance file was written, used to detect a reboot.
    boot: String,
    instances: Vec<InstanceEntry>,
    /// The services that an operator has set to unmanaged.
    #[serde(default)]
    unmanaged_services: Unmanaged,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct InstanceEntry {
    #[serde(flatten)]
    instance: InstanceRef,
    #[serde(flatten)]
    admin: AdminOverride,
}

/// What to do when a write of the administrative state has finished.
#[derive(Debug)]
pub(crate) enum AfterWrite {
    /// Execute this operator command: the disk has space to save its result.
    Begin(OperatorCommand),
    /// Send this reply to an operator command, whose effect is now saved on disk.
    Reply(CommandId, Outcome),
    Nothing,
}

/// Why the maintenance file does not have the current state.
struct WriteFailure {
    since: Instant,
    error: String,
    retry_at: Instant,
}

/// The administrative state in memory, and the writes of its file that are in progress.
pub(crate) struct AdminStore {
    file: PathBuf,
    /// When the file was ignored, because it could not be read.
    ignored_at: Option<Instant>,
    instances: Vec<(InstanceRef, AdminOverride)>,
    unmanaged: Unmanaged,
    /// Version number of the administrative state, which keeps an older write from overwriting a newer one.
    version: u64,
    /// The version number of the administrative state that was last written to disk. The mutex also serializes writes.
    saved_version: Arc<Mutex<u64>>,
    writes: JoinSet<(AfterWrite, io::Result<()>)>,
    failure: Option<WriteFailure>,
}

impl AdminStore {
    /// Loads the maintenance file of the daemon with these pid files.
    pub(crate) fn load(paths: &PidPaths) -> Self {
        Self::load_file(maintenance_path(&paths.worker))
    }

    fn load_file(file: PathBuf) -> Self {
        let mut ignored_at = None;
        // A node that wrongly leaves maintenance is better than a VIP that no node holds.
        let (instances, unmanaged) = read(&file, &boot_id()).unwrap_or_else(|error| {
            let file = file.display();
            warn!("ignoring {file}, no instance is in maintenance and no service is unmanaged: {error}");
            ignored_at = Some(kernel::now());
            Default::default()
        });
        Self {
            file,
            ignored_at,
            instances,
            unmanaged,
            version: 0,
            saved_version: Arc::default(),
            writes: JoinSet::new(),
            failure: None,
        }
    }

    pub(crate) fn problem(&self) -> Option<Problem> {
        self.unsaved_state().or_else(|| self.ignored_file())
    }

    /// Whether a restart would begin or end a maintenance or `unmanage`, because the file cannot be written. The loss of
    /// a switchover hold is harmless by comparison, and normal in a read-only container.
    pub(crate) fn is_unsaved(&self) -> bool {
        self.failure.is_some()
            && (self.maintenance_keys().next().is_some() || !self.unmanaged.is_empty() || self.file.exists())
    }

    fn unsaved_state(&self) -> Option<Problem> {
        let WriteFailure { since, error, .. } = self.failure.as_ref().filter(|_| self.is_unsaved())?;
        let file = self.file.display();
        let cause =
            format!("Cannot write {file}: {error}; a restart of vrrpd would undo the last operator command");
        Some(Problem::new(Code::StateNotSaved, ObjectKind::File, file, *since, cause))
    }

    /// Returns the warning for an ignored file, until the operator deletes it or sets a new state.
    fn ignored_file(&self) -> Option<Problem> {
        let since = self.ignored_at.filter(|_| self.version == 0 && self.file.exists())?;
        let file = self.file.display();
        let cause = format!("{file} is damaged or unreadable, so any maintenance or `unmanage` has ended");
        let remedy =
            "Repeat `vrrpd maintenance on` or `unmanage` if the work continues. Otherwise delete the file.";
        Some(Problem::new(Code::ConfigError, ObjectKind::File, file, since, cause).with_remedy(remedy))
    }

    /// Returns the administrative states of instances and the unmanaged services, for a new VRRP process.
    pub(crate) fn state(&self) -> (Vec<(InstanceRef, AdminOverride)>, Unmanaged) {
        (self.instances.clone(), self.unmanaged.clone())
    }

    /// Adds the names and VIPs that version 0.1.0 does not store. In an upgrade they are those of the `previous`
    /// configuration. At a start, an unknown key is taken for the only instance of `model` with its VRID.
    pub(crate) fn identify(&mut self, previous: Option<&Model>, model: &Model) {
        if self.instances.is_empty() {
            return;
        }
        let known = InstanceRef::of_all(&previous.unwrap_or(model).instances);
        let mut states = self.instances.clone();
        let matches = InstanceRef::successors(states.iter().map(|(saved, _)| saved), &known);
        for ((saved, _), index) in states.iter_mut().zip(matches) {
            if (previous.is_some() || saved.name().is_none())
                && let Some(found) =
                    index.map(|index| &known[index]).or_else(|| with_same_vrid(saved, &known))
            {
                *saved = found.clone();
            }
        }
        self.set_instances(states);
    }

    /// Returns the keys of the instances that are in maintenance.
    pub(crate) fn maintenance_keys(&self) -> impl Iterator<Item = &InstanceKey> {
        let entries = self.instances.iter().filter(|(_, admin)| admin.state == AdminState::Maintenance);
        entries.map(|(instance, _)| instance.key())
    }

    /// Returns the number of instances if `maintenance on --all` is in effect, and otherwise 0.
    pub(crate) fn node_maintenance(&self) -> usize {
        self.instances.iter().filter(|(_, admin)| admin.covers_node).count()
    }

    /// Replaces the administrative states of the instances, and saves them if they have changed.
    pub(crate) fn set_instances(&mut self, states: Vec<(InstanceRef, AdminOverride)>) {
        if states != self.instances {
            self.instances = states;
            self.version += 1;
            self.write(AfterWrite::Nothing);
        }
    }

    /// Replaces the set of unmanaged services, and saves it if it has changed.
    pub(crate) fn set_unmanaged(&mut self, unmanaged: Unmanaged) {
        if unmanaged != self.unmanaged {
            self.unmanaged = unmanaged;
            self.version += 1;
            self.write(AfterWrite::Nothing);
        }
    }

    /// Saves the administrative state, and defers the reply to a command until the write has finished.
    pub(crate) fn reply_after_write(&mut self, id: CommandId, outcome: Outcome) {
        self.write(AfterWrite::Reply(id, outcome));
    }

    fn write(&mut self, then: AfterWrite) {
        let (file, saved, version) = (self.file.clone(), self.saved_version.clone(), self.version);
        let is_empty = self.instances.is_empty() && self.unmanaged.is_empty();
        let bytes = if is_empty { Ok(Vec::new()) } else { serialize(&self.instances, &self.unmanaged) };
        self.writes.spawn(blocking::spawn_or_run(move || {
            let mut saved = saved.lock().unwrap_or_else(PoisonError::into_inner);
            let done =
                if *saved >= version { Ok(()) } else { bytes.and_then(|bytes| replace(&file, &bytes)) };
            if done.is_ok() {
                *saved = version.max(*saved);
            }
            (then, done)
        }));
    }

    /// Checks that the disk has space for the administrative state that `command` will produce. The command
    /// is deferred until the check has finished.
    pub(crate) fn check_space(&mut self, command: OperatorCommand) {
        let (file, saved) = (self.file.clone(), self.saved_version.clone());
        // A command without names applies to all instances, whose number is not known here.
        let size =
            BYTES_PER_INSTANCE * (self.instances.len() + self.unmanaged.len() + command.names.len().max(64));
        self.writes.spawn(blocking::spawn_or_run(move || {
            // A concurrent write would use the same temporary file.
            let _written = saved.lock().unwrap_or_else(PoisonError::into_inner);
            let result = write_temporary(&file, &vec![b' '; size]).and_then(|new| new.file().sync_all());
            (AfterWrite::Begin(command), result)
        }));
    }

    /// Waits until a write of the maintenance file has succeeded or failed. A failed one is repeated. Cancel-safe.
    pub(crate) async fn next_write(&mut self) -> (AfterWrite, io::Result<()>) {
        if self.writes.is_empty()
            && let Some(failure) = &self.failure
        {
            sleep(failure.retry_at.since(kernel::now())).await;
            self.write(AfterWrite::Nothing);
        }
        let (then, result) = match self.writes.join_next().await {
            Some(Ok(done)) => done,
            Some(Err(error)) => (AfterWrite::Nothing, Err(error.into())),
            None => std::future::pending().await,
        };
        if !matches!(then, AfterWrite::Begin(_)) {
            self.record_result(&result);
        }
        (then, result)
    }

    fn record_result(&mut self, result: &io::Result<()>) {
        let (file, now) = (self.file.display(), kernel::now());
        let earlier = self.failure.take();
        match result {
            Ok(()) if earlier.is_some() => info!("{file} is up to date again"),
            Ok(()) => {}
            Err(error) => {
                if earlier.is_none() {
                    warn!("Cannot write {file}: {error}");
                }
                let since = earlier.map_or(now, |earlier| earlier.since);
                self.failure =
                    Some(WriteFailure { since, error: error.to_string(), retry_at: now + RETRY_INTERVAL });
            }
        }
    }

    /// Whether a write of the maintenance file is in progress.
    pub(crate) fn is_writing(&self) -> bool {
        !self.writes.is_empty()
    }

    /// Returns a warning for the operator if a state that should survive a reboot is stored under `/run`.
    pub(crate) fn reboot_warning(&self) -> Option<String> {
        let must_survive =
            !self.unmanaged.is_empty() || self.instances.iter().any(|(_, admin)| survives_reboot(admin));
        (must_survive && is_volatile(&self.file)).then(|| {
            format!(
                "Warning: a reboot ends maintenance and `unmanage`, because they are stored in {}. To keep them, make \
                 /var/lib/vrrpd writable for the daemon's user and restart vrrpd",
                self.file.display()
            )
        })
    }

    /// Returns the path of the maintenance file.
    pub(crate) fn file(&self) -> &Path {
        &self.file
    }
}

/// Returns the instance in `known` with the VRID and address family of `saved`, if there is exactly one.
fn with_same_vrid<'a>(saved: &InstanceRef, known: &'a [InstanceRef]) -> Option<&'a InstanceRef> {
    let router = |instance: &InstanceRef| {
        let stored = serde_json::to_value(instance.key()).unwrap_or_default();
        ["vrid", "family"].map(|field| stored[field].clone())
    };
    let wanted = router(saved);
    let mut found = known.iter().filter(|instance| router(instance) == wanted);
    found.next().filter(|_| found.next().is_none())
}

fn survives_reboot(admin: &AdminOverride) -> bool {
    admin.state == AdminState::Maintenance && !admin.info.until_boot
}

fn boot_id() -> String {
    let id = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    id.trim().to_owned()
}

fn serialize(states: &[(InstanceRef, AdminOverride)], unmanaged: &Unmanaged) -> io::Result<Vec<u8>> {
    let instances =
        states.iter().cloned().map(|(instance, admin)| InstanceEntry { instance, admin }).collect();
    let content =
        AdminFile { format: FORMAT, boot: boot_id(), instances, unmanaged_services: unmanaged.clone() };
    Ok(serde_json::to_vec_pretty(&content)?)
}

fn read(file: &Path, boot: &str) -> io::Result<(Vec<(InstanceRef, AdminOverride)>, Unmanaged)> {
    match fs::read(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Default::default()),
        bytes => parse(&bytes?, boot),
    }
}

/// Parses the maintenance file, and drops the entries that have ended if it is from a boot other than `boot`.
pub(crate) fn parse(bytes: &[u8], boot: &str) -> io::Result<(Vec<(InstanceRef, AdminOverride)>, Unmanaged)> {
    let AdminFile { format, boot: stored_boot, mut instances, mut unmanaged_services } =
        serde_json::from_slice(bytes)?;
    if format != FORMAT {
        return Err(io::Error::other(format!(
            "its format version is {format}, but only {FORMAT} is supported"
        )));
    }
    if stored_boot != boot || boot.is_empty() {
        // The monotonic clock restarts at every boot.
        for info in
            instances.iter_mut().map(|entry| &mut entry.admin.info).chain(unmanaged_services.values_mut())
        {
            Arc::make_mut(info).expires = None;
        }
    }
    let is_kept = |admin: &AdminOverride| {
        survives_reboot(admin) || stored_boot == boot && admin.state != AdminState::Ordinary
    };
    // An instance whose maintenance has ended must not be mistaken for a new one.
    let are_all_kept = instances.iter().all(|entry| is_kept(&entry.admin));
    for entry in &mut instances {
        entry.admin.covers_node &= are_all_kept;
    }
    let entries = instances.into_iter().filter(|entry| is_kept(&entry.admin));
    Ok((entries.map(|entry| (entry.instance, entry.admin)).collect(), unmanaged_services))
}

/// Atomically replaces `file` with `bytes`, or removes it if `bytes` is empty, and syncs the change to disk.
fn replace(file: &Path, bytes: &[u8]) -> io::Result<()> {
    if !bytes.is_empty() {
        return write_temporary(file, bytes)?.commit_durably();
    }
    // A read-only file system refuses to remove even a file that does not exist.
    if file.try_exists()? {
        fs::remove_file(file)?;
        sync_parent(file)?;
    }
    Ok(())
}

/// Writes `bytes` to the temporary file next to `file`.
fn write_temporary<'a>(file: &'a Path, bytes: &[u8]) -> io::Result<AtomicFile<'a>> {
    if let Some(directory) = file.parent() {
        create_directory(directory)?;
    }
    let new = AtomicFile::private(file)?;
    new.file().write_all(bytes)?;
    Ok(new)
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::VrrpInstance;
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};
    use vrrpd_proto::engine::CommandInfo;

    use super::*;

    fn admin(vrid: u8, duty: AdminState, until_boot: bool) -> (InstanceRef, AdminOverride) {
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let key = InstanceRef::of(&VrrpInstance::with_defaults("one", Vrid::new(vrid).unwrap(), interval));
        let remark = CommandInfo {
            at: 1,
            by: "alice".into(),
            reason: "ü\n".into(),
            until: Some(9),
            until_boot,
            ..CommandInfo::default()
        };
        (key, AdminOverride { state: duty, info: remark.into(), ..AdminOverride::default() })
    }

    #[test]
    fn a_reboot_ends_only_holds_and_maintenance_until_boot() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("deeper").join("maintenance");
        assert_eq!(read(&file, "now").unwrap().0, []);
        let all = [
            admin(1, AdminState::Hold, false),
            admin(2, AdminState::Maintenance, true),
            admin(3, AdminState::Maintenance, false),
        ];
        replace(&file, &serialize(&all, &Unmanaged::new()).unwrap()).unwrap();
        assert_eq!(read(&file, &boot_id()).unwrap().0, all);
        assert_eq!(read(&file, "another").unwrap().0, all[2..]);
        for damaged in ["", "{", "{\"form\":2,\"boot\":\"\",\"instances\":[]}"] {
            fs::write(&file, damaged).unwrap();
            assert!(read(&file, "now").is_err(), "{damaged}");
        }
        replace(&file, &[]).unwrap();
        replace(&file, &[]).unwrap();
        assert_eq!(fs::read_dir(directory.path().join("deeper")).unwrap().count(), 0);
    }

    #[tokio::test]
    async fn a_maintenance_of_0_1_0_follows_the_only_instance_with_its_vrid() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("maintenance");
        fs::write(&file, include_bytes!("../../../../tests/fixtures/stored/0.1.0/maintenance")).unwrap();
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let defaults = VrrpInstance::with_defaults("web", Vrid::new(53).unwrap(), interval);
        let instance = Arc::new(VrrpInstance { interface: None, ..defaults });
        let mut store = AdminStore::load_file(file);
        assert_ne!(store.maintenance_keys().next(), Some(&instance.key()));

        store.identify(None, &Model { instances: vec![instance.clone()], ..Model::default() });
        assert_eq!(store.maintenance_keys().next(), Some(&instance.key()));
    }

    #[test]
    fn a_damaged_file_is_a_problem_until_it_is_deleted() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("maintenance");
        for (content, is_damaged) in [("{", true), (r#"{"form":1,"boot":"","instances":[]}"#, false)] {
            fs::write(&file, content).unwrap();
            let store = AdminStore::load_file(file.clone());
            assert_eq!(store.problem().is_some(), is_damaged);
            fs::remove_file(&file).unwrap();
            assert_eq!(store.problem(), None);
        }
    }

    #[test]
    fn maintenance_covers_the_node_after_a_reboot_only_if_none_has_ended() {
        for until_boot in [false, true] {
            let all =
                [admin(1, AdminState::Maintenance, false), admin(2, AdminState::Maintenance, until_boot)]
                    .map(|(key, state)| (key, AdminOverride { covers_node: true, ..state }));
            let (states, _) = parse(&serialize(&all, &Unmanaged::new()).unwrap(), "another").unwrap();
            assert_eq!(states[0].1.covers_node, !until_boot);
        }
    }

    #[test]
    fn unmanaged_services_outlive_a_boot_and_are_optional() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("maintenance");
        let unmanaged = Unmanaged::from([("db".to_owned(), admin(1, AdminState::Ordinary, false).1.info)]);
        replace(&file, &serialize(&[], &unmanaged).unwrap()).unwrap();
        assert_eq!(read(&file, "another").unwrap(), (Vec::new(), unmanaged));
        fs::write(&file, r#"{"form":1,"boot":"","instances":[]}"#).unwrap();
        assert_eq!(read(&file, "another").unwrap(), Default::default());
    }

    #[test]
    fn monotonic_time_limits_are_dropped_after_a_reboot() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("maintenance");
        let (key, without) = admin(1, AdminState::Maintenance, false);
        let info =
            Arc::new(CommandInfo { expires: Some(Instant::ZERO), ..CommandInfo::clone(&without.info) });
        let states = [(key, AdminOverride { info: info.clone(), ..without.clone() })];
        replace(&file, &serialize(&states, &Unmanaged::from([("db".to_owned(), info)])).unwrap()).unwrap();
        assert_eq!(read(&file, &boot_id()).unwrap().0, states);
        let (states, unmanaged) = read(&file, "another").unwrap();
        assert_eq!((&states[0].1, &unmanaged["db"]), (&without, &without.info));
    }
}
