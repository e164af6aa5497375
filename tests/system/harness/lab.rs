//! A test network: nodes on one bridge, each in its own network namespace.

use std::net::UdpSocket;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use crate::harness::namespace::Namespace;
use crate::harness::node::Host;
use crate::harness::notifier::Notifier;

/// Time limit for new links to come up.
const SETUP_TIMEOUT: Duration = Duration::from_secs(30);

/// A bridge and its nodes. Everything is removed on drop, also after a panic.
///
/// Node N (from 1) has `eth0` with MAC 02:00:00:00:00:0N, 10.0.0.N/24, 2001:db8::N/64 and the link-local
/// address of its MAC. The bridge is 10.0.0.254 with MAC 02:00:00:00:00:fe. Tests capture and inject packets
/// there.
pub(crate) struct Lab {
    pub(crate) notifier: Notifier,
    pub(crate) bridge: Arc<Namespace>,
    hosts: Vec<Host>,
}

impl Lab {
    pub(crate) fn new(nodes: usize) -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        let notifier = Notifier::default();
        let bridge = Arc::new(Namespace::new(&format!("{count}-br"), &notifier));
        bridge.ip("link add br0 type bridge forward_delay 0 stp_state 0 mcast_snooping 0");
        bridge.ip("link set br0 address 02:00:00:00:00:fe");
        bridge.ip("address add 10.0.0.254/24 dev br0");
        bridge.ip("link set br0 up");
        let mut lab = Self { notifier, bridge, hosts: Vec::new() };
        for number in 1..=nodes {
            let namespace = Arc::new(Namespace::new(&format!("{count}-{number}"), &lab.notifier));
            lab.connect(number, &namespace);
            lab.hosts.push(Host::new(number, namespace, Arc::clone(&lab.bridge), lab.notifier.clone()));
        }
        lab.wait_until_connected("br0", "eth0");
        lab
    }

    /// Recreates the deleted `eth0` of node `number` with the same addresses.
    pub(crate) fn reconnect(&self, number: usize) {
        self.connect(number, self.hosts[number - 1].namespace());
    }

    /// Adds a second bridge `br1`. Node N is connected to its port `backN` through `eth1` with 10.1.0.N/24.
    pub(crate) fn with_second_link(self) -> Self {
        self.bridge.ip("link add br1 type bridge forward_delay 0 stp_state 0 mcast_snooping 0");
        self.bridge.ip("link set br1 up");
        for (number, host) in (1..).zip(&self.hosts) {
            let name = host.namespace_name();
            let mac = format!("02:00:00:00:01:{number:02x}");
            self.bridge
                .ip(&format!("link add back{number} type veth peer name eth1 address {mac} netns {name}"));
            self.bridge.ip(&format!("link set back{number} master br1 up"));
            host.ip(&format!("address add 10.1.0.{number}/24 dev eth1"));
            host.ip("link set eth1 up");
        }
        self.wait_until_connected("br1", "eth1");
        self
    }

    /// Waits until `bridge` forwards on all ports and `interface` has a usable link-local address on every node.
    ///
    /// The kernel processes carrier changes in a work queue. A daemon that starts earlier begins in FAULT, or loses its
    /// first packets.
    fn wait_until_connected(&self, bridge: &str, interface: &str) {
        self.wait(SETUP_TIMEOUT, "the bridge forwards", || {
            let ports = self.bridge.ip_output(&format!("-d -o link show master {bridge}"));
            ports.lines().all(|port| port.contains("state forwarding"))
                && self.bridge.ip_output(&format!("-o link show {bridge}")).contains("state UP")
        });
        for host in &self.hosts {
            self.wait(SETUP_TIMEOUT, "the node has its link-local address", || {
                !host
                    .ip_output(&format!("-o -6 address show dev {interface} scope link -tentative"))
                    .is_empty()
            });
        }
    }

    fn connect(&self, number: usize, node: &Namespace) {
        let (mac, name) = (format!("02:00:00:00:00:{number:02x}"), node.name());
        self.bridge.ip(&format!("link add port{number} type veth peer name eth0 address {mac} netns {name}"));
        self.bridge.ip(&format!("link set port{number} master br0 up"));
        node.ip("link set lo up");
        node.ip(&format!("address add 10.0.0.{number}/24 dev eth0"));
        node.ip(&format!("address add 2001:db8::{number:x}/64 dev eth0 nodad"));
        node.ip("link set eth0 up");
    }

    /// Gives the bridge the address 2001:db8::fe, unless it has it already.
    pub(crate) fn add_ipv6_client(&self) {
        self.bridge.ip("address replace 2001:db8::fe/64 dev br0 nodad");
    }

    /// Resolves `address` from the bridge by ARP or neighbour discovery. Returns the MAC address, or `None`
    /// if no host replies.
    pub(crate) fn resolve_mac(&self, address: &str) -> Option<String> {
        self.add_ipv6_client();
        self.bridge.ip(&format!("neighbour flush to {address} dev br0"));
        let from = if address.contains(':') { "[::]:0" } else { "0.0.0.0:0" };
        let socket = self.bridge.inside(|| UdpSocket::bind(from)).unwrap();
        socket.send_to(b"?", (address, 9)).unwrap();
        // The kernel sends three solicitations, one second apart.
        for _ in 0..50 {
            let entry = self.bridge.ip_output(&format!("neighbour show to {address} dev br0"));
            let mut text = entry.split_whitespace().skip_while(|word| *word != "lladdr");
            if let Some(answer) = text.nth(1) {
                return Some(answer.to_owned());
            }
            if entry.contains("FAILED") {
                return None;
            }
            let _pause = self.notifier.wait(Duration::from_millis(100), || false);
        }
        panic!("the kernel does not know whether {address} is there");
    }

    /// Returns the host of node `number`, counted from 1.
    pub(crate) fn host(&self, number: usize) -> Host {
        self.hosts[number - 1].clone()
    }

    /// Waits until `condition` is true and returns the time that took. Panics with `what` after `limit`.
    pub(crate) fn wait(&self, limit: Duration, what: &str, condition: impl FnMut() -> bool) -> Duration {
        self.notifier.wait(limit, condition).unwrap_or_else(|| panic!("not within {limit:?}: {what}"))
    }

    /// Polls `condition` for `span`, and panics with `what` as soon as it is false.
    pub(crate) fn assert_holds(&self, span: Duration, what: &str, mut condition: impl FnMut() -> bool) {
        let started_at = Instant::now();
        if self.notifier.wait(span, || !condition()).is_some() {
            panic!("no longer true after {:?}: {what}", started_at.elapsed());
        }
    }
}
