//! VRRPV3-MIB (RFC 6527). As in keepalived, it lists VRRPv2 instances too.

use std::net::IpAddr;

use vrrpd_model::config::{Model, Preemption, VrrpInstance};
use vrrpd_model::units::{Family, Version};

use super::columns::{counted, is_of_interface};
use crate::snmp::mibs::VRRP_V3;
use crate::snmp::objects::{Fact, Table, Writing};
use crate::snmp::statistics::Count;

pub(super) fn tables(model: &Model) -> Vec<Table> {
    let at = |rest: &[u32]| Table::new(&[&VRRP_V3[..], rest].concat());
    let [mut routers, mut addresses] = [at(&[1, 1, 1, 1]), at(&[1, 1, 2, 1])];
    let [mut errors, mut statistics] = [at(&[1, 2]), at(&[1, 2, 5, 1])];
    errors
        .row(&[0])
        .asked(1, Fact::Total(Count::ChecksumErrors, true))
        .asked(2, Fact::Total(Count::VersionErrors, true))
        .asked(3, Fact::Total(Count::StrangeRouters, true))
        .never(4);
    for (index, instance) in counted(&model.instances) {
        let family = match instance.family {
            Family::V4 => 1,
            Family::V6 => 2,
        };
        let (link, advert_interface) = is_of_interface(instance);
        let key = [u32::from(instance.vrid.get()), family];
        router(routers.row_by_link(link, &key), index - 1, instance, advert_interface);
        for address in &instance.addresses {
            let bytes = match address.prefix.address() {
                IpAddr::V4(address) => address.octets().map(u32::from).to_vec(),
                IpAddr::V6(address) => address.octets().map(u32::from).to_vec(),
            };
            addresses.row_by_link(link, &[&key, &bytes[..]].concat()).word(2, 1);
        }
        count(statistics.row_by_link(link, &key), index - 1, instance);
    }
    vec![routers, addresses, errors, statistics]
}

fn router(row: Writing<'_>, position: u32, instance: &VrrpInstance, advert_interface: &str) {
    let hundredths = instance.advert_interval.duration().as_millis() / 10;
    let accepts = instance.version() == Version::V2 || instance.accept;
    row.asked(3, Fact::Master(position, true))
        .asked(4, Fact::Source(position, true))
        .asked(5, Fact::Hardware(advert_interface.to_owned()))
        .asked(6, Fact::Role(position))
        .number(7, instance.priority.get())
        .word(8, i32::try_from(instance.addresses.len()).unwrap_or(i32::MAX))
        .word(9, i32::try_from(hundredths).unwrap_or(i32::MAX))
        .truth(10, instance.preemption != Preemption::Never)
        .truth(11, accepts)
        .asked(12, Fact::UpTime(position))
        .word(13, 1);
}

fn count(row: Writing<'_>, position: u32, instance: &VrrpInstance) {
    let long = |count| Fact::Counted(position, count, true);
    row.asked(1, Fact::Counted(position, Count::BecameMaster, false))
        .asked(2, Fact::MasterReason(position))
        .asked(3, long(Count::Received))
        .asked(4, long(Count::IntervalErrors))
        .asked(5, long(Count::HopLimitErrors))
        .asked(6, Fact::LastError(position))
        .asked(7, long(Count::ReleasesReceived))
        .asked(8, long(Count::ReleasesSent))
        .asked(9, long(Count::TypeErrors))
        .asked(10, long(Count::AddressListErrors))
        .asked(11, long(Count::LengthErrors))
        .never(12)
        .number(13, instance.advert_interval.duration().as_millis());
}
