//! VRRPV3-MIB (RFC 6527): all instances. Rows are those of keepalived, which has those of version 2 there too.

use std::net::IpAddr;

use vrrpd_model::config::{Model, Preemption, VrrpInstance};
use vrrpd_model::units::{Family, Version};

use super::super::counts::Count;
use super::super::objects::{Fact, Table, Writing};
use super::{VRRP_V3, counted, is_of_interface};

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
        let (link, speaks_on) = is_of_interface(instance);
        let key = [u32::from(instance.vrid.get()), family];
        router(routers.row_by_link(link, &key), index - 1, instance, speaks_on);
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

fn router(row: Writing<'_>, place: u32, instance: &VrrpInstance, speaks_on: &str) {
    let hundredths = instance.advert_interval.duration().as_millis() / 10;
    let accepts = instance.version() == Version::V2 || instance.accept;
    row.asked(3, Fact::Master(place, true))
        .asked(4, Fact::Source(place, true))
        .asked(5, Fact::Hardware(speaks_on.to_owned()))
        .asked(6, Fact::Role(place))
        .number(7, instance.priority.get())
        .word(8, i32::try_from(instance.addresses.len()).unwrap_or(i32::MAX))
        .word(9, i32::try_from(hundredths).unwrap_or(i32::MAX))
        .truth(10, instance.preemption != Preemption::Never)
        .truth(11, accepts)
        .asked(12, Fact::UpTime(place))
        .word(13, 1);
}

fn count(row: Writing<'_>, place: u32, instance: &VrrpInstance) {
    let long = |count| Fact::Counted(place, count, true);
    row.asked(1, Fact::Counted(place, Count::BecameMaster, false))
        .asked(2, Fact::MasterReason(place))
        .asked(3, long(Count::Received))
        .asked(4, long(Count::IntervalErrors))
        .asked(5, long(Count::HopLimitErrors))
        .asked(6, Fact::LastError(place))
        .asked(7, long(Count::ReleasesReceived))
        .asked(8, long(Count::ReleasesSent))
        .asked(9, long(Count::TypeErrors))
        .asked(10, long(Count::AddressListErrors))
        .asked(11, long(Count::LengthErrors))
        .never(12)
        .number(13, instance.advert_interval.duration().as_millis());
}
