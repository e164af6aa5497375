//! Operator overrides for real servers: draining and changing the weight.

use std::time::Duration;

use vrrpd_proto::balancer::{Event, OverrideKind, RealServerOverride};

use super::harness::Harness;
use super::start::pool;

const SERVER: &str = "10.0.0.1:80/tcp";

fn server_override(real: &str, task: OverrideKind, harness: &Harness) -> RealServerOverride {
    RealServerOverride {
        server: SERVER.to_owned(),
        real: real.to_owned(),
        task,
        by: "alice".to_owned(),
        reason: Some("a new disk".to_owned()),
        since: harness.now,
        until: None,
    }
}

fn running(text: &str) -> Harness {
    let mut harness = Harness::new(text);
    harness.run(30);
    harness.actions();
    harness.log();
    harness
}

#[test]
fn a_drained_server_gets_no_new_connections_and_keeps_existing_ones() {
    let mut harness = running(&pool("", "weight 2", ""));
    harness.handle(Event::Overrides(vec![server_override("10.1.0.1:80", OverrideKind::Drain, &harness)]));
    harness.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 0"]);
    assert_eq!(
        harness.balancer.describe_real_server(SERVER, "10.1.0.1:80").unwrap(),
        "10.1.0.1:80 is drained in 10.0.0.1:80/tcp: it gets no new connections, and existing ones continue"
    );
    harness.run(60);
    harness.expect(&[]);
    harness.handle(Event::Overrides(Vec::new()));
    harness.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 2"]);
    let words: Vec<String> =
        harness.state_changes.iter().map(|turn| format!("{} {}", turn.to.as_str(), turn.detail)).collect();
    assert_eq!(words, ["drained drain by alice: a new disk", "up TCP_CHECK 10.1.0.1:80: passed"]);
}

#[test]
fn draining_the_last_server_adds_the_sorry_server_and_keeps_connections() {
    let mut harness = running(&pool("sorry_server 10.1.0.9 80", "", ""));
    let drained = |real| server_override(real, OverrideKind::Drain, &harness);
    let overrides = vec![drained("10.1.0.1:80"), drained("10.1.0.2:80")];
    harness.handle(Event::Overrides(overrides));
    harness.expect(&[
        "set 10.0.0.1:tcp:80 > 10.1.0.1:80 0",
        "set 10.0.0.1:tcp:80 > 10.1.0.2:80 0",
        "add 10.0.0.1:tcp:80 > 10.1.0.9:80 1",
        "VS [10.0.0.1]:tcp:80 DOWN",
    ]);
    let actions = harness.balancer.describe_real_server(SERVER, "10.1.0.1:80").unwrap();
    let quorum = "10.0.0.1:80/tcp HAS NO QUORUM (weight 0 of 1): \
                  its sorry server 10.1.0.9:80 gets all new connections";
    assert!(actions.ends_with(quorum), "{actions}");
}

#[test]
fn a_weight_override_survives_reloads_and_respawns() {
    let text = pool("", "weight 2", "");
    let mut harness = running(&text);
    let overrides = vec![server_override("10.1.0.1:80", OverrideKind::Weight(7), &harness)];
    harness.handle(Event::Overrides(overrides.clone()));
    harness.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 7"]);
    harness.reload(&text);
    harness.reload(&pool("", "weight 3", ""));
    harness.expect(&[]);
    // A respawned checker process receives the overrides before its first timer event.
    harness.balancer = vrrpd_proto::balancer::Balancer::new(
        &crate::balance::harness::model(&text),
        &harness.kernel.entries(),
        harness.now,
    );
    harness.handle(Event::Overrides(overrides));
    harness.handle(Event::Due);
    harness.handle(Event::Due);
    harness.expect(&[]);
    harness.handle(Event::Overrides(Vec::new()));
    harness.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 2"]);
}

#[test]
fn an_override_expires_and_that_is_logged() {
    let mut harness = running(&pool("", "", ""));
    let until = Some(harness.now + Duration::from_secs(3600));
    harness.handle(Event::Overrides(vec![RealServerOverride {
        until,
        ..server_override("10.1.0.2:80", OverrideKind::Drain, &harness)
    }]));
    harness.actions();
    harness.run(3599);
    harness.expect(&[]);
    harness.log();
    harness.run(2);
    harness.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.2:80 1"]);
    let over = "The override of real server 10.1.0.2:80 in 10.0.0.1:80/tcp has expired (drain by alice: a new \
                disk); its configured weight applies again";
    assert!(harness.log().contains(&over.to_owned()));
}

#[test]
fn a_drained_server_that_fails_leaves_and_comes_back_drained() {
    let mut harness = running(&pool("", "", ""));
    harness.handle(Event::Overrides(vec![server_override("10.1.0.1:80", OverrideKind::Drain, &harness)]));
    harness.actions();
    harness.fails("10.1.0.1:80");
    harness.run(60);
    let first = |harness: &mut Harness| harness.actions().remove(0);
    assert_eq!(first(&mut harness), "remove 10.0.0.1:tcp:80 > 10.1.0.1:80");
    harness.passes("10.1.0.1:80");
    harness.run(60);
    assert_eq!(first(&mut harness), "add 10.0.0.1:tcp:80 > 10.1.0.1:80 0");
}

#[test]
fn a_drain_below_the_quorum_keeps_the_connections_of_the_other_servers() {
    let mut harness = running(&pool("quorum 2\nsorry_server 10.1.0.9 80", "", ""));
    harness.handle(Event::Overrides(vec![server_override("10.1.0.1:80", OverrideKind::Drain, &harness)]));
    harness.expect(&[
        "set 10.0.0.1:tcp:80 > 10.1.0.1:80 0",
        "set 10.0.0.1:tcp:80 > 10.1.0.2:80 0",
        "add 10.0.0.1:tcp:80 > 10.1.0.9:80 1",
        "VS [10.0.0.1]:tcp:80 DOWN",
    ]);
    harness.handle(Event::Overrides(Vec::new()));
    harness.expect(&[
        "remove 10.0.0.1:tcp:80 > 10.1.0.9:80",
        "set 10.0.0.1:tcp:80 > 10.1.0.1:80 1",
        "set 10.0.0.1:tcp:80 > 10.1.0.2:80 1",
        "VS [10.0.0.1]:tcp:80 UP",
    ]);
}

#[test]
fn the_reply_to_a_drain_mentions_persistent_clients() {
    let mut harness = running(&pool("persistence_timeout 300", "", ""));
    harness.handle(Event::Overrides(vec![server_override("10.1.0.1:80", OverrideKind::Drain, &harness)]));
    let reply = harness.balancer.describe_real_server(SERVER, "10.1.0.1:80").unwrap();
    assert!(reply.contains("expire_quiescent_template"), "{reply}");
}

#[test]
fn a_hashing_scheduler_falls_back_to_other_servers_during_a_drain() {
    let falls_back = |harness: &Harness| harness.kernel.entries()[0].settings.scheduler_flags[0];
    for (scheduler, task, configured, during) in [
        ("mh", OverrideKind::Drain, false, true),
        ("sh", OverrideKind::Weight(0), false, true),
        ("mh", OverrideKind::Weight(2), false, false),
        ("mh\nmh-fallback", OverrideKind::Drain, true, true),
        ("rr", OverrideKind::Drain, false, false),
        ("dh", OverrideKind::Drain, false, false),
    ] {
        let text = pool("", "", "").replace("lb_algo rr", &format!("lb_algo {scheduler}"));
        let mut harness = running(&text);
        assert_eq!(falls_back(&harness), configured, "{scheduler}");
        harness.handle(Event::Overrides(vec![server_override("10.1.0.1:80", task, &harness)]));
        assert_eq!(falls_back(&harness), during, "{scheduler}");
        harness.reload(&text);
        assert_eq!(falls_back(&harness), during, "{scheduler}");
        let reply = harness.balancer.describe_real_server(SERVER, "10.1.0.1:80").unwrap();
        assert_eq!(reply.contains("REFUSES"), scheduler == "dh", "{reply}");
        harness.handle(Event::Overrides(Vec::new()));
        assert_eq!(falls_back(&harness), configured, "{scheduler}");
    }
}

#[test]
fn the_reply_to_a_weight_override_names_a_check_that_replaces_it() {
    let mut harness = running(&pool("", "MISC_CHECK {\nmisc_path /bin/load\nmisc_dynamic\n}", ""));
    harness.handle(Event::Overrides(vec![server_override("10.1.0.1:80", OverrideKind::Weight(5), &harness)]));
    for weight in [5, 3] {
        harness.reports_weight("/bin/load", weight);
        harness.run(30);
        let reply = harness.balancer.describe_real_server(SERVER, "10.1.0.1:80").unwrap();
        assert_eq!(reply.contains("not 5: `misc_dynamic`"), weight != 5, "{reply}");
    }
}

#[test]
fn an_override_causes_an_outage_only_if_no_real_server_gets_new_connections_afterwards() {
    let outage =
        |harness: &Harness, real, task| harness.balancer.outage_after(&server_override(real, task, harness));

    let mut harness = running(&pool("", "", ""));
    assert_eq!(outage(&harness, "10.1.0.1:80", OverrideKind::Drain), None);
    harness.handle(Event::Overrides(vec![server_override("10.1.0.1:80", OverrideKind::Drain, &harness)]));
    for task in [OverrideKind::Drain, OverrideKind::Weight(0)] {
        assert_eq!(outage(&harness, "10.1.0.1:80", task), None);
        assert!(outage(&harness, "10.1.0.2:80", task).unwrap().contains("is the last real server"));
    }
    assert_eq!(outage(&harness, "10.1.0.2:80", OverrideKind::Weight(5)), None);

    // Without a sorry server, the remaining real server gets the connections even without the quorum.
    assert_eq!(outage(&running(&pool("quorum 2", "", "")), "10.1.0.1:80", OverrideKind::Drain), None);
    let with_sorry = running(&pool("quorum 2\nsorry_server 10.1.0.9 80", "", ""));
    assert!(
        outage(&with_sorry, "10.1.0.1:80", OverrideKind::Drain).unwrap().contains("sorry server 10.1.0.9:80")
    );
}
