//! Reads the zones and the reverse-path setting of firewalld.

use std::fs;
use std::process::Command;

use vrrpd_proto::doctor::{Firewalld, Zones};

const SETTINGS: &str = "/etc/firewalld/firewalld.conf";
/// The values of `IPv6_rpfilter` that apply the strict filter to packets for this host.
const STRICT_VALUES: [&str; 3] = ["strict", "yes", "true"];

/// Queries the running firewalld, which takes about a second.
pub fn read_firewalld() -> Firewalld {
    let zones = query("--get-default-zone")
        .and_then(|default| Some(Zones::parse(&default, &query("--list-all-zones")?)));
    Firewalld { zones, has_strict_rpfilter: fs::read_to_string(SETTINGS).is_ok_and(|text| is_strict(&text)) }
}

fn query(option: &str) -> Option<String> {
    let output = Command::new("firewall-cmd").arg(option).env("LC_ALL", "C").output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

fn is_strict(settings: &str) -> bool {
    let setting = settings
        .lines()
        .filter_map(|line| line.split_once('='))
        .find(|(key, _)| key.trim() == "IPv6_rpfilter");
    setting
        .is_none_or(|(_, value)| STRICT_VALUES.iter().any(|strict| strict.eq_ignore_ascii_case(value.trim())))
}
