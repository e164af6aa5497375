//! How services appear in `status`, `why`, JSON, the web page and the metrics.

use std::sync::Arc;

use chrono::Utc;
use vrrpd_model::config::MetricNames;
use vrrpd_model::text::Secret;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{CommandInfo, Engine, TakeoverStatus};
use vrrpd_proto::takeover::services::{Failure, FailureCause, ServiceState, ServiceStatus, Task};
use vrrpd_proto::vrrp::State;

use crate::privacy::Audience;
use crate::state::{Description, StateCache};
use crate::test_support::{explain, model};
use crate::{metrics, text, web};

const CONFIG: &str = "vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\nvirtual_ipaddress {\n10.0.0.100/24\n}\n}\n\
                      vrrp_instance wan {\ninterface eth1\nvirtual_router_id 52\nvirtual_ipaddress {\n10.0.1.100/24\n}\n}\n\
                      vrrp_sync_group site {\ngroup {\nweb\nwan\n}\n}\n";

/// Returns a state cache with a sync group of two backups, whose `vrrp_takeover` block has one service, `db`.
fn cache(service: ServiceStatus) -> StateCache {
    let model = model(CONFIG);
    let command =
        (!service.is_managed).then(|| Arc::new(CommandInfo { by: "alice".into(), ..CommandInfo::default() }));
    let takeover = TakeoverStatus {
        name: "site".into(),
        services: vec![(service, command)],
        demoted_by: None,
        abstains: false,
        vip_blocked_by: None,
        removed_service_may_run: false,
    };
    let mut cache = StateCache::default();
    cache.set_description(Description::of(&model, "node1"));
    let mut statuses = Engine::new(model, Instant::ZERO).view().statuses(0, 2);
    for (_, status, _) in &mut statuses {
        status.state = State::Backup;
        status.takeover = Some(Box::new(takeover.clone()));
    }
    cache.set_statuses(statuses);
    cache
}

fn healthy(state: ServiceState) -> ServiceStatus {
    ServiceStatus {
        name: "db".into(),
        state,
        is_managed: true,
        is_failed: false,
        failure_count: 0,
        last_failure: None,
        retry_at: None,
    }
}

fn failed(state: ServiceState, task: Task, reason: &str) -> ServiceStatus {
    let exit_reason = Some(Secret::new(reason));
    let failure = Failure { task, cause: FailureCause::ExitStatus(1), exit_reason, at: Instant::ZERO };
    ServiceStatus { is_failed: true, failure_count: 3, last_failure: Some(failure), ..healthy(state) }
}

#[test]
fn every_output_shows_state_failure_count_and_exit_reason() {
    let cache = cache(failed(ServiceState::Failed, Task::Start, "no disk"));
    let node = Audience::Trusted.view(cache.node(None).unwrap());
    let table = text::table(&node, Utc::now(), text::Style::PLAIN);
    let rows: Vec<&str> = table.lines().filter(|line| line.starts_with("db ")).collect();
    let [row] = rows[..] else { panic!("{table}") };
    assert_eq!(row.split_whitespace().take(4).collect::<Vec<_>>(), ["db", "site", "FAILED", "3"]);
    assert!(row.ends_with("start exited with status 1: no disk"), "{row}");

    let why = text::explanation(&cache.explain(Some("wan"), node.clone()), Utc::now(), text::Style::PLAIN);
    assert!(why.contains(row), "{why}");

    let json = serde_json::to_value(&node).unwrap();
    let service = &json["instances"][1]["takeover"]["services"][0];
    assert_eq!((&service["state"], &service["failure_count"]), (&"failed".into(), &3.into()));
    assert_eq!(service["last_failure"]["exit_reason"], "no disk");

    let page = web::document(&cache, Audience::Trusted, true, Utc::now());
    for expected in [">db<", ">FAILED<", "\"Failures\">3<", "no disk"] {
        assert_eq!(page.matches(expected).count(), 1, "{expected} in {page}");
    }

    let metrics = metrics::render(&cache, Audience::Trusted, &[MetricNames::Vrrpd]);
    for sample in [
        r#"vrrpd_service_state{takeover="site",service="db",state="failed"} 1"#,
        r#"vrrpd_service_state{takeover="site",service="db",state="running"} 0"#,
        r#"vrrpd_service_failed{takeover="site",service="db"} 1"#,
        r#"vrrpd_service_failures{takeover="site",service="db"} 3"#,
        r#"vrrpd_service_unmanaged{takeover="site",service="db"} 0"#,
        r#"vrrpd_service_last_failure_info{takeover="site",service="db",action="start",exit_status="1",reason="no disk"} 1"#,
        r#"vrrpd_takeover_stop_failed{takeover="site"} 0"#,
    ] {
        assert_eq!(metrics.lines().filter(|line| *line == sample).count(), 1, "{sample} in\n{metrics}");
    }
}

#[test]
fn a_reply_has_no_exit_reason_until_it_is_revealed() {
    let node = cache(failed(ServiceState::Failed, Task::Start, "hunter2")).node(None).unwrap();
    let shown = format!("{node:?} {}", serde_json::to_string(&node).unwrap());
    assert!(shown.contains("status 1 (output hidden") && !shown.contains("hunter2"), "{shown}");
}

#[test]
fn an_exit_reason_cannot_break_out_of_any_output() {
    let reason = "<b>\"} 1\nOK|x=1\r\x1b[2J\u{9b}\u{202e}";
    let cache = cache(failed(ServiceState::Failed, Task::Start, reason));
    let node = Audience::Trusted.view(cache.node(None).unwrap());
    let page = web::document(&cache, Audience::Trusted, true, Utc::now());
    assert!(page.contains("&lt;b&gt;&quot;} 1"), "{page}");
    let metrics = metrics::render(&cache, Audience::Trusted, &[MetricNames::Vrrpd]);
    assert!(metrics.contains(r#"reason="<b>\"} 1\\x0aOK"#), "{metrics}");
    let why = text::explanation(
        &Audience::Trusted.view(explain(&cache, Some("web"))),
        Utc::now(),
        text::Style::PLAIN,
    );
    let json = serde_json::to_string(&node).unwrap();
    for output in [page, metrics, why, json, text::table(&node, Utc::now(), text::Style::PLAIN)] {
        assert!(!output.contains(['\r', '\x1b', '\u{9b}', '\u{202e}']), "{output}");
        assert!(!output.contains("\nOK"), "{output}");
    }
}
