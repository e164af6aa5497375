//! Logs the system calls that the seccomp filters of all processes block, and turns them into health problems.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use nix::errno::Errno;
use tracing::warn;
use vrrpd_model::units::Instant;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::kernel;
use vrrpd_sys::seccomp::{self, Profile, Report, Reports};

/// Limit on the calls that are logged and kept for one kind of process, because the reports are untrusted.
const MAX_CALLS: usize = 16;

/// The receiver of the reports about seccomp filters, and what they have reported.
pub(crate) struct SeccompMonitor {
    reports: Reports,
    /// The value of the `seccomp` keyword.
    is_enabled: bool,
    has_logged_unavailable: bool,
    blocked: BTreeMap<Profile, BlockedCalls>,
}

/// The system calls that have been blocked in one kind of process.
struct BlockedCalls {
    since: Instant,
    numbers: BTreeSet<i32>,
}

impl SeccompMonitor {
    /// Opens the report socket, which the child processes that start afterwards inherit. Requires a tokio runtime.
    pub(crate) fn new(is_enabled: bool) -> io::Result<Self> {
        let (reports, sender) = Reports::open()?;
        seccomp::set_report_socket(sender);
        let mut monitor =
            Self { reports, is_enabled, has_logged_unavailable: false, blocked: BTreeMap::new() };
        monitor.configure(is_enabled);
        Ok(monitor)
    }

    /// Applies the `seccomp` keyword. Turning the filters off clears their problems.
    pub(super) fn configure(&mut self, is_enabled: bool) {
        self.is_enabled = is_enabled;
        if !is_enabled {
            self.blocked.clear();
        } else if let Err(error) = seccomp::check_support() {
            self.log_unavailable(error);
        }
    }

    /// Waits for one report and records it. Cancel-safe.
    pub(super) async fn receive(&mut self) {
        // A process that a reload has replaced may have sent a report just before.
        match self.reports.next().await.filter(|_| self.is_enabled) {
            Some(Report::Blocked(profile, call)) => self.record_blocked(profile, call),
            Some(Report::Unavailable(error)) => self.log_unavailable(error),
            None => {}
        }
    }

    fn record_blocked(&mut self, profile: Profile, call: i32) {
        let first = || BlockedCalls { since: kernel::now(), numbers: BTreeSet::new() };
        let numbers = &mut self.blocked.entry(profile).or_insert_with(first).numbers;
        if numbers.len() < MAX_CALLS && numbers.insert(call) {
            warn!(
                "{}; if vrrpd needs it, set `seccomp off` in `global_defs`",
                describe(profile, &[call].into())
            );
        }
    }

    fn log_unavailable(&mut self, error: Errno) {
        if !std::mem::replace(&mut self.has_logged_unavailable, true) {
            warn!(
                "Cannot install seccomp filters on this host ({error}), so system calls are not restricted; \
                 `seccomp off` in `global_defs` disables this warning"
            );
        }
    }

    /// Returns one problem for each kind of process in which a call has been blocked, even if it has exited since.
    pub(crate) fn problems(&self) -> impl Iterator<Item = Problem> {
        self.blocked.iter().map(|(&profile, calls)| {
            let cause = describe(profile, &calls.numbers);
            Problem::new(Code::SyscallBlocked, ObjectKind::Process, names(profile).0, calls.since, cause)
        })
    }
}

fn describe(profile: Profile, calls: &BTreeSet<i32>) -> String {
    let plural = if calls.len() == 1 { "" } else { "s" };
    let numbers: Vec<_> = calls.iter().map(i32::to_string).collect();
    format!(
        "The seccomp filter blocked system call{plural} {} in the {}",
        numbers.join(", "),
        names(profile).1
    )
}

/// Returns the name of a kind of process as the object of a problem, and in a sentence.
fn names(profile: Profile) -> (&'static str, &'static str) {
    match profile {
        Profile::Control => ("control", "control process"),
        Profile::Bfd => ("bfd", "BFD process"),
        Profile::Etcd => ("etcd", "etcd client"),
        Profile::CheckClient => ("check_client", "check client"),
        Profile::Probes => ("checker", "checker process"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_process_has_one_problem_with_a_limited_number_of_calls() {
        let mut monitor = SeccompMonitor::new(true).unwrap();
        for call in [7, 7].into_iter().chain(0..1000) {
            monitor.record_blocked(Profile::Etcd, call);
        }
        monitor.record_blocked(Profile::Bfd, 59);
        let causes: Vec<_> = monitor.problems().map(|problem| problem.cause().to_owned()).collect();
        let expected = [
            "The seccomp filter blocked system call 59 in the BFD process",
            "The seccomp filter blocked system calls 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15 in the \
             etcd client",
        ];
        assert_eq!(causes, expected);
    }
}
