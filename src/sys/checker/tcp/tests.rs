//! Tests of `TCP_CHECK` against local listeners.

use std::net::{SocketAddr, TcpStream};

use socket2::Type;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use vrrpd_model::units::IfName;
use vrrpd_proto::balancer::{Outcome, ProbeKind};

use crate::checker::test_support::{PASSED, SHORT, failed, run_probe_kind, server, target, unused_port};

#[tokio::test]
async fn a_server_that_listens_passes_and_one_that_does_not_refuses() {
    for own in ["127.0.0.1:0", "[::1]:0"] {
        let listener = TcpListener::bind(own).await.unwrap();
        let endpoint = target(listener.local_addr().unwrap());
        assert_eq!(run_probe_kind(&endpoint, ProbeKind::Tcp).await, PASSED, "{own}");
    }
    let (closed, _port) = unused_port(Type::STREAM);
    assert_eq!(run_probe_kind(&closed, ProbeKind::Tcp).await, failed("connection refused"));
}

#[tokio::test]
async fn full_accept_queue_times_out() {
    let (mut full, socket) = unused_port(Type::STREAM);
    socket.listen(0).unwrap();
    let _only = TcpStream::connect((full.address, full.port)).unwrap();
    full.timeout = SHORT;
    assert_eq!(run_probe_kind(&full, ProbeKind::Tcp).await, failed("no answer in 1 s"));
}

#[tokio::test]
async fn configured_source_is_used_repeatedly() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut endpoint = target(listener.local_addr().unwrap());
    endpoint.source = Some("127.0.0.2".parse().unwrap());
    endpoint.interface = IfName::new("lo");
    let (reserved, _port) = unused_port(Type::STREAM);
    endpoint.source_port = reserved.port;
    for _ in 0..3 {
        assert_eq!(run_probe_kind(&endpoint, ProbeKind::Tcp).await, PASSED);
        let (mut stream, from) = listener.accept().await.unwrap();
        // Wait for the reset: a child of another test may briefly hold a copy of the probe's socket.
        let _reset = stream.read(&mut [0]).await;
        assert_eq!(from, SocketAddr::new(endpoint.source.unwrap(), endpoint.source_port));
    }
}

#[tokio::test]
async fn a_missing_source_address_or_interface_fails_the_check() {
    let (endpoint, _server) = server(|_| async {}).await;
    let mut elsewhere = endpoint.clone();
    elsewhere.source = Some("192.0.2.1".parse().unwrap());
    let mut unplugged = endpoint;
    unplugged.interface = IfName::new("no-such-if");
    let cases = [
        (elsewhere, "cannot bind to 192.0.2.1:0: cannot assign requested address"),
        (unplugged, "cannot use interface no-such-if: no such device"),
    ];
    for (target, want) in cases {
        assert_eq!(run_probe_kind(&target, ProbeKind::Tcp).await, failed(want));
    }
}

/// Tests that a `TCP_CHECK` with `fwmark` passes, or reports an error if this process may not set firewall marks.
#[tokio::test]
async fn fwmark_is_set_or_the_error_is_reported() {
    let (mut endpoint, _server) = server(|_| async {}).await;
    endpoint.fwmark = 7;
    let outcome = run_probe_kind(&endpoint, ProbeKind::Tcp).await;
    let forbidden = Outcome::Unknown("cannot set the fwmark: operation not permitted".to_owned());
    assert!([PASSED, forbidden].contains(&outcome), "{outcome:?}");
}
