//! Metrics under the names of github.com/gen2brain/keepalived_exporter, for existing dashboards.

use vrrpd_proto::vrrp::Counters;

use super::exposition::{Exposition, Kind};
use super::series::InstanceView;

/// Writes all metrics of gen2brain's keepalived_exporter except `keepalived_up`.
pub(super) fn write(out: &mut Exposition, instances: &[InstanceView<'_>]) {
    type Getter = fn(&Counters) -> u64;
    let families: [(_, _, Getter); 14] = [
        ("keepalived_vrrp_advert_rcvd", "Adverts received.", |c| c.received),
        ("keepalived_vrrp_advert_sent", "Adverts sent.", |c| c.sent),
        ("keepalived_vrrp_become_master", "How often it became master.", |c| c.became_master),
        ("keepalived_vrrp_release_master", "How often it was master no longer.", |c| c.released_master),
        ("keepalived_vrrp_packet_len_err", "Packets of a wrong length.", |c| c.length_errors),
        ("keepalived_vrrp_advert_interval_err", "Packets of another interval.", |c| c.interval_errors),
        ("keepalived_vrrp_ip_ttl_err", "Packets of a wrong TTL.", |c| c.hop_limit_errors),
        ("keepalived_vrrp_invalid_type_rcvd", "Packets of a wrong type.", |c| c.type_errors),
        ("keepalived_vrrp_addr_list_err", "Packets with other addresses.", |c| c.address_list_errors),
        ("keepalived_vrrp_invalid_authtype", "Packets of an unknown authentication.", |c| c.auth_type_errors),
        ("keepalived_vrrp_authtype_mismatch", "Packets of another authentication.", |c| c.auth_mismatches),
        ("keepalived_vrrp_auth_failure", "Packets of a wrong password.", |c| c.auth_failures),
        ("keepalived_vrrp_pri_zero_rcvd", "Adverts of priority 0 received.", |c| c.release_received),
        ("keepalived_vrrp_pri_zero_sent", "Adverts of priority 0 sent.", |c| c.release_sent),
    ];
    for (name, help, count) in families {
        let mut family = out.family(name, Kind::Counter, help);
        for (described, status) in instances {
            let (vrid, state) = (described.vrid.to_string(), status.state.to_string());
            let labels = [
                ("name", described.name.as_str()),
                ("intf", described.advert_interface()),
                ("vrid", &vrid),
                ("state", &state),
            ];
            family.sample(&labels, count(&status.counters));
        }
    }
}
