//! Scheduling and retries of health checks, and the behaviour of the HTTP, MISC, file and BFD checks.

use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{CheckFailure, Event, Outcome, ScriptEnd, SmtpFault};
use vrrpd_proto::bfd::SessionUpdate;

use super::harness::Harness;

/// Returns the configuration of a virtual server whose only real server has weight 10 and the health checks
/// `checks`.
fn server(settings: &str, checks: &str) -> String {
    format!(
        "virtual_server 10.0.0.1 80 {{\n delay_loop 10\n warmup 0\n lb_algo rr\n lb_kind NAT\n protocol TCP\n \
         smtp_alert no\n weight 10\n {settings}\n real_server 10.1.0.1 80 {{\n {checks}\n }}\n}}\n"
    )
}

/// Returns the start times, in milliseconds, of all health check probes that started at or after `from`.
fn probe_times(harness: &Harness, from: u64) -> Vec<u64> {
    harness.started_probes.iter().map(|(at, _)| *at).filter(|at| *at >= from).collect()
}

fn is_in_pool(harness: &Harness) -> bool {
    harness.kernel.weight("10.0.0.1:tcp:80", "10.1.0.1:80").is_some_and(|weight| weight > 0)
}

#[test]
fn each_check_type_has_its_default_retries_and_delays() {
    // Probe times in seconds from the first failure at 11 s: the retries, then the probes while the server is
    // down.
    let cases: [(&str, &[u64]); 9] = [
        ("TCP_CHECK { }", &[11, 12, 22, 32]),
        ("PING_CHECK { }", &[11, 12, 22, 32]),
        ("UDP_CHECK { }", &[11, 12, 22, 32]),
        ("SMTP_CHECK { }", &[11, 12, 22, 23]),
        ("HTTP_GET {\n url {\n path /\n }\n }", &[11, 14, 24, 34]),
        ("DNS_CHECK { }", &[11, 21, 31, 41]),
        ("MISC_CHECK {\n misc_path /bin/true\n }", &[11, 21, 31]),
        ("TCP_CHECK {\n retry 3\n delay_before_retry 2\n }", &[11, 13, 15, 17, 27]),
        ("TCP_CHECK {\n retry 0\n delay_loop 10\n }", &[11, 21, 31]),
    ];
    for (check, times) in cases {
        let mut harness = Harness::new(&server("", check));
        harness.run(5);
        let label = harness.started_probes[0].1.clone();
        harness.fails(&label);
        harness.run(60);
        let seconds: Vec<u64> = probe_times(&harness, 10_000).into_iter().map(|at| at / 1_000).collect();
        assert_eq!(&seconds[..times.len()], times, "{check}");
        assert!(!is_in_pool(&harness), "{check}");
    }
}

#[test]
fn a_failed_first_probe_removes_the_server_but_smtp_is_retried() {
    for (check, left_at) in [("TCP_CHECK { }", 1), ("DNS_CHECK { }", 1), ("SMTP_CHECK { }", 2)] {
        let mut harness = Harness::new(&server("", check));
        harness.fails("10.1.0.1:80");
        harness.run_for(Duration::from_millis(left_at * 1_000 - 1));
        assert!(is_in_pool(&harness), "{check}");
        harness.run_for(Duration::from_millis(1));
        assert!(!is_in_pool(&harness), "{check}");
    }
}

#[test]
fn settings_pass_from_the_virtual_server_to_the_real_server_to_the_check() {
    let cases = [
        ("", "TCP_CHECK { }", 5),
        ("connect_timeout 7", "TCP_CHECK { }", 7),
        ("connect_timeout 7", "connect_timeout 8\n TCP_CHECK { }", 8),
        ("connect_timeout 7", "connect_timeout 8\n TCP_CHECK {\n connect_timeout 9\n }", 9),
    ];
    for (virtual_options, real_options, seconds) in cases {
        let mut harness = Harness::new(&server(virtual_options, real_options));
        harness.run(0);
        let mut out = Vec::new();
        let then = harness.now + Duration::from_secs(1);
        harness.balancer.handle(then, Event::Due, &mut out);
        let vrrpd_proto::balancer::Action::Check(_, probe) = &out[0] else { panic!("{out:?}") };
        assert_eq!(probe.target.timeout, Duration::from_secs(seconds), "{virtual_options} {real_options}");
    }
}

#[test]
fn first_runs_are_spread_over_the_warm_up() {
    let real = |n: u32| format!("real_server 10.1.0.{n} 80 {{\n TCP_CHECK {{ }}\n }}\n");
    let reals: String = (1..=100).map(real).collect();
    let text =
        format!("virtual_server 10.0.0.1 80 {{\n delay_loop 1000\n warmup 100\n protocol TCP\n {reals} }}\n");
    let mut harness = Harness::new(&text);
    harness.run(160);
    let mut times = probe_times(&harness, 0);
    times.sort_unstable();
    assert_eq!(times.len(), 100);
    assert!(times[0] >= 1_000 && times[99] <= 101_000);
    assert!(times.windows(2).all(|pair| pair[1] - pair[0] < 2_000), "{times:?}");
}

#[test]
fn with_alpha_a_server_is_added_and_notified_after_its_checks_pass() {
    let mut harness =
        Harness::new(&server("alpha", "notify_up /bin/up\n notify_down /bin/down\n TCP_CHECK { }"));
    harness.run(0);
    harness.expect(&["add 10.0.0.1:tcp:80"]);
    harness.expect_log(&["Activating healthchecker for service [10.1.0.1]:tcp:80 for VS [10.0.0.1]:tcp:80"]);
    harness.fails("10.1.0.1:80");
    harness.run(15);
    harness.expect(&["run /bin/down", "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 DOWN"]);
    harness.passes("10.1.0.1:80");
    harness.run(10);
    harness.expect(&[
        "add 10.0.0.1:tcp:80 > 10.1.0.1:80 10",
        "run /bin/up",
        "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 UP",
        "VS [10.0.0.1]:tcp:80 UP",
    ]);
}

#[test]
fn urls_are_checked_in_turn_and_a_failed_one_is_retried_alone() {
    let check = "HTTP_GET {\n url {\n path /a\n }\n url {\n path /b\n }\n }";
    let mut harness = Harness::new(&server("", check));
    harness.run(12);
    harness.fails("10.1.0.1:80/b");
    harness.run(50);
    assert!(!is_in_pool(&harness));
    harness.passes("10.1.0.1:80/b");
    let since = harness.started_probes.len();
    while !is_in_pool(&harness) {
        harness.run(1);
    }
    let requested: Vec<&str> =
        harness.started_probes.iter().map(|(_, label)| &label[label.len() - 1..]).collect();
    assert_eq!(requested[..since].concat(), "ababbbb");
    assert_eq!(requested[since..].concat(), "bab", "the failed URL, then all URLs");
}

#[test]
fn fast_recovery_checks_all_urls_at_once() {
    let urls = "url {\n path /a\n }\n url {\n path /b\n }\n url {\n path /c\n }\n";
    let mut harness = Harness::new(&server("alpha", &format!("HTTP_GET {{\n fast_recovery\n {urls} }}")));
    harness.run(1);
    assert!(is_in_pool(&harness));
    assert_eq!(probe_times(&harness, 0), [1_000; 3]);
    let log = harness.log();
    let lines = [
        "HTTP status code success to [10.1.0.1]:tcp:80 url(/a)",
        "HTTP status code success to [10.1.0.1]:tcp:80 url(/b)",
        "HTTP status code success to [10.1.0.1]:tcp:80 url(/c)",
        "Remote Web server [10.1.0.1]:tcp:80 succeed on service.",
        "Adding service [10.1.0.1]:tcp:80 to VS [10.0.0.1]:tcp:80",
        "Gained quorum 1+0=1 <= 10 for VS [10.0.0.1]:tcp:80",
    ];
    assert_eq!(log[1..], lines);
    harness.run(30);
    assert_eq!(probe_times(&harness, 2_000), [11_000, 21_000, 31_000], "then one at a time");
}

#[test]
fn dynamic_weights_of_misc_checks_add_up() {
    let program = |path: &str| format!("MISC_CHECK {{\n misc_path {path}\n misc_dynamic\n }}\n");
    let mut harness = Harness::new(&server("", &(program("/bin/a") + &program("/bin/b"))));
    let weight = |harness: &Harness| harness.kernel.weight("10.0.0.1:tcp:80", "10.1.0.1:80");
    harness.reports_weight("/bin/a", 40);
    harness.run(0);
    harness.log();
    harness.run(5);
    assert_eq!(weight(&harness), Some(40));
    harness.expect_log(&[
        "Changing weight from 10 to 40 for active service [10.1.0.1]:tcp:80 of VS [10.0.0.1]:tcp:80",
        "Misc check for [[10.1.0.1]:tcp:80 VS [10.0.0.1]:tcp:80] by [/bin/a] succeeded.",
        "Misc check for [[10.1.0.1]:tcp:80 VS [10.0.0.1]:tcp:80] by [/bin/b] succeeded.",
    ]);
    harness.reports_weight("/bin/b", 5);
    harness.run(10);
    assert_eq!(weight(&harness), Some(35));
    harness.reports_weight("/bin/a", 0);
    harness.run(10);
    assert_eq!(weight(&harness), Some(0), "the weight is never negative");
    harness.log();
    harness.results.insert("/bin/a".to_owned(), Outcome::Failed(ScriptEnd::Exited(1).into()));
    harness.run(10);
    assert_eq!(weight(&harness), None);
    let log = harness.log();
    let line = "Misc check for [[10.1.0.1]:tcp:80 VS [10.0.0.1]:tcp:80] by [/bin/a] failed with retry disabled \
                (exited with status 1).";
    assert!(log.iter().any(|known| known == line), "{log:?}");
}

#[test]
fn a_misc_check_keeps_its_interval_however_long_it_runs() {
    let mut harness = Harness::new(&server("", "MISC_CHECK {\n misc_path /bin/a\n }"));
    harness.probe_duration = Duration::from_secs(4);
    harness.run(30);
    assert_eq!(probe_times(&harness, 0), [1_000, 11_000, 21_000]);
    harness.probe_duration = Duration::from_secs(14);
    harness.run(40);
    assert_eq!(probe_times(&harness, 30_000), [31_000, 45_000, 59_000], "at once when it is late");
}

#[test]
fn a_local_error_does_not_fail_the_real_server() {
    let mut harness = Harness::new(&server("", "TCP_CHECK { }"));
    harness.results.insert("10.1.0.1:80".to_owned(), Outcome::Unknown("too many open files".to_owned()));
    harness.run(0);
    harness.log();
    harness.run(12);
    assert!(is_in_pool(&harness));
    // The error is logged once, not on every run.
    harness.expect_log(&["TCP_CHECK for [10.1.0.1]:tcp:80: too many open files. Rescheduling."]);
}

#[test]
fn tracked_file_values_are_weighted_and_summed() {
    // Value in the file, weight of the check, resulting weight of the real server.
    let cases = [
        (3, "2", Some(16)),
        (0, "2", Some(10)),
        (3, "2 reverse", Some(4)),
        (-200, "1", Some(0)),
        (i32::MIN, "1", None),
        (i32::MAX, "2147483647", Some(2_147_483_647)),
        (0, "0", Some(10)),
        (1, "0", None),
    ];
    for (value, weight, becomes) in cases {
        let check = format!("FILE_CHECK {{\n track_file f\n weight {weight}\n }}");
        let text = format!("track_file f {{\n file /tmp/f\n}}\n{}", server("", &check));
        for before_the_start in [true, false] {
            let mut harness = Harness::new(&text);
            if !before_the_start {
                harness.run(0);
            }
            harness.handle(Event::File { path: "/tmp/f".to_owned(), value });
            harness.run(0);
            let is = harness.kernel.weight("10.0.0.1:tcp:80", "10.1.0.1:80");
            assert_eq!(is, becomes, "{value} * {weight}, {before_the_start}");
            harness.handle(Event::File { path: "/tmp/f".to_owned(), value: 0 });
            assert_eq!(harness.kernel.weight("10.0.0.1:tcp:80", "10.1.0.1:80"), Some(10));
        }
    }
}

/// Returns a balancer with one real server that is up while the BFD session `b` is up.
fn with_session(settings: &str) -> Harness {
    let bfd = "bfd_instance b {\n neighbor_ip 10.1.0.1\n source_ip 10.1.0.9\n}\n";
    Harness::new(&format!("{bfd}{}", server("", &format!("BFD_CHECK {{\n name b\n {settings}\n }}"))))
}

fn session(up: bool) -> Event {
    Event::Bfd(SessionUpdate { name: "b".to_owned(), up, sent: Instant::ZERO })
}

const SESSION_IS: &str = "BFD check of [b] RS([10.1.0.1]:tcp:80) is ";

#[test]
fn a_down_bfd_session_removes_its_server() {
    let mut harness = with_session("");
    // Ignore the debug line that is logged for every BFD event.
    let log_lines = |harness: &mut Harness| {
        let mut lines = harness.log();
        lines.retain(|line| !line.starts_with("Received BFD event"));
        lines
    };
    harness.run(0);
    harness.log();
    for (up, state) in [(false, "DOWN"), (true, "UP"), (false, "DOWN")] {
        harness.handle(session(up));
        assert_eq!(is_in_pool(&harness), up);
        assert_eq!(log_lines(&mut harness)[0], format!("{SESSION_IS}{state}"));
        harness.handle(session(up));
        assert!(log_lines(&mut harness).is_empty(), "a repeated state was logged");
    }
}

#[test]
fn a_bfd_session_that_is_down_at_startup_keeps_its_server_out_and_is_logged() {
    for settings in ["", "alpha"] {
        let mut harness = with_session(settings);
        harness.handle(session(false));
        harness.run(0);
        assert!(!is_in_pool(&harness), "{settings}");
        let actions = harness.log().iter().filter(|line| **line == format!("{SESSION_IS}DOWN")).count();
        assert_eq!(actions, 1, "{settings}");
        harness.handle(session(true));
        assert!(is_in_pool(&harness), "{settings}");
    }
}

#[test]
fn ha_suspend_pauses_checks_while_the_vip_is_absent() {
    let own = server("ha_suspend", "TCP_CHECK { }");
    let group =
        own.replace("10.0.0.1 80", "group G") + "virtual_server_group G {\n 10.0.0.1 80\n 10.0.0.5-9 80\n}\n";
    for (text, address) in [(&own, "10.0.0.1"), (&group, "10.0.0.7")] {
        let mut harness = Harness::new(text);
        let held = |harness: &mut Harness, address: &str, is_held| {
            harness.handle(Event::AddressHeld(address.parse().unwrap(), is_held));
        };
        harness.fails("10.1.0.1:80");
        held(&mut harness, "10.0.0.200", true);
        harness.run(60);
        assert_eq!((probe_times(&harness, 0).len(), is_in_pool(&harness)), (0, true), "nothing changes");
        held(&mut harness, address, true);
        harness.run(11);
        assert!(!is_in_pool(&harness));
        held(&mut harness, address, false);
        let probes = harness.started_probes.len();
        harness.passes("10.1.0.1:80");
        harness.run(60);
        assert_eq!((harness.started_probes.len(), is_in_pool(&harness)), (probes, false));
    }
}

#[test]
fn a_server_that_recovered_while_its_check_was_suspended_returns_at_once() {
    let mut harness = Harness::new(&server("ha_suspend", "HTTP_GET {\nurl {\npath /\n}\n}"));
    let held = |is_held| Event::AddressHeld("10.0.0.1".parse().unwrap(), is_held);
    harness.fails("10.1.0.1:80/");
    harness.handle(held(true));
    harness.run(60);
    harness.handle(held(false));
    assert!(!is_in_pool(&harness));
    harness.results.clear();
    harness.handle(held(true));
    harness.run(1);
    assert!(is_in_pool(&harness));
}

#[test]
fn each_check_type_logs_keepalived_s_failure_message() {
    let rs = "[10.1.0.1]:tcp:80";
    let cases = [
        ("UDP_CHECK { }", "no answer in 5 s", format!("UDP_CHECK on service {rs} failed after 1 retries.")),
        (
            "PING_CHECK { }",
            "no answer in 5 s",
            format!("ICMP CHECK on service {rs} of [10.0.0.1]:tcp:80 failed after 1 retries."),
        ),
        ("PING_CHECK {\n retry 0\n }", "no answer in 5 s", format!("ICMP CHECK on service {rs} failed.")),
        (
            "DNS_CHECK { }",
            "answered with error 3",
            format!("DNS_CHECK ({rs}) answered with error 3 after 3 retries"),
        ),
        (
            "SMTP_CHECK { }",
            "connection refused",
            "SMTP_CHECK connection refused, server [10.1.0.1]:80".to_owned(),
        ),
        (
            "SSL_GET {\n url {\n path /\n }\n }",
            "status 404",
            format!("SSL_CHECK on service {rs} failed after 1 retries."),
        ),
        (
            "MISC_CHECK {\n misc_path /bin/true\n retry 2\n }",
            "no exit in 5 s",
            format!("Misc check for [{rs} VS [10.0.0.1]:tcp:80] by [/bin/true] timed out after 2 retries."),
        ),
    ];
    for (check, why, line) in cases {
        let mut harness = Harness::new(&server("", check));
        harness.run(5);
        harness.log();
        let label = harness.started_probes[0].1.clone();
        harness.results.insert(label, Outcome::Failed(why.into()));
        harness.run(50);
        let log = harness.log();
        assert_eq!(log.iter().filter(|known| **known == line).count(), 1, "{line}: {log:#?}");
    }
}

#[test]
fn a_mail_reports_the_state_of_the_real_server_not_of_the_check() {
    let checks = "smtp_alert yes\n TCP_CHECK { }\n MISC_CHECK {\n misc_path /bin/a\n }";
    let mut harness = Harness::new(&server("alpha", checks));
    harness.fails("10.1.0.1:80");
    harness.run(5);
    let mails = |harness: &mut Harness| {
        let actions = harness.actions().into_iter().filter(|line| line.starts_with("mail"));
        actions.map(|line| line.split(" - ").nth(1).unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(mails(&mut harness), ["DOWN => MISC CHECK succeeded on service <="]);
    harness.passes("10.1.0.1:80");
    harness.run(10);
    assert_eq!(mails(&mut harness), ["UP => TCP CHECK succeed on service <="]);
}

#[test]
fn without_nat_the_destination_has_the_virtual_port_and_checks_use_the_configured_one() {
    let text = server("", "lvs_method DR\n TCP_CHECK { }")
        .replace("real_server 10.1.0.1 80", "real_server 10.1.0.1 81");
    let mut harness = Harness::new(&text);
    harness.run(5);
    assert_eq!(harness.kernel.lines(), ["10.0.0.1:tcp:80 > 10.1.0.1:80 10"]);
    assert_eq!(harness.started_probes[0].1, "10.1.0.1:81");
}

#[test]
fn mails_about_smtp_checks_use_keepalived_s_wording() {
    for (smtp, wording) in [
        (Some(SmtpFault::BadGreeting), "Bad greeting banner from"),
        (Some(SmtpFault::BadHeloResponse), "Bad HELO response from"),
        (Some(SmtpFault::Closed), "Read failure from"),
        (Some(SmtpFault::ReadTimeout), "Read timeout from"),
        (None, "Could not connect to"),
    ] {
        let mut harness = Harness::new(&server("", "smtp_alert yes\n SMTP_CHECK {\n retry 0\n }"));
        let failure = CheckFailure::Network { reason: "any reason".into(), smtp };
        harness.results.insert("10.1.0.1:80".to_owned(), Outcome::Failed(failure));
        harness.run(20);
        let mail = format!("DOWN => CHECK failed on service : {wording} server [10.1.0.1]:80 <=");
        let actions = harness.actions();
        assert!(actions.iter().any(|line| line.ends_with(&mail)), "{smtp:?}: {actions:#?}");
    }
}

#[test]
fn misc_check_failures_are_logged_with_the_configured_retries() {
    let failures = |retry: u32, passes_first: bool| {
        let check = format!("MISC_CHECK {{\nmisc_path /bin/a\nretry {retry}\nlog_all_failures\n}}");
        let mut harness = Harness::new(&server("", &check));
        if passes_first {
            harness.run(5);
        }
        harness.results.insert("/bin/a".to_owned(), Outcome::Failed(ScriptEnd::Exited(1).into()));
        harness.run(60);
        let retries = |line: &String| {
            Some(line.split_once("[/bin/a] failed")?.1.strip_suffix(" (exited with status 1).")?.to_owned())
        };
        harness.log().iter().filter_map(retries).collect::<Vec<_>>()
    };
    assert_eq!(failures(0, false), [" with retry disabled"]);
    assert_eq!(failures(1, false), [" after 1 retry"]);
    assert_eq!(failures(1, true), [", will do 1 retry", " after 1 retry"]);
    assert_eq!(
        failures(3, true),
        [", will do 3 retries", " on retry 1/3", " on retry 2/3", " after 3 retries"]
    );
}
