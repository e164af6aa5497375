//! Encodes the metrics of a route as an `RTA_METRICS` attribute.

use netlink_packet_route::route::{RouteAttribute, RouteMetric as NetlinkMetric};
use vrrpd_model::config::{Route, RouteMetric};

/// `RTAX_CC_ALGO`: the metric number of the congestion control algorithm.
const CONGESTION_CONTROL: u32 = 16;

/// The `RTA_METRICS` attribute; `None` for a route without metrics.
pub(super) fn attribute(route: &Route) -> Option<RouteAttribute> {
    let mut metrics = Vec::new();
    let mut locks = 0;
    if let Some(control) = &route.congestion_control {
        metrics.push(Told::CcAlgo(control.name.clone()));
        locks |= u32::from(control.locked) << CONGESTION_CONTROL;
    }
    for (kind, metric) in &route.metrics {
        metrics.push(netlink_metric(*kind, metric.value));
        locks |= u32::from(metric.locked) << (*kind as u32);
    }
    if locks != 0 {
        metrics.push(Told::Lock(locks));
    }
    (!metrics.is_empty()).then_some(RouteAttribute::Metrics(metrics))
}

fn netlink_metric(kind: RouteMetric, value: u32) -> NetlinkMetric {
    match kind {
        RouteMetric::Mtu => Told::Mtu(value),
        RouteMetric::Window => Told::Window(value),
        RouteMetric::Rtt => Told::Rtt(value),
        RouteMetric::RttVar => Told::RttVar(value),
        RouteMetric::SsThresh => Told::SsThresh(value),
        RouteMetric::Cwnd => Told::Cwnd(value),
        RouteMetric::AdvMss => Told::Advmss(value),
        RouteMetric::Reordering => Told::Reordering(value),
        RouteMetric::HopLimit => Told::Hoplimit(value),
        RouteMetric::InitCwnd => Told::InitCwnd(value),
        RouteMetric::Features => Told::Features(value),
        RouteMetric::RtoMin => Told::RtoMin(value),
        RouteMetric::InitRwnd => Told::InitRwnd(value),
        RouteMetric::QuickAck => Told::QuickAck(value),
        RouteMetric::FastOpenNoCookie => Told::FastopenNoCookie(value),
    }
}
