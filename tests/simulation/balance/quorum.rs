//! Quorum, hysteresis and the sorry server.

use super::harness::Harness;
use super::start::pool;

const SERVICE: &str = "10.0.0.1:tcp:80";

#[test]
fn the_sorry_server_is_added_on_quorum_loss_and_removed_on_recovery() {
    let text = pool("quorum 2\nsmtp_alert no\nsorry_server 10.9.0.1 8080\nquorum_down /bin/qdown", "", "");
    let mut harness = Harness::new(&text);
    harness.run(5);
    harness.actions();
    harness.log();
    harness.fails("10.1.0.1:80");
    harness.run(10);
    harness.expect(&[
        "remove 10.0.0.1:tcp:80 > 10.1.0.1:80",
        "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 DOWN",
        "remove 10.0.0.1:tcp:80 > 10.1.0.2:80",
        "add 10.0.0.1:tcp:80 > 10.9.0.1:8080 1",
        "run /bin/qdown",
        "VS [10.0.0.1]:tcp:80 DOWN",
    ]);
    assert_eq!(
        harness.log()[3..],
        [
            "Lost quorum 2-0=2 > 1 for VS [10.0.0.1]:tcp:80",
            "Adding sorry server [10.9.0.1]:tcp:8080 to VS [10.0.0.1]:tcp:80",
            "Removing alive servers from the pool for VS [10.0.0.1]:tcp:80",
        ]
    );
    harness.passes("10.1.0.1:80");
    harness.run(10);
    harness.expect(&[
        "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 UP",
        "remove 10.0.0.1:tcp:80 > 10.9.0.1:8080",
        "add 10.0.0.1:tcp:80 > 10.1.0.1:80 1",
        "add 10.0.0.1:tcp:80 > 10.1.0.2:80 1",
        "VS [10.0.0.1]:tcp:80 UP",
    ]);
}

#[test]
fn an_inhibited_server_stays_in_the_table_with_weight_0() {
    let sorry =
        "quorum 2\nsmtp_alert no\ninhibit_on_failure\nsorry_server 10.9.0.1 8080\nsorry_server_inhibit";
    let mut harness = Harness::new(&pool(sorry, "", ""));
    harness.run(5);
    let all = |weights: [u32; 3]| {
        ["10.1.0.1:80", "10.1.0.2:80", "10.9.0.1:8080"]
            .iter()
            .zip(weights)
            .map(|(server, weight)| format!("{SERVICE} > {server} {weight}"))
            .collect::<Vec<_>>()
    };
    assert_eq!(harness.kernel.lines(), all([1, 1, 0]));
    harness.fails("10.1.0.1:80");
    harness.run(10);
    assert_eq!(harness.kernel.lines(), all([0, 0, 1]));
    let actions = harness.actions();
    assert!(!actions.iter().any(|line| line.starts_with("remove")), "{actions:?}");
    let log = harness.log();
    for line in [
        "Disabling service [10.1.0.1]:tcp:80 of VS [10.0.0.1]:tcp:80",
        "Enabling sorry server [10.9.0.1]:tcp:8080 to VS [10.0.0.1]:tcp:80",
    ] {
        assert!(log.iter().any(|known| known == line), "{log:?}");
    }
    harness.handle(vrrpd_proto::balancer::Event::Stop);
    let line = "Shutting down (inhibited) service [10.1.0.1]:tcp:80 from VS [10.0.0.1]:tcp:80";
    assert!(harness.log().iter().any(|known| known == line));
}

#[test]
fn hysteresis_prevents_quorum_flapping() {
    // Weights 3 and 2, quorum 3, hysteresis 1: gained with 4, lost below 2.
    let mut harness = Harness::new(&pool("quorum 3\nhysteresis 1\nsmtp_alert no", "weight 3", "weight 2"));
    let quorum = |harness: &mut Harness| {
        let actions = harness.actions().into_iter().filter(|line| line.starts_with("VS "));
        actions.map(|line| line.rsplit(' ').next().unwrap().to_owned()).collect::<Vec<_>>()
    };
    harness.run(5);
    assert_eq!(quorum(&mut harness), ["UP"]);
    harness.fails("10.1.0.1:80");
    harness.run(10);
    assert!(quorum(&mut harness).is_empty(), "2 are left");
    harness.fails("10.1.0.2:80");
    harness.run(10);
    assert_eq!(quorum(&mut harness), ["DOWN"]);
    harness.passes("10.1.0.1:80");
    harness.run(10);
    assert!(quorum(&mut harness).is_empty(), "3 are back");
    harness.passes("10.1.0.2:80");
    harness.run(10);
    assert_eq!(quorum(&mut harness), ["UP"]);
}

#[test]
fn a_quorum_above_the_total_weight_can_be_reached() {
    let mut harness = Harness::new(&pool("quorum 5\nhysteresis 9\nsmtp_alert no", "weight 2", "weight 1"));
    harness.run(0);
    assert_eq!(harness.actions().last().unwrap(), "VS [10.0.0.1]:tcp:80 UP");
    assert_eq!(harness.log()[0], "Gained quorum 3+0=3 <= 3 for VS [10.0.0.1]:tcp:80");
}

#[test]
fn a_start_without_a_quorum_begins_with_the_sorry_server() {
    let mut harness = Harness::new(&pool(
        "quorum 2\nhysteresis 1\nalpha\nsorry_server 10.9.0.1 80\nsorry_server_inhibit",
        "",
        "",
    ));
    harness.run(0);
    harness.expect(&[
        "add 10.0.0.1:tcp:80",
        "add 10.0.0.1:tcp:80 > 10.9.0.1:80 1",
        "VS [10.0.0.1]:tcp:80 DOWN",
    ]);
    assert_eq!(
        harness.log()[..3],
        [
            "Starting with quorum down 2-1=3 > 0 for VS [10.0.0.1]:tcp:80",
            "Enabling sorry server [10.9.0.1]:tcp:80 to VS [10.0.0.1]:tcp:80",
            "Removing alive servers from the pool for VS [10.0.0.1]:tcp:80",
        ]
    );
}

#[test]
fn smtp_alert_sends_mails_about_the_quorum() {
    let mut harness = Harness::new(&pool("smtp_alert", "", ""));
    harness.run(0);
    assert_eq!(
        harness.actions().last().unwrap(),
        "mail Virtualserver [10.0.0.1]:tcp:80 - UP => Starting with quorum up 1+0=1 <= 2 <="
    );
    ["10.1.0.1:80", "10.1.0.2:80"].iter().for_each(|server| harness.fails(server));
    harness.run(20);
    let lost = "mail Virtualserver [10.0.0.1]:tcp:80 - DOWN => Lost quorum 1+0=1 <= 0 <=";
    assert!(
        harness.actions().iter().any(|line| line == lost),
        "keepalived uses the operators of a gained quorum"
    );
}
