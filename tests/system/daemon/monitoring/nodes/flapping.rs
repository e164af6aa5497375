//! A VIP that keeps moving is a warning on both nodes, unless commands or restarts move it.

use super::client_probes::wait_for_status;
use super::site::{LIMIT, Site, VIP};
use crate::harness::cli::run_command;
use crate::harness::node::Node;

fn start(site: &Site) -> [Node; 2] {
    let nodes = [1, 2].map(|number| {
        let configuration = site.configuration(number, "", "").replace("advert_int 1", "advert_int 0.3");
        site.start(number, &configuration)
    });
    wait_for_status(site, &nodes[0], "with lb2 as standby");
    nodes
}

fn wait_for_holder(site: &Site, holder: &Node, other: &Node) {
    site.lab.wait(LIMIT, "the VIP has moved", || holder.has_address(VIP) && !other.has_address(VIP));
}

#[test]
fn the_third_failure_of_a_check_is_flapping() {
    let site = Site::new(2);
    let [first, second] = start(&site);
    for _ in 0..3 {
        assert!(!run_command(&first, &["status", "--check"]).1.contains("flapping"));
        site.set_check(1, false);
        wait_for_holder(&site, &second, &first);
        site.set_check(1, true);
        wait_for_holder(&site, &first, &second);
    }

    let summary = "web is flapping: this node became MASTER 3 times in 15 minutes. Reasons:";
    wait_for_status(&site, &first, &format!("{summary} check haproxy failed"));
    wait_for_status(&site, &second, &format!("{summary} the previous MASTER released the VIP"));
    assert_eq!(run_command(&first, &["status", "--check"]).0, Some(1));
}

#[test]
fn maintenance_and_restarts_are_not_flapping() {
    let site = Site::new(2);
    let [first, second] = start(&site);
    let run = |arguments: &[&str]| {
        let (status, output) = run_command(&first, arguments);
        assert_eq!(status, Some(0), "{output}");
    };
    for _ in 0..3 {
        assert!(first.stop(LIMIT).success());
        wait_for_holder(&site, &second, &first);
        first.restart();
        wait_for_holder(&site, &first, &second);
    }
    for _ in 0..3 {
        site.lab.wait(LIMIT, "node 2 is a standby", || run_command(&first, &["nodes"]).0 == Some(0));
        run(&["maintenance", "on", "web"]);
        run(&["maintenance", "off", "web"]);
        wait_for_holder(&site, &first, &second);
    }

    for node in [&first, &second] {
        run_command(node, &["nodes"]);
        wait_for_status(&site, node, "OK, no problems");
    }
}
