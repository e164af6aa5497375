//! Metrics under the names of two Prometheus exporters for keepalived, so that existing dashboards keep working:
//! github.com/mehdy/keepalived-exporter and github.com/gen2brain/keepalived_exporter.

use vrrpd_proto::vrrp::Counters;

use super::exposition::{Exposition, LabelSet};
use super::series::{InstanceView, Labelled, Vip};
use crate::state::{StateCache, state_number};

type Getter = fn(&Counters) -> u64;

/// Writes all metrics of mehdy's keepalived-exporter except `keepalived_up`.
pub(super) fn mehdy(
    out: &mut Exposition,
    cache: &StateCache,
    instances: &[InstanceView<'_>],
    addresses: &[Vip<'_>],
) {
    states(out, instances, addresses);
    let families: [(_, _, Getter); 14] = [
        ("keepalived_advertisements_received_total", "Adverts received.", |c| c.received),
        ("keepalived_advertisements_sent_total", "Adverts sent.", |c| c.sent),
        ("keepalived_become_master_total", "Transitions to the MASTER state.", |c| c.became_master),
        ("keepalived_release_master_total", "Transitions out of the MASTER state.", |c| c.released_master),
        ("keepalived_priority_zero_received_total", "Adverts received with priority 0.", |c| {
            c.release_received
        }),
        ("keepalived_priority_zero_sent_total", "Adverts sent with priority 0.", |c| c.release_sent),
        ("keepalived_packet_length_errors_total", "Packets received with an invalid length.", |c| {
            c.length_errors
        }),
        (
            "keepalived_advertisements_interval_errors_total",
            "Packets received with a mismatched advert interval.",
            |c| c.interval_errors,
        ),
        ("keepalived_ip_ttl_errors_total", "Packets received with an invalid TTL or hop limit.", |c| {
            c.hop_limit_errors
        }),
        ("keepalived_invalid_type_received_total", "Packets received with an invalid type.", |c| {
            c.type_errors
        }),
        ("keepalived_address_list_errors_total", "Packets received with a mismatched VIP list.", |c| {
            c.address_list_errors
        }),
        (
            "keepalived_authentication_invalid_total",
            "Packets received with an unknown authentication type.",
            |c| c.auth_type_errors,
        ),
        (
            "keepalived_authentication_mismatch_total",
            "Packets received with a mismatched authentication type.",
            |c| c.auth_mismatches,
        ),
        ("keepalived_authentication_failure_total", "Packets that failed authentication.", |c| {
            c.auth_failures
        }),
    ];
    let labelled = Labelled::new(instances, |(described, _)| {
        let (interface, vrid) = (described.advert_interface(), described.vrid.to_string());
        LabelSet::new(&[("iname", &described.name), ("intf", interface), ("vrid", &vrid)])
    });
    for (name, help, count) in families {
        labelled.write(out.counter(name, help), |_, status| count(&status.counters));
    }
    let help = "Configured delay of gratuitous ARP, in seconds.";
    let delay = out.counter("keepalived_gratuitous_arp_delay_total", help);
    labelled.write(delay, |described, _| described.garp_delay);
    let checks = &cache.global().scripts;
    let mut family =
        out.gauge("keepalived_script_status", "Whether the vrrp_script passes (1) or fails (0).");
    for check in checks {
        family.sample(&[("name", &check.name)], u8::from(check.passes == Some(true)));
    }
    let help = "Whether the vrrp_script is idle (0), running (1) or being terminated (2, 3).";
    let mut family = out.gauge("keepalived_script_state", help);
    for check in checks {
        family.sample(&[("name", &check.name)], check.kills.map_or(0, |kills| kills.min(2) + 1));
    }
}

/// Formats an address as in `keepalived.data`, which omits the prefix lengths /32 and /128.
fn as_dumped(address: &str) -> &str {
    let host = if address.contains(':') { "/128" } else { "/32" };
    address.strip_suffix(host).unwrap_or(address)
}

/// Writes one state sample for each VIP. An instance without VIPs gets one sample with an empty address.
fn states(out: &mut Exposition, instances: &[InstanceView<'_>], addresses: &[Vip<'_>]) {
    let help = "The state of the instance: 0 is INIT, 1 is BACKUP, 2 is MASTER, 3 is FAULT.";
    for (name, excluded) in [("keepalived_vrrp_state", false), ("keepalived_vrrp_excluded_state", true)] {
        let mut family = out.gauge(name, help);
        let mut sample = |(described, status): InstanceView<'_>, interface: &str, address: &str| {
            let (name, vrid) = (described.name.as_str(), described.vrid.to_string());
            let labels = [("iname", name), ("intf", interface), ("vrid", &vrid), ("ip_address", address)];
            family.sample(&labels, state_number(status.state));
        };
        for vip in addresses.iter().filter(|vip| vip.is_excluded == excluded) {
            sample(vip.instance, &vip.instance.0.device(vip.interface), as_dumped(vip.address));
        }
        for instance in instances.iter().filter(|(one, _)| !excluded && one.advertised_addresses == 0) {
            sample(*instance, instance.0.advert_interface(), "");
        }
    }
}

/// Writes all metrics of gen2brain's keepalived_exporter except `keepalived_up`.
pub(super) fn gen2brain(out: &mut Exposition, instances: &[InstanceView<'_>]) {
    let families: [(_, _, Getter); 14] = [
        ("keepalived_vrrp_advert_rcvd", "Adverts received.", |c| c.received),
        ("keepalived_vrrp_advert_sent", "Adverts sent.", |c| c.sent),
        ("keepalived_vrrp_become_master", "Transitions to the MASTER state.", |c| c.became_master),
        ("keepalived_vrrp_release_master", "Transitions out of the MASTER state.", |c| c.released_master),
        ("keepalived_vrrp_packet_len_err", "Packets received with an invalid length.", |c| c.length_errors),
        ("keepalived_vrrp_advert_interval_err", "Packets received with a mismatched advert interval.", |c| {
            c.interval_errors
        }),
        ("keepalived_vrrp_ip_ttl_err", "Packets received with an invalid TTL or hop limit.", |c| {
            c.hop_limit_errors
        }),
        ("keepalived_vrrp_invalid_type_rcvd", "Packets received with an invalid type.", |c| c.type_errors),
        ("keepalived_vrrp_addr_list_err", "Packets received with a mismatched VIP list.", |c| {
            c.address_list_errors
        }),
        ("keepalived_vrrp_invalid_authtype", "Packets received with an unknown authentication type.", |c| {
            c.auth_type_errors
        }),
        (
            "keepalived_vrrp_authtype_mismatch",
            "Packets received with a mismatched authentication type.",
            |c| c.auth_mismatches,
        ),
        ("keepalived_vrrp_auth_failure", "Packets that failed authentication.", |c| c.auth_failures),
        ("keepalived_vrrp_pri_zero_rcvd", "Adverts received with priority 0.", |c| c.release_received),
        ("keepalived_vrrp_pri_zero_sent", "Adverts sent with priority 0.", |c| c.release_sent),
    ];
    let labelled = Labelled::new(instances, |(described, status)| {
        let (vrid, state) = (described.vrid.to_string(), status.state.to_string());
        let interface = described.advert_interface();
        LabelSet::new(&[("name", &described.name), ("intf", interface), ("vrid", &vrid), ("state", &state)])
    });
    for (name, help, count) in families {
        labelled.write(out.counter(name, help), |_, status| count(&status.counters));
    }
}
