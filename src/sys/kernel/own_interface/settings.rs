//! The sysctls that a VMAC needs, so that each address is answered with exactly one MAC address on a link
//! shared with the parent.

use std::fmt::Display;

use tracing::{debug, info, warn};
use vrrpd_model::config::{OwnInterface, OwnKind};
use vrrpd_model::units::{Family, Instant};

use crate::kernel::sysctl::{self, SettingError, Settings};

/// Sets the sysctls of a VMAC or ipvlan interface and of its parent, before it is brought up. Failures are logged and
/// skipped: a VMAC that answers too many ARP requests is better than none.
pub(super) fn apply(own: &OwnInterface, settings: &mut Settings) {
    let wanted = of_interface(own).into_iter().chain(of_parent(own));
    for (path, value) in wanted {
        log_failure(settings.require(&path, value, own.name.as_str()));
    }
    if is_vmac(own, Family::V4) {
        loosen_reverse_path_filter(own.name.as_str(), settings);
        log_failure(settings.require(&ipv4(&own.name, "rp_filter"), "0", own.name.as_str()));
    }
}

/// Whether [`apply`] has run for this interface, in this process or in one whose sysctls it has inherited.
pub(super) fn is_applied(own: &OwnInterface, settings: &Settings) -> bool {
    of_interface(own).first().is_none_or(|(path, _)| settings.users_of(path).next().is_some())
}

fn of_interface(own: &OwnInterface) -> Vec<(String, &'static str)> {
    let v4 = |key| ipv4(&own.name, key);
    let v6 = |key| format!("net/ipv6/conf/{}/{key}", own.name);
    let mut wanted = Vec::new();
    if let OwnKind::Vmac(_) = own.kind {
        // No generated link-local address: it would be the same on every router with this VRID.
        wanted.extend([(v6("addr_gen_mode"), "1"), (v4("arp_ignore"), "1")]);
        // Unicast reachability probes use the first link-local address, which is a copy of the parent's. The
        // neighbour would then map that address to the virtual MAC, even after a failover. Multicast
        // solicitations use the source address of the pending packet instead.
        wanted.push((format!("net/ipv6/neigh/{}/ucast_solicit", own.name), "0"));
    }
    if is_vmac(own, Family::V4) {
        // Our own adverts have a local source address when another VMAC receives them.
        wanted.extend([(v4("accept_local"), "1"), (v4("promote_secondaries"), "1")]);
    }
    if own.family == Family::V4 && !own.keeps_ipv6 {
        wanted.push((v6("disable_ipv6"), "1"));
    }
    wanted
}

/// The sysctls for the parent interface of a VMAC. The parent must not answer ARP for the VMAC's addresses
/// with its own MAC. Nor may it use them as the sender of ARP requests, since neighbours learn from requests
/// too (RFC 9568 §8.1.2).
fn of_parent(own: &OwnInterface) -> Vec<(String, &'static str)> {
    if !is_vmac(own, Family::V4) {
        return Vec::new();
    }
    [("arp_ignore", "1"), ("arp_filter", "1"), ("arp_announce", "2")]
        .map(|(key, value)| (ipv4(&own.parent, key), value))
        .to_vec()
}

fn is_vmac(own: &OwnInterface, family: Family) -> bool {
    matches!(own.kind, OwnKind::Vmac(_)) && own.family == family
}

/// The global `rp_filter`. The kernel uses the maximum of this and an interface's own value.
const FILTER_OF_ALL: &str = "net/ipv4/conf/all/rp_filter";

/// Sets the global `rp_filter` to 0, as a VMAC requires, after copying its value to every other interface.
fn loosen_reverse_path_filter(user: &str, settings: &mut Settings) {
    settings.share(user, is_filter_of_others);
    // A read error is logged below, when the sysctl is changed.
    if let Some(all) =
        sysctl::read(FILTER_OF_ALL).ok().filter(|all| all != "0" && !sysctl::is_read_only(FILTER_OF_ALL))
    {
        spread_reverse_path_filter(&all, user, settings);
        info!(
            "copying net.ipv4.conf.all.rp_filter = {all} to each interface, because a VMAC requires the global \
             value 0"
        );
    }
    log_failure(settings.require(FILTER_OF_ALL, "0", user));
}

/// Raises each interface's `rp_filter` sysctl to at least `all`, the value that the global sysctl had.
fn spread_reverse_path_filter(all: &str, user: &str, settings: &mut Settings) {
    let level = |text: &str| text.parse::<u8>().unwrap_or(0);
    for name in &sysctl::interface_names() {
        let path = ipv4(name, "rp_filter");
        let is_looser = sysctl::read(&path).is_ok_and(|own| level(&own) < level(all));
        if is_looser && settings.users_of(&path).next().is_none() {
            log_failure(settings.set(&path, all, user));
        }
    }
}

/// Checks the next few sysctls that VMACs need, and restores those that another process changed.
pub(super) fn enforce(now: Instant, settings: &mut Settings) {
    let put_back = settings.enforce(now);
    if let Some((_, all)) = put_back.iter().find(|(path, _)| path == FILTER_OF_ALL) {
        let users: Vec<String> = settings.users_of(FILTER_OF_ALL).map(str::to_owned).collect();
        if let Some(user) = users.first() {
            spread_reverse_path_filter(all, user, settings);
        }
        for user in &users {
            settings.share(user, is_filter_of_others);
        }
    }
}

fn is_filter_of_others(path: &str) -> bool {
    path.ends_with("/rp_filter")
}

fn ipv4(name: impl Display, key: &str) -> String {
    format!("net/ipv4/conf/{name}/{key}")
}

fn log_failure(outcome: Result<(), SettingError>) {
    match &outcome {
        Ok(()) => {}
        // A kernel without IPv6 lacks these sysctls and does not need them.
        Err(error @ SettingError::Io { path, .. }) if path.starts_with("net/ipv6") && error.is_absent() => {}
        // Netlink cannot set this one, and it matters only once the interface gets an IPv6 address.
        Err(error @ SettingError::Io { path, .. }) if path.ends_with("/disable_ipv6") => {
            debug!(%error, "IPv6 stays enabled on a VMAC or ipvlan");
        }
        Err(error) => warn!("cannot set a sysctl for a VMAC or ipvlan: {error}"),
    }
}
