//! Tests that a reload changes only the IPVS entries that differ, so remaining real servers keep their connections.

use super::harness::Harness;
use super::start::pool;

/// Returns a balancer that has run for five seconds, with its recorded actions and log cleared.
fn running(text: &str) -> Harness {
    let mut harness = Harness::new(text);
    harness.run(5);
    harness.actions();
    harness.log();
    harness
}

#[test]
fn an_unchanged_configuration_changes_nothing() {
    let text = pool("sorry_server 10.9.0.1 80", "", "inhibit_on_failure");
    let mut harness = running(&text);
    harness.fails("10.1.0.2:80");
    harness.run(10);
    harness.actions();
    harness.log();
    harness.reload(&text);
    harness.expect(&[]);
    harness.expect_log(&[]);
    let probes = harness.started_probes.len();
    harness.run(10);
    assert_eq!(harness.started_probes.len(), probes + 2, "checks keep their schedule");
    harness.expect(&[]);
}

#[test]
fn each_edit_causes_only_its_own_actions() {
    let before = pool("smtp_alert no", "", "");
    let cases: [(String, &[&str]); 7] = [
        (pool("smtp_alert no", "weight 5", ""), &["set 10.0.0.1:tcp:80 > 10.1.0.1:80 5"]),
        (pool("smtp_alert no", "uthreshold 9", ""), &["set 10.0.0.1:tcp:80 > 10.1.0.1:80 1"]),
        (before.replace("lb_algo rr", "lb_algo wlc"), &["set 10.0.0.1:tcp:80 wlc"]),
        (before.replace("delay_loop 10", "delay_loop 20"), &[]),
        (
            before.replace("real_server 10.1.0.2 80", "real_server 10.1.0.3 80"),
            &[
                "remove 10.0.0.1:tcp:80 > 10.1.0.2:80",
                "add 10.0.0.1:tcp:80 > 10.1.0.3:80 1",
                "RS [10.1.0.2]:tcp:80 [10.0.0.1]:tcp:80 DOWN",
            ],
        ),
        (
            before.replace("virtual_server 10.0.0.1 80", "virtual_server 10.0.0.1 81"),
            &[
                "remove 10.0.0.1:tcp:80 > 10.1.0.1:80",
                "remove 10.0.0.1:tcp:80 > 10.1.0.2:80",
                "remove 10.0.0.1:tcp:80",
                "add 10.0.0.1:tcp:81",
                "add 10.0.0.1:tcp:81 > 10.1.0.1:80 1",
                "add 10.0.0.1:tcp:81 > 10.1.0.2:80 1",
                "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 DOWN",
                "RS [10.1.0.2]:tcp:80 [10.0.0.1]:tcp:80 DOWN",
                "VS [10.0.0.1]:tcp:80 DOWN",
                "VS [10.0.0.1]:tcp:81 UP",
            ],
        ),
        (
            // A group with the same address leaves the table unchanged.
            before.replace("virtual_server 10.0.0.1 80", "virtual_server group G")
                + "virtual_server_group G {\n 10.0.0.1 80\n}\n",
            &[
                "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 DOWN",
                "RS [10.1.0.2]:tcp:80 [10.0.0.1]:tcp:80 DOWN",
                "VS [10.0.0.1]:tcp:80 DOWN",
                "VS [G]:0 UP",
            ],
        ),
    ];
    for (after, actions) in cases {
        let mut harness = running(&before);
        harness.reload(&after);
        harness.expect(actions);
    }
}

#[test]
fn a_new_address_of_a_group_gets_all_live_real_servers() {
    let group = |more: &str| {
        pool("smtp_alert no", "", "").replace("virtual_server 10.0.0.1 80", "virtual_server group G")
            + &format!("virtual_server_group G {{\n 10.0.0.1 80\n {more}\n}}\n")
    };
    let mut harness = running(&group(""));
    harness.fails("10.1.0.1:80");
    harness.run(10);
    harness.actions();
    harness.reload(&group("10.0.0.8-9 90\n fwmark 5"));
    harness.expect(&[
        "add 10.0.0.8:tcp:90",
        "add 10.0.0.9:tcp:90",
        "add mark 5",
        "add 10.0.0.8:tcp:90 > 10.1.0.2:80 1",
        "add 10.0.0.9:tcp:90 > 10.1.0.2:80 1",
        "add mark 5 > 10.1.0.2:80 1",
    ]);
    harness.reload(&group(""));
    assert_eq!(harness.kernel.lines(), ["10.0.0.1:tcp:80 > 10.1.0.2:80 1"]);
}

#[test]
fn a_changed_check_must_pass_before_a_dead_server_returns() {
    let text = |port| pool("smtp_alert no", &format!("TCP_CHECK {{\n connect_port {port}\n }}"), "");
    let mut harness = running(&text(81));
    harness.fails("10.1.0.1:81");
    harness.run(10);
    harness.actions();
    harness.reload(&text(82));
    harness.expect(&[]);
    harness.run(1);
    harness.expect(&["add 10.0.0.1:tcp:80 > 10.1.0.1:80 1", "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 UP"]);
}

#[test]
fn a_changed_check_does_not_interrupt_a_live_server() {
    let text = |port| pool("smtp_alert no\nalpha", &format!("TCP_CHECK {{\n connect_port {port}\n }}"), "");
    let mut harness = running(&text(83));
    harness.reload(&text(81));
    harness.run(20);
    harness.expect(&[]);
    harness.reload(&text(82));
    harness.fails("10.1.0.1:82");
    harness.run(1);
    harness.expect(&[]);
    harness.run(1);
    harness.expect(&["remove 10.0.0.1:tcp:80 > 10.1.0.1:80", "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 DOWN"]);
}

#[test]
fn the_quorum_is_not_lost_when_new_servers_take_the_place_of_old_ones() {
    let before = pool("smtp_alert no", "", "");
    let mut harness = running(&before);
    harness.reload(&before.replace("10.1.0.1", "10.1.0.3").replace("10.1.0.2", "10.1.0.4"));
    let actions = harness.actions();
    assert!(!actions.iter().any(|line| line.starts_with("VS ")), "{actions:?}");
}

#[test]
fn a_dynamic_weight_survives_a_reload() {
    let text = |weight: &str| {
        pool(
            "smtp_alert no",
            &format!("weight {weight}\n MISC_CHECK {{\n misc_path /bin/a\n misc_dynamic\n }}"),
            "",
        )
    };
    let mut harness = Harness::new(&text("10"));
    harness.run(5);
    harness.reload(&text("10"));
    assert_eq!(harness.kernel.weight("10.0.0.1:tcp:80", "10.1.0.1:80"), Some(10), "after status 0");
    harness.reports_weight("/bin/a", 40);
    harness.run(10);
    harness.actions();
    harness.reload(&text("20"));
    harness.expect(&[]);
    assert_eq!(harness.kernel.weight("10.0.0.1:tcp:80", "10.1.0.1:80"), Some(40));
}

#[test]
fn removing_all_virtual_servers_empties_the_table() {
    let mut harness = running(&pool("smtp_alert no", "", ""));
    harness.reload("");
    assert!(harness.kernel.is_empty());
    assert_eq!(harness.balancer.deadline(), None);
    assert_eq!(harness.log()[0], "Removing Virtual Server [10.0.0.1]:tcp:80");
}

#[test]
fn new_thresholds_of_an_existing_real_server_take_effect() {
    let text = |limit: &str| pool("", limit, "");
    let mut harness = Harness::new(&text("uthreshold 10"));
    harness.run(5);
    harness.reload(&text("uthreshold 20\n lthreshold 5"));
    let table = harness.balancer.table();
    let limits = table[0]
        .destinations
        .iter()
        .map(|(_, settings)| (settings.upper_threshold, settings.lower_threshold));
    let mut limits: Vec<_> = limits.collect();
    limits.sort_unstable();
    assert_eq!(limits, [(0, 0), (20, 5)]);
}

/// Like [`pool`], but the virtual server refers to the `virtual_server_group` `name`, which the caller must
/// define.
fn group_pool(name: &str, protocol: &str, options: &str) -> String {
    pool(&format!("smtp_alert no\n{options}"), "weight 3", "weight 2")
        .replace("virtual_server 10.0.0.1 80", &format!("virtual_server group {name}"))
        .replace("protocol TCP", &format!("protocol {protocol}"))
}

fn group(name: &str) -> String {
    format!("virtual_server_group {name} {{\n10.0.0.1 80\n}}\n")
}

#[test]
fn a_renamed_group_keeps_its_check_results_and_its_side_of_the_hysteresis() {
    let options = "alpha\nquorum 3\nhysteresis 1\nsorry_server 10.9.0.1 80";
    let text = |name| group(name) + &group_pool(name, "TCP", options);
    let mut harness = running(&text("OLD"));
    harness.fails("10.1.0.1:80");
    harness.run(10);
    harness.actions();
    harness.reload(&text("NEW"));
    harness.expect(&[
        "RS [10.1.0.2]:tcp:80 [OLD]:0 DOWN",
        "VS [OLD]:0 DOWN",
        "RS [10.1.0.2]:tcp:80 [NEW]:0 UP",
        "VS [NEW]:0 UP",
    ]);
    harness.passes("10.1.0.1:80");
    harness.run(1);
    assert_eq!(harness.kernel.lines().len(), 2);
}

#[test]
fn virtual_servers_of_one_group_are_matched_by_protocol() {
    let [tcp, udp] = ["TCP", "UDP"].map(|protocol| {
        group_pool("G", protocol, &format!("quorum_up /bin/up{protocol}\nquorum_down /bin/down{protocol}"))
    });
    let scripts = |harness: &mut Harness| -> Vec<String> {
        harness.actions().into_iter().filter(|line| line.starts_with("run ")).collect()
    };
    let mut harness = running(&(group("G") + &tcp + &udp));
    harness.reload(&(group("G") + &udp + &tcp));
    assert_eq!(scripts(&mut harness), [""; 0]);
    harness.reload(&(group("G") + &tcp));
    assert_eq!(scripts(&mut harness), ["run /bin/downUDP"]);
}

#[test]
fn virtual_servers_of_one_fwmark_are_matched_by_family() {
    let [ipv4, ipv6] = [("inet", "10.1.0.1"), ("inet6", "fd01::1")].map(|(family, real)| {
        format!(
            "virtual_server fwmark 7 {{\nip_family {family}\nlb_kind NAT\nwarmup 0\nquorum_up /bin/up-{family}\n\
             quorum_down /bin/down-{family}\nreal_server {real} 80 {{\nTCP_CHECK {{ }}\n}}\n}}\n"
        )
    });
    let mut harness = running(&(ipv4.clone() + &ipv6));
    assert_eq!(std::iter::from_fn(|| harness.scripts.next(harness.now)).count(), 2);
    harness.reload(&(ipv6.clone() + &ipv4));
    harness.expect(&[]);
    harness.reload(&ipv4);
    assert!(harness.actions().contains(&"run /bin/down-inet6".to_owned()));
}
