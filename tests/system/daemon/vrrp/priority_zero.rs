//! Tests that a master which enters FAULT still sends priority 0, from the source address that its peers know. The
//! backup then takes over after only the skew time. The `failover` module covers orderly stops.

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::namespace::write_sysctl;
use crate::harness::node::Host;
use crate::harness::pair::{Pair, SubjectIs, assert_due};
use crate::harness::protocol::Protocol;

#[test]
fn an_ipv4_master_that_loses_its_own_address_sends_a_release_from_it() {
    assert_hands_over(Protocol::V3, &[], lose_the_address);
}

#[test]
fn a_unicast_master_that_loses_its_source_address_sends_a_release_from_it() {
    assert_hands_over(Protocol::V3Unicast, &["track_src_ip"], lose_the_address);
}

#[test]
fn an_ipv6_master_that_loses_its_link_local_address_sends_a_release_from_it() {
    assert_hands_over(Protocol::V3Ipv6, &[], |host| host.ip("address del fe80::ff:fe00:1/64 dev eth0"));
}

#[test]
fn a_master_whose_vmac_is_set_down_sends_a_release_on_the_parent() {
    fails_in_keepalived("a_master_whose_vmac_is_set_down_sends_a_release_on_the_parent", || {
        assert_hands_over(Protocol::V3, &["use_vmac"], |host| host.ip("link set vrrp.51 down"));
    });
}

/// Removes the host's primary address, but keeps the VIP on the interface by enabling `promote_secondaries`.
fn lose_the_address(host: &Host) {
    host.namespace().inside(|| write_sysctl("net/ipv4/conf/all/promote_secondaries", "1"));
    host.ip("address del 10.0.0.1/24 dev eth0");
}

fn assert_hands_over(protocol: Protocol, lines: &[&str], fault: impl FnOnce(&Host)) {
    let pair = Pair::settled_with(protocol, SubjectIs::Master, lines, &[]);
    fault(pair.master.host());
    pair.wait_for_takeover();
    let frames = pair.validated_frames();
    let first = frames.of(1).find(|advert| advert.priority == 0);
    let release = first.unwrap_or_else(|| panic!("no release: {frames:#?}"));
    assert_due(frames.first_after(2, release.at).at - release.at, pair.skew(), "the first advert of node 2");
}
