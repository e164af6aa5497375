//! Tests that a respawned checker process adopts the existing IPVS table without breaking connections.

use vrrpd_proto::balancer::{Change, Event};

use super::harness::Harness;
use super::start::pool;

/// Simulates a respawned checker process that inherits the IPVS table of `harness`.
fn respawned(harness: &Harness, text: &str) -> Harness {
    let mut next = Harness::over(text, &harness.kernel.entries());
    next.results.clone_from(&harness.results);
    next.run(0);
    next
}

#[test]
fn a_respawn_changes_nothing_and_a_dead_server_returns_after_a_check() {
    for more in ["", "sorry_server 10.9.0.1 80", "inhibit_on_failure"] {
        let text = pool(&format!("smtp_alert no\n{more}"), "", "");
        let mut harness = Harness::new(&text);
        harness.fails("10.1.0.1:80");
        harness.run(5);
        let mut next = respawned(&harness, &text);
        next.expect(&[]);
        next.passes("10.1.0.1:80");
        next.run(1);
        let actions = next.actions();
        assert_eq!(actions.len(), 2, "{actions:?}");
        assert!(actions[0].ends_with("10.0.0.1:tcp:80 > 10.1.0.1:80 1"), "{actions:?}");
    }
}

/// Runs the checks several times, and returns the log lines and emails that report a success.
fn successes(harness: &mut Harness) -> Vec<String> {
    harness.run(30);
    let mut lines = [harness.log(), harness.actions()].concat();
    lines.retain(|line| line.contains("succe"));
    lines
}

#[test]
fn a_respawn_does_not_report_the_first_success_of_a_check_again() {
    let text = pool("smtp_alert yes", "MISC_CHECK {\nmisc_path /bin/true\n}", "");
    let text = format!(
        "global_defs {{\nsmtp_server 10.9.0.25\nnotification_email {{\nops@a.example\n}}\n}}\n{text}"
    );
    let mut harness = Harness::new(&text);
    assert_eq!(successes(&mut harness).len(), 4, "a log line for each check, and an email");
    harness.replace_worker(&text);
    assert_eq!(successes(&mut harness), [""; 0]);
}

#[test]
fn a_respawn_reports_the_success_of_a_dead_servers_check_only_if_the_server_recovers() {
    let text = pool("", "TCP_CHECK {\nconnect_port 81\n}", "");
    let mut harness = Harness::new(&text);
    harness.fails("10.1.0.1:81");
    successes(&mut harness);
    harness.replace_worker(&text);
    assert_eq!(successes(&mut harness), [""; 0]);
    harness.passes("10.1.0.1:81");
    harness.replace_worker(&text);
    let lines = successes(&mut harness);
    assert!(matches!(&lines[..], [_log_line, mail] if mail.contains(" - UP ")), "{lines:?}");
}

#[test]
fn an_adopted_server_has_all_its_retries() {
    let text = pool("smtp_alert no", "", "");
    let mut harness = Harness::new(&text);
    harness.run(5);
    harness.fails("10.1.0.1:80");
    let mut next = respawned(&harness, &text);
    next.run(1);
    next.expect(&[]);
    next.run(1);
    assert_eq!(next.actions()[0], "remove 10.0.0.1:tcp:80 > 10.1.0.1:80");
}

#[test]
fn the_sorry_server_stays_until_there_is_a_quorum() {
    let text = pool("quorum 2\nsmtp_alert no\nsorry_server 10.9.0.1 80", "", "");
    let mut harness = Harness::new(&text);
    harness.fails("10.1.0.1:80");
    harness.run(5);
    assert_eq!(harness.kernel.lines(), ["10.0.0.1:tcp:80 > 10.9.0.1:80 1"]);
    let mut next = respawned(&harness, &text);
    next.expect(&[]);
    next.run(5);
    next.expect(&["RS [10.1.0.2]:tcp:80 [10.0.0.1]:tcp:80 UP"]);
    next.passes("10.1.0.1:80");
    next.run(10);
    assert_eq!(next.actions().last().unwrap(), "VS [10.0.0.1]:tcp:80 UP");
    assert_eq!(next.kernel.lines().len(), 2);
}

#[test]
fn the_configuration_overrides_weights_and_members_of_the_table() {
    let harness = {
        let mut harness = Harness::new(&pool("", "weight 2", ""));
        harness.run(5);
        harness
    };
    let text = pool("", "weight 7", "").replace("10.1.0.2", "10.1.0.3");
    let mut next = respawned(&harness, &text);
    next.expect(&["remove 10.0.0.1:tcp:80 > 10.1.0.2:80", "set 10.0.0.1:tcp:80 > 10.1.0.1:80 7"]);
    next.run(1);
    assert_eq!(next.kernel.lines().len(), 2, "the new one has passed its check");
}

#[test]
fn foreign_services_are_left_alone_and_ours_are_added() {
    let mut harness = Harness::new(&pool("", "", "").replace("10.0.0.1", "10.0.0.99"));
    harness.run(5);
    let mut next = respawned(&harness, &pool("", "", ""));
    assert_eq!(next.actions().len(), 4, "a service, two servers, a quorum");
    next.handle(Event::Stop);
    assert!(next.kernel.has("10.0.0.99:tcp:80") && !next.kernel.has("10.0.0.1:tcp:80"));
}

#[test]
fn a_stop_before_the_first_event_empties_the_table() {
    let text = pool("", "", "");
    let mut harness = Harness::new(&text);
    harness.run(5);
    let mut next = Harness::over(&text, &harness.kernel.entries());
    next.handle(Event::Stop);
    assert!(next.kernel.is_empty());
}

#[test]
fn a_rejected_change_is_retried() {
    let mut harness = Harness::new(&pool("smtp_alert no", "", ""));
    harness.run(5);
    harness.actions();
    let before = harness.kernel.clone();
    harness.fails("10.1.0.1:80");
    while harness.kernel == before {
        harness.run(1);
    }
    let (service, settings) = (before.entries()[0].id, before.entries()[0].destinations[0]);
    // Restore the destination, as if its removal had failed.
    harness.kernel = before;
    let refused = Event::Rejected(Change::RemoveDestination(service, settings.0), "Busy(16)".to_owned());
    harness.actions();
    harness.log();
    let mut out = Vec::new();
    harness.balancer.handle(harness.now, refused, &mut out);
    assert!(out.is_empty());
    harness.run(1);
    harness.expect(&["remove 10.0.0.1:tcp:80 > 10.1.0.1:80"]);
}

#[test]
fn a_respawn_notifies_exactly_what_changed_while_no_process_ran() {
    let text = "track_file f {\nfile /tmp/f\n}\nvirtual_server 10.0.0.1 80 {\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n\
                real_server 10.1.0.1 80 {\nFILE_CHECK {\ntrack_file f\nweight 0\n}\n}\n}\n";
    for has_record in [true, false] {
        let mut harness = Harness::new(text);
        harness.run(0);
        for (value, state) in [(0, None), (1, Some("DOWN")), (1, None), (0, Some("UP"))] {
            let previous = harness;
            harness = Harness::over(text, &previous.kernel.entries());
            if has_record {
                harness.balancer.resume(previous.notified);
            }
            harness.handle(Event::File { path: "/tmp/f".to_owned(), value });
            harness.run(0);
            let mut lines = harness.actions();
            lines.retain(|line| line.starts_with(['R', 'V']));
            let of = |state| {
                ["RS [10.1.0.1]:tcp:80", "VS"].map(|name| format!("{name} [10.0.0.1]:tcp:80 {state}"))
            };
            assert_eq!(lines, state.into_iter().flat_map(of).collect::<Vec<_>>(), "{has_record}, {value}");
        }
    }
}
