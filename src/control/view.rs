//! What a node tells of itself: schema 1 of `--json`. Within a schema fields are only added.

use std::net::IpAddr;

use chrono::{DateTime, SecondsFormat, Utc};
use serde::{Deserialize, Serialize};
use vrrpd_proto::engine::Tracked;

use super::bfd::BfdProblem;
use super::pool_view::VirtualServer;
use super::service_view::Takeover;
use super::standing::Standing;

/// Number of the schema.
pub(super) const SCHEMA: u8 = 1;

/// A node with its instances.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Node {
    /// [`SCHEMA`].
    pub schema: u8,
    /// `router_id`, else the host's name.
    pub node: String,
    /// Version of the daemon.
    pub version: String,
    /// How the last reload went; `None` before the first one.
    pub reload: Option<Reload>,
    /// In file order.
    pub instances: Vec<Instance>,
    /// In file order.
    #[serde(default)]
    pub virtual_servers: Vec<VirtualServer>,
    /// Why nobody knows how virtual servers are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub balancing_fault: Option<String>,
}

/// How a reload went.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reload {
    /// When.
    pub at: Timestamp,
    /// Whether the file runs; if not, the one before it does.
    pub applied: bool,
}

/// An instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Instance {
    /// Name.
    pub name: String,
    /// `init`, `backup`, `master` or `fault`.
    pub state: String,
    /// When it entered that state.
    pub since: Timestamp,
    /// Why, in one word.
    pub reason: String,
    /// `interface`.
    pub interface: Option<String>,
    /// `virtual_router_id`.
    pub vrid: u8,
    /// `ipv4` or `ipv6`.
    pub family: String,
    /// The sync group in which it is.
    pub group: Option<String>,
    /// The priority that counts.
    pub priority: u8,
    /// The priority of the configuration.
    pub configured_priority: u8,
    /// Whether it takes over from a worse master.
    pub preempt: bool,
    /// Who serves, as far as this node knows.
    pub master: Option<Master>,
    /// Seconds without an advert after which it takes over.
    pub takes_over_after: Option<f64>,
    /// Virtual addresses.
    pub addresses: Vec<Address>,
    /// What keeps it in FAULT.
    pub faults: Vec<String>,
    /// What moves its priority.
    pub weights: Vec<Weight>,
    /// Since a switchover: it leaves its addresses to the other node until that one falls silent or leaves.
    #[serde(default)]
    pub hold: Option<Box<Standing>>,
    /// It serves nothing, whatever happens to others.
    #[serde(default)]
    pub maintenance: Option<Box<Standing>>,
    /// Who does not agree with it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conflicts: Vec<Conflict>,
    /// The service that has to start, or to stop, before its takeover goes on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<Box<Service>>,
    /// The services of its takeover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub takeover: Option<Box<Takeover>>,
    /// It serves only while a store permits it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_lease: bool,
    /// It would serve if a store permitted it, or serves without.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lacks_lease: Option<Box<NoLease>>,
    /// What is wrong with the store that is to permit it, found out before its turn comes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_fault: Option<Box<NoLease>>,
    /// The node that may still run its services, so that none starts here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for_fence: Option<Box<FenceRemark>>,
    /// Why other nodes may not be able to switch this one off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence_fault: Option<Box<FenceRemark>>,
    /// Hooks that tell of its states wait or run.
    #[serde(default)]
    pub has_hooks: bool,
}

/// A service on its way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// Name of its `vrrp_service`.
    pub service: String,
    /// `start` or `stop`.
    pub task: String,
    /// When that began.
    pub since: Timestamp,
    /// When it will have failed.
    pub until: Timestamp,
}

/// Why a node that is to serve, or does, has no lease, or could have none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoLease {
    /// In words: who has it, or what is wrong with the store.
    pub detail: String,
    /// When it began to ask, or found out.
    pub since: Timestamp,
    /// This node has won the election and receives no adverts, so the VIP is probably on no node.
    #[serde(default)]
    pub no_master: bool,
}

/// Something about switching a node off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceRemark {
    /// Its name.
    pub node: String,
    /// In words.
    pub detail: String,
    /// Since when.
    pub since: Timestamp,
}

/// Somebody who does not agree with an instance on who serves, or on how.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conflict {
    /// `second_master`, `address_claimed`, `foreign_router` or `disagreement`.
    pub kind: String,
    /// Address of the other router, or link-layer address of the host.
    pub with: String,
    /// When it began.
    pub since: Timestamp,
    /// The same in words.
    pub detail: String,
}

/// Who serves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Master {
    /// Where its adverts come from; `None` for this node when it has no address to send from.
    pub address: Option<IpAddr>,
    /// Its priority.
    pub priority: u8,
    /// It is this node.
    #[serde(default, rename = "self")]
    pub is_self: bool,
}

/// A virtual address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// With its prefix length.
    pub address: String,
    /// Where it belongs.
    pub interface: Option<String>,
    /// Whether this node has it.
    pub served: bool,
}

/// What something tracked adds to the priority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Weight {
    /// `script`, `interface`, `file` or `process`, with its name.
    #[serde(flatten)]
    pub tracked: Tracked,
    /// How much.
    pub weight: i64,
}

/// A change of state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// When.
    pub at: Timestamp,
    /// Which instance, or which virtual server.
    pub name: String,
    /// The real server of it, if it is about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_server: Option<String>,
    /// The state before; `None` when this is the first one that is known.
    pub from: Option<String>,
    /// The state since.
    pub to: String,
    /// Why, in one word.
    pub reason: String,
    /// What there is to say beyond that.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
}

/// An instance with its last changes, the newest first.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Why {
    /// [`SCHEMA`].
    pub schema: u8,
    /// How it is now.
    pub instance: Instance,
    /// How it came to be so.
    pub changes: Vec<Change>,
    /// Why BFD sessions that the instance tracks are not up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bfd_problems: Vec<BfdProblem<Timestamp>>,
}

/// What went wrong with a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// What.
    pub error: Fault,
}

/// The same for people and for programs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// For programs.
    pub code: String,
    /// For people.
    pub message: String,
    /// A name that may have been meant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub did_you_mean: Option<String>,
}

/// A moment, in the form of RFC 3339 in UTC, to the millisecond.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timestamp(pub DateTime<Utc>);

impl Serialize for Timestamp {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0.to_rfc3339_opts(SecondsFormat::Millis, true))
    }
}

impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let time = DateTime::parse_from_rfc3339(&text).map_err(serde::de::Error::custom)?;
        Ok(Self(time.with_timezone(&Utc)))
    }
}
