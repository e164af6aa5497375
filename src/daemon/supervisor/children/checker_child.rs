//! How the supervisor starts a checker process, and what it has granted to the latest one.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::process::Stdio;

use vrrpd_proto::balancer::StatusCursor;
use vrrpd_sys::log::{LogRelay, LogSettings};

use crate::daemon::ipc::checker::{FromChecker, ProbeSetup, ToChecker};
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::packed::Packed;
use crate::daemon::process::privileges::Privileges;
use crate::daemon::process::signals;
use crate::daemon::subprocess::child::{Child, heartbeat_file};
use crate::daemon::subprocess::role::Role;
use crate::daemon::subprocess::supervised::WorkerKind;

/// The log settings and the sockets with which the supervisor starts each checker process.
pub(super) struct Kind {
    log: LogSettings,
    /// The socket on which the BFD process publishes session states.
    sessions: OwnedFd,
    /// The socket on which the VRRP process receives the results of probes.
    probe_results: OwnedFd,
    /// `None` before the first process.
    mode: Option<Mode>,
    /// Writes the log file of a process that only runs probes.
    log_relay: Option<LogRelay>,
}

/// The task of a checker process and the privileges that it keeps for it. Neither can be extended later.
#[derive(Clone)]
pub(super) enum Mode {
    /// The process only runs probes. It is unprivileged, and therefore not trusted.
    Probes(ProbeSetup),
    Ipvs(Privileges),
}

/// The state of a checker process that has been sent [`ToChecker::Retire`], and reads no further message.
pub(super) struct Retirement {
    /// The last configuration that the process was sent.
    pub(super) config: Option<Packed<WorkerConfig>>,
    /// A status query that the next process must answer.
    pub(super) status_query: Option<StatusCursor>,
}

impl Kind {
    pub(super) fn new(log: LogSettings, sessions: OwnedFd, probe_results: OwnedFd) -> Self {
        Self { log, sessions, probe_results, mode: None, log_relay: None }
    }

    /// Sets the mode of the process that is started next.
    pub(super) fn set_mode(&mut self, mode: Mode) {
        self.mode = Some(mode);
    }

    pub(super) fn manages_ipvs(&self) -> bool {
        matches!(self.mode, Some(Mode::Ipvs(_)))
    }

    /// Whether the latest process can apply a reloaded configuration for which a new one would get the mode `wanted`.
    pub(super) fn can_serve(&self, wanted: &Mode) -> bool {
        match (&self.mode, wanted) {
            (Some(Mode::Ipvs(granted)), Mode::Ipvs(needed)) => granted.covers(*needed),
            (Some(Mode::Ipvs(_)), Mode::Probes(_)) => true,
            // A reload reads each `ca_file` again, which may take root.
            (Some(Mode::Probes(running)), Mode::Probes(wanted)) => {
                running.privileges.covers(wanted.privileges)
                    && running.confinement == wanted.confinement
                    && !wanted.has_ca_files
            }
            (Some(Mode::Probes(_)) | None, _) => false,
        }
    }
}

impl WorkerKind for Kind {
    type ToWorker = ToChecker;
    type FromWorker = FromChecker;
    const NAME: &'static str = "the checker process";

    fn spawn(&mut self) -> io::Result<Child<ToChecker, FromChecker>> {
        let heartbeat = heartbeat_file()?;
        let (role, stdout) = (Role::Checker(self.log.clone()), Stdio::from(heartbeat.share()?));
        let is_trusted = self.manages_ipvs();
        let mut descriptors = vec![self.probe_results.as_fd()];
        if is_trusted {
            descriptors.push(self.sessions.as_fd());
        } else if let Some(path) = &self.log.file {
            if self.log_relay.is_none() {
                self.log_relay = Some(signals::with_all_blocked(|| LogRelay::start(path))?);
            }
            descriptors.extend(self.log_relay.as_ref().map(AsFd::as_fd));
        }
        let child = Child::spawn("Healthcheck", &role, stdout, &descriptors)?.with_heartbeat(heartbeat);
        Ok(if is_trusted { child } else { child.untrusted() })
    }
}
