//! Tests a daemon with a thousand track scripts that are all due at the same time.

use std::fmt::Write as _;
use std::time::Duration;

use crate::harness::capture::Capture;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, Protocol};

/// Time limit for becoming MASTER, which requires a first result from every script.
const LIMIT: Duration = Duration::from_secs(60);

/// Tests that run alone, because their scripts occupy all CPUs.
mod exclusive {
    use super::*;

    #[test]
    fn hundreds_of_checks_that_are_due_together_delay_no_advert() {
        const CHECKS: usize = 1_000;
        let (mut checks, mut tracked) = (String::new(), String::from("track_script {\n"));
        for number in 0..CHECKS {
            let _infallible =
                write!(checks, "vrrp_script c{number} {{\n script /usr/bin/true\n interval 3\n}}\n");
            let _infallible = writeln!(tracked, "c{number}");
        }
        tracked.push('}');
        let text = Protocol::V3.configuration(1, HIGH, &[&tracked]);
        let lab = Lab::new(1);
        let capture = Capture::start(&lab);
        let node = lab
            .host(1)
            .start(Program::Subject, &text.replacen("vrrp_instance", &(checks + "vrrp_instance"), 1));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        // Long enough for every script to run again.
        lab.assert_holds(Duration::from_secs(4), "the node keeps the VIP", || {
            node.has_address("10.0.0.100/24")
        });
        assert_eq!(node.count_log("timed out"), 0);
        let gap = capture.frames().longest_gap(1);
        assert!(gap < Protocol::V3.interval() * 3 / 2, "silent for {gap:?}");
    }
}
