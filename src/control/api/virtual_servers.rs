//! The JSON types for virtual servers and real servers.

use serde::{Deserialize, Serialize};
use vrrpd_model::text::Secret;

use super::common::{BfdProblem, Change, Timestamp};
use super::health::Health;
use super::states::{CheckOutcome, RealServerState, VirtualServerState};

/// The status of a virtual server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualServer {
    /// The name of the virtual server: `10.0.0.100:80/tcp`, `fwmark:3` or `group:NAME`.
    pub name: String,
    /// Whether the virtual server has quorum and is in the IPVS table.
    pub state: VirtualServerState,
    /// Time of the last quorum change.
    pub since: Timestamp,
    /// The IPVS scheduler (`lb_algo`).
    pub scheduler: String,
    /// The forwarding method: `nat`, `dr` or `tun`.
    pub forwarding: String,
    /// Whether enough real servers are up.
    pub quorum: Quorum,
    /// Whether `ha_suspend` has suspended the health checks, because this node has none of the virtual server's
    /// addresses.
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
    /// The configured `quorum`: the total weight of real servers that must be up.
    pub needed: u64,
    /// The configured `hysteresis`. Quorum is lost below `quorum` minus `hysteresis`, and regained at `quorum` plus
    /// `hysteresis`.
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
    /// The state of the real server. `inhibited` means down, but in the IPVS table with weight 0. `missing` means
    /// unexpectedly absent from the IPVS table.
    pub state: RealServerState,
    /// When the real server last started or stopped receiving traffic.
    pub since: Timestamp,
    /// The weight in the IPVS table, or `None` if the real server is not in the table.
    pub weight: Option<u32>,
    /// The `weight` in the configuration.
    pub configured_weight: u32,
    /// The forwarding method: `nat`, `dr` or `tun`.
    pub forwarding: String,
    /// The override set with `vrrpd server`, if any.
    #[serde(default, rename = "order")]
    pub admin_override: Option<ServerOverride>,
    /// The health checks in configuration order.
    pub checks: Vec<CheckResult>,
}

impl RealServer {
    /// Whether the real server receives no new connections.
    pub(crate) fn is_down(&self) -> bool {
        use RealServerState::{Down, Drained, Inhibited, Missing};

        matches!(self.state, Down | Inhibited | Drained | Missing)
    }
}

/// An operator's override of a real server, set with `vrrpd server`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerOverride {
    /// What the operator's override does to the real server, such as `drain` or `weight 5`.
    #[serde(rename = "order")]
    pub action: String,
    /// The user who set the override of the real server.
    pub by: String,
    /// The operator's explanation, given with `--reason`.
    pub reason: Option<String>,
    /// When the override was set.
    pub since: Timestamp,
    /// When the override expires, or `None` if it has no time limit.
    pub until: Option<Timestamp>,
}

/// The latest result of a health check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckResult {
    /// The keyword of the check, such as `TCP_CHECK`.
    pub check: String,
    /// The address, script or session that is checked.
    pub target: String,
    /// Whether this health check allows traffic to the real server. The value stays true while a failed check has
    /// retries left.
    pub up: bool,
    /// Whether vrrpd ignores this check's failures because the check has never succeeded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unproven: bool,
    /// The latest result. `unknown` means that a local error prevented the check, and `waiting` that there is no
    /// result yet.
    pub result: CheckOutcome,
    /// When the health check produced its latest result.
    pub at: Option<Timestamp>,
    /// Why the health check failed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// `detail` for trusted clients, where it differs.
    #[serde(skip)]
    pub(crate) full_detail: Option<Secret>,
}

/// The reply to `vrrpd why` for a virtual server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerExplanation {
    /// Version of the JSON schema.
    pub schema: u8,
    /// The problems that affect the virtual server or the whole node.
    pub health: Health,
    /// The status of the virtual server.
    pub virtual_server: VirtualServer,
    /// Recent state changes of the quorum and the real servers, newest first.
    pub changes: Vec<Change>,
    /// Why the BFD sessions that the real servers use in `BFD_CHECK` are not up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bfd_problems: Vec<BfdProblem>,
}
