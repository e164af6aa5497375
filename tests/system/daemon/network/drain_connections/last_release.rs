//! Pairs in which a node runs the last release.

use std::path::Path;

use super::super::connections::{Connection, command};
use super::pair::{KEYWORD, Pair, VRRPD};
use crate::harness::downloads;
use crate::harness::lab::Lab;
use crate::harness::node::Host;
use crate::harness::protocol::Protocol;

#[test]
fn in_a_mixed_pair_connections_are_drained_in_both_directions() {
    let released = downloads::last_release();
    let pair = Pair::start_versions(Protocol::V3, [Path::new(VRRPD), &released]);
    let mut of_first = pair.connect(0);
    pair.switch_over();
    pair.wait_for_status(1, "forwarding the TCP connections");
    of_first.assert_works();
    drop(of_first);
    pair.wait_until_restored(0);
    pair.wait_until_restored(1);

    let mut of_second = pair.connect(1);
    pair.switch_back();
    pair.wait_for_status(0, "forwarding the TCP connections");
    of_second.assert_works();
    drop(of_second);
    pair.wait_until_restored(1);
    pair.wait_until_restored(0);
}

#[test]
fn a_drain_continues_through_an_upgrade_or_a_rollback_and_leaves_nothing_behind() {
    let released = downloads::last_release();
    let lines = [KEYWORD, "virtual_ipaddress_excluded {\n2001:db8::100/64\n}"];
    for [before, after] in [[&released, Path::new(VRRPD)], [Path::new(VRRPD), &released]] {
        let start = |host: Host, _, text: String| host.start_copy_of(before, &text, &[]);
        let pair = Pair::start_by(Lab::new(2), Protocol::V2, &lines, start);
        let mut of_first =
            [pair.connect(0), Connection::open(&pair.lab, &pair.listeners[0], "2001:db8::100")];
        pair.switch_over();
        let mut of_second = pair.connect(1);

        for node in pair.nodes.iter().rev() {
            node.install_binary(after);
            command(node, &["upgrade"]);
            of_first.iter_mut().for_each(Connection::assert_works);
            of_second.assert_works();
        }

        drop(of_first);
        pair.wait_until_restored(0);
        pair.wait_until_restored(1);
    }
}
