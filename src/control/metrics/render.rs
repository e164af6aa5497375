//! Assembles the metrics page under the selected metric names: vrrpd's own, or those of a keepalived
//! exporter.

use vrrpd_model::config::MetricNames;

use super::exposition::Exposition;
use super::series::{InstanceView, addresses};
use super::{exporters, services, virtual_servers, vrrpd};
use crate::state::StateCache;

/// Renders the Prometheus metrics under each selected naming scheme: vrrpd's own, or that of a keepalived
/// exporter.
pub(crate) fn render(cache: &StateCache, names: &[MetricNames]) -> String {
    let mut out = Exposition::default();
    let instances: Vec<InstanceView<'_>> = cache.instances().collect();
    let (addresses, mut left_out) = addresses(&instances);
    if names.contains(&MetricNames::Vrrpd) {
        vrrpd::write(&mut out, cache, &instances, &addresses);
        services::write(&mut out, cache, &instances);
        let servers = cache.virtual_servers.to_api(None, cache.clock());
        left_out += virtual_servers::write(&mut out, &servers, cache.virtual_servers.error().as_deref());
        if left_out > 0 {
            let help = "Addresses and real servers that are too many to have series of their own.";
            out.gauge("vrrpd_metrics_left_out", help).sample(&[], left_out);
        }
    }
    if names.contains(&MetricNames::Mehdy) || names.contains(&MetricNames::Gen2brain) {
        out.gauge("keepalived_up", "Whether the daemon runs.").sample(&[], 1);
    }
    if names.contains(&MetricNames::Mehdy) {
        exporters::mehdy(&mut out, cache, &instances, &addresses);
    }
    if names.contains(&MetricNames::Gen2brain) {
        exporters::gen2brain(&mut out, &instances);
    }
    out.into_text()
}

/// Renders the metrics for a daemon that does not respond: only the `up` gauges, set to 0, so that no stale
/// state is exported.
pub(crate) fn render_down(names: &[MetricNames]) -> String {
    let mut out = Exposition::default();
    if names.contains(&MetricNames::Vrrpd) {
        out.gauge("vrrpd_up", vrrpd::UP_HELP).sample(&[], 0);
    }
    if names.iter().any(|names| *names != MetricNames::Vrrpd) {
        out.gauge("keepalived_up", "Whether the daemon runs.").sample(&[], 0);
    }
    out.into_text()
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
