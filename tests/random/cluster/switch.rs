//! The bridges of both LANs. The client shares their namespace, and has its addresses on them.

use std::io;

use vrrpd_test_support::namespace::Namespace;

use super::ip::{address_commands, ip_batch};
use crate::client::Client;
use crate::plan::{Failure, NetworkFailure};
use crate::topology::{CLIENT, Lan, Node};

pub(super) struct Switch(Namespace);

impl Switch {
    pub(super) fn new() -> io::Result<Self> {
        let namespace = Namespace::named("switch");
        namespace.disable_dad();
        let mut commands = vec!["link set lo up".to_owned()];
        for lan in Lan::ALL {
            let bridge = lan.bridge();
            commands.extend([
                format!("link add {bridge} address {} up type bridge mcast_snooping 0", lan.mac(CLIENT)),
                // A spare port keeps the client's carrier and neighbor entries when all nodes lose their links.
                format!("link add {bridge}-spare up master {bridge} type veth peer name {bridge}-idle"),
                format!("link set {bridge}-idle arp off up"),
            ]);
            commands.extend(address_commands(lan, CLIENT, &bridge));
        }
        ip_batch(&namespace, &commands)?;
        Ok(Self(namespace))
    }

    pub(super) fn start_client(&self, has_virtual_server: bool) -> Client {
        self.0.inside(|| Client::start(has_virtual_server))
    }

    /// Creates the interface of the host with this number, and leaves it down.
    pub(super) fn plug(&self, host: &Namespace, number: u8, lan: Lan) {
        let peer = format!("name {} address {} netns {}", lan.interface(), lan.mac(number), host.name());
        self.0.ip(&format!("link add {} up master {} type veth peer {peer}", lan.port(number), lan.bridge()));
    }

    pub(super) fn set_connected(&self, number: u8, lan: Lan, is_connected: bool) {
        let master = if is_connected { format!("master {}", lan.bridge()) } else { "nomaster".into() };
        self.0.ip(&format!("link set {} {master}", lan.port(number)));
    }

    /// Configures the nodes' ports from all current failures, so that repairing one does not undo another.
    pub(super) fn apply(&self, nodes: &[Node], failures: &[Failure]) -> io::Result<()> {
        let mut commands = Vec::new();
        for lan in Lan::ALL {
            for &node in nodes {
                commands.extend(port_commands(node, lan, failures));
            }
        }
        ip_batch(&self.0, &commands)
    }
}

fn port_commands(node: Node, lan: Lan, failures: &[Failure]) -> Vec<String> {
    let has = |failure| failures.contains(&Failure::Network(failure));
    let port = lan.port(node.number());
    let is_down = has(NetworkFailure::NoCarrier(node, lan)) || has(NetworkFailure::SwitchDown(lan));
    let state = if is_down { "down" } else { "up" };

    if has(NetworkFailure::Disconnected(node, lan)) || has(NetworkFailure::DisconnectedFromBothLans(node)) {
        return vec![format!("link set {port} {state} nomaster")];
    }
    let isolated = if has(NetworkFailure::SplitBrain) { "on" } else { "off" };
    vec![
        format!("link set {port} {state} master {}", lan.bridge()),
        format!("link set {port} type bridge_slave isolated {isolated}"),
    ]
}
