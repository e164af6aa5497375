//! The parsed `vrrp_service` and `vrrp_takeover` blocks.

use std::net::SocketAddr;
use std::time::Duration;

use vrrpd_model::config::{Agent, FenceAction, HostPort, OnFail, StoreLoss, TlsClient};

use super::located::Located;

/// A `vrrp_service` block.
#[derive(Debug)]
pub(crate) struct ServiceDraft {
    pub(crate) name: Located<String>,
    pub(crate) agent: Option<Located<Agent>>,
    /// The agent's parameters as names and values.
    pub(crate) params: Vec<Located<(String, String)>>,
    pub(crate) start_timeout: Option<Duration>,
    pub(crate) stop_timeout: Option<Duration>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) interval: Option<Duration>,
    pub(crate) on_fail: OnFail,
}

/// A line of `services`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ServiceEntry {
    /// The `address` entry, which stands for the VIPs, routes and rules.
    Address,
    Service(String),
}

/// A `vrrp_takeover` block. The blocks that it names may be defined after it.
#[derive(Debug)]
pub(crate) struct TakeoverDraft {
    pub(crate) name: Located<String>,
    pub(crate) services: Vec<Located<ServiceEntry>>,
    pub(crate) fail_limit: (u32, Duration),
    pub(crate) lease: Option<Located<LeaseDraft>>,
    pub(crate) fences: Vec<FenceDraft>,
}

/// A `fence` block of a takeover.
#[derive(Debug)]
pub(crate) struct FenceDraft {
    /// Name of the node to fence.
    pub(crate) name: Located<String>,
    pub(crate) agent: Option<Located<String>>,
    pub(crate) action: FenceAction,
    /// The agent's parameters as names and values.
    pub(crate) params: Vec<Located<(String, String)>>,
    pub(crate) timeout: Duration,
}

/// The `lease` block of a takeover.
#[derive(Debug, Default)]
pub(crate) struct LeaseDraft {
    /// The `etcd` keyword is present, valid or not.
    pub(crate) has_etcd: bool,
    /// `etcd` endpoints given as IP addresses.
    pub(crate) servers: Vec<SocketAddr>,
    /// `etcd` endpoints given as host names.
    pub(crate) hosts: Vec<HostPort>,
    /// Number of endpoints with `https://`.
    pub(crate) encrypted: usize,
    /// `ca_file`, `cert_file`, `key_file`.
    pub(crate) tls: TlsClient,
    /// `user`.
    pub(crate) user: Option<String>,
    /// `password_file`.
    pub(crate) password_file: Option<Located<String>>,
    /// The `on_store_loss` keyword is present, valid or not.
    pub(crate) has_on_store_loss: bool,
    /// `on_store_loss`.
    pub(crate) on_loss: StoreLoss,
    /// `ttl` in seconds.
    pub(crate) ttl: Option<Located<u32>>,
}

impl ServiceDraft {
    pub(crate) fn new(name: Located<String>) -> Self {
        Self {
            name,
            agent: None,
            params: Vec::new(),
            start_timeout: None,
            stop_timeout: None,
            timeout: None,
            interval: None,
            on_fail: OnFail::default(),
        }
    }
}

impl TakeoverDraft {
    pub(crate) fn new(name: Located<String>) -> Self {
        const FAIL_LIMIT: (u32, Duration) = (3, Duration::from_secs(600));
        Self { name, services: Vec::new(), fail_limit: FAIL_LIMIT, lease: None, fences: Vec::new() }
    }
}
