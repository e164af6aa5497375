//! `vrrpAddressTable` of KEEPALIVED-MIB: the static addresses, then the VIPs of each instance.

use vrrpd_model::config::{Model, VirtualAddress};
use vrrpd_model::units::{Family, IfName};

use super::columns::{numbered, scope, vrrp};
use crate::mib::objects::Table;
use crate::mib::value::Value;
use crate::mib::variable::Variable;

pub(super) fn table(model: &Model) -> Table {
    let mut table = vrrp(6);
    for (position, address) in numbered(&model.statics.addresses) {
        write(&mut table, [0, position], address, address.dev.as_ref(), false);
    }
    for (index, instance) in numbered(&model.instances) {
        for (position, address) in numbered(instance.all_addresses()) {
            let is_advertised = position as usize <= instance.addresses.len();
            write(&mut table, [index, position], address, instance.device_of(address), is_advertised);
        }
    }
    table
}

fn write(
    table: &mut Table,
    index: [u32; 2],
    address: &VirtualAddress,
    device: Option<&IfName>,
    is_advertised: bool,
) {
    let broadcast =
        address.broadcast.map_or_else(|| Value::Octets(vec![0; 4]), |one| Value::address(one.into()));
    let device = device.map_or("", |name| name.as_str());
    let row = table.row(&index).address(2, Some(address.prefix.address())).gauge(5, address.prefix.length());
    row.optional(4, (address.prefix.family() == Family::V4).then_some(broadcast))
        .integer(6, scope(address.scope))
        .dynamic(7, Variable::IfIndex(device.to_owned()))
        .text(8, device)
        .optional(9, address.label.as_deref().map(Value::from))
        .installed(10, index[0])
        .truth(11, is_advertised)
        .optional(12, address.peer.map(Value::address));
}
