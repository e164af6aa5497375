//! The log lines and email bodies for health check results, in keepalived's wording.

use tracing::{info, warn};
use vrrpd_model::config::Command;

use super::status::keyword;
use super::{Check, CheckResult};
use crate::balancer::check_plan::Subject;
use crate::balancer::{CheckFailure, ProbeKind, ScriptEnd, ServerProbe, SmtpFault};

/// The names, as used in the log, of the real and the virtual server that a health check belongs to.
#[derive(Clone, Copy)]
pub(in crate::balancer) struct Names<'n> {
    pub(in crate::balancer) real: &'n str,
    pub(in crate::balancer) server: &'n str,
}

/// Logs the result of a health check if its state changed, and every failure with `log_all_failures`.
pub(in crate::balancer) fn log(names: Names<'_>, check: &Check, result: &CheckResult) {
    let logs_all = check.plan.timing.log_all_failures;
    let probes = match &check.plan.subject {
        Subject::Probes { probes, .. } => probes,
        Subject::File { .. } => return,
        Subject::Session(session) => {
            let state = match result {
                CheckResult::Passed { was_up: false, .. } => "UP",
                CheckResult::Failed { .. } => "DOWN",
                _ => return,
            };
            return info!("BFD check of [{session}] RS({}) is {state}", names.real);
        }
    };
    let probe = &probes.first;
    match result {
        CheckResult::Partial(passed) if !check.is_up => log_url_success(names, passed),
        CheckResult::Passed { was_up, is_first } if *is_first || !was_up => {
            if !was_up {
                log_url_success(names, probes.last());
            }
            log_success(names, probe);
        }
        CheckResult::Failed { why, retries, was_up, is_first } if *is_first || *was_up => {
            if logs_all && *was_up && has_attempt_message(probe) {
                log_attempt(names, check, probe, why);
            }
            log_reason(names, probe, why);
            // For a `MISC_CHECK`, keepalived logs the configured retry count even if there were no retries.
            let retries = if check.is_misc_check() { check.plan.timing.retry } else { *retries };
            log_failure(names, probe, why, retries);
        }
        CheckResult::Retrying(why) if logs_all => {
            log_attempt(names, check, probe, why);
            log_reason(names, probe, why);
        }
        CheckResult::Ignored { why, is_first: true } => {
            let ProbeKind::Misc { command, .. } = &probe.kind else { return };
            let why = why.reveal();
            let Names { real, server } = names;
            warn!(
                "MISC_CHECK for [{real} VS {server}] by [{command}] failed ({why}); it takes effect only after \
                 its first success"
            );
        }

        CheckResult::Unknown { is_repeated: true, .. } if !logs_all => {}
        CheckResult::Unknown { why, .. } => info!("{} for {}: {why}. Rescheduling.", kind(probe), names.real),
        _ => {}
    }
}

fn log_url_success(names: Names<'_>, probe: &ServerProbe) {
    if let ProbeKind::Http(page) = &probe.kind {
        let url = &page.url;
        let what = match (&url.regex, &url.digest) {
            (Some(_), _) => "Regex match",
            (None, Some(_)) => "MD5 digest",
            (None, None) => "HTTP status code",
        };
        info!("{what} success to {} url({})", names.real, url.path);
    }
}

fn log_success(names: Names<'_>, probe: &ServerProbe) {
    let Names { real, server } = names;
    match &probe.kind {
        ProbeKind::Tcp => info!("TCP connection to {real} success."),
        ProbeKind::Ping => info!("ICMP connection to {real} success."),
        ProbeKind::Udp { .. } => info!("UDP connection to {real} success."),
        ProbeKind::Dns { .. } => {}
        ProbeKind::Smtp { .. } => info!("Remote SMTP server {real} succeed on service."),
        ProbeKind::Http(_) => info!("Remote Web server {real} succeed on service."),
        ProbeKind::Misc { command, .. } => {
            info!("Misc check for [{real} VS {server}] by [{}] succeeded.", command.argv[0]);
        }
    }
}

fn log_failure(names: Names<'_>, probe: &ServerProbe, why: &CheckFailure, retries: u32) {
    let Names { real, server } = names;
    let target = &probe.target;
    let after = if retries > 0 { format!(" after {retries} retries") } else { String::new() };
    match &probe.kind {
        ProbeKind::Ping if retries > 0 => {
            info!("ICMP CHECK on service {real} of {server} failed{after}.");
        }
        ProbeKind::Ping => info!("ICMP CHECK on service {real} failed."),
        ProbeKind::Tcp | ProbeKind::Udp { .. } | ProbeKind::Http(_) => {
            info!("{} on service {real} failed{after}.", kind(probe));
        }
        ProbeKind::Dns { .. } => info!("DNS_CHECK ({real}) {}{after}", why.reason().reveal()),
        ProbeKind::Smtp { .. } => {
            info!("SMTP_CHECK {}, server [{}]:{}", why.reason().reveal(), target.address, target.port);
        }
        ProbeKind::Misc { command, .. } => {
            let how = match retries {
                0 => " with retry disabled".to_owned(),
                _ => format!(" after {}", count_of_retries(retries)),
            };
            log_program_failure(names, command, why, &how);
        }
    }
}

/// Logs a failed run of a `MISC_CHECK`. The text `retries` is inserted directly after "failed" or "timed
/// out".
fn log_program_failure(
    Names { real, server }: Names<'_>,
    command: &Command,
    why: &CheckFailure,
    retries: &str,
) {
    let path = &command.argv[0];
    if let CheckFailure::Script { end: end @ (ScriptEnd::Exited(_) | ScriptEnd::Killed(_)), .. } = why {
        info!("Misc check for [{real} VS {server}] by [{path}] failed{retries} ({end}).");
    } else {
        info!("Misc check for [{real} VS {server}] by [{path}] timed out{retries}.");
    }

    // keepalived's line does not contain the script's output.
    if let CheckFailure::Script { output: Some(output), .. } = why {
        info!("Output of [{path}] for [{real} VS {server}]: {}", output.reveal());
    }
}

fn count_of_retries(count: u32) -> String {
    if count == 1 { "1 retry".to_owned() } else { format!("{count} retries") }
}

/// Logs why a health check failed, for the check types whose log lines in keepalived's format omit the
/// reason.
fn log_reason(names: Names<'_>, probe: &ServerProbe, why: &CheckFailure) {
    // `DNS_CHECK`, `SMTP_CHECK` and `MISC_CHECK` already log the reason in keepalived's own line.
    if has_attempt_message(probe) {
        let Names { real, server } = names;
        info!("Health check of real server {real} for VS {server} failed: {}", why.reason().reveal());
    }
}

/// Whether keepalived has a separate log message for a failed probe, besides the message for a failed health
/// check.
fn has_attempt_message(probe: &ServerProbe) -> bool {
    !matches!(probe.kind, ProbeKind::Dns { .. } | ProbeKind::Smtp { .. } | ProbeKind::Misc { .. })
}

/// Logs one failed health check probe, whether or not retries remain.
fn log_attempt(names: Names<'_>, check: &Check, probe: &ServerProbe, why: &CheckFailure) {
    let Names { real, server } = names;
    match &probe.kind {
        ProbeKind::Tcp => info!("TCP connection to {real} failed."),
        ProbeKind::Ping => info!("ICMP connection to {real} of {server} failed."),
        ProbeKind::Udp { .. } => info!("UDP connection to {real} failed."),
        ProbeKind::Http(_) => info!("{}, server {real}.", why.reason().reveal()),
        ProbeKind::Dns { .. } | ProbeKind::Smtp { .. } => log_failure(names, probe, why, 0),
        ProbeKind::Misc { command, .. } => {
            let limit = check.plan.timing.retry;
            let how = match check.failures {
                0 | 1 => format!(", will do {}", count_of_retries(limit)),
                failures => format!(" on retry {}/{limit}", failures - 1),
            };
            log_program_failure(names, command, why, &how);
        }
    }
}

/// Returns the body of the email alert for a health check result; `None` if the state of the check has not
/// changed.
pub(in crate::balancer) fn alert(check: &Check, result: &CheckResult) -> Option<String> {
    match result {
        CheckResult::Passed { was_up: false, .. } => Some(mail(check, None)),
        // keepalived reports a first success only for `MISC_CHECK`.
        CheckResult::Passed { is_first: true, .. } if check.is_misc_check() => Some(mail(check, None)),
        CheckResult::Failed { why, was_up: true, .. } => Some(mail(check, Some(why))),
        _ => None,
    }
}

/// Returns the one-line email body for a health check that has passed, or has failed for the reason `why`.
fn mail(check: &Check, why: Option<&CheckFailure>) -> String {
    let probe = match &check.plan.subject {
        Subject::Probes { probes, .. } => &probes.first,
        Subject::File { path, .. } => return format!("=> FILE CHECK of {path} <="),
        Subject::Session(session) => {
            let state = if why.is_none() { "succeed" } else { "failed" };
            return format!("=> BFD CHECK {session} {state} on service <=");
        }
    };
    let short = match &probe.kind {
        ProbeKind::Tcp => "TCP CHECK",
        ProbeKind::Ping => "ICMP CHECK",
        ProbeKind::Udp { .. } => "UDP CHECK",
        ProbeKind::Dns { .. } => "DNS_CHECK:",
        ProbeKind::Smtp { .. } | ProbeKind::Http(_) => "CHECK",
        ProbeKind::Misc { .. } => "MISC CHECK",
    };
    match (why, &probe.kind) {
        (None, ProbeKind::Misc { .. }) => "=> MISC CHECK succeeded on service <=".to_owned(),
        (None, _) => format!("=> {short} succeed on service <="),
        (Some(_), ProbeKind::Http(_)) => "=> CHECK failed on service : HTTP/SSL request failed <=".to_owned(),
        (Some(why), ProbeKind::Smtp { .. }) => {
            let (what, target) = (smtp_failure(why), &probe.target);
            format!("=> CHECK failed on service : {what} server [{}]:{} <=", target.address, target.port)
        }
        (Some(_), _) => format!("=> {short} failed on service <="),
    }
}

/// Maps the reason for an `SMTP_CHECK` failure to keepalived's phrase.
fn smtp_failure(why: &CheckFailure) -> &'static str {
    match why.smtp_fault() {
        Some(SmtpFault::BadGreeting) => "Bad greeting banner from",
        Some(SmtpFault::BadHeloResponse) => "Bad HELO response from",
        Some(SmtpFault::Closed) => "Read failure from",
        Some(SmtpFault::ReadTimeout) => "Read timeout from",
        None => "Could not connect to",
    }
}

/// Returns the name of a health check type in keepalived's log lines.
fn kind(probe: &ServerProbe) -> &'static str {
    match &probe.kind {
        ProbeKind::Http(page) if page.tls => "SSL_CHECK",
        ProbeKind::Http(_) => "HTTP_CHECK",
        other => keyword(other),
    }
}
