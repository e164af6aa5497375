//! The sysctls that keep a VIP on `lo` out of ARP. IPv6 needs none, because neighbor discovery uses only the addresses
//! of the interface itself.
//!
//! A firewall rule could drop the replies too, but `nft flush ruleset` would then put the VIP on two nodes.

use crate::kernel::sysctl::{self, SettingError, Settings};

/// The owner name under which the sysctls are recorded. It cannot collide with an interface name, which has no spaces.
const USER: &str = "drain_connections on lo";

/// The value of `arp_ignore` that answers for every address except those with host scope.
const IGNORE_HOST_SCOPE: &str = "3";
/// The value of `arp_announce` that sends requests from an address of the interface.
const ANNOUNCE_OWN_ADDRESS: &str = "2";

/// Keeps all interfaces from answering or sending ARP for the host-scope addresses of `lo`, until [`restore`]. Any
/// interface may be on the clients' link.
pub(in crate::kernel) fn hide_loopback(settings: &mut Settings) -> Result<(), SettingError> {
    if is_hiding(settings) {
        return Ok(());
    }
    set_sysctls(settings).inspect_err(|_| restore(settings))
}

pub(in crate::kernel) fn is_hiding(settings: &Settings) -> bool {
    settings.has_user(USER)
}

pub(in crate::kernel) fn restore(settings: &mut Settings) {
    settings.release(USER);
}

fn set_sysctls(settings: &mut Settings) -> Result<(), SettingError> {
    let mut interfaces = sysctl::interface_names();
    interfaces.retain(|name| name != "lo" && name != "default");

    // The kernel uses the maximum of `all` and the interface's value. Any value but 0 already ignores these addresses,
    // and replacing a 1 or 2 would make the host answer for other addresses of `lo`.
    if sysctl::read(&path("all", "arp_ignore"))? == "0" {
        for name in &interfaces {
            let path = path(name, "arp_ignore");
            if sysctl::read(&path).is_ok_and(|value| value == "0") {
                require(settings, &path, IGNORE_HOST_SCOPE)?;
            }
        }
    }

    // In a container, only the sysctls of single interfaces can be set.
    if !sysctl::is_read_only(&path("all", "arp_announce")) {
        interfaces = vec!["all".to_owned()];
    }
    for name in &interfaces {
        require(settings, &path(name, "arp_announce"), ANNOUNCE_OWN_ADDRESS)?;
    }
    Ok(())
}

/// Sets a sysctl, unless its interface has just been deleted.
fn require(settings: &mut Settings, path: &str, value: &str) -> Result<(), SettingError> {
    match settings.require(path, value, USER) {
        Err(error) if error.is_absent() => Ok(()),
        result => result,
    }
}

fn path(interface: &str, key: &str) -> String {
    format!("net/ipv4/conf/{interface}/{key}")
}
