//! The metrics of `drain_connections`. An instance has samples only while it drains or forwards.

use super::exposition::Exposition;
use super::series::InstanceView;
use crate::api::{Drain, WallClock};

pub(super) fn write(out: &mut Exposition, instances: &[InstanceView<'_>], clock: WallClock) {
    let mut drains = Vec::new();
    for (described, status) in instances {
        if let Some(drain) = &status.drain {
            drains.push((described.name.as_str(), Drain::of(**drain, clock)));
        }
    }
    if drains.is_empty() {
        return;
    }

    let help =
        "Seconds until the drain or the forwarding of TCP connections ends, unless its lease is renewed.";
    let mut family = out.gauge("vrrpd_drain_remaining_seconds", help);
    for (name, drain) in &drains {
        family.sample(&[("name", name), ("role", drain.role.as_str())], drain.seconds_left);
    }

    let mut family =
        out.gauge("vrrpd_drain_connections", "TCP connections that a draining instance still has.");
    for (name, drain) in &drains {
        if let Some(connections) = drain.connections {
            family.sample(&[("name", name)], connections);
        }
    }
}
