//! Tracked objects that affect an instance's priority or put it in FAULT: interfaces, scripts, files and
//! processes. Client probes are here too, although they are only reported.

mod address_table;
mod answer_tally;
mod client_probe;
mod client_run;
mod file;
mod interface;
mod link_delay;
mod outage;
mod own_test;
mod probe_outages;
mod probe_schedule;
mod process;
mod ranking;
mod run_result;
mod script;

pub use address_table::LinkAddress;
pub use answer_tally::{AnswerTally, SeenPacket};
pub use client_probe::{
    ClientProbeMonitor, ClientProbeState, ClientProbeStatus, HeardMaster, PauseReason, ProbeOutage,
    SkippedLine,
};
pub use client_run::{ClientFailure, ClientRun, FailureKind, Flow, FlowProtocol, ProbePath};
pub use file::number_in_file;
pub use interface::{Interfaces, Link, Stacking, StackingKind};
pub use link_delay::LinkDelays;
pub use outage::{Outage, OutageSource};
pub use own_test::{OwnTest, OwnTestResult, OwnTestStatus};
pub use probe_outages::ProbeOutages;
pub use probe_schedule::{ProbeKey, ProbeRun, ProbeSchedule};
pub use process::{Quorum, matches_process, needs_command_line};
pub use ranking::{MIN_TERM, RECOVERY_TIME};
pub use run_result::{Outcome, RunEnd, RunResult};
pub use script::{SavedCheck, ScriptAction, ScriptMonitor, ScriptState, Signal};
