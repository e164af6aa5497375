//! Operator overrides for real servers: draining and changing the weight.

use std::time::Duration;

use vrrpd_proto::balancer::{Event, OverrideKind, RealServerOverride};

use crate::stage::Harness;
use crate::start::pool;

const SERVER: &str = "10.0.0.1:80/tcp";

fn order(real: &str, task: OverrideKind, stage: &Harness) -> RealServerOverride {
    RealServerOverride {
        server: SERVER.to_owned(),
        real: real.to_owned(),
        task,
        by: "alice".to_owned(),
        reason: Some("a new disk".to_owned()),
        since: stage.now,
        until: None,
    }
}

fn running(text: &str) -> Harness {
    let mut stage = Harness::new(text);
    stage.run(30);
    stage.actions();
    stage.log();
    stage
}

#[test]
fn a_drained_server_gets_no_new_connections_and_keeps_existing_ones() {
    let mut stage = running(&pool("", "weight 2", ""));
    stage.handle(Event::Overrides(vec![order("10.1.0.1:80", OverrideKind::Drain, &stage)]));
    stage.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 0"]);
    assert_eq!(
        stage.balancer.describe_real_server(SERVER, "10.1.0.1:80").unwrap(),
        "10.1.0.1:80 gets no new connections of 10.0.0.1:80/tcp; those that are there go on"
    );
    stage.run(60);
    stage.expect(&[]);
    stage.handle(Event::Overrides(Vec::new()));
    stage.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 2"]);
    let words: Vec<String> =
        stage.state_changes.iter().map(|turn| format!("{} {}", turn.to.as_str(), turn.detail)).collect();
    assert_eq!(words, ["drained drain by alice: a new disk", "up TCP_CHECK 10.1.0.1:80: passed"]);
}

#[test]
fn draining_the_last_server_adds_the_sorry_server_and_keeps_connections() {
    let mut stage = running(&pool("sorry_server 10.1.0.9 80", "", ""));
    let drained = |real| order(real, OverrideKind::Drain, &stage);
    let orders = vec![drained("10.1.0.1:80"), drained("10.1.0.2:80")];
    stage.handle(Event::Overrides(orders));
    stage.expect(&[
        "set 10.0.0.1:tcp:80 > 10.1.0.1:80 0",
        "set 10.0.0.1:tcp:80 > 10.1.0.2:80 0",
        "add 10.0.0.1:tcp:80 > 10.1.0.9:80 1",
        "VS [10.0.0.1]:tcp:80 DOWN",
    ]);
    let actions = stage.balancer.describe_real_server(SERVER, "10.1.0.1:80").unwrap();
    let quorum = "10.0.0.1:80/tcp HAS NO QUORUM (weight 0 of 1): \
                  its sorry server 10.1.0.9:80 gets all new connections";
    assert!(actions.ends_with(quorum), "{actions}");
}

#[test]
fn a_weight_override_survives_reloads_and_respawns() {
    let text = pool("", "weight 2", "");
    let mut stage = running(&text);
    let orders = vec![order("10.1.0.1:80", OverrideKind::Weight(7), &stage)];
    stage.handle(Event::Overrides(orders.clone()));
    stage.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 7"]);
    stage.reload(&text);
    stage.reload(&pool("", "weight 3", ""));
    stage.expect(&[]);
    // A respawned checker process receives the overrides before its first timer event.
    stage.balancer =
        vrrpd_proto::balancer::Balancer::new(&crate::stage::model(&text), &stage.kernel.entries(), stage.now);
    stage.handle(Event::Overrides(orders));
    stage.handle(Event::Due);
    stage.handle(Event::Due);
    stage.expect(&[]);
    stage.handle(Event::Overrides(Vec::new()));
    stage.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 2"]);
}

#[test]
fn an_override_expires_and_that_is_logged() {
    let mut stage = running(&pool("", "", ""));
    let until = Some(stage.now + Duration::from_secs(3600));
    stage.handle(Event::Overrides(vec![RealServerOverride {
        until,
        ..order("10.1.0.2:80", OverrideKind::Drain, &stage)
    }]));
    stage.actions();
    stage.run(3599);
    stage.expect(&[]);
    stage.log();
    stage.run(2);
    stage.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.2:80 1"]);
    let over = "10.1.0.2:80 of 10.0.0.1:80/tcp is as the file says again: the time of an order is over \
                (drain by alice: a new disk)";
    assert!(stage.log().contains(&over.to_owned()));
}

#[test]
fn a_drained_server_that_fails_leaves_and_comes_back_drained() {
    let mut stage = running(&pool("", "", ""));
    stage.handle(Event::Overrides(vec![order("10.1.0.1:80", OverrideKind::Drain, &stage)]));
    stage.actions();
    stage.fails("10.1.0.1:80");
    stage.run(60);
    let first = |stage: &mut Harness| stage.actions().remove(0);
    assert_eq!(first(&mut stage), "remove 10.0.0.1:tcp:80 > 10.1.0.1:80");
    stage.passes("10.1.0.1:80");
    stage.run(60);
    assert_eq!(first(&mut stage), "add 10.0.0.1:tcp:80 > 10.1.0.1:80 0");
}
