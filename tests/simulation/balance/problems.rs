//! The health problems of virtual servers, real servers and health checks.

use std::collections::BTreeSet;
use std::time::Duration;

use vrrpd_model::units::Family;
use vrrpd_proto::balancer::{Event, Outcome, OverrideKind, RealServerOverride, StatusCursor, TableEntry};
use vrrpd_proto::health::{Problem, Severity, merge};

use super::harness::Harness;

const SERVER: &str = "10.0.0.1:80/tcp";
const TCP_CHECK: &str = "TCP_CHECK {\nretry 0\n}";

/// Returns a virtual server with the extra `lines`, and `count` real servers that each have `checks`.
fn config(lines: &str, count: u32, checks: &str) -> String {
    let real = |id: u32| format!("real_server 10.1.{}.{} 80 {{\n{checks}\n}}\n", id / 250, id % 250 + 1);
    let reals: String = (0..count).map(real).collect();
    format!("virtual_server 10.0.0.1 80 {{\nprotocol TCP\nlb_kind NAT\ndelay_loop 5\n{lines}\n{reals}}}\n")
}

fn pages(harness: &mut Harness) -> Vec<Vec<Problem>> {
    let (mut pages, mut from) = (Vec::new(), Some(StatusCursor::default()));
    while let Some(cursor) = from {
        let (page, next) = harness.balancer.problems(harness.now, cursor);
        pages.push(page);
        from = next;
    }
    pages
}

fn problems(harness: &mut Harness) -> Vec<Problem> {
    merge(pages(harness).into_iter().flatten())
}

/// Returns the code and the object of each problem.
fn names(harness: &mut Harness) -> Vec<String> {
    problems(harness).iter().map(|problem| format!("{} {}", problem.code(), problem.object().name)).collect()
}

fn running(text: &str) -> Harness {
    let mut harness = Harness::new(text);
    harness.run(30);
    assert_eq!(problems(&mut harness), []);
    harness
}

#[test]
fn failed_real_servers_and_a_lost_quorum_are_problems_until_they_recover() {
    let mut harness = running(&config("lb_algo rr", 2, TCP_CHECK));
    harness.fails("10.1.0.1:80");
    harness.run(30);
    let [down] = &problems(&mut harness)[..] else { panic!("one problem") };
    assert_eq!(down.cause(), "Real server 10.1.0.1:80 is down: TCP_CHECK 10.1.0.1:80: connection refused");
    assert_eq!(down.since(), harness.state_changes[0].at);
    assert_eq!(down.affects(), [SERVER]);

    harness.fails("10.1.0.2:80");
    harness.run(6);
    let expected =
        ["quorum_lost 10.0.0.1:80/tcp", "real_server_down 10.1.0.1:80", "real_server_down 10.1.0.2:80"];
    assert_eq!(names(&mut harness), expected);

    harness.results.clear();
    harness.run(6);
    assert_eq!(problems(&mut harness), []);
}

#[test]
fn a_real_server_with_alpha_is_a_problem_only_if_its_first_check_fails_or_is_late() {
    let text = config("lb_algo rr\nalpha", 1, TCP_CHECK);
    let mut healthy = Harness::new(&text);
    for _ in 0..200 {
        healthy.run_for(Duration::from_millis(100));
        assert_eq!(problems(&mut healthy), []);
    }
    let (mut failing, mut slow) = (Harness::new(&text), Harness::new(&text));
    failing.fails("10.1.0.1:80");
    slow.probe_duration = Duration::from_secs(60);
    slow.run(11);
    assert_eq!(names(&mut slow), ["quorum_lost 10.0.0.1:80/tcp"], "the real server also gets its warmup");
    for (harness, seconds) in [(&mut failing, 6), (&mut slow, 5)] {
        harness.run(seconds);
        assert_eq!(names(harness), ["quorum_lost 10.0.0.1:80/tcp", "real_server_down 10.1.0.1:80"]);
    }
}

#[test]
fn a_long_warmup_is_a_problem_only_while_no_real_server_gets_the_clients() {
    for (lines, is_problem) in [("quorum 2", false), ("quorum 2\nsorry_server 10.1.9.9 80", true)] {
        let text = config(&format!("lb_algo rr\nalpha\n{lines}"), 2, TCP_CHECK);
        let mut harness = Harness::new(&text.replace("delay_loop 5", "delay_loop 60"));
        let mut seen = BTreeSet::new();
        for _ in 0..90 {
            harness.run(1);
            seen.extend(names(&mut harness));
        }
        assert_eq!(seen, BTreeSet::from_iter(is_problem.then(|| format!("quorum_lost {SERVER}"))), "{lines}");
    }
}

#[test]
fn a_warmup_does_not_hide_a_quorum_that_is_out_of_reach() {
    for quorum in ["quorum 3", "quorum 2\nhysteresis 1"] {
        let text = config(&format!("lb_algo rr\nalpha\n{quorum}"), 3, TCP_CHECK);
        let mut harness = Harness::new(&text.replace("delay_loop 5", "delay_loop 60"));
        // The first checks are due after 1, 38 and 15 s.
        harness.fails("10.1.0.3:80");
        harness.run(20);
        assert_eq!(
            names(&mut harness),
            ["quorum_lost 10.0.0.1:80/tcp", "real_server_down 10.1.0.3:80"],
            "{quorum}"
        );
        assert!(problems(&mut harness)[0].cause().ends_with("(weight 1 of 3)"), "{quorum}");
    }
}

#[test]
fn a_drained_real_server_is_a_problem_but_a_changed_weight_is_not() {
    let mut harness = running(&config("lb_algo rr", 2, TCP_CHECK));
    for (task, expected) in
        [(OverrideKind::Drain, &["real_server_drained 10.1.0.1:80"][..]), (OverrideKind::Weight(5), &[])]
    {
        let (server, real, by) = (SERVER.to_owned(), "10.1.0.1:80".to_owned(), "alice".to_owned());
        let entry =
            RealServerOverride { server, real, task, by, reason: None, since: harness.now, until: None };
        harness.handle(Event::Overrides(vec![entry]));
        assert_eq!(names(&mut harness), expected);
    }
}

#[test]
fn a_rejected_service_keeps_its_start_time_across_retries() {
    let mut harness = Harness::new(&config("lb_algo fo", 2, ""));
    harness.missing_scheduler = Some("fo");
    let start = harness.now;
    harness.run(60);
    assert_eq!(names(&mut harness), ["ipvs_rejected 10.0.0.1:80/tcp"]);
    let problem = problems(&mut harness).remove(0);
    assert!(problem.since() == start && problem.cause().ends_with("no scheduler fo"), "{problem:?}");
    harness.missing_scheduler = None;
    harness.run(600);
    assert_eq!(problems(&mut harness), []);
}

#[test]
fn entries_that_another_program_removed_are_problems() {
    let mut harness = running(&config("lb_algo rr", 2, ""));
    let complete = harness.kernel.entries();
    let mut without_real = complete.clone();
    without_real[0].destinations.retain(|(id, _)| id.address.to_string() != "10.1.0.1");
    for (table, expected) in [
        (without_real, &["real_server_down 10.1.0.1:80"][..]),
        (Vec::new(), &["ipvs_rejected 10.0.0.1:80/tcp"]),
        (complete, &[]),
    ] {
        harness.balancer.observe_table(&table);
        assert_eq!(names(&mut harness), expected);
        let is_critical = problems(&mut harness).iter().any(|one| one.severity() == Severity::Critical);
        assert_eq!(is_critical, table.is_empty());
    }
}

#[test]
fn any_service_that_another_program_has_emptied_is_critical() {
    let group = "virtual_server_group web {\n10.0.0.1 80\n10.0.0.2 80\n}\n";
    for (block, name) in [("10.0.0.1 80", SERVER), ("fwmark 3", "fwmark:3"), ("group web", "group:web")] {
        let mut harness =
            running(&(group.to_owned() + &config("lb_algo rr", 2, "").replace("10.0.0.1 80", block)));
        let complete = harness.kernel.entries();
        let mut is_critical = |edit: fn(&mut TableEntry)| {
            let mut table = complete.clone();
            edit(table.last_mut().unwrap());
            harness.balancer.observe_table(&table);
            problems(&mut harness)
                .iter()
                .any(|one| one.severity() == Severity::Critical && one.object().name == name)
        };
        assert!(is_critical(|service| service.destinations.clear()), "{block}");
        assert!(
            is_critical(|service| service.destinations.iter_mut().for_each(|(_, one)| one.weight = 0)),
            "{block}"
        );
        assert!(!is_critical(|service| service.destinations[0].1.weight = 0), "{block}");
    }
}

#[test]
fn a_check_that_cannot_run_or_has_never_succeeded_is_not_in_effect() {
    // keepalived would disable a command of this length.
    let unproven = format!("/bin/check {}", "x".repeat(1100));
    for (command, outcome) in [
        (&*unproven, Outcome::Failed("exited with status 1".into())),
        ("/bin/check", Outcome::Unknown("is not executable".to_owned())),
    ] {
        let mut harness =
            Harness::new(&config("lb_algo rr", 1, &format!("MISC_CHECK {{\nmisc_path \"{command}\"\n}}")));
        harness.results.insert(command.to_owned(), outcome);
        harness.run(10);
        assert_eq!(names(&mut harness), ["check_disabled MISC_CHECK check"]);
        let first = problems(&mut harness);
        harness.run(30);
        assert_eq!(problems(&mut harness), first);
        harness.passes(command);
        harness.run(6);
        assert_eq!(problems(&mut harness), []);
    }
}

#[test]
fn many_failed_real_servers_are_reported_in_pages() {
    let mut harness = Harness::new(&config("lb_algo rr", 300, TCP_CHECK));
    // Skip the comparison of the whole table after each event.
    harness.has_rejected = true;
    harness.run(10);
    assert_eq!(pages(&mut harness), [Vec::new()]);
    for id in 0..300 {
        harness.fails(&format!("10.1.{}.{}:80", id / 250, id % 250 + 1));
    }
    harness.run(10);
    assert_eq!(pages(&mut harness).iter().map(Vec::len).collect::<Vec<_>>(), [128, 128, 45]);
}

#[test]
fn only_nat_to_another_host_needs_forwarding() {
    let text = config("lb_algo rr", 1, TCP_CHECK);
    let mut harness = running(&text);
    assert_eq!(harness.balancer.nat_servers(Family::V4), [SERVER]);
    assert!(harness.balancer.nat_servers(Family::V6).is_empty());
    harness.handle(Event::AddressHeld("10.1.0.1".parse().unwrap(), true));
    assert!(harness.balancer.nat_servers(Family::V4).is_empty());
    for text in [text.replace("NAT", "DR"), text.replace("10.1.0.1", "127.0.0.1")] {
        assert!(running(&text).balancer.nat_servers(Family::V4).is_empty(), "{text}");
    }
}

#[test]
fn a_suspended_virtual_server_needs_no_quorum() {
    let mut harness = Harness::new(&config("lb_algo rr\nalpha\nha_suspend", 1, TCP_CHECK));
    harness.fails("10.1.0.1:80");
    for is_held in [false, true] {
        harness.handle(Event::AddressHeld("10.0.0.1".parse().unwrap(), is_held));
        harness.run(30);
        assert_eq!(names(&mut harness).contains(&format!("quorum_lost {SERVER}")), is_held);
    }
}

#[test]
fn suspended_checks_report_no_real_server_as_down() {
    let held = |is_held| Event::AddressHeld("10.0.0.1".parse().unwrap(), is_held);
    let mut harness = running(&config("lb_algo rr\nalpha\nha_suspend", 2, TCP_CHECK));
    harness.handle(held(true));
    assert_eq!(problems(&mut harness), [], "the first checks are pending");
    harness.fails("10.1.0.1:80");
    harness.run(30);
    assert_eq!(names(&mut harness), ["real_server_down 10.1.0.1:80"]);
    harness.handle(held(false));
    assert_eq!(problems(&mut harness), []);
}

#[test]
fn the_problem_of_a_recovering_server_explains_why_it_is_still_down() {
    let mut harness = running(&config("lb_algo rr", 2, "HTTP_GET {\nurl {\npath /\n}\n}"));
    harness.fails("10.1.0.1:80/");
    harness.run(30);
    harness.results.clear();
    harness.run(5);
    assert!(problems(&mut harness)[0].cause().ends_with("further probes must pass too"));
}
