//! Builds the SNMP tables from the configuration. Where a MIB leaves a value open, it matches keepalived
//! 2.4.3.
//!
//! The tables never contain passwords, or parts of the configuration for which SNMP is not enabled.

mod address;
mod global;
mod instance;
mod rfc_v2;
mod rfc_v3;
mod route;
mod rule;
mod sync_group;
mod tracked;
mod virtual_server;

use std::collections::HashMap;
use std::net::IpAddr;

use vrrpd_model::config::{Command, Model, NotifyScripts, Prefix, SyncGroup, VrrpInstance};

use super::objects::{Fact, Objects, Table, Writing};
use super::value::Value;

/// The root OID of KEEPALIVED-MIB, below Debian's enterprise number.
pub(super) const KEEPALIVED: [u32; 9] = [1, 3, 6, 1, 4, 1, 9586, 100, 5];

/// The root OID of VRRP-MIB (RFC 2787).
pub(super) const VRRP_V2: [u32; 7] = [1, 3, 6, 1, 2, 1, 68];
/// The root OID of VRRPV3-MIB (RFC 6527).
pub(super) const VRRP_V3: [u32; 7] = [1, 3, 6, 1, 2, 1, 207];
/// The root OIDs of all MIBs. Each is registered separately.
pub(super) const MIBS: [&[u32]; 3] = [&KEEPALIVED, &VRRP_V2, &VRRP_V3];

/// Builds the tables that the configuration enables. Returns `None` if SNMP is disabled.
pub(crate) fn objects(model: &Model, node: &str) -> Option<Objects> {
    let snmp = &model.global.snmp;
    if !snmp.is_on() {
        return None;
    }
    let mut tables = Vec::new();
    if snmp.vrrp || snmp.checkers {
        tables.extend(global::tables(model, node));
    }
    if snmp.vrrp {
        tables.extend(sync_group::tables(model));
        tables.push(instance::table(model));
        tables.extend(tracked::tables(model));
        tables.push(address::table(model));
        tables.extend(route::tables(model));
        tables.push(rule::table(model));
    }
    if snmp.checkers {
        tables.extend(virtual_server::tables(model));
    }
    if snmp.rfc_v2 {
        tables.extend(rfc_v2::tables(model));
    }
    if snmp.rfc_v3 {
        tables.extend(rfc_v3::tables(model));
    }
    Some(Objects::new(tables))
}

/// Maps the name of each sync group member to its group.
fn groups(model: &Model) -> HashMap<&str, &SyncGroup> {
    let mut groups = HashMap::new();
    for group in &model.sync_groups {
        groups.extend(group.members.iter().map(|name| (name.as_str(), group)));
    }
    groups
}

/// Creates the table with this number in the `vrrp` group of KEEPALIVED-MIB.
fn vrrp(number: u32) -> Table {
    Table::new(&[&KEEPALIVED[..], &[2, number, 1]].concat())
}

/// Converts an index to `u32`. It always fits, because a configuration has fewer than four billion lines.
fn number(position: usize) -> u32 {
    u32::try_from(position).unwrap_or(u32::MAX)
}

/// Returns the instance's configured interface, and the interface on which it sends adverts.
//=> interface_names
fn is_of_interface(instance: &VrrpInstance) -> (&str, &str) {
    let link = instance.interface.as_ref().map_or("", |name| name.as_str());
    (link, instance.advert_interface().map_or(link, |name| name.as_str()))
}

/// Like `enumerate`, but starts at 1, as SNMP row indexes do.
//=> numbered
fn counted<T>(all: impl IntoIterator<Item = T>) -> impl Iterator<Item = (u32, T)> {
    all.into_iter().enumerate().map(|(position, one)| (number(position + 1), one))
}

/// Formats a command line with each argument in single quotes.
fn command(command: &Command) -> Value {
    let words: Vec<String> = command.argv.iter().map(|word| format!("'{word}'")).collect();
    words.join(" ").as_str().into()
}

//=> script_value
fn hook(hook: Option<&Command>) -> Option<Value> {
    hook.map(command)
}

//=> has_notify_scripts
fn has_hooks(notify: &NotifyScripts) -> bool {
    let NotifyScripts { master, backup, fault, stop, deleted, every, master_rx_lower_pri, .. } = notify;
    [master, backup, fault, stop, deleted, every, master_rx_lower_pri].into_iter().any(Option::is_some)
}

/// Returns the `InetAddressType` of an address.
fn family(address: IpAddr) -> i32 {
    if address.is_ipv4() { 1 } else { 2 }
}

/// Adds the address type, address and prefix length in these three columns.
fn prefix(row: Writing<'_>, columns: [u8; 3], prefix: Prefix) -> Writing<'_> {
    let address = prefix.address();
    row.word(columns[0], family(address))
        .is(columns[1], Value::address(address))
        .number(columns[2], prefix.length())
}

/// Converts a kernel address scope to `InetScopeType`.
fn scope(kernel: u8) -> i32 {
    match kernel {
        254 => 1,
        253 => 2,
        200 => 5,
        _ => 14,
    }
}

/// Adds a column that shows whether an address, route or rule is installed. `instance` is a row index, or 0
/// for static entries, which always are.
//=> installed
fn holds(row: Writing<'_>, column: u8, instance: u32) -> Writing<'_> {
    match instance.checked_sub(1) {
        Some(position) => row.asked(column, Fact::Holds(position)),
        None => row.truth(column, true),
    }
}
