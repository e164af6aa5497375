//! The client of one VIP, which sends requests over UDP and over a TCP connection that it keeps open.
//!
//! Like an ordinary application, it leaves TCP retransmissions to the kernel, and reconnects after an error.

use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, Ipv6Addr, SocketAddr, TcpStream, UdpSocket};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use nix::sys::socket::{setsockopt, sockopt};
use vrrpd_test_support::lan::{Host, now};

use super::service::{Datagram, PORT};
use super::trace::Trace;
use crate::pair::Node;

const REQUEST_INTERVAL: Duration = Duration::from_millis(5);
/// Longer than a failover. It ends a long backoff, or the wait for a node that acknowledged a request and lost the VIP.
const TCP_TIMEOUT: Duration = Duration::from_secs(5);
/// Without a gratuitous ARP, Linux uses a stale neighbor entry for up to 45 s, and then probes it for 8 s.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(70);
/// Large enough that requests which wait for address resolution do not block the next one.
const SEND_BUFFER: usize = 4 << 20;

pub(super) struct Client {
    service: SocketAddr,
    /// Not connected, so that ICMP errors do not fail later requests.
    udp: UdpSocket,
    trace: Mutex<Trace>,
    replied: Condvar,
}

impl Client {
    /// Starts the client's threads, which run until the process exits.
    pub(super) fn start(host: &Host, vip: IpAddr) -> io::Result<Arc<Self>> {
        host.inside(|| {
            let udp = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?;
            setsockopt(&udp, sockopt::SndBufForce, &SEND_BUFFER)?;
            let service = SocketAddr::new(vip, PORT);
            let client = Arc::new(Self { service, udp, trace: Mutex::default(), replied: Condvar::new() });
            for task in [Self::send_udp, Self::receive_udp, Self::keep_connected] {
                let client = Arc::clone(&client);
                thread::spawn(move || task(&client));
            }
            Ok(client)
        })
    }

    pub(super) fn vip(&self) -> IpAddr {
        self.service.ip()
    }

    pub(super) fn trace(&self) -> MutexGuard<'_, Trace> {
        self.trace.lock().expect("the client has not panicked")
    }

    /// Waits until `node` has replied to new requests of both protocols.
    pub(super) fn wait_for_replies(&self, node: Node) -> io::Result<()> {
        let since = now();
        let (_trace, wait) = self
            .replied
            .wait_timeout_while(self.trace(), RECOVERY_TIMEOUT, |trace| !trace.has_replies(node, since))
            .expect("the client has not panicked");
        if wait.timed_out() {
            return Err(io::Error::other(format!(
                "{node:?} did not reply at {} within {RECOVERY_TIMEOUT:?}",
                self.service
            )));
        }
        Ok(())
    }

    fn send_udp(&self) {
        let mut request = Datagram::default();
        loop {
            let sent = now();
            let sequence = self.trace().record_udp_request(sent);
            request[1..].copy_from_slice(&sequence.to_be_bytes());
            let _counts_as_lost = self.udp.send_to(&request, self.service);
            sleep_until(sent + REQUEST_INTERVAL);
        }
    }

    fn receive_udp(&self) {
        let mut reply = Datagram::default();
        while self.udp.recv(&mut reply).is_ok() {
            let [node, sequence @ ..] = reply;
            self.trace().record_udp_reply(
                usize::from_be_bytes(sequence),
                Node::ALL[usize::from(node)],
                now(),
            );
        }
    }

    fn keep_connected(&self) {
        loop {
            let _refused_or_reset = self.use_connection();
            thread::sleep(REQUEST_INTERVAL);
        }
    }

    fn use_connection(&self) -> io::Result<()> {
        let mut connection = TcpStream::connect_timeout(&self.service, TCP_TIMEOUT)?;
        connection.set_read_timeout(Some(TCP_TIMEOUT))?;
        let mut node = [0];
        loop {
            connection.write_all(b"?")?;
            connection.read_exact(&mut node)?;
            self.trace().record_tcp_reply(Node::ALL[usize::from(node[0])], now());
            self.replied.notify_one();
            thread::sleep(REQUEST_INTERVAL);
        }
    }
}

pub(super) fn sleep_until(time: Duration) {
    thread::sleep(time.saturating_sub(now()));
}
