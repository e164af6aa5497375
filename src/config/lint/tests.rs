//! Tests each lint with a configuration that triggers it and one that does not.

mod cluster;
mod pair;

use std::collections::BTreeSet;
use std::fs;

use vrrpd_model::cluster::{Comparison, Node, NodeSettings};

use super::*;
use crate::{ProblemKind, Reading, Request, read};

/// Returns the codes of the lints that a configuration triggers.
fn codes(text: &str) -> Vec<&'static str> {
    lint(&model(text)).into_iter().map(|found| found.code).collect()
}

fn instance(name: &str, vrid: u8, lines: &str) -> String {
    format!("vrrp_instance {name} {{\n interface eth0\n virtual_router_id {vrid}\n {lines}\n}}\n")
}

#[test]
fn no_example_triggers_a_lint() {
    let directory = std::path::Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join("examples");
    let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let files: Vec<_> = files.filter(|file| file.extension().is_some_and(|end| end == "conf")).collect();
    assert!(files.len() > 5);
    for (file, id) in files.iter().flat_map(|file| [(file, "node1"), (file, "node2")]) {
        let reading = read(&Request { config_id: id, ..Request::offline(file) });
        assert_eq!(lint(&reading.model.unwrap()), [], "{}", file.display());
    }
}

const CHECK: &str = "global_defs {\n script_user root\n enable_script_security\n}\nvrrp_script chk {\n script /bin/true\n interval 2\n fall 2\n}\n";
const VIP: &str = "virtual_ipaddress {\n 10.0.0.100/24\n }";

const LEASE: &str = "lease {\n etcd http://127.0.0.1:2379\n on_store_loss release\n }";

/// Returns the text of a `vrrp_takeover` block with one service and the additional `lines`.
fn takeover(name: &str, lines: &str) -> String {
    format!(
        "vrrp_service fs {{\n agent /bin/true\n}}\nvrrp_takeover {name} {{\n services {{\n fs\n }}\n {lines}\n}}\n"
    )
}

#[test]
fn a_node_that_does_not_share_the_lease_is_named() {
    let leased = |name: &str| instance(name, 1, VIP) + &takeover(name, LEASE);
    for (files, expected) in [
        ([leased("a"), leased("a")], None),
        ([instance("a", 1, VIP), instance("b", 1, VIP)], None),
        ([instance("a", 1, VIP), leased("a")], Some(0)),
        ([leased("a"), instance("a", 1, VIP) + &takeover("a", "")], Some(1)),
        ([leased("a"), leased("b")], Some(1)),
    ] {
        let models = files.each_ref().map(|file| model(file));
        let findings = lint_cluster(&models.each_ref().map(|model| Member { name: "node", model })).findings;
        let nodes = findings.iter().filter(|(_, found)| found.code == "lease-differs").map(|(node, _)| *node);
        assert_eq!(Vec::from_iter(nodes), expected.as_slice(), "{files:?}");
    }
}

#[test]
fn services_and_fence_blocks_are_compared_without_reporting_credentials() {
    let fence = |node: &str| {
        format!(
            "\nfence {node} {{\n agent fence_x\n params {{\n plug {node}\n password one\n delay 1\n }}\n}}"
        )
    };
    let (two, third) = (fence("x") + &fence("y"), fence("z"));
    let all = format!("{two}{third}");
    let first = instance("a", 1, VIP) + &takeover("a", &format!("{LEASE}{all}"));
    let cases: [(&str, &str, &[&str]); 7] = [
        ("delay 1", "delay 5", &[]),
        ("fence_x", "/sbin/fence_x", &[]),
        (&all, "", &["fencing-differs"]),
        (&third, "", &["fencing-differs"]),
        ("plug x", "plug w", &["fencing-differs"]),
        ("password one", "password two", &["fencing-differs"]),
        (" fs", " db", &["services-differ", "services-differ"]),
    ];
    let differences = |settings: &[NodeSettings; 2]| -> Vec<&'static str> {
        let comparison = Comparison::new(&settings.each_ref().map(|settings| Node { name: "", settings }));
        comparison
            .inconsistencies()
            .iter()
            .map(|one| one.code)
            .filter(|code| code.contains("differ"))
            .collect()
    };
    for (old, new, expected) in cases {
        let models = [model(&first), model(&first.replace(old, new))];
        let findings = lint_cluster(&models.each_ref().map(|model| Member { name: "node", model })).findings;
        let codes = findings.iter().map(|(_, found)| found.code).filter(|code| code.contains("differ"));
        assert_eq!(Vec::from_iter(codes), expected, "{old}");

        let reported = models.each_ref().map(NodeSettings::of);
        if old == "password one" {
            assert_eq!(reported[0], reported[1]);
        } else {
            assert_eq!(differences(&reported), expected, "{old}");
        }
    }
}

#[test]
fn each_lint_fires_where_it_should_and_is_quiet_beside_it() {
    let with_check = |lines: &str| format!("{CHECK}{}", instance("a", 1, &format!("{VIP}\n {lines}")));
    let script = |lines: &str| with_check("track_script {\n chk\n }").replace("interval 2\n fall 2", lines);
    let server_group = |entries: &str| {
        format!(
            "virtual_server_group g {{\n {entries}\n}}\nvirtual_server group g {{\n lb_algo rr\n lb_kind NAT\n \
             protocol TCP\n real_server 10.0.1.1 80 {{\n }}\n}}\n"
        )
    };
    let server = |address: &str, lines: &str| {
        format!(
            "{}virtual_server {address} 80 {{\n {lines}\n lb_algo rr\n lb_kind NAT\n protocol TCP\n real_server 10.0.1.1 80 {{\n \
             TCP_CHECK {{\n connect_timeout 3\n }}\n }}\n}}\n",
            instance("a", 1, VIP)
        )
    };
    let with_session = |lines: &str, tracked: &str| {
        let tracked = format!("priority 100\n track_bfd {{\n {tracked}\n }}\n {VIP}");
        format!("bfd_instance up {{\n neighbor_ip 10.0.0.254\n {lines}\n}}\n{}", instance("a", 1, &tracked))
    };
    let both = |second: &str| instance("a", 1, VIP) + &instance("b", 2, &VIP.replace("100", second));
    let nodes = |lines: &str| format!("global_defs {{\n nodes 10.0.0.1:9165 10.0.0.2:9165\n {lines}\n}}\n");
    let probe = |lines: &str| script(&format!("probe {lines}"));
    let draining = |lines: &str| instance("a", 1, &format!("{VIP}\n drain_connections 60\n {lines}"));
    let with_server = |protocol: &str, line: &str| {
        let text =
            server("10.0.0.100", "delay_loop 6").replace("protocol TCP", &format!("protocol {protocol}"));
        let text = if protocol == "UDP" { text.replace("TCP_CHECK", "PING_CHECK") } else { text };
        text.replace(VIP, &format!("{VIP}\n {line}"))
    };
    let grouped = |text: String| format!("{GROUP}{text}");
    let with_other = |text: String| text + &instance("c", 2, &VIP.replace("100", "101"));
    let ipv6_server = |kind: &str, vip: &str| {
        let text = server("fd00::100", "delay_loop 6").replace("10.0.1.1", "fd00::11").replace("NAT", kind);
        text.replace("10.0.0.100/24", &format!("fe80::100/64\n fd00::100{vip}"))
    };
    let with_real_servers = |blocks: String| {
        format!("virtual_server 10.0.0.100 80 {{\n lb_algo rr\n lb_kind NAT\n protocol TCP\n{blocks}}}\n")
    };
    let checked =
        |path| format!("real_server 10.1.0.1 80 {{\n HTTP_GET {{\n url {{\n path {path}\n }}\n }}\n}}\n");
    let with_path = |path| with_real_servers(checked(path));
    let with_unchecked_server = |weight| {
        with_real_servers(format!("{}real_server 10.1.0.2 80 {{\n weight {weight}\n}}\n", checked("/")))
    };
    let cases = [
        ("url-without-slash", with_path("health"), with_path("/health")),
        ("url-without-slash", with_path("health"), with_path("http://example.org/health")),
        ("unchecked-real-server", with_unchecked_server(1), with_unchecked_server(0)),
        ("checks-from-vip", ipv6_server("DR", "/64"), ipv6_server("DR", "/64 preferred_lft 0")),
        ("checks-from-vip", ipv6_server("TUN", "/64"), ipv6_server("NAT", "/64")),
        (
            "probe-without-script",
            probe("tcp localhost:80").replace("script /bin/true", ""),
            probe("tcp localhost:80"),
        ),
        (
            "probe-without-script",
            probe("tcp localhost:80").replace("script /bin/true", "")
                + "global_defs {\n @vrrpd fast_handover\n}\n",
            probe("tcp localhost:80").replace("script /bin/true", "") + "global_defs {\n fast_handover\n}\n",
        ),
        (
            "client-probe-not-of-vip",
            instance("a", 1, &format!("{VIP}\n client_probe tcp localhost:80")),
            instance("a", 1, &format!("{VIP}\n client_probe tcp 10.0.0.100:80")),
        ),
        (
            "client-probe-of-other-vip",
            with_other(instance("a", 1, &format!("{VIP}\n client_probe tcp 10.0.0.101:80"))),
            with_other(instance("a", 1, &format!("{VIP}\n client_probe tcp 10.0.0.100:80"))),
        ),
        (
            "client-probe-not-of-vip",
            grouped(with_other(instance("a", 1, &format!("{VIP}\n client_probe tcp 10.0.0.101:80")))),
            grouped(with_other(instance("a", 1, &format!("{VIP}\n client_probe tcp 10.0.0.100:80")))),
        ),
        (
            "client-probe-locks-out",
            instance("a", 1, &format!("{VIP}\n client_probe tcp 10.0.0.100:3306")),
            instance("a", 1, &format!("{VIP}\n client_probe http://10.0.0.100:9200/")),
        ),
        (
            "client-probe-locks-out",
            instance("a", 1, &format!("{VIP}\n client_probe tcp 10.0.0.100:22")),
            instance("a", 1, &format!("{VIP}\n client_probe tcp 10.0.0.100:443")),
        ),
        (
            "client-probe-of-virtual-server",
            server("10.0.0.100", "delay_loop 6")
                .replace(VIP, &format!("{VIP}\n client_probe http://10.0.0.100/")),
            server("10.0.0.100", "delay_loop 6")
                .replace(VIP, &format!("{VIP}\n client_probe tcp 10.0.0.100:25")),
        ),
        (
            "client-probe-of-virtual-server",
            with_server("TCP", "client_probe tcp 10.0.0.100:80"),
            with_server("UDP", "client_probe tcp 10.0.0.100:80"),
        ),
        (
            "drain-incomplete",
            with_server("TCP", "drain_connections 60"),
            with_server("UDP", "drain_connections 60"),
        ),
        ("drain-without-effect", draining("no_accept"), draining("")),
        (
            "drain-without-effect",
            draining("notify_drain /bin/true root").replace("drain_connections 60", ""),
            draining("notify_drain /bin/true root"),
        ),
        ("drain-without-effect", draining("").replace("/24", "/24 dev eth1"), draining("")),
        (
            "drain-without-effect",
            draining("") + &server_group("fwmark 1").replace(" protocol TCP\n", ""),
            draining("") + &server_group("10.0.0.9 80"),
        ),
        (
            "drain-incomplete",
            draining("") + &server_group("10.0.0.100 80"),
            draining("") + &server_group("10.0.0.9 80"),
        ),
        (
            "drain-incomplete",
            draining("priority 255\n state MASTER"),
            draining("priority 255\n state BACKUP"),
        ),
        (
            "drain-incomplete",
            draining("virtual_ipaddress_excluded {\n 10.1.0.100/24 dev eth1\n }"),
            draining("virtual_ipaddress_excluded {\n 10.0.0.101/24\n }"),
        ),
        ("drain-without-routes", draining("virtual_routes {\n default via 10.0.0.254\n }"), draining("")),
        (
            "drain-with-role",
            CHECK.replace("fall 2", "fall 2\n selects_role") + &draining("track_script {\n chk\n }"),
            CHECK.to_owned() + &draining("track_script {\n chk\n }"),
        ),
        ("probe-of-own-vip", probe("http://10.0.0.100/"), probe("http://10.0.0.1/")),
        (
            "probe-of-own-vip",
            grouped(with_other(probe("ping 10.0.0.1 10.0.0.101"))),
            with_other(probe("ping 10.0.0.1 10.0.0.101")),
        ),
        ("ping-without-weight", probe("ping 10.0.0.254"), probe("ping 10.0.0.254\n weight -60")),
        ("ping-without-weight", probe("ping 10.0.0.254 10.0.0.254"), probe("ping 10.0.0.254 10.0.0.253")),
        (
            "ping-without-weight",
            probe("ping 10.0.0.254\n weight -60").replace("chk\n", "chk weight 0\n"),
            probe("ping 10.0.0.254").replace("chk\n", "chk weight -60\n"),
        ),
        (
            "nopreempt-with-weight",
            with_check("state BACKUP\n nopreempt\n track_script {\n chk weight -60\n }"),
            with_check("state BACKUP\n nopreempt\n track_script {\n chk\n }"),
        ),
        (
            "check-timeout",
            script("interval 2\n fall 2\n timeout 10"),
            script("interval 2\n fall 2\n timeout 3"),
        ),
        ("untracked-check", with_check(""), CHECK.to_owned()),
        (
            "untracked-check",
            grouped(with_other(with_check(""))),
            with_other(with_check("")) + &GROUP.replacen("group {", "track_script {\n chk\n }\n group {", 1),
        ),
        ("check-outlives-failover", script("interval 60\n fall 3"), script("interval 10\n fall 3")),
        (
            "short-interval",
            instance("a", 1, &format!("version 3\n advert_int 0.01\n {VIP}")),
            instance("a", 1, &format!("version 3\n advert_int 0.1\n {VIP}")),
        ),
        (
            "short-detection",
            with_session("multiplier 3", "up"),
            format!("global_defs {{\n bfd_rt_priority 50\n}}\n{}", with_session("multiplier 3", "up")),
        ),
        (
            "nopreempt-with-weight",
            with_session("", "up weight -60\n }\n nopreempt\n track_bfd {"),
            with_session("", "up"),
        ),
        ("address-twice", both("100"), both("101")),
        (
            "strict-drops-packets",
            format!("global_defs {{\n vrrp_strict\n}}\n{}", instance("a", 1, VIP)),
            format!("global_defs {{\n vrrp_version 3\n}}\n{}", instance("a", 1, VIP)),
        ),
        (
            "subnet-out-of-reach",
            instance("a", 1, &format!("unicast_src_ip 10.0.1.1\n unicast_peer {{\n 10.0.1.2\n }}\n {VIP}")),
            instance("a", 1, &format!("unicast_src_ip 10.0.0.1\n unicast_peer {{\n 10.0.0.2\n }}\n {VIP}")),
        ),
        (
            "subnet-out-of-reach",
            format!(
                "static_ipaddress {{\n 10.0.1.1/24 dev eth0\n}}\n{}",
                instance("a", 1, &VIP.replace("/24", "/32"))
            ),
            format!(
                "static_ipaddress {{\n 10.0.1.1/24 dev eth0\n}}\n{}",
                instance("a", 1, &VIP.replace("/24", "/24 dev eth1"))
            ),
        ),
        ("nodes-without-metrics", nodes("control off"), nodes("")),
        ("nodes-without-metrics", nodes("metrics 127.0.0.1:9165"), nodes("metrics 0.0.0.0:9165")),
        ("nodes-without-metrics", nodes("metrics 0.0.0.0:9166"), nodes("metrics [::1]:1 10.0.0.2:9165")),
        ("nodes-without-metrics", nodes("metrics 0.0.0.0:9165\n control off"), nodes("metrics 0.0.0.0:9165")),
        (
            "virtual-server-without-address",
            server("10.0.0.101", "delay_loop 6"),
            server("10.0.0.100", "delay_loop 6"),
        ),
        (
            "server-group-too-large",
            server_group("10.0.0.0/16 80\n 10.1.0.1 80"),
            server_group("10.0.0.0/16 80"),
        ),
        (
            "server-group-too-large",
            server_group("10.0.0.0/8 80"),
            format!("global_defs {{\n nftables_ipvs\n}}\n{}", server_group("10.0.0.0/8 80")),
        ),
        (
            "slow-real-server-check",
            server("10.0.0.100", "delay_loop 2"),
            server("10.0.0.100", "delay_loop 3"),
        ),
    ];
    for (code, bad, good) in &cases {
        assert_eq!(codes(bad), [*code], "{bad}");
        assert_eq!(codes(good), [""; 0], "{good}");
    }
    // These lints have their own tests: here, in `cluster_tests` and in `cli`.
    let elsewhere = [
        "checks-differ",
        "checksum-differs",
        "drain-differs",
        "fencing-differs",
        "lease-differs",
        "metrics-address-copied",
        "multicast-differs",
        "network-address",
        "no-script-user",
        "nodes-differ",
        "nothing-to-run",
        "prefix-differs",
        "ranks-differ",
        "readable-password",
        "routes-differ",
        "rules-differ",
        "services-differ",
        "short-prefix",
        "sync-daemon-differs",
        "ttl-rejected",
        "unusable-regex",
        "vip-is-source",
        "vrid-differs",
        "weight-too-small",
    ]
    .into_iter()
    .chain(pair::codes())
    .chain(CLUSTERS.iter().map(|(code, ..)| *code));
    let tested: Vec<&str> = elsewhere.chain(cases.iter().map(|(code, ..)| *code)).collect();
    assert!(ALL.iter().all(|lint| tested.contains(&lint.code)), "{tested:?}");
    assert!(ALL.is_sorted_by_key(|lint| lint.code));
}

const GROUP: &str = "vrrp_sync_group g {\n group {\n a\n c\n }\n}\n";

/// Test cases for cluster lints: the expected lint code, a text in the first node's configuration, and the text that
/// replaces it in the second node's.
const CLUSTERS: &[(&str, &str, &str)] = &[
    ("", "priority 150", "priority 100"),
    ("addresses-differ", "10.0.0.100/24", "10.0.0.100/24\n 10.0.0.101/24"),
    ("alone", "virtual_router_id 1", "virtual_router_id 2"),
    ("equal-priority", "priority 150", "priority 150"),
    ("groups-differ", GROUP, ""),
    ("interval-differs", "advert_int 1", "advert_int 2"),
    ("never-master", "", ""),
    ("number-shared", "10.0.0.100/24", "10.0.0.200/24"),
    ("peers-one-sided", "unicast_peer {\n 10.0.0.2\n }", "unicast_peer {\n 10.0.0.3\n }"),
    ("secret-differs", "auth_pass one", "auth_pass two"),
    ("servers-differ", "real_server 10.0.1.1 80", "real_server 10.0.1.2 80"),
    ("version-differs", "version 2", "version 3"),
];

fn read_text(text: &str) -> Reading {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keepalived.conf");
    fs::write(&file, text).unwrap();
    read(&Request::offline(&file))
}

fn model(text: &str) -> Model {
    let reading = read_text(text);
    assert_eq!(reading.problems, [], "{text}");
    reading.model.unwrap()
}

#[test]
fn a_script_whose_track_script_entry_is_ignored_is_not_reported_as_untracked() {
    let owner = instance("a", 1, &format!("priority 255\n track_script {{\n chk weight 2\n }}\n {VIP}"));
    let reading = read_text(&format!("{CHECK}{owner}"));
    assert_eq!(Vec::from_iter(reading.problems.iter().map(|problem| problem.code)), ["adjusted"]);
    assert_eq!(lint(&reading.model.unwrap()), []);
}

#[test]
fn nodes_that_do_not_fit_are_named_with_what_differs() {
    let ungrouped = "vrrp_instance a {\n interface eth0\n virtual_router_id 1\n version 2\n priority 150\n advert_int 1\n \
                 authentication {\n auth_type PASS\n auth_pass one\n }\n unicast_src_ip 10.0.0.1\n \
                 unicast_peer {\n 10.0.0.2\n }\n virtual_ipaddress {\n 10.0.0.100/24\n }\n}\n\
                 virtual_server 10.0.0.100 80 {\n lb_algo rr\n lb_kind NAT\n protocol TCP\n real_server 10.0.1.1 80 {\n }\n}\n";
    let second = instance("c", 9, "priority 150\n virtual_ipaddress {\n 10.0.9.9/24\n }");
    let grouped = format!("{GROUP}{ungrouped}{second}");
    // `never-master` needs two instances and has its own test.
    for (code, ours, theirs) in CLUSTERS.iter().filter(|(code, ..)| *code != "never-master") {
        // Unicast instances cannot collide by VRID, and VRRPv3 has no passwords.
        let drops: &[&str] = match *code {
            "number-shared" => &["unicast_src_ip 10.0.0.1\n ", "unicast_peer {\n 10.0.0.2\n }\n "],
            "version-differs" => &["authentication {\n auth_type PASS\n auth_pass one\n }\n "],
            _ => &[],
        };
        let first = if *code == "groups-differ" { &grouped } else { ungrouped };
        let first = drops.iter().fold(first.to_owned(), |text, part| text.replace(part, ""));
        assert!(first.contains(ours), "{ours}");
        let swapped = first.replace("src_ip 10.0.0.1", "src_ip 10.0.0.x").replace("10.0.0.2\n", "10.0.0.1\n");
        let other = swapped.replace("10.0.0.x", "10.0.0.2").replace("priority 150", "priority 100");
        let ours = if *code == "peers-one-sided" { "unicast_peer {\n 10.0.0.1\n }" } else { ours };
        let ours = if *code == "equal-priority" { "priority 100" } else { ours };
        let models = [model(&first), model(&other.replace(ours, theirs))];
        let nodes = [Member { name: "a", model: &models[0] }, Member { name: "b", model: &models[1] }];
        let cluster = lint_cluster(&nodes);
        let codes: BTreeSet<&str> =
            cluster.findings.iter().chain(&cluster.errors).map(|(_, found)| found.code).collect();
        // A node that shares no virtual router also triggers these lints.
        let is_expected = |found: &&str| {
            found == code
                || (["alone", "number-shared"].contains(code)
                    && ["alone", "groups-differ", "vrid-differs"].contains(found))
        };
        assert!(
            codes.iter().all(is_expected) && (code.is_empty() || codes.contains(code)),
            "{code}: {:#?}",
            cluster.findings
        );
    }
}

#[test]
fn the_master_and_its_backups_are_listed() {
    let node = |priority: u8| {
        model(
            &(CHECK.to_owned()
                + &instance(
                    "web",
                    51,
                    &format!("priority {priority}\n {VIP}\n track_script {{\n chk weight -5\n }}"),
                )),
        )
    };
    let models = [node(100), node(150)];
    let cluster =
        lint_cluster(&[Member { name: "a", model: &models[0] }, Member { name: "b", model: &models[1] }]);
    assert_eq!(cluster.roles, ["web (VRID 51): b is MASTER with priority 150, then a (100) after 3.61 s"]);
    let (node, found) = &cluster.findings[0];
    let text = "failed checks cannot cause a failover: the priority of b never falls below 145, and a has at most 100; use a \
 larger weight. If the script stops the daemon to fail over, add the comment `# vrrpd: allow weight-too-small`";
    assert_eq!((*node, found.code, found.text.as_str()), (1, "weight-too-small", text));
}

#[test]
fn a_group_with_split_priorities_has_no_master() {
    let node = |web: u8, mail: u8, more: &str| {
        let group = "vrrp_sync_group g {\n group {\n web\n mail\n }\n}\n".to_owned();
        let vip = |last| format!("virtual_ipaddress {{\n 10.0.0.{last}/24\n }}\n {more}");
        let web = instance("web", 51, &format!("priority {web}\n {}", vip(1)));
        model(&(group + &web + &instance("mail", 52, &format!("priority {mail}\n {}", vip(2)))))
    };
    let found = |a: Model, b: Model| {
        let cluster = lint_cluster(&[Member { name: "a", model: &a }, Member { name: "b", model: &b }]);
        let never_master = cluster.errors.iter().any(|(_, found)| found.code == "never-master");
        let all = |role: &String| role.contains("no stable MASTER, because the members of sync group `g`");
        assert!(cluster.roles.len() == 2 && cluster.roles.iter().all(|role| all(role) == never_master));
        assert_eq!(cluster.findings, []);
        cluster.errors.into_iter().map(|(node, found)| (node, found.code, found.text)).collect::<Vec<_>>()
    };
    let text = |node, ours, other, theirs| {
        format!(
            "sync group `g` flaps: {node} has the highest priority for `{ours}` and {other} for `{theirs}`; give one node \
             the highest priority for all members"
        )
    };
    let expected_split = [
        (0, "never-master", text("a", "web", "b", "mail")),
        (1, "never-master", text("b", "mail", "a", "web")),
    ];
    assert_eq!(found(node(150, 100, ""), node(100, 150, "")), expected_split);
    assert_eq!(found(node(150, 150, ""), node(100, 100, "")), []);
    assert_eq!(found(node(150, 100, "nopreempt"), node(100, 150, "nopreempt")), []);
}

/// Lints the sample configurations in Debian's keepalived package. Only three get a warning, and rightly so: two have a
/// virtual server whose address is not a VIP, and one has `SSL_GET` on port 80.
#[test]
fn keepalived_samples_trigger_only_the_expected_lints() {
    let mut found = Vec::new();
    for entry in fs::read_dir("/usr/share/doc/keepalived/samples").into_iter().flatten() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        let model = read(&Request::offline(&path)).model.filter(|_| name.starts_with("keepalived.conf"));
        found.extend(model.iter().flat_map(lint).map(|one| (name.clone(), one.code)));
    }
    found.sort_unstable();
    found.dedup();
    let argued = [
        ("keepalived.conf.SSL_GET", "virtual-server-without-address"),
        ("keepalived.conf.sample", "virtual-server-without-address"),
        ("keepalived.conf.virtualhost", "wrong-protocol"),
    ];
    let argued = argued.map(|(name, code)| (name.to_owned(), code));
    assert!(found.is_empty() || found == argued, "{found:?}");
}

/// Checks that the example for each problem code triggers that code. The exempt codes need a real host, other
/// files or too much text.
#[test]
fn each_problem_code_is_explained_with_a_working_example() {
    let described = [
        "exposed-secret",
        "include-loop",
        "include-too-deep",
        "line-too-long",
        "names-keepalived",
        "nested-too-deep",
        "no-effect-yet",
        "no-interface",
        "no-main-file",
        "no-namespace",
        "no-script-security",
        "not-supported-yet",
        "nul-byte",
        "script",
        "several-main-files",
        "substitution",
        "tls-file",
        "too-many-alternatives",
        "too-many-lines",
        "too-many-references",
        "too-much-text",
        "unknown-user",
    ];
    let of_command_line = ["too-many-ids", "unrendered-template"];
    let of_reader = READING.iter().filter(|one| !of_command_line.contains(&one.code));
    assert!(of_reader.clone().map(|one| one.code).eq(ProblemKind::CODES.iter().copied()));
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keepalived.conf");
    for one in of_reader.filter(|one| !described.contains(&one.code)) {
        fs::write(&file, format!("{}\n", one.example)).unwrap();
        let problems = read(&Request::offline(&file)).problems;
        assert!(problems.iter().any(|problem| problem.code == one.code), "{}: {problems:#?}", one.code);
    }
}
