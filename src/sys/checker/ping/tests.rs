//! Tests of `PING_CHECK` against the loopback interface.

use vrrpd_proto::balancer::ProbeKind;

use super::*;
use crate::checker::test_support::{PASSED, enter_private_network, run_probe_kind, target};

#[test]
fn only_the_echo_of_the_request_is_its_reply() {
    let types = Types { request: 8, reply: 0 };
    let request = types.request();
    assert_eq!(request.len(), HEADER + DATA);
    // The checksum over a message that includes its checksum is 0.
    assert_eq!(checksum(&request, usize::MAX), 0);
    let mut reply = request.clone();
    reply[0] = 0;
    // The kernel may have set another identifier.
    reply[4] ^= 1;
    let packet = [&[0x46; 24], &reply[..]].concat();
    let truncated = reply[..HEADER].to_vec();
    let mut other = reply.clone();
    other[7] ^= 1;
    let cases = [
        (&reply, true),
        (&packet, true),
        (&truncated, true),
        (&request, false),
        (&other, false),
        (&vec![], false),
        (&vec![0x4f], false),
    ];
    for (answer, want) in cases {
        assert_eq!(types.is_reply(&request, answer), want, "{answer:02x?}");
    }
}

#[tokio::test]
async fn a_ping_of_the_loopback_address_passes() {
    if !enter_private_network("a_ping_of_the_loopback_address_passes") {
        return;
    }
    for own in ["127.0.0.1:0", "[::1]:0"] {
        let outcome = run_probe_kind(&target(own.parse().unwrap()), ProbeKind::Ping).await;
        assert_eq!(outcome, PASSED, "{own}");
    }
}
