//! The hosts of one trial, on one switch.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;

use tempfile::TempDir;
use vrrpd_test_support::command::ip_batch;
use vrrpd_test_support::lan::Host;
use vrrpd_test_support::lan::switch::{Switch, hosts_on_a_switch};
use vrrpd_test_support::namespace::write_sysctl;
use vrrpd_test_support::sandbox;

use super::{Network, Node};

const VIP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 100));
const SECOND_VIP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 101));
const IPV6_VIP: IpAddr = IpAddr::V6(Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, 0x100));

pub(crate) struct Lab {
    network: Network,
    nodes: [Host; 2],
    /// With IPVS or SNAT, each node forwards to a real server of its own, so that a reply identifies the node.
    real_servers: [Host; 2],
    client: Host,
    switch: Switch,
    directory: TempDir,
}

impl Lab {
    pub(crate) fn new(network: Network) -> io::Result<Self> {
        let directory = sandbox::directory();
        let ([master, backup, client, real_servers @ ..], switch) = hosts_on_a_switch::<5>()?;
        match network {
            Network::Ipv6 => [&master, &backup, &client].into_iter().try_for_each(add_ipv6_addresses)?,
            Network::Ipvs => real_servers.iter().try_for_each(prepare_direct_routing)?,
            _ => {}
        }
        Ok(Self { network, nodes: [master, backup], real_servers, client, switch, directory })
    }

    pub(crate) fn network(&self) -> Network {
        self.network
    }

    /// Returns the VIP of each instance.
    pub(crate) fn vips(&self) -> &'static [IpAddr] {
        match self.network {
            Network::Ipv6 => &[IPV6_VIP],
            Network::SyncGroup => &[VIP, SECOND_VIP],
            _ => &[VIP],
        }
    }

    pub(crate) fn host(&self, node: Node) -> &Host {
        &self.nodes[node as usize]
    }

    /// Returns the host that replies to the requests that `node` receives.
    pub(crate) fn server(&self, node: Node) -> &Host {
        if self.network == Network::Ipvs { self.real_server(node) } else { self.host(node) }
    }

    pub(crate) fn real_server(&self, node: Node) -> &Host {
        &self.real_servers[node as usize]
    }

    pub(crate) fn client(&self) -> &Host {
        &self.client
    }

    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Connects the master to the switch or isolates it. It keeps its carrier either way.
    pub(crate) fn connect_master(&self, is_connected: bool) -> io::Result<()> {
        self.switch.connect(self.host(Node::Master), is_connected)
    }

    /// Calls `work` in the namespace of the switch, with the name of the master's port.
    pub(crate) fn on_master_port(&self, work: impl FnOnce(&str) -> io::Result<()> + Send) -> io::Result<()> {
        self.switch.on_port(self.host(Node::Master), work)
    }

    pub(crate) fn set_master_carrier(&self, is_up: bool) -> io::Result<()> {
        self.switch.set_carrier(self.host(Node::Master), is_up)
    }
}

/// Also replaces the link-local address, which would be tentative for up to two seconds.
fn add_ipv6_addresses(host: &Host) -> io::Result<()> {
    let number = host.number();
    host.inside(|| {
        ip_batch(&format!(
            "link set eth0 addrgenmode none
             address flush dev eth0 scope link
             address add fe80::{number}/64 dev eth0 nodad
             address add fd00::{number}/64 dev eth0 nodad"
        ))
    })
}

/// A real server has the VIP too, but must not use it in ARP packets.
fn prepare_direct_routing(server: &Host) -> io::Result<()> {
    server.inside(|| {
        write_sysctl("net/ipv4/conf/all/arp_ignore", "1");
        write_sysctl("net/ipv4/conf/all/arp_announce", "2");
        ip_batch(&format!("address add {VIP}/32 dev lo"))
    })
}
