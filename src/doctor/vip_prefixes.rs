//! Finds a VIP whose prefix length differs from that of its subnet.
//!
//! The kernel adds a route for the prefix of a VIP. With a shorter prefix, that route takes in clients that are behind
//! a router. With a longer one, it displaces a part of the host's own route.

use vrrpd_model::config::{Prefix, VirtualAddress};
use vrrpd_model::units::is_link_local;

use super::code::Code;
use super::report::{Finding, InstanceReport, bounded};
use super::subnets::{Subnets, contains};
use super::target::Target;

/// Adds the findings to those about the routes of the VIPs, which describe some of these faults better.
pub(super) fn add_findings(target: &Target<'_>, subnets: &Subnets, report: &mut InstanceReport) {
    // The VIP of an address owner is the host's own address.
    if target.settings.priority.is_owner() {
        return;
    }

    let mut findings = Vec::new();
    for vip in &target.vips {
        let mut configured = target.settings.all_addresses();
        let Some(settings) = configured.find(|one| one.prefix.address() == vip.address) else { continue };
        if adds_subnet_route(settings) {
            findings.extend(compare(settings.prefix, subnets.beside(vip), report));
        }
    }
    report.findings.extend(bounded(findings));
}

fn adds_subnet_route(vip: &VirtualAddress) -> bool {
    let address = vip.prefix.address();
    vip.prefix != Prefix::host(address)
        && !is_link_local(address)
        && !vip.flags.noprefixroute
        && vip.peer.is_none()
}

/// Compares the prefix of `vip` with the `own` addresses of its interface.
fn compare(vip: Prefix, own: &[Prefix], report: &InstanceReport) -> Option<Finding> {
    let around = own.iter().copied().filter(|own| contains(*own, vip.address()));
    let Some(widest) = around.clone().min_by_key(|own| own.length()) else {
        return covered_subnet(vip, own).filter(|_| !report.has_finding(Code::VipOffLink));
    };

    let remedy = format!("on all nodes, write the VIP as {}/{}", vip.address(), widest.length());
    if vip.length() < widest.length() {
        return Some(too_short(vip, widest, remedy));
    }

    // IPv6 selects the source among the addresses of the outgoing interface, whichever of them added the route.
    let is_harmless = vip.address().is_ipv6() || around.clone().any(|own| own.length() == vip.length());
    if is_harmless || report.has_finding(Code::SubnetRouteDisplaced) {
        return None;
    }
    let message = format!("the VIP {vip} has a longer prefix than this node's address {widest}");
    let effect = format!("the master's connections to {} use the VIP, and break at a failover", vip.subnet());
    Some(Finding { notes: vec![effect, remedy], ..Finding::new(Code::VipPrefixDiffers, message) })
}

/// Reports a VIP outside the subnets of its interface whose own subnet contains one of them.
fn covered_subnet(vip: Prefix, own: &[Prefix]) -> Option<Finding> {
    // An address from DHCPv6 or a cloud has a full-length prefix, which does not show the size of the LAN.
    let covered =
        own.iter().find(|own| **own != Prefix::host(own.address()) && contains(vip, own.address()))?;
    let remedy = format!(
        "on all nodes, write the VIP with the prefix of its own subnet, or as {}",
        Prefix::host(vip.address())
    );
    Some(too_short(vip, *covered, remedy))
}

fn too_short(vip: Prefix, own: Prefix, remedy: String) -> Finding {
    let message = format!("the VIP {vip} has a shorter prefix than this node's address {own}");
    let effect = format!("the master cannot answer the clients in {} that are behind a router", vip.subnet());
    Finding { notes: vec![effect, remedy], ..Finding::new(Code::VipPrefixDiffers, message) }
}
