//! Runs several `ip` commands in one process, which saves CPU time and makes them take effect together.

use std::io;

use vrrpd_test_support::command;
use vrrpd_test_support::namespace::Namespace;

use crate::topology::{Family, Lan};

pub(super) fn ip_batch(namespace: &Namespace, commands: &[String]) -> io::Result<()> {
    namespace.inside(|| command::ip_batch(&commands.join("\n")))
}

/// Returns the commands that add the addresses of the host with this number, unless it has them.
pub(super) fn address_commands(lan: Lan, number: u8, interface: &str) -> [String; 2] {
    Family::ALL.map(|family| {
        format!("address replace {}/{} dev {interface}", lan.address(family, number), family.prefix_length())
    })
}

/// Sets a host's interface up with its addresses. An interface loses its IPv6 addresses when it is set down.
pub(super) fn bring_up(namespace: &Namespace, lan: Lan, number: u8) -> io::Result<()> {
    let mut commands = vec![format!("link set {} up", lan.interface())];
    commands.extend(address_commands(lan, number, &lan.interface()));
    ip_batch(namespace, &commands)
}
