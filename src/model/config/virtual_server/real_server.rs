//! `real_server`: one backend of a virtual server.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Checkers, Forwarding};
use crate::config::script::Command;

/// Settings that real servers inherit from their virtual server, and health checks from their real server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Defaults {
    /// `alpha`: treat a real server as down until its health checks succeed.
    pub alpha: Option<bool>,
    /// `inhibit_on_failure`: set a failed real server's weight to 0 instead of removing it from IPVS.
    pub inhibit: Option<bool>,
    /// `smtp_alert`: send mail on state changes.
    pub smtp_alert: Option<bool>,
    /// `retry`: number of health check retries, at least 1.
    pub retry: Option<u32>,
    /// `delay_before_retry`: time between health check retries.
    pub delay_before_retry: Option<Duration>,
    /// `warmup`: maximum random delay before the first health check.
    pub warmup: Option<Duration>,
    /// `connect_timeout`: timeout of network health checks.
    pub connect_timeout: Option<Duration>,
    /// `delay_loop`: time between health checks.
    pub delay_loop: Option<Duration>,
    /// `virtualhost`: value of the `Host` header in HTTP health checks.
    pub virtualhost: Option<String>,
    /// `snmp_name`: the name reported by SNMP.
    pub snmp_name: Option<String>,
}

/// A `real_server` block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RealServer {
    /// IP address of the real server.
    pub address: IpAddr,
    /// Port of the real server. 0 means the virtual server's port.
    pub port: u16,
    /// The real server's IPVS forwarding method: its `lvs_method`, or else an `lb_kind` earlier in the
    /// `virtual_server` block. `None` means the virtual server's final `lb_kind`.
    pub forwarding: Option<Forwarding>,
    /// `weight`: the real server's IPVS weight. `None` inherits the virtual server's `weight`.
    pub weight: Option<u32>,
    /// `uthreshold`: maximum number of connections.
    pub upper_threshold: u32,
    /// `lthreshold`: number of connections below which an overloaded real server receives new ones again.
    pub lower_threshold: u32,
    /// The inheritable settings that this `real_server` block sets itself. Unset ones come from the virtual
    /// server.
    pub defaults: Defaults,
    /// `notify_up`: runs when the real server comes up.
    pub notify_up: Option<Command>,
    /// `notify_down`: runs when the real server goes down.
    pub notify_down: Option<Command>,
    /// Health checks in file order.
    pub checkers: Checkers,
}
