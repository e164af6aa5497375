//! Helpers for the indexes and columns that several SNMP tables share.

use std::collections::HashMap;
use std::net::IpAddr;

use vrrpd_model::config::{Command, Model, NotifyScripts, Prefix, SyncGroup, VrrpInstance};

use crate::snmp::mibs::KEEPALIVED;
use crate::snmp::objects::{RowBuilder, Table, Variable};
use crate::snmp::value::Value;

/// Maps the name of each sync group member to its group.
pub(super) fn groups(model: &Model) -> HashMap<&str, &SyncGroup> {
    let mut groups = HashMap::new();
    for group in &model.sync_groups {
        groups.extend(group.members.iter().map(|name| (name.as_str(), group)));
    }
    groups
}

/// Creates the table with this number in the `vrrp` group of KEEPALIVED-MIB.
pub(super) fn vrrp(number: u32) -> Table {
    Table::new(&[&KEEPALIVED[..], &[2, number, 1]].concat())
}

/// Converts an index to `u32`. It always fits, because a configuration has fewer than four billion lines.
pub(super) fn number(position: usize) -> u32 {
    u32::try_from(position).unwrap_or(u32::MAX)
}

/// Returns the instance's configured interface, and the interface on which it sends adverts.
pub(super) fn interface_names(instance: &VrrpInstance) -> (&str, &str) {
    let link = instance.interface.as_ref().map_or("", |name| name.as_str());
    (link, instance.advert_interface().map_or(link, |name| name.as_str()))
}

/// Like `enumerate`, but starts at 1, as SNMP row indexes do.
pub(super) fn numbered<T>(all: impl IntoIterator<Item = T>) -> impl Iterator<Item = (u32, T)> {
    all.into_iter().enumerate().map(|(position, one)| (number(position + 1), one))
}

/// Formats a command line with each argument in single quotes.
pub(super) fn command(command: &Command) -> Value {
    let words: Vec<String> = command.argv.iter().map(|word| format!("'{word}'")).collect();
    words.join(" ").as_str().into()
}

pub(super) fn script_value(hook: Option<&Command>) -> Option<Value> {
    hook.map(command)
}

pub(super) fn has_notify_scripts(notify: &NotifyScripts) -> bool {
    let NotifyScripts { master, backup, fault, stop, deleted, every, master_rx_lower_pri, .. } = notify;
    [master, backup, fault, stop, deleted, every, master_rx_lower_pri].into_iter().any(Option::is_some)
}

/// Returns the `InetAddressType` of an address.
pub(super) fn family(address: IpAddr) -> i32 {
    if address.is_ipv4() { 1 } else { 2 }
}

/// Adds the address type, address and prefix length in these three columns.
pub(super) fn prefix(row: RowBuilder<'_>, columns: [u8; 3], prefix: Prefix) -> RowBuilder<'_> {
    let address = prefix.address();
    row.integer(columns[0], family(address))
        .value(columns[1], Value::address(address))
        .gauge(columns[2], prefix.length())
}

/// Converts a kernel address scope to `InetScopeType`.
pub(super) fn scope(kernel: u8) -> i32 {
    match kernel {
        254 => 1,
        253 => 2,
        200 => 5,
        _ => 14,
    }
}

/// Adds a column that shows whether an address, route or rule is installed. `instance` is the row index of
/// its instance, or 0 for a static entry, which is always installed.
pub(super) fn installed(row: RowBuilder<'_>, column: u8, instance: u32) -> RowBuilder<'_> {
    match instance.checked_sub(1) {
        Some(position) => row.dynamic(column, Variable::Installed(position)),
        None => row.truth(column, true),
    }
}
