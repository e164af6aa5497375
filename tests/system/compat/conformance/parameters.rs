//! Part 3 of the VRRP conformance tests: configurable timers and modes.

use std::time::Duration;

use crate::harness::bench::{Bench, HIGHEST, START};
use crate::harness::lateness::{assert_on_time, fail_as_late};
use crate::harness::pair::SLACK;
use crate::harness::protocol::{LOW, Protocol};

pub(super) fn advertisement_interval(protocol: Protocol) {
    for seconds in [1, 2] {
        let bench = Bench::new(protocol);
        let release = bench.advert(0).every(seconds);
        let _node = bench.start_master_after(&release, LOW, &[&format!("advert_int {seconds}")]);
        bench.lab.wait(START, "four adverts", || bench.adverts().len() >= 4);
        let due = Duration::from_secs(seconds.into());
        // A late advert shortens the gap to the next one.
        let tolerance = SLACK / 4;
        let mut previous_delay = Duration::ZERO;
        for two in bench.adverts().windows(2) {
            let (first, next) = (two[0].at, two[1].at);
            let gap = next - first;
            if gap + tolerance < due && gap + tolerance + previous_delay >= due {
                fail_as_late(
                    format!("an advert came {previous_delay:?} late"),
                    first - previous_delay..first,
                );
            }
            assert_on_time(first - tolerance..next, due, "the next advert");
            previous_delay = gap.saturating_sub(due);
        }
    }
}

pub(super) fn skew_time(protocol: Protocol) {
    // The expected times are far enough apart for a busy machine: 1,992 ms or 16 ms for VRRPv3, 996 ms or 8
    // ms for VRRPv2.
    for priority in [1, 254] {
        let bench = Bench::new(protocol);
        let _node = bench.start_backup_of(&bench.advert(255).every(2), priority, &["advert_int 2"]);
        bench.send(&bench.advert(0).every(2));
        let unit = if protocol.version() == 2 { 1000 } else { 2000 };
        let skew = Duration::from_millis(unit * (256 - u64::from(priority)) / 256);
        bench.assert_advertises(bench.last_sent(), skew, "the first advert after a release");
    }
}

pub(super) fn master_down_interval(protocol: Protocol) {
    let bench = Bench::new(protocol);
    let mut master = bench.advert(HIGHEST);
    let mut due = protocol.master_down(LOW);
    if protocol.version() == 3 {
        // A VRRPv3 backup uses the master's interval, not its own.
        master = master.every(1);
        due = Duration::from_millis(3000 + 1000 * (256 - u64::from(LOW)) / 256);
    }
    let _node = bench.start_backup_of(&master, LOW, &[]);
    bench.assert_advertises(bench.last_sent(), due, "the first advert after the last of the master");
}

pub(super) fn preempt_mode(protocol: Protocol) {
    let low = LOW - 1;
    let bench = Bench::new(protocol);
    let node = bench.start(LOW, &["nopreempt"]);
    bench.lab.wait(START, "the node is BACKUP", || node.count_log("Entering BACKUP STATE") > 0);
    let enough = 6;
    bench.advertise(&bench.advert(low), enough);
    node.kill();

    let bench = Bench::new(protocol);
    let node = bench.start_backup(LOW, &[]);
    let last_respected = bench.last_sent();
    for _ in 0..enough {
        bench.send(&bench.advert(low));
        bench.lab.notifier.wait(protocol.interval(), || !bench.adverts().is_empty());
    }
    bench.assert_advertises(
        last_respected,
        protocol.master_down(LOW),
        "the first advert despite a lower-priority router",
    );
    bench.lab.wait(START, "the node holds the VIP", || node.has_address(protocol.vip()));
}
