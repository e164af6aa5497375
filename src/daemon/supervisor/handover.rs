//! What a supervisor tells the program that takes its place, as text with a number for its form: the reader is another
//! version.
//!
//! It is JSON, so a field can be added: `#[serde(default)]` lets the next version read the text of this one without it.
//! Whoever changes what a field means, or takes one away, gives the form another number.

use std::os::fd::RawFd;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use vrrpd_model::config::{Fifo, InstanceKey, Model, Place, Test};
use vrrpd_model::units::IfName;
use vrrpd_proto::vrrp::Memory;
use vrrpd_sys::kernel::{ChangedSetting, LocalIgmp};

use super::bare::{self, bare};
use super::known_interfaces::interface_names;
use crate::cli::ProgramName;
use crate::daemon::ipc::checker::Traces;
use crate::daemon::ipc::state_file::MAGIC;
use crate::daemon::process::pid_paths::PidPaths;

/// Number of the form.
const FORM: u32 = 1;
/// What this program calls itself.
pub(super) const VERSION: &str = ProgramName::Vrrpd.with_version();

/// Everything.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) struct Handover {
    pub(super) form: u32,
    /// The form of the memory in which a worker says what its instances do.
    pub(super) states: u64,
    /// Who wrote this.
    pub(super) version: String,
    /// Why the program that was to take over gave the place back; then this goes to who wrote it.
    #[serde(default)]
    pub(super) failed: Option<String>,
    pub(super) open: Open,
    /// What no reload can change.
    pub(super) place: Place,
    pub(super) pid_files: PidPaths,
    /// How often the configuration has been read.
    pub(super) readings: u32,
    pub(super) local_igmp: LocalIgmp,
    /// Settings of the kernel that are changed.
    pub(super) settings: Vec<ChangedSetting>,
    /// Checks that have succeeded.
    pub(super) proven: Vec<Test>,
    pub(super) instances: Vec<Known>,
    pub(super) fifos: Vec<OpenFifo>,
    /// What of the configuration may stand in the kernel.
    #[serde(deserialize_with = "bare::one")]
    pub(super) model: Model,
    pub(super) balancing: Balancing,
    /// The last changes of instances, each for itself: one of a kind that the next version does not know is left out.
    #[serde(default)]
    pub(super) changes: Vec<Value>,
    /// Interfaces that the configuration may name even if they have been deleted.
    #[serde(default)]
    pub(super) interfaces: Vec<IfName>,
}

/// Numbers of descriptors and of processes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Open {
    /// The program that takes over, as it was executed.
    pub(super) successor: RawFd,
    /// The program that has served so far, if it is to go on.
    pub(super) program: RawFd,
    /// Its configuration, as only it can read it.
    pub(super) running: RawFd,
    /// What the other program has read, as only that one can.
    pub(super) found: RawFd,
    /// Who waits for the outcome.
    pub(super) order: Option<RawFd>,
    /// The pid files of the daemon and its worker.
    pub(super) pid_files: [RawFd; 2],
    /// That of the process that balances.
    pub(super) checkers: Option<RawFd>,
    /// The process that speaks VRRP and serves on, with its socket.
    pub(super) worker: Option<(i32, RawFd)>,
    /// The same of BFD.
    #[serde(default)]
    pub(super) bfd: Option<OpenBfd>,
    /// Where people and programs ask.
    #[serde(default)]
    pub(super) doors: Vec<RawFd>,
    /// Where orders come in.
    #[serde(default)]
    pub(super) steering: Option<RawFd>,
    /// Where that one says what its instances do.
    pub(super) states: RawFd,
    /// The process that goes on if the next program dies; it ends when it hears so.
    #[serde(default)]
    pub(super) fallback: Option<RawFd>,
}

/// The process that speaks BFD and serves on, with its socket, and what it leaves to the next.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct OpenBfd {
    pub(super) speaker: Option<(i32, RawFd)>,
    pub(super) keepsakes: [RawFd; 3],
}

impl Open {
    /// All of them.
    pub(super) fn all(&self) -> impl Iterator<Item = RawFd> {
        let Self {
            successor,
            program,
            running,
            found,
            order,
            pid_files,
            checkers,
            worker,
            bfd,
            doors,
            steering,
            states,
            fallback,
        } = self;
        let some = [*successor, *program, *running, *found, *states].into_iter();
        let more =
            [*order, *checkers, *steering, *fallback, worker.map(|(_, socket)| socket)].into_iter().flatten();
        let sessions =
            bfd.iter().flat_map(|bfd| bfd.keepsakes.into_iter().chain(bfd.speaker.map(|(_, socket)| socket)));
        some.chain(sessions).chain(*pid_files).chain(doors.iter().copied()).chain(more)
    }
}

/// An instance.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) struct Known {
    pub(super) instance: InstanceKey,
    /// Its name in the memory of the worker.
    pub(super) number: u64,
    pub(super) memory: Memory,
}

/// A FIFO that is held open, so that no line is lost.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct OpenFifo {
    pub(super) fifo: Fifo,
    pub(super) open: RawFd,
    /// It goes with the daemon.
    pub(super) made: bool,
}

/// What the process that balances leaves beside the kernel's table.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Balancing {
    /// There has been one.
    pub(super) has_served: bool,
    /// The initial quorums have not all been reported.
    #[serde(default)]
    pub(super) quorum_pending: bool,
    pub(super) traces: Traces,
    /// Firewall marks of virtual servers.
    pub(super) marks: Vec<((String, vrrpd_model::config::virtual_server::Protocol), u32)>,
    /// `MISC_CHECK` commands that have taken effect by succeeding.
    #[serde(default)]
    pub(super) proven: Vec<vrrpd_model::config::Command>,
}

impl Handover {
    /// Without descriptors, and nothing but what stands in `model`: the rest is for who writes it.
    pub(super) fn of(model: &Model, pid_files: &PidPaths) -> Self {
        let bare = bare(model.clone());
        let mut global = bare.global;
        global.balancing = model.global.balancing.clone();
        // They stand beside it.
        global.balancing.marks.given.clear();
        Self {
            form: FORM,
            states: MAGIC,
            version: VERSION.to_owned(),
            failed: None,
            open: Open::default(),
            place: model.global.place.clone(),
            pid_files: pid_files.clone(),
            readings: 0,
            local_igmp: LocalIgmp::default(),
            settings: Vec::new(),
            proven: Vec::new(),
            instances: Vec::new(),
            fifos: Vec::new(),
            model: Model {
                global,
                virtual_server_groups: model.virtual_server_groups.clone(),
                virtual_servers: model.virtual_servers.clone(),
                ..bare
            },
            balancing: Balancing::default(),
            changes: Vec::new(),
            interfaces: Vec::new(),
        }
    }

    /// [`Self::interfaces`], or those of the model if an older version handed over no list.
    pub(super) fn known_interfaces(&self) -> Vec<IfName> {
        if self.interfaces.is_empty() {
            interface_names(&self.model).cloned().collect()
        } else {
            self.interfaces.clone()
        }
    }

    /// Understands the text of another version, or says why that cannot be.
    pub(super) fn read(text: &[u8]) -> Result<Self, String> {
        /// What every form has.
        #[derive(Deserialize)]
        struct Any {
            form: u32,
            version: String,
        }
        let damaged =
            |error: serde_json::Error| format!("what the running daemon hands over cannot be read: {error}");
        let Any { form, version } = serde_json::from_slice(text).map_err(damaged)?;
        if form != FORM {
            return Err(format!("{version} hands over in form {form}, and {VERSION} reads form {FORM}"));
        }
        let handover: Self = serde_json::from_slice(text).map_err(damaged)?;
        if handover.states != MAGIC {
            return Err(format!("the states of {version} have a form that {VERSION} does not read"));
        }
        Ok(handover)
    }
}

#[cfg(test)]
#[path = "handover_tests.rs"]
mod tests;
