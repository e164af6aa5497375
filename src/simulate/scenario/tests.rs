//! Scenarios of small clusters, with configurations parsed from text.

use std::fs;

use vrrpd_config::{Request, read};

use super::*;

fn node(name: &str, priority: u8, more: &str) -> Node {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keepalived.conf");
    let text = format!(
        "vrrp_script chk {{\n script /bin/true\n interval 1\n fall 2\n weight -100\n}}\n\
         vrrp_instance web {{\n interface eth0\n virtual_router_id 51\n priority {priority}\n advert_int 1\n\
         virtual_ipaddress {{\n 10.0.0.100/24\n }}\n track_script {{\n chk\n }}\n notify /bin/tell\n {more}\n}}\n"
    );
    fs::write(&file, text).unwrap();
    Node { name: name.to_owned(), model: read(&Request::offline(&file)).for_start().unwrap() }
}

fn pair(more: &str) -> Vec<Node> {
    vec![node("a", 150, more), node("b", 100, more)]
}

fn plan(events: &[(Kind, &str)], expectations: &[&str]) -> Plan {
    Plan {
        events: events.iter().map(|(kind, argument)| (*kind, (*argument).to_owned())).collect(),
        length: Some("40s".to_owned()),
        expectations: expectations.iter().map(|argument| (*argument).to_owned()).collect(),
    }
}

/// Simulates two nodes with `events`, and returns whether each expectation is met.
fn met(events: &[(Kind, &str)], expectations: &[&str]) -> Vec<bool> {
    let report = run_scenario(pair(""), &plan(events, expectations)).unwrap();
    report.expectations.iter().map(|one| one.met).collect()
}

#[test]
fn a_pair_fails_over_and_back_and_expectations_are_evaluated() {
    let kill = [(Kind::Kill, "a@10s+10s")];
    let expected = [
        ("one-owner", true),
        ("unserved<5s", true),
        ("unserved<1s", false),
        ("master=a@9s", true),
        ("master=b@15s", true),
        ("web.backup=b@39s", true),
        ("web.master=b@39s", false),
    ];
    assert_eq!(met(&kill, &expected.map(|(argument, _)| argument)), expected.map(|(_, is_met)| is_met));
}

#[test]
fn a_vip_that_no_node_ever_holds_is_unserved_beside_a_healthy_one() {
    let second = "}\nvrrp_script dead {\nscript /bin/true\n}\n\
                vrrp_instance db {\ninterface eth0\nvirtual_router_id 52\ntrack_script {\ndead\n}\n\
                virtual_ipaddress {\n10.0.0.101/24\n}";
    let events = [(Kind::Script, "dead=fail@a@0s"), (Kind::Script, "dead=fail@b@0s")];
    let report = run_scenario(pair(second), &plan(&events, &["unserved<5s", "web.unserved<5s"])).unwrap();
    assert_eq!(report.expectations[0].found, "no node ever held 10.0.0.101");
    assert!(!report.expectations[0].met && report.expectations[1].met);
}

#[test]
fn the_time_without_an_answer_is_a_total_and_includes_a_failing_check() {
    let stops = [(Kind::Stop, "a@10s+5s"), (Kind::Stop, "a@30s")];
    assert_eq!(met(&stops, &["unserved<1s", "unanswered<1s", "web.unanswered<1.3s"]), [true, false, true]);

    let report =
        run_scenario(pair(""), &plan(&[(Kind::Script, "chk=fail@a@10s")], &["unanswered<4s"])).unwrap();
    assert!(!report.is_met());
    let total = "was unanswered for 5.024 s in total after its first answer at 3.414 s";
    assert_eq!(report.expectations[0].found, format!("the client of 10.0.0.100 {total}"));
    let lines = format!("{total}\n    10.000  for 5.024 s: the requests reach a, where check chk fails\n");
    assert!(report.text().contains(&lines), "{}", report.text());
    assert!(report.svg().contains("client: 5.024 s unanswered"));

    let json: serde_json::Value = serde_json::from_str(&report.json()).unwrap();
    let outage =
        serde_json::json!({"from": 10.0, "to": 15.024, "cause": "check_fails", "node": "a", "check": "chk"});
    assert_eq!(
        json["addresses"][0]["client"],
        serde_json::json!({"unanswered_seconds": 5.024, "outages": [outage]})
    );
}

#[test]
fn a_client_is_unanswered_if_it_has_followed_a_second_master_that_loses_power() {
    let events = [(Kind::Cut, "a-b@10s"), (Kind::Kill, "b@20s")];
    let report = run_scenario(pair(""), &plan(&events, &["unserved<1s", "unanswered<1s"])).unwrap();
    assert!(report.expectations[0].met && !report.expectations[1].met);
    assert!(report.text().contains("for 20.000 s: the requests do not reach a node that holds the VIP"));
}

#[test]
fn a_client_that_is_never_answered_meets_no_limit() {
    let events = [(Kind::Script, "chk=fail@a@0s"), (Kind::Script, "chk=fail@b@0s")];
    let report = run_scenario(pair(""), &plan(&events, &["unanswered<1h"])).unwrap();
    assert!(!report.is_met());
    assert_eq!(report.expectations[0].found, "the client of 10.0.0.100 was never answered");
}

#[test]
fn a_cut_causes_a_split_brain() {
    assert_eq!(
        met(&[(Kind::Cut, "a-b@10s+5s")], &["one-owner", "master=a@14s", "master=b@14s", "backup=b@20s"]),
        [false, true, true, true]
    );
}

#[test]
fn the_text_reports_a_split_brain_but_not_the_overlap_of_a_handover() {
    let text = |event| run_scenario(pair(""), &plan(&[event], &[])).unwrap().text();
    let failback = text((Kind::Kill, "a@10s+10s"));
    assert!(!failback.contains("a and b") && !failback.contains("for 0.000 s"), "{failback}");
    assert!(text((Kind::Cut, "a-b@10s+10s")).contains("SPLIT BRAIN: a and b for"));
}

#[test]
fn fast_handover_closes_the_gap_of_a_restart_and_is_no_split_brain() {
    // The start is due while the daemon is still waiting for its successor.
    let plan =
        plan(&[(Kind::Stop, "a@10s+0.1s")], &["unserved<1ms", "one-owner", "master=b@12s", "master=a@20s"]);
    for (keyword, expected) in [("", [false, true, true, true]), ("fast_handover", [true; 4])] {
        let report = run_scenario(pair(keyword), &plan).unwrap();
        assert_eq!(report.expectations.iter().map(|one| one.met).collect::<Vec<_>>(), expected, "{keyword}");
    }
}

#[test]
fn crash_stop_freeze_and_script_events_differ_from_a_power_loss() {
    // The kernel keeps the VIP of a killed daemon.
    assert_eq!(met(&[(Kind::Crash, "a@10s")], &["one-owner", "master=b@20s"]), [false, true]);
    assert_eq!(met(&[(Kind::Stop, "a@10s")], &["one-owner", "unserved<1s"]), [true, true]);
    assert_eq!(
        met(&[(Kind::Freeze, "a@10s+10s")], &["unserved<5s", "master=b@15s", "master=a@35s"]),
        [true; 3]
    );
    assert_eq!(
        met(&[(Kind::Script, "chk=fail@a@10s+10s")], &["one-owner", "master=b@19s", "master=a@35s"]),
        [true; 3]
    );
}

#[test]
fn the_gateway_probe_resolves_an_isolation_but_not_a_cut_between_the_nodes() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples/gateway-tie-breaker.conf");
    let node = |config_id: &str| {
        let model = read(&Request { config_id, ..Request::offline(file.as_ref()) }).for_start().unwrap();
        Node { name: config_id.to_owned(), model }
    };
    let assert_met = |events: &[(Kind, &str)], expectations: &[&str]| {
        let report = run_scenario(vec![node("node1"), node("node2")], &plan(events, expectations)).unwrap();
        assert!(report.expectations.iter().all(|one| one.met), "{}", report.text());
    };
    let cut = (Kind::Cut, "node1-node2@10s+10s");
    let [first_fails, second_fails] =
        ["gateway=fail@node1@10s+10s", "gateway=fail@node2@10s+10s"].map(|event| (Kind::Script, event));
    assert_met(
        &[cut, first_fails],
        &["one-owner", "fault=node1@13s", "master=node2@15s", "master=node1@35s"],
    );
    assert_met(&[cut], &["master=node1@15s", "master=node2@15s"]);
    assert_met(&[first_fails, second_fails], &["fault=node1@15s", "fault=node2@15s"]);
}

#[test]
fn the_report_renders_as_text_json_and_svg() {
    let mut nodes = pair("");
    nodes[1].name = "<b>".to_owned();
    let report = run_scenario(nodes, &plan(&[(Kind::Kill, "a@10s")], &["one-owner"])).unwrap();
    let text = report.text();
    for line in [
        "-- a loses power --",
        "<b>  web MASTER  no valid advert from 169.254.0.1 for 3.609 s",
        "<b>  runs /bin/tell INSTANCE web MASTER 100",
        "met: one-owner: no split brain",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    let json: serde_json::Value = serde_json::from_str(&report.json()).unwrap();
    assert_eq!(json["addresses"][0]["spans"][3]["owners"], serde_json::json!(["<b>"]));
    let picture = report.svg();
    assert!(picture.contains("&lt;b&gt;") && !picture.contains("<b>"), "{picture}");
    assert!(picture.contains(r#"class="nobody""#));
}

#[test]
fn invalid_events_and_expectations_are_rejected() {
    type Case<'c> = (&'c [(Kind, &'c str)], &'c [&'c str], &'c str);
    let cases: [Case<'_>; 7] = [
        (
            &[(Kind::Kill, "a@50s")],
            &[],
            "--kill a@50s: the simulation ends at 40.000 s; use an earlier time or a longer --for",
        ),
        (
            &[(Kind::Script, "ckh=fail@a@5s")],
            &[],
            "--script ckh=fail@a@5s: the node has no vrrp_script `ckh`",
        ),
        (
            &[],
            &["master=b@50s"],
            "--expect master=b@50s: the simulation ends at 40.000 s; use an earlier time or a longer --for",
        ),
        (&[], &["master=c@5s"], "--expect master=c@5s: no node `c`; the nodes are a, b"),
        (&[], &["wbe.master=a@5s"], "--expect wbe.master=a@5s: no such instance; did you mean `web`?"),
        (
            &[],
            &["unserved<soon"],
            "--expect unserved<soon: `soon` is not a duration such as 5s, 300ms or 1m30s",
        ),
        (
            &[],
            &["peace"],
            "--expect peace: expected one-owner, unserved<TIME, unanswered<TIME, master=NODE@TIME, traffic=ADDRESS:PORT@TIME or no-server<TIME",
        ),
    ];
    for (events, expectations, message) in cases {
        assert_eq!(run_scenario(pair(""), &plan(events, expectations)).unwrap_err().to_string(), message);
    }
}

#[test]
fn an_event_on_a_powered_off_node_is_reported_as_having_no_effect() {
    let events = [(Kind::Kill, "a@5s"), (Kind::Freeze, "a@6s+4s")];
    let text = run_scenario(pair(""), &plan(&events, &[])).unwrap().text();
    for line in
        ["6.000  -- a freezes (no effect: the node is powered off) --", "10.000  -- a resumes (no effect"]
    {
        assert!(text.contains(line), "{line}: {text}");
    }
}

#[test]
fn traffic_goes_to_healthy_real_servers() {
    let node = |name: &str, priority: u8| {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("keepalived.conf");
        let real = |last: u8| {
            let check = "TCP_CHECK {\n connect_timeout 1\n }";
            format!("real_server 10.0.1.{last} 80 {{\n retry 0\n delay_loop 2\n {check}\n }}\n")
        };
        let text = format!(
            "vrrp_instance web {{\n interface eth0\n virtual_router_id 51\n priority {priority}\n virtual_ipaddress {{\n \
             10.0.0.100/24\n }}\n}}\nvirtual_server 10.0.0.100 80 {{\n lb_algo rr\n lb_kind NAT\n protocol TCP\n {}{}}}\n",
            real(1),
            real(2)
        );
        fs::write(&file, text).unwrap();
        Node { name: name.to_owned(), model: read(&Request::offline(&file)).for_start().unwrap() }
    };
    let nodes = || vec![node("a", 150), node("b", 100)];
    let events = [
        (Kind::Server, "10.0.1.1:80=fail@10s+10s"),
        (Kind::Server, "10.0.1.2:80=fail@b@30s"),
        (Kind::Kill, "a@30s"),
    ];
    let expected = [
        ("traffic=10.0.1.1:80@9s", true),
        ("traffic=10.0.1.1:80@15s", false),
        ("traffic=10.0.1.2:80@15s", true),
        ("traffic=10.0.1.1:80@25s", true),
        ("traffic=10.0.1.1:80@31s", false),
        ("traffic=10.0.1.1:80@39s", true),
        ("traffic=10.0.1.2:80@39s", false),
        ("no-server<1s", true),
    ];
    let report = run_scenario(nodes(), &plan(&events, &expected.map(|(argument, _)| argument))).unwrap();
    let met: Vec<_> = report.expectations.iter().map(|one| (one.expected.as_str(), one.met)).collect();
    assert_eq!(met, expected, "{}", report.text());
    assert!(report.text().contains("a to 10.0.1.1:80, 10.0.1.2:80 for"), "{}", report.text());
    let json: serde_json::Value = serde_json::from_str(&report.json()).unwrap();
    let last = json["virtual_servers"][0]["spans"].as_array().unwrap().last().unwrap();
    assert_eq!((&last["directors"], &last["to"]), (&serde_json::json!(["b"]), &serde_json::json!(40.0)));
    assert_eq!(last["real_servers"], serde_json::json!(["10.0.1.1:80"]));
    let both = [(Kind::Server, "10.0.1.1:80=fail@10s"), (Kind::Server, "10.0.1.2:80=fail@10s")];
    let report = run_scenario(nodes(), &plan(&both, &["no-server<5s"])).unwrap();
    assert!(!report.is_met(), "{}", report.text());
    let wrong = |event| run_scenario(nodes(), &plan(&[(Kind::Server, event)], &[])).unwrap_err().to_string();
    let message = "--server 10.0.1.1:81=fail@5s: no real server 10.0.1.1:81; did you mean 10.0.1.1:80?";
    assert_eq!(wrong("10.0.1.1:81=fail@5s"), message);
}

/// Returns two nodes with BFD sessions to each other (`peer`) and to a router (`wan`). Their instance tracks
/// `tracked`.
fn bfd_pair(sessions: [&str; 2], tracked: &str) -> Vec<Node> {
    let node = |(place, name): (usize, &str)| {
        let (own, other) = (place + 1, 2 - place);
        let router = format!("bfd_instance wan {{\n neighbor_ip 10.0.0.254\n {}\n}}\n", sessions[1]);
        let text = format!(
            "bfd_instance peer {{\n neighbor_ip 10.0.0.{other}\n {}\n}}\n{router}vrrp_instance web {{\n interface eth0\n \
             virtual_router_id 51\n priority {}\n virtual_ipaddress {{\n 10.0.0.100/24\n }}\n track_bfd {{\n {tracked}\n \
             }}\n}}\nvirtual_server 10.0.0.100 80 {{\n lb_algo rr\n lb_kind NAT\n protocol TCP\n real_server 10.0.1.1 80 \
             {{\n BFD_CHECK {{\n name wan\n }}\n }}\n}}\n",
            sessions[0],
            200 - 50 * own,
        );
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("keepalived.conf");
        fs::write(&file, text).unwrap();
        Node { name: name.to_owned(), model: read(&Request::offline(&file)).for_start().unwrap() }
    };
    ["a", "b"].into_iter().enumerate().map(node).collect()
}

#[test]
fn a_path_that_is_lost_moves_the_address_after_its_detection_time() {
    let check = |tracked, events: &[_], expected: &[(&str, bool)]| {
        let arguments: Vec<&str> = expected.iter().map(|(argument, _)| *argument).collect();
        let report =
            run_scenario(bfd_pair(["multiplier 3", ""], tracked), &plan(events, &arguments)).unwrap();
        let met: Vec<_> = report.expectations.iter().map(|one| (one.expected.as_str(), one.met)).collect();
        assert_eq!(met, expected, "{}", report.text());
    };
    // The session to an external router is up until an event sets it down.
    check(
        "wan",
        &[(Kind::Bfd, "wan=down@a@20s+10s")],
        &[
            ("master=a@19s", true),
            ("fault=a@20.1s", true),
            ("master=b@25s", true),
            ("unserved<1s", true),
            ("master=a@39s", true),
            ("traffic=10.0.1.1:80@39s", true),
        ],
    );
    // When one node dies, the survivor loses its tracked session and enters FAULT too.
    check(
        "peer",
        &[(Kind::Kill, "b@20s+10s")],
        &[("master=a@19s", true), ("fault=a@20.1s", true), ("fault=a@30s", true), ("master=a@39s", true)],
    );
    check(
        "peer weight 100",
        &[(Kind::Cut, "a-b@20s+5s"), (Kind::Bfd, "wan=down@b@1s")],
        &[("master=a@19s", true), ("master=b@24s", true), ("one-owner", false), ("backup=b@39s", true)],
    );
}

#[test]
fn a_node_whose_stop_takes_time_is_shown_as_stopped() {
    for keyword in ["", "fast_handover", "use_vmac", "use_vmac\n fast_handover"] {
        let report = run_scenario(pair(keyword), &plan(&[(Kind::Stop, "a@10s")], &[])).unwrap();
        let after_stop = |change: &&report::Change| change.node == "a" && change.at.0.as_secs() >= 10;
        let states: Vec<&str> = report.changes.iter().filter(after_stop).map(|change| change.state).collect();
        assert_eq!(states, ["stopped"], "{keyword}");
    }
}
