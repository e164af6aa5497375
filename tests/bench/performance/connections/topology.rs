//! Adds the firewall or the containers of a variant to a lab, and places HAProxy and the client in it.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::process::Command;

use nix::errno::Errno;
use nix::ifaddrs::getifaddrs;
use socket2::{Domain, Socket, Type};
use vrrpd_test_support::command::ip_batch;
use vrrpd_test_support::lan::Host;
use vrrpd_test_support::namespace::{Namespace, write_sysctl};

use super::haproxy::PORT;
use super::scenario::Variant;
use crate::pair::Node;
use crate::pair::lab::Lab;

/// The address of a node's container, and that of the node on the container's link. They are Docker's defaults.
const CONTAINER: &str = "172.17.0.2";
const GATEWAY: &str = "172.17.0.1";

pub(super) struct Topology {
    lab: Lab,
    variant: Variant,
    /// The container of each node. It is empty unless the variant translates addresses.
    containers: Vec<Namespace>,
}

impl Topology {
    pub(super) fn new(variant: Variant) -> io::Result<Self> {
        let lab = Lab::new(variant.network())?;
        let mut containers = Vec::new();
        for node in Node::ALL {
            if matches!(variant, Variant::Dnat | Variant::Snat) {
                containers.push(add_container(lab.host(node))?);
            }
            if let Some(chain) = site_chain(variant, lab.vips()[0]) {
                let ruleset = format!("table inet site {{\nchain site {{\n{chain}\n}}\n}}");
                lab.host(node).inside(|| crate::run(Command::new("nft").arg(ruleset)))?;
            }
        }
        Ok(Self { lab, variant, containers })
    }

    pub(super) fn lab(&self) -> &Lab {
        &self.lab
    }

    /// Calls `work` in the namespace of the HAProxy that serves the connections through `node`.
    pub(super) fn inside_server<T: Send>(
        &self,
        node: Node,
        work: impl FnOnce() -> io::Result<T> + Send,
    ) -> io::Result<T> {
        match self.variant {
            Variant::Dnat => self.containers[node as usize].inside(work),
            Variant::Snat => self.lab.real_server(node).inside(work),
            _ => self.lab.host(node).inside(work),
        }
    }

    /// Starts to connect to `vip`, or with SNAT from `vip`. Returns `None` if no container may connect now.
    pub(super) fn connect(&self, vip: IpAddr) -> io::Result<Option<TcpStream>> {
        if self.variant == Variant::Snat {
            return self.connect_from_master(vip);
        }
        self.lab.client().inside(|| send_syn(SocketAddr::new(vip, PORT))).map(Some)
    }

    /// Only the master can open a connection from the VIP, so its node must be the master before and after the SYN.
    fn connect_from_master(&self, vip: IpAddr) -> io::Result<Option<TcpStream>> {
        let Some(master) = self.sole_holder(vip)? else { return Ok(None) };
        let server = SocketAddr::from((self.lab.real_server(master).address(), PORT));
        let connection = self.containers[master as usize].inside(|| send_syn(server))?;
        Ok((self.sole_holder(vip)? == Some(master)).then_some(connection))
    }

    fn sole_holder(&self, vip: IpAddr) -> io::Result<Option<Node>> {
        let master_holds = self.lab.host(Node::Master).inside(|| is_on_eth0(vip))?;
        let backup_holds = self.lab.host(Node::Backup).inside(|| is_on_eth0(vip))?;
        Ok(match (master_holds, backup_holds) {
            (true, false) => Some(Node::Master),
            (false, true) => Some(Node::Backup),
            (true, true) | (false, false) => None,
        })
    }
}

fn add_container(host: &Host) -> io::Result<Namespace> {
    let container = Namespace::new()?;
    host.inside(|| {
        write_sysctl("net/ipv4/ip_forward", "1");
        ip_batch(&format!(
            "link add container up type veth peer name eth0 netns {}
             address add {GATEWAY}/24 dev container",
            container.path().display()
        ))
    })?;
    container.inside(|| {
        ip_batch(&format!(
            "link set lo up
             link set eth0 up
             address add {CONTAINER}/24 dev eth0
             route add default via {GATEWAY}"
        ))
    })?;
    Ok(container)
}

/// Returns the body of the nftables chain that an administrator or a container runtime would have installed.
fn site_chain(variant: Variant, vip: IpAddr) -> Option<String> {
    match variant {
        Variant::Firewall => Some(format!(
            "type filter hook input priority filter; policy drop
             ct state established,related accept
             iif lo accept
             meta l4proto vrrp accept
             tcp dport {PORT} tcp flags & (syn | ack) == syn accept"
        )),
        Variant::Dnat => Some(format!(
            "type nat hook prerouting priority -100
             fib daddr type local tcp dport {PORT} dnat ip to {CONTAINER}"
        )),
        Variant::Snat => Some(format!(
            "type nat hook postrouting priority 100
             ip saddr {CONTAINER} snat ip to {vip}"
        )),
        _ => None,
    }
}

/// Returns a blocking socket without waiting for the handshake. Its first write waits, and reports a failure.
fn send_syn(server: SocketAddr) -> io::Result<TcpStream> {
    let socket = Socket::new(Domain::for_address(server), Type::STREAM.nonblocking(), None)?;
    if let Err(error) = socket.connect(&server.into())
        && error.raw_os_error() != Some(Errno::EINPROGRESS as i32)
    {
        return Err(error);
    }
    socket.set_nonblocking(false)?;
    Ok(socket.into())
}

/// The interface matters, because a draining node has the VIP on `lo`.
fn is_on_eth0(vip: IpAddr) -> io::Result<bool> {
    let mut addresses =
        getifaddrs()?.filter(|entry| entry.interface_name == "eth0").filter_map(|entry| entry.address);
    Ok(addresses.any(|address| address.as_sockaddr_in().is_some_and(|address| address.ip() == vip)))
}
