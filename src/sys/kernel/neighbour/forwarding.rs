//! Determines whether this host is an IPv6 router on a link, for the Router flag of neighbour advertisements
//! (RFC 4861 §4.4).

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant};

use crate::kernel::device;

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
            _ => self.read_again(interface, now),
        }
    }

    fn read_again(&mut self, interface: IfIndex, now: Instant) -> bool {
        // Evict expired entries, so that deleted interfaces do not accumulate.
        self.read.retain(|_, (when, _)| now.since(*when) < CACHE_TTL);
        let on = setting(interface);
        self.read.insert(interface, (now, on));
        on
    }
}

fn setting(interface: IfIndex) -> bool {
    let Ok(name) = device::name(interface) else { return false };
    let path = format!("/proc/sys/net/ipv6/conf/{}/forwarding", name);
    std::fs::read_to_string(path).is_ok_and(|text| text.trim() != "0")
}
