//! Pairs in which a node runs the last release.

use std::path::Path;

use super::super::connections::{Connection, command};
use super::pair::{KEYWORD, Pair, VRRPD, assert_refused};
use crate::harness::downloads;
use crate::harness::lab::Lab;
use crate::harness::node::Host;
use crate::harness::protocol::Protocol;

/// The last release has another signal, so each node takes the other for one without the keyword.
#[test]
fn in_a_mixed_pair_old_connections_are_reset_in_both_directions() {
    let released = downloads::last_release();
    let pair = Pair::start_versions(Protocol::V3, [Path::new(VRRPD), &released]);
    let mut of_first = pair.connect(0);
    pair.switch_over();
    pair.nodes[1].wait_for_log("stopped forwarding");
    pair.wait_until_restored(1);
    assert_refused(&mut of_first);

    let mut of_second = pair.connect(1);
    pair.switch_back();
    pair.nodes[0].wait_for_log("stopped forwarding");
    pair.wait_until_restored(0);
    assert_refused(&mut of_second);
    pair.connect(0).assert_works();
}

#[test]
fn an_upgrade_or_a_rollback_of_the_master_ends_a_drain_and_leaves_nothing_behind() {
    let released = downloads::last_release();
    let lines = [KEYWORD, "virtual_ipaddress_excluded {\n2001:db8::100/64\n}"];
    for [before, after] in [[&released, Path::new(VRRPD)], [Path::new(VRRPD), &released]] {
        let start = |host: Host, _, text: String| host.start_copy_of(before, &text, &[]);
        let pair = Pair::start_by(Lab::new(2), Protocol::V2, &lines, start);
        let mut connections =
            [pair.connect(0), Connection::open(&pair.lab, &pair.listeners[0], "2001:db8::100")];
        pair.switch_over();
        let mut of_second = pair.connect(1);

        for node in pair.nodes.iter().rev() {
            node.install_binary(after);
            command(node, &["upgrade"]);
            pair.wait_until_restored(1);
            of_second.assert_works();
        }
        connections.iter_mut().for_each(assert_refused);

        // The last release drains until the time limit, even if no query arrives.
        if after != released {
            pair.wait_until_restored(0);
        }
    }
}
