//! Decides when the results of an instance's `client_probe` count, and what they show. The engine never sees them.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::ProbeEndpoint;
use vrrpd_model::text::Redacted;
use vrrpd_model::units::{IfName, Instant};

use super::run_result::RunResult;

/// How long failures are ignored after a change of master, whose `notify_master` may still be starting the service.
const STARTUP_TIME: Duration = Duration::from_secs(30);
/// A master that is heard this soon after a restart of the VRRP process is taken for the one from before.
const RESUME_TIME: Duration = Duration::from_secs(5);
/// The number of failures in a row that are an outage.
const FAILURES_TO_REPORT: u32 = 3;
/// How long a result stays valid. It covers a restart of the checker process.
const RESULT_VALIDITY: Duration = Duration::from_secs(10);

/// The master whose adverts an instance receives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeardMaster {
    pub address: IpAddr,
    /// A number that changes with each advert.
    pub adverts_received: u64,
}

/// Why a client probe does not run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PauseReason {
    HoldsVip,
    NoAdverts,
    NoRoute(IpAddr),
    InterfaceDown(IfName),
    /// This host has the destination itself, for example on `lo`.
    LocalAddress(IpAddr),
    /// This host's IPVS table would take the connection.
    VirtualServer(ProbeEndpoint),
}

impl fmt::Display for PauseReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HoldsVip => f.write_str("this node holds the VIP"),
            Self::NoAdverts => f.write_str("no adverts arrive from a master"),
            Self::NoRoute(address) => write!(f, "this node has no route to {address}"),
            Self::InterfaceDown(name) => write!(f, "interface {name} is down"),
            Self::LocalAddress(address) => write!(f, "this node has {address}, and would answer itself"),
            Self::VirtualServer(endpoint) => write!(f, "this node's virtual server {endpoint} would answer"),
        }
    }
}

/// What a client probe currently shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientProbeState {
    Paused(PauseReason),
    /// The probe has no recent result, or has this failure, which does not count yet.
    Pending(Option<Redacted>),
    Passing,
    /// The probe keeps failing. The text is the last failure.
    Failing(Redacted),
}

/// The state of a client probe, and when it was entered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientProbeStatus {
    pub state: ClientProbeState,
    pub since: Instant,
}

/// The results of one instance's client probe.
#[derive(Debug)]
pub struct ClientProbeMonitor {
    status: ClientProbeStatus,
    /// `None` while the probe is paused.
    observation: Option<Observation>,
    /// Until when the next master that is heard is not a new one.
    resumes_until: Option<Instant>,
}

/// The runs against one master.
#[derive(Debug)]
struct Observation {
    master: IpAddr,
    started: Instant,
    /// Whether the master may still be starting its service.
    is_new_master: bool,
    last_result: Instant,
    failures: u32,
    /// [`HeardMaster::adverts_received`] at the first of `failures`.
    adverts_at_first_failure: u64,
}

impl ClientProbeMonitor {
    /// The time between two runs, which is also the timeout of a run.
    pub const INTERVAL: Duration = Duration::from_secs(2);

    pub fn new(now: Instant) -> Self {
        Self {
            status: ClientProbeStatus { state: ClientProbeState::Pending(None), since: now },
            observation: None,
            resumes_until: None,
        }
    }

    /// Records that this process continues the work of an earlier one, as after an upgrade, so the master has not changed.
    pub fn resume(&mut self, now: Instant) {
        self.resumes_until = Some(now + RESUME_TIME);
    }

    /// Records that the probe cannot run. The next master that is heard counts as a new one.
    pub fn pause(&mut self, now: Instant, reason: PauseReason) {
        self.observation = None;
        if reason == PauseReason::HoldsVip {
            self.resumes_until = None;
        }
        self.enter(now, ClientProbeState::Paused(reason));
    }

    /// Records that the probe can run against `master`.
    pub fn observe(&mut self, now: Instant, master: HeardMaster) {
        match &self.observation {
            Some(observation) if observation.master == master.address => {
                if now.since(observation.last_result) > RESULT_VALIDITY {
                    self.enter(now, ClientProbeState::Pending(None));
                }
            }
            _ => {
                self.observation = Some(Observation {
                    master: master.address,
                    started: now,
                    is_new_master: self.resumes_until.take().is_none_or(|until| until < now),
                    last_result: now,
                    failures: 0,
                    adverts_at_first_failure: 0,
                });
                self.enter(now, ClientProbeState::Pending(None));
            }
        }
    }

    /// Records the result of a run, while the probe can still run against `master`.
    pub fn record(&mut self, now: Instant, master: HeardMaster, result: &RunResult) {
        self.observe(now, master);
        let Some(observation) = &mut self.observation else { return };
        if result.at <= observation.started {
            // The run concerned an earlier master.
            return;
        }

        observation.last_result = now;
        let state = if result.is_success() {
            observation.is_new_master = false;
            observation.failures = 0;
            ClientProbeState::Passing
        } else if observation.count_failure(now, master) {
            ClientProbeState::Failing(result.output.clone().unwrap_or_default())
        } else {
            ClientProbeState::Pending(result.output.clone())
        };
        self.enter(now, state);
    }

    /// Returns the status at `now`. `master` is the instance's current view, which may have changed since the last run.
    pub fn status(&self, now: Instant, master: Result<HeardMaster, PauseReason>) -> ClientProbeStatus {
        let state = match (master, &self.observation) {
            (Err(reason), _) => ClientProbeState::Paused(reason),
            (Ok(master), Some(observation)) if master.address != observation.master => {
                ClientProbeState::Pending(None)
            }
            (Ok(_), None) if self.waits_for_master() => ClientProbeState::Pending(None),
            (Ok(_), _) => return self.status.clone(),
        };
        let since = if state == self.status.state { self.status.since } else { now };
        ClientProbeStatus { state, since }
    }

    fn waits_for_master(&self) -> bool {
        matches!(self.status.state, ClientProbeState::Paused(PauseReason::HoldsVip | PauseReason::NoAdverts))
    }

    fn enter(&mut self, now: Instant, state: ClientProbeState) {
        if std::mem::discriminant(&state) != std::mem::discriminant(&self.status.state) {
            self.status.since = now;
        }
        self.status.state = state;
    }
}

impl Observation {
    /// Counts a failure, and returns whether the failures so far are an outage.
    fn count_failure(&mut self, now: Instant, master: HeardMaster) -> bool {
        if self.is_new_master && now.since(self.started) < STARTUP_TIME {
            return false;
        }
        if self.failures == 0 {
            self.adverts_at_first_failure = master.adverts_received;
        }
        self.failures = self.failures.saturating_add(1);
        // Without a later advert, the master or this node's link may be dead, and a failover is about to follow.
        self.failures >= FAILURES_TO_REPORT && master.adverts_received != self.adverts_at_first_failure
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    fn master(host: u8, adverts_received: u64) -> HeardMaster {
        HeardMaster { address: [192, 0, 2, host].into(), adverts_received }
    }

    fn letter(state: &ClientProbeState) -> char {
        match state {
            ClientProbeState::Paused(_) => 'p',
            ClientProbeState::Pending(_) => '?',
            ClientProbeState::Passing => '+',
            ClientProbeState::Failing(_) => 'F',
        }
    }

    /// Runs the probe once for each character, and returns the state after each. `+` passes, `-` fails, `s` fails while
    /// the master is silent, `.` gets no result, `m` fails against another master, and `p` is paused.
    fn states(runs: &str) -> String {
        states_of(ClientProbeMonitor::new(at(0)), runs)
    }

    fn states_of(mut monitor: ClientProbeMonitor, runs: &str) -> String {
        let mut adverts = 0;
        let mut states = String::new();
        for (run, start) in runs.chars().zip((0..).step_by(2)) {
            adverts += u64::from(run != 's');
            let master = master(if run == 'm' { 2 } else { 1 }, adverts);
            let end = at(start + 1);
            if run == 'p' {
                monitor.pause(at(start), PauseReason::NoRoute(master.address));
            } else {
                monitor.observe(at(start), master);
            }
            if !"p.".contains(run) {
                monitor.record(
                    end,
                    master,
                    &RunResult::of_probes(end, (run != '+').then(|| "refused".into())),
                );
            }
            states.push(letter(&monitor.status(end, Ok(master)).state));
        }
        states
    }

    #[test]
    fn three_failures_in_a_row_are_an_outage_and_one_success_ends_it() {
        assert_eq!(states("+--+----+"), "+??+??FF+");
    }

    #[test]
    fn a_new_master_has_thirty_seconds_to_start_its_service() {
        assert_eq!(states(&"-".repeat(18)), "?".repeat(17) + "F");
        assert_eq!(states(&format!("+---{}", "m".repeat(18))), format!("+??F{}F", "?".repeat(17)));
    }

    #[test]
    fn an_upgrade_of_the_observer_is_no_change_of_master() {
        for (runs, expected) in [("p---", "p??F"), ("ppp---", "ppp???"), ("-mmm", "????")] {
            let mut monitor = ClientProbeMonitor::new(at(0));
            monitor.resume(at(0));
            assert_eq!(states_of(monitor, runs), expected);
        }
    }

    #[test]
    fn failures_count_only_if_the_master_still_advertises() {
        assert_eq!(states("+ssssss-"), "+??????F");
    }

    #[test]
    fn a_pause_discards_the_failures() {
        assert_eq!(states("+---p----"), "+??Fp????");
    }

    #[test]
    fn a_result_expires() {
        assert_eq!(states("+......"), "++++++?");
    }

    #[test]
    fn the_status_follows_a_change_of_master_before_the_next_run() {
        let mut monitor = ClientProbeMonitor::new(at(0));
        monitor.observe(at(0), master(1, 0));
        monitor.record(at(1), master(1, 0), &RunResult::of_probes(at(1), None));
        let views = [Ok(master(1, 0)), Ok(master(2, 0)), Err(PauseReason::HoldsVip)];
        assert_eq!(views.map(|view| letter(&monitor.status(at(1), view).state)), ['+', '?', 'p']);
    }

    #[test]
    fn a_success_from_before_the_change_of_master_is_ignored() {
        let mut monitor = ClientProbeMonitor::new(at(0));
        monitor.observe(at(0), master(1, 0));
        monitor.record(at(2), master(2, 0), &RunResult::of_probes(at(1), None));
        assert_eq!(letter(&monitor.status(at(2), Ok(master(2, 0))).state), '?');
    }
}
