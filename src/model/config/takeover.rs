//! `vrrp_service` and `vrrp_takeover`: services that are started before or after the VIPs are added, with
//! their lease settings.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Fences, TlsClient};
use crate::units::stable_hash;

/// Directory of the OCF resource agents.
const AGENTS: &str = "/usr/lib/ocf/resource.d";

/// The agent that starts, stops and monitors a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Agent {
    /// An OCF resource agent, written as `ocf:PROVIDER:TYPE`.
    Ocf {
        /// The OCF provider, such as `heartbeat`.
        provider: String,
        /// The OCF resource type, such as `Filesystem`.
        kind: String,
    },
    /// A systemd unit, written as `systemd:UNIT`.
    Systemd(String),
    /// The path of a program that is invoked like an OCF agent.
    Program(String),
}

impl Agent {
    /// Path of the executable that implements this agent.
    pub fn program(&self) -> PathBuf {
        match self {
            Self::Ocf { provider, kind } => [AGENTS, provider, kind].iter().collect(),
            Self::Systemd(_) => "/usr/bin/systemctl".into(),
            Self::Program(path) => path.into(),
        }
    }
}

/// A `vrrp_service` block: a service that is started and stopped together with VIPs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VrrpService {
    /// Name of the `vrrp_service` block.
    pub name: String,
    /// `agent`: the program that manages the service.
    pub agent: Agent,
    /// `params`: the resource agent's parameters as names and values, in file order.
    pub params: Vec<(String, String)>,
    /// `start_timeout`: a start that takes longer has failed. Defaults to the value in the agent's meta-data
    /// or the systemd unit, or else 20 s.
    pub start_timeout: Duration,
    /// `stop_timeout`: a stop that takes longer has failed. Defaults to the value in the agent's meta-data
    /// or the systemd unit, or else 20 s.
    pub stop_timeout: Duration,
    /// `timeout`: time limit for one monitor operation. Defaults to the value in the agent's meta-data, or
    /// else 20 s.
    pub timeout: Duration,
    /// `interval`: time between monitor operations, or 0 for none. Defaults to the value in the agent's
    /// meta-data, or else 20 s.
    pub interval: Duration,
    /// `on_fail`: the response to a failure of the service.
    #[serde(default)]
    pub on_fail: OnFail,
    /// Whether the configuration omits `start_timeout`, so that a start may get up to [`Self::MAX_DEFAULT_TIMEOUT`].
    #[serde(default)]
    pub has_default_start_timeout: bool,
    /// Whether the configuration omits `stop_timeout`, so that a stop may get up to [`Self::MAX_DEFAULT_TIMEOUT`].
    #[serde(default)]
    pub has_default_stop_timeout: bool,
}

/// `on_fail`: the response when a service fails to start or its monitor operation fails.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnFail {
    /// Restart the service and those after it in the start order. Fail over if it does not start or reaches
    /// `fail_limit`.
    #[default]
    Failover,
    /// Retry the service with backoff. The VIPs and the other services are not affected.
    Retry,
}

/// Why the state of a systemd unit does not show whether its service runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UnmonitoredUnit {
    /// The unit only groups other units.
    Placeholder,
    /// The unit has `RemainAfterExit=yes`.
    RemainsActive,
}

impl VrrpService {
    /// The longest time to which a default timeout is extended. A hung start must still end in a failover.
    pub const MAX_DEFAULT_TIMEOUT: Duration = Duration::from_secs(910);

    /// Whether two `vrrp_service` blocks describe the same service. Timeouts and intervals are ignored.
    pub fn is_same(&self, other: &Self) -> bool {
        (&self.name, &self.agent, &self.params) == (&other.name, &other.agent, &other.params)
    }

    /// Returns a hash (FNV-1a) of the service's name, agent and parameters. The hash is stable across
    /// versions, so a restarted process can identify a service without its settings.
    pub fn number(&self) -> u64 {
        let agent = match &self.agent {
            Agent::Ocf { provider, kind } => ["ocf", provider, kind],
            Agent::Systemd(unit) => ["systemd", unit, ""],
            Agent::Program(path) => ["program", path, ""],
        };
        let params = self.params.iter().flat_map(|(name, value)| [name.as_str(), value]);
        let words = [self.name.as_str()].into_iter().chain(agent).chain(params);
        stable_hash(words.flat_map(|word| word.bytes().chain([0])))
    }
}

/// A `vrrp_takeover` block: the services, etcd lease and fencing that belong to an instance or sync group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VrrpTakeover {
    /// Name of the sync group or instance that this `vrrp_takeover` block applies to.
    pub name: String,
    /// Names of the VRRP instances that this `vrrp_takeover` block applies to.
    pub members: Vec<String>,
    /// Services that are started, in this order, before the VIPs are added.
    pub above: Vec<Arc<VrrpService>>,
    /// Services that are started after the VIPs are added.
    pub below: Vec<Arc<VrrpService>>,
    /// `fail_limit`: number of failures within [`Self::fail_time`] that causes a failover.
    pub fail_limit: u32,
    /// The time window of `fail_limit`.
    pub fail_time: Duration,
    /// `lease`: the node may hold the VIPs only while it holds this etcd lease.
    pub lease: Option<Arc<LeaseStore>>,
    /// `fence`: a node that may still run the services is fenced before they start here.
    pub fence: Option<Arc<Fences>>,
}

/// `on_store_loss`: which node holds the VIPs while etcd is unreachable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreLoss {
    /// While etcd is unreachable, no node holds the VIPs.
    #[default]
    Release,
    /// While etcd is unreachable, the node that holds the lease keeps the VIPs.
    Keep,
    /// While etcd is unreachable, the node that VRRP elects holds the VIPs.
    Vrrp,
}

/// A `lease` block: the etcd lease that a node must hold before it adds the VIPs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseStore {
    /// `etcd`: the endpoints given as IP addresses. Together with `hosts` there is at least one, all of one cluster.
    pub servers: Vec<SocketAddr>,
    /// `etcd`: the endpoints given as host names.
    #[serde(default)]
    pub hosts: Vec<HostPort>,
    /// `ttl`: time from the last renewal of the etcd lease until another node may take over, 4 to 60 s.
    pub ttl: Duration,
    /// `on_store_loss`: the behaviour while etcd is unreachable.
    #[serde(default)]
    pub on_loss: StoreLoss,
    /// TLS and authentication settings for etcd.
    #[serde(default)]
    pub access: StoreAccess,
}

impl LeaseStore {
    /// Maximum TTL of the etcd lease in seconds.
    pub const LONGEST: u8 = 60;
}

/// An etcd endpoint given as a host name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostPort {
    /// The host name in lower case, with its trailing dot if it has one.
    pub name: String,
    /// The TCP port.
    pub port: u16,
}

/// TLS and authentication settings for etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreAccess {
    /// The endpoints use `https://`, so server certificates are verified.
    pub is_encrypted: bool,
    /// `ca_file`, `cert_file` and `key_file`. Without `ca_file`, the host's trust store is used.
    pub tls: TlsClient,
    /// The credentials, if etcd has authentication enabled.
    pub user: Option<StoreUser>,
}

/// Credentials for etcd.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreUser {
    /// `user`: the etcd user name.
    pub name: String,
    /// `password_file`: path of the file that holds the password.
    pub password_file: String,
}

impl VrrpTakeover {
    /// Returns all services in the order in which they are started.
    pub fn services(&self) -> impl DoubleEndedIterator<Item = &Arc<VrrpService>> {
        self.above.iter().chain(&self.below)
    }

    /// Upper bound on the time to stop all services. It includes waiting for a start in progress and probing
    /// each service first.
    pub fn longest_stop(&self) -> Duration {
        /// Time allowed for killing an agent that has timed out.
        const KILL_TIMEOUT: Duration = Duration::from_secs(3);
        let start =
            self.services().map(|service| service.start_timeout + KILL_TIMEOUT).max().unwrap_or_default();
        let stops = self.services().map(|service| service.timeout + service.stop_timeout + 2 * KILL_TIMEOUT);
        start + stops.sum::<Duration>()
    }

    /// Time allowed at shutdown for recording in etcd that the services have stopped, which prevents this
    /// node from being fenced.
    pub fn longest_farewell(&self) -> Duration {
        let lease = self.lease.as_ref().filter(|_| self.fence.is_some());
        lease.map(|lease| lease.ttl).unwrap_or_default()
    }
}
