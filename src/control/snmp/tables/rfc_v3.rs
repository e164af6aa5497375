//! VRRPV3-MIB (RFC 6527). As in keepalived, it lists VRRPv2 instances too.

use std::net::IpAddr;

use vrrpd_model::config::{Model, Preemption, VrrpInstance};
use vrrpd_model::units::{Family, Version};

use super::columns::{interface_names, numbered};
use crate::snmp::mibs::VRRP_V3;
use crate::snmp::objects::{RowBuilder, Table, Variable};
use crate::snmp::statistics::Statistic;

pub(super) fn tables(model: &Model) -> Vec<Table> {
    let at = |rest: &[u32]| Table::new(&[&VRRP_V3[..], rest].concat());
    let [mut routers, mut addresses] = [at(&[1, 1, 1, 1]), at(&[1, 1, 2, 1])];
    let [mut errors, mut statistics] = [at(&[1, 2]), at(&[1, 2, 5, 1])];
    errors
        .row(&[0])
        .dynamic(1, Variable::Total(Statistic::ChecksumErrors, true))
        .dynamic(2, Variable::Total(Statistic::VersionErrors, true))
        .dynamic(3, Variable::Total(Statistic::VridErrors, true))
        .never(4);
    for (index, instance) in numbered(&model.instances) {
        let family = match instance.family {
            Family::V4 => 1,
            Family::V6 => 2,
        };
        let (link, advert_interface) = interface_names(instance);
        let key = [u32::from(instance.vrid.get()), family];
        router(routers.row_by_link(link, &key), index - 1, instance, advert_interface);
        for address in &instance.addresses {
            let bytes = match address.prefix.address() {
                IpAddr::V4(address) => address.octets().map(u32::from).to_vec(),
                IpAddr::V6(address) => address.octets().map(u32::from).to_vec(),
            };
            addresses.row_by_link(link, &[&key, &bytes[..]].concat()).integer(2, 1);
        }
        count(statistics.row_by_link(link, &key), index - 1, instance);
    }
    vec![routers, addresses, errors, statistics]
}

fn router(row: RowBuilder<'_>, position: u32, instance: &VrrpInstance, advert_interface: &str) {
    let hundredths = instance.advert_interval.duration().as_millis() / 10;
    let accepts = instance.version() == Version::V2 || instance.accept;
    row.dynamic(3, Variable::Master(position, true))
        .dynamic(4, Variable::Source(position, true))
        .dynamic(5, Variable::Hardware(advert_interface.to_owned()))
        .dynamic(6, Variable::Role(position))
        .gauge(7, instance.priority.get())
        .integer(8, i32::try_from(instance.addresses.len()).unwrap_or(i32::MAX))
        .integer(9, i32::try_from(hundredths).unwrap_or(i32::MAX))
        .truth(10, instance.preemption != Preemption::Never)
        .truth(11, accepts)
        .dynamic(12, Variable::UpTime(position))
        .integer(13, 1);
}

fn count(row: RowBuilder<'_>, position: u32, instance: &VrrpInstance) {
    let long = |count| Variable::Counted(position, count, true);
    row.dynamic(1, Variable::Counted(position, Statistic::BecameMaster, false))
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
        .never(12)
        .gauge(13, instance.advert_interval.duration().as_millis());
}
