//! Connections to listeners of our own.

use std::net::{SocketAddr, TcpStream};

use socket2::Type;
use tokio::net::TcpListener;
use vrrpd_model::units::IfName;
use vrrpd_proto::balancer::{Outcome, ProbeKind};

use crate::checker::lab::{PASSED, SHORT, deaf, failed, look_at, server, target};

#[tokio::test]
async fn a_server_that_listens_passes_and_one_that_does_not_refuses() {
    for own in ["127.0.0.1:0", "[::1]:0"] {
        let listener = TcpListener::bind(own).await.unwrap();
        let there = target(listener.local_addr().unwrap());
        assert_eq!(look_at(&there, ProbeKind::Tcp).await, PASSED, "{own}");
    }
    let (nobody, _port) = deaf(Type::STREAM);
    assert_eq!(look_at(&nobody, ProbeKind::Tcp).await, failed("connection refused"));
}

#[tokio::test]
async fn a_server_that_takes_no_more_connections_has_no_answer_in_time() {
    let (mut full, socket) = deaf(Type::STREAM);
    socket.listen(0).unwrap();
    let _only = TcpStream::connect((full.address, full.port)).unwrap();
    full.timeout = SHORT;
    assert_eq!(look_at(&full, ProbeKind::Tcp).await, failed("no answer in 1 s"));
}

#[tokio::test]
async fn the_connection_comes_from_where_the_target_says_again_and_again() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut there = target(listener.local_addr().unwrap());
    there.source = Some("127.0.0.2".parse().unwrap());
    there.interface = IfName::new("lo");
    let (reserved, _port) = deaf(Type::STREAM);
    there.source_port = reserved.port;
    for _ in 0..3 {
        assert_eq!(look_at(&there, ProbeKind::Tcp).await, PASSED);
        let (_, from) = listener.accept().await.unwrap();
        assert_eq!(from, SocketAddr::new(there.source.unwrap(), there.source_port));
    }
}

#[tokio::test]
async fn a_missing_source_address_or_interface_fails_the_check() {
    let (there, _server) = server(|_| async {}).await;
    let mut elsewhere = there.clone();
    elsewhere.source = Some("192.0.2.1".parse().unwrap());
    let mut unplugged = there;
    unplugged.interface = IfName::new("no-such-if");
    let cases = [
        (elsewhere, "cannot bind to 192.0.2.1:0: cannot assign requested address"),
        (unplugged, "cannot use interface no-such-if: no such device"),
    ];
    for (target, want) in cases {
        assert_eq!(look_at(&target, ProbeKind::Tcp).await, failed(want));
    }
}

/// Who may set a mark depends on the host.
#[tokio::test]
async fn packets_are_marked_or_the_reason_is_told() {
    let (mut there, _server) = server(|_| async {}).await;
    there.fwmark = 7;
    let outcome = look_at(&there, ProbeKind::Tcp).await;
    let forbidden = Outcome::Unknown("cannot set the fwmark: operation not permitted".to_owned());
    assert!([PASSED, forbidden].contains(&outcome), "{outcome:?}");
}
