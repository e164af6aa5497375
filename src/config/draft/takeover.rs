//! The parsed `vrrp_service` and `vrrp_takeover` blocks.

use std::net::SocketAddr;
use std::time::Duration;

use vrrpd_model::config::{Agent, FenceAction, HostPort, OnFail, StoreLoss, TlsClient};

use super::located::Located;

#[derive(Debug, Default)]
pub(crate) struct ServiceDraft {
    pub(crate) name: Located<String>,
    pub(crate) agent: Option<Located<Agent>>,
    /// The parameters of the resource agent, as names and values.
    pub(crate) params: Vec<Located<(String, String)>>,
    pub(crate) start_timeout: Option<Duration>,
    pub(crate) stop_timeout: Option<Duration>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) interval: Option<Duration>,
    pub(crate) on_fail: OnFail,
}

/// An entry in the `services` list of a `vrrp_takeover` block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ServiceEntry {
    /// The `address` entry: the point in the start order at which the VIPs, routes and rules are added.
    Address,
    Service(String),
}

/// A parsed `vrrp_takeover` block. It may refer to blocks that are defined later in the file.
#[derive(Debug)]
pub(crate) struct TakeoverDraft {
    pub(crate) name: Located<String>,
    pub(crate) services: Vec<Located<ServiceEntry>>,
    pub(crate) fail_limit: (u32, Duration),
    pub(crate) lease: Option<Located<LeaseDraft>>,
    pub(crate) fences: Vec<FenceDraft>,
}

/// A parsed `fence` block, which describes how to fence one node.
#[derive(Debug, Default)]
pub(crate) struct FenceDraft {
    /// Name of the node to fence.
    pub(crate) name: Located<String>,
    pub(crate) agent: Option<Located<String>>,
    pub(crate) action: FenceAction,
    /// The parameters of the fence agent, as names and values.
    pub(crate) params: Vec<Located<(String, String)>>,
    pub(crate) timeout: Duration,
}

/// A parsed `lease` block: the etcd lease settings of a `vrrp_takeover` block.
#[derive(Debug, Default)]
pub(crate) struct LeaseDraft {
    /// The `etcd` keyword is present, valid or not.
    pub(crate) has_etcd: bool,
    /// `etcd` endpoints given as IP addresses.
    pub(crate) servers: Vec<SocketAddr>,
    /// `etcd` endpoints given as host names.
    pub(crate) hosts: Vec<HostPort>,
    /// Number of etcd endpoints that use `https://`.
    pub(crate) encrypted: usize,
    /// The TLS files for etcd: `ca_file`, `cert_file` and `key_file`.
    pub(crate) tls: TlsClient,
    /// `user`: the etcd user name.
    pub(crate) user: Option<String>,
    /// `password_file`: path of the file that holds the etcd password.
    pub(crate) password_file: Option<Located<String>>,
    /// The `on_store_loss` keyword is present, valid or not.
    pub(crate) has_on_store_loss: bool,
    /// `on_store_loss`: the behaviour while etcd is unreachable.
    pub(crate) on_loss: StoreLoss,
    /// `ttl`: the lease's time to live in seconds.
    pub(crate) ttl: Option<Located<u32>>,
}

impl TakeoverDraft {
    pub(crate) fn new(name: Located<String>) -> Self {
        const FAIL_LIMIT: (u32, Duration) = (3, Duration::from_secs(600));
        Self { name, services: Vec::new(), fail_limit: FAIL_LIMIT, lease: None, fences: Vec::new() }
    }
}
