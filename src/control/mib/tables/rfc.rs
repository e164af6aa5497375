//! The SNMP tables of the standard VRRP MIBs.

use std::net::IpAddr;

use vrrpd_model::config::{Authentication, Model, Preemption, VrrpInstance};
use vrrpd_model::units::{AdvertInterval, Family, Version};

use super::columns::numbered;
use crate::mib::objects::{RowBuilder, Table};
use crate::mib::value::{VRRP_V2, VRRP_V3, Value};
use crate::mib::variable::{NumberType, Statistic, Variable};

/// An SNMP `TimeStamp` of 0, which means that the event has not occurred.
const NEVER: Value = Value::Ticks(0);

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

/// Builds VRRP-MIB (RFC 2787), which lists the VRRPv2 instances. The password is never exported.
pub(super) fn v2_tables(model: &Model) -> Vec<Table> {
    let at = |rest: &[u32]| Table::new(&[&VRRP_V2[..], rest].concat());
    let [mut node, mut routers, mut addresses] = [at(&[1]), at(&[1, 3, 1]), at(&[1, 4, 1])];
    node.row(&[0]).integer(1, 2).truth(2, model.global.snmp.traps);
    let [mut errors, mut statistics] = [at(&[2]), at(&[2, 4, 1])];
    errors
        .row(&[0])
        .dynamic(1, Variable::Total(Statistic::ChecksumErrors, NumberType::Counter))
        .dynamic(2, Variable::Total(Statistic::VersionErrors, NumberType::Counter))
        .dynamic(3, Variable::Total(Statistic::VridErrors, NumberType::Counter));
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
            .dynamic(2, Variable::MacAddress(advert_interface.to_owned()))
            .dynamic(3, Variable::Role(position))
            .integer(4, 1)
            .integer(5, instance.priority.get())
            .integer(6, instance.addresses.len())
            .dynamic(7, Variable::Master(position, false))
            .dynamic(8, Variable::Source(position, false))
            .integer(9, authentication)
            .integer(11, interval.get())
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
            row = row.dynamic(column, Variable::Counted(position, count, NumberType::Counter));
        }
    }
    vec![node, routers, addresses, errors, statistics]
}

/// Builds VRRPV3-MIB (RFC 6527). As in keepalived, it lists VRRPv2 instances too.
pub(super) fn v3_tables(model: &Model) -> Vec<Table> {
    let at = |rest: &[u32]| Table::new(&[&VRRP_V3[..], rest].concat());
    let [mut routers, mut addresses] = [at(&[1, 1, 1, 1]), at(&[1, 1, 2, 1])];
    let [mut errors, mut statistics] = [at(&[1, 2]), at(&[1, 2, 5, 1])];
    errors
        .row(&[0])
        .dynamic(1, Variable::Total(Statistic::ChecksumErrors, NumberType::Counter64))
        .dynamic(2, Variable::Total(Statistic::VersionErrors, NumberType::Counter64))
        .dynamic(3, Variable::Total(Statistic::VridErrors, NumberType::Counter64))
        .value(4, NEVER);
    for (index, instance) in numbered(&model.instances) {
        let family = if instance.family == Family::V4 { 1 } else { 2 };
        let (link, advert_interface) = interface_names(instance);
        let key = [u32::from(instance.vrid.get()), family];
        v3_router(routers.row_by_link(link, &key), index - 1, instance, advert_interface);
        for address in &instance.addresses {
            let bytes = match address.prefix.address() {
                IpAddr::V4(address) => address.octets().map(u32::from).to_vec(),
                IpAddr::V6(address) => address.octets().map(u32::from).to_vec(),
            };
            addresses.row_by_link(link, &[&key, &bytes[..]].concat()).integer(2, 1);
        }
        v3_statistics(statistics.row_by_link(link, &key), index - 1, instance);
    }
    vec![routers, addresses, errors, statistics]
}

fn v3_router(row: RowBuilder<'_>, position: u32, instance: &VrrpInstance, advert_interface: &str) {
    let hundredths = instance.advert_interval.duration().as_millis() / 10;
    let accepts = instance.version() == Version::V2 || instance.accept;
    row.dynamic(3, Variable::Master(position, true))
        .dynamic(4, Variable::Source(position, true))
        .dynamic(5, Variable::MacAddress(advert_interface.to_owned()))
        .dynamic(6, Variable::Role(position))
        .gauge(7, instance.priority.get())
        .integer(8, instance.addresses.len())
        .integer(9, hundredths)
        .truth(10, instance.preemption != Preemption::Never)
        .truth(11, accepts)
        .dynamic(12, Variable::UpTime(position))
        .integer(13, 1);
}

fn v3_statistics(row: RowBuilder<'_>, position: u32, instance: &VrrpInstance) {
    let long = |count| Variable::Counted(position, count, NumberType::Counter64);
    row.dynamic(1, Variable::Counted(position, Statistic::BecameMaster, NumberType::Counter))
        .dynamic(2, Variable::MasterReason(position))
        .dynamic(3, long(Statistic::Received))
        .dynamic(4, long(Statistic::IntervalErrors))
        .dynamic(5, long(Statistic::HopLimitErrors))
        .dynamic(6, Variable::LastError(position))
        .dynamic(7, long(Statistic::ReleasesReceived))
        .dynamic(8, long(Statistic::ReleasesSent))
        .dynamic(9, long(Statistic::TypeErrors))
        .dynamic(10, long(Statistic::AddressListErrors))
        .dynamic(11, long(Statistic::LengthErrors))
        .value(12, NEVER)
        .gauge(13, instance.advert_interval.duration().as_millis());
}

/// Returns the instance's configured interface, and the interface on which it sends adverts.
fn interface_names(instance: &VrrpInstance) -> (&str, &str) {
    let link = instance.interface.as_ref().map_or("", |name| name.as_str());
    (link, instance.advert_interface().map_or(link, |name| name.as_str()))
}
