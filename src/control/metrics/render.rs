//! Assembles the metrics page under the selected metric names: vrrpd's own, or those of a keepalived
//! exporter.

use vrrpd_model::config::MetricNames;

use super::exposition::Exposition;
use super::series::{InstanceView, addresses};
use super::{drains, exporters, health, nodes, services, vips, virtual_servers, vrrpd};
use crate::api::Health;
use crate::privacy::Audience;
use crate::state::StateCache;

/// Renders the Prometheus metrics under each selected naming scheme: vrrpd's own, or that of a keepalived
/// exporter.
pub(crate) fn render(cache: &StateCache, audience: Audience, names: &[MetricNames]) -> String {
    let mut out = Exposition::default();
    let instances: Vec<InstanceView<'_>> = cache.instances().collect();
    let (addresses, mut left_out) = addresses(&instances);
    if names.contains(&MetricNames::Vrrpd) {
        let verdicts = cache.vips();
        vrrpd::write(&mut out, cache, &instances, &addresses, &verdicts);
        vips::write(&mut out, &instances, &verdicts);
        drains::write(&mut out, &instances, cache.clock());
        left_out += health::write(&mut out, &cache.health(&verdicts));
        health::write_bfd_sessions(&mut out, &cache.bfd_sessions());
        services::write(&mut out, cache, audience, &instances);
        if let Some(cluster) = cache.cluster() {
            nodes::write(&mut out, &cluster);
        }
        let servers = cache.virtual_servers.to_api(None, cache.clock());
        left_out += virtual_servers::write(&mut out, &servers, cache.virtual_servers.error().as_deref());
        if left_out > 0 {
            let help = "Number of VIPs, real servers and problems omitted to limit the number of series.";
            out.gauge("vrrpd_metrics_left_out", help).sample(&[], left_out);
        }
    }
    if names.contains(&MetricNames::Mehdy) || names.contains(&MetricNames::Gen2brain) {
        out.gauge("keepalived_up", "Whether the daemon is running.").sample(&[], 1);
    }
    if names.contains(&MetricNames::Mehdy) {
        exporters::mehdy(&mut out, cache, &instances, &addresses);
    }
    if names.contains(&MetricNames::Gen2brain) {
        exporters::gen2brain(&mut out, &instances);
    }
    out.into_text()
}

/// Renders the metrics for a daemon that does not respond: the `up` gauges, set to 0, and no stale state. If only
/// the VRRP process is not responding, `health` holds the problems.
pub(crate) fn render_down(names: &[MetricNames], health: Option<&Health>) -> String {
    let mut out = Exposition::default();
    if names.contains(&MetricNames::Vrrpd) {
        out.gauge("vrrpd_up", vrrpd::UP_HELP).sample(&[], 0);
        if let Some(health) = health {
            health::write(&mut out, health);
        }
    }
    if names.iter().any(|names| *names != MetricNames::Vrrpd) {
        out.gauge("keepalived_up", "Whether the daemon is running.").sample(&[], 0);
    }
    out.into_text()
}

#[cfg(test)]
mod tests;
