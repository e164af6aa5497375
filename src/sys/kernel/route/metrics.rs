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
        metrics.push(NetlinkMetric::CcAlgo(control.name.clone()));
        locks |= u32::from(control.locked) << CONGESTION_CONTROL;
    }
    for (kind, metric) in &route.metrics {
        metrics.push(netlink_metric(*kind, metric.value));
        locks |= u32::from(metric.locked) << (*kind as u32);
    }
    if locks != 0 {
        metrics.push(NetlinkMetric::Lock(locks));
    }
    (!metrics.is_empty()).then_some(RouteAttribute::Metrics(metrics))
}

fn netlink_metric(kind: RouteMetric, value: u32) -> NetlinkMetric {
    match kind {
        RouteMetric::Mtu => NetlinkMetric::Mtu(value),
        RouteMetric::Window => NetlinkMetric::Window(value),
        RouteMetric::Rtt => NetlinkMetric::Rtt(value),
        RouteMetric::RttVar => NetlinkMetric::RttVar(value),
        RouteMetric::SsThresh => NetlinkMetric::SsThresh(value),
        RouteMetric::Cwnd => NetlinkMetric::Cwnd(value),
        RouteMetric::AdvMss => NetlinkMetric::Advmss(value),
        RouteMetric::Reordering => NetlinkMetric::Reordering(value),
        RouteMetric::HopLimit => NetlinkMetric::Hoplimit(value),
        RouteMetric::InitCwnd => NetlinkMetric::InitCwnd(value),
        RouteMetric::Features => NetlinkMetric::Features(value),
        RouteMetric::RtoMin => NetlinkMetric::RtoMin(value),
        RouteMetric::InitRwnd => NetlinkMetric::InitRwnd(value),
        RouteMetric::QuickAck => NetlinkMetric::QuickAck(value),
        RouteMetric::FastOpenNoCookie => NetlinkMetric::FastopenNoCookie(value),
    }
}
