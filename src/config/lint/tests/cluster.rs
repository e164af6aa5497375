//! Tests which differences between nodes are reported as split brain, and which are not.

use std::collections::BTreeSet;
use std::fs;

use super::super::{Cluster, Member, lint_cluster};
use crate::{Request, read};

fn cluster(texts: &[String]) -> Cluster {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("keepalived.conf");
    let model = |text: &String| {
        fs::write(&file, text).unwrap();
        read(&Request::offline(&file)).model.unwrap()
    };
    let models: Vec<_> = texts.iter().map(model).collect();
    let nodes = ["a", "b", "c"].into_iter().zip(&models).map(|(name, model)| Member { name, model });
    lint_cluster(&nodes.collect::<Vec<_>>())
}

/// Returns an instance with additional `lines`, in which `;` separates lines. It has a default VRID and VIP.
fn node(priority: u8, lines: &str) -> String {
    let default = |keyword: &str, text| if lines.contains(keyword) { "" } else { text };
    let vrid = default("virtual_router_id", "virtual_router_id 51;");
    let vip = default("virtual_ipaddress {", "virtual_ipaddress {;10.0.0.100/24;};");
    format!("vrrp_instance web {{;interface eth0;priority {priority};{vrid}{vip}{lines};}};")
        .replace(';', "\n")
}

fn password(kind: &str, secret: &str) -> String {
    format!("authentication {{;auth_type {kind};auth_pass {secret};}}")
}

/// Returns an `auth_hmac` block. Each key is an ID and the letter that its secret repeats.
fn hmac(mode: &str, active: u8, keys: &[(u8, &str)]) -> String {
    let keys: Vec<_> = keys.iter().map(|(id, letter)| format!("key {id} {}", letter.repeat(32))).collect();
    format!("auth_hmac {{;{};active_key {active};mode {mode};}}", keys.join(";"))
}

fn unicast(own: u8, peer: &str, lines: &str) -> String {
    format!("unicast_src_ip 10.0.0.{own};unicast_peer {{;10.0.0.{peer};}};{lines}")
}

#[test]
fn differences_that_drop_adverts_are_split_brain() {
    let text = str::to_owned;
    let signed = |mode| hmac(mode, 1, &[(1, "x")]);
    for (code, one, other) in [
        ("secret-differs", password("PASS", "one"), password("PASS", "two")),
        ("secret-differs", password("AH", "one"), password("AH", "two")),
        ("secret-differs", password("PASS", "one"), password("AH", "one")),
        ("secret-differs", password("PASS", "one"), text("")),
        ("secret-differs", password("PASS", "one"), signed("receive-only")),
        ("secret-differs", signed("enforce"), hmac("enforce", 1, &[(1, "y")])),
        ("secret-differs", signed("enforce"), hmac("enforce", 2, &[(1, "x"), (2, "y")])),
        ("secret-differs", signed("enforce"), signed("receive-only")),
        ("secret-differs", signed("permissive"), text("")),
        ("version-differs", password("PASS", "one"), text("version 3")),
        ("interval-differs", text("advert_int 1"), text("advert_int 2")),
        ("vrid-differs", text(""), text("virtual_router_id 52")),
        ("multicast-differs", text(""), text("mcast_dst_ip 224.0.0.19")),
        ("multicast-differs", text("use_vmac"), text("use_vmac;vmac_xmit_base")),
        ("peers-one-sided", text(""), unicast(2, "1", "")),
        ("peers-one-sided", unicast(1, "2", ""), unicast(2, "3", "")),
        ("peers-one-sided", unicast(1, "1", ""), text("unicast_peer {;10.0.0.1;}")),
        ("peers-one-sided", text("unicast_peer {;10.0.0.2;}"), text("unicast_peer {;10.0.0.2;}")),
        ("peers-one-sided", unicast(1, "1;10.0.0.2", ""), unicast(1, "1;10.0.0.2", "")),
        ("ttl-rejected", unicast(1, "2", "unicast_ttl 10"), unicast(2, "1 min_ttl 200", "")),
        (
            "checksum-differs",
            unicast(1, "2", "version 3;old_unicast_checksum"),
            unicast(2, "1", "version 3;old_unicast_checksum never"),
        ),
    ] {
        for texts in [[node(150, &one), node(100, &other)], [node(150, &other), node(100, &one)]] {
            let found = cluster(&texts);
            let codes: BTreeSet<_> = found.errors.iter().map(|(_, error)| error.code).collect();
            assert_eq!(codes, [code].into(), "{texts:?}");
            assert!(found.errors.iter().all(|(_, error)| error.text.starts_with("split brain")));
            assert!(found.roles.iter().all(|role| role.ends_with("MASTER at the same time")), "{found:?}");
        }
    }
}

#[test]
fn differences_that_the_protocol_tolerates_are_not_split_brain() {
    let text = str::to_owned;
    let signed = |mode| hmac(mode, 1, &[(1, "x")]);
    let both_keys = |active| hmac("enforce", active, &[(1, "x"), (2, "y")]);
    let ipv6 = |secret| format!("version 2;virtual_ipaddress {{;fe80::1;}};{}", password("PASS", secret));
    for (one, other) in [
        (password("PASS", "12345678a"), password("PASS", "12345678b")),
        (ipv6("one"), ipv6("two")),
        (text(""), text("use_vmac")),
        (text(""), text("use_vmac;vmac_xmit_base")),
        (text("use_vmac;vmac_xmit_base"), text("use_vmac;vmac_xmit_base")),
        (text(""), signed("receive-only")),
        (signed("receive-only"), signed("permissive")),
        (signed("permissive"), signed("enforce")),
        (signed("enforce"), both_keys(1)),
        (both_keys(1), both_keys(2)),
        (signed("enforce"), text("auth_hmac {;key 1 file:/etc/keepalived/key;active_key 1;}")),
        (text("version 3;advert_int 1"), text("version 3;advert_int 2")),
        (text("version 3"), text("version 3;v3_checksum_as_v2")),
        (
            text("virtual_ipaddress {;10.0.0.100;10.0.0.101;}"),
            text("virtual_ipaddress {;10.0.0.101;10.0.0.100;}"),
        ),
        (unicast(1, "2", "version 3;old_unicast_checksum"), unicast(2, "1", "version 3")),
        (unicast(1, "2", "unicast_ttl 10"), unicast(2, "1 min_ttl 10", "")),
        (unicast(1, "2", ""), text("unicast_peer {;10.0.0.1;}")),
    ] {
        for texts in [[node(150, &one), node(100, &other)], [node(150, &other), node(100, &one)]] {
            let found = cluster(&texts);
            assert_eq!(found.errors, [], "{texts:?}");
            assert!(found.findings.iter().all(|(_, one)| !one.text.contains("split brain")), "{found:?}");
            assert!(found.roles.len() == 1 && found.roles[0].contains("then b (100)"), "{found:?}");
        }
    }
}

#[test]
fn two_owners_that_ignore_adverts_are_split_brain() {
    let errors = |lines| cluster(&[node(255, lines), node(255, lines)]).errors.len();
    assert_eq!((errors("owner_ignore_adverts"), errors("")), (1, 0));
}

#[test]
fn every_pair_of_nodes_is_compared() {
    let modes = ["permissive", "enforce", "receive-only"];
    let found = cluster(&modes.map(|mode| node(100, &hmac(mode, 1, &[(1, "x")]))));
    assert!(matches!(&found.errors[..], [(2, error)] if error.text.contains("b uses")), "{found:?}");
}

#[test]
fn a_link_local_vip_and_a_vrid_may_be_reused_on_another_link() {
    let links = |priority, vrids: [u8; 2]| {
        let link = |number: usize| {
            let lines = format!(
                "virtual_router_id {};virtual_ipaddress {{;fe80::1;2001:db8:{number}::1;}};{}",
                vrids[number],
                hmac("enforce", 1, &[(1, ["x", "y"][number])])
            );
            node(priority, &lines)
                .replace("web", &format!("lan{number}"))
                .replace("eth0", &format!("eth{number}"))
        };
        if priority == 150 { link(0) + &link(1) } else { link(1) + &link(0) }
    };
    for vrids in [[51, 51], [51, 52]] {
        let found = cluster(&[links(150, vrids), links(100, vrids)]);
        assert!(found.errors.is_empty() && found.findings.is_empty() && found.roles.len() == 2, "{found:?}");
    }
}

fn split_brains(cluster: &Cluster) -> Vec<&(usize, super::super::Finding)> {
    cluster.errors.iter().filter(|(_, error)| error.text.starts_with("split brain")).collect()
}

/// Returns an instance that is named after its VRID. `;` separates the `vips`.
fn router(vrid: u8, priority: u8, vips: &str) -> String {
    node(priority, &format!("virtual_router_id {vrid};virtual_ipaddress {{;{vips};}}"))
        .replace("web", &format!("vi{vrid}"))
}

#[test]
fn a_vip_in_different_instances_on_two_nodes_is_split_brain() {
    let found = cluster(&[
        router(51, 150, "10.0.0.100;10.0.0.101") + &router(52, 100, "10.0.0.102"),
        router(51, 100, "10.0.0.100") + &router(52, 150, "10.0.0.102;10.0.0.101"),
    ]);
    let expected = "VIP 10.0.0.101 has VRID 51 on a and VRID 52 on b";
    assert!(matches!(split_brains(&found)[..], [(1, error)] if error.text.contains(expected)), "{found:?}");
}

#[test]
fn a_link_local_vip_is_contested_unless_the_other_vips_are_disjoint() {
    let errors = |one, other| split_brains(&cluster(&[router(51, 150, one), router(52, 100, other)])).len();
    assert_eq!(errors("fe80::1;2001:db8:1::1", "fe80::1;2001:db8:2::1"), 0);
    assert_eq!(errors("fe80::1;2001:db8:1::1", "fe80::1;2001:db8:1::1"), 1);
    assert_eq!(errors("fe80::1;2001:db8:1::1", "fe80::1"), 1);
}

#[test]
fn the_same_multicast_source_is_a_warning_unless_it_must_break_a_tie() {
    let with = |priority| cluster(&[150, priority].map(|one| node(one, "mcast_src_ip 10.0.0.1")));
    let found = with(100);
    assert_eq!(found.errors, []);
    assert!(matches!(&found.findings[..], [(1, one)] if one.text.contains("mcast_src_ip")), "{found:?}");
    assert!(matches!(&with(150).errors[..], [(1, error)] if error.code == "equal-priority"));
}

#[test]
fn a_node_that_tracks_fewer_checks_is_reported_whatever_their_names() {
    let blocks = "vrrp_script one {\nscript /bin/true\n}\nvrrp_script two {\nscript /bin/true\n}\n\
                  vrrp_track_process three {\nprocess haproxy\n}\n";
    for (first, second, expected) in [
        ("", "track_script {;one;}", Some((0, "b tracks `one` and a does not"))),
        ("track_script {;one;two;}", "track_script {;one;}", Some((1, "a tracks `two` and b does not"))),
        ("track_process {;three;}", "", Some((1, "a tracks `three` and b does not"))),
        ("track_script {;one;}", "track_script {;two;}", None),
        ("track_script {;one;}", "track_process {;three;}", None),
    ] {
        let found =
            cluster(&[node(150, first), node(100, second)].map(|text| format!("{blocks}{text}"))).findings;
        let found = found.iter().map(|(node, one)| (*node, one.text.split(',').next().unwrap()));
        assert_eq!(Vec::from_iter(found), Vec::from_iter(expected));
    }
}

#[test]
fn excluded_vips_are_compared() {
    let excluded = "virtual_ipaddress_excluded {;10.0.0.77/24;}";
    assert_eq!(cluster(&[node(150, excluded), node(100, excluded)]).errors, []);
    let found = cluster(&[node(150, excluded), node(100, "")]).errors;
    let is_expected =
        |one: &super::super::Finding| one.code == "addresses-differ" && one.text.contains("10.0.0.77");
    assert!(matches!(&found[..], [(1, one)] if is_expected(one)), "{found:?}");
}

#[test]
fn no_failover_is_promised_for_the_rest_of_a_sync_group() {
    let grouped = |priority, secret| {
        let mail =
            node(priority, "virtual_router_id 52;virtual_ipaddress {;10.0.0.200/24;}").replace("web", "mail");
        "vrrp_sync_group g {\ngroup {\nweb\nmail\n}\n}\n".to_owned()
            + &node(priority, &password("PASS", secret))
            + &mail
    };
    let promises = |secret| {
        let roles = cluster(&[grouped(150, "one"), grouped(100, secret)]).roles;
        roles.iter().filter(|role| role.contains("then b")).count()
    };
    assert_eq!((promises("one"), promises("two")), (2, 0));
}

#[test]
fn a_shared_lease_turns_the_error_into_a_warning() {
    let lease = "vrrp_takeover web {\nlease {\netcd http://127.0.0.1:2379\non_store_loss release\n}\n}\n";
    let found = cluster(&[node(150, "advert_int 1") + lease, node(100, "advert_int 2") + lease]);
    assert_eq!(found.errors, []);
    assert!(matches!(&found.findings[..], [(1, one)] if one.code == "interval-differs"), "{found:?}");
}

#[test]
fn nodes_lines_must_list_the_same_addresses_in_any_order() {
    let findings = |one: &str, other: &str| {
        let text = |priority, line: &str| format!("global_defs {{\n{line}\n}}\n{}", node(priority, ""));
        let found = cluster(&[text(150, one), text(100, other)]).findings;
        found
            .into_iter()
            .map(|(node, found)| format!("{node} {}: {}", found.code, found.text))
            .collect::<Vec<_>>()
    };
    let both = "nodes 10.0.0.1:1 10.0.0.2:1";
    assert_eq!(findings(both, "nodes 10.0.0.2:1 10.0.0.1:1"), [""; 0]);
    assert_eq!(findings(both, ""), [""; 0]);
    assert_eq!(
        findings(both, "nodes 10.0.0.2:1"),
        ["1 nodes-differ: `nodes` lists 10.0.0.1:1 on a but not on b; use the same line on all nodes"]
    );

    let [copy] = &findings("metrics 10.0.0.1:1", "metrics 10.0.0.1:1")[..] else { panic!("not one finding") };
    assert!(
        copy.starts_with("1 metrics-address-copied: a and b both have the `metrics` address 10.0.0.1"),
        "{copy}"
    );
    assert_eq!(findings("metrics 10.0.0.1:1", "metrics 10.0.0.2:1"), [""; 0]);
    for shared in ["0.0.0.0:1", "127.0.0.1:1", "10.0.0.100:1", "10.0.0.1:1 10.0.0.2:1"] {
        let line = format!("metrics {shared}");
        assert_eq!(findings(&line, &line), [""; 0], "{line}");
    }
}

#[test]
fn sync_daemons_must_have_the_same_id_port_and_group() {
    let text = |priority, options: &str| {
        format!("global_defs {{\nlvs_sync_daemon {options}\n}}\n{}", node(priority, ""))
    };
    for (options, differs) in [
        ("eth1 id 51 port 8848 group 224.0.0.81 ttl 2", false),
        ("eth0 inst web id 7", true),
        ("eth0 inst web port 8849", true),
        ("eth0 inst web group 224.0.0.82", true),
    ] {
        let found = cluster(&[text(150, "eth0 inst web"), text(100, options)]).findings;
        assert_eq!(found.iter().any(|(_, one)| one.code == "sync-daemon-differs"), differs, "{options}");
    }
}

#[test]
fn a_node_that_lacks_drain_connections_or_has_another_time_is_reported() {
    for (line, summary) in [
        ("drain_connections 60", None),
        ("drain_connections 30", Some("`drain_connections` is 60 on a and 30 on b")),
        ("", Some("a has `drain_connections` and b does not")),
    ] {
        let global = format!("global_defs {{\ndrain_connections 60\n}}\n{}", node(150, ""));
        let found = cluster(&[global, node(100, line)]).findings;
        let summaries: Vec<_> =
            found.iter().map(|(node, one)| (*node, one.code, one.text.split(',').next().unwrap())).collect();
        assert_eq!(summaries, Vec::from_iter(summary.map(|summary| (1, "drain-differs", summary))));
    }
}

#[test]
fn a_weight_that_only_equals_the_priority_difference_is_too_small() {
    for (weight, is_reported) in [(-20, true), (-21, false), (20, true), (21, false)] {
        let script = format!("vrrp_script one {{\nscript /bin/true\nweight {weight}\n}}\n");
        let found =
            cluster(&[100, 80].map(|priority| script.clone() + &node(priority, "track_script {;one;}")));
        let codes: Vec<_> = found.findings.iter().map(|(_, one)| one.code).collect();
        assert_eq!(codes.contains(&"weight-too-small"), is_reported, "{found:?}");
    }
}
