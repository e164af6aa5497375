//! The handover: the JSON document in which a supervisor passes its state to the binary that replaces it.
//!
//! The reader may be another version, so the JSON names must not change. A new field needs `#[serde(default)]`. Removing a
//! field or changing its meaning needs a new [`FORMAT`].

use std::fs::File;
use std::io;
use std::os::fd::RawFd;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use vrrpd_control::InstanceTransition;
use vrrpd_control::moves::MoveRecords;
use vrrpd_model::config::virtual_server::Protocol;
use vrrpd_model::config::{Command, Fifo, InstanceKey, Model, Place, Test};
use vrrpd_model::text::{Redacted, Secret};
use vrrpd_model::units::IfName;
use vrrpd_proto::vrrp::ReplayState;
use vrrpd_sys::kernel::{ChangedSetting, LocalIgmp};

use crate::cli::{DefaultFile, ProgramName};
use crate::daemon::ipc::checker::UndoLog;
use crate::daemon::ipc::checker_resume::Resume;
use crate::daemon::ipc::config_errors::ErrorBaseline;
use crate::daemon::ipc::state_file::MAGIC;
use crate::daemon::process::exec;
use crate::daemon::process::pid_paths::PidPaths;
use crate::daemon::stored;
use crate::daemon::supervisor::kernel_model::kernel_part;

/// Version of the handover format.
const FORMAT: u32 = 1;
/// The oldest version that this binary can replace, or be replaced by, while the daemon runs.
const OLDEST_COMPATIBLE: [u32; 3] = [2, 0, 0];
/// Name and version of this binary.
pub(super) const VERSION: &str = ProgramName::Vrrpd.with_version();

/// The state that a supervisor passes to the next binary.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct UpgradeHandover {
    #[serde(rename = "form")]
    format: u32,
    /// The magic number of the state file, which identifies its layout.
    #[serde(rename = "states")]
    state_file_magic: u64,
    /// Name and version of the binary that wrote the handover.
    pub(super) version: String,
    /// Why the new binary could not take over. Set only in a rollback, which returns the handover to the old
    /// binary.
    #[serde(default)]
    pub(super) failed: Option<String>,
    pub(crate) open: OpenFiles,
    /// The network namespace and the other settings that cannot change while the daemon runs.
    pub(super) place: Place,
    pub(super) pid_files: PidPaths,
    /// The configuration file that the daemon chose at its start; `None` with `-f`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) default_file: Option<DefaultFile>,
    /// Number of reloads so far.
    #[serde(rename = "readings")]
    pub(crate) reloads: u32,
    pub(crate) local_igmp: LocalIgmp,
    /// The sysctls that have been changed and must be restored.
    pub(crate) settings: Vec<ChangedSetting>,
    /// Health checks that were ignored until their first success, and have succeeded.
    pub(crate) proven: Vec<Test>,
    pub(crate) instances: Vec<SavedInstance>,
    pub(crate) fifos: Vec<OpenFifo>,
    /// The parts of the running configuration that may have been added to the kernel.
    #[serde(with = "stored::model")]
    pub(crate) model: Model,
    #[serde(rename = "balancing")]
    pub(crate) checker: CheckerState,
    /// Recent state changes of instances. Each is parsed separately, so that an unknown kind loses only that entry.
    #[serde(default)]
    pub(crate) changes: Vec<Value>,
    /// Interfaces that the configuration may name even if they have been deleted.
    #[serde(default)]
    pub(crate) interfaces: Vec<IfName>,
    /// Hashes of the running configuration and its errors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) error_baseline: Option<ErrorBaseline>,
    /// The summary of the edits that the upgrade applies, for its reply.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) plan: String,
    /// The alerts about other nodes, raised or not yet. Each is parsed separately, like the state changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) node_alerts: Vec<Value>,
    /// The limits of automatic switchovers, and the warnings about failed moves.
    #[serde(default, skip_serializing_if = "MoveRecords::is_empty")]
    pub(crate) moves: MoveRecords,
    /// The ID that selected the `@ID` lines of the running configuration.
    pub(crate) config_id: String,
}

/// The file descriptors that stay open across `execve`, and the pids of the processes that keep running.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct OpenFiles {
    /// The open executable of the version that the upgrade switches to.
    #[serde(rename = "successor")]
    pub(super) new_binary: RawFd,
    /// Descriptor of the executable that ran before the upgrade. It is executed again if the upgrade is rolled back.
    #[serde(rename = "program")]
    pub(super) old_binary: RawFd,
    /// The running configuration as the old binary has serialized it, for a rollback.
    #[serde(rename = "running")]
    pub(super) old_config: RawFd,
    /// The configuration that the new binary has serialized in its preflight check.
    #[serde(rename = "found")]
    pub(super) new_config: RawFd,
    /// The connection on which `vrrpd upgrade` waits for the result.
    #[serde(rename = "order")]
    pub(super) client: Option<RawFd>,
    /// The pid files of the supervisor and the VRRP process.
    pub(crate) pid_files: [RawFd; 2],
    /// The pid file of the checker process.
    #[serde(rename = "checkers")]
    pub(crate) checker_pid_file: Option<RawFd>,
    /// Pid and socket of the VRRP process.
    pub(crate) worker: Option<(i32, RawFd)>,
    #[serde(default)]
    pub(crate) bfd: Option<OpenBfd>,
    /// The listening sockets for status and metrics requests.
    #[serde(default, rename = "doors")]
    pub(crate) listeners: Vec<RawFd>,
    /// The listening socket for operator commands.
    #[serde(default, rename = "steering")]
    pub(crate) command_socket: Option<RawFd>,
    /// Descriptor of the file in which the VRRP process saves the states of its instances.
    pub(crate) states: RawFd,
    /// The socket to the process that rolls back to the old binary if the upgrade fails.
    #[serde(default, rename = "fallback")]
    pub(super) rollback: Option<RawFd>,
}

/// The BFD file descriptors that stay open across an upgrade.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct OpenBfd {
    /// Pid and socket of the active BFD process.
    #[serde(rename = "speaker")]
    pub(crate) process: Option<(i32, RawFd)>,
    /// The shared memory and the socket pair through which a BFD process passes its sessions to the next one.
    #[serde(rename = "keepsakes")]
    pub(crate) session_store: [RawFd; 3],
}

impl OpenFiles {
    /// Returns the numbers of all file descriptors that stay open across the upgrade.
    pub(super) fn all(&self) -> impl Iterator<Item = RawFd> {
        let Self {
            new_binary,
            old_binary,
            old_config,
            new_config,
            client,
            pid_files,
            checker_pid_file: checkers,
            worker,
            bfd,
            listeners,
            command_socket,
            states,
            rollback,
        } = self;
        let required = [*new_binary, *old_binary, *old_config, *new_config, *states].into_iter();
        let optional = [*client, *checkers, *command_socket, *rollback, worker.map(|(_, socket)| socket)];
        let bfd_socket = bfd.and_then(|bfd| bfd.process).map(|(_, socket)| socket);
        let session_store = bfd.iter().flat_map(|bfd| bfd.session_store);
        let required = required.chain(session_store).chain(*pid_files).chain(listeners.iter().copied());
        required.chain(bfd_socket).chain(optional.into_iter().flatten())
    }
}

/// The state of one VRRP instance that an upgrade passes to the new binary.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SavedInstance {
    pub(crate) instance: InstanceKey,
    /// The key of the instance's record in the state file.
    pub(crate) number: u64,
    pub(crate) memory: ReplayState,
}

/// A notify FIFO that stays open during the upgrade, so that no line is lost.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct OpenFifo {
    pub(crate) fifo: Fifo,
    pub(crate) open: RawFd,
    /// Whether the daemon created the notify FIFO, and must therefore remove it at shutdown.
    pub(crate) made: bool,
}

/// The state of the checker process, apart from the IPVS table, that an upgrade passes to the new binary.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct CheckerState {
    /// Whether any checker process has filled the IPVS table yet.
    #[serde(rename = "has_served")]
    pub(crate) has_filled_table: bool,
    /// The notifications about virtual and real servers.
    #[serde(default)]
    pub(crate) resume: Resume,
    /// Kernel settings outside the IPVS table that must be restored at shutdown.
    #[serde(rename = "traces")]
    pub(crate) undo: UndoLog,
    /// Firewall marks of virtual servers.
    pub(crate) marks: Vec<((String, Protocol), u32)>,
    /// `MISC_CHECK` commands that were ignored until their first success, and have succeeded.
    #[serde(default)]
    pub(crate) proven: Vec<Command>,
}

/// Why the new binary cannot use the state that the old binary has passed to it in an upgrade.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HandoverError {
    #[error("cannot parse the upgrade state of the running daemon: {0}")]
    Malformed(#[from] serde_json::Error),
    #[error(
        "{version} uses upgrade format {format}, but {VERSION} needs format {FORMAT}; restart the daemon instead"
    )]
    UnknownFormat { version: String, format: u32 },
    #[error("{VERSION} cannot read the state file format of {version}; restart the daemon instead")]
    UnknownStateFile { version: String },
    #[error(
        "the running daemon is {version}, and an upgrade without a failover needs at least 2.0.0. Install 2.0.0 and \
         upgrade to it first, or restart the daemon, which causes a failover on a master"
    )]
    TooOld { version: String },
    #[error("a file descriptor from the previous binary is missing: {0}")]
    MissingDescriptor(io::Error),
    #[error(transparent)]
    Close(io::Error),
}

/// The field of a state change that has its cause with the secrets.
const FULL_CAUSE: &str = "full_cause";
/// The field of a state change that marks its cause as the public form. See [`Redacted::restore`].
const REDACTED: &str = "redacted";

impl UpgradeHandover {
    /// Stores the history of state changes.
    pub(crate) fn add_changes(&mut self, changes: impl Iterator<Item = InstanceTransition>) {
        for change in changes {
            let Ok(mut stored) = serde_json::to_value(&change) else { continue };
            if let Some(full) = change.cause.as_ref().and_then(Redacted::full) {
                stored[FULL_CAUSE] = full.reveal().into();
            }
            stored[REDACTED] = true.into();
            self.changes.push(stored);
        }
    }

    /// Removes and returns the state changes that this version can parse.
    pub(super) fn take_changes(&mut self) -> Vec<InstanceTransition> {
        let mut changes = Vec::new();
        for stored in std::mem::take(&mut self.changes) {
            let Ok(mut change) = InstanceTransition::deserialize(&stored) else { continue };
            let full = stored[FULL_CAUSE].as_str().map(Secret::new);
            let is_redacted = stored[REDACTED].as_bool().unwrap_or(false);
            change.cause = change.cause.map(|cause| cause.restore(full, is_redacted));
            changes.push(change);
        }
        changes
    }

    /// Creates the state that an upgrade passes to the new binary, at first with only the configuration. Each
    /// part of the supervisor then adds its state and descriptors.
    pub(crate) fn new(model: &Model, pid_files: &PidPaths) -> Self {
        let mut stored = kernel_part(model.clone());
        stored.global.balancing = model.global.balancing.clone();
        // The marks are in `CheckerState::marks`.
        stored.global.balancing.marks.given.clear();
        stored.virtual_server_groups.clone_from(&model.virtual_server_groups);
        stored.virtual_servers.clone_from(&model.virtual_servers);
        Self {
            format: FORMAT,
            state_file_magic: MAGIC,
            version: VERSION.to_owned(),
            place: model.global.place.clone(),
            pid_files: pid_files.clone(),
            model: stored,
            ..Self::default()
        }
    }

    /// Whether the instances, static entries or firewall settings of `model` differ from those before the upgrade, as
    /// far as they affect the kernel.
    pub(crate) fn differs_from(&self, model: &Model) -> bool {
        let (old, new) = (&self.model, kernel_part(model.clone()));
        new.instances != old.instances
            || new.statics != old.statics
            || new.global.firewall != old.global.firewall
    }

    /// Serializes the handover into the file that the next binary receives as its standard input.
    pub(super) fn to_file(&self) -> io::Result<File> {
        exec::handover_file(&serde_json::to_vec(self)?)
    }

    /// Parses the state passed across an upgrade, which another version may have written.
    pub(crate) fn read(text: &[u8]) -> Result<Self, HandoverError> {
        /// The fields that every version of the upgrade handover format has.
        #[derive(Deserialize)]
        struct Header {
            form: u32,
            version: String,
        }
        let Header { form: format, version } = serde_json::from_slice(text)?;
        if format != FORMAT {
            return Err(HandoverError::UnknownFormat { version, format });
        }
        if is_too_old(&version) {
            return Err(HandoverError::TooOld { version });
        }

        let handover: Self = serde_json::from_slice(text)?;
        if handover.state_file_magic != MAGIC {
            return Err(HandoverError::UnknownStateFile { version });
        }
        Ok(handover)
    }
}

/// Whether a running daemon cannot switch between `version` and this binary.
pub(super) fn is_too_old(version: &str) -> bool {
    version_number(version).is_some_and(|number| number < OLDEST_COMPATIBLE)
}

/// Returns the major, minor and patch number in a text such as `vrrpd v2.0.0`.
fn version_number(version: &str) -> Option<[u32; 3]> {
    let mut numbers = version.strip_prefix("vrrpd v")?.split(['.', '-', '+']);
    let mut next = || numbers.next()?.parse().ok();
    Some([next()?, next()?, next()?])
}

#[cfg(test)]
mod tests;
