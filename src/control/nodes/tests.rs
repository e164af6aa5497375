//! Tests the assessment and the switchover queries on reports built from configurations.

mod reload;
mod switchover;

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::cluster::{NodeSettings, incompatible_keyword};
use vrrpd_plan::{Facts, Peers, Plan, plan};
use vrrpd_proto::health::Failure;
use vrrpd_proto::track::FailureKind;

use super::report::ServiceReport;
use super::*;
use crate::api::{FindingKind, ReportedServiceState, Timestamp};
use crate::test_support::model;

const NOW: u64 = 1000;
const WEB: (&str, u8, &str) = ("web", 51, "192.0.2.100");

fn time(seconds: u64) -> Timestamp {
    Timestamp::from_unix(Duration::from_secs(seconds))
}

/// Returns an instance from its name, VRID and VIPs.
fn block((name, vrid, vips): (&str, u8, &str), lines: &str) -> String {
    let vips = vips.replace(' ', "\n");
    format!(
        "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\n{lines}\nvirtual_ipaddress {{\n{vips}\n}}\n}}\n"
    )
}

/// Returns the report of node `number`. `state` applies to all instances: a VRRP state, followed by `maintenance` or
/// by the names of failing checks, of which those that end in `_role` have `selects_role`. Words with `+`
/// set the evidence for the verdict.
fn report(number: usize, configuration: &str, state: &str) -> NodeReport {
    let settings = NodeSettings::of(&model(configuration));
    let words: Vec<&str> = state.split(' ').collect();
    let checks = || {
        words[1..]
            .iter()
            .filter(|word| **word != "maintenance" && !word.starts_with('+'))
            .map(|name| Failure::Check((*name).to_owned()))
    };
    // Such a word ends with a number of seconds before now.
    let ago = |prefix| {
        words.iter().find_map(|word| Some(time(NOW - word.strip_prefix(prefix)?.parse::<u64>().ok()?)))
    };
    let instances = settings.instances.iter().map(|one| InstanceReport {
        probe_outage: ago("+outage").map(|until| OutageReport {
            master: [192, 0, 2, 1].into(),
            since: time(0),
            until,
            error: "refused".to_owned(),
            unresolved: !words.contains(&"+resolved"),
        }),
        acts_on_master: words.contains(&"+acts"),
        awaits_adverts: false,
        paused_probe: None,
        rank: None,
        rising_checks: Vec::new(),
        own_test: None,
        probe_has_passed: false,
        failed_successor: None,
        notifies: false,
        notified_at: None,
        verifies_move: false,
        failover_suspended: false,
        flapping: false,
        client_probe: words.iter().find_map(|word| {
            let state = word.strip_prefix("+probe_")?.to_owned().into();
            Some(ClientProbeReport {
                inherited: words.contains(&"+inherited"),
                follows_move: words.contains(&"+moved"),
                state,
                error: if words.contains(&"+no_result") { "" } else { "tcp 192.0.2.100:80 failed" }
                    .to_owned(),
                failure: words.contains(&"+local").then_some(FailureKind::Local),
                answered_at: words.contains(&"+answered").then(|| time(NOW - 1)),
                fails_after_ms: None,
                failed_paths: Vec::new(),
            })
        }),
        silent_link: words.iter().find(|word| word.starts_with("+group")).map(|word| SilentLink {
            group_master: [192, 0, 2, 2].into(),
            interface: Some("eth1".to_owned()),
            is_new: *word == "+group_new",
        }),
        name: one.name.clone(),
        state: words[0].to_owned().into(),
        since: ago("+since").unwrap_or(time(0)),
        priority: 200 - u8::try_from(number).unwrap(),
        holds_vip: words[0] == "master",
        maintenance: words.contains(&"maintenance"),
        abstains: false,
        adverts_blocked: false,
        source: (!words.contains(&"+no_source")).then(|| [192, 0, 2, u8::try_from(number).unwrap()].into()),
        master: words
            .iter()
            .find_map(|word| Some([192, 0, 2, word.strip_prefix("+from")?.parse().unwrap()].into())),
        master_lacks_vips: words.contains(&"+other_vips"),
        master_not_in_peers: words.contains(&"+not_in_peers"),
        outranks_master: words.contains(&"+outranks"),
        is_paused: words.contains(&"+paused"),
        foreign_vips: Vec::from_iter(words.contains(&"+foreign_vip").then(|| [192, 0, 2, 101].into())),
        rejects_master: words.contains(&"+rejects"),
        no_master: words.contains(&"+silence"),
        second_holder: words.contains(&"+duplicate").then(|| "192.0.2.9".to_owned()),
        service_down: words.contains(&"+lasting"),
        failing: checks().collect(),
        role_checks: checks().filter(|check| check.to_string().ends_with("_role")).collect(),
        waits_for: words.contains(&"+waits").then(|| "service db to start".to_owned()),
        services: Vec::new(),
    });
    NodeReport {
        schema: 1,
        node: format!("lb{number}"),
        version: "1".to_owned(),
        daemon_id: number.to_string(),
        at: time(NOW),
        instances: instances.collect(),
        checks: Vec::new(),
        drained_servers: None,
        outages: Vec::new(),
        settings,
    }
}

/// Returns the views of the first node, which has just polled the others.
fn views(reports: impl IntoIterator<Item = Option<NodeReport>>) -> Vec<NodeView> {
    let view = |(host, report): (u8, Option<NodeReport>)| {
        let contact = match report.map(Arc::new) {
            Some(report) if host == 1 => Contact::Local(report),
            Some(report) => Contact::Seen { report, at: time(NOW) },
            None => Contact::Unknown {
                reason: "refused".to_owned(),
                since: time(0),
                name: None,
                last_seen: None,
                in_maintenance: false,
            },
        };
        NodeView { address: ([192, 0, 2, host], 9165).into(), contact }
    };
    (1..).zip(reports).map(view).collect()
}

/// Returns a cluster that runs `web`, from the states of its nodes. `?` is an unknown node.
fn cluster(states: &str) -> Vec<NodeView> {
    let node = |(number, state)| (state != "?").then(|| report(number, &block(WEB, ""), state));
    views((1..).zip(states.split(", ")).map(node))
}

/// Returns the findings except unknown nodes, with `!` after the kind of those that raise an alert.
fn findings(views: &[NodeView]) -> Vec<String> {
    let all = Assessment::of(views).findings.into_iter().filter(|one| one.kind != FindingKind::UnknownNode);
    all.map(|one| format!("{}{} {}", one.kind, if one.alert.is_some() { "!" } else { "" }, one.message))
        .collect()
}

#[test]
fn each_combination_of_states_has_its_finding() {
    for (states, expected) in [
        ("master, backup, backup", ""),
        ("master a, backup a", "master_failing web is held by a failing node: check a is failing on lb1"),
        ("master, backup, ?", ""),
        ("backup, ?", ""),
        ("master, fault haproxy", "no_standby! web has no standby: lb2 is in FAULT (check haproxy)"),
        ("fault haproxy, master", "no_standby web has no standby: lb1 is in FAULT (check haproxy)"),
        (
            "master a, backup a b",
            "master_failing web is held by a failing node: check a is failing on lb1\n\
             no_standby! web has no standby: check b is failing on lb2",
        ),
        ("master, backup maintenance", "maintenance web has no standby: lb2 is in maintenance"),
        (
            "master, backup maintenance, ?",
            "no_standby! web has no standby: lb2 is in maintenance; 192.0.2.3 is unknown (refused)",
        ),
        ("master, fault a, backup", "node_degraded web cannot move to lb2: lb2 is in FAULT (check a)"),
        ("fault a, backup", "no_master web is on no node: lb1 is in FAULT (check a); lb2 is BACKUP"),
        ("master, backup, master", "split_brain! web has a split brain: the VIP is on lb1 and lb3"),
    ] {
        assert_eq!(findings(&cluster(states)).join("\n"), expected, "{states}");
    }
}

#[test]
fn the_verdict_combines_reports_and_adverts() {
    for (states, expected) in [
        ("master, backup +from1", "served OK lb1"),
        ("backup +from2, ?", "served OK 192.0.2.2"),
        ("backup +from9, backup +from9", "served OK 192.0.2.9"),
        ("fault a, backup +from9", "served OK 192.0.2.9"),
        // The reports are from before a failover.
        ("backup +from2, backup +from1", "served OK lb2"),
        ("backup +from3, master, backup", "standby_unknown OK lb3"),
        ("backup maintenance +silence, master", "no_standby WARNING lb2"),
        ("backup +silence, master", "no_standby WARNING lb2"),
        ("master, backup +silence", "no_standby WARNING lb1"),
        ("master, backup +silence +waits", "served OK lb1"),
        ("backup +from2, master a", "master_failing WARNING lb2"),
        ("backup +from2, master a +lasting", "master_failing CRITICAL lb2"),
        ("backup maintenance +silence, ?", "no_master CRITICAL "),
        ("backup +from2, backup +silence", "no_master CRITICAL "),
        ("backup +from2, master +duplicate", "split_brain CRITICAL "),
        ("fault a, ?", "unknown OK "),
        ("backup +from2, backup +no_source +waits", "no_master CRITICAL "),
        ("backup +from9, backup +no_source +waits", "served OK 192.0.2.9"),
        // Without `nodes`.
        ("backup +from2", "served OK 192.0.2.2"),
        ("backup +from2 +other_vips", "no_master CRITICAL "),
        ("backup maintenance +from2 +other_vips", "master_failing WARNING "),
        ("master", "standby_unknown OK lb1"),
        ("backup", "unknown OK "),
        ("fault a +from2", "standby_unknown OK 192.0.2.2"),
        ("fault a +silence", "no_master CRITICAL "),
    ] {
        let vip = verdict(&cluster(states));
        let (verdict, severity) = (vip.verdict.as_str(), vip.severity.label());
        assert_eq!(format!("{verdict} {severity} {}", vip.holder.unwrap_or_default()), expected, "{states}");
        assert_eq!(vip.remedy.is_some(), severity == "CRITICAL", "{states}");
    }
}

/// Returns the verdict of the first node. A single state is a node without `nodes`.
fn verdict(views: &[NodeView]) -> crate::api::VipStatus {
    if let [own] = views { local_verdicts(own) } else { Assessment::of(views).vips }.remove(0)
}

/// Lists the problems that a verdict adds to those of the node.
fn problems(vip: &crate::api::VipStatus) -> String {
    vip.problems
        .iter()
        .map(|one| format!("{} {}", one.severity.as_str(), one.kind.code().unwrap()))
        .collect::<Vec<_>>()
        .join(", ")
}

#[test]
fn only_a_client_probe_shows_that_a_vip_is_served() {
    let failure = "web is held by lb1, but the client probe from lb2 fails: tcp 192.0.2.100:80 failed";
    for (states, message, expected) in [
        ("master, backup +from1", "web is held by lb1, with lb2 as standby", ""),
        ("master, backup +from1 +probe_pending", "web is held by lb1, with", ""),
        ("master, backup +from1 +probe_future", "web is held by lb1, with", ""),
        ("master, backup +from1 +probe_passing", "web is served by lb1 (verified by lb2), with lb2 as", ""),
        ("backup +from2 +probe_passing", "web is served by 192.0.2.2 (verified by lb1), with", ""),
        ("master, backup +from1 +probe_failing", failure, "critical client_probe_failed"),
        ("master, fault a +from1 +probe_failing", failure, "critical client_probe_failed"),
        ("backup +from2 +probe_failing", "web is held by 192.0.2.2, but", "critical client_probe_failed"),
        (
            "master a +lasting, backup +from1 +probe_failing",
            "web is held by a failing node",
            "critical master_failing, critical client_probe_failed",
        ),
        // Another node's success makes the failure a problem of the observer alone.
        ("master, backup +from1 +probe_failing, backup +from1 +probe_passing", "web is served", ""),
        (
            "backup +from2 +probe_failing, master, backup +from2 +probe_passing",
            "web is served by lb2 (verified by lb3)",
            "warning client_probe_failed",
        ),
        // The reports are from before a failover.
        (
            "master +since0, backup +from3 +probe_failing, backup +from1",
            "web is held by lb1, but has not answered since the client probe from lb2 failed",
            "critical client_probe_failed",
        ),
        ("master, backup +from3 +probe_passing, ?", "web is held by lb1, with", ""),
        ("backup +from2, backup +from1 +probe_passing", "web is held by lb2", ""),
    ] {
        let vip = verdict(&cluster(states));
        assert!(vip.message.starts_with(message), "{states}: {}", vip.message);
        assert_eq!(problems(&vip), expected, "{states}");
    }
}

#[test]
fn a_failed_client_probe_is_critical_through_a_move_until_a_probe_succeeds() {
    for (states, is_critical) in [
        // lb1 has failed, and lb2 takes over.
        ("backup +since0, backup +from1 +probe_failing", true),
        ("backup +since0, backup +outage0", true),
        ("master, backup +outage0", true),
        ("master, master +since0 +outage0", true),
        ("backup +from2 +probe_pending +moved +no_result, backup +from1 +probe_failing", true),
        ("backup +from2 +probe_pending +moved +no_result, master +since2 +outage2", true),
        ("backup +from2 +probe_pending +moved, master +since30 +outage30", true),
        ("backup +from2 +probe_failing +inherited +no_result +outage1, master", true),
        // A probe has succeeded.
        ("backup +from2 +probe_passing, master +since2 +outage2", false),
        ("backup +from2 +probe_pending +moved +answered, master +since2 +outage2", false),
        ("backup +from2 +probe_pending +moved, master +since2 +outage2 +resolved", false),
        // The observer has restarted, or the outage is long past.
        ("backup, master +since2 +outage2", false),
        ("backup +from2 +probe_pending +no_result, master +since2 +outage2", false),
        ("backup +from2 +probe_pending +moved, master +since90 +outage90", false),
    ] {
        let problems = problems(&verdict(&cluster(states)));
        assert_eq!(problems.contains("critical client_probe_failed"), is_critical, "{states}");
    }
}

#[test]
fn a_script_that_only_the_master_has_gives_it_the_startup_time() {
    for (master, observer, is_critical) in [
        ("master +acts +since10", "", false),
        ("backup +acts", "", false),
        ("master +since10", "", true),
        ("master +acts +since40", "", true),
        ("master +acts +since10", " +answered", true),
        ("master +acts +since10", " +inherited", true),
        ("master +acts +since10", " +outage10", true),
    ] {
        let states = format!("backup +from2 +probe_failing +moved{observer}, {master}");
        let problems = problems(&verdict(&cluster(&states)));
        assert_eq!(problems.contains("critical client_probe_failed"), is_critical, "{states}");
    }
}

#[test]
fn a_silent_member_of_a_sync_group_is_critical_only_if_its_vip_is_known_to_be_lost() {
    let without_web = |state| Some(report(2, &block(("db", 52, "192.0.2.101"), ""), state));
    let own = |state| Some(report(1, &block(WEB, ""), state));
    for (views, message, expected) in [
        (cluster("backup +silence +group"), "lb1 does not hear it on eth1", "warning adverts_missing"),
        (cluster("backup +silence +group_new, ?"), "does not hear it", "warning adverts_missing"),
        (
            views([own("backup +silence +group_new"), without_web("master")]),
            "on no node yet",
            "warning no_master",
        ),
        (views([own("backup +silence +group"), without_web("master")]), "on no node:", "critical no_master"),
        (cluster("backup +silence"), "on no node:", "critical no_master"),
    ] {
        let vip = verdict(&views);
        assert!(vip.message.contains(message), "{}", vip.message);
        assert_eq!(problems(&vip), expected, "{}", vip.message);
        // Alert rules match this verdict whatever its severity is.
        assert_eq!(vip.verdict.as_str() == "no_master", expected.starts_with("critical"), "{}", vip.message);
    }
}

#[test]
fn a_master_that_has_stopped_answering_polls_raises_an_alert() {
    let mut views = cluster("backup +from2, ?");
    assert_eq!(findings(&views), [""; 0], "keepalived has never answered");
    let Contact::Unknown { name, .. } = &mut views[1].contact else { panic!("{views:?}") };
    *name = Some("lb2".to_owned());
    assert!(
        findings(&views).concat().starts_with("master_unreachable! web is held by 192.0.2.2, which still")
    );
}

#[test]
fn the_verdict_says_why_a_failing_master_keeps_the_vip() {
    let nopreempt = |number, state| Some(report(number, &block(WEB, "nopreempt"), state));
    for (views, reason) in [
        (
            cluster("master a +lasting, backup"),
            "too small for a failover, because lb1 still has priority 199 and lb2 has 198",
        ),
        (
            views([nopreempt(1, "backup"), nopreempt(2, "master a +lasting")]),
            "lb1 does not take over, because it has `nopreempt`",
        ),
        (
            cluster("master a +lasting"),
            "so the `weight` is too small, or the backups have `nopreempt` or fail too",
        ),
        (cluster("master a +lasting, backup a"), "check a is failing on lb1"),
    ] {
        let message = verdict(&views).message;
        assert!(message.ends_with(reason), "{message}");
    }
}

#[test]
fn a_failed_stop_is_the_reason_and_gets_its_own_advice() {
    let mut master = report(1, &block(WEB, ""), "master a +lasting");
    let service = ServiceReport { name: "db".to_owned(), state: ReportedServiceState::StopFailed };
    master.instances[0].services.push(service);

    let vip = verdict(&views([Some(master), Some(report(2, &block(WEB, ""), "backup"))]));
    assert!(vip.message.ends_with("can take over, because service db failed to stop"), "{}", vip.message);
    assert!(vip.remedy.unwrap().ends_with("run `vrrpd service db cleanup`."));
}

#[test]
fn advice_depends_on_what_is_known_about_the_other_nodes() {
    for (states, expected) in [
        ("master a +lasting, backup", ". Run `vrrpd switchover --release web` on lb1, and then repair"),
        ("backup +silence, ?", "Add the instance on the node that is MASTER of its sync group"),
        ("fault a +silence, ?", "Repair any one"),
        ("master a +lasting, backup a", "is failing on lb1. Repair"),
        ("backup maintenance +silence, ?", "on lb1 if no other node has the VIP"),
        ("master, backup maintenance +silence", "lb2 is in maintenance and receives no adverts"),
    ] {
        let vip = Assessment::of(&cluster(states)).vips.remove(0);
        let text = format!("{}. {}", vip.message, vip.remedy.unwrap_or_default());
        assert!(text.contains(expected), "{states}: {text}");
    }
}

#[test]
fn reports_from_before_and_after_a_failover_are_neither_two_masters_nor_none() {
    for state in ["master", "backup"] {
        for (changed, count) in [(NOW - 2, 0), (NOW - 4, 1)] {
            let mut views = cluster(&format!("{state}, {state}"));
            let (mut own, mut other) =
                (views[0].report().unwrap().clone(), views[1].report().unwrap().clone());
            own.instances[0].since = time(changed);
            // The other node's clock is far ahead.
            other.at = time(100 * NOW);
            other.instances[0].since = time(99 * NOW + 500);
            views[0].contact = Contact::Local(Arc::new(own));
            views[1].contact = Contact::Seen { report: Arc::new(other), at: time(NOW - 3) };
            assert_eq!(findings(&views).len(), count, "{state} since {changed}");
        }
    }
}

#[test]
fn instances_are_matched_and_compared_as_by_the_cluster_lint() {
    let password = |secret| format!("authentication {{\nauth_type PASS\nauth_pass {secret}\n}}");
    let db = ("db", 52, "192.0.2.101");
    for (ours, theirs, state, expected) in [
        (block(WEB, ""), block(("www", 51, WEB.2), ""), "backup", ""),
        (block(WEB, &password("one")), block(WEB, &password("two")), "backup", ""),
        (
            block(("db", 52, "192.0.2.101 192.0.2.77"), ""),
            block(db, ""),
            "backup",
            "config_drift! db differs: lb1 has the address 192.0.2.77 and lb2 does not",
        ),
        (
            block(WEB, &password("one")),
            block(WEB, ""),
            "backup",
            "config_drift! web differs: lb1 uses `auth_type PASS`",
        ),
        (
            block(WEB, "") + &block(db, ""),
            block(WEB, ""),
            "backup",
            "no_standby! db has no standby: no other node has",
        ),
        (
            block(WEB, ""),
            block(("web", 52, WEB.2), ""),
            "master",
            "split_brain! 192.0.2.100 has a split brain",
        ),
    ] {
        let found =
            findings(&views([Some(report(1, &ours, "master")), Some(report(2, &theirs, state))])).join("\n");
        assert!(
            found.starts_with(expected) && found.is_empty() == expected.is_empty(),
            "{expected}: {found}"
        );
    }
}

#[test]
fn thousands_of_instances_with_one_vrid_fit_into_a_reply_and_are_matched() {
    let instance = |number: u32| {
        let vips = format!("fe80::1 2001:db8:{number:x}::1");
        block((&format!("customer_vlan_{number}"), 51, &vips), "version 3")
            .replace("eth0", &format!("bond0.{number}"))
    };
    let own = report(1, &(0..4000).map(instance).collect::<String>(), "master");
    let json = serde_json::to_vec(&own).unwrap();
    assert!(json.len() < 2 << 20, "{}", json.len());
    let mut other = NodeReport::parse(&json).unwrap();
    other.settings.instances.reverse();
    for instance in &mut other.instances {
        instance.state = crate::api::InstanceState::Backup;
    }
    let views = views([Some(own), Some(other)]);
    let Assessment { vips, findings, .. } = Assessment::of(&views);
    assert_eq!((vips.len(), findings.first()), (4000, None));
}

#[test]
fn the_overview_is_built_again_only_after_a_poll_or_a_change_on_this_node() {
    type Edit = fn(&mut Contact);
    let cache = OverviewCache::default();
    let mut views = cluster("master, backup");
    let mut last = cache.get(&views).unwrap();
    let changes: [(Edit, bool); 3] = [
        (|contact| edit_local(contact, |report| report.at = time(NOW + 5)), true),
        (|contact| edit_local(contact, |report| report.instances[0].priority = 1), false),
        (
            |contact| {
                if let Contact::Seen { at, .. } = contact {
                    *at = time(NOW + 5);
                }
            },
            false,
        ),
    ];
    for (step, (change, is_reused)) in changes.into_iter().enumerate() {
        for view in &mut views {
            change(&mut view.contact);
        }
        let next = cache.get(&views).unwrap();
        assert_eq!(Arc::ptr_eq(&last, &next), is_reused, "step {step}");
        last = next;
    }
    assert_eq!(cache.get(&[]), None);
}

fn edit_local(contact: &mut Contact, edit: fn(&mut NodeReport)) {
    if let Contact::Local(report) = contact {
        edit(Arc::make_mut(report));
    }
}

#[test]
fn a_peer_cannot_make_the_overview_arbitrarily_large() {
    let instance = |number: u32| {
        let vip = std::net::Ipv4Addr::from(0x0a00_0000 + number).to_string();
        block((&format!("i{number}"), 7, &vip), "").replace("eth0", &format!("eth{number}"))
    };
    let many: String = (0..1100).map(instance).collect();
    let views = views([Some(report(0, &block(WEB, ""), "master")), Some(report(1, &many, "master"))]);
    let status = overview::overview(&views);
    assert_eq!(status.instances.len(), 1 + overview::MAX_FOREIGN_ROUTERS);
    assert_eq!(status.instances[0].name, "web");
    let Assessment { vips, findings, .. } = Assessment::of(&views);
    assert!(status.findings.len() < findings.len());
    assert_eq!(status.instances.len() + status.findings.len() + status.omitted, vips.len() + findings.len());
}

#[test]
fn a_report_of_this_or_a_later_version_is_read_and_escaped() {
    let json = r#"{"schema":1,"node":"lb\u001b2","version":"9","at":"2030-01-01T00:00:00Z","later":[1],
        "instances":[{"name":"web","state":"backup","since":"2030-01-01T00:00:00Z","priority":100,"later":1}],
        "settings":{"instances":[{"name":"web","vrid":51,"family":"V4","interface":"eth0","priority":100,
        "advert_interval":{"V2":1},"down_timer_adverts":3,"transport":{"Multicast":{"group":"224.0.0.18"}},
        "authentication":{"type":"later","key":1},"addresses":["192.0.2.100"],"later":{}}]}}"#;
    let other = NodeReport::parse(json.as_bytes()).unwrap();
    assert_eq!(other.node, "lb\\x1b2");
    assert_eq!(findings(&views([Some(report(1, &block(WEB, ""), "master")), Some(other)])), [""; 0]);
}

/// Returns the answer to a switchover of `names`, as the text of a refusal or the name of the variant.
fn before(views: &[NodeView], names: &[&str], to: Option<&str>, release: bool) -> String {
    let names = names.iter().map(|name| (*name).to_owned()).collect();
    match (SwitchoverQuery::Before { names, to: to.map(str::to_owned), release }).answer(views) {
        SwitchoverAnswer::Refused(text) => text,
        answer => format!("{answer:?}"),
    }
}

#[test]
fn a_sync_group_needs_one_node_that_can_take_all_its_members() {
    let text = block(WEB, "") + &block(("db", 52, "192.0.2.101"), "");
    let text = text + "vrrp_sync_group both {\ngroup {\nweb\ndb\n}\n}\n";
    let backup = |number: usize| {
        let mut report = report(number, &text, "backup");
        report.instances[number - 2].failing.push(Failure::Check("a".to_owned()));
        Some(report)
    };
    let views = views([Some(report(1, &text, "master")), backup(2), backup(3)]);
    let text = before(&views, &["db"], None, false);
    assert!(text.starts_with("both: "), "{text}");
}

#[test]
fn a_takeover_is_complete_when_the_new_master_has_the_vip_and_its_services() {
    let query = SwitchoverQuery::After {
        moved: vec!["web".to_owned()],
        to: Some("lb2".to_owned()),
        peers: Vec::new(),
    };
    let progress = |views: &[NodeView]| format!("{:?}", query.answer(views));
    assert!(progress(&cluster("backup, backup, master")).contains("Stuck(\"lb3 took over instead of lb2"));
    assert!(progress(&cluster("backup, master a")).contains("Failing(\"check a is failing on lb2"));
    assert!(progress(&cluster("backup, master, master")).contains("Stuck(\"lb2 and lb3 are MASTER"));
    assert!(progress(&cluster("backup, ?")).contains("Unknown"));
    assert!(progress(&cluster("backup, fault a")).contains("Stuck(\"no node holds the VIP: lb2 is in FAULT"));
    for (holds_vip, state, expected) in [
        (true, "running", "Complete(\"lb2\")"),
        (true, "starting", "Waiting(\"service db is starting on lb2\")"),
        (true, "retrying", "Stuck(\"service db is retrying on lb2\")"),
        (false, "running", "Stuck(\"a VIP or route is missing on lb2"),
    ] {
        let mut master = report(2, &block(WEB, ""), "master");
        master.instances[0].holds_vip = holds_vip;
        master.instances[0]
            .services
            .push(ServiceReport { name: "db".to_owned(), state: state.to_owned().into() });
        let found = progress(&views([Some(report(1, &block(WEB, ""), "backup")), Some(master), None]));
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn unicast_addresses_are_not_drift_if_the_adverts_evidently_pass_through_nat() {
    let unicast =
        |own, peer| block(WEB, &format!("unicast_src_ip 10.0.0.{own}\nunicast_peer {{\n10.0.0.{peer}\n}}"));
    for (masters_peer, count) in [(12, 0), (2, 2)] {
        let reports = [report(1, &unicast(1, masters_peer), "master"), report(2, &unicast(2, 11), "backup")];
        assert_eq!(findings(&views(reports.map(Some))).len(), count, "{masters_peer}");
    }
}

#[test]
fn a_vrid_mismatch_reports_the_missing_standby_once() {
    let theirs = block(("web", 52, WEB.2), "");
    let mut found =
        findings(&views([Some(report(1, &block(WEB, ""), "master")), Some(report(2, &theirs, "master"))]));
    found.retain(|finding| finding.starts_with("no_standby"));
    assert_eq!(
        found,
        ["no_standby! web has no standby: no other node has an instance with the same VRID and VIP"]
    );
}

/// Returns a cluster that runs `web`, from the last octets of each node's VIPs and its state.
fn with_vips(nodes: &[(&str, &str)]) -> Vec<NodeView> {
    views(nodes.iter().enumerate().map(|(index, (octets, state))| {
        let vips: Vec<String> = octets.split(' ').map(|octet| format!("192.0.2.{octet}")).collect();
        Some(report(index + 1, &block(("web", 51, &vips.join(" ")), ""), state))
    }))
}

#[test]
fn vips_that_the_master_lacks_are_not_reported_as_served() {
    for (own, masters, expected) in [
        (("100", "backup +from2 +other_vips"), "10", "CRITICAL web is on no node: 192.0.2.2 is MASTER"),
        (("100 101", "backup +from2"), "100", "WARNING web is only partly held by lb2"),
        (("100", "backup +from2"), "100 101", "OK web is held by lb2"),
        // The master has just been corrected.
        (("100", "backup +from2 +other_vips"), "100", "OK web is held by lb2"),
    ] {
        let vip = Assessment::of(&with_vips(&[own, (masters, "master")])).vips.remove(0);
        let text = format!("{} {}", vip.severity.label(), vip.message);
        assert!(text.starts_with(expected), "{own:?}: {text}");
    }
}

#[test]
fn failed_real_servers_are_no_reason_for_a_switchover() {
    let [mut master, backup] =
        [(1, "master +lasting"), (2, "backup")].map(|(number, state)| report(number, &block(WEB, ""), state));
    master.instances[0].failing.push(Failure::Quorum("192.0.2.100:80/tcp".to_owned()));
    let views = views([Some(master), Some(backup)]);
    let vip = Assessment::of(&views).vips.remove(0);
    assert_eq!(vip.remedy.unwrap(), "Repair the failure on lb1.");
}

/// Returns a configuration with `web` and `db` in the sync group `both`.
fn grouped() -> String {
    block(WEB, "")
        + &block(("db", 52, "192.0.2.101"), "")
        + "vrrp_sync_group both {\ngroup {\nweb\ndb\n}\n}\n"
}

#[test]
fn a_sync_group_does_not_move_to_a_node_that_lacks_a_member() {
    let (group, merged) = (grouped(), block(("web", 51, "192.0.2.100 192.0.2.101"), ""));
    let pair = |nodes: [(&String, &str); 2]| {
        views((1..).zip(nodes).map(|(number, (text, state))| Some(report(number, text, state))))
    };
    for (other, is_lost) in [(block(WEB, ""), true), (grouped(), false), (merged, false)] {
        let after = SwitchoverQuery::After { moved: vec!["both".to_owned()], to: None, peers: Vec::new() };
        let rejoin = SwitchoverQuery::Rejoin { names: Vec::new(), needs_health: false };
        for text in [
            before(&pair([(&group, "master"), (&other, "backup +from1")]), &[], None, false),
            format!("{:?}", after.answer(&pair([(&group, "backup"), (&other, "master")]))),
            format!(
                "{:?}",
                rejoin.answer(&pair([(&other, "backup maintenance +from2"), (&group, "master")]))
            ),
        ] {
            assert_eq!(text.contains("lacks db (192.0.2.101)"), is_lost, "{other}: {text}");
        }
    }
}

#[test]
fn changing_vmac_xmit_base_isolates_a_node_but_adding_it_with_the_vmac_does_not() {
    for (lines, expected) in [("use_vmac", Some("vmac_xmit_base")), ("", None)] {
        let [old, new] = [lines, "use_vmac\nvmac_xmit_base"].map(|lines| model(&block(WEB, lines)));
        assert_eq!(incompatible_keyword(&old.instances[0], &new.instances[0]), expected);
    }
}

#[test]
fn a_member_that_only_the_backup_has_does_not_make_its_sync_group_flap() {
    let reports = [report(1, &grouped(), "backup"), report(2, &block(WEB, "priority 150"), "master")];
    let found = findings(&views(reports.map(Some))).concat();
    assert!(found.contains("define the same groups") && !found.contains("flaps"), "{found}");
}

#[test]
fn a_node_that_lacks_a_virtual_server_of_the_vip_is_unfit_as_master() {
    let node = |number, servers: &[&str], state| {
        let server = |name: &&str| {
            format!(
                "virtual_server {name} {{\nlb_algo rr\nlb_kind NAT\nprotocol TCP\nreal_server 10.0.0.1 80 {{\n}}\n}}\n"
            )
        };
        Some(report(number, &(block(WEB, "") + &servers.iter().map(server).collect::<String>()), state))
    };
    let (http, https) = ("192.0.2.100 80", "192.0.2.100 443");
    for (ours, theirs, expected) in [
        (&[http, https][..], &[http][..], "lb2 lacks virtual server 192.0.2.100 443 (TCP)\n"),
        (&["fwmark 3"], &[], "lb2 lacks virtual server fwmark 3\n"),
        (&[http], &[http, https], "Verified"),
        (&[http], &["fwmark 3"], "lb2 lacks virtual server 192.0.2.100 80 (TCP)\n"),
        (&["fwmark 4"], &["fwmark 3"], "Verified"),
        (&["192.0.2.7 80"], &[], "Verified"),
    ] {
        let mut views = views([node(1, ours, "master"), node(2, theirs, "backup")]);
        let text = before(&views, &[], None, false);
        assert!(text.contains(expected), "{ours:?}, {theirs:?}: {text}");
        let after_failover =
            findings(&self::views([node(1, ours, "backup"), node(2, theirs, "master")])).concat();
        assert_eq!(
            after_failover.contains("only partly held by lb2"),
            expected != "Verified",
            "{after_failover}"
        );
        edit_local(&mut views[0].contact, |report| {
            for block in ["192.0.2.100 80", "192.0.2.100 443", "fwmark 3"] {
                report.settings.allowed_lints.allow("servers-differ", block);
            }
        });
        assert_eq!(before(&views, &[], None, false), "Verified");
    }
}

#[test]
fn a_node_does_not_return_to_preempt_while_only_its_virtual_server_fails() {
    for (own, masters, priority, is_refused) in [
        ("backup maintenance +from2", false, 250, true),
        ("backup +from2", false, 250, true),
        ("backup maintenance +from2", true, 250, false),
        ("backup maintenance +from2", false, 1, false),
    ] {
        let [mut own, mut master] =
            [(1, own), (2, "master")].map(|(number, state)| report(number, &block(WEB, ""), state));
        let failure = Failure::Quorum("192.0.2.100:80/tcp".to_owned());
        master.instances[0].failing.extend(masters.then(|| failure.clone()));
        own.instances[0].failing.push(failure);
        own.instances[0].priority = priority;
        let answer = SwitchoverQuery::Rejoin { names: Vec::new(), needs_health: false }
            .answer(&views([Some(own), Some(master)]));
        assert_eq!(format!("{answer:?}").contains("80/tcp is failing on lb1"), is_refused, "{answer:?}");
    }
}

#[test]
fn a_backup_ignores_the_masters_report_of_a_split_brain_with_itself() {
    let mut master = report(2, &block(WEB, ""), "master");
    master.instances[0].second_holder = Some("192.0.2.1".to_owned());
    assert_eq!(findings(&views([Some(report(1, &block(WEB, ""), "backup +from2")), Some(master)])), [""; 0]);
}

#[test]
fn the_remedy_for_a_changed_ipvs_table_is_a_reload() {
    let mut master = report(1, &block(WEB, ""), "master +lasting");
    master.instances[0].failing.push(Failure::IpvsService("192.0.2.100:80/tcp".to_owned()));
    let vip = local_verdicts(&views([Some(master)])[0]).remove(0);
    assert!(vip.remedy.unwrap().contains("`vrrpd reload`"));
}

#[test]
fn each_instance_knows_the_master_that_combines_its_vip_with_others() {
    let separate = block(WEB, "") + &block(("db", 52, "192.0.2.101"), "");
    for vrid in [61, 41] {
        let combined = block(("all", vrid, "192.0.2.100 192.0.2.101"), "");
        let reports = [report(1, &separate, "backup maintenance +from2"), report(2, &combined, "master")];
        let views = views(reports.map(Some));
        for vip in &Assessment::of(&views).vips[..2] {
            assert_eq!(vip.holder.as_deref(), Some("lb2"), "{vrid}: {vip:?}");
            let answer =
                SwitchoverQuery::Rejoin { names: vec![vip.name.clone()], needs_health: false }.answer(&views);
            assert!(
                format!("{answer:?}").contains("could become MASTER too"),
                "{vrid} {}: {answer:?}",
                vip.name
            );
        }
    }
}

#[test]
fn a_master_does_not_hold_the_vips_that_only_a_backup_has_combined_with_its_own() {
    let separate = block(WEB, "") + &block(("db", 52, "192.0.2.101"), "");
    for vrid in [51, 52] {
        for (state, expected) in [("backup maintenance +silence", None), ("master", Some("lb1"))] {
            let mut own = report(1, &separate, "master");
            own.instances[1] = report(1, &separate, state).instances.remove(1);
            let combined = block(("web", vrid, "192.0.2.100 192.0.2.101"), "");
            let views = views([Some(own), Some(report(2, &combined, "backup maintenance"))]);
            let db = Assessment::of(&views).vips.remove(1);
            assert_eq!(db.holder.as_deref(), expected, "{vrid}: {db:?}");
            let text = findings(&views).join("\n");
            assert_eq!(text.contains("db is on no node"), expected.is_none(), "{vrid}: {text}");
            assert!(expected.is_none() || !text.contains("only partly held"), "{vrid}: {text}");
        }
    }
}

#[test]
fn a_vrid_difference_concerns_only_the_instance_with_the_vip_whatever_its_name_on_the_peer() {
    let other = |name, vrid, vip| block((name, vrid, vip), "");
    let own = block(WEB, "") + &other("db", 52, "192.0.2.101");
    let swapped = other("db", 61, WEB.2) + &other("web", 52, "192.0.2.101");
    let views =
        views([report(1, &own, "backup maintenance +from2"), report(2, &swapped, "master")].map(Some));
    for (name, is_refused) in [("web", true), ("db", false)] {
        let answer =
            SwitchoverQuery::Rejoin { names: vec![name.to_owned()], needs_health: false }.answer(&views);
        assert_eq!(matches!(answer, SwitchoverAnswer::Refused(_)), is_refused, "{name}: {answer:?}");
        assert_eq!(format!("{answer:?}").contains("because web differs"), is_refused, "{name}: {answer:?}");
    }
}

/// Returns the report of a node that has a virtual server for each of `protocols`, all with one group.
fn group_director(number: usize, entries: &str, protocols: &[&str], state: &str) -> NodeReport {
    let mut text = block(WEB, "") + &format!("virtual_server_group g {{\n{entries}\n}}\n");
    for protocol in protocols {
        let real = if *protocol == "TCP" { "10.0.0.1" } else { "10.0.0.2" };
        text += &format!(
            "virtual_server group g {{\nlb_algo rr\nlb_kind DR\nprotocol {protocol}\nreal_server {real} {{\n}}\n}}\n"
        );
    }
    report(number, &text, state)
}

#[test]
fn the_protocols_of_a_virtual_server_are_compared() {
    let node = |number, protocols, state| group_director(number, "192.0.2.100 53", protocols, state);
    let master = node(1, &["UDP", "TCP"], "master");
    for (protocols, expected, is_drift) in [
        (&["TCP"][..], "lb2 lacks virtual server 192.0.2.100 53 (UDP)\n", true),
        (&["TCP", "UDP"], "Verified", false),
    ] {
        let backup = node(2, protocols, "backup");
        let views = views([Some(master.clone()), Some(backup)]);
        assert!(before(&views, &[], None, false).contains(expected), "{protocols:?}");
        let found = findings(&views).concat();
        assert_eq!(
            (found.contains("different protocols"), found.is_empty()),
            (is_drift, !is_drift),
            "{found}"
        );
    }
}

#[test]
fn an_address_range_equals_the_list_of_its_addresses() {
    let master = group_director(1, "192.0.2.100-101 80", &["TCP"], "master");
    let backup = group_director(2, "192.0.2.101 80\n192.0.2.100 80", &["TCP"], "backup");
    let views = views([Some(master), Some(backup)]);
    assert_eq!((before(&views, &[], None, false).as_str(), findings(&views)), ("Verified", Vec::new()));
}

#[test]
fn the_entries_of_a_virtual_server_group_are_compared() {
    let node = |number, entries, state| group_director(number, entries, &["TCP"], state);
    let master = node(1, "192.0.2.100 82\n192.0.2.100 83", "master");
    for (entries, expected, is_drift) in [
        ("192.0.2.100 82", "lb2 lacks virtual server 192.0.2.100 83 (TCP)\n", true),
        ("192.0.2.100 83\n192.0.2.100 82", "Verified", false),
        ("192.0.2.100 82\n192.0.2.100-200 83", "Verified", true),
        ("192.0.2.100 82\n192.0.2.101-200 83", "lb2 lacks virtual server 192.0.2.100 83 (TCP)\n", true),
    ] {
        let backup = node(2, entries, "backup");
        let views = views([Some(master.clone()), Some(backup)]);
        assert!(before(&views, &[], None, false).contains(expected), "{entries}");
        assert_eq!(
            findings(&views).concat().contains("`virtual_server_group` entries"),
            is_drift,
            "{entries}"
        );
    }
}

#[test]
fn status_switchover_and_reload_name_the_same_missing_vip() {
    let views = with_vips(&[("100 101", "master"), ("100", "backup +from1")]);
    let obstacle = "the configuration of lb2 lacks 192.0.2.101";
    let status = overview::overview(&views);
    assert_eq!(status.vips[0].message, format!("web is held by lb1, with lb2 as standby, but {obstacle}"));
    assert_eq!(status.instances[0].standbys, 1);
    assert!(findings(&views).contains(&format!("node_degraded web cannot move to lb2: {obstacle}")));
    assert!(before(&views, &[], None, false).contains(obstacle));

    let facts = ReloadQuery::new(views[0].report().unwrap().settings.clone(), Vec::new()).answer(&views);
    assert_eq!(facts.peers["web"].obstacles, [obstacle]);
    assert_eq!(facts.peers["web"].preempting.len(), 1);
    let same_edit = ReloadQuery::new(views[1].report().unwrap().settings.clone(), Vec::new()).answer(&views);
    assert!(same_edit.peers["web"].has_standby);
}

#[test]
fn the_status_of_an_instance_names_the_obstacles_of_its_sync_group() {
    let views = views([report(1, &grouped(), "master"), report(2, &block(WEB, ""), "backup")].map(Some));
    let message = Assessment::of(&views).vips.remove(0).message;
    assert!(message.ends_with("but the configuration of lb2 lacks db (192.0.2.101)"), "{message}");
}

#[test]
fn an_unknown_or_contradictory_entry_makes_the_health_of_a_node_unknown() {
    let edits: [fn(&mut NodeReport); 8] = [
        |report| report.instances[0].state = "later".to_owned().into(),
        |report| report.instances[0].priority = 0,
        |report| report.instances[0].holds_vip = true,
        |report| report.instances[0].failing.push(Failure::Other("the fan".to_owned())),
        |report| {
            report.instances[0]
                .services
                .push(ServiceReport { name: "a".into(), state: "later".to_owned().into() })
        },
        |report| report.checks.push(CheckReport { name: "a".into(), state: "later".to_owned().into() }),
        |report| report.instances.push(report.instances[0].clone()),
        |report| report.schema = 2,
    ];
    for edit in edits {
        let mut peer = report(2, &block(WEB, ""), "backup +from1");
        edit(&mut peer);
        let peer = NodeReport::parse(&serde_json::to_vec(&peer).unwrap()).ok();
        let views = views([Some(report(1, &block(WEB, ""), "master")), peer]);
        let found = findings(&views).concat();
        assert!(found.starts_with("no_standby! web has no standby: the health of lb2 is unknown"), "{found}");
        assert!(before(&views, &[], None, false).contains("the health of lb2 is unknown"), "{found}");
    }

    let advertiser =
        NodeReport::parse(&serde_json::to_vec(&report(2, &block(WEB, ""), "later")).unwrap()).ok();
    let found = findings(&views([Some(report(1, &block(WEB, ""), "backup +from2")), advertiser])).concat();
    assert!(found.contains("is held by lb2, but the health of lb2 is unknown"), "{found}");
}

#[test]
fn a_failing_role_check_is_no_finding_but_an_obstacle_to_a_switchover() {
    for (states, finding, answer) in [
        (
            "master, fault write_role",
            "",
            "lb2 does not have the role (check write_role)\nNothing was changed. Move the role",
        ),
        ("master write_role, backup read_role", "", "lb2 does not have the role (check read_role)"),
        ("master write_role, backup write_role", "", "Verified"),
        ("master, backup read_role, ?", "no_standby!", "lb2 does not have the role"),
        ("master, backup read_role +silence", "no_standby!", "lb2 receives no adverts"),
        ("master, fault write_role a", "no_standby!", "lb2 is in FAULT"),
        ("master, backup read_role a", "no_standby!", "check a is failing on lb2"),
        ("fault write_role, fault write_role", "no_master", "Unverified"),
        ("master write_role, master read_role", "split_brain!", "split brain"),
    ] {
        let views = cluster(states);
        assert_eq!(findings(&views).concat().split(' ').next(), Some(finding), "{states}");
        assert!(before(&views, &[], None, false).contains(answer), "{states}");
    }

    let reader_returns = cluster("backup maintenance +from2 write_role, master read_role");
    assert_eq!(
        SwitchoverQuery::Rejoin { names: Vec::new(), needs_health: false }.answer(&reader_returns),
        SwitchoverAnswer::Unverified
    );
}

/// Returns what a reload that changes none of the compared settings learns about the peers of `web`.
fn reload_peers(views: &[NodeView]) -> Peers {
    let query = ReloadQuery::new(views[0].report().unwrap().settings.clone(), Vec::new());
    query.answer(views).peers.remove("web").unwrap()
}

#[test]
fn an_unknown_entry_makes_the_health_of_the_advertising_node_unknown() {
    for state in ["master", "backup"] {
        let mut peer = report(2, &block(WEB, ""), state);
        peer.instances[0].failing.push(Failure::Other("the fan".to_owned()));
        let views = views([report(1, &block(WEB, ""), "backup +from2"), peer].map(Some));
        assert!(
            findings(&views).concat().contains("is held by lb2, but the health of lb2 is unknown"),
            "{state}"
        );

        let peers = reload_peers(&views);
        assert!(peers.master_priority.is_none() && !peers.has_standby, "{state}");
        assert!(peers.obstacles.concat().contains("the health of lb2 is unknown"), "{state}");
    }
}

#[test]
fn a_node_that_has_taken_over_since_its_report_is_not_counted_as_a_standby() {
    let status = overview::overview(&cluster("backup +from2, backup +from1"));
    assert_eq!(status.instances[0].standbys, 1);
}

#[test]
fn a_node_is_isolated_only_if_it_exchanges_adverts_with_no_peer() {
    for (states, expected) in [
        ("master, master", true),
        ("master, backup maintenance +from1 +rejects", true),
        ("backup maintenance +from2 +rejects, master", true),
        ("backup +from2, master", false),
        ("master, master, backup +from1", false),
    ] {
        assert_eq!(reload_peers(&cluster(states)).is_isolated, expected, "{states}");
    }
}

#[test]
fn a_failing_client_probe_makes_a_vip_unanswered_unless_its_observer_is_at_fault() {
    for (states, expected) in [
        ("master, backup +from1", false),
        ("master, backup +from1 +probe_passing", false),
        ("master, backup +from1 +probe_failing", true),
        ("backup +from2 +probe_failing", true),
        ("master a +lasting, backup +from1 +probe_failing", true),
        ("master, backup +from1 +probe_failing, backup +from1 +probe_passing", false),
        ("master, backup +from1 +probe_failing +local", false),
    ] {
        assert_eq!(verdict(&cluster(states)).is_unanswered, expected, "{states}");
    }
}

#[test]
fn a_difference_that_predicts_a_split_brain_is_a_problem_at_once_except_in_maintenance() {
    let node = |number: usize, peer: u8, state| {
        let lines = format!("unicast_src_ip 192.0.2.{number}\nunicast_peer {{\n192.0.2.{peer}\n}}");
        Some(report(number, &block(WEB, &lines), state))
    };
    for (peer, state, expected) in [
        (1, "backup +from1", ""),
        (21, "backup +from1 +not_in_peers", "warning config_drift"),
        (21, "backup maintenance +from1 +not_in_peers", ""),
    ] {
        let views = views([node(1, 2, "master"), node(2, peer, state)]);
        assert_eq!(problems(&verdict(&views)), expected, "{state}");
        assert_eq!(
            findings(&views).iter().filter(|one| one.starts_with("config_drift")).count(),
            usize::from(peer != 1)
        );
    }
}

#[test]
fn a_backup_that_reports_a_missing_unicast_peer_is_refused_even_without_unicast_src_ip() {
    let views = cluster("master, backup +from1 +not_in_peers");
    let difference = "lb2 sends no adverts to lb1; add 192.0.2.1 to `unicast_peer` on lb2";
    assert_eq!(problems(&verdict(&views)), "warning config_drift");
    assert!(findings(&views).contains(&format!("config_drift! web differs: {difference}")));
    assert!(before(&views, &[], None, false).contains(difference));
}

#[test]
fn a_real_server_that_only_one_node_has_drained_is_a_finding_that_a_move_prints() {
    let server = DrainedServer {
        virtual_server: "192.0.2.100:80/tcp".to_owned(),
        real_server: "10.0.0.5:80".to_owned(),
    };
    let pair = |second: Option<Vec<DrainedServer>>| {
        let first = NodeReport {
            drained_servers: Some(vec![server.clone()]),
            ..report(1, &block(WEB, ""), "backup +from2")
        };
        views([
            Some(first),
            Some(NodeReport { drained_servers: second, ..report(2, &block(WEB, ""), "master") }),
        ])
    };
    // Version 2.0.0 reports no drains.
    for agreeing in [Some(vec![server.clone()]), None] {
        assert_eq!(findings(&pair(agreeing)), [""; 0]);
    }

    let views = pair(Some(Vec::new()));
    let text = "real server 10.0.0.5:80 of 192.0.2.100:80/tcp is drained on lb1 but not on lb2, so it gets new connections \
                while lb2 is MASTER";
    assert_eq!(findings(&views), [format!("config_drift! {text}")]);

    let query = SwitchoverQuery::After { moved: vec!["web".to_owned()], to: None, peers: Vec::new() };
    let SwitchoverAnswer::Progress { warnings, .. } = query.answer(&views) else { panic!("no progress") };
    let command = "vrrpd server 192.0.2.100:80/tcp 10.0.0.5:80";
    assert_eq!(
        warnings,
        [format!("Warning: {text}. Run `{command} drain` on lb2, or `{command} ready` on lb1.")]
    );
}
