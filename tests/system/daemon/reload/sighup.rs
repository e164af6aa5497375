//! SIGHUP: unchanged instances continue undisturbed, and an invalid configuration changes nothing.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::pair::{Pair, SubjectIs, wait_for_vip};
use crate::harness::protocol::{HIGH, Protocol};

/// How long a test watches the nodes for the effects of a reload, including the adverts that follow it.
const SPAN: Duration = Duration::from_millis(1500);

#[test]
fn a_brace_error_of_the_running_configuration_prevents_no_reload() {
    let good = Protocol::V3.configuration(1, HIGH, &[]);
    for text in [format!("{}\n", good.trim_end().strip_suffix('}').unwrap()), format!("{good}}}\n")] {
        let lab = Lab::new(1);
        let node = lab.host(1).start_copy(&text, &[]);
        wait_for_vip(&lab, &node, Protocol::V3);
        node.write_configuration(&text.replace("10.0.0.100/24", "10.0.0.100/24\n10.0.0.102/24"));
        node.signal(Signal::SIGHUP);
        lab.wait(SPAN, "the added VIP", || node.has_address("10.0.0.102/24"));
        for command in ["reload", "upgrade"] {
            let (status, output) = run_command(&node, &[command]);
            assert_eq!(status, Some(0), "{command}: {output}");
        }
    }
}

#[test]
fn a_backup_that_reloads_an_unchanged_file_stays_backup() {
    let pair = Pair::settled(Protocol::V3, SubjectIs::Backup);
    for _ in 0..3 {
        reload_quietly(&pair, &pair.backup);
    }
    assert_eq!(pair.validated_frames().of(2).count(), 0);
}

#[test]
fn a_file_that_names_no_virtual_router_id_changes_nothing() {
    fails_in_keepalived("a_file_that_names_no_virtual_router_id_changes_nothing", || {
        let pair = Pair::settled(Protocol::V3, SubjectIs::Master);
        let good = Protocol::V3.configuration(1, HIGH, &[]);
        pair.master.write_configuration(&good.replace("virtual_router_id 51", "virtual_router_id"));
        reload_quietly(&pair, &pair.master);
        assert_eq!(pair.validated_frames().of(2).count(), 0);
    });
}

#[test]
fn a_deleted_interface_blocks_neither_reload_nor_upgrade_and_is_used_when_it_returns() {
    const LIMIT: Duration = Duration::from_secs(20);
    fails_in_keepalived(
        "a_deleted_interface_blocks_neither_reload_nor_upgrade_and_is_used_when_it_returns",
        || {
            let lab = Lab::new(1);
            let host = lab.host(1);
            let create = |name: &str| {
                host.ip(&format!("link add {name} up type veth peer name {name}p"));
                host.ip(&format!("link set {name}p up"));
            };
            let configuration = |excluded: &str| {
                let first =
                    Protocol::V3.configuration(1, HIGH, &["virtual_ipaddress_excluded {", excluded, "}"]);
                format!(
                    "{first}static_ipaddress {{\n192.0.2.1/24 dev port0\n}}\n\
                 vrrp_instance VI_2 {{\ninterface port0\nvirtual_router_id 52\npriority 255\n\
                 virtual_ipaddress {{\n192.0.2.100/32\n}}\n}}\n"
                )
            };
            create("port0");
            let node = host.start_copy(&configuration("10.0.0.101/32"), &[]);
            lab.wait(LIMIT, "both instances are MASTER", || {
                node.has_address("10.0.0.101/32") && node.has_address("192.0.2.100/32")
            });
            let reload = |excluded: &str| {
                node.write_configuration(&configuration(excluded));
                run_command(&node, &["reload"])
            };
            // No running configuration has named port1 by the time it is deleted.
            create("port1");
            host.ip("link del port1");
            host.ip("link del port0");
            lab.wait(LIMIT, "both deletions are seen", || node.count_log("Interface port0 deleted") == 1);

            let (status, output) = reload("10.0.0.102/32\n198.51.100.1/32 dev port1 no_track");
            assert_eq!(status, Some(0), "{output}");
            assert!(node.has_address("10.0.0.102/32"));
            let (status, output) = run_command(&node, &["upgrade"]);
            assert_eq!(status, Some(0), "{output}");
            let (status, output) = reload("10.0.0.103/32 dev typo0 no_track");
            assert!(status == Some(1) && output.contains("`typo0` does not exist"), "{output}");
            let (status, output) = reload("10.0.0.103/32\n198.51.100.1/32 dev port1 no_track");
            assert_eq!(status, Some(0), "{output}");

            create("port0");
            create("port1");
            let addresses = ["10.0.0.103/32", "192.0.2.1/24", "192.0.2.100/32", "198.51.100.1/32"];
            lab.wait(LIMIT, "the interfaces are used again", || {
                addresses.iter().all(|address| node.has_address(address))
            });
            assert_eq!(host.count_removals("10.0.0.100/24"), 0);
        },
    );
}

/// Reloads `node`, and asserts that no state changes and that the VIP is never removed from node 1.
fn reload_quietly(pair: &Pair, node: &Node) {
    let requested_at = Instant::now();
    node.signal(Signal::SIGHUP);
    let undisturbed = || {
        pair.master.has_address(pair.protocol.vip())
            && pair.master.exit_status().is_none()
            && !pair.master.logged_since(requested_at, "Entering")
            && !pair.backup.logged_since(requested_at, "Entering MASTER")
    };
    pair.lab.assert_holds(SPAN, "node 1 holds the VIP and no node changes state", undisturbed);
    assert_eq!(pair.master.host().count_removals(pair.protocol.vip()), 0);
}

/// Tests that run alone, because they allow an advert to be only 150 ms late.
mod exclusive {
    use super::*;

    #[test]
    fn a_master_that_reloads_an_unchanged_file_misses_no_advert() {
        let pair = Pair::settled(Protocol::V3, SubjectIs::Master);
        for _ in 0..3 {
            reload_quietly(&pair, &pair.master);
        }
        let frames = pair.validated_frames();
        assert_eq!(frames.of(2).count(), 0, "{frames:#?}");
        assert!(frames.longest_gap(1) < Protocol::V3.interval() * 3 / 2, "an advert is missing: {frames:#?}");
        assert!(frames.of(1).all(|advert| advert.priority == HIGH), "{frames:#?}");
    }

    #[test]
    fn a_file_with_a_missing_brace_changes_nothing_and_the_next_good_one_applies() {
        fails_in_keepalived(
            "a_file_with_a_missing_brace_changes_nothing_and_the_next_good_one_applies",
            || {
                let pair = Pair::settled(Protocol::V3, SubjectIs::Master);
                let good = Protocol::V3.configuration(1, HIGH, &[]);
                let broken =
                    good.trim_end().strip_suffix('}').unwrap().replace("10.0.0.100/24", "10.0.0.101/24");
                pair.master.write_configuration(&broken);
                reload_quietly(&pair, &pair.master);
                assert!(!pair.master.has_address("10.0.0.101/24"), "a part of the broken file was applied");

                pair.master.write_configuration(
                    &good.replace("10.0.0.100/24", "10.0.0.100/24\n        10.0.0.102/24"),
                );
                pair.master.signal(Signal::SIGHUP);
                let both =
                    || pair.master.has_address("10.0.0.100/24") && pair.master.has_address("10.0.0.102/24");
                pair.lab.wait(SPAN, "the address that the good file adds", both);
                let frames = pair.validated_frames();
                assert_eq!(frames.of(2).count(), 0, "{frames:#?}");
                assert!(
                    frames.longest_gap(1) < Protocol::V3.interval() * 3 / 2,
                    "an advert is missing: {frames:#?}"
                );
            },
        );
    }

    #[test]
    fn an_emptied_file_changes_nothing() {
        fails_in_keepalived("an_emptied_file_changes_nothing", || {
            let pair = Pair::settled(Protocol::V3, SubjectIs::Master);
            pair.master.write_configuration("");
            reload_quietly(&pair, &pair.master);
            let frames = pair.validated_frames();
            assert_eq!(frames.of(2).count(), 0, "{frames:#?}");
            assert!(
                frames.longest_gap(1) < Protocol::V3.interval() * 3 / 2,
                "an advert is missing: {frames:#?}"
            );
        });
    }
}
