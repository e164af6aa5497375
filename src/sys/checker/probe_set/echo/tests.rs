//! Tests of `ping` probes on the loopback interface.

use vrrpd_model::config::{Probe, ProbeHost};
use vrrpd_model::units::IfName;

use super::*;
use crate::checker::probe_set::test_support::run;
use crate::checker::test_support::{LONG, enter_private_network, target};

#[tokio::test]
async fn any_address_may_answer_but_only_on_the_configured_interface() {
    if !enter_private_network("any_address_may_answer_but_only_on_the_configured_interface") {
        return;
    }
    let host = |ip: &str, zone| ProbeHost::Address { ip: ip.parse().unwrap(), zone: IfName::new(zone) };
    for (hosts, interface, want) in [
        (vec![host("127.0.0.1", "")], "", "ok"),
        (vec![host("::1", "")], "lo", "ok"),
        (vec![host("fe80::1", "missing0"), ProbeHost::Localhost], "", "ok"),
        (vec![ProbeHost::Localhost], "missing0", "failed: cannot use interface missing0: no such device"),
    ] {
        let found = run(Probe::Ping(PingProbe { hosts, interface: IfName::new(interface) }), LONG).await;
        assert_eq!(found, want);
    }
}

#[tokio::test]
async fn socket_receives_no_reply_to_another_ping() {
    if !enter_private_network("socket_receives_no_reply_to_another_ping") {
        return;
    }
    for address in ["127.0.0.1:0", "[::1]:0"] {
        let target = target(address.parse().unwrap());
        let (protocol, types) = Types::of(target.address);
        let request = types.request();
        // Another program's request with the same sequence number and other data.
        let mut foreign = request.clone();
        (foreign[4], foreign[8]) = (!request[4], 0xff);
        foreign[2..4].fill(0);
        let checksum = pnet::util::checksum(&foreign, 1);
        foreign[2..4].copy_from_slice(&checksum.to_be_bytes());
        let other = socket(&target, Type::RAW, protocol).unwrap();
        let own = open(&target, &request).unwrap();
        other.send(&foreign).await.unwrap();
        while !types.is_reply(&foreign, &receive(&other).await.unwrap()) {}
        own.send(&request).await.unwrap();
        loop {
            let packet = receive(&own).await.unwrap();
            assert!(!packet.ends_with(&foreign[8..]), "{packet:02x?}");
            if types.is_reply(&request, &packet) {
                break;
            }
        }
    }
}
