//! VRRP-MIB (RFC 2787), which lists the VRRPv2 instances. The password is never exported.

use std::net::IpAddr;

use vrrpd_model::config::{Authentication, Model, Preemption};
use vrrpd_model::units::{AdvertInterval, Family};

use super::columns::{counted, is_of_interface};
use crate::snmp::mibs::VRRP_V2;
use crate::snmp::objects::{Fact, Table};
use crate::snmp::statistics::Count;

/// The statistics in the column order of `vrrpRouterStatsTable`.
const COUNTS: [Count; 12] = [
    Count::BecameMaster,
    Count::Received,
    Count::IntervalErrors,
    Count::AuthFailures,
    Count::HopLimitErrors,
    Count::ReleasesReceived,
    Count::ReleasesSent,
    Count::TypeErrors,
    Count::AddressListErrors,
    Count::AuthTypeErrors,
    Count::AuthMismatches,
    Count::LengthErrors,
];

pub(super) fn tables(model: &Model) -> Vec<Table> {
    let at = |rest: &[u32]| Table::new(&[&VRRP_V2[..], rest].concat());
    let [mut node, mut routers, mut addresses] = [at(&[1]), at(&[1, 3, 1]), at(&[1, 4, 1])];
    node.row(&[0]).word(1, 2).truth(2, model.global.snmp.traps);
    let [mut errors, mut statistics] = [at(&[2]), at(&[2, 4, 1])];
    errors
        .row(&[0])
        .asked(1, Fact::Total(Count::ChecksumErrors, false))
        .asked(2, Fact::Total(Count::VersionErrors, false))
        .asked(3, Fact::Total(Count::StrangeRouters, false));
    for (index, instance) in counted(&model.instances) {
        let AdvertInterval::V2(interval) = instance.advert_interval else { continue };
        if instance.family == Family::V6 {
            continue;
        }
        let position = index - 1;
        let authentication = match &instance.authentication {
            Authentication::Pass(_) => 2,
            Authentication::Ah(_) => 3,
            Authentication::None | Authentication::Hmac(_) => 1,
        };
        let (link, advert_interface) = is_of_interface(instance);
        let vrid = u32::from(instance.vrid.get());
        routers
            .row_by_link(link, &[vrid])
            .asked(2, Fact::Hardware(advert_interface.to_owned()))
            .asked(3, Fact::Role(position))
            .word(4, 1)
            .word(5, instance.priority.get().into())
            .word(6, i32::try_from(instance.addresses.len()).unwrap_or(i32::MAX))
            .asked(7, Fact::Master(position, false))
            .asked(8, Fact::Source(position, false))
            .word(9, authentication)
            .word(11, interval.get().into())
            .truth(12, instance.preemption != Preemption::Never)
            .asked(13, Fact::Since(position))
            .word(14, 1)
            .word(15, 1);
        for address in &instance.addresses {
            if let IpAddr::V4(address) = address.prefix.address() {
                let bytes = address.octets().map(u32::from);
                addresses.row_by_link(link, &[&[vrid], &bytes[..]].concat()).word(2, 1);
            }
        }
        let mut row = statistics.row_by_link(link, &[vrid]);
        for (column, count) in (1..).zip(COUNTS) {
            row = row.asked(column, Fact::Counted(position, count, false));
        }
    }
    vec![node, routers, addresses, errors, statistics]
}
