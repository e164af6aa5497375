//! Tests that a lasting conflict with another router raises one alert when it begins and one when it ends.

use std::fs;
use std::time::Duration;

use crate::daemon::notify::fifos::{Reader, configuration, public_directory};
use crate::harness::cli::run_command;
use crate::harness::frames::losing_advert;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::script::executable;
use crate::harness::wire::Wire;

const LIMIT: Duration = Duration::from_secs(10);
/// How long to wait for vrrpd to report that a conflict has ended, which takes five seconds without its packets.
const END: Duration = Duration::from_secs(20);

#[test]
fn a_lasting_conflict_raises_one_alert_at_its_beginning_and_one_at_its_end() {
    fails_in_keepalived("a_lasting_conflict_raises_one_alert_at_its_beginning_and_one_at_its_end", || {
        let directory = public_directory();
        let (fifo, reported) = (directory.path().join("fifo"), directory.path().join("told"));
        let script = executable(directory.path(), "alert", &format!("echo \"$*\" >>{}", reported.display()));
        let global =
            [format!("notify_fifo {}", fifo.display()), format!("@vrrpd notify_alert {}", script.display())];
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration(&global, &[]));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        let mut reader = Reader::open(&fifo);
        let mut lines = |event: &str| {
            let line = format!("ALERT \"VI_1\" MASTER 200 CONFLICT {event} second_master 10.0.0.77");
            reader.lines().iter().filter(|output| **output == line).count()
        };
        let wire = Wire::new(&lab.bridge, "br0");
        wire.send(&losing_advert(1));
        assert_eq!(lines("BEGIN"), 0, "one advert crosses ours");
        lab.wait(LIMIT, "the first effect is visible", || {
            wire.send(&losing_advert(1));
            lines("BEGIN") == 1
        });
        let (status, output) = run_command(&node, &["status", "--check"]);
        assert_eq!(status, Some(2), "{output}");
        assert!(output.contains("Split brain: 10.0.0.77 is also MASTER"), "{output}");
        assert!(
            run_command(&node, &["metrics"])
                .1
                .contains("vrrpd_instance_conflict{name=\"VI_1\",kind=\"second_master\"} 1")
        );
        lab.wait(END, "the conflict has ended", || lines("END") == 1);
        assert_eq!((lines("BEGIN"), run_command(&node, &["status", "--check"]).0), (1, Some(0)));
        let text = ["BEGIN", "END"]
            .map(|event| format!("ALERT VI_1 MASTER 200 CONFLICT {event} second_master 10.0.0.77\n"));
        lab.wait(LIMIT, "the script has received both alerts", || {
            fs::read_to_string(&reported).unwrap_or_default() == text.concat()
        });
    });
}

/// keepalived 2.2 postpones its own advert for each one that it rejects. Scheduling decides whether it still sends any,
/// and thus whether its adverts or its ARP replies reveal it. Later versions accept a longer list of VIPs, and yield.
#[test]
fn a_keepalived_that_stays_master_after_a_takeover_with_more_vips_is_reported() {
    let configuration = |priority, vips| {
        format!(
            "vrrp_instance VI_1 {{\ninterface eth0\nvirtual_router_id 51\npriority {priority}\n\
             garp_master_delay 0\nvirtual_ipaddress {{\n{vips}\n}}\n}}\n"
        )
    };
    let lab = Lab::new(2);
    let peer = lab.host(2).start(Program::Peer, &configuration(100, "10.0.0.100/24"));
    lab.wait(LIMIT, "the peer holds the VIP", || peer.has_address("10.0.0.100/24"));
    let node = lab.host(1).start(Program::Vrrpd, &configuration(150, "10.0.0.99/24\n10.0.0.100/24"));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    lab.wait(LIMIT, "the peer yields or is reported", || {
        let log = node.log();
        !peer.has_address("10.0.0.100/24")
            || log.contains("also has VIP 10.0.0.100")
            || log.contains("Split brain: 10.0.0.2 stays MASTER")
    });
}
