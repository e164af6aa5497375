//! Helpers for the indexes and columns that several SNMP tables share.

use std::collections::HashMap;
use std::net::IpAddr;

use vrrpd_model::config::{Command, Model, Prefix, SyncGroup};
use vrrpd_model::units::IfName;

use crate::mib::objects::{RowBuilder, Table};
use crate::mib::value::{Value, keepalived_oid};
use crate::mib::variable::Variable;

/// Maps the name of each sync group member to its group.
pub(super) fn groups(model: &Model) -> HashMap<&str, &SyncGroup> {
    let mut groups = HashMap::new();
    for group in &model.sync_groups {
        groups.extend(group.members.iter().map(|name| (name.as_str(), group)));
    }
    groups
}

/// Whether the link state of an interface is polled.
pub(super) fn has_linkbeat(model: &Model, interface: &IfName) -> bool {
    model.linkbeats.iter().any(|(polled, _)| polled == interface)
}

/// Creates an empty SNMP table whose OID is `number` under the `vrrp` group of KEEPALIVED-MIB.
pub(super) fn vrrp(number: u32) -> Table {
    Table::new(&keepalived_oid(&[2, number, 1]))
}

/// Like `enumerate`, but starts at 1, as SNMP row indexes do.
pub(super) fn numbered<T>(all: impl IntoIterator<Item = T>) -> impl Iterator<Item = (u32, T)> {
    (1..).zip(all)
}

/// Formats a command line with each argument in single quotes.
pub(super) fn command(command: &Command) -> Value {
    let words: Vec<String> = command.argv.iter().map(|word| format!("'{word}'")).collect();
    words.join(" ").as_str().into()
}

/// Returns the `InetAddressType` of an address.
pub(super) fn family(address: IpAddr) -> i32 {
    if address.is_ipv4() { 1 } else { 2 }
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

impl RowBuilder<'_> {
    /// Adds the command line of a notify script to an SNMP table row, if the script is configured.
    pub(super) fn script(self, column: u8, script: Option<&Command>) -> Self {
        self.optional(column, script.map(command))
    }

    /// Adds the name of an interface, unless it is `None`.
    pub(super) fn interface(self, column: u8, name: Option<&IfName>) -> Self {
        let Some(name) = name else { return self };
        self.text(column, name.as_str())
    }

    /// Adds the first and the last number of a range in two consecutive columns, unless the range is `None`.
    pub(super) fn range<N: TryInto<u32>>(self, column: u8, range: Option<(N, N)>) -> Self {
        let Some((first, last)) = range else { return self };
        self.gauge(column, first).gauge(column + 1, last)
    }

    /// Adds an `InetAddressType` and, in the next column, the `InetAddress`, unless the address is `None`.
    pub(super) fn address(self, column: u8, address: Option<IpAddr>) -> Self {
        let Some(address) = address else { return self };
        self.integer(column, family(address)).value(column + 1, Value::address(address))
    }

    /// Adds the address type, address and prefix length in three consecutive columns, unless the prefix is `None`.
    pub(super) fn prefix(self, column: u8, prefix: Option<Prefix>) -> Self {
        let Some(prefix) = prefix else { return self };
        self.address(column, Some(prefix.address())).gauge(column + 2, prefix.length())
    }

    /// Adds an SNMP column that shows whether an address, route or rule is installed. `instance` is the row
    /// index of its VRRP instance. 0 denotes a static entry, which is always installed.
    pub(super) fn installed(self, column: u8, instance: u32) -> Self {
        match instance.checked_sub(1) {
            Some(position) => self.dynamic(column, Variable::Installed(position)),
            None => self.truth(column, true),
        }
    }
}
