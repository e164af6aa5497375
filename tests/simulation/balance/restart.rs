//! Tests of daemon startup with an existing IPVS table, as left by `ipvsadm -R` at boot or by a daemon run with `-I`.

use super::harness::Harness;
use super::start::pool;

const UP: &str = "VS [10.0.0.1]:tcp:80 UP";
const DOWN: &str = "VS [10.0.0.1]:tcp:80 DOWN";

/// Starts a daemon with the IPVS table that an earlier daemon left while the real servers in `dead` were
/// down.
fn restarted(options: &str, dead: &[&str]) -> Harness {
    let text = pool(&format!("smtp_alert no\n{options}"), "", "");
    let mut earlier = Harness::new(&text);
    dead.iter().for_each(|server| earlier.fails(server));
    earlier.run(5);
    let mut harness = Harness::daemon_with_table(&text, &earlier.kernel.entries());
    harness.run(0);
    harness
}

#[test]
fn quorum_is_reported_at_daemon_start_without_changing_the_table() {
    restarted("quorum_up /bin/up", &[]).expect(&["run /bin/up", UP]);
    restarted("", &["10.1.0.1:80"]).expect(&[UP]);
    restarted("quorum 2", &["10.1.0.1:80"]).expect(&[DOWN]);
    restarted("quorum 2\nsorry_server 10.9.0.1 80", &["10.1.0.1:80"]).expect(&[DOWN]);
}

#[test]
fn a_restored_service_without_servers_starts_like_a_new_one() {
    restarted("", &["10.1.0.1:80", "10.1.0.2:80"]).expect(&[
        "add 10.0.0.1:tcp:80 > 10.1.0.1:80 1",
        "add 10.0.0.1:tcp:80 > 10.1.0.2:80 1",
        UP,
    ]);
}

#[test]
fn with_alpha_a_restored_quorum_is_reported_only_after_a_check_has_passed() {
    let mut harness = restarted("alpha", &[]);
    harness.replace_worker(&pool("smtp_alert no\nalpha", "", ""));
    harness.expect(&[]);
    harness.run(1);
    harness.expect(&[
        "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 UP",
        UP,
        "RS [10.1.0.2]:tcp:80 [10.0.0.1]:tcp:80 UP",
    ]);

    let mut harness = restarted("alpha", &[]);
    harness.fails("10.1.0.1:80");
    harness.fails("10.1.0.2:80");
    harness.run(30);
    let actions = harness.actions();
    assert!(!actions.iter().any(|line| line.ends_with("UP")), "{actions:?}");
    assert_eq!(actions.last().unwrap(), DOWN);
}
