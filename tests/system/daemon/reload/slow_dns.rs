//! Tests that the daemon stays responsive while a DNS lookup blocks the loading of a configuration.

use std::fs;
use std::net::UdpSocket;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::Protocol;

const VIP: &str = "10.0.0.100/24";
const LIMIT: Duration = Duration::from_secs(8);
/// Time limit for the daemon to stop or to restart a worker, well below glibc's DNS timeout of 10 s.
const AT_ONCE: Duration = Duration::from_secs(2);

/// A name server that receives queries and never replies.
struct SilentNameServer {
    socket: UdpSocket,
    directory: TempDir,
}

impl SilentNameServer {
    fn start(lab: &Lab) -> Self {
        let socket = lab.bridge.inside(|| UdpSocket::bind("10.0.0.254:53")).unwrap();
        socket.set_read_timeout(Some(LIMIT)).unwrap();
        let directory = TempDir::with_prefix("vrrpd-lab-").unwrap();
        fs::write(directory.path().join("resolv.conf"), "nameserver 10.0.0.254\n").unwrap();
        Self { socket, directory }
    }

    /// Starts a daemon whose `resolv.conf` points to this name server.
    fn start_daemon(&self, lab: &Lab, text: &str) -> Node {
        let file = self.directory.path().join("resolv.conf");
        let mount = format!("mount --bind {} /etc/resolv.conf && exec \"$@\"", file.display());
        let by = ["unshare", "--mount", "sh", "-c", &mount, "sh"];
        lab.host(1).start_wrapped(&by, Program::Subject, text)
    }

    fn wait_for_query(&self) {
        self.socket.recv(&mut [0; 512]).expect("a DNS query arrives");
    }
}

/// Returns the configuration of an address owner, optionally with an SMTP server whose name must be resolved.
fn configuration(relay: bool) -> String {
    let relay = if relay { "smtp_server relay.example.org" } else { "" };
    format!("global_defs {{\n    {relay}\n}}\n{}", Protocol::V2.configuration(1, 255, &[]))
}

#[test]
fn a_start_that_waits_for_dns_can_be_stopped() {
    fails_in_keepalived("a_start_that_waits_for_dns_can_be_stopped", || {
        let lab = Lab::new(1);
        let silent = SilentNameServer::start(&lab);
        let node = silent.start_daemon(&lab, &configuration(true));
        silent.wait_for_query();
        let reported = Instant::now();
        assert!(node.stop(AT_ONCE).success(), "{:?}", reported.elapsed());
        assert!(!node.has_address(VIP));
    });
}

#[test]
fn a_reload_that_waits_for_dns_blocks_nothing() {
    fails_in_keepalived("a_reload_that_waits_for_dns_blocks_nothing", || {
        let lab = Lab::new(1);
        let silent = SilentNameServer::start(&lab);
        let node = silent.start_daemon(&lab, &configuration(false));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
        node.write_configuration(&configuration(true));
        node.signal(Signal::SIGHUP);
        silent.wait_for_query();
        // A dead worker is replaced.
        let worker = node.worker().unwrap();
        kill(worker, Signal::SIGKILL).unwrap();
        lab.wait(AT_ONCE, "another worker runs", || node.worker().is_some_and(|now| now != worker));
        // A new reload does not wait for the blocked one.
        node.write_configuration(&configuration(false).replace("10.0.0.100", "10.0.0.101"));
        node.signal(Signal::SIGHUP);
        lab.wait(Duration::from_secs(5), "the next configuration takes effect", || {
            node.has_address("10.0.0.101/24")
        });
        node.write_configuration(&configuration(true));
        node.signal(Signal::SIGHUP);
        silent.wait_for_query();
        assert!(node.stop(AT_ONCE).success());
        assert!(!node.has_address("10.0.0.101/24"));
    });
}
