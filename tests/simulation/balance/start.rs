//! Tests of a virtual server at startup, when a real server fails and recovers, and at shutdown.

use super::harness::Harness;

/// Returns a virtual server with two real servers, which are checked after 1 s and then every 10 s.
pub(crate) fn pool(server: &str, first: &str, second: &str) -> String {
    format!(
        "virtual_server 10.0.0.1 80 {{\n delay_loop 10\n warmup 0\n lb_algo rr\n lb_kind NAT\n protocol TCP\n \
         {server}\n real_server 10.1.0.1 80 {{\n {first}\n TCP_CHECK {{ }}\n }}\n \
         real_server 10.1.0.2 80 {{\n {second}\n TCP_CHECK {{ }}\n }}\n}}\n"
    )
}

#[test]
fn all_servers_are_added_at_startup_and_the_quorum_is_notified() {
    let mut harness = Harness::new(&pool("quorum_up /bin/qup\nquorum_down /bin/qdown", "weight 2", ""));
    harness.run(0);
    harness.expect(&[
        "add 10.0.0.1:tcp:80",
        "add 10.0.0.1:tcp:80 > 10.1.0.1:80 2",
        "add 10.0.0.1:tcp:80 > 10.1.0.2:80 1",
        "run /bin/qup",
        "VS [10.0.0.1]:tcp:80 UP",
    ]);
    harness.expect_log(&[
        "Gained quorum 1+0=1 <= 3 for VS [10.0.0.1]:tcp:80",
        "Activating healthchecker for service [10.1.0.1]:tcp:80 for VS [10.0.0.1]:tcp:80",
        "Activating healthchecker for service [10.1.0.2]:tcp:80 for VS [10.0.0.1]:tcp:80",
    ]);
    harness.run(9);
    harness.expect(&[]);
    harness.expect_log(&[
        "TCP connection to [10.1.0.1]:tcp:80 success.",
        "TCP connection to [10.1.0.2]:tcp:80 success.",
    ]);
    assert_eq!(
        harness.started_probes,
        [(1_000, "10.1.0.1:80".to_owned()), (1_000, "10.1.0.2:80".to_owned())]
    );
}

#[test]
fn a_dead_server_is_removed_after_its_retries_and_added_after_one_success() {
    let mut harness = Harness::new(&pool("", "notify_up /bin/up\nnotify_down /bin/down", ""));
    harness.run(5);
    harness.actions();
    harness.log();
    harness.fails("10.1.0.1:80");
    harness.run(6);
    harness.expect(&[]);
    harness.run(1);
    harness.expect(&[
        "remove 10.0.0.1:tcp:80 > 10.1.0.1:80",
        "run /bin/down",
        "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 DOWN",
        "mail Realserver [10.1.0.1]:tcp:80 of virtual server [10.0.0.1]:tcp:80 - DOWN => TCP CHECK failed on \
         service <=",
    ]);
    harness.expect_log(&[
        "Health check of real server [10.1.0.1]:tcp:80 for VS [10.0.0.1]:tcp:80 failed: connection refused",
        "TCP_CHECK on service [10.1.0.1]:tcp:80 failed after 1 retries.",
        "Removing service [10.1.0.1]:tcp:80 from VS [10.0.0.1]:tcp:80",
    ]);
    harness.passes("10.1.0.1:80");
    harness.run(9);
    harness.expect(&[]);
    harness.run(1);
    harness.expect(&[
        "add 10.0.0.1:tcp:80 > 10.1.0.1:80 1",
        "run /bin/up",
        "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 UP",
        "mail Realserver [10.1.0.1]:tcp:80 of virtual server [10.0.0.1]:tcp:80 - UP => TCP CHECK succeed on \
         service <=",
    ]);
    harness.expect_log(&[
        "TCP connection to [10.1.0.1]:tcp:80 success.",
        "Adding service [10.1.0.1]:tcp:80 to VS [10.0.0.1]:tcp:80",
    ]);
}

#[test]
fn shutdown_removes_everything_and_notifies_with_omega() {
    let scripts = "quorum_down /bin/qdown";
    let mut harness = Harness::new(&pool(scripts, "notify_down /bin/down", ""));
    harness.run(5);
    harness.actions();
    harness.log();
    harness.handle(vrrpd_proto::balancer::Event::Stop);
    let removed = [
        "remove 10.0.0.1:tcp:80 > 10.1.0.1:80",
        "remove 10.0.0.1:tcp:80 > 10.1.0.2:80",
        "remove 10.0.0.1:tcp:80",
    ];
    harness.expect(&removed);
    harness.expect_log(&[
        "Shutting down service [10.1.0.1]:tcp:80 from VS [10.0.0.1]:tcp:80",
        "Shutting down service [10.1.0.2]:tcp:80 from VS [10.0.0.1]:tcp:80",
    ]);
    assert_eq!((harness.kernel.is_empty(), harness.balancer.deadline()), (true, None));
    let mut harness =
        Harness::new(&pool(&format!("omega\nsmtp_alert no\n{scripts}"), "notify_down /bin/down", ""));
    harness.run(5);
    harness.actions();
    harness.handle(vrrpd_proto::balancer::Event::Stop);
    let actions = [
        "run /bin/down",
        "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 DOWN",
        "RS [10.1.0.2]:tcp:80 [10.0.0.1]:tcp:80 DOWN",
        "run /bin/qdown",
        "VS [10.0.0.1]:tcp:80 DOWN",
    ];
    harness.expect(&[&removed[..], &actions].concat());
}

#[test]
fn rs_init_notifies_reports_new_real_servers() {
    let hooks = "notify_up /bin/up";
    let text = |server: &str, second: &str| {
        "global_defs {\n rs_init_notifies\n}\n".to_owned() + &pool(server, hooks, second)
    };
    let mut harness = Harness::new(&text("", "alpha"));
    harness.run(0);
    harness.expect(&[
        "add 10.0.0.1:tcp:80",
        "add 10.0.0.1:tcp:80 > 10.1.0.1:80 1",
        "run /bin/up",
        "RS [10.1.0.1]:tcp:80 [10.0.0.1]:tcp:80 UP",
        "VS [10.0.0.1]:tcp:80 UP",
    ]);
    harness.run(5);
    harness.actions();
    harness.reload(&text("", "").replace("10.1.0.2", "10.1.0.3"));
    let actions = harness.actions();
    let new: Vec<&String> = actions.iter().filter(|line| line.ends_with("UP")).collect();
    assert_eq!(new, ["RS [10.1.0.3]:tcp:80 [10.0.0.1]:tcp:80 UP"]);
    let successor = text("", "");
    harness.replace_worker(&successor.replace("10.1.0.2", "10.1.0.3"));
    harness.expect(&[]);
}

#[test]
fn no_checker_emails_sends_mails_only_about_real_servers() {
    for (global, mails) in [("", 4), ("no_checker_emails", 2)] {
        let second = "retry 0\n MISC_CHECK {\n misc_path /bin/a\n }";
        let text = format!("global_defs {{\n {global}\n}}\n{}", pool("", "", second));
        let mut harness = Harness::new(&text);
        harness.run(5);
        harness.actions();
        for check in ["/bin/a", "10.1.0.2:80"] {
            harness.fails(check);
            harness.run(25);
        }
        harness.results.clear();
        harness.run(25);
        let actions = harness.actions();
        assert_eq!(actions.iter().filter(|line| line.starts_with("mail")).count(), mails, "{actions:#?}");
    }
}

#[test]
fn checker_log_all_failures_logs_each_failure_of_a_live_server() {
    let text = format!("global_defs {{\n checker_log_all_failures\n}}\n{}", pool("", "", ""));
    let mut harness = Harness::new(&text);
    harness.run(5);
    harness.log();
    harness.fails("10.1.0.1:80");
    harness.run(60);
    let why =
        "Health check of real server [10.1.0.1]:tcp:80 for VS [10.0.0.1]:tcp:80 failed: connection refused";
    harness.expect_log(&[
        "TCP connection to [10.1.0.1]:tcp:80 failed.",
        why,
        "TCP connection to [10.1.0.1]:tcp:80 failed.",
        why,
        "TCP_CHECK on service [10.1.0.1]:tcp:80 failed after 1 retries.",
        "Removing service [10.1.0.1]:tcp:80 from VS [10.0.0.1]:tcp:80",
    ]);
}
