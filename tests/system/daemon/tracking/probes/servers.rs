//! Servers for probes. They answer correctly until the test switches on their faults.

use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, Shutdown, SocketAddr, SocketAddrV6, TcpListener, TcpStream, UdpSocket};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use nix::net::if_::if_nametoindex;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tempfile::TempDir;
use vrrpd_test_support::command::run;

use crate::harness::namespace::write_sysctl;
use crate::harness::node::Host;

/// The pause between the pieces of an answer that never ends.
const PAUSE: Duration = Duration::from_millis(20);
/// The loopback ports of the TLS servers with the expected certificate and with another one.
const TLS_PORTS: [u16; 2] = [4430, 4431];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Service {
    Http,
    Https,
    Dns,
    /// The kernel's responder for ICMP echo requests.
    Echo,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// The firewall rejects all packets.
    Refuses,
    /// The firewall drops all packets.
    Drops,
    /// The server receives the request and sends nothing.
    Silent,
    /// Status 503, another certificate over TLS 1.2, SERVFAIL, or an echo reply with another identifier.
    Wrong,
    /// Bytes of no protocol.
    Garbage,
    /// An HTTP header or a TLS record that grows slowly and never ends.
    Trickles,
    /// An HTTP body that never ends, or a stream of replies to other requests.
    Endless,
}

/// The servers of one test, each at its own address of one host.
pub(super) struct Servers {
    host: Host,
    service: Service,
    /// Whether the faults are switched on. The servers' threads end when this is dropped.
    is_broken: Arc<AtomicBool>,
    /// The nftables rules that are active while the servers are broken.
    rules: Vec<String>,
    tls_servers: Vec<Child>,
    directory: TempDir,
}

impl Servers {
    pub(super) fn new(host: Host, service: Service) -> Self {
        host.namespace().inside(|| {
            write_sysctl("net/ipv4/icmp_ratelimit", "0");
            write_sysctl("net/ipv6/icmp/ratelimit", "0");
        });
        let directory = TempDir::new().unwrap();
        let ports = if service == Service::Https { &TLS_PORTS[..] } else { &[] };
        let tls_servers = ports.iter().map(|port| start_tls_server(&host, &directory, *port)).collect();
        Self { host, service, is_broken: Arc::default(), rules: Vec::new(), tls_servers, directory }
    }

    /// Returns the path of the certificate that a healthy HTTPS server presents. It is valid for `a.example`.
    pub(super) fn certificate(&self) -> PathBuf {
        self.directory.path().join(format!("{}.pem", TLS_PORTS[0]))
    }

    /// Returns the path of the certificate that an HTTPS server presents with [`Fault::Wrong`].
    pub(super) fn other_certificate(&self) -> PathBuf {
        self.directory.path().join(format!("{}.pem", TLS_PORTS[1]))
    }

    /// Waits until both TLS servers accept connections.
    pub(super) fn wait_until_listening(&self) {
        let accepts =
            |port: u16| self.host.namespace().inside(|| TcpStream::connect(("127.0.0.1", port)).is_ok());
        self.host
            .wait(Duration::from_secs(20), || TLS_PORTS.into_iter().all(accepts))
            .expect("openssl listens");
    }

    /// Adds `address` to the host and starts a server on it.
    pub(super) fn add(&mut self, address: IpAddr, fault: Fault) {
        let (prefix, ip, icmp) =
            if address.is_ipv4() { ("24", "ip", "icmp") } else { ("64 nodad", "ip6", "icmpv6") };
        self.host.ip(&format!("address add {address}/{prefix} dev eth0"));
        let input = format!("input {ip} daddr {address}");
        match (self.service, fault) {
            (Service::Http | Service::Https, Fault::Refuses) => {
                self.rules.push(format!("{input} meta l4proto tcp reject with tcp reset"));
            }
            (_, Fault::Refuses) => self.rules.push(format!("{input} reject")),
            (_, Fault::Drops) | (Service::Echo, Fault::Endless) => self.rules.push(format!("{input} drop")),
            (Service::Echo, Fault::Wrong) => {
                self.rules
                    .push(format!("output {ip} saddr {address} {icmp} type echo-reply {icmp} id set 0"));
            }
            _ => {}
        }
        let server = Server { address, fault, is_broken: Arc::downgrade(&self.is_broken) };
        let service = self.service;
        self.host.namespace().inside(|| match service {
            Service::Http => server.listen(80, answer_http),
            Service::Https => server.listen(443, answer_https),
            Service::Dns => server.answer_dns(),
            Service::Echo if fault == Fault::Endless => server.send_echo_replies(),
            Service::Echo => {}
        });
    }

    pub(super) fn set_broken(&self, is_broken: bool) {
        self.is_broken.store(is_broken, Ordering::Relaxed);
        let mut commands = String::from("add table inet faults; flush table inet faults;");
        for hook in ["input", "output"] {
            commands += &format!("add chain inet faults {hook} {{ type filter hook {hook} priority 0; }};");
        }
        for rule in self.rules.iter().filter(|_| is_broken) {
            commands += &format!("add rule inet faults {rule};");
        }
        self.host.namespace().inside(|| run("nft", &[&commands]));
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        for server in &mut self.tls_servers {
            let _status = server.kill().and_then(|()| server.wait());
        }
    }
}

/// Starts `openssl s_server` on a loopback port, with a new certificate.
fn start_tls_server(host: &Host, directory: &TempDir, port: u16) -> Child {
    let openssl = |arguments: String| {
        let mut command = Command::new("openssl");
        command.args(arguments.split(' ')).current_dir(directory).stdout(Stdio::null()).stderr(Stdio::null());
        host.namespace().inside(|| command.spawn()).expect("openssl is installed")
    };
    let mut create = openssl(format!(
        "req -x509 -newkey ed25519 -nodes -keyout {port}.key -out {port}.pem -subj /CN=a.example"
    ));
    assert!(create.wait().unwrap().success());
    let version = if port == TLS_PORTS[0] { "TLSv1.3" } else { "TLSv1.2" };
    openssl(format!(
        "s_server -accept 127.0.0.1:{port} -max_protocol {version} -www -cert {port}.pem -key {port}.key"
    ))
}

/// One server. Its methods start a thread in the caller's network namespace.
struct Server {
    address: IpAddr,
    fault: Fault,
    is_broken: Weak<AtomicBool>,
}

impl Server {
    fn current_fault(&self) -> Option<Fault> {
        self.is_broken.upgrade()?.load(Ordering::Relaxed).then_some(self.fault)
    }

    fn is_running(&self) -> bool {
        self.is_broken.strong_count() > 0
    }

    fn endpoint(&self, port: u16) -> SocketAddr {
        match self.address {
            IpAddr::V4(address) => (address, port).into(),
            IpAddr::V6(address) => {
                SocketAddrV6::new(address, port, 0, if_nametoindex("eth0").unwrap()).into()
            }
        }
    }

    fn listen(self, port: u16, answer: fn(&TcpStream, Option<Fault>) -> io::Result<()>) {
        let listener = TcpListener::bind(self.endpoint(port)).unwrap();
        SockRef::from(&listener).set_read_timeout(Some(Duration::from_secs(1))).unwrap();
        thread::spawn(move || {
            while self.is_running() {
                let Ok((stream, _)) = listener.accept() else { continue };
                // Only `accept` needs the timeout that the connection inherits.
                stream.set_read_timeout(None).unwrap();
                let fault = self.current_fault();
                // The connection stays open until the probe ends it.
                thread::spawn(move || {
                    answer(&stream, fault).and_then(|()| io::copy(&mut &stream, &mut io::sink()))
                });
            }
        });
    }

    fn answer_dns(self) {
        let socket = UdpSocket::bind(self.endpoint(53)).unwrap();
        socket.set_read_timeout(Some(PAUSE)).unwrap();
        thread::spawn(move || {
            let (mut query, mut last) = ([0; 512], None);
            while self.is_running() {
                let received = socket.recv_from(&mut query).ok();
                let fault = self.current_fault();
                last = received.or(last.filter(|_| fault == Some(Fault::Endless)));
                let Some((length, client)) = last else { continue };
                let mut response = query[..length].to_vec();
                response[2] |= 0x80;
                match fault {
                    Some(Fault::Silent) => continue,
                    Some(Fault::Wrong) => response[3] |= 2,
                    Some(Fault::Endless) => response[0] ^= 0xff,
                    _ => {}
                }
                let _link_removed = socket.send_to(&response, client);
            }
        });
    }

    /// Keeps sending node 1 an echo reply that matches none of its requests.
    fn send_echo_replies(self) {
        let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::ICMPV4)).unwrap();
        socket.bind(&self.endpoint(0).into()).unwrap();
        let node = SocketAddr::from(([10, 0, 0, 1], 0)).into();
        thread::spawn(move || {
            while self.is_running() {
                let _link_removed = socket.send_to(&[0, 0, 0xff, 0xfd, 0, 1, 0, 1], &node);
                thread::sleep(PAUSE);
            }
        });
    }
}

fn answer_http(mut stream: &TcpStream, fault: Option<Fault>) -> io::Result<()> {
    match fault {
        Some(Fault::Silent) => Ok(()),
        Some(Fault::Garbage) => stream.write_all(b"\x1b[2J\xff\0\r\n\r\n"),
        Some(Fault::Trickles) => send_forever(stream, b"HTTP/1.1 200 OK\r\nX: ", b"x"),
        Some(Fault::Endless) => send_forever(stream, b"HTTP/1.1 200 OK\r\n\r\n", &[b'x'; 32 * 1024]),
        _ => {
            let _request_length = stream.read(&mut [0; 4096])?;
            let status = if fault == Some(Fault::Wrong) { 503 } else { 200 };
            write!(stream, "HTTP/1.1 {status} X\r\nContent-Length: 5\r\n\r\nready")
        }
    }
}

fn answer_https(stream: &TcpStream, fault: Option<Fault>) -> io::Result<()> {
    /// The header of a TLS handshake record of 16 KiB.
    const RECORD: [u8; 5] = [22, 3, 3, 0x40, 0];
    match fault {
        Some(Fault::Silent | Fault::Garbage) => answer_http(stream, fault),
        Some(Fault::Trickles) => send_forever(stream, &RECORD, b"x"),
        _ => {
            // `s_server` serves one connection at a time, and a firewall rule can hide that the probe has closed this one.
            stream.set_read_timeout(Some(Duration::from_secs(5)))?;
            let server =
                TcpStream::connect(("127.0.0.1", TLS_PORTS[usize::from(fault == Some(Fault::Wrong))]))?;
            thread::scope(|scope| {
                scope.spawn(|| io::copy(&mut &server, &mut { stream }));
                let _reset = io::copy(&mut { stream }, &mut &server);
                server.shutdown(Shutdown::Both)
            })
        }
    }
}

/// Sends `start`, and then `piece` again and again until the client disconnects.
fn send_forever(mut stream: &TcpStream, start: &[u8], piece: &[u8]) -> io::Result<()> {
    stream.write_all(start)?;
    loop {
        stream.write_all(piece)?;
        thread::sleep(PAUSE);
    }
}
