//! The JSON types for what instances track: health checks, files, processes and BFD sessions.

use serde::{Deserialize, Serialize};
use vrrpd_model::text::Secret;

use super::bfd::BfdSession;
use super::common::Timestamp;
use super::states::{CheckState, ClientProbeState};

/// The tracked objects of a node, or those of the requested instances, each in configuration order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Monitors {
    /// The `vrrp_script` health checks.
    pub checks: Vec<Check>,
    /// The tracked files.
    pub track_files: Vec<TrackFile>,
    /// The tracked processes.
    pub track_processes: Vec<TrackProcess>,
    /// The BFD sessions.
    pub bfd_sessions: Vec<BfdSession>,
    /// The client probes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub client_probes: Vec<ClientProbe>,
}

/// The status of an instance's `client_probe` on this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientProbe {
    /// The name of the instance.
    pub name: String,
    /// The state of the probe. The probe is `paused` on the master, and `pending` until it has a conclusive result.
    pub state: ClientProbeState,
    /// When the probe entered its state.
    pub since: Timestamp,
    /// The last result, or why the probe is paused. URLs appear without their query.
    pub detail: String,
}

/// The status of a `vrrp_script`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// Name of the `vrrp_script` block.
    pub name: String,
    /// The probes that run instead of a script, such as `tcp 127.0.0.1:80`. Omitted for a script.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub probes: Vec<String>,
    /// The state of the check. `pending` means that it has no result yet, and `unused` that no instance tracks it.
    pub state: CheckState,
    /// Whether the check's result affects the instances that track it. False for a disabled check, and for a script
    /// that vrrpd ignores until its first success.
    pub in_effect: bool,
    /// When the check last changed between passing and failing.
    pub since: Option<Timestamp>,
    /// When the last run ended. For a failing check, `at`, `exit_status`, `detail` and `output` describe the last
    /// failed run.
    pub at: Option<Timestamp>,
    /// The last exit status, or `None` if the script timed out, was killed or has not run, or if the check uses `probe`
    /// instead.
    pub exit_status: Option<i32>,
    /// How the script last ended, such as `exited with status 1`, why a probe failed, or why the check is disabled.
    pub detail: String,
    /// The standard error of the last run, truncated and with control characters escaped. For an unprivileged client,
    /// the field is empty unless vrrpd could not run the check.
    pub output: String,
    /// `probes` for trusted clients, where it differs.
    #[serde(skip)]
    pub(crate) full_probes: Vec<Option<Secret>>,
    /// `detail` for trusted clients, where it differs.
    #[serde(skip)]
    pub(crate) full_detail: Option<Secret>,
    /// `output` for trusted clients, where it differs.
    #[serde(skip)]
    pub(crate) full_output: Option<Secret>,
}

/// The status of a `track_file`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrackFile {
    /// Name of the `track_file` block.
    pub name: String,
    /// The number in the file, or 0 if the file has not been read.
    pub value: i32,
}

/// The status of a `vrrp_track_process`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrackProcess {
    /// Name of the `vrrp_track_process` block.
    pub name: String,
    /// The number of matching processes.
    pub count: u32,
    /// Whether the number of processes is within `quorum` and `quorum_max`.
    pub quorum_met: bool,
}
