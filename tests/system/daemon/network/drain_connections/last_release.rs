//! Pairs in which a node runs the last release, whose drain has no signals and keeps the VIPs as local addresses.

use std::path::Path;

use super::super::connections::{Connection, LIMIT, command};
use super::pair::{KEYWORD, Pair, Settings, VRRPD, assert_refused};
use crate::harness::downloads::{self, LAST_RELEASE};
use crate::harness::lab::Lab;
use crate::harness::node::Host;
use crate::harness::protocol::Protocol;

#[test]
fn in_a_mixed_pair_a_connection_is_drained_or_reset() {
    let released = downloads::released(LAST_RELEASE);
    let pair = Pair::start_versions(Protocol::V3, [Path::new(VRRPD), &released]);
    let mut of_first = pair.connect(0);
    pair.switch_over();
    pair.nodes[0].wait_for_log("the new master has not confirmed");
    of_first.assert_works();

    let mut of_second = pair.connect(1);
    pair.switch_back();
    pair.wait_until_restored(0);
    assert_refused(&mut of_second);
    of_first.assert_works();
}

#[test]
fn an_upgrade_during_a_drain_continues_it_and_leaves_nothing_behind() {
    let released = downloads::released(LAST_RELEASE);
    let lines = [KEYWORD, "virtual_ipaddress_excluded {\n2001:db8::100/64\n}"];
    let start = |host: Host, _, text: String| host.start_copy_of(&released, &text, &[]);
    let pair = Pair::start_by(Lab::new(2), Protocol::V2, &lines, start);
    let old = pair.nodes[0].host();
    let mut connections = [pair.connect(0), Connection::open(&pair.lab, &pair.listeners[0], "2001:db8::100")];
    pair.switch_over();
    let mut of_second = pair.connect(1);
    assert_ne!(Settings::of(old).sysctls, pair.original[0].sysctls);

    for node in &pair.nodes {
        node.install_binary(VRRPD.as_ref());
        command(node, &["upgrade"]);
    }
    pair.lab
        .wait(LIMIT, "the sysctls are restored", || Settings::of(old).sysctls == pair.original[0].sysctls);
    pair.lab.wait(LIMIT, "the table is replaced", || {
        let rules = pair.nodes[1].host().output("nft list ruleset");
        rules.contains("vips_ipv4_eth0") && rules.contains(": 02:00:00:00:00:01")
    });
    connections.iter_mut().for_each(Connection::assert_works);
    of_second.assert_works();
    pair.connect_from(old, 1).assert_works();

    drop(connections);
    pair.wait_until_restored(0);
    pair.wait_until_restored(1);
}
