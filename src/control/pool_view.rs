//! What a node tells of its virtual servers: the part of schema 1 that is about load balancing.

use serde::{Deserialize, Serialize};

use super::bfd::BfdProblem;
use super::view::{Change, Timestamp, Why};

/// A virtual server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualServer {
    /// `10.0.0.100:80/tcp`, `fwmark:3`, `group:NAME`.
    pub name: String,
    /// `up` if it has quorum and is in the IPVS table, else `down`.
    pub state: String,
    /// Since when.
    pub since: Timestamp,
    /// `lb_algo`.
    pub scheduler: String,
    /// `nat`, `dr` or `tun`.
    pub forwarding: String,
    /// How much is up, and how much must be.
    pub quorum: Quorum,
    /// Its checks rest, since none of its addresses is here.
    pub suspended: bool,
    /// Who takes the place of all others when too few are up.
    pub sorry_server: Option<SorryServer>,
    /// Why one of its services is not in the IPVS table, or why the kernel rejected a change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ipvs_error: Option<String>,
    /// In file order.
    pub real_servers: Vec<RealServer>,
}

/// Whether enough real servers are up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quorum {
    /// They are.
    pub reached: bool,
    /// The weight of those that are up.
    pub weight: u64,
    /// `quorum`.
    pub needed: u64,
    /// `hysteresis`: so much less loses it, so much more gains it.
    pub hysteresis: u64,
}

/// A sorry server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SorryServer {
    /// Address and port.
    pub address: String,
    /// It has the place of all others.
    pub used: bool,
}

/// A real server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RealServer {
    /// Address and port.
    pub address: String,
    /// `up`, `down`, `inhibited` (down, and in the table with weight 0), `drained`, `unchecked` or `missing` (should
    /// be in the IPVS table, but is not).
    pub state: String,
    /// Since when it gets traffic or does not.
    pub since: Timestamp,
    /// What it has in the kernel's table; `None` when it is not there.
    pub weight: Option<u32>,
    /// `weight`.
    pub configured_weight: u32,
    /// `nat`, `dr` or `tun`.
    pub forwarding: String,
    /// What somebody has ordered for it.
    #[serde(default)]
    pub order: Option<Ordered>,
    /// In file order.
    pub checks: Vec<CheckResult>,
}

/// An order of somebody who steers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ordered {
    /// `drain`, `weight 5`.
    pub order: String,
    /// Who gave it.
    pub by: String,
    /// Why.
    pub reason: Option<String>,
    /// Since when it counts.
    pub since: Timestamp,
    /// When it ends by itself.
    pub until: Option<Timestamp>,
}

/// What a check found last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckResult {
    /// Its keyword.
    pub check: String,
    /// What it looks at.
    pub target: String,
    /// Whether the real server may get traffic as far as it is concerned: first failures may be forgiven.
    pub up: bool,
    /// It has never succeeded, and has no effect until it does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unproven: bool,
    /// `passed`, `failed`, `unknown` (something on this host went wrong) or `waiting` for the first look.
    pub result: String,
    /// When.
    pub at: Option<Timestamp>,
    /// What was wrong.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
}

/// A virtual server with the last changes of its real servers, the newest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WhyServer {
    /// [`super::view::SCHEMA`].
    pub schema: u8,
    /// How it is now.
    pub virtual_server: VirtualServer,
    /// How it came to be so.
    pub changes: Vec<Change>,
    /// Why BFD sessions that its real servers check are not up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bfd_problems: Vec<BfdProblem<Timestamp>>,
}

/// What is said of one name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Explained {
    /// That of an instance.
    Instance(Why),
    /// That of a virtual server.
    Server(WhyServer),
}
