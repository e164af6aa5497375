//! The plans for edits that the simulations with random edits do not make.

use vrrpd_plan::{Facts, Peers, Plan, changed_probes, plan};
use vrrpd_proto::vrrp::State;

use crate::balance::harness;
use crate::vrrp::harness::models::{fenced, grouped};

const PLAIN: &str = "vrrp_script check {;probe tcp 127.0.0.1:80;interval 1;};\
    vrrp_instance web {;interface eth0;virtual_router_id 51;priority 150;track_script {;check;};\
    virtual_ipaddress {;10.0.0.100/24;};virtual_routes {;10.9.0.0/16 via 10.0.0.9;};};\
    vrrp_instance mail {;interface eth0;virtual_router_id 52;priority 90;virtual_ipaddress {;10.0.0.101/24;};};\
    virtual_server 10.0.0.100 80 {;lb_algo rr;lb_kind NAT;protocol TCP;real_server 10.1.0.1 80 {;weight 1;};};";
const TAKEOVERS: &str = "vrrp_service db {;agent /bin/true;params {;key hunter1;};};vrrp_service mta {;agent /bin/true;};\
    vrrp_takeover web {;services {;db;address;};lease {;etcd http://10.0.0.3:2379;on_store_loss release;};};\
    vrrp_takeover mail {;services {;address;mta;};};";

fn models(text: &str, from: &str, to: &str) -> [vrrpd_model::config::Model; 2] {
    assert!(text.contains(from), "{from}");
    [text.to_owned(), text.replace(from, to)].map(|text| harness::model(&text.replace(';', "\n")))
}

/// Plans an edit on a node on which `web` is MASTER and `mail` is BACKUP.
fn plan_of(text: &str, from: &str, to: &str, facts: Facts) -> Plan {
    let [old, new] = models(text, from, to);
    plan(
        &old,
        &new,
        &Facts { states: [("web".into(), State::Master), ("mail".into(), State::Backup)].into(), ..facts },
    )
}

#[test]
fn each_edit_is_listed_and_only_disruptive_ones_have_a_warning() {
    let group = "vrrp_sync_group both {;group {;web;mail;};};virtual_server";
    for (from, to, change, impacts) in [
        ("instance web", "instance www", "instance www: name web -> www", ""),
        ("priority 150", "priority 160", "priority 150 -> 160", ""),
        ("priority 150", "priority 140", "priority 150 -> 140", "VipMove web"),
        ("priority 90", "priority 200", "priority 90 -> 200", "VipMove mail"),
        ("priority 90", "priority 200;nopreempt", "nopreempt", ""),
        ("100/24;", "100/24;10.0.0.102/24;", "+ add VIP 10.0.0.102/24 of web", ""),
        ("100/24;", "100/24 label eth0:1;", "~ change VIP", "Interruption web"),
        ("101/24", "103/24", "- remove VIP 10.0.0.101/24 of mail", ""),
        ("via 10.0.0.9", "via 10.0.0.8", "+ add route 10.9.0.0/16 via 10.0.0.8", "Interruption web"),
        ("priority 150", "priority 150;no_accept", "accept", "Interruption web"),
        ("priority 150", "priority 150;use_vmac", "use_vmac", "Interruption web, InstanceRestart web"),
        ("priority 150", "priority 150;advert_int 2", "advert_int 1 -> 2", "SplitBrain web"),
        ("priority 150", "priority 150;track_interface {;eth1;}", "track_interface", "VipMove web"),
        ("interval 1", "interval 2", "~ change check check: interval 1 -> 2", ""),
        ("interval 1", "interval 1;rise 2;fall 3", "~ change check check: rise 1 -> 2, fall 1 -> 3", ""),
        ("interval 1", "interval 1;timeout 0.5", "~ change check check: timeout unset -> 0.5", "VipMove web"),
        ("virtual_server", group, "+ add sync group both", "VipMove mail, VipMove web"),
        ("server 10.0.0.100 80", "server_group g {;10.0.0.100 80;};virtual_server group g", "group:g", ""),
        ("100 80", "100 81", "- remove virtual server", "Interruption 10.0.0.100:80/tcp"),
        ("weight 1", "weight 2", "real server 10.1.0.1:80 of 10.0.0.100:80/tcp: weight 1 -> 2", ""),
        ("lb_algo rr", "lb_algo rr;persistence_timeout 60", "persistence_timeout unset -> 60", ""),
        ("10.1.0.1", "10.1.0.2", "- remove real server 10.1.0.1:80", "Interruption 10.0.0.100:80/tcp"),
    ] {
        let plan = plan_of(PLAIN, from, to, Facts::default());
        let found: Vec<_> = plan.impacts.iter().map(|one| format!("{:?} {}", one.kind, one.name)).collect();
        let text = plan.full_text();
        assert!(
            text.contains(change) && found.join(", ") == impacts && plan.rejection.is_none(),
            "{to}: {text}"
        );
    }
}

#[test]
fn a_new_priority_is_no_change_of_the_probe_line() {
    let text = PLAIN.replace("priority 150", "priority 150;probe tcp 127.0.0.1:81");
    for (priority, warning) in [(160, None), (140, Some("the priority of web falls"))] {
        let plan = plan_of(&text, "priority 150", &format!("priority {priority}"), Facts::default());
        let shown = plan.full_text();
        assert!(shown.lines().any(|line| line.ends_with(&format!("priority 150 -> {priority}"))), "{shown}");
        assert_eq!(plan.impacts.len(), usize::from(warning.is_some()), "{shown}");
        assert!(warning.is_none_or(|warning| shown.contains(warning)), "{shown}");
    }
}

#[test]
fn mail_and_snmp_settings_are_listed_separately() {
    let text =
        format!("global_defs {{;smtp_server 10.0.0.25;notification_email {{;ops@example.com;}};}};{PLAIN}");
    for (line, expected) in [
        ("smtp_alert", "email settings"),
        ("smtp_alert_vrrp", "email settings"),
        ("smtp_alert_checker", "email settings"),
        ("enable_traps", "SNMP settings"),
    ] {
        let plan = plan_of(&text, "smtp_server", &format!("{line};smtp_server"), Facts::default());
        assert_eq!(plan.changes[0].settings, [expected], "{line}");
    }
}

#[test]
fn a_probe_is_tried_only_if_its_result_could_have_a_new_effect() {
    for (from, to, count) in
        [(":80;", ":81;", 1), ("interval 1", "interval 2", 0), ("90;", "90;track_script {;check;};", 1)]
    {
        let [old, new] = models(PLAIN, from, to);
        assert_eq!(changed_probes(&old, &new).len(), count, "{to}");
    }
}

#[test]
fn an_identity_changes_only_in_maintenance_with_stopped_services() {
    let text = PLAIN.replace("priority", "nopreempt;priority") + TAKEOVERS;
    let swapped = TAKEOVERS.replace(";db;", ";mta;").replace("address;mta", "address;db");
    let both = || ["web".to_owned(), "mail".to_owned()].into();
    for (from, to, needs_maintenance) in [
        (TAKEOVERS, "", true),
        (TAKEOVERS, &swapped, true),
        (TAKEOVERS, &swapped.replace("db", "sql").replace("mta", "smtp"), true),
        ("mta", "smtp", false),
        ("10.0.0.3", "10.0.0.4", true),
        (":2379", ":2379 http://10.0.0.4:2379", false),
        ("priority 90", "priority 90;authentication {;auth_type PASS;auth_pass hunter2;}", true),
        ("priority 150", "priority 150;authentication {;auth_type PASS;auth_pass hunter2;}", false),
        ("hunter1", "hunter2", false),
    ] {
        for (facts, is_ready) in [
            (Facts { is_forced: true, ..Facts::default() }, false),
            (Facts { maintenance: both(), active_takeovers: both(), ..Facts::default() }, false),
            (Facts { maintenance: both(), ..Facts::default() }, true),
        ] {
            let plan = plan_of(&text, from, to, facts);
            assert_eq!(plan.rejection.is_some(), needs_maintenance && !is_ready, "{to}: {plan:?}");
            assert!(!format!("{plan:?}").contains("hunter"), "{plan:?}");
        }
    }
}

#[test]
fn an_instance_joins_a_running_takeover_only_in_maintenance() {
    let (mut old, new) = (grouped(150), grouped(150));
    old.sync_groups[0].members.pop();
    old.takeovers[0].members.pop();
    let rejection = plan(&old, &new, &Facts::default()).rejection.unwrap();
    assert!(rejection.message.contains("adds instance VJ to G"), "{rejection:?}");
}

#[test]
fn an_edit_that_cannot_be_tried_needs_force_only_if_a_mistake_would_endanger_a_service() {
    let plain = PLAIN.replace("priority", "unicast_peer {;10.0.0.2;};nopreempt;priority");
    let scripted = format!(
        "global_defs {{;script_user root;}};{}",
        plain.replace("probe tcp 127.0.0.1:80", "script /bin/true")
    );
    let services = plain.clone() + TAKEOVERS;
    for (text, from, to, warning, needs_force) in [
        (&plain, "10.0.0.2;", "10.0.0.22;", "split brain if 10.0.0.2 still runs web", false),
        (&plain, "10.0.0.2;", "10.0.0.2 min_ttl 250;", "changed TTL", false),
        (&scripted, "user root", "user nobody", "check check is new or changed", false),
        (&services, "10.0.0.2;", "10.0.0.2;10.0.0.5;", "", false),
        (&services, "10.0.0.2;", "10.0.0.22;", "still runs mail", true),
        (&services, "nopreempt;priority 150", "priority 150", "", false),
        (&services, "nopreempt;priority 90", "priority 90", "the VIPs of mail", false),
        (&services, "http:", "https:", "web loses its lease if", false),
        (&services, "mta", "smtp", "service smtp stops if it is running here", false),
    ] {
        for is_forced in [false, true] {
            let plan = plan_of(text, from, to, Facts { is_forced, ..Facts::default() });
            assert!(
                plan.full_text().contains(warning) && plan.impacts.is_empty() == warning.is_empty(),
                "{to}: {plan:?}"
            );
            assert_eq!(plan.rejection.is_some(), needs_force && !is_forced, "{to}: {plan:?}");
        }
    }
}

#[test]
fn other_etcd_credentials_need_force_on_a_master_with_fencing() {
    let (old, mut new) = (fenced(0, 150), fenced(0, 150));
    std::sync::Arc::make_mut(new.takeovers[0].lease.as_mut().unwrap()).access.is_encrypted = true;
    for state in [State::Master, State::Backup] {
        let facts = Facts { states: [(old.instances[0].name.clone(), state)].into(), ..Facts::default() };
        assert_eq!(plan(&old, &new, &facts).rejection.is_some(), state == State::Master);
    }
}

#[test]
fn the_plan_names_a_new_instance_that_starts_in_maintenance() {
    let added = "vrrp_instance api {;interface eth0;virtual_router_id 53;virtual_ipaddress {;10.0.0.103/24;};};virtual_server";
    for node_maintenance in [0, 2] {
        let facts = Facts { node_maintenance, ..Facts::default() };
        let text = plan_of(PLAIN, "virtual_server", added, facts).full_text();
        assert_eq!(text.contains("api starts in maintenance"), node_maintenance > 0, "{text}");
    }
}

#[test]
fn a_vip_that_moves_to_an_instance_with_another_master_is_a_split_brain() {
    let group = "vrrp_sync_group both {;group {;web;mail;};};";
    for (blocks, peers_have_edit, warns) in [("", false, true), ("", true, false), (group, false, false)] {
        let text = format!("{PLAIN}{blocks}");
        let [_, old] = models(&text, "101/24;", "101/24;10.0.0.102/24;");
        let [_, new] = models(&text, "100/24;", "100/24;10.0.0.102/24;");
        let mut facts = Facts::default();
        facts.cluster.compatible.extend(peers_have_edit.then(|| "web".to_owned()));
        let text = plan(&old, &new, &facts).full_text();
        for part in
            ["split brain: VIP 10.0.0.102 moves from mail to web", "maintenance on mail web", "all but one"]
        {
            assert_eq!(text.contains(part), warns, "{text}");
        }
    }
}

#[test]
fn an_untried_check_is_rejected_on_the_last_node_if_it_fails_on_a_peer() {
    let faulty = |object: &str| Peers {
        obstacles: vec![format!("lb2 is in FAULT ({object})")],
        faults: vec![object.to_owned().into()],
        ..Peers::default()
    };
    for (peers, warning, needs_force) in [
        (faulty("check check"), "lb2 is in FAULT", true),
        (faulty("interface eth1"), "lb2 is in FAULT", false),
        (Peers { has_standby: true, ..faulty("check check") }, "may move to another node", false),
    ] {
        for is_forced in [false, true] {
            let mut facts = Facts { is_forced, ..Facts::default() };
            facts.cluster.peers.insert("web".to_owned(), peers.clone());
            assert!(plan_of(PLAIN, "interval 1", "interval 2", facts.clone()).impacts.is_empty());
            let plan = plan_of(PLAIN, ":80;", ":81;", facts);
            assert!(plan.impacts.len() == 1 && plan.full_text().contains(warning), "{plan:?}");
            assert_eq!(plan.rejection.is_some(), needs_force && !is_forced, "{plan:?}");
        }
    }
}

#[test]
fn removing_an_etcd_endpoint_needs_force_on_a_master_with_fencing() {
    let (one, mut two) = (fenced(0, 150), fenced(0, 150));
    let lease = std::sync::Arc::make_mut(two.takeovers[0].lease.as_mut().unwrap());
    lease.servers.push("192.0.2.2:2379".parse().unwrap());
    for state in [State::Master, State::Backup] {
        let facts = Facts { states: [(one.instances[0].name.clone(), state)].into(), ..Facts::default() };
        assert!(plan(&one, &two, &facts).impacts.is_empty());
        assert_eq!(plan(&two, &one, &facts).rejection.is_some(), state == State::Master);
        assert!(plan(&two, &one, &Facts { is_forced: true, ..facts }).rejection.is_none());
    }
}

#[test]
fn a_change_to_on_store_loss_release_has_a_warning_on_the_master() {
    let text = PLAIN.replace("priority", "nopreempt;priority") + TAKEOVERS;
    let [release, keep] = models(&text, "loss release", "loss keep");
    for state in [State::Master, State::Backup] {
        let facts = Facts { states: [("web".to_owned(), state)].into(), ..Facts::default() };
        assert!(plan(&release, &keep, &facts).impacts.is_empty());
        let plan = plan(&keep, &release, &facts);
        assert_eq!(plan.full_text().contains("service db stops at once"), state == State::Master);
        assert!(plan.rejection.is_none(), "{plan:?}");
    }
}

#[test]
fn an_edit_of_the_vips_names_keepalived_unless_all_peers_run_vrrpd() {
    for (to, peers_answer, is_named) in [
        ("100/24;10.0.0.102/24;", false, true),
        ("102/24;", false, true),
        ("100/24;10.0.0.102/24;", true, false),
        ("100/24 label eth0:1;", false, false),
        ("100/24;};virtual_ipaddress_excluded {;10.0.0.102/24;", false, false),
    ] {
        let mut facts = Facts::default();
        facts.cluster.compatible.extend(peers_answer.then(|| "web".to_owned()));
        let text = plan_of(PLAIN, "100/24;", to, facts).full_text();
        assert_eq!(text.contains("keepalived 2.2, stop it"), is_named, "{to}: {text}");
    }
}

#[test]
fn another_interface_needs_the_order_with_maintenance() {
    let text = plan_of(PLAIN, "eth0;virtual_router_id 52", "eth1;virtual_router_id 52", Facts::default())
        .full_text();
    assert!(
        text.contains("split brain if eth1 is on another network") && text.contains("maintenance on mail"),
        "{text}"
    );
}

#[test]
fn an_edited_role_probe_that_fails_is_a_warning_only_on_the_node_with_the_role() {
    let [old, new] = models(&PLAIN.replace("interval 1", "selects_role"), ":80;", ":81;");
    for (state, warnings) in [(State::Fault, 0), (State::Master, 1)] {
        let facts = Facts {
            states: [("web".into(), state)].into(),
            probes: [("check".into(), Err("refused".into()))].into(),
            ..Facts::default()
        };
        assert_eq!(plan(&old, &new, &facts).impacts.len(), warnings, "{state}");
    }
}

#[test]
fn a_password_edit_on_an_isolated_node_does_not_announce_a_split_brain() {
    let text =
        PLAIN.replace("priority 150", "priority 150;authentication {;auth_type PASS;auth_pass wrong;}");
    for (is_isolated, expected) in [(true, "vrrpd cannot verify"), (false, "split brain if another node")] {
        let mut facts = Facts::default();
        facts.cluster.compatible.insert("web".to_owned());
        facts.cluster.peers.insert("web".to_owned(), Peers { is_isolated, ..Peers::default() });
        let last_line = plan_of(&text, "wrong", "right", facts).with_consequence("Reloaded");
        assert!(last_line.contains(expected), "{last_line}");
    }
}
