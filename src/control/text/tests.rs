//! Tests that every view renders the same problems, bounded and escaped.

use chrono::{DateTime, Utc};
use serde_json::{Value, json};
use vrrpd_model::config::MetricNames;
use vrrpd_model::units::Priority;
use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::health::{Code, ObjectKind, Problem, Severity};
use vrrpd_proto::track::{RunEnd, RunResult};
use vrrpd_proto::vrrp::{Fault, Reason, State};

use super::*;
use crate::api::{Change, ErrorBody, Explanation, HealthEvent, Node, json_line};
use crate::privacy::Audience;
use crate::state::{GlobalStatus, InstanceTransition, StateCache, TrackScriptStatus};
use crate::test_support::{at, cache_for, explain, instance_status};
use crate::{metrics, web};

const WEB: &str = "vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\npriority 150\n\
                   virtual_ipaddress {\n10.0.0.100/24\n}\n}\n";
const DB_AND_GROUP: &str = "vrrp_instance db {\ninterface eth0\nvirtual_router_id 52\npriority 150\n\
                            virtual_ipaddress {\nfe80::52/64\nfd00::100/64\n}\n}\n\
                            vrrp_sync_group site {\ngroup {\nweb\ndb\n}\n}\n";

/// Returns a cache in which `web` is MASTER and `db`, if configured, is BACKUP.
fn cache_of(configuration: &str, problems: Vec<Problem>) -> StateCache {
    let mut cache = cache_for(configuration);
    let states = [("web", State::Master), ("db", State::Backup)];
    cache.set_statuses(states.map(|(name, state)| (name.into(), instance_status(state), Vec::new())).into());
    for (name, state) in states {
        let (name, at, reason) = (name.into(), at(0), Reason::Start);
        cache.record_change(&InstanceTransition::new(name, at, state, reason));
    }
    cache.set_problems(problems);
    cache
}

fn cache(problems: Vec<Problem>) -> StateCache {
    cache_of(&format!("{WEB}{DB_AND_GROUP}"), problems)
}

fn now() -> DateTime<Utc> {
    DateTime::from_timestamp(100, 0).unwrap()
}

fn failed_check(name: &str) -> Problem {
    let cause = format!("Check {name} exited with status 7");
    Problem::new(Code::CheckFailed, ObjectKind::Check, name, at(59), cause).affecting(["web"])
}

fn config_error() -> Problem {
    Problem::new(Code::ConfigError, ObjectKind::File, "/etc/a.conf", at(70), "Line 3 has an error")
}

/// Returns `status`, `status --check`, `why`, the JSON status, the page and the metrics.
fn views(cache: &StateCache) -> [String; 6] {
    let node = cache.node(None).unwrap();
    [
        table(&node, now(), Style::PLAIN),
        check(&node, &[]).0,
        explanation(&explain(cache, None), now(), Style::PLAIN),
        json_line(&node),
        web::document(cache, Audience::Trusted, true, now()),
        metrics::render(cache, Audience::Trusted, &[MetricNames::Vrrpd]),
    ]
}

fn codes(node: &Node) -> Vec<&str> {
    node.health.problems.iter().map(|problem| problem.code.as_str()).collect()
}

#[test]
fn the_status_fits_into_eighty_columns() {
    let mut cache = cache(vec![failed_check("haproxy")]);
    let status = InstanceStatus {
        master: Some(([192, 168, 100, 102].into(), Priority::DEFAULT)),
        faults: vec![Fault::NoSource],
        ..instance_status(State::Backup)
    };
    cache.set_statuses(vec![("web".into(), status, Vec::new())]);
    let failure = "http://127.0.0.1:8080/health failed: connection refused";
    let last_result = Some(RunResult::of_probes(at(99), Some(failure.into())));
    let check =
        TrackScriptStatus { name: "haproxy".into(), passes: Some(false), last_result, ..Default::default() };
    cache.set_global_status(GlobalStatus { scripts: vec![check], ..GlobalStatus::default() });

    let node = cache.node(None).unwrap();
    let text = table(&node, now(), Style::new(false, Some(80)));
    assert!(text.lines().all(|line| line.len() <= 80), "{text}");
    assert!(text.contains(failure) && text.contains(&node.instances[0].faults[0]), "{text}");
}

#[test]
fn a_failing_probe_is_shown_with_its_cause_and_without_an_exit_status() {
    let cause = "http://127.0.0.1:8080/health returned 503";
    let mut cache = cache(vec![failed_check("haproxy").with_remedy("Repair the service.")]);
    let check = TrackScriptStatus {
        name: "haproxy".to_owned(),
        probes: vec!["http://127.0.0.1:8080/health".into()],
        passes: Some(false),
        is_effective: true,
        since: Some(at(59)),
        last_result: Some(RunResult::of_probes(at(99), Some(cause.into()))),
        ..TrackScriptStatus::default()
    };
    cache.set_global_status(GlobalStatus { scripts: vec![check], ..GlobalStatus::default() });
    let node = cache.node(None).unwrap();
    let check = &node.monitors.checks[0];
    assert_eq!((&*check.detail, &*check.output, check.exit_status), (cause, "", None));
    assert_eq!(node.health.problems[1].remedy, "Repair the service.");
}

#[test]
fn a_check_whose_entries_are_all_ignored_is_listed_once() {
    let unused = |name: &str| TrackScriptStatus { name: name.to_owned(), ..TrackScriptStatus::default() };
    let omitted = TrackScriptStatus { disabled: Some("it has a weight".into()), ..unused("weighted") };
    let mut cache = cache(Vec::new());
    cache.set_global_status(GlobalStatus {
        scripts: vec![unused("spare"), unused("weighted")],
        omitted_scripts: vec![omitted],
        ..GlobalStatus::default()
    });
    let checks = cache.node(None).unwrap().monitors.checks;
    let states: Vec<_> = checks.iter().map(|check| (&*check.name, check.state.as_str())).collect();
    assert_eq!(states, [("spare", "unused"), ("weighted", "disabled")]);
}

#[test]
fn status_opens_with_the_verdict_and_the_problems_and_lists_all_checks() {
    let mut cache = cache(vec![failed_check("haproxy")]);
    let script = |name: &str, status, output: Option<&str>| TrackScriptStatus {
        name: name.to_owned(),
        passes: Some(status == 0),
        is_effective: true,
        since: Some(at(59)),
        last_result: Some(RunResult {
            at: at(99),
            end: RunEnd::Exited(status),
            output: output.map(Into::into),
        }),
        instances: vec!["web".to_owned()],
        ..TrackScriptStatus::default()
    };
    let scripts = vec![script("haproxy", 7, Some("connection refused")), script("disk", 0, None)];
    cache.set_global_status(GlobalStatus { scripts, ..GlobalStatus::default() });
    let text = table(&cache.node(None).unwrap(), now(), Style::new(false, Some(70)));
    insta::assert_snapshot!(text.replace(&format::time(cache.clock().at(at(59))), "TIME"), @r"
    node1: CRITICAL, 1 problem
    web is held by a failing node: check haproxy is failing on node1; no
    backup has preempted its priority 150, so the `weight` is too small,
    or the backups have `nopreempt` or fail too

    CRITICAL   Check haproxy exited with status 7
      Action:  Repair the service that the `vrrp_script` checks. Run the
               script by hand to see its full output.
      Or:      If `vrrpd status` shows no problem on the other node, run
               `vrrpd switchover --release web` on node1.
      Effect:  Lasting failure on the MASTER [master_failing]
      Affects: web
      Since:   TIME (00:00:41 ago)
      Code:    check_failed (check haproxy)

    db has an unknown master: node1 is BACKUP

    NAME  STATE   SINCE     PRIORITY  MASTER     ADDRESS         INTERFACE
    web   MASTER  00:01:40  150       this node  10.0.0.100/24   eth0
    db    BACKUP  00:01:40  150       -          fe80::52/64 +1  eth0

    CHECK    STATE    SINCE     LAST RESULT
    haproxy  FAILING  00:00:41  exited with status 7: connection refused
    disk     PASSING  00:00:41  exited with status 0
    ");
    assert!(
        web::document(&cache, Audience::Trusted, true, now()).contains("<samp>connection refused</samp>")
    );
    assert_eq!(["web", "db"].map(|name| cache.node(Some(name)).unwrap().monitors.checks.len()), [2, 0]);
}

#[test]
fn color_changes_nothing_but_the_escape_sequences() {
    let node = cache(vec![failed_check("haproxy")]).node(None).unwrap();
    let colored = table(&node, now(), Style::new(true, None));
    assert!(colored.contains("\x1b[32mMASTER\x1b[0m"), "{colored:?}");
    let parts = colored.split('\x1b').skip(1);
    let stripped: String = parts.map(|part| part.split_once('m').unwrap().1).collect();
    assert_eq!(stripped, table(&node, now(), Style::PLAIN));
}

#[test]
fn every_view_names_every_code_with_its_object_and_none_when_healthy() {
    for &code in Code::ALL {
        let problem = Problem::new(code, ObjectKind::Check, "the-object", at(1), "the cause");
        for (ill, healthy) in views(&cache(vec![problem])).iter().zip(views(&cache(Vec::new()))) {
            assert!(ill.contains(code.as_str()) && ill.contains("the-object"), "{code}: {ill}");
            assert!(code == Code::Maintenance || !healthy.contains(code.as_str()), "{code}: {healthy}");
        }
    }
}

#[test]
fn the_check_line_lists_the_worst_problem_first_and_honors_expectations() {
    let critical = || failed_check("disk").with_severity(Severity::Critical);
    for (problems, expected, status, text) in [
        (vec![], None, 0, "OK - 1 master, 1 backup"),
        (vec![], Some(("db", "backup")), 0, "OK - 1 master, 1 backup"),
        (vec![], Some(("db", "master")), 2, "CRITICAL - db is backup, not master"),
        (vec![], Some(("a|\n", "master")), 2, r"CRITICAL - there is no instance a\x7c\x0a"),
        (vec![config_error()], None, 1, "WARNING - config_error /etc/a.conf: Line 3 has an error"),
        (
            vec![config_error(), critical()],
            None,
            2,
            "CRITICAL - check_failed disk: Check disk exited with status 7; master_failing web: web is held by a \
             failing node: check disk is failing on node1; no backup has preempted its priority 150, so the `weight` is \
             too small, or the backups have `nopreempt` or fail too; config_error /etc/a.conf: Line 3 has an error",
        ),
    ] {
        let expected = expected.map(|(name, state)| (name.to_owned(), state.to_owned()));
        let found = check(&cache(problems).node(None).unwrap(), expected.as_slice());
        assert_eq!(found, (format!("{text} | master=1 backup=1 fault=0\n"), status));
    }
}

#[test]
fn thousands_of_problems_are_bounded_and_hide_no_other_code() {
    let problems = (0..5000).map(|number| failed_check(&format!("check{number}"))).chain([config_error()]);
    let [status, line, why, json, page, metrics] = views(&cache(problems.collect()));
    for (view, limit) in
        [(&status, 10_000), (&line, 1500), (&why, 10_000), (&page, 40_000), (&metrics, 80_000)]
    {
        assert!(view.len() < limit && view.contains("config_error"), "{view}");
    }
    assert!(status.contains("and 4980 more") && line.contains("; 4971 more |"), "{status}{line}");
    assert!(metrics.contains("\nvrrpd_metrics_left_out 4744\n"), "{metrics}");
    assert_eq!(json.matches("\"check_failed\"").count(), 5000);
}

#[test]
fn names_and_causes_cannot_break_out_of_any_view() {
    let name = "<b>\"} 1\nOK|x=1\r\x1b[2J\x7f\u{9b}\u{202e}é";
    let views = views(&cache(vec![failed_check(name).affecting([name])]));
    for view in &views {
        assert!(
            !view.contains(['\r', '\x1b', '\x7f', '\u{9b}', '\u{202e}']) && !view.contains("\nOK"),
            "{view}"
        );
    }
    let [_, line, _, json, page, _] = views;
    assert_eq!((line.lines().count(), line.matches('|').count()), (1, 1), "{line}");
    assert_eq!(
        serde_json::from_str::<Value>(&json).unwrap()["health"]["problems"][1]["object"]["name"],
        name
    );
    assert!(page.contains("&lt;b&gt;&quot;} 1") && !page.contains("<b>\""), "{page}");
}

#[test]
fn a_name_or_vip_selects_its_instances_with_their_problems_and_those_of_the_node() {
    let cache = cache(vec![failed_check("haproxy"), config_error()]);
    for (name, instances, problems) in [
        ("web", &["web"][..], &["master_failing", "check_failed", "config_error"][..]),
        ("10.0.0.100", &["web"], &["master_failing", "check_failed", "config_error"]),
        ("10.0.0.100/24", &["web"], &["master_failing", "check_failed", "config_error"]),
        ("FD00:0:0::0100", &["db"], &["config_error"]),
        ("[fd00::100]", &["db"], &["config_error"]),
        ("fe80::52%eth0", &["db"], &["config_error"]),
        ("site", &["web", "db"], &["master_failing", "check_failed", "config_error"]),
    ] {
        let node = cache.node(Some(name)).unwrap();
        assert_eq!(node.instances.iter().map(|one| &*one.name).collect::<Vec<_>>(), instances, "{name}");
        assert_eq!(codes(&node), problems, "{name}");
    }
    assert!(cache.node(Some("10.0.0.10")).is_err());
}

#[test]
fn why_explains_an_instance_a_sync_group_or_the_node() {
    let parsed = |cache: &StateCache, name| {
        serde_json::from_str::<Explanation>(&json_line(&explain(cache, name))).unwrap()
    };
    let (single, pair) = (cache_of(WEB, Vec::new()), cache(Vec::new()));
    for why in [parsed(&single, None), parsed(&pair, Some("10.0.0.100"))] {
        assert!(matches!(why, Explanation::Instance(why) if why.instance.name == "web"));
    }
    for name in [None, Some("site")] {
        let text = explanation(&parsed(&pair, name), now(), Style::PLAIN);
        for part in ["node1: OK", "web is MASTER since", "db is BACKUP since", "  db   BACKUP  start"] {
            assert!(text.contains(part), "{text}");
        }
    }
}

#[test]
fn why_mentions_preemption_only_on_a_backup_that_outranks_the_master() {
    for (priority, is_mentioned) in [(1, true), (255, false)] {
        let cache = cache(Vec::new());
        let mut why = explain(&cache, Some("db"));
        let Explanation::Instance(details) = &mut why else { unreachable!() };
        let master = json!({"address": "10.0.0.2", "priority": priority, "self": false});
        details.instance.master = serde_json::from_value(master).unwrap();
        let text = explanation(&why, now(), Style::PLAIN);
        assert_eq!(text.contains("`preempt_delay`"), is_mentioned, "{text}");
    }
}

#[test]
fn a_state_change_names_its_reason_the_new_master_and_the_root_cause() {
    let change = Change {
        reason: "better_master".to_owned(),
        detail: "10.0.0.2, priority 100".to_owned(),
        cause: Some("check haproxy failed".to_owned()),
        ..cache(Vec::new()).last_change("db").unwrap().clone()
    };
    assert_eq!(
        format::cause(&change),
        "another node won the election (new MASTER: 10.0.0.2, priority 100); cause: check haproxy failed"
    );
}

#[test]
fn an_unresponsive_vrrp_process_is_critical_for_new_clients_and_an_error_for_old_ones() {
    let cache = cache(vec![config_error()]);
    let unavailable = cache.unavailable();
    let json = json_line(&unavailable);
    assert!(serde_json::from_str::<ErrorBody>(&json).is_ok() && !json.contains("\"instances\""), "{json}");
    let (line, status) = check(&serde_json::from_str(&json).unwrap(), &[]);
    assert_eq!(status, 2);
    let why = explanation(&serde_json::from_str(&json).unwrap(), now(), Style::PLAIN);
    let metrics = metrics::render_down(&[MetricNames::Vrrpd], Some(&unavailable.health));
    for view in [line, why, metrics, web::document(&cache, Audience::Trusted, false, now())] {
        assert!(view.contains("process_unresponsive") && view.contains("config_error"), "{view}");
        assert!(!view.contains("MASTER"), "{view}");
    }
}

#[test]
fn watch_follows_a_vip_and_reports_when_its_problems_begin_and_end() {
    let mut watch = Watch::new(&["10.0.0.100".to_owned()], false, Style::PLAIN);
    let healthy = cache(Vec::new());
    let first = watch.format(&json_line(&healthy.node(None).unwrap())).unwrap();
    assert!(first.contains("\nweb ") && !first.contains("\ndb "), "{first}");
    let change = |name| -> Change { healthy.last_change(name).unwrap().clone() };
    assert_eq!(["web", "db"].map(|name| watch.format(&json_line(&change(name))).is_some()), [true, false]);

    let mut event = |problems| watch.format(&json_line(&HealthEvent { health: cache(problems).health(&[]) }));
    let elsewhere = Problem::new(Code::VipMissing, ObjectKind::Instance, "db", at(1), "x").affecting(["db"]);
    assert_eq!(event(vec![elsewhere]), None);
    let begun = event(vec![failed_check("disk")]).unwrap();
    assert!(
        begun.ends_with("  WARNING  check_failed  check disk  Check disk exited with status 7\n"),
        "{begun}"
    );
    assert_eq!(event(vec![failed_check("disk")]), None);
    assert!(event(Vec::new()).unwrap().ends_with("  RESOLVED  check_failed  check disk\n"));
}
