//! Tests of `tcp` and `dns` probes, of `localhost`, and of several probes in one check.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use socket2::{Domain, Socket, Type};
use tokio::io::AsyncReadExt;
use tokio::net::UdpSocket;
use vrrpd_model::config::virtual_server::DnsType;
use vrrpd_model::config::{DnsProbe, HttpProbe, ProbeEndpoint, ProbeHost};

use super::addresses::{first_success, targets};
use super::failure::Cause;
use super::test_support::{endpoint, http, probe_set, run};
use super::*;
use crate::checker::error::ProbeError;
use crate::checker::test_support::{LONG, SHORT, refuse, server, unused_port};

/// Binds the same port on 127.0.0.1 and on ::1, and returns it as a `localhost` endpoint with both sockets.
fn localhost_port(kind: Type) -> (ProbeEndpoint, [Socket; 2]) {
    loop {
        let (target, ipv4) = unused_port(kind);
        let ipv6 = Socket::new(Domain::IPV6, kind, None).unwrap();
        match ipv6.bind(&SocketAddr::from((Ipv6Addr::LOCALHOST, target.port)).into()) {
            Err(error) if error.kind() == ErrorKind::AddrInUse => continue,
            bound => bound.unwrap(),
        }
        return (ProbeEndpoint { host: ProbeHost::Localhost, port: target.port }, [ipv4, ipv6]);
    }
}

fn dns(endpoint: ProbeEndpoint) -> Probe {
    Probe::Dns(DnsProbe { endpoint, name: Some("a.example".to_owned()), kind: DnsType::A })
}

#[tokio::test]
async fn tcp_probe_ends_with_a_fin_or_a_reset() {
    for (closing, want) in [(Closing::Normal, Ok(0)), (Closing::Reset, Err(ErrorKind::ConnectionReset))] {
        let (target, server) = server(move |mut stream| async move {
            assert_eq!(stream.read(&mut [0]).await.map_err(|error| error.kind()), want);
        })
        .await;
        let set = ProbeSet::new(&[Probe::Tcp(endpoint(&target))], closing, &mut ProbeTls::default());
        assert_eq!(set.run(LONG).await, Ok(()));
        server.await.unwrap();
    }
}

#[tokio::test]
async fn tcp_probe_of_localhost_needs_a_server_on_either_address() {
    for (listening, want) in [(Some(0), "ok"), (Some(1), "ok"), (None, "failed: connection refused")] {
        let (endpoint, sockets) = localhost_port(Type::STREAM);
        if let Some(index) = listening {
            sockets[index].listen(1).unwrap();
        }
        assert_eq!(run(Probe::Tcp(endpoint), LONG).await, want);
    }
}

#[tokio::test]
async fn dns_probe_of_localhost_reports_the_answer_from_either_address() {
    for (listening, code, want) in [
        (0, 0, "ok"),
        (1, 0, "ok"),
        (1, 2, "failed: 127.0.0.1: connection refused; ::1: answered with SERVFAIL"),
    ] {
        let (endpoint, sockets) = localhost_port(Type::DGRAM);
        refuse(&sockets[1 - listening]);
        sockets[listening].set_nonblocking(true).unwrap();
        let server = UdpSocket::from_std(sockets[listening].try_clone().unwrap().into()).unwrap();
        let answer = async {
            let mut packet = [0; 512];
            let (length, from) = server.recv_from(&mut packet).await.unwrap();
            assert!(packet[..length].ends_with(b"\x01a\x07example\0\0\x01\0\x01"));
            packet[2] |= 0x80;
            packet[3] |= code;
            server.send_to(&packet[..length], from).await.unwrap();
        };
        assert_eq!(tokio::join!(run(dns(endpoint), LONG), answer).0, want);
    }
}

#[tokio::test]
async fn dns_probe_of_a_silent_server_times_out() {
    let (target, _socket) = unused_port(Type::DGRAM);
    assert_eq!(run(dns(endpoint(&target)), SHORT).await, "failed: timed out (no answer in 1 s)");
}

#[tokio::test]
async fn dns_probe_names_the_wrong_source_of_a_reply_unless_the_server_answers_too() {
    for server_answers in [false, true] {
        let server = UdpSocket::bind("127.0.0.2:0").await.unwrap();
        let other = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = server.local_addr().unwrap();
        let answer = async {
            let mut packet = [0; 512];
            let (length, from) = server.recv_from(&mut packet).await.unwrap();
            packet[2] |= 0x80;
            other.send_to(&packet[..length], from).await.unwrap();
            if server_answers {
                server.send_to(&packet[..length], from).await.unwrap();
            }
        };

        let probe = dns(ProbeEndpoint { host: address.ip().into(), port: address.port() });
        let failure =
            format!("failed: the reply has the wrong source address {}", other.local_addr().unwrap());
        assert_eq!(tokio::join!(run(probe, SHORT), answer).0, if server_answers { "ok" } else { &failure });
    }
}

#[tokio::test]
async fn silent_address_does_not_hide_the_next_one() {
    let targets = targets(&ProbeHost::Localhost, 1, Deadline::after(LONG));
    let found = first_success(targets, Duration::from_millis(1), |target| async move {
        if target.address.is_ipv4() { std::future::pending().await } else { Ok(target.address) }
    });
    assert_eq!(found.await, Ok(IpAddr::V6(Ipv6Addr::LOCALHOST)));
}

#[tokio::test]
async fn all_probes_must_succeed_and_the_first_failed_one_is_reported() {
    let ports = [Type::STREAM, Type::STREAM, Type::DGRAM].map(unused_port);
    ports[0].1.listen(8).unwrap();
    let [open, closed, silent] = ports.each_ref().map(|(target, _)| endpoint(target));
    let (open, closed, silent) = (Probe::Tcp(open), Probe::Tcp(closed), dns(silent));
    assert_eq!(probe_set(&[open.clone(), open.clone()]).run(LONG).await, Ok(()));
    let failure = probe_set(&[open, closed.clone()]).run(LONG).await.unwrap_err();
    assert_eq!(failure.to_string(), format!("{closed} failed: connection refused"));
    let failure = probe_set(&[silent.clone(), closed]).run(SHORT).await.unwrap_err();
    assert_eq!(failure.to_string(), format!("{silent} failed: timed out (no answer in 1 s)"));
}

#[test]
fn failure_text_is_escaped_and_bounded() {
    let endpoint = ProbeEndpoint { host: ProbeHost::Localhost, port: 80 };
    let probe = Probe::Http(HttpProbe { path: "/x".repeat(1000), ..http(endpoint) });
    let text = ProbeFailure::new(&probe, &Cause::Status(503), true).to_string();
    assert!(text.starts_with("http://localhost/x/x") && text.ends_with("... returned 503"), "{text}");
    let text =
        ProbeFailure::new(&probe, &ProbeError::server("\u{202e}\n".repeat(1000)).into(), true).to_string();
    assert!(text.contains(r"failed: \u{202e}\x0a") && text.len() <= ProbeFailure::MAX_LEN, "{text}");
}

#[test]
fn only_a_lack_of_local_resources_is_a_shortage() {
    let probe = Probe::Tcp(ProbeEndpoint { host: ProbeHost::Localhost, port: 80 });
    let [ipv4, ipv6] = [0, 1].map(|index| ProbeHost::Localhost.addresses()[index]);
    for (number, want) in [(libc::EMFILE, true), (libc::EPERM, false)] {
        let error = ProbeError::host("cannot open a socket", &std::io::Error::from_raw_os_error(number));
        let refused = ProbeError::server("connection refused");
        let cause = Cause::of_all(vec![(ipv4, refused.into()), (ipv6, error.into())]);
        assert_eq!(ProbeFailure::new(&probe, &cause, false).is_shortage(), want);
    }
}
