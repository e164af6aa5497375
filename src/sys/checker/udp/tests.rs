//! Tests of `UDP_CHECK` against local sockets.

use socket2::Type;
use tokio::net::UdpSocket;
use vrrpd_proto::balancer::{Outcome, ProbeKind};

use crate::checker::test_support::{PASSED, SHORT, failed, refuse, run_probe_kind, target, unused_port};

fn kind(reply: Option<&[(u8, u8)]>) -> ProbeKind {
    ProbeKind::Udp { payload: b"ping".to_vec(), reply: reply.map(<[_]>::to_vec), min_reply: 2, max_reply: 5 }
}

/// Runs a `UDP_CHECK` against a local server that responds with `reply`, and returns the check's outcome.
async fn answered(reply: &[u8], expected: Option<&[(u8, u8)]>) -> Outcome {
    let server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let endpoint = target(server.local_addr().unwrap());
    let answer = async {
        let mut packet = [0; 512];
        let (length, from) = server.recv_from(&mut packet).await.unwrap();
        assert_eq!(&packet[..length], b"ping");
        server.send_to(reply, from).await.unwrap();
    };
    tokio::join!(run_probe_kind(&endpoint, kind(expected)), answer).0
}

#[tokio::test]
async fn reply_is_compared_under_its_mask() {
    let pong = [(b'p', 0xff), (0x60, 0xf0), (b'n', 0xff)];
    type Expected<'e> = Option<&'e [(u8, u8)]>;
    let cases: &[(&[u8], Expected<'_>, Outcome)] = &[
        (b"", None, PASSED),
        (b"anything at all", None, PASSED),
        (b"pong", Some(&pong), PASSED),
        (b"po", Some(&pong), PASSED),
        (b"p0ng", Some(&pong), failed("byte 2 of the reply does not match `require_reply`")),
        (b"pong!!", Some(&pong), failed("a reply of 6 bytes, expected 2 to 5")),
        (b"p", Some(&pong), failed("a reply of 1 bytes, expected 2 to 5")),
        (&[b'x'; 9000], Some(&[(b'x', 0xff)]), failed("a reply of 9000 bytes, expected 2 to 5")),
        (&[b'x'; 600], Some(&[]), PASSED),
    ];
    for (reply, expected, want) in cases {
        assert_eq!(answered(reply, *expected).await, *want, "{reply:?}");
    }
}

#[tokio::test]
async fn timeout_passes_unless_a_reply_is_required_and_port_unreachable_fails() {
    let (mut unresponsive, socket) = unused_port(Type::DGRAM);
    unresponsive.timeout = SHORT;
    assert_eq!(run_probe_kind(&unresponsive, kind(None)).await, PASSED);
    assert_eq!(run_probe_kind(&unresponsive, kind(Some(&[]))).await, failed("no reply in 1 s"));
    refuse(&socket);
    for reply in [None, Some(&[][..])] {
        assert_eq!(run_probe_kind(&unresponsive, kind(reply)).await, failed("connection refused"));
    }
}
