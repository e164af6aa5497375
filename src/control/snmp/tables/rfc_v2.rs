//! VRRP-MIB (RFC 2787), which lists the VRRPv2 instances. The password is never exported.

use std::net::IpAddr;

use vrrpd_model::config::{Authentication, Model, Preemption};
use vrrpd_model::units::{AdvertInterval, Family};

use super::columns::{interface_names, numbered};
use crate::snmp::mibs::VRRP_V2;
use crate::snmp::objects::{Table, Variable};
use crate::snmp::statistics::Statistic;

/// The statistics in the column order of `vrrpRouterStatsTable`.
const COUNTS: [Statistic; 12] = [
    Statistic::BecameMaster,
    Statistic::Received,
    Statistic::IntervalErrors,
    Statistic::AuthFailures,
    Statistic::HopLimitErrors,
    Statistic::ReleasesReceived,
    Statistic::ReleasesSent,
    Statistic::TypeErrors,
    Statistic::AddressListErrors,
    Statistic::AuthTypeErrors,
    Statistic::AuthMismatches,
    Statistic::LengthErrors,
];

pub(super) fn tables(model: &Model) -> Vec<Table> {
    let at = |rest: &[u32]| Table::new(&[&VRRP_V2[..], rest].concat());
    let [mut node, mut routers, mut addresses] = [at(&[1]), at(&[1, 3, 1]), at(&[1, 4, 1])];
    node.row(&[0]).integer(1, 2).truth(2, model.global.snmp.traps);
    let [mut errors, mut statistics] = [at(&[2]), at(&[2, 4, 1])];
    errors
        .row(&[0])
        .dynamic(1, Variable::Total(Statistic::ChecksumErrors, false))
        .dynamic(2, Variable::Total(Statistic::VersionErrors, false))
        .dynamic(3, Variable::Total(Statistic::VridErrors, false));
    for (index, instance) in numbered(&model.instances) {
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
        let (link, advert_interface) = interface_names(instance);
        let vrid = u32::from(instance.vrid.get());
        routers
            .row_by_link(link, &[vrid])
            .dynamic(2, Variable::Hardware(advert_interface.to_owned()))
            .dynamic(3, Variable::Role(position))
            .integer(4, 1)
            .integer(5, instance.priority.get().into())
            .integer(6, i32::try_from(instance.addresses.len()).unwrap_or(i32::MAX))
            .dynamic(7, Variable::Master(position, false))
            .dynamic(8, Variable::Source(position, false))
            .integer(9, authentication)
            .integer(11, interval.get().into())
            .truth(12, instance.preemption != Preemption::Never)
            .dynamic(13, Variable::Since(position))
            .integer(14, 1)
            .integer(15, 1);
        for address in &instance.addresses {
            if let IpAddr::V4(address) = address.prefix.address() {
                let bytes = address.octets().map(u32::from);
                addresses.row_by_link(link, &[&[vrid], &bytes[..]].concat()).integer(2, 1);
            }
        }
        let mut row = statistics.row_by_link(link, &[vrid]);
        for (column, count) in (1..).zip(COUNTS) {
            row = row.dynamic(column, Variable::Counted(position, count, false));
        }
    }
    vec![node, routers, addresses, errors, statistics]
}
