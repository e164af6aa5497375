//! Tests of the DNS encoding, and of `DNS_CHECK` against local sockets.

use socket2::Type;
use tokio::net::UdpSocket;
use vrrpd_proto::balancer::ProbeKind;

use super::*;
use crate::checker::test_support::{PASSED, SHORT, failed, refuse, run_probe_kind, target, unused_port};

#[test]
fn query_encodes_the_name_and_the_type() {
    let header = b"\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00";
    let cases: [(&str, DnsType, &[u8]); 4] = [
        ("", DnsType::Soa, b"\0\0\x06\0\x01"),
        (".", DnsType::Ns, b"\0\0\x02\0\x01"),
        ("www.example.com", DnsType::A, b"\x03www\x07example\x03com\0\0\x01\0\x01"),
        ("example.com.", DnsType::Dnskey, b"\x07example\x03com\0\0\x30\0\x01"),
    ];
    for (name, kind, want) in cases {
        assert_eq!(query(0x1234, kind, name).unwrap(), [header, want].concat(), "{name}");
    }
    for wrong in ["a..b", &"x".repeat(64), &"abc.".repeat(64)] {
        assert!(matches!(query(1, DnsType::A, wrong), Err(ProbeError::Host(_))), "{wrong}");
    }
}

#[test]
fn only_a_response_to_our_query_is_evaluated() {
    type Evaluation = Option<Result<(), ProbeError>>;
    let cases: [(&[u8], Evaluation); 7] = [
        (b"\x12\x34\x81\x80\0\x01\0\0\0\0\0\0", Some(Ok(()))),
        (
            b"\x12\x34\x81\x82\0\x01\0\0\0\0\0\0",
            Some(Err(ProbeError::DnsResponse("answered with SERVFAIL".to_owned()))),
        ),
        (
            b"\x12\x34\x81\x8b\0\x01\0\0\0\0\0\0",
            Some(Err(ProbeError::DnsResponse("answered with error 11".to_owned()))),
        ),
        (b"\x12\x35\x81\x80\0\x01\0\0\0\0\0\0", None),
        (b"\x12\x34\x01\x00\0\x01\0\0\0\0\0\0", None),
        (b"\x12\x34\x81\x80", None),
        (b"", None),
    ];
    for (answer, want) in cases {
        assert_eq!(evaluate(0x1234, answer), want, "{answer:02x?}");
    }
}

#[tokio::test]
async fn servers_answer_late_wrongly_or_not_at_all() {
    let kind = || ProbeKind::Dns { kind: DnsType::Soa, name: None };
    for (sends_garbage, error, want) in
        [(false, 0, PASSED), (true, 0, PASSED), (false, 5, failed("answered with REFUSED"))]
    {
        let server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let endpoint = target(server.local_addr().unwrap());
        let answer = async {
            let mut packet = [0; 512];
            let (length, from) = server.recv_from(&mut packet).await.unwrap();
            if sends_garbage {
                server.send_to(b"garbage", from).await.unwrap();
                server.send_to(&packet[..length], from).await.unwrap();
            }
            packet[2] |= RESPONSE;
            packet[3] |= error;
            server.send_to(&packet[..length], from).await.unwrap();
        };
        assert_eq!(tokio::join!(run_probe_kind(&endpoint, kind()), answer).0, want);
    }
    let (mut unresponsive, socket) = unused_port(Type::DGRAM);
    unresponsive.timeout = SHORT;
    assert_eq!(run_probe_kind(&unresponsive, kind()).await, failed("no answer in 1 s"));
    refuse(&socket);
    assert_eq!(run_probe_kind(&unresponsive, kind()).await, failed("connection refused"));
}

#[tokio::test]
async fn flood_of_unrelated_responses_still_times_out() {
    let server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let mut endpoint = target(server.local_addr().unwrap());
    endpoint.timeout = SHORT;
    let flood = async {
        let mut query = [0; 512];
        let (_, from) = server.recv_from(&mut query).await.unwrap();
        // The query ID is random, so a fixed ID would sometimes match it.
        let unrelated = [!query[0], query[1], 0x81, 0x80, 0, 0, 0, 0, 0, 0, 0, 0];
        while server.send_to(&unrelated, from).await.is_ok() {}
        // The client has closed its socket.
    };
    let kind = ProbeKind::Dns { kind: DnsType::Soa, name: None };
    let found = tokio::select! { found = run_probe_kind(&endpoint, kind) => found, () = flood => failed("the flood ended") };
    assert_eq!(found, failed("no answer in 1 s"));
}
