//! The administrative state that outlives all processes: instances in maintenance or held after a switchover,
//! and unmanaged services.
//!
//! It is stored on disk, so that maintenance survives a reboot. A disk may be slow, so the file is written on
//! a blocking thread.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tracing::warn;
use vrrpd_control::Outcome;
use vrrpd_host::resources::blocking;
use vrrpd_model::config::InstanceKey;
use vrrpd_proto::engine::{Ordered, Steer, Unmanaged};
use vrrpd_proto::vrrp::Duty;

use super::socket::OrderNumber;
use crate::cli::Options;

/// Directory of the state file for a daemon whose VRRP pid file is under `/run`.
//=> DIRECTORY
const FOLDER: &str = "/var/lib/vrrpd";
const NAME: &str = "maintenance";
/// Version of the file format.
//=> FORMAT
const FORM: u32 = 1;
/// Upper bound of the bytes that one instance takes in the file.
//=> BYTES_PER_INSTANCE
const ROOM: usize = 1024;

/// The JSON format of the file, which other versions also read.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
//=> AdminFile
struct Written {
    form: u32,
    /// The boot id at the time of writing.
    boot: String,
    instances: Vec<WrittenDuty>,
    /// Ignored by versions without `vrrpd service`.
    #[serde(default)]
    unmanaged_services: Unmanaged,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
//=> InstanceEntry
struct WrittenDuty {
    instance: InstanceKey,
    #[serde(flatten)]
    ordered: Ordered,
}

/// What to do when a write of the administrative state has finished.
#[derive(Debug)]
//=> AfterWrite
pub(crate) enum Then {
    /// Start this command, since there is space to save its result.
    Begin(Steer),
    /// Send this reply, since the state that the command changed has been saved.
    //=> Reply
    Answer(OrderNumber, Outcome),
    Nothing,
}

/// The administrative state in memory, and the writes of its file that are in progress.
//=> AdminStore
pub(crate) struct Duties {
    file: PathBuf,
    //=> instances
    kept: Vec<(InstanceKey, Ordered)>,
    unmanaged: Unmanaged,
    /// Incremented with each change, so that an older state never overwrites a newer one.
    version: u64,
    /// The version that is on disk. The lock also serializes the writes.
    //=> saved_version
    written: Arc<Mutex<u64>>,
    //=> writes
    writing: JoinSet<(Then, io::Result<()>)>,
}

impl Duties {
    /// Loads the state of the daemon with this VRRP pid file.
    //=> load
    pub(crate) fn of(pid_file: &Path) -> Self {
        let file = place(pid_file);
        let (kept, unmanaged) = match read(&file, &boot()) {
            Ok(stored) => stored,
            Err(error) => {
                // A node that wrongly leaves maintenance is better than a VIP that no node holds.
                warn!(
                    "ignoring {}, no instance is in maintenance and no service is unmanaged: {error}",
                    file.display()
                );
                Default::default()
            }
        };
        let (written, writing) = (Arc::new(Mutex::new(0)), JoinSet::new());
        Self { file, kept, unmanaged, version: 0, written, writing }
    }

    /// Returns the administrative states of the instances, for a new VRRP process.
    //=> instances
    pub(crate) fn kept(&self) -> Vec<(InstanceKey, Ordered)> {
        self.kept.clone()
    }

    /// Replaces the administrative states of the instances, and saves them if they have changed.
    //=> set_instances
    pub(crate) fn note(&mut self, kept: Vec<(InstanceKey, Ordered)>) {
        if kept != self.kept {
            self.kept = kept;
            self.version += 1;
            self.write(Then::Nothing);
        }
    }

    /// The unmanaged services, for a new worker.
    pub(crate) fn unmanaged(&self) -> Unmanaged {
        self.unmanaged.clone()
    }

    /// Replaces the unmanaged services.
    pub(crate) fn set_unmanaged(&mut self, unmanaged: Unmanaged) {
        if unmanaged != self.unmanaged {
            self.unmanaged = unmanaged;
            self.version += 1;
            self.write(Then::Nothing);
        }
    }

    /// Releases the reply to a command once the current state has been saved.
    //=> reply_after_write
    pub(crate) fn answer(&mut self, number: OrderNumber, outcome: Outcome) {
        self.write(Then::Answer(number, outcome));
    }

    fn write(&mut self, then: Then) {
        let (file, written, version) = (self.file.clone(), self.written.clone(), self.version);
        let is_empty = self.kept.is_empty() && self.unmanaged.is_empty();
        let text = if is_empty { Ok(Vec::new()) } else { text(&self.kept, &self.unmanaged) };
        self.writing.spawn(blocking::spawn_or_run(move || {
            let mut written = written.lock().unwrap_or_else(PoisonError::into_inner);
            let done = if *written >= version { Ok(()) } else { text.and_then(|text| replace(&file, &text)) };
            if done.is_ok() {
                *written = version.max(*written);
            }
            (then, done)
        }));
    }

    /// Checks that the disk has space for the state that `command` will produce, and then releases the
    /// command.
    //=> check_space
    pub(crate) fn begin(&mut self, command: Steer) {
        let (file, written) = (self.file.clone(), self.written.clone());
        // A command without names applies to all instances, whose number is not known here.
        let size = ROOM * (self.kept.len() + self.unmanaged.len() + command.names.len().max(64));
        self.writing.spawn(blocking::spawn_or_run(move || {
            // A concurrent write would use the same temporary file.
            let _written = written.lock().unwrap_or_else(PoisonError::into_inner);
            let result = prepare(&file, &vec![b' '; size]).and_then(|_| fs::remove_file(beside(&file)));
            (Then::Begin(command), result)
        }));
    }

    /// Waits until a write has succeeded or failed. Cancel-safe.
    //=> next_write
    pub(crate) async fn written(&mut self) -> (Then, io::Result<()>) {
        match self.writing.join_next().await {
            Some(Ok(done)) => done,
            Some(Err(error)) => (Then::Nothing, Err(error.into())),
            None => std::future::pending().await,
        }
    }

    /// Whether a write is in progress.
    pub(crate) fn is_writing(&self) -> bool {
        !self.writing.is_empty()
    }

    /// Returns the path of the file.
    pub(crate) fn file(&self) -> &Path {
        &self.file
    }
}

/// Returns the path of the state file, which must be on a disk: next to the VRRP pid file, or in `/var/lib`
/// if that is under `/run`.
//=> state_path
fn place(pid_file: &Path) -> PathBuf {
    if pid_file == Path::new(Options::VRRP_PID_FILE) {
        return Path::new(FOLDER).join(NAME);
    }
    if ["/run", "/var/run"].iter().any(|directory| pid_file.starts_with(directory)) {
        let flat = pid_file.display().to_string().trim_start_matches('/').replace('/', "-");
        return Path::new(FOLDER).join(format!("{NAME}-{flat}"));
    }
    let mut directory = pid_file.to_owned().into_os_string();
    directory.push(".d");
    PathBuf::from(directory).join(NAME)
}

/// Returns the kernel's boot id.
//=> boot_id
fn boot() -> String {
    let id = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    id.trim().to_owned()
}

//=> serialize
fn text(kept: &[(InstanceKey, Ordered)], unmanaged: &Unmanaged) -> io::Result<Vec<u8>> {
    let duty = |(instance, ordered): &(InstanceKey, Ordered)| WrittenDuty {
        instance: instance.clone(),
        ordered: ordered.clone(),
    };
    let written = Written {
        form: FORM,
        boot: boot(),
        instances: kept.iter().map(duty).collect(),
        unmanaged_services: unmanaged.clone(),
    };
    Ok(serde_json::to_vec_pretty(&written)?)
}

fn read(file: &Path, boot: &str) -> io::Result<(Vec<(InstanceKey, Ordered)>, Unmanaged)> {
    let text = match fs::read(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Default::default()),
        text => text?,
    };
    let written: Written = serde_json::from_slice(&text)?;
    if written.form != FORM {
        return Err(io::Error::other(format!("it has the form {}, not {FORM}", written.form)));
    }
    let is_same_boot = written.boot == boot;
    let is_kept = |ordered: &Ordered| {
        ordered.duty == Duty::Maintenance && !ordered.remark.until_boot
            || is_same_boot && ordered.duty != Duty::Ordinary
    };
    let duties = written.instances.into_iter().filter(|duty| is_kept(&duty.ordered));
    Ok((duties.map(|duty| (duty.instance, duty.ordered)).collect(), written.unmanaged_services))
}

/// Replaces the file atomically, or removes it if `text` is empty, and syncs the change to disk.
fn replace(file: &Path, text: &[u8]) -> io::Result<()> {
    if text.is_empty() {
        match fs::remove_file(file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            removed => removed?,
        }
    } else {
        prepare(file, text)?;
        fs::rename(beside(file), file)?;
    }
    file.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
}

/// Writes `text` to the temporary file next to `file` and syncs it.
//=> write_temporary
fn prepare(file: &Path, text: &[u8]) -> io::Result<()> {
    if let Some(directory) = file.parent()
        && let Err(error) = DirBuilder::new().mode(0o755).recursive(true).create(directory)
        && !directory.is_dir()
    {
        return Err(error);
    }
    let new = beside(file);
    // Left over if a previous daemon was killed at this point.
    drop(fs::remove_file(&new));
    let mut open = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    let written = open.write_all(text).and_then(|()| open.sync_all());
    if written.is_err() {
        // A partial file would only take up space.
        drop(fs::remove_file(&new));
    }
    written
}

//=> temporary_path
fn beside(file: &Path) -> PathBuf {
    file.with_extension("new")
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::VrrpInstance;
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};
    use vrrpd_proto::engine::Remark;

    use super::*;

    fn ordered(vrid: u8, duty: Duty, until_boot: bool) -> (InstanceKey, Ordered) {
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let key = VrrpInstance::with_defaults("one", Vrid::new(vrid).unwrap(), interval).key();
        let remark = Remark { at: 1, by: "alice".into(), reason: "ü\n".into(), until: Some(9), until_boot };
        (key, Ordered { duty, remark: remark.into() })
    }

    #[test]
    //=> a_reboot_ends_only_holds_and_maintenance_until_boot
    fn a_boot_ends_holds_and_what_was_to_end_with_it_and_nothing_else() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("deeper").join(NAME);
        assert_eq!(read(&file, "now").unwrap().0, []);
        let all = [
            ordered(1, Duty::Hold, false),
            ordered(2, Duty::Maintenance, true),
            ordered(3, Duty::Maintenance, false),
        ];
        replace(&file, &text(&all, &Unmanaged::new()).unwrap()).unwrap();
        assert_eq!(read(&file, &boot()).unwrap().0, all);
        assert_eq!(read(&file, "another").unwrap().0, all[2..]);
        for damaged in ["", "{", "{\"form\":2,\"boot\":\"\",\"instances\":[]}"] {
            fs::write(&file, damaged).unwrap();
            assert!(read(&file, "now").is_err(), "{damaged}");
        }
        replace(&file, &[]).unwrap();
        replace(&file, &[]).unwrap();
        assert_eq!(fs::read_dir(directory.path().join("deeper")).unwrap().count(), 0);
    }

    #[test]
    fn unmanaged_services_outlive_a_boot_and_are_optional() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join(NAME);
        let unmanaged = Unmanaged::from([("db".to_owned(), ordered(1, Duty::Ordinary, false).1.remark)]);
        replace(&file, &text(&[], &unmanaged).unwrap()).unwrap();
        assert_eq!(read(&file, "another").unwrap(), (Vec::new(), unmanaged));
        fs::write(&file, r#"{"form":1,"boot":"","instances":[]}"#).unwrap();
        assert_eq!(read(&file, "another").unwrap(), Default::default());
    }

    #[test]
    fn each_daemon_has_a_file_of_its_own_that_outlives_a_boot() {
        for (pid_file, expected) in [
            ("/run/vrrp.pid", "/var/lib/vrrpd/maintenance"),
            ("/run/keepalived/vrrp_a.pid", "/var/lib/vrrpd/maintenance-run-keepalived-vrrp_a.pid"),
            ("/srv/a/vrrp.pid", "/srv/a/vrrp.pid.d/maintenance"),
        ] {
            assert_eq!(place(Path::new(pid_file)), Path::new(expected));
        }
    }
}
