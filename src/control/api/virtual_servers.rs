//! The JSON types for virtual servers and real servers.

use serde::{Deserialize, Serialize};

use super::common::{BfdProblem, Change, Timestamp};

/// The status of a virtual server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualServer {
    /// The name, in the form `10.0.0.100:80/tcp`, `fwmark:3` or `group:NAME`.
    pub name: String,
    /// `up` if it has quorum and is in the IPVS table, else `down`.
    pub state: String,
    /// Time of the last quorum change.
    pub since: Timestamp,
    /// The IPVS scheduler (`lb_algo`).
    pub scheduler: String,
    /// The forwarding method: `nat`, `dr` or `tun`.
    pub forwarding: String,
    pub quorum: Quorum,
    /// Health checks are suspended because this node has none of the virtual server's addresses
    /// (`ha_suspend`).
    pub suspended: bool,
    /// The server that gets the traffic while there is no quorum.
    pub sorry_server: Option<SorryServer>,
    /// Why one of the virtual server's IPVS services is not in the kernel's table, or why the kernel rejected
    /// a change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ipvs_error: Option<String>,
    /// The real servers in configuration order.
    pub real_servers: Vec<RealServer>,
}

/// Whether enough real servers of a virtual server are up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quorum {
    /// Whether the virtual server has quorum.
    pub reached: bool,
    /// Total weight of the real servers that are up.
    pub weight: u64,
    /// The configured `quorum`.
    pub needed: u64,
    /// The configured `hysteresis`. Quorum is lost this far below `needed`, and gained this far above it.
    pub hysteresis: u64,
}

/// The fallback server of a virtual server without quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SorryServer {
    /// IP address and port.
    pub address: String,
    /// Whether the sorry server currently replaces the real servers.
    pub used: bool,
}

/// The status of a real server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RealServer {
    /// IP address and port.
    pub address: String,
    /// `up`, `down`, `inhibited` (down, and in the table with weight 0), `drained`, `unchecked` or `missing` (should
    /// be in the IPVS table, but is not).
    pub state: String,
    /// When the real server last started or stopped receiving traffic.
    pub since: Timestamp,
    /// The weight in the IPVS table, or `None` if the real server is not in the table.
    pub weight: Option<u32>,
    /// The `weight` in the configuration.
    pub configured_weight: u32,
    /// The forwarding method: `nat`, `dr` or `tun`.
    pub forwarding: String,
    /// The override set with `vrrpd server`, if any.
    #[serde(default)]
    pub order: Option<ServerOverride>,
    /// The health checks in configuration order.
    pub checks: Vec<CheckResult>,
}

/// An operator's override of a real server, set with `vrrpd server`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerOverride {
    /// What the override does, such as `drain` or `weight 5`.
    pub order: String,
    /// The user who set the override.
    pub by: String,
    /// The text given with `--reason`.
    pub reason: Option<String>,
    /// When the override was set.
    pub since: Timestamp,
    /// When the override expires, if it does.
    pub until: Option<Timestamp>,
}

/// The latest result of a health check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckResult {
    /// The keyword of the check, such as `TCP_CHECK`.
    pub check: String,
    /// The address, script or session that is checked.
    pub target: String,
    /// Whether this check allows traffic to the real server. It stays true while a failed check has retries
    /// left.
    pub up: bool,
    /// The check has never succeeded, and has no effect until it does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unproven: bool,
    /// `passed`, `failed`, `unknown` (the check could not run because of a local error) or `waiting` (no
    /// result yet).
    pub result: String,
    /// Time of the result.
    pub at: Option<Timestamp>,
    /// Why the check failed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
}

/// The reply to `vrrpd why` for a virtual server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerExplanation {
    /// Version of the JSON schema.
    pub schema: u8,
    /// The current status.
    pub virtual_server: VirtualServer,
    /// Recent state changes of the quorum and the real servers, newest first.
    pub changes: Vec<Change>,
    /// Why the BFD sessions that the real servers use in `BFD_CHECK` are not up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bfd_problems: Vec<BfdProblem<Timestamp>>,
}
