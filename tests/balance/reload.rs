//! A reload changes only what differs, and the real servers that remain keep their connections.

use crate::stage::Harness;
use crate::start::pool;

/// Returns a balancer that has run for five seconds, with its recorded actions and log cleared.
fn running(text: &str) -> Harness {
    let mut stage = Harness::new(text);
    stage.run(5);
    stage.actions();
    stage.log();
    stage
}

#[test]
fn an_unchanged_configuration_changes_nothing() {
    let text = pool("sorry_server 10.9.0.1 80", "", "inhibit_on_failure");
    let mut stage = running(&text);
    stage.fails("10.1.0.2:80");
    stage.run(10);
    stage.actions();
    stage.log();
    stage.reload(&text);
    stage.expect(&[]);
    stage.expect_log(&[]);
    let probes = stage.started_probes.len();
    stage.run(10);
    assert_eq!(stage.started_probes.len(), probes + 2, "checks keep their schedule");
    stage.expect(&[]);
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
        let mut stage = running(&before);
        stage.reload(&after);
        stage.expect(actions);
    }
}

#[test]
fn a_new_address_of_a_group_gets_all_live_real_servers() {
    let group = |more: &str| {
        pool("smtp_alert no", "", "").replace("virtual_server 10.0.0.1 80", "virtual_server group G")
            + &format!("virtual_server_group G {{\n 10.0.0.1 80\n {more}\n}}\n")
    };
    let mut stage = running(&group(""));
    stage.fails("10.1.0.1:80");
    stage.run(10);
    stage.actions();
    stage.reload(&group("10.0.0.8-9 90\n fwmark 5"));
    stage.expect(&[
        "add 10.0.0.8:tcp:90",
        "add 10.0.0.9:tcp:90",
        "add mark 5",
        "add 10.0.0.8:tcp:90 > 10.1.0.2:80 1",
        "add 10.0.0.9:tcp:90 > 10.1.0.2:80 1",
        "add mark 5 > 10.1.0.2:80 1",
    ]);
    stage.reload(&group(""));
    assert_eq!(stage.kernel.lines(), ["10.0.0.1:tcp:80 > 10.1.0.2:80 1"]);
}

#[test]
fn a_changed_check_must_pass_before_a_dead_server_returns() {
    let text = |port| pool("smtp_alert no", &format!("TCP_CHECK {{\n connect_port {port}\n }}"), "");
    let mut stage = running(&text(81));
    stage.fails("10.1.0.1:81");
    stage.run(10);
    stage.actions();
    stage.reload(&text(82));
    stage.expect(&[]);
    stage.run(1);
    stage.expect(&["add 10.0.0.1:tcp:80 > 10.1.0.1:80 1", "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 UP"]);
}

#[test]
fn a_changed_check_does_not_interrupt_a_live_server() {
    let text = |port| pool("smtp_alert no\nalpha", &format!("TCP_CHECK {{\n connect_port {port}\n }}"), "");
    let mut stage = running(&text(81));
    stage.reload(&text(82));
    stage.fails("10.1.0.1:82");
    stage.run(1);
    stage.expect(&[]);
    stage.run(1);
    stage.expect(&["remove 10.0.0.1:tcp:80 > 10.1.0.1:80", "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 DOWN"]);
}

#[test]
fn the_quorum_is_not_lost_when_new_servers_take_the_place_of_old_ones() {
    let before = pool("smtp_alert no", "", "");
    let mut stage = running(&before);
    stage.reload(&before.replace("10.1.0.1", "10.1.0.3").replace("10.1.0.2", "10.1.0.4"));
    let actions = stage.actions();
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
    let mut stage = Harness::new(&text("10"));
    stage.run(5);
    stage.reload(&text("10"));
    assert_eq!(stage.kernel.weight("10.0.0.1:tcp:80", "10.1.0.1:80"), Some(10), "after status 0");
    stage.reports_weight("/bin/a", 40);
    stage.run(10);
    stage.actions();
    stage.reload(&text("20"));
    stage.expect(&[]);
    assert_eq!(stage.kernel.weight("10.0.0.1:tcp:80", "10.1.0.1:80"), Some(40));
}

#[test]
fn removing_all_virtual_servers_empties_the_table() {
    let mut stage = running(&pool("smtp_alert no", "", ""));
    stage.reload("");
    assert!(stage.kernel.is_empty());
    assert_eq!(stage.balancer.deadline(), None);
    assert_eq!(stage.log()[0], "Removing Virtual Server [10.0.0.1]:tcp:80");
}

#[test]
fn new_thresholds_of_an_existing_real_server_take_effect() {
    let text = |limit: &str| pool("", limit, "");
    let mut stage = Harness::new(&text("uthreshold 10"));
    stage.run(5);
    stage.reload(&text("uthreshold 20\n lthreshold 5"));
    let table = stage.balancer.table();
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
    let mut stage = running(&text("OLD"));
    stage.fails("10.1.0.1:80");
    stage.run(10);
    stage.actions();
    stage.reload(&text("NEW"));
    stage.expect(&[
        "RS [10.1.0.2]:tcp:80 [OLD]:0 DOWN",
        "VS [OLD]:0 DOWN",
        "RS [10.1.0.2]:tcp:80 [NEW]:0 UP",
        "VS [NEW]:0 UP",
    ]);
    stage.passes("10.1.0.1:80");
    stage.run(1);
    assert_eq!(stage.kernel.lines().len(), 2);
}

#[test]
fn virtual_servers_of_one_group_are_matched_by_protocol() {
    let [tcp, udp] = ["TCP", "UDP"].map(|protocol| {
        group_pool("G", protocol, &format!("quorum_up /bin/up{protocol}\nquorum_down /bin/down{protocol}"))
    });
    let scripts = |stage: &mut Harness| -> Vec<String> {
        stage.actions().into_iter().filter(|line| line.starts_with("run ")).collect()
    };
    let mut stage = running(&(group("G") + &tcp + &udp));
    stage.reload(&(group("G") + &udp + &tcp));
    assert_eq!(scripts(&mut stage), [""; 0]);
    stage.reload(&(group("G") + &tcp));
    assert_eq!(scripts(&mut stage), ["run /bin/downUDP"]);
}

#[test]
fn virtual_servers_of_one_fwmark_are_matched_by_family() {
    let [ipv4, ipv6] = [("inet", "10.1.0.1"), ("inet6", "fd01::1")].map(|(family, real)| {
        format!(
            "virtual_server fwmark 7 {{\nip_family {family}\nlb_kind NAT\nwarmup 0\nquorum_up /bin/up-{family}\n\
             quorum_down /bin/down-{family}\nreal_server {real} 80 {{\nTCP_CHECK {{ }}\n}}\n}}\n"
        )
    });
    let mut stage = running(&(ipv4.clone() + &ipv6));
    assert_eq!(std::iter::from_fn(|| stage.scripts.next(stage.now)).count(), 2);
    stage.reload(&(ipv6.clone() + &ipv4));
    stage.expect(&[]);
    stage.reload(&ipv4);
    assert!(stage.actions().contains(&"run /bin/down-inet6".to_owned()));
}
