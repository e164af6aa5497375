//! Tests that a `MISC_CHECK` which keepalived would have disabled is ignored until its first success.

use vrrpd_proto::balancer::Outcome;

use super::harness::Harness;

/// Returns a `MISC_CHECK` command line that keepalived would disable as too long. Unlike keepalived's other reasons to
/// disable a check, this one does not depend on the host.
fn command() -> String {
    format!("/usr/bin/check {}", "x".repeat(1100))
}

/// Returns a configuration whose real server has weight 3, a `MISC_CHECK` with `options`, and `other_checks`.
fn config(options: &str, other_checks: &str) -> String {
    format!(
        "virtual_server 10.0.0.1 80 {{\ndelay_loop 10\nlb_algo rr\nlb_kind NAT\nprotocol TCP\nsmtp_alert no\n\
         real_server 10.1.0.1 80 {{\nweight 3\nMISC_CHECK {{\nmisc_path \"{}\"\n{options}\n}}\n{other_checks}\n}}\n}}\n",
        command()
    )
}

/// Runs for one simulated minute and returns the real server's weight in the IPVS table.
fn weight(harness: &mut Harness) -> Option<u32> {
    harness.run(60);
    harness.kernel.weight("10.0.0.1:tcp:80", "10.1.0.1:80")
}

#[test]
fn failures_are_ignored_with_one_warning_until_the_first_success() {
    let mut harness = Harness::new(&config("", ""));
    harness.fails(&command());
    assert_eq!(weight(&mut harness), Some(3));
    harness.reload(&config("", ""));
    assert_eq!(weight(&mut harness), Some(3));
    let mut warnings = harness.log();
    warnings.retain(|line| line.ends_with("only after its first success"));
    assert_eq!(warnings.len(), 1);
    assert!(warnings[0].contains("by [/usr/bin/check] failed"), "{warnings:?}");
    harness.passes(&command());
    assert_eq!(weight(&mut harness), Some(3));
    harness.reload(&config("", ""));
    harness.fails(&command());
    assert_eq!(weight(&mut harness), None);
}

#[test]
fn with_alpha_the_server_stays_out_until_the_first_success() {
    let mut harness = Harness::new(&config("alpha", ""));
    harness.fails(&command());
    assert_eq!(weight(&mut harness), None);
    harness.passes(&command());
    assert_eq!(weight(&mut harness), Some(3));
}

#[test]
fn a_missing_command_is_not_a_first_success() {
    let mut harness = Harness::new(&config("", ""));
    harness.results.insert(command(), Outcome::CommandNotFound);
    assert_eq!(weight(&mut harness), Some(3));
    harness.fails(&command());
    assert_eq!(weight(&mut harness), Some(3));
}

#[test]
fn a_dynamic_weight_of_zero_is_not_a_first_success() {
    let mut harness = Harness::new(&config("misc_dynamic", ""));
    for (reported, expected) in [(0, 3), (5, 5), (0, 0)] {
        harness.reports_weight(&command(), reported);
        assert_eq!(weight(&mut harness), Some(expected));
    }
}

#[test]
fn an_unproven_check_does_not_keep_a_recovered_server_out() {
    let text = config("", "TCP_CHECK {\n}");
    let mut harness = Harness::new(&text);
    harness.fails(&command());
    harness.fails("10.1.0.1:80");
    assert_eq!(weight(&mut harness), None);
    harness.replace_worker(&text);
    assert_eq!(weight(&mut harness), None);
    harness.passes("10.1.0.1:80");
    assert_eq!(weight(&mut harness), Some(3));
}

#[test]
fn a_proven_check_still_takes_effect_in_the_next_checker_process() {
    let text = config("", "");
    let mut first = Harness::new(&text);
    assert_eq!(weight(&mut first), Some(3));
    let mut next = Harness::over(&text, &first.kernel.entries());
    next.balancer.succeeded_commands().extend(first.balancer.succeeded_commands().take_unreported());
    next.fails(&command());
    assert_eq!(weight(&mut next), None);
}

#[test]
fn editing_the_arguments_of_a_proven_check_keeps_a_dead_server_out() {
    let (text, edited) = (config("", ""), format!("{} -v", command()));
    let mut harness = Harness::new(&text);
    assert_eq!(weight(&mut harness), Some(3));
    harness.fails(&command());
    harness.fails(&edited);
    assert_eq!(weight(&mut harness), None);
    harness.reload(&text.replace(&command(), &edited));
    assert_eq!(weight(&mut harness), None);
}
