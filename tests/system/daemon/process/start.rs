//! Exit statuses of a daemon that cannot start, and of the configuration test `-t`.

use std::time::{Duration, Instant};

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Program::Subject;
use crate::harness::protocol::{HIGH, Protocol};

#[test]
fn a_missing_interface_exits_with_status_2() {
    let lab = Lab::new(1);
    let configuration = Protocol::V2.configuration(1, HIGH, &[]).replace("eth0", "eth7");
    let (status, log) = lab.host(1).run(Subject, &configuration, &[]);
    assert_eq!(status, Some(2), "{log}");
    assert!(log.contains("eth7"), "the log names the interface: {log}");
}

#[test]
fn a_missing_configuration_exits_with_status_6() {
    let lab = Lab::new(1);
    let (status, log) = lab.host(1).run(Subject, "", &["-f", "/nonexistent/daemon.conf"]);
    assert_eq!(status, Some(6), "{log}");
}

#[test]
fn an_unknown_option_exits_with_status_1() {
    let lab = Lab::new(1);
    let (status, log) = lab.host(1).run(Subject, "", &["--no-such-option"]);
    assert_eq!(status, Some(1), "{log}");
}

#[test]
fn the_configuration_test_exits_with_the_status_of_keepalived() {
    let good = Protocol::V2.configuration(1, HIGH, &[]);
    let cases = [
        ("a good file", good.clone(), 0),
        ("an unknown keyword", good.replace("priority 200", "prority 200"), 5),
        ("a value out of range", good.replace("priority 200", "priority 300"), 5),
        ("a word that is missing", good.replace("virtual_router_id 51", "virtual_router_id"), 2),
        ("a brace that is missing", good.trim_end().trim_end_matches('}').to_owned(), 5),
        ("an interface that does not exist", good.replace("eth0", "eth7"), 5),
        ("an include that does not exist", format!("{good}\ninclude /nonexistent/other.conf\n"), 0),
    ];
    let lab = Lab::new(1);
    for (what, configuration, expected) in cases {
        let (status, log) = lab.host(1).run(Subject, &configuration, &["-t"]);
        assert_eq!(status, Some(expected), "{what}:\n{log}");
    }
}

#[test]
fn the_configuration_test_of_a_missing_file_exits_with_status_4() {
    fails_in_keepalived("the_configuration_test_of_a_missing_file_exits_with_status_4", || {
        let lab = Lab::new(1);
        let (status, log) = lab.host(1).run(Subject, "", &["-t", "-f", "/nonexistent/daemon.conf"]);
        assert_eq!(status, Some(4), "{log}");
    });
}

#[test]
fn a_forking_daemon_reports_startup_errors_to_its_caller() {
    fails_in_keepalived("a_forking_daemon_reports_startup_errors_to_its_caller", || {
        let lab = Lab::new(1);
        let configuration = Protocol::V2.configuration(1, HIGH, &[]).replace("virtual_router_id 51", "");
        let (status, log) = lab.host(1).run_as_daemon(Subject, &configuration);
        assert_eq!(status, Some(2), "{log}");
        assert!(log.contains("vrrpd: ") && log.contains("virtual_router_id"), "{log}");
    });
}

#[test]
fn a_test_with_a_named_facility_passes() {
    fails_in_keepalived("a_test_with_a_named_facility_passes", || {
        let lab = Lab::new(1);
        let configuration = Protocol::V2.configuration(1, HIGH, &[]);
        let (status, log) = lab.host(1).run(Subject, &configuration, &["-S", "local3", "-t"]);
        assert_eq!(status, Some(0), "{log}");
    });
}

/// Tests that run alone, because they measure how long a stop takes.
mod exclusive {
    use super::*;

    #[test]
    fn a_daemon_without_notify_scripts_stops_within_half_a_second() {
        fails_in_keepalived("a_daemon_without_notify_scripts_stops_within_half_a_second", || {
            let lab = Lab::new(1);
            let node = lab.host(1).start(Subject, &Protocol::V3.configuration(1, HIGH, &[]));
            lab.wait(Duration::from_secs(5), "the process runs", || {
                node.count_log("Entering BACKUP STATE") == 1
            });
            let reported = Instant::now();
            node.stop(Duration::from_secs(8));
            assert!(reported.elapsed() < Duration::from_millis(500), "{:?}", reported.elapsed());
        });
    }
}
