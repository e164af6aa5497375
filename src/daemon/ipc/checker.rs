//! Messages between the supervisor and the checker process.

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{Command, Scheduling, TlsClient};
use vrrpd_proto::balancer::{RealServerOverride, ServerTransition, StatusCursor, StatusPage};
use vrrpd_proto::engine::FailedVirtualServers;
use vrrpd_proto::health::Problem;
use vrrpd_sys::checker::TlsFiles;
use vrrpd_sys::kernel::Timeouts;
use vrrpd_sys::notify::Alert;

use crate::daemon::ipc::checker_resume::{Resume, ResumeUpdate};
use crate::daemon::ipc::probes::ProbeList;
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::confinement::Confinement;
use crate::daemon::process::packed::Packed;
use crate::daemon::process::privileges::Privileges;
use crate::dump::Dump;

/// The state with which a checker process begins to manage IPVS.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Start {
    pub(crate) config: Packed<WorkerConfig>,
    pub(crate) privileges: Privileges,
    /// This is the daemon's first checker process, so `lvs_flush` applies. A restarted process adopts the
    /// IPVS table instead.
    pub(crate) is_first: bool,
    /// A reload has replaced the previous checker process, which was running the health checks of `config`.
    pub(crate) continues_checks: bool,
    /// The notifications of earlier checker processes.
    pub(crate) resume: Box<Resume>,
    /// PID of the checker process of an earlier daemon whose supervisor was killed. It may still be emptying
    /// the IPVS table.
    pub(crate) orphan: Option<i32>,
    /// Whether the instance named in `lvs_sync_daemon` is MASTER.
    pub(crate) is_master: bool,
    /// Kernel settings that previous checker processes may have changed.
    pub(crate) undo_log: UndoLog,
    /// Operator overrides for real servers.
    pub(crate) overrides: Vec<RealServerOverride>,
    /// The `MISC_CHECK` commands that earlier checker processes have reported in [`FromChecker::Proven`].
    pub(crate) proven: Vec<Command>,
    pub(crate) probes: ProbeList,
}

/// The settings of a checker process that only runs probes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ProbeSetup {
    pub(crate) scheduling: Scheduling,
    pub(crate) confinement: Confinement,
    /// The capabilities that the process keeps under its confinement.
    pub(crate) privileges: Privileges,
    /// Whether a probe has a `ca_file`, which the process reads before it drops root.
    pub(crate) has_ca_files: bool,
}

/// Changes to IPVS settings outside the table, recorded so that a replacement checker process can undo them.
/// The undo file and the upgrade handover store this as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UndoLog {
    /// The IPVS connection timeouts before they were changed.
    pub(crate) timeouts: Option<Timeouts>,
    /// `lvs_sync_daemon` was configured, so sync daemons may be running.
    #[serde(rename = "synchronised")]
    pub(crate) had_sync_daemon: bool,
    /// Name of the nftables table most recently created for the `nftables_ipvs` keyword.
    #[serde(rename = "marks")]
    pub(crate) marks_table: Option<String>,
}

/// A message from the supervisor to the checker process.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ToChecker {
    /// The first message to a new checker process, with its initial state.
    Run(Start),
    /// The first message to a checker process that only runs these probes and leaves IPVS alone.
    RunProbes(ProbeSetup, ProbeList),
    /// Replaces the probes that must be run.
    SetProbes(ProbeList),
    /// Tells the checker process to apply a reloaded configuration.
    Reload(Packed<WorkerConfig>),
    /// Whether the instance named in `lvs_sync_daemon` is now MASTER.
    IsMaster(bool),
    /// Replace the operator overrides for real servers.
    SetOverrides(Vec<RealServerOverride>),
    /// Asks whether any real server would get new connections under this override.
    ReviewOverride(RealServerOverride),
    /// Requests the status of one real server. The fields are the ID of the operator command, the virtual
    /// server and the real server.
    QueryRealServer(u32, String, String),
    /// Requests a page of virtual server status, starting at this cursor.
    QueryServers(StatusCursor),
    /// Requests a page of health problems, starting at this cursor. The first page starts at the default cursor.
    QueryProblems(StatusCursor),
    /// Tells the checker process to write a dump file.
    Dump(Dump),
    /// Tells the checker process to remove the virtual servers from IPVS and exit.
    Stop,
    /// Tells the checker process to remove the IPVS state left by an earlier one, then exit. Sent when the
    /// configuration no longer needs health checks.
    RemoveAll,
    /// Tells the checker process to exit and leave the IPVS table in place (`-I`).
    Leave,
    /// Tells the checker process to exit, and to leave the IPVS table and its unfinished notifications to a replacement.
    Retire,
    /// The response to [`FromChecker::ReadTlsFiles`].
    TlsFiles(TlsClient, Box<TlsFiles>),
}

/// A message from the checker process to the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum FromChecker {
    /// The configuration has been applied, except for the virtual servers that the kernel rejected.
    Applied(Option<FailedVirtualServers>),
    /// The set of virtual servers that the kernel rejects has changed.
    Refused(Option<FailedVirtualServers>),
    /// IPVS is unavailable, for this reason.
    CannotBalance(String),
    /// The status of a range of virtual servers.
    Servers(StatusPage),
    /// The response to [`ToChecker::QueryProblems`] with the cursor `first`. `next` is the cursor of the next page.
    Problems { first: StatusCursor, problems: Vec<Problem>, next: Option<StatusCursor> },
    /// The status of all virtual servers just before they are removed. Sent only when SNMP traps need it.
    LastStatus(StatusPage),
    /// The response to [`ToChecker::ReviewOverride`]: why no real server would get new connections, if that is so.
    OverrideReview(Option<String>),
    /// The status of a real server, in response to [`ToChecker::QueryRealServer`].
    RealServer(u32, Option<String>),
    /// Up and down transitions of real servers, and of the quorums of virtual servers.
    Transitions(Vec<ServerTransition>),
    /// An email alert for the supervisor to send.
    Mail(Alert),
    /// The original IPVS connection timeouts, sent before they are changed.
    Timeouts(Timeouts),
    /// Lists `MISC_CHECK` commands that keepalived would have disabled, but that have just succeeded for the first
    /// time. vrrpd ignored their failures until now.
    Proven(Vec<Command>),
    /// Changes to the [`Start::resume`] of the next checker process.
    Resume(Vec<ResumeUpdate>),
    /// The probes in the last message have been scheduled.
    Probing,
    /// IPVS cannot be opened, and the checker process lacks the capability to load its kernel module.
    LoadModule,
    /// Requests the content of a `ca_file`, which a process that only runs probes may not be allowed to open.
    ReadTlsFiles(TlsClient),
}
