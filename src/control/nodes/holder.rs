//! Finds the node that holds the VIPs of a virtual router. Other nodes' reports are seconds old, so this node's state and
//! the adverts that it receives take precedence.

use std::net::IpAddr;

use vrrpd_proto::vrrp::State;

use super::cluster::{Cluster, Member};
use super::router::VirtualRouter;

/// The holder of a virtual router's VIPs.
#[derive(Clone, Copy)]
pub(super) enum Holder<'a> {
    Node(Member<'a>),
    /// A router that gives no report, such as keepalived.
    Address(IpAddr),
    None,
    Unknown,
}

impl<'a> Holder<'a> {
    pub(super) fn of(router: &VirtualRouter<'a>, cluster: &Cluster<'_>) -> Self {
        let local = router.members().find(|(node, _)| cluster.is_local(*node));
        if let Some(local) = local.filter(|(_, instance)| instance.is(State::Master)) {
            return Self::Node(local);
        }
        let sender = |address| router.members().find(|member| cluster.source(*member) == address);
        let received = local.and_then(|(_, instance)| instance.master);
        // A node advertises without the VIPs while its services start or stop.
        let withholds =
            |(_, one): &Member<'_>| !one.is(State::Master) && (one.no_master || one.waits_for.is_some());
        let advertising = received.and_then(sender).filter(|member| !withholds(member));
        if let Some(member) = advertising.or_else(|| router.masters().next()) {
            return Self::Node(member);
        }
        let of_peers = router.members().filter_map(|(_, instance)| instance.master);
        if let Some(address) = received.into_iter().chain(of_peers).find(|address| sender(*address).is_none())
        {
            return Self::Address(address);
        }
        // The partner of a single member may be a node that is not listed.
        let has_all_reports = cluster.is_complete() && router.members().count() > 1;
        let is_on_none = router.members().any(|(_, instance)| instance.no_master)
            || has_all_reports && cluster.are_simultaneous(router.members());
        if is_on_none { Self::None } else { Self::Unknown }
    }
}
