//! Metrics under the names of two Prometheus exporters for keepalived, so that existing dashboards keep working:
//! github.com/mehdy/keepalived-exporter and github.com/gen2brain/keepalived_exporter.

use vrrpd_proto::vrrp::Counters;

use super::exposition::{Exposition, LabelSet};
use super::series::{InstanceView, Labelled, Vip};
use crate::state::{StateCache, state_number};

/// The help text and the value of a counter that both exporters have.
type Counter = (&'static str, fn(&Counters) -> u64);

const RECEIVED: Counter = ("Adverts received.", |c| c.received);
const SENT: Counter = ("Adverts sent.", |c| c.sent);
const BECAME_MASTER: Counter = ("Transitions to the MASTER state.", |c| c.became_master);
const RELEASED_MASTER: Counter = ("Transitions out of the MASTER state.", |c| c.released_master);
const RELEASE_RECEIVED: Counter = ("Adverts received with priority 0.", |c| c.release_received);
const RELEASE_SENT: Counter = ("Adverts sent with priority 0.", |c| c.release_sent);
const LENGTH_ERRORS: Counter = ("Packets received with an invalid length.", |c| c.length_errors);
const INTERVAL_ERRORS: Counter =
    ("Packets received with a mismatched advert interval.", |c| c.interval_errors);
const HOP_LIMIT_ERRORS: Counter =
    ("Packets received with an invalid TTL or hop limit.", |c| c.hop_limit_errors);
const TYPE_ERRORS: Counter = ("Packets received with an invalid type.", |c| c.type_errors);
const ADDRESS_LIST_ERRORS: Counter =
    ("Packets received with a mismatched VIP list.", |c| c.address_list_errors);
const AUTH_TYPE_ERRORS: Counter =
    ("Packets received with an unknown authentication type.", |c| c.auth_type_errors);
const AUTH_MISMATCHES: Counter =
    ("Packets received with a mismatched authentication type.", |c| c.auth_mismatches);
const AUTH_FAILURES: Counter = ("Packets that failed authentication.", |c| c.auth_failures);

/// Writes all metrics of mehdy's keepalived-exporter except `keepalived_up`.
pub(super) fn mehdy(
    out: &mut Exposition,
    cache: &StateCache,
    instances: &[InstanceView<'_>],
    addresses: &[Vip<'_>],
) {
    states(out, instances, addresses);
    let families = [
        ("keepalived_advertisements_received_total", RECEIVED),
        ("keepalived_advertisements_sent_total", SENT),
        ("keepalived_become_master_total", BECAME_MASTER),
        ("keepalived_release_master_total", RELEASED_MASTER),
        ("keepalived_priority_zero_received_total", RELEASE_RECEIVED),
        ("keepalived_priority_zero_sent_total", RELEASE_SENT),
        ("keepalived_packet_length_errors_total", LENGTH_ERRORS),
        ("keepalived_advertisements_interval_errors_total", INTERVAL_ERRORS),
        ("keepalived_ip_ttl_errors_total", HOP_LIMIT_ERRORS),
        ("keepalived_invalid_type_received_total", TYPE_ERRORS),
        ("keepalived_address_list_errors_total", ADDRESS_LIST_ERRORS),
        ("keepalived_authentication_invalid_total", AUTH_TYPE_ERRORS),
        ("keepalived_authentication_mismatch_total", AUTH_MISMATCHES),
        ("keepalived_authentication_failure_total", AUTH_FAILURES),
    ];
    let labelled = Labelled::new(instances, |(described, _)| {
        let (interface, vrid) = (described.advert_interface(), described.vrid.to_string());
        LabelSet::new(&[("iname", &described.name), ("intf", interface), ("vrid", &vrid)])
    });
    for (name, (help, count)) in families {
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
    let families = [
        ("keepalived_vrrp_advert_rcvd", RECEIVED),
        ("keepalived_vrrp_advert_sent", SENT),
        ("keepalived_vrrp_become_master", BECAME_MASTER),
        ("keepalived_vrrp_release_master", RELEASED_MASTER),
        ("keepalived_vrrp_packet_len_err", LENGTH_ERRORS),
        ("keepalived_vrrp_advert_interval_err", INTERVAL_ERRORS),
        ("keepalived_vrrp_ip_ttl_err", HOP_LIMIT_ERRORS),
        ("keepalived_vrrp_invalid_type_rcvd", TYPE_ERRORS),
        ("keepalived_vrrp_addr_list_err", ADDRESS_LIST_ERRORS),
        ("keepalived_vrrp_invalid_authtype", AUTH_TYPE_ERRORS),
        ("keepalived_vrrp_authtype_mismatch", AUTH_MISMATCHES),
        ("keepalived_vrrp_auth_failure", AUTH_FAILURES),
        ("keepalived_vrrp_pri_zero_rcvd", RELEASE_RECEIVED),
        ("keepalived_vrrp_pri_zero_sent", RELEASE_SENT),
    ];
    let labelled = Labelled::new(instances, |(described, status)| {
        let (vrid, state) = (described.vrid.to_string(), status.state.to_string());
        let interface = described.advert_interface();
        LabelSet::new(&[("name", &described.name), ("intf", interface), ("vrid", &vrid), ("state", &state)])
    });
    for (name, (help, count)) in families {
        labelled.write(out.counter(name, help), |_, status| count(&status.counters));
    }
}
