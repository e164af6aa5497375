//! Observes this host and its links for `vrrpd doctor`.
//!
//! No rule, sysctl or address is changed. Only membership reports and address probes leave the host.

mod balancer;
mod capture;
mod conntrack;
mod delivery;
mod firewall;
mod firewalld;
mod groups;
mod iptables;
mod ipvs_connections;
pub mod listeners;
mod networkd;
mod peer_probes;
mod ports;
mod probe_sockets;
mod resets;
mod routes;
mod run;
mod skips;
mod socket;
mod test_packets;
mod vip_probes;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use vrrpd_doctor::{Check, Observation, Plan};
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::track::{Interfaces, Link};

use self::balancer::Balancer;
pub use self::firewalld::read_firewalld;
use self::groups::Groups;
use self::run::Run;
use self::skips::Skips;
use crate::kernel::netlink::Requests;
use crate::kernel::sysctl;

/// Reads the interfaces and addresses of this network namespace.
///
/// # Errors
/// The kernel rejected the netlink socket or a dump.
pub fn interfaces() -> io::Result<Interfaces> {
    let mut requests = Requests::new()?;
    let mut interfaces = Interfaces::default();
    for link in requests.links()? {
        interfaces.insert(link);
    }
    for address in requests.addresses()? {
        interfaces.insert_address(address);
    }
    Ok(interfaces)
}

/// Carries out `plan`, and calls `progress` with the elapsed time at least ten times a second.
///
/// It blocks for `duration`, and longer if thousands of VIPs must be probed. Without `CAP_NET_RAW` it returns at once.
/// A check that fails is listed in [`Observation::skipped`].
pub fn observe(
    plan: &Plan,
    interfaces: &Interfaces,
    duration: Duration,
    progress: &mut dyn FnMut(Duration),
) -> Observation {
    let mut skips = Skips::default();
    let is_daemon_absent = delivery::is_daemon_absent();
    let groups = Groups::join(plan, interfaces, &mut skips);
    let balancer = Balancer::start(&plan.balancer);
    let mut observation = Run::start(plan, interfaces, &groups, &mut skips).complete(duration, progress);
    if !plan.listens_only {
        observation.is_daemon_absent = is_daemon_absent;
        observation.idle_uppers = groups.idle_uppers().to_vec();
        let has_joined = |interface, group| groups.has_joined((interface, group));
        match routes::failing_reverse_paths(plan, interfaces, has_joined, &observation.arrived) {
            Ok(paths) => observation.reverse_paths = paths,
            Err(error) => skips.add(Check::ReversePath, None, format!("cannot look up a route: {error}")),
        }
        observation.routes = routes::select_all(plan.routes.iter().copied(), &mut skips);
        // The same dump has just succeeded for `interfaces`.
        observation.ports = ports::read().unwrap_or_default();
        observation.guest_links = ports::guest_links().unwrap_or_default();
        observation.balancer = balancer.finish(&mut skips);
        observation.firewall = firewall::read(plan, interfaces, &mut skips);
        observation.conntrack = conntrack::usage();
        observation.forwarding = forwarding();
        observation.without_arp_ignore = without_arp_ignore(plan, interfaces);
        observation.arp_filtering = arp_filtering(&observation, interfaces);
        observation.proxying = proxying(plan, interfaces);
        observation.ipvs_backup_only = sysctl::read("net/ipv4/vs/backup_only").ok().map(|value| value != "0");
        observation.listeners = listeners::read();
        observation.reset_tests = resets::run(plan, &observation.listeners);
        observation.tracks_only_from_syn =
            sysctl::read("net/netfilter/nf_conntrack_tcp_loose").is_ok_and(|value| value == "0");
        observation.networkd_files = networkd::files_without_keep_configuration(interfaces);
    }
    observation.skipped = skips.into_list();
    observation
}

fn without_arp_ignore(plan: &Plan, interfaces: &Interfaces) -> BTreeSet<IfIndex> {
    let is_unset = |link: &Link| !link.noarp && interface_setting(link, Family::V4, "arp_ignore") == Some(0);
    let mut indexes: BTreeSet<IfIndex> = plan.vips.iter().map(|vip| vip.interface).collect();
    indexes.retain(|index| interfaces.by_index(*index).is_some_and(is_unset));
    indexes
}

fn arp_filtering(observation: &Observation, interfaces: &Interfaces) -> BTreeSet<IfIndex> {
    const STRICT: u8 = 1;
    let answers: BTreeSet<_> = observation.vips.values().flatten().flat_map(|round| &round.answers).collect();
    let mut filtering = BTreeSet::new();
    for link in interfaces.all().into_iter().filter(|link| link.mac.is_some_and(|mac| answers.contains(&mac)))
    {
        let read = |setting| interface_setting(link, Family::V4, setting).unwrap_or(0);
        let has_address = interfaces.addresses_on(link.index).any(|(address, _)| address.is_ipv4());
        let rp_filter = read("rp_filter");
        // Even the loose filter drops everything on an interface without an address.
        if read("arp_filter") != 0 || rp_filter == STRICT || rp_filter != 0 && !has_address {
            filtering.insert(link.index);
        }
    }
    filtering
}

fn proxying(plan: &Plan, interfaces: &Interfaces) -> BTreeSet<(IfIndex, Family)> {
    let mut links: BTreeSet<_> =
        plan.vips.iter().map(|vip| (vip.interface, Family::of(vip.address))).collect();
    links.retain(|&(index, family)| {
        let setting = if family == Family::V4 { "proxy_arp" } else { "proxy_ndp" };
        interfaces.by_index(index).is_some_and(|link| interface_setting(link, family, setting) != Some(0))
    });
    links
}

/// Returns the greater of an interface's own value and that of `all`, as the kernel uses it.
fn interface_setting(link: &Link, family: Family, setting: &str) -> Option<u8> {
    let directory = if family == Family::V4 { "ipv4" } else { "ipv6" };
    let read =
        |name: &str| sysctl::read(&format!("net/{directory}/conf/{name}/{setting}")).ok()?.parse::<u8>().ok();
    Some(read("all")?.max(read(link.name.as_str())?))
}

fn forwarding() -> BTreeMap<Family, bool> {
    let sysctls = [(Family::V4, "net/ipv4/ip_forward"), (Family::V6, "net/ipv6/conf/all/forwarding")];
    sysctls.into_iter().filter_map(|(family, path)| Some((family, sysctl::read(path).ok()? != "0"))).collect()
}
