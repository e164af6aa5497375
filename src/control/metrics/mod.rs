//! Renders the Prometheus metrics, under vrrpd's own names and under those of two keepalived exporters.
//!
//! Metric names and labels must not change, because users' dashboards and alerts depend on them.

mod balancing;
mod exposition;
mod gen2brain;
mod mehdy;
mod services;
mod vrrpd;

use std::collections::HashSet;

pub(super) use exposition::KIND;
use exposition::{Exposition, Kind};
use vrrpd_model::config::MetricNames;
use vrrpd_proto::engine::InstanceStatus;

use super::board::Board;
use super::description::DescribedInstance;

/// Limits on the VIPs that get their own series, per instance and in total. The rest are only counted.
//=> MAX_SERIES_PER_INSTANCE
const OF_ONE: usize = 32;
//=> MAX_SERIES
const OF_ALL: usize = 16_384;

/// The configuration and current status of one instance.
//=> InstanceView
type Known<'k> = (&'k DescribedInstance, &'k InstanceStatus);

/// A VIP with its interface and its instance.
//=> Vip
struct Held<'k> {
    instance: Known<'k>,
    address: &'k str,
    interface: &'k str,
    is_excluded: bool,
}

/// Renders all metrics in the given naming schemes.
//=> render
pub(super) fn text(cache: &Board, names: &[MetricNames]) -> String {
    let mut out = Exposition::default();
    let instances: Vec<Known<'_>> = cache.instances().collect();
    let (addresses, mut left_out) = addresses(&instances);
    if names.contains(&MetricNames::Vrrpd) {
        vrrpd::write(&mut out, cache, &instances, &addresses);
        services::write(&mut out, cache, &instances);
        let (servers, error) = cache.virtual_servers();
        left_out += balancing::write(&mut out, &servers, error.as_deref());
        if left_out > 0 {
            let help = "Addresses and real servers that are too many to have series of their own.";
            out.single("vrrpd_metrics_left_out", Kind::Gauge, help, left_out);
        }
    }
    if names.contains(&MetricNames::Mehdy) || names.contains(&MetricNames::Gen2brain) {
        out.single("keepalived_up", Kind::Gauge, "Whether the daemon runs.", 1);
    }
    if names.contains(&MetricNames::Mehdy) {
        mehdy::write(&mut out, cache, &instances, &addresses);
    }
    if names.contains(&MetricNames::Gen2brain) {
        gen2brain::write(&mut out, &instances);
    }
    out.text()
}

/// Renders the metrics for a daemon that does not respond: only the `up` gauges, set to 0, so that no stale
/// state is exported.
//=> render_down
pub(super) fn silence(names: &[MetricNames]) -> String {
    let mut out = Exposition::default();
    if names.contains(&MetricNames::Vrrpd) {
        out.single("vrrpd_up", Kind::Gauge, vrrpd::UP, 0);
    }
    if names.iter().any(|names| *names != MetricNames::Vrrpd) {
        out.single("keepalived_up", Kind::Gauge, "Whether the daemon runs.", 0);
    }
    out.text()
}

/// Returns the distinct VIPs that get their own series, and the number of VIPs beyond the limits.
fn addresses<'k>(instances: &[Known<'k>]) -> (Vec<Held<'k>>, usize) {
    let (mut found, mut left_out) = (Vec::new(), 0);
    for instance in instances {
        let mut seen = HashSet::new();
        for (index, (address, interface)) in instance.0.addresses.iter().enumerate() {
            let interface = interface.as_deref().unwrap_or_default();
            if !seen.insert((address, interface)) {
                continue;
            }
            if seen.len() > OF_ONE || found.len() >= OF_ALL {
                left_out += 1;
                continue;
            }
            let is_excluded = index >= instance.0.plain_addresses;
            found.push(Held { instance: *instance, address, interface, is_excluded });
        }
    }
    (found, left_out)
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
