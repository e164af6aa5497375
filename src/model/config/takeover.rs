//! `vrrp_service` and `vrrp_takeover`: what has to run before an address comes, and after.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Fences, TlsClient};
use crate::units::stable_hash;

/// Where resource agents stand.
const AGENTS: &str = "/usr/lib/ocf/resource.d";

/// Who starts, stops and watches a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Agent {
    /// `ocf:PROVIDER:TYPE`.
    Ocf {
        /// Whose agent it is.
        provider: String,
        /// Its name.
        kind: String,
    },
    /// `systemd:UNIT`.
    Systemd(String),
    /// A path, which is called like an OCF agent.
    Program(String),
}

impl Agent {
    /// What is executed.
    pub fn program(&self) -> PathBuf {
        match self {
            Self::Ocf { provider, kind } => [AGENTS, provider, kind].iter().collect(),
            Self::Systemd(_) => "/usr/bin/systemctl".into(),
            Self::Program(path) => path.into(),
        }
    }
}

/// A `vrrp_service` block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VrrpService {
    /// Block name.
    pub name: String,
    /// `agent`.
    pub agent: Agent,
    /// `params`: names and values, in file order.
    pub params: Vec<(String, String)>,
    /// `start_timeout`; default the agent's advice, else 20 s. A start that takes longer has failed.
    pub start_timeout: Duration,
    /// `stop_timeout`; the same.
    pub stop_timeout: Duration,
    /// `timeout` of a look whether it runs; the same.
    pub timeout: Duration,
    /// `interval`: time between such looks, 0 for none; default the agent's advice, else 20 s.
    pub interval: Duration,
    /// `on_fail`.
    #[serde(default)]
    pub on_fail: OnFail,
}

/// `on_fail`: what follows when a service fails to start or its monitor fails.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnFail {
    /// Restart it and the services after it, and fail over when it does not start or reaches `fail_limit`.
    #[default]
    Failover,
    /// Retry it with backoff. The VIPs and the other services are not affected.
    Retry,
}

impl VrrpService {
    /// Whether both are the same service: how long one waits for it does not matter.
    pub fn is_same(&self, other: &Self) -> bool {
        (&self.name, &self.agent, &self.params) == (&other.name, &other.agent, &other.params)
    }

    /// A number that the [same](Self::is_same) service has in every version (FNV-1a), for a successor without its settings.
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

/// A `vrrp_takeover` block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VrrpTakeover {
    /// The sync group or instance that it is for.
    pub name: String,
    /// The instances that it concerns.
    pub members: Vec<String>,
    /// What runs before the addresses come, in this order.
    pub above: Vec<Arc<VrrpService>>,
    /// What is started after them.
    pub below: Vec<Arc<VrrpService>>,
    /// `fail_limit`: so many failures
    pub fail_limit: u32,
    /// in this time are too many.
    pub fail_time: Duration,
    /// `lease`: the addresses are here only while this store permits it.
    pub lease: Option<Arc<LeaseStore>>,
    /// `fence`: who may still run its services is switched off first.
    pub fence: Option<Arc<Fences>>,
}

/// `on_store_loss`: who has the addresses while the store does not answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreLoss {
    /// Nobody.
    #[default]
    Release,
    /// Who has them already.
    Keep,
    /// Whom VRRP elects.
    Vrrp,
}

/// A `lease` block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseStore {
    /// `etcd`: the endpoints given as IP addresses. Together with `hosts` there is at least one, all of one cluster.
    pub servers: Vec<SocketAddr>,
    /// `etcd`: the endpoints given as host names.
    #[serde(default)]
    pub hosts: Vec<HostPort>,
    /// `ttl`: how long after the last sign of a node others may take over, 4 to 60 s.
    pub ttl: Duration,
    /// `on_store_loss`.
    #[serde(default)]
    pub on_loss: StoreLoss,
    /// How both sides know each other.
    #[serde(default)]
    pub access: StoreAccess,
}

impl LeaseStore {
    /// Seconds of the longest `ttl`.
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

/// How a store and those who ask it know each other.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreAccess {
    /// `https://`: the servers have to prove who they are.
    pub is_encrypted: bool,
    /// `ca_file`, else whom the host trusts; `cert_file` and `key_file`.
    pub tls: TlsClient,
    /// Who asks, where the store has users.
    pub user: Option<StoreUser>,
}

/// Who asks a store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreUser {
    /// `user`.
    pub name: String,
    /// `password_file`.
    pub password_file: String,
}

impl VrrpTakeover {
    /// All services, in the order in which they are started.
    pub fn services(&self) -> impl DoubleEndedIterator<Item = &Arc<VrrpService>> {
        self.above.iter().chain(&self.below)
    }

    /// How long it may take to stop everything: a start in progress is waited for, and a service may be probed first.
    pub fn longest_stop(&self) -> Duration {
        /// Until a process that does not end is given up.
        const KILLING: Duration = Duration::from_secs(3);
        let start = self.services().map(|service| service.start_timeout + KILLING).max().unwrap_or_default();
        let stops = self.services().map(|service| service.timeout + service.stop_timeout + 2 * KILLING);
        start + stops.sum::<Duration>()
    }

    /// How long a store may take to hear that nothing runs here any more, so that nobody switches this node off.
    pub fn longest_farewell(&self) -> Duration {
        let lease = self.lease.as_ref().filter(|_| self.fence.is_some());
        lease.map(|lease| lease.ttl).unwrap_or_default()
    }
}
