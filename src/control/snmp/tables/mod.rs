//! What a configuration says, as the tables of KEEPALIVED-MIB. What the MIB leaves open is as keepalived 2.4.3 answers.
//!
//! In: a Model. Out: objects by name; what changes by itself stands there as a question.
//! Never here: passwords, and what SNMP was not asked to show.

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

/// KEEPALIVED-MIB, which Debian hosts.
pub(super) const KEEPALIVED: [u32; 9] = [1, 3, 6, 1, 4, 1, 9586, 100, 5];

/// VRRP-MIB (RFC 2787).
pub(super) const VRRP_V2: [u32; 7] = [1, 3, 6, 1, 2, 1, 68];
/// VRRPV3-MIB (RFC 6527).
pub(super) const VRRP_V3: [u32; 7] = [1, 3, 6, 1, 2, 1, 207];
/// Each is registered by itself.
pub(super) const MIBS: [&[u32]; 3] = [&KEEPALIVED, &VRRP_V2, &VRRP_V3];

/// Everything that this configuration lets SNMP show; `None` when it is off.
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

/// The sync group of each instance that is in one.
fn groups(model: &Model) -> HashMap<&str, &SyncGroup> {
    let mut groups = HashMap::new();
    for group in &model.sync_groups {
        groups.extend(group.members.iter().map(|name| (name.as_str(), group)));
    }
    groups
}

/// A table of the part `vrrp`.
fn vrrp(number: u32) -> Table {
    Table::new(&[&KEEPALIVED[..], &[2, number, 1]].concat())
}

/// An index or a place: a file has less than four billion lines.
fn number(place: usize) -> u32 {
    u32::try_from(place).unwrap_or(u32::MAX)
}

/// The interface that an instance belongs to, and the one that it speaks on.
fn is_of_interface(instance: &VrrpInstance) -> (&str, &str) {
    let link = instance.interface.as_ref().map_or("", |name| name.as_str());
    (link, instance.advert_interface().map_or(link, |name| name.as_str()))
}

/// With indices from 1 on.
fn counted<T>(all: impl IntoIterator<Item = T>) -> impl Iterator<Item = (u32, T)> {
    all.into_iter().enumerate().map(|(place, one)| (number(place + 1), one))
}

/// The words of a command in quotes.
fn command(command: &Command) -> Value {
    let words: Vec<String> = command.argv.iter().map(|word| format!("'{word}'")).collect();
    words.join(" ").as_str().into()
}

fn hook(hook: Option<&Command>) -> Option<Value> {
    hook.map(command)
}

fn has_hooks(notify: &NotifyScripts) -> bool {
    let NotifyScripts { master, backup, fault, stop, deleted, every, master_rx_lower_pri, .. } = notify;
    [master, backup, fault, stop, deleted, every, master_rx_lower_pri].into_iter().any(Option::is_some)
}

/// `InetAddressType`.
fn family(address: IpAddr) -> i32 {
    if address.is_ipv4() { 1 } else { 2 }
}

/// Type, address and prefix length in these columns.
fn prefix(row: Writing<'_>, columns: [u8; 3], prefix: Prefix) -> Writing<'_> {
    let address = prefix.address();
    row.word(columns[0], family(address))
        .is(columns[1], Value::address(address))
        .number(columns[2], prefix.length())
}

/// `InetScopeType` of the kernel's scope.
fn scope(kernel: u8) -> i32 {
    match kernel {
        254 => 1,
        253 => 2,
        200 => 5,
        _ => 14,
    }
}

/// Whether what belongs to an instance is there; what belongs to none always is.
fn holds(row: Writing<'_>, column: u8, instance: u32) -> Writing<'_> {
    match instance.checked_sub(1) {
        Some(place) => row.asked(column, Fact::Holds(place)),
        None => row.truth(column, true),
    }
}
