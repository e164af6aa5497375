//! The administrative state that outlives all processes: instances in maintenance or held after a switchover, and unmanaged
//! services.
//!
//! It stands on a disk, so that a boot does not end a maintenance, and is written beside the loop of the supervisor: a disk may
//! take its time.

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

use super::steering::OrderNumber;
use crate::cli::Options;

/// Where the file is of a daemon whose pid file is where it usually is.
const FOLDER: &str = "/var/lib/vrrpd";
const NAME: &str = "maintenance";
/// Number of the form.
const FORM: u32 = 1;
/// What an instance takes in the file, generously.
const ROOM: usize = 1024;

/// The file.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Written {
    form: u32,
    /// The run of the host in which it was written.
    boot: String,
    instances: Vec<WrittenDuty>,
    /// Ignored by versions without `vrrpd service`.
    #[serde(default)]
    unmanaged_services: Unmanaged,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct WrittenDuty {
    instance: InstanceKey,
    #[serde(flatten)]
    ordered: Ordered,
}

/// What waits until something has been written.
#[derive(Debug)]
pub(in crate::daemon) enum Then {
    /// There is room: the order can begin.
    Begin(Steer),
    /// It holds: who gave the order may know what came of it.
    Answer(OrderNumber, Outcome),
    /// Nobody waits.
    Nothing,
}

/// What is known and what has been written of it.
pub(in crate::daemon) struct Duties {
    file: PathBuf,
    kept: Vec<(InstanceKey, Ordered)>,
    unmanaged: Unmanaged,
    /// Counts what was to be written, so that nothing old comes after something new.
    version: u64,
    written: Arc<Mutex<u64>>,
    writing: JoinSet<(Then, io::Result<()>)>,
}

impl Duties {
    /// What a predecessor has written for the worker with this pid file.
    pub(in crate::daemon) fn of(worker: &Path) -> Self {
        let file = place(worker);
        let (kept, unmanaged) = match read(&file, &boot()) {
            Ok(stored) => stored,
            Err(error) => {
                // Better two that may serve than nobody.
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

    /// For a worker that begins.
    pub(in crate::daemon) fn kept(&self) -> Vec<(InstanceKey, Ordered)> {
        self.kept.clone()
    }

    /// This holds from now on.
    pub(in crate::daemon) fn note(&mut self, kept: Vec<(InstanceKey, Ordered)>) {
        if kept != self.kept {
            self.kept = kept;
            self.version += 1;
            self.write(Then::Nothing);
        }
    }

    /// The unmanaged services, for a new worker.
    pub(in crate::daemon) fn unmanaged(&self) -> Unmanaged {
        self.unmanaged.clone()
    }

    /// Replaces the unmanaged services.
    pub(in crate::daemon) fn set_unmanaged(&mut self, unmanaged: Unmanaged) {
        if unmanaged != self.unmanaged {
            self.unmanaged = unmanaged;
            self.version += 1;
            self.write(Then::Nothing);
        }
    }

    /// Tells what came of an order when all that holds now has been written.
    pub(in crate::daemon) fn answer(&mut self, number: OrderNumber, outcome: Outcome) {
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

    /// Lets an order begin that will have to be written, when there is room for it.
    pub(in crate::daemon) fn begin(&mut self, order: Steer) {
        let (file, written) = (self.file.clone(), self.written.clone());
        // Without names all are meant, however many there are.
        let room = ROOM * (self.kept.len() + self.unmanaged.len() + order.names.len().max(64));
        self.writing.spawn(blocking::spawn_or_run(move || {
            // What is written there meanwhile would be taken for this.
            let _written = written.lock().unwrap_or_else(PoisonError::into_inner);
            let tried = prepare(&file, &vec![b' '; room]).and_then(|_| fs::remove_file(beside(&file)));
            (Then::Begin(order), tried)
        }));
    }

    /// Waits until something has been written, or could not be. Cancel-safe.
    pub(in crate::daemon) async fn written(&mut self) -> (Then, io::Result<()>) {
        match self.writing.join_next().await {
            Some(Ok(done)) => done,
            Some(Err(error)) => (Then::Nothing, Err(error.into())),
            None => std::future::pending().await,
        }
    }

    /// Whether something is being written.
    pub(in crate::daemon) fn is_writing(&self) -> bool {
        !self.writing.is_empty()
    }

    /// Where it stands.
    pub(in crate::daemon) fn file(&self) -> &Path {
        &self.file
    }
}

/// On a disk: beside a pid file that the operator put on one, else where state is.
fn place(worker: &Path) -> PathBuf {
    if worker == Path::new(Options::VRRP_PID_FILE) {
        return Path::new(FOLDER).join(NAME);
    }
    if ["/run", "/var/run"].iter().any(|folder| worker.starts_with(folder)) {
        let flat = worker.display().to_string().trim_start_matches('/').replace('/', "-");
        return Path::new(FOLDER).join(format!("{NAME}-{flat}"));
    }
    let mut folder = worker.to_owned().into_os_string();
    folder.push(".d");
    PathBuf::from(folder).join(NAME)
}

/// This run of the host.
fn boot() -> String {
    let id = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    id.trim().to_owned()
}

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
    // With names: another build may read it.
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
    let holds = |ordered: &Ordered| {
        ordered.duty == Duty::Maintenance && !ordered.remark.until_boot
            || is_same_boot && ordered.duty != Duty::Ordinary
    };
    let duties = written.instances.into_iter().filter(|duty| holds(&duty.ordered));
    Ok((duties.map(|duty| (duty.instance, duty.ordered)).collect(), written.unmanaged_services))
}

/// Puts a text in the place of the file, or takes the file away when there is none; it is on the disk then.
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
    file.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
}

/// Writes a text to the disk, beside the file.
fn prepare(file: &Path, text: &[u8]) -> io::Result<()> {
    if let Some(folder) = file.parent()
        && let Err(error) = DirBuilder::new().mode(0o755).recursive(true).create(folder)
        && !folder.is_dir()
    {
        return Err(error);
    }
    let new = beside(file);
    // Of a predecessor that was killed here.
    drop(fs::remove_file(&new));
    let mut open = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    let written = open.write_all(text).and_then(|()| open.sync_all());
    if written.is_err() {
        // What there is of it only takes room.
        drop(fs::remove_file(&new));
    }
    written
}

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
    fn a_boot_ends_holds_and_what_was_to_end_with_it_and_nothing_else() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("deeper").join(NAME);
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
        assert_eq!(fs::read_dir(folder.path().join("deeper")).unwrap().count(), 0);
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
        for (worker, want) in [
            ("/run/vrrp.pid", "/var/lib/vrrpd/maintenance"),
            ("/run/keepalived/vrrp_a.pid", "/var/lib/vrrpd/maintenance-run-keepalived-vrrp_a.pid"),
            ("/srv/a/vrrp.pid", "/srv/a/vrrp.pid.d/maintenance"),
        ] {
            assert_eq!(place(Path::new(worker)), Path::new(want));
        }
    }
}
