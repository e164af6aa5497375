//! Metrics under the names of github.com/mehdy/keepalived-exporter, for existing dashboards.

use vrrpd_proto::vrrp::{Counters, State};

use super::exposition::{Exposition, Kind};
use super::series::{InstanceView, Vip};
use crate::state::StateCache;

/// Writes all metrics of mehdy's keepalived-exporter except `keepalived_up`.
pub(super) fn write(
    out: &mut Exposition,
    cache: &StateCache,
    instances: &[InstanceView<'_>],
    addresses: &[Vip<'_>],
) {
    states(out, instances, addresses);
    type Getter = fn(&Counters) -> u64;
    let families: [(_, _, Getter); 14] = [
        ("keepalived_advertisements_received_total", "Adverts received.", |c| c.received),
        ("keepalived_advertisements_sent_total", "Adverts sent.", |c| c.sent),
        ("keepalived_become_master_total", "How often it became master.", |c| c.became_master),
        ("keepalived_release_master_total", "How often it was master no longer.", |c| c.released_master),
        ("keepalived_priority_zero_received_total", "Adverts of priority 0 received.", |c| {
            c.release_received
        }),
        ("keepalived_priority_zero_sent_total", "Adverts of priority 0 sent.", |c| c.release_sent),
        ("keepalived_packet_length_errors_total", "Packets of a wrong length.", |c| c.length_errors),
        ("keepalived_advertisements_interval_errors_total", "Packets of another interval.", |c| {
            c.interval_errors
        }),
        ("keepalived_ip_ttl_errors_total", "Packets of a wrong TTL.", |c| c.hop_limit_errors),
        ("keepalived_invalid_type_received_total", "Packets of a wrong type.", |c| c.type_errors),
        ("keepalived_address_list_errors_total", "Packets with other addresses.", |c| c.address_list_errors),
        ("keepalived_authentication_invalid_total", "Packets of an unknown authentication.", |c| {
            c.auth_type_errors
        }),
        ("keepalived_authentication_mismatch_total", "Packets of another authentication.", |c| {
            c.auth_mismatches
        }),
        ("keepalived_authentication_failure_total", "Packets of a wrong password.", |c| c.auth_failures),
    ];
    for (name, help, count) in families {
        each(out, (name, help), instances, |(_, status)| count(&status.counters));
    }
    let delay = ("keepalived_gratuitous_arp_delay_total", "Configured delay of gratuitous ARP, in seconds.");
    each(out, delay, instances, |(described, _)| described.garp_delay);
    let checks = &cache.global().checks;
    let mut family =
        out.family("keepalived_script_status", Kind::Gauge, "Whether a check is good (1) or bad (0).");
    checks
        .iter()
        .for_each(|check| family.sample(&[("name", &check.name)], u8::from(check.passes == Some(true))));
    let help = "Whether a check is idle (0), runs (1) or is being ended (2, 3).";
    let mut family = out.family("keepalived_script_state", Kind::Gauge, help);
    for check in checks {
        family.sample(&[("name", &check.name)], check.kills.map_or(0, |kills| kills.min(2) + 1));
    }
}

fn each(
    out: &mut Exposition,
    (name, help): (&'static str, &'static str),
    instances: &[InstanceView<'_>],
    value: impl Fn(&InstanceView<'_>) -> u64,
) {
    let mut family = out.family(name, Kind::Counter, help);
    for instance in instances {
        let (described, vrid) = (instance.0, instance.0.vrid.to_string());
        family.sample(
            &[("iname", &described.name), ("intf", described.advert_interface()), ("vrid", &vrid)],
            value(instance),
        );
    }
}

/// Formats an address as in `keepalived.data`, which omits the prefix lengths /32 and /128.
fn as_dumped(address: &str) -> &str {
    let host = if address.contains(':') { "/128" } else { "/32" };
    address.strip_suffix(host).unwrap_or(address)
}

/// Writes one state sample for each VIP. An instance without VIPs gets one sample with an empty address.
fn states(out: &mut Exposition, instances: &[InstanceView<'_>], addresses: &[Vip<'_>]) {
    let number = |state| match state {
        State::Init => 0,
        State::Backup => 1,
        State::Master => 2,
        State::Fault => 3,
    };
    let help = "0 for INIT, 1 for BACKUP, 2 for MASTER, 3 for FAULT.";
    for (name, excluded) in [("keepalived_vrrp_state", false), ("keepalived_vrrp_excluded_state", true)] {
        let mut family = out.family(name, Kind::Gauge, help);
        let mut sample = |(described, status): InstanceView<'_>, interface: &str, address: &str| {
            let vrid = described.vrid.to_string();
            let labels = [
                ("iname", described.name.as_str()),
                ("intf", interface),
                ("vrid", &vrid),
                ("ip_address", address),
            ];
            family.sample(&labels, number(status.state));
        };
        for held in addresses.iter().filter(|held| held.is_excluded == excluded) {
            sample(held.instance, &held.instance.0.device(held.interface), as_dumped(held.address));
        }
        for instance in
            instances.iter().filter(|(described, _)| !excluded && described.advertised_addresses == 0)
        {
            sample(*instance, instance.0.advert_interface(), "");
        }
    }
}
