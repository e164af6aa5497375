//! Operator overrides for real servers: draining and changing the weight.

use std::time::Duration;

use vrrpd_proto::balancer::{Event, ServerOrder, ServerTask};

use crate::stage::Stage;
use crate::start::pool;

const SERVER: &str = "10.0.0.1:80/tcp";

fn order(real: &str, task: ServerTask, stage: &Stage) -> ServerOrder {
    ServerOrder {
        server: SERVER.to_owned(),
        real: real.to_owned(),
        task,
        by: "alice".to_owned(),
        reason: Some("a new disk".to_owned()),
        since: stage.now,
        until: None,
    }
}

//=> running
fn begun(text: &str) -> Stage {
    let mut stage = Stage::new(text);
    stage.run(30);
    stage.told();
    stage.log();
    stage
}

#[test]
//=> a_drained_server_gets_no_new_connections_and_keeps_existing_ones
fn who_is_drained_gets_nothing_new_and_keeps_what_it_has() {
    let mut stage = begun(&pool("", "weight 2", ""));
    stage.handle(Event::Orders(vec![order("10.1.0.1:80", ServerTask::Drain, &stage)]));
    stage.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 0"]);
    assert_eq!(
        stage.balancer.told_of(SERVER, "10.1.0.1:80").unwrap(),
        "10.1.0.1:80 gets no new connections of 10.0.0.1:80/tcp; those that are there go on"
    );
    stage.run(60);
    stage.expect(&[]);
    stage.handle(Event::Orders(Vec::new()));
    stage.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 2"]);
    let words: Vec<String> =
        stage.turns.iter().map(|turn| format!("{} {}", turn.to.word(), turn.detail)).collect();
    assert_eq!(words, ["drained drain by alice: a new disk", "up TCP_CHECK 10.1.0.1:80: passed"]);
}

#[test]
//=> draining_the_last_server_adds_the_sorry_server_and_keeps_connections
fn draining_the_last_one_calls_the_sorry_server_and_cuts_no_connection() {
    let mut stage = begun(&pool("sorry_server 10.1.0.9 80", "", ""));
    let drained = |real| order(real, ServerTask::Drain, &stage);
    let orders = vec![drained("10.1.0.1:80"), drained("10.1.0.2:80")];
    stage.handle(Event::Orders(orders));
    stage.expect(&[
        "set 10.0.0.1:tcp:80 > 10.1.0.1:80 0",
        "set 10.0.0.1:tcp:80 > 10.1.0.2:80 0",
        "add 10.0.0.1:tcp:80 > 10.1.0.9:80 1",
        "VS [10.0.0.1]:tcp:80 DOWN",
    ]);
    let actions = stage.balancer.told_of(SERVER, "10.1.0.1:80").unwrap();
    let quorum = "10.0.0.1:80/tcp HAS NO QUORUM (weight 0 of 1): \
                  its sorry server 10.1.0.9:80 gets all new connections";
    assert!(actions.ends_with(quorum), "{actions}");
}

#[test]
//=> a_weight_override_survives_reloads_and_respawns
fn a_weight_counts_instead_of_the_file_s_over_reloads_and_deaths() {
    let text = pool("", "weight 2", "");
    let mut stage = begun(&text);
    let orders = vec![order("10.1.0.1:80", ServerTask::Weight(7), &stage)];
    stage.handle(Event::Orders(orders.clone()));
    stage.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 7"]);
    stage.reload(&text);
    stage.reload(&pool("", "weight 3", ""));
    stage.expect(&[]);
    // A respawned checker process receives the overrides before its first timer event.
    stage.balancer =
        vrrpd_proto::balancer::Balancer::new(&crate::stage::model(&text), &stage.kernel.entries(), stage.now);
    stage.handle(Event::Orders(orders));
    stage.handle(Event::Due);
    stage.handle(Event::Due);
    stage.expect(&[]);
    stage.handle(Event::Orders(Vec::new()));
    stage.expect(&["set 10.0.0.1:tcp:80 > 10.1.0.1:80 2"]);
}

#[test]
//=> an_override_expires_and_that_is_logged
fn an_order_ends_when_its_time_is_over_and_says_so() {
    let mut stage = begun(&pool("", "", ""));
    let until = Some(stage.now + Duration::from_secs(3600));
    stage.handle(Event::Orders(vec![ServerOrder {
        until,
        ..order("10.1.0.2:80", ServerTask::Drain, &stage)
    }]));
    stage.told();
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
    let mut stage = begun(&pool("", "", ""));
    stage.handle(Event::Orders(vec![order("10.1.0.1:80", ServerTask::Drain, &stage)]));
    stage.told();
    stage.fails("10.1.0.1:80");
    stage.run(60);
    let first = |stage: &mut Stage| stage.told().remove(0);
    assert_eq!(first(&mut stage), "remove 10.0.0.1:tcp:80 > 10.1.0.1:80");
    stage.passes("10.1.0.1:80");
    stage.run(60);
    assert_eq!(first(&mut stage), "add 10.0.0.1:tcp:80 > 10.1.0.1:80 0");
}
