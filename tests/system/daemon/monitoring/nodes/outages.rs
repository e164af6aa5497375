//! A verdict that affects clients is a problem and an alert like any other, and only such a verdict is critical.

use vrrpd_test_support::command;

use super::site::{LIMIT, Site};
use crate::harness::cli::run_command;
use crate::harness::node::{Node, Program};

/// Waits until `status --check` has `exit_status` and names `text`.
#[track_caller]
fn wait_for_check(site: &Site, node: &Node, exit_status: i32, text: &str) {
    let mut result = (None, String::new());
    let found = site.lab.host(1).wait(LIMIT, || {
        result = run_command(node, &["status", "--check"]);
        result.0 == Some(exit_status) && result.1.contains(text)
    });
    assert!(found.is_some(), "not {exit_status} with `{text}`: {result:?}");
}

/// Returns a second instance on `interface`, in a sync group with `web`.
fn group_member(number: usize, interface: &str) -> String {
    format!(
        "vrrp_instance wan {{\ninterface {interface}\nvirtual_router_id 52\npriority {}\n\
         virtual_ipaddress {{\n10.1.0.100/24\n}}\n}}\nvrrp_sync_group site {{\ngroup {{\nweb\nwan\n}}\n}}\n",
        160 - 10 * number
    )
}

#[test]
fn a_total_outage_is_listed_explained_and_alerted_with_and_without_nodes() {
    let site = Site::new(2);
    let first = site.start(1, &site.configuration(1, &site.alert_script(1), ""));
    let second = site.start(2, &site.unpolled_configuration(2, &site.alert_script(2), ""));
    for number in [2, 1] {
        site.set_check(number, false);
    }
    for node in [&first, &second] {
        wait_for_check(&site, node, 2, "no_master web: web is on no node");
    }
    assert!(
        run_command(&first, &["metrics"])
            .1
            .contains("vrrpd_problem{code=\"no_master\",severity=\"critical\"")
    );
    command::run(env!("CARGO_BIN_EXE_vrrpd"), &["explain", "no_master"]);
    site.wait_for_alert_calls(1, "ALERT web FAULT 150 CONFLICT BEGIN no_master 10.1.0.2\n");
    let begin = "ALERT web FAULT 140 CONFLICT BEGIN no_master\n";
    site.wait_for_alert_calls(2, begin);

    site.set_check(1, true);
    site.wait_for_alert_calls(2, &format!("{begin}{}", begin.replace("BEGIN", "END")));
}

#[test]
fn a_master_that_advertises_but_no_longer_answers_polls_is_a_warning() {
    let site = Site::new(2);
    let [_master, backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", "")));
    site.lab.wait(LIMIT, "both nodes answer", || run_command(&backup, &["nodes"]).0 == Some(0));
    site.lab.host(1).output(
        "nft add table inet block ; add chain inet block in { type filter hook input priority 0 ; } ; \
         add rule inet block in tcp dport 9165 drop",
    );
    wait_for_check(&site, &backup, 1, "master_unreachable web");
    site.lab.host(1).output("nft delete table inet block");
    wait_for_check(&site, &backup, 0, "OK");
}

#[test]
fn a_new_group_member_is_a_warning_until_its_vip_has_been_held() {
    let site = Site::new(2);
    let [master, backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", "")));
    let reload = |node: &Node, configuration: String| {
        node.write_configuration(&configuration);
        let (status, output) = run_command(node, &["reload"]);
        assert_eq!(status, Some(0), "{output}");
    };
    reload(&backup, site.configuration(2, "", "") + &group_member(2, "eth1"));
    wait_for_check(&site, &backup, 1, "no_master wan: wan is on no node yet");
    reload(&master, site.configuration(1, "", "") + &group_member(1, "eth1"));
    site.lab.wait(LIMIT, "lb1 holds the new VIP", || {
        run_command(&backup, &["status"]).1.contains("wan is held by lb1")
    });
    wait_for_check(&site, &backup, 0, "OK");
    reload(&master, site.configuration(1, "", ""));
    wait_for_check(&site, &backup, 2, "no_master wan");
}

#[test]
fn a_group_backup_with_a_silent_link_does_not_claim_that_there_is_no_master() {
    let site = Site::new(2);
    let start = |number| {
        site.start(number, &(site.unpolled_configuration(number, "", "") + &group_member(number, "eth1")))
    };
    let [_master, backup] = [1, 2].map(start);
    site.lab.bridge.ip("link set back2 nomaster");
    wait_for_check(
        &site,
        &backup,
        1,
        "10.0.0.1 is MASTER of its sync group, but lb2 does not hear it on eth1",
    );
    site.lab.bridge.ip("link set back2 master br1");
    wait_for_check(&site, &backup, 0, "OK");
}

#[test]
fn an_instance_whose_only_vip_is_invalid_is_critical() {
    let site = Site::new(1);
    let configuration = "vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\n\
                         virtual_ipaddress {\n10.0.0.100/24 label eth0:web-frontend\n}\n}\n";
    let node = site.lab.host(1).start(Program::Subject, configuration);
    wait_for_check(&site, &node, 2, "vip_missing web");
    wait_for_check(&site, &node, 2, "no_master web");
}
