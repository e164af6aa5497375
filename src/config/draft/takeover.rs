//! What a `vrrp_service` and a `vrrp_takeover` said.

use std::net::SocketAddr;
use std::time::Duration;

use super::located::Located;
use crate::config::model::{Agent, FenceAction, HostPort, OnFail, StoreLoss, TlsClient};

/// A `vrrp_service` block.
#[derive(Debug)]
pub(in crate::config) struct ServiceDraft {
    pub(in crate::config) name: Located<String>,
    pub(in crate::config) agent: Option<Located<Agent>>,
    /// Names and values.
    pub(in crate::config) params: Vec<Located<(String, String)>>,
    pub(in crate::config) start_timeout: Option<Duration>,
    pub(in crate::config) stop_timeout: Option<Duration>,
    pub(in crate::config) timeout: Option<Duration>,
    pub(in crate::config) interval: Option<Duration>,
    pub(in crate::config) on_fail: OnFail,
}

/// A line of `services`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::config) enum Listed {
    /// The virtual addresses, routes and rules.
    Address,
    Service(String),
}

/// A `vrrp_takeover` block; what it names may stand after it.
#[derive(Debug)]
pub(in crate::config) struct TakeoverDraft {
    pub(in crate::config) name: Located<String>,
    pub(in crate::config) services: Vec<Located<Listed>>,
    pub(in crate::config) fail_limit: (u32, Duration),
    pub(in crate::config) lease: Option<Located<LeaseDraft>>,
    pub(in crate::config) fences: Vec<FenceDraft>,
}

/// One of its `fence` blocks.
#[derive(Debug)]
pub(in crate::config) struct FenceDraft {
    /// Of the node.
    pub(in crate::config) name: Located<String>,
    pub(in crate::config) agent: Option<Located<String>>,
    pub(in crate::config) action: FenceAction,
    /// Names and values.
    pub(in crate::config) params: Vec<Located<(String, String)>>,
    pub(in crate::config) timeout: Duration,
}

/// Its `lease` block.
#[derive(Debug, Default)]
pub(in crate::config) struct LeaseDraft {
    /// Somebody has said where it is.
    pub(in crate::config) knows_store: bool,
    /// `etcd` endpoints given as IP addresses.
    pub(in crate::config) servers: Vec<SocketAddr>,
    /// `etcd` endpoints given as host names.
    pub(in crate::config) hosts: Vec<HostPort>,
    /// Number of endpoints with `https://`.
    pub(in crate::config) encrypted: usize,
    /// `ca_file`, `cert_file`, `key_file`.
    pub(in crate::config) tls: TlsClient,
    /// `user`.
    pub(in crate::config) user: Option<String>,
    /// `password_file`.
    pub(in crate::config) password_file: Option<Located<String>>,
    /// Somebody has said who serves without the store.
    pub(in crate::config) knows_loss: bool,
    /// `on_store_loss`.
    pub(in crate::config) on_loss: StoreLoss,
    /// In seconds.
    pub(in crate::config) ttl: Option<Located<u32>>,
}

impl ServiceDraft {
    pub(in crate::config) fn new(name: Located<String>) -> Self {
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
    pub(in crate::config) fn new(name: Located<String>) -> Self {
        const FAIL_LIMIT: (u32, Duration) = (3, Duration::from_secs(600));
        Self { name, services: Vec::new(), fail_limit: FAIL_LIMIT, lease: None, fences: Vec::new() }
    }
}
