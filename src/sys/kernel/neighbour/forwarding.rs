//! Determines whether this host is an IPv6 router on a link, for the Router flag of neighbour advertisements
//! (RFC 4861 §4.4).

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant};

use crate::kernel::{device, sysctl};

/// How long a `forwarding` sysctl value is cached, as in keepalived.
const CACHE_TTL: Duration = Duration::from_secs(5);

/// A cache of the IPv6 `forwarding` sysctl of each interface.
#[derive(Default)]
pub(super) struct Forwarding {
    read: HashMap<IfIndex, (Instant, bool)>,
}

impl Forwarding {
    /// Whether forwarding is enabled on the interface; `false` if the sysctl cannot be read.
    pub(super) fn is_on(&mut self, interface: IfIndex, now: Instant) -> bool {
        match self.read.get(&interface) {
            Some((when, on)) if now.since(*when) < CACHE_TTL => *on,
            _ => {
                // Evict expired entries, so that deleted interfaces do not accumulate.
                self.read.retain(|_, (when, _)| now.since(*when) < CACHE_TTL);
                let on = device::name(interface).is_ok_and(|name| {
                    sysctl::read(&format!("net/ipv6/conf/{name}/forwarding")).is_ok_and(|value| value != "0")
                });
                self.read.insert(interface, (now, on));
                on
            }
        }
    }
}
