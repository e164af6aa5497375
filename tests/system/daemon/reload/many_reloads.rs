//! Tests that hundreds of reloads neither disturb the peer nor leak resources.

use std::fs;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use nix::unistd::Pid;

use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::{Pair, SubjectIs};
use crate::harness::protocol::{HIGH, LOW, Protocol};

const LIMIT: Duration = Duration::from_secs(10);
/// Number of reloads in the leak test, unless the environment variable `RELOADS` overrides it.
const RELOADS: usize = 150;
/// Number of warm-up reloads before the leak test takes its baseline.
const FIRST: usize = 50;

/// Returns a configuration with every kind of kernel object: VMAC, firewall rules, addresses, routes and
/// rules.
fn full_configuration() -> String {
    let lines = [
        "use_vmac",
        "no_accept",
        "track_script {\n        check\n    }",
        "virtual_routes {\n        10.9.0.0/16 via 10.0.0.7 dev eth0\n    }",
        "virtual_rules {\n        from 10.9.0.0/16 table 77 preference 700\n    }",
        "notify /bin/true",
    ];
    let before = "vrrp_script check {\n    script /bin/true\n    interval 1\n}\nstatic_ipaddress {\n    10.3.0.1/24 dev \
                  eth0\n}\nstatic_routes {\n    10.4.0.0/16 via 10.0.0.8 dev eth0\n}\n";
    format!("{before}{}", Protocol::V3.configuration(1, HIGH, &lines))
}

fn reload(lab: &Lab, node: &Node, number: usize) {
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "a reload", || node.count_log("Reload complete") == number);
}

#[test]
fn a_reload_of_an_unchanged_file_changes_nothing_in_the_kernel() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &full_configuration());
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    let rule = || node.host().ip_output("rule").contains("10.9.0.0/16");
    lab.wait(LIMIT, "the rule, which is added last", rule);
    // Let the remaining netlink notifications of the startup arrive.
    lab.assert_holds(Duration::from_millis(500), "the node holds the VIP", || {
        node.has_address("10.0.0.100/24")
    });
    let (reported, settings) = (node.host().count_events(""), node.host().settings());
    (1..=3).for_each(|number| reload(&lab, &node, number));
    lab.assert_holds(Duration::from_millis(500), "the node holds the VIP", || {
        node.has_address("10.0.0.100/24")
    });
    assert_eq!(node.host().count_events(""), reported);
    assert_eq!(node.host().settings(), settings);
}

#[test]
fn reloads_leak_neither_descriptors_nor_memory() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &full_configuration());
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    let both = [node.supervisor(), node.worker().unwrap()];
    let all = std::env::var("RELOADS").map_or(RELOADS, |text| text.parse().unwrap());
    (1..=FIRST).for_each(|number| reload(&lab, &node, number));
    let before = both.map(resource_usage);
    (FIRST + 1..=all).for_each(|number| reload(&lab, &node, number));
    let after = both.map(resource_usage);
    eprintln!("after {FIRST} and {all} reloads, descriptors and KiB of memory: {before:?}, {after:?}");
    for ((descriptors, memory), (descriptors_then, memory_then)) in before.into_iter().zip(after) {
        // A track script or notify script may be running during one of the two measurements.
        assert!(descriptors_then <= descriptors + 3, "{before:?} {after:?}");
        assert!(memory_then <= memory + 1024, "{before:?} {after:?}");
    }
}

/// Returns the number of open descriptors and the anonymous resident memory in KiB.
fn resource_usage(pid: Pid) -> (usize, u64) {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let anonymous = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    let kilobytes = anonymous.trim().trim_end_matches(" kB").parse().unwrap();
    (fs::read_dir(format!("/proc/{pid}/fd")).unwrap().count(), kilobytes)
}

#[test]
fn a_storm_of_reloads_at_1_s_is_not_noticed_and_the_last_one_applies() {
    a_storm_of_reloads(Protocol::V2, Protocol::V2.interval());
}

/// Sends 100 SIGHUPs per second. During the second half, the configuration changes before each one.
fn a_storm_of_reloads(protocol: Protocol, interval: Duration) {
    let text = |node, priority, last| {
        let text = protocol.configuration(node, priority, &[]);
        let text = text.replace(
            &format!("advert_int {}", protocol.interval().as_secs_f64()),
            &format!("advert_int {}", interval.as_secs_f64()),
        );
        text.replace("10.0.0.100/24", &format!("10.0.0.100/24\n        10.0.0.{last}/24"))
    };
    let programs = SubjectIs::Master.programs_at_least_2_4();
    let pair = Pair::settled_between(protocol, programs, [text(1, HIGH, 101), text(2, LOW, 101)]);
    let Pair { master, backup, lab, .. } = &pair;
    let processes = || [master.supervisor(), master.worker().unwrap()];
    let traces = || {
        (
            processes(),
            processes().map(|pid| resource_usage(pid).0),
            master.host().namespace().processes().len(),
        )
    };
    let before = traces();
    let started_at = Instant::now();
    let mut sent = 0;
    let holds_vip_alone =
        || master.has_address(protocol.vip()) && !backup.logged_since(started_at, "Entering MASTER");
    lab.assert_holds(Duration::from_secs(5), "node 1 holds the VIP", || {
        while sent < started_at.elapsed().as_millis() / 10 {
            if sent > 250 {
                master.write_configuration(&text(1, HIGH, 102 + sent % 50));
            }
            master.signal(Signal::SIGHUP);
            sent += 1;
        }
        holds_vip_alone()
    });
    assert!(sent >= 400, "{sent}");
    master.write_configuration(&text(1, HIGH, 200));
    master.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "the last configuration takes effect", || master.has_address("10.0.0.200/24"));
    let reloads = master.count_log("Reloading");
    lab.assert_holds(Duration::from_secs(2), "the reloads have ended", || {
        holds_vip_alone() && master.count_log("Reloading") <= reloads + 1
    });
    assert_eq!(traces(), before);
    assert_eq!(master.host().count_removals(protocol.vip()), 0);
    let gap = pair.validated_frames().longest_gap(1);
    eprintln!("{sent} signals, {reloads} reloads, longest silence {gap:?} at {interval:?}");
    assert!(gap < interval * 2, "{gap:?}");
    assert!(master.stop(LIMIT).success());
    assert!(!master.has_address(protocol.vip()));
}

#[test]
fn a_reload_during_startup_terminates_no_process() {
    let lab = Lab::new(1);
    for _ in 0..5 {
        let node = lab.host(1).start(Program::Subject, &Protocol::V2.configuration(1, 255, &[]));
        // An earlier signal could arrive before the daemon has installed its handlers.
        lab.wait(LIMIT, "the first log line", || node.count_log("Starting") > 0);
        let mut hangups = 0;
        lab.wait(LIMIT, "the node holds the VIP", || {
            if hangups < 100 {
                node.signal(Signal::SIGHUP);
                hangups += 1;
            }
            node.has_address("10.0.0.100/24")
        });
        assert!(node.exit_status().is_none());
        assert!(node.stop(LIMIT).success());
    }
}

/// Tests that run alone, because they measure a reload or allow an advert to be only 100 ms late.
mod exclusive {
    use super::*;

    #[test]
    fn a_storm_of_reloads_at_100_ms_is_not_noticed_and_the_last_one_applies() {
        a_storm_of_reloads(Protocol::V3, Duration::from_millis(100));
    }

    #[test]
    fn a_reload_is_fast_even_with_a_long_advert_interval() {
        let v2 = Protocol::V2.configuration(1, 255, &[]).replace("advert_int 1", "advert_int 100");
        let v3 = Protocol::V3.configuration(1, 255, &["advert_int 40"]);
        for protocol in [v2, v3] {
            let lab = Lab::new(1);
            let node = lab.host(1).start(Program::Subject, &protocol);
            lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
            let started_at = Instant::now();
            // The first reload waits briefly, because the file was modified just now.
            reload(&lab, &node, 1);
            for number in 2..=5 {
                let requested_at = Instant::now();
                reload(&lab, &node, number);
                assert!(requested_at.elapsed() < Duration::from_millis(500), "{:?}", requested_at.elapsed());
            }
            assert!(started_at.elapsed() < Duration::from_secs(5), "{:?}", started_at.elapsed());
        }
    }
}
