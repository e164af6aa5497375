//! Decides when the results of an instance's `client_probe` count, and what they show. The engine never sees them.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{ClientProbeTiming, ProbeEndpoint};
use vrrpd_model::units::{IfName, Instant};

use super::client_run::{ClientFailure, ClientRun};

/// A master that is heard this soon after a restart of the VRRP process is taken for the one from before.
const RESUME_TIME: Duration = Duration::from_secs(5);
/// For how long a result stays valid after the next one was due. It covers a restart of the checker process.
const RESULT_MARGIN: Duration = Duration::from_secs(6);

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
    /// This host's NAT sends the probe's packets for this address elsewhere.
    Translated(IpAddr),
    /// The master does not have this VIP, and has never been seen to have it.
    NewVip(IpAddr),
    /// This VIP belongs to an instance that can have another master.
    ForeignVip(IpAddr),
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
            Self::Translated(address) => {
                write!(f, "a NAT rule on this node redirects the probe of {address}")
            }
            Self::NewVip(address) => write!(f, "the master does not have {address} yet"),
            Self::ForeignVip(address) => write!(f, "{address} is the VIP of another instance"),
        }
    }
}

/// What a client probe currently shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientProbeState {
    Paused(PauseReason),
    /// The probe has no recent result, or has this failure, which does not count yet.
    Pending(Option<ClientFailure>),
    Passing,
    /// The probe keeps failing. This is the last failure.
    Failing(ClientFailure),
}

/// The state of a client probe, and when it was entered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientProbeStatus {
    pub state: ClientProbeState,
    pub since: Instant,
    /// When the last run began that the current master has answered.
    pub answered_run: Option<Instant>,
    /// A VIP whose lines are skipped while the others run, because the master does not have it yet.
    pub skipped_vip: Option<IpAddr>,
    pub last_outage: Option<ProbeOutage>,
}

/// A time in which a client probe was failing, and which has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeOutage {
    /// The source address of the master's adverts.
    pub master: IpAddr,
    /// When the first failed run began.
    pub since: Instant,
    pub until: Instant,
    pub failure: ClientFailure,
}

/// The results of one instance's client probe.
#[derive(Debug)]
pub struct ClientProbeMonitor {
    timing: ClientProbeTiming,
    state: ClientProbeState,
    since: Instant,
    /// `None` while the probe does not run.
    observation: Option<Observation>,
    /// Until when the next master that is heard is not a new one.
    resumes_until: Option<Instant>,
    last_outage: Option<ProbeOutage>,
}

/// The runs against one master.
#[derive(Debug)]
struct Observation {
    master: IpAddr,
    started: Instant,
    /// Whether the master may still be starting its service.
    is_new_master: bool,
    last_result: Instant,
    /// When the latest run with a result began. Runs can overlap.
    newest_run: Instant,
    answered_run: Option<Instant>,
    /// When the first run began that has failed since the last success.
    first_failed_run: Option<Instant>,
    failures: u32,
    /// [`HeardMaster::adverts_received`] at the first of `failures`.
    adverts_at_first_failure: u64,
}

impl ClientProbeMonitor {
    /// How long a new master has to start its service, as its `notify_master` may do. Failures are ignored meanwhile.
    pub const STARTUP_TIME: Duration = Duration::from_secs(30);

    pub fn new(now: Instant, timing: ClientProbeTiming) -> Self {
        let state = ClientProbeState::Pending(None);
        Self { timing, state, since: now, observation: None, resumes_until: None, last_outage: None }
    }

    /// Starts over after a reload has changed the probe. Only the last outage is kept.
    pub fn restart(&mut self, now: Instant, timing: ClientProbeTiming) {
        self.enter(now, ClientProbeState::Pending(None));
        *self = Self { last_outage: self.last_outage.take(), ..Self::new(now, timing) };
    }

    /// Records that this process continues the work of an earlier one, as after an upgrade, so the master has not changed.
    pub fn resume(&mut self, now: Instant) {
        self.resumes_until = Some(now + RESUME_TIME);
    }

    /// Records that the probe cannot run. The next master that is heard counts as a new one.
    pub fn pause(&mut self, now: Instant, reason: PauseReason) {
        if reason == PauseReason::HoldsVip {
            self.resumes_until = None;
        }
        self.enter(now, ClientProbeState::Paused(reason));
        self.observation = None;
    }

    /// Whether the probe is paused because this node is MASTER.
    pub fn holds_vip(&self) -> bool {
        self.state == ClientProbeState::Paused(PauseReason::HoldsVip)
    }

    /// Records that the probe can run against `master`.
    pub fn observe(&mut self, now: Instant, master: HeardMaster) {
        match &self.observation {
            Some(observation) if observation.master == master.address => {
                let validity = self.timing.period() + self.timing.timeout() + RESULT_MARGIN;
                if now.since(observation.last_result) > validity {
                    self.enter(now, ClientProbeState::Pending(None));
                }
            }
            _ => {
                self.enter(now, ClientProbeState::Pending(None));
                self.observation = Some(Observation {
                    master: master.address,
                    started: now,
                    is_new_master: self.resumes_until.take().is_none_or(|until| until < now),
                    last_result: now,
                    newest_run: now,
                    answered_run: None,
                    first_failed_run: None,
                    failures: 0,
                    adverts_at_first_failure: 0,
                });
            }
        }
    }

    /// Records the result of a run, while the probe can still run against `master`.
    pub fn record(&mut self, now: Instant, master: HeardMaster, run: &ClientRun) {
        let fall = self.timing.fall();
        let Some(observation) = self.accept(now, master, run) else { return };
        let state = match run.failure.clone() {
            None => {
                observation.record_success(run.began);
                ClientProbeState::Passing
            }
            Some(failure) if observation.count_failure(now, run.began, master, fall) => {
                ClientProbeState::Failing(failure)
            }
            Some(failure) => ClientProbeState::Pending(Some(failure)),
        };
        self.enter(now, state);
        if run.failure.is_none()
            && let Some(observation) = &mut self.observation
        {
            observation.first_failed_run = None;
        }
    }

    /// Records a run whose packets for `destination` this host has translated, so that its result shows nothing. The
    /// runs continue, because only they show when the translation ends.
    pub fn record_translated(
        &mut self,
        now: Instant,
        master: HeardMaster,
        run: &ClientRun,
        destination: IpAddr,
    ) {
        if let Some(observation) = self.accept(now, master, run) {
            observation.answered_run = None;
            observation.failures = 0;
            self.enter(now, ClientProbeState::Paused(PauseReason::Translated(destination)));
        }
    }

    /// Returns `None` if `run` concerned an earlier master, or if a later run has ended already.
    fn accept(&mut self, now: Instant, master: HeardMaster, run: &ClientRun) -> Option<&mut Observation> {
        self.observe(now, master);
        let observation =
            self.observation.as_mut().filter(|observation| observation.newest_run <= run.began)?;
        observation.newest_run = run.began;
        observation.last_result = now;
        Some(observation)
    }

    /// Whether runs have been started since the last pause.
    pub fn is_running(&self) -> bool {
        self.observation.is_some()
    }

    /// Whether the current master has answered a run.
    pub fn is_answered(&self) -> bool {
        self.observation.as_ref().is_some_and(|observation| observation.answered_run.is_some())
    }

    /// Returns the status at `now`. `master` is the instance's current view, which may have changed since the last run.
    pub fn status(&self, now: Instant, master: Result<HeardMaster, PauseReason>) -> ClientProbeStatus {
        let mut answered_run = None;
        let state = match (master, &self.observation) {
            (Err(reason), _) => ClientProbeState::Paused(reason),
            (Ok(master), Some(observation)) if master.address == observation.master => {
                answered_run = observation.answered_run;
                self.state.clone()
            }
            (Ok(_), None) if !self.waits_for_master() => self.state.clone(),
            (Ok(_), _) => ClientProbeState::Pending(None),
        };
        let since = if state == self.state { self.since } else { now };
        ClientProbeStatus {
            state,
            since,
            answered_run,
            skipped_vip: None,
            last_outage: self.last_outage.clone(),
        }
    }

    fn waits_for_master(&self) -> bool {
        matches!(self.state, ClientProbeState::Paused(PauseReason::HoldsVip | PauseReason::NoAdverts))
    }

    fn enter(&mut self, now: Instant, state: ClientProbeState) {
        let previous = std::mem::replace(&mut self.state, state);
        if std::mem::discriminant(&previous) == std::mem::discriminant(&self.state) {
            return;
        }
        if let ClientProbeState::Failing(failure) = previous
            && let Some(observation) = &self.observation
        {
            let since = observation.first_failed_run.unwrap_or(self.since);
            self.last_outage = Some(ProbeOutage { master: observation.master, since, until: now, failure });
        }
        self.since = now;
    }
}

impl Observation {
    fn record_success(&mut self, began: Instant) {
        self.is_new_master = false;
        self.answered_run = Some(began);
        self.failures = 0;
    }

    /// Counts a failure, and returns whether the failures so far are an outage.
    fn count_failure(&mut self, now: Instant, began: Instant, master: HeardMaster, fall: u32) -> bool {
        self.first_failed_run.get_or_insert(began);
        if self.is_new_master && now.since(self.started) < ClientProbeMonitor::STARTUP_TIME {
            return false;
        }
        if self.failures == 0 {
            self.adverts_at_first_failure = master.adverts_received;
        }
        self.failures = self.failures.saturating_add(1);
        // Without a later advert, the master or this node's link may be dead, and a failover is about to follow.
        self.failures >= fall && master.adverts_received != self.adverts_at_first_failure
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::track::FailureKind;

    fn monitor() -> ClientProbeMonitor {
        ClientProbeMonitor::new(at(0), ClientProbeTiming::default())
    }

    fn run_at(seconds: u64, is_success: bool) -> ClientRun {
        let failure = ClientFailure { kind: FailureKind::Refused, text: "refused".into() };
        ClientRun { began: at(seconds), failure: (!is_success).then_some(failure), flows: Vec::new() }
    }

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
    /// the master is silent, `.` gets no result, `m` fails against another master, `p` is paused, and `t` is translated.
    fn states(runs: &str) -> String {
        states_of(&mut monitor(), runs)
    }

    fn states_of(monitor: &mut ClientProbeMonitor, runs: &str) -> String {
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
            if run == 't' {
                monitor.record_translated(end, master, &run_at(start, true), master.address);
            } else if !"p.".contains(run) {
                monitor.record(end, master, &run_at(start, run == '+'));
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
            let mut monitor = monitor();
            monitor.resume(at(0));
            assert_eq!(states_of(&mut monitor, runs), expected);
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
    fn a_translated_run_shows_nothing() {
        assert_eq!(states("+tt.+--t-"), "+ppp+??p?");
    }

    #[test]
    fn fall_sets_the_number_of_failures() {
        let timing = ClientProbeTiming::new(None, None, Some(5));
        assert_eq!(states_of(&mut ClientProbeMonitor::new(at(0), timing), "+-----"), "+????F");
    }

    #[test]
    fn a_result_stays_valid_for_a_long_interval() {
        let timing = ClientProbeTiming::new(Some(Duration::from_secs(20)), None, None);
        assert_eq!(states_of(&mut ClientProbeMonitor::new(at(0), timing), "+.........."), "+".repeat(11));
    }

    #[test]
    fn a_failure_does_not_replace_the_success_of_a_later_run() {
        let mut monitor = monitor();
        monitor.observe(at(0), master(1, 0));
        monitor.record(at(2), master(1, 0), &run_at(1, true));
        monitor.record(at(3), master(1, 0), &run_at(0, false));
        let status = monitor.status(at(3), Ok(master(1, 0)));
        assert_eq!((status.state, status.answered_run), (ClientProbeState::Passing, Some(at(1))));
    }

    #[test]
    fn an_outage_is_kept_from_its_first_failure_to_its_end() {
        for (runs, expected) in [("+--+", None), ("+-+---+p", Some((6, 13))), ("+---p", Some((2, 8)))] {
            let mut monitor = monitor();
            states_of(&mut monitor, runs);
            let outage = monitor.status(at(60), Err(PauseReason::HoldsVip)).last_outage;
            let expected = expected.map(|(since, until)| (at(since), at(until)));
            assert_eq!(outage.map(|outage| (outage.since, outage.until)), expected, "{runs}");
        }
    }

    #[test]
    fn a_result_expires() {
        assert_eq!(states("+......"), "++++++?");
    }

    #[test]
    fn the_status_follows_a_change_of_master_before_the_next_run() {
        let mut monitor = monitor();
        monitor.observe(at(0), master(1, 0));
        monitor.record(at(1), master(1, 0), &run_at(0, true));
        let views = [Ok(master(1, 0)), Ok(master(2, 0)), Err(PauseReason::HoldsVip)];
        assert_eq!(views.map(|view| letter(&monitor.status(at(1), view).state)), ['+', '?', 'p']);
    }

    #[test]
    fn a_success_from_before_the_change_of_master_is_ignored() {
        let mut monitor = monitor();
        monitor.observe(at(0), master(1, 0));
        monitor.record(at(2), master(2, 0), &run_at(0, true));
        assert_eq!(letter(&monitor.status(at(2), Ok(master(2, 0))).state), '?');
    }
}
