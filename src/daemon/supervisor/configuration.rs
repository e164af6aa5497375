//! The configuration as the daemon reads it: a process of its own reads, looks up what needs a look at this host, and
//! says what it found; problems go to the log, and a verdict says whether to run it.

use std::ffi::OsString;
use std::fs::{self, DirBuilder, Metadata, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use nix::unistd::Group;
use serde::{Deserialize, Serialize};
use tracing::{error, warn};
use vrrpd_config::{Fingerprint, ModelUpdate, Problem, Reading, ServerUpdate, read_update};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::{GlobalDefs, InstanceKey, Model, VrrpInstance};
use vrrpd_model::units::IfName;
use vrrpd_model::units::any_bytes::bytes_of;
use vrrpd_sys::notify::Envelope;
use vrrpd_sys::os;
use vrrpd_sys::script::ScriptPermissions;

use super::command_line::CommandLine;
use crate::cli::{MessageFormat, Options, exit, told};
use crate::daemon::ipc::instances::Instances;
use crate::daemon::ipc::vrrp::{Pool, Pools, StoredConfig};

/// How long a file must have been left alone.
const QUIET: Duration = Duration::from_millis(100);
/// The same when nobody has it open to write to it: one that is written in several goes is opened again at once.
const CLOSED: Duration = Duration::from_millis(30);
/// After this time a file is taken as it is, whoever still writes to it.
const PATIENCE: Duration = Duration::from_secs(1);

/// What to read, and what for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::daemon) struct Wanted {
    given: CommandLine,
    purpose: Purpose,
    /// Sent separately, because it can exceed the socket buffer.
    #[serde(skip)]
    prior: Prior,
}

/// What the reader needs to know about the running daemon.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::daemon) struct Prior {
    /// Fingerprints of the running virtual servers, in file order.
    texts: Vec<Option<Fingerprint>>,
    /// Interfaces that the configuration may name even if they have been deleted.
    interfaces: Vec<IfName>,
}

/// What for.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Purpose {
    Start,
    Reload {
        /// `reload_check_config` of the configuration that runs.
        report: Option<OsString>,
        /// How many copies have been kept by now.
        copies: u32,
    },
}

/// What came of it.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) struct Findings {
    /// What may run. Of one that cannot, what it says of the daemon itself: that counts before it is known whether the
    /// whole can run.
    pub(in crate::daemon) model: Model,
    /// Its instances, which nobody looks into on their way through a reload.
    pub(in crate::daemon) instances: Instances,
    /// Interfaces are to be made for some of them.
    pub(in crate::daemon) needs_names: bool,
    /// Names and keys of the instances whose authentication is unusable.
    unusable_authentication: Vec<(String, InstanceKey)>,
    /// Its virtual servers, when the findings have been judged.
    #[serde(skip)]
    pub(in crate::daemon) pools: Pools,
    found: Vec<Found>,
    /// Of that.
    pub(in crate::daemon) permissions: ScriptPermissions,
    pub(in crate::daemon) envelope: Envelope,
    refusal: Option<Refusal>,
    /// It was rejected because of a resource shortage, so reading it again may succeed.
    pub(in crate::daemon) hit_shortage: bool,
    /// Lines for the log, in the order of the file, and whether each is a reason for the refusal.
    remarks: Vec<(String, bool)>,
}

/// A virtual server.
#[derive(Debug, Serialize, Deserialize)]
enum Found {
    New(Pool),
    /// It is the one at this place of the configuration that runs.
    Unchanged(u32),
}

/// Why a configuration is not run.
#[derive(Debug, Serialize, Deserialize)]
struct Refusal {
    /// Exit status of a start.
    status: u8,
    /// What the remarks do not say.
    reason: Option<String>,
}

impl Wanted {
    pub(in crate::daemon) fn for_start(options: &Options) -> Self {
        Self::new(options, Purpose::Start)
    }

    /// `current` runs.
    pub(in crate::daemon) fn for_reload(options: &Options, current: &GlobalDefs, copies: u32) -> Self {
        let report = current.reload.report.as_ref().map(|report| report.clone().into_os_string());
        Self::new(options, Purpose::Reload { report, copies })
    }

    /// What is still as it is in `current` need not be read.
    pub(in crate::daemon) fn after(mut self, current: &StoredConfig) -> Self {
        // A copy has everything.
        let known = current.pools().iter().filter(|_| current.global.reload.copies.is_none());
        self.prior.texts = known.map(|pool| pool.text).collect();
        self
    }

    /// Accepts these interface names even if the interfaces no longer exist.
    pub(in crate::daemon) fn with_known_interfaces(mut self, names: Vec<IfName>) -> Self {
        self.prior.interfaces = names;
        self
    }

    fn new(options: &Options, purpose: Purpose) -> Self {
        Self { given: CommandLine::of(options), purpose, prior: Prior::default() }
    }

    pub(in crate::daemon) fn take_prior(&mut self) -> Prior {
        std::mem::take(&mut self.prior)
    }

    pub(in crate::daemon) fn with_prior(self, prior: Prior) -> Self {
        Self { prior, ..self }
    }

    pub(in crate::daemon) fn is_for_start(&self) -> bool {
        matches!(self.purpose, Purpose::Start)
    }

    /// Waits until nobody has written to the main file for a moment: what stands there may be a part that looks whole,
    /// and the instances behind it would be given up. At a start there is nothing to lose.
    pub(in crate::daemon) fn settle(&self) {
        let until = Instant::now() + PATIENCE;
        if matches!(self.purpose, Purpose::Reload { .. }) {
            while let Some(rest) =
                unsettled(self.given.file(), until.saturating_duration_since(Instant::now()))
            {
                thread::sleep(rest);
            }
        }
    }

    /// Reads it. `then` is called between that and the look-ups.
    pub(in crate::daemon) fn read(self, then: impl FnOnce()) -> Findings {
        let (reading, shortage) = shortage::detect(|| {
            read_update(&self.given.request(), &self.prior.texts, &self.prior.interfaces)
        });
        let global = reading.model.as_ref().map(|update| update.base.global.clone()).unwrap_or_default();
        let mut remarks: Vec<(String, bool)> =
            reading.problems.iter().map(|problem| (problem.to_string(), false)).collect();
        let all = reading.problems.clone();
        let (is_reload, copies) = match &self.purpose {
            Purpose::Start => (false, 0),
            Purpose::Reload { copies, .. } => (true, *copies),
        };
        let mut unwritten: Vec<String> = keep_copy(&reading, copies).err().into_iter().collect();
        let judged = match self.purpose {
            Purpose::Start => reading.for_start().map_err(|refusal| {
                blame(&mut remarks, &all, &refusal.problems);
                Refusal { status: refusal.status, reason: None }
            }),
            Purpose::Reload { report: Some(report), .. } if reading.exit_status() != 0 => {
                let report = PathBuf::from(report);
                unwritten.extend(write_report(&reading, &report).err());
                let reason = format!("New config failed validation, see {} for details", report.display());
                Err(Refusal { status: 0, reason: Some(reason) })
            }
            Purpose::Reload { report, .. } => {
                let report = report.map(PathBuf::from);
                unwritten.extend(report.and_then(|report| write_report(&reading, &report).err()));
                reading.for_reload().map_err(|refusal| {
                    blame(&mut remarks, &all, &refusal.problems);
                    Refusal { status: 0, reason: None }
                })
            }
        };
        // Most likely an editor that has emptied the file and not yet written it.
        let judged = judged.and_then(|update| {
            let reason = || Refusal { status: 0, reason: Some("the configuration is empty".to_owned()) };
            if is_reload && update == ModelUpdate::default() { Err(reason()) } else { Ok(update) }
        });
        // An agent or an interface that could not be queried would be treated as missing.
        let judged = shortage.map_or(judged, |cause| {
            Err(Refusal {
                status: exit::FATAL,
                reason: Some(format!("cannot check it, the host is {cause}")),
            })
        });
        remarks.extend(unwritten.into_iter().map(|line| (line, false)));
        then();
        let (model, servers, refusal) = match judged {
            Ok(update) => (update.base, update.virtual_servers, None),
            Err(refusal) => (Model { global, ..Model::default() }, Vec::new(), Some(refusal)),
        };
        let mut model = self.given.overrule(model);
        remarks.extend(find_group(&mut model.global).err().map(|line| (line, false)));
        // A virtual server with a script is never skipped.
        let permissions =
            ScriptPermissions::with_servers(&model, servers.iter().filter_map(ServerUpdate::parsed));
        let envelope = Envelope::new(&model.global);
        let found = servers.into_iter().map(Found::from).collect();
        let needs_names = !model.own_interfaces().is_empty();
        let unusable = model.instances.iter().filter(|instance| instance.authentication_unusable);
        let unusable_authentication =
            unusable.map(|instance| (instance.name.clone(), instance.key())).collect();
        let instances = Instances::take(&mut model);
        let pools = Pools::new();
        Findings {
            model,
            instances,
            needs_names,
            unusable_authentication,
            pools,
            found,
            permissions,
            envelope,
            refusal,
            hit_shortage: shortage.is_some(),
            remarks,
        }
    }
}

impl From<ServerUpdate> for Found {
    fn from(update: ServerUpdate) -> Self {
        match update {
            ServerUpdate::Parsed(server, fingerprint) => Self::New(Pool::new(&server, fingerprint)),
            ServerUpdate::Unchanged(index) => Self::Unchanged(index),
        }
    }
}

/// `control_group`: a name service may take its time, so the number is looked up here.
fn find_group(global: &mut GlobalDefs) -> Result<(), String> {
    let Some(group) = &mut global.control_group else { return Ok(()) };
    group.gid = Group::from_name(&group.name).ok().flatten().map(|found| found.gid.as_raw());
    let unknown = || format!("control_group: there is no group `{}`; only root may steer", group.name);
    group.gid.map(drop).ok_or_else(unknown)
}

/// Marks the remarks on `reasons`, which are some of `all`, in their order.
fn blame(remarks: &mut [(String, bool)], all: &[Problem], reasons: &[Problem]) {
    let mut reasons = reasons.iter().peekable();
    for ((_, is_reason), problem) in remarks.iter_mut().zip(all) {
        *is_reason = reasons.next_if_eq(&problem).is_some();
    }
}

impl Findings {
    /// Judges a start as keepalived judges it, and logs why it cannot be.
    ///
    /// # Errors
    /// The exit status when it cannot be run.
    pub(in crate::daemon) fn for_start(mut self) -> Result<Self, u8> {
        self.log();
        let Some(refusal) = &self.refusal else {
            self.settle(&[]);
            return Ok(self.whole());
        };
        error!("the configuration cannot be run (exit status {})", refusal.status);
        Err(refusal.status)
    }

    /// The same for a reload of a daemon that runs by `current`, with the virtual servers that [`Wanted::after`] told of.
    ///
    /// # Errors
    /// When it is not usable, with the reason if it has not been logged.
    pub(in crate::daemon) fn for_reload(
        mut self,
        current: &GlobalDefs,
        before: &[Pool],
    ) -> Result<Self, Option<String>> {
        self.log();
        if let Some(refusal) = self.refusal {
            return Err(refusal.reason);
        }
        if self.model.global.place != current.place {
            let words = "`net_namespace`, `net_namespace_ipvs`, `instance` and `disable_local_igmp` cannot be changed \
                         by a reload";
            return Err(Some(words.to_owned()));
        }
        self.settle(before);
        Ok(self)
    }

    /// Rejects a reload or upgrade that would put a running instance in FAULT for its authentication. An instance that
    /// is new, or already in FAULT for that reason, does not block changes to the others.
    ///
    /// # Errors
    /// The reason, in the form that [`Self::for_reload`] uses.
    pub(in crate::daemon) fn check_authentication(
        self,
        running: impl FnOnce() -> Vec<Arc<VrrpInstance>>,
    ) -> Result<Self, Option<String>> {
        if self.unusable_authentication.is_empty() {
            return Ok(self);
        }
        let is_affected = |old: &&Arc<VrrpInstance>| {
            let old_key = old.key();
            !old.authentication_unusable
                && self.unusable_authentication.iter().any(|(name, key)| *name == old.name || *key == old_key)
        };
        match running().iter().find(is_affected) {
            Some(old) => Err(Some(format!("the authentication of vrrp_instance `{}` is unusable", old.name))),
            None => Ok(self),
        }
    }

    /// The same with the instances in the Model.
    pub(in crate::daemon) fn whole(mut self) -> Self {
        self.model.instances = std::mem::take(&mut self.instances).unpack();
        self
    }

    /// Puts the virtual servers together; `before` has those that did not change.
    fn settle(&mut self, before: &[Pool]) {
        let pool = |found| match found {
            Found::New(pool) => pool,
            Found::Unchanged(place) => before[place as usize].clone(),
        };
        self.pools = std::mem::take(&mut self.found).into_iter().map(pool).collect();
    }

    /// What there is to say of it, a line each.
    pub(in crate::daemon) fn lines(&self) -> Vec<String> {
        self.remarks.iter().map(|(line, _)| line.clone()).collect()
    }

    fn log(&self) {
        for (line, is_reason) in &self.remarks {
            if *is_reason { error!("{line}") } else { warn!("{line}") }
        }
    }
}

/// How much longer to leave a file alone, at most `left`.
fn unsettled(file: &Path, left: Duration) -> Option<Duration> {
    let about = fs::metadata(file).ok().filter(Metadata::is_file)?;
    let age = about.modified().ok()?.elapsed().ok()?;
    let is_closed = age < QUIET && fs::File::open(file).is_ok_and(|file| os::nobody_writes(&file));
    let quiet = if is_closed { CLOSED } else { QUIET };
    quiet.checked_sub(age).map(|rest| rest.min(left)).filter(|rest| !rest.is_zero())
}

/// `reload_check_config`: whatever `-t` would report goes here.
fn write_report(reading: &Reading<ModelUpdate>, report: &Path) -> Result<(), String> {
    let text = told(&reading.problems, MessageFormat::Log, false);
    let written = file(report).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| format!("{} cannot be written: {error}", report.display()))
}

/// `config_save_dir`: what was read, for those who wonder later.
fn keep_copy(reading: &Reading<ModelUpdate>, number: u32) -> Result<(), String> {
    let folder = reading.model.as_ref().and_then(|update| update.base.global.reload.copies.as_ref());
    let (Some(folder), Some(text)) = (folder, &reading.copy) else { return Ok(()) };
    // The name is that of the daemon's process.
    let path = folder.join(format!("keepalived.conf.{}.{number}", parent_id()));
    let made = match DirBuilder::new().mode(0o700).create(folder) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => file(&path),
    };
    let written = made.and_then(|mut file| file.write_all(&bytes_of(text)));
    written.map_err(|error| format!("{} cannot be written: {error}", path.display()))
}

/// An emptied file that only its owner may read: there may be passwords in what it gets.
fn file(path: &Path) -> io::Result<fs::File> {
    let mut options = OpenOptions::new();
    let options = options.write(true).create(true).truncate(true).mode(0o600);
    options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path)
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn only_a_file_that_was_written_just_now_is_waited_for() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("daemon.conf");
        let waits = |left| unsettled(&path, left).is_some();
        assert!(!waits(PATIENCE), "there is none");
        let file = fs::File::create(&path).unwrap();
        for (age, want) in [(QUIET * 2, false), (Duration::ZERO, true)] {
            file.set_modified(SystemTime::now() - age).unwrap();
            assert_eq!(waits(PATIENCE), want, "{age:?}");
        }
        assert!(!waits(Duration::ZERO), "not for ever");
        file.set_modified(SystemTime::now() - CLOSED * 2).unwrap();
        assert!(waits(PATIENCE), "somebody may go on to write");
        drop(file);
        assert!(!waits(PATIENCE), "nobody can");
    }
}
