//! Decides when the results of an instance's `client_probe` count, and what they show. The engine never sees them.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{ClientProbeTiming, ProbeEndpoint};
use vrrpd_model::units::{IfName, Instant};

use super::client_run::{ClientFailure, ClientRun, FailureKind};
use super::own_test::OwnTestStatus;

/// How long failures are ignored after a start or a pause of a probe with `failover`, on which an outage may wait. The
/// master's own test and its clients show whether only the observer's network is not ready.
const FAILOVER_STARTUP_TIME: Duration = Duration::from_secs(3);
/// A master that is heard this soon after a restart of the VRRP process, or after an election that it has won again, is
/// taken for the one from before.
const RESUME_TIME: Duration = Duration::from_secs(5);
/// How long the first election may take if the nodes start together. One of them is often MASTER for a moment.
const FIRST_ELECTION_TIME: Duration = Duration::from_secs(2);
/// For how long a result stays valid after the next one was due. It covers a restart of the checker process.
const RESULT_MARGIN: Duration = Duration::from_secs(6);

/// The master whose adverts an instance receives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeardMaster {
    pub address: IpAddr,
    /// A number that changes with each advert. It is `None` if only the master's own, current report shows it.
    pub adverts_received: Option<u64>,
}

/// Why a client probe, or one of its lines, does not run.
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
    /// The master responds with a redirect that the probe does not follow. The text names the URL to probe instead.
    Redirect(String),
}

impl PauseReason {
    /// Whether the pause ends as soon as another node is heard as MASTER.
    pub fn awaits_master(&self) -> bool {
        matches!(self, Self::HoldsVip | Self::NoAdverts)
    }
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
            Self::Redirect(text) => f.write_str(text),
        }
    }
}

/// A `client_probe` line that does not run, while the instance's other lines may.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkippedLine {
    /// The index among the instance's lines.
    pub position: usize,
    /// The destination to which `reason` applies.
    pub address: IpAddr,
    pub reason: PauseReason,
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
    /// Like `Pending`, but the probe was failing before a change of master or a pause, and has not succeeded since. It
    /// is shown as failing.
    Inherited(Option<ClientFailure>),
}

/// The state of a client probe, and when it was entered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientProbeStatus {
    pub state: ClientProbeState,
    pub since: Instant,
    /// When the last run began that the current master has answered.
    pub answered_run: Option<Instant>,
    /// The lines that are left out while the others run.
    pub skipped: Vec<SkippedLine>,
    pub last_outage: Option<ProbeOutage>,
    /// Whether the probe has run without a pause since the current master replaced another one.
    pub follows_move: bool,
    /// `None` if no line can be sent to this node's own address.
    pub own_test: Option<OwnTestStatus>,
    /// Whether this node answers most other hosts at the addresses at which another node's probe fails.
    pub answers_clients: bool,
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
    /// Whether a change of master or a pause has ended the outage, and no run has succeeded since.
    pub is_unresolved: bool,
}

/// The results of one instance's client probe.
#[derive(Debug)]
pub struct ClientProbeMonitor {
    timing: ClientProbeTiming,
    /// Whether a notify script, a FIFO or a service acts when the instance becomes MASTER.
    acts_on_master: bool,
    has_failover: bool,
    state: ClientProbeState,
    since: Instant,
    /// `None` while the probe does not run.
    observation: Option<Observation>,
    /// Until when the next master that is heard is not a new one.
    resumes_until: Option<Instant>,
    last_holder: Option<Holder>,
    /// Until when a change of master is part of the election that follows this node's start.
    first_election_until: Instant,
    last_outage: Option<ProbeOutage>,
}

/// The node that is MASTER.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Holder {
    ThisNode,
    Other(IpAddr),
}

/// The runs against one master.
#[derive(Debug)]
struct Observation {
    master: IpAddr,
    follows_move: bool,
    /// Failures are ignored before this time, unless a run has succeeded.
    counts_from: Instant,
    last_result: Instant,
    /// When the latest run with a result began. Runs can overlap.
    newest_run: Instant,
    answered_run: Option<Instant>,
    /// When the first run began that has failed since the last success.
    first_failed_run: Option<Instant>,
    streak: Option<Streak>,
}

/// The consecutive failures that count toward `fall`.
#[derive(Debug)]
struct Streak {
    failures: u32,
    /// When the first of these runs began.
    began: Instant,
    /// [`HeardMaster::adverts_received`] at the first failure.
    adverts_received: Option<u64>,
}

impl ClientProbeMonitor {
    /// How long failures are ignored while a script may be starting the new master's service. The same time applies
    /// after a start or a pause of the observer, whose own network may not be ready.
    pub const STARTUP_TIME: Duration = Duration::from_secs(30);
    /// The time that a verification allows for one more run: after a notify script has had its time, or if no run has
    /// ended by the deadline.
    pub const LAST_RUN_TIME: Duration = Duration::from_secs(2);
    /// The longest pause after which a probe that was failing is still failing.
    pub const SHORT_PAUSE: Duration = Duration::from_secs(60);

    /// Returns how long after a move its verification fails at the latest, if no run succeeds.
    pub fn longest_verification(&self) -> Duration {
        let startup_time = if self.acts_on_master { Self::STARTUP_TIME } else { Duration::ZERO };
        self.timing.time_to_fail().max(startup_time + Self::LAST_RUN_TIME) + Self::LAST_RUN_TIME
    }

    pub fn new(now: Instant, timing: ClientProbeTiming) -> Self {
        Self {
            timing,
            acts_on_master: false,
            has_failover: false,
            state: ClientProbeState::Pending(None),
            since: now,
            observation: None,
            resumes_until: None,
            last_holder: None,
            first_election_until: now,
            last_outage: None,
        }
    }

    /// Sets whether a notify script, a FIFO or a service acts on a change of master, which then has a startup time.
    pub fn set_acts_on_master(&mut self, acts_on_master: bool) {
        self.acts_on_master = acts_on_master;
    }

    pub fn set_failover(&mut self, has_failover: bool) {
        self.has_failover = has_failover;
    }

    /// Discards the runs so far, because a reload has changed the probe.
    pub fn restart(&mut self, now: Instant, timing: ClientProbeTiming) {
        self.discard_runs(now);
        self.timing = timing;
        self.resumes_until = None;
    }

    /// Discards the runs so far, including those in progress. The next ones count as they do after a pause.
    pub fn discard_runs(&mut self, now: Instant) {
        self.enter(now, self.undecided(now, None));
        self.observation = None;
    }

    /// Records that this process continues the work of an earlier one, as after an upgrade, so the master has not changed.
    pub fn resume(&mut self, now: Instant) {
        self.resumes_until = Some(now + RESUME_TIME);
    }

    /// Records that the probe cannot run.
    pub fn pause(&mut self, now: Instant, reason: PauseReason) {
        if reason == PauseReason::HoldsVip {
            self.record_holder(now, Holder::ThisNode);
            self.resumes_until = None;
        }
        let has_counted = self.observation.as_ref().is_some_and(|observation| observation.counts_from <= now);
        if reason == PauseReason::NoAdverts && has_counted {
            self.resume(now);
        }
        self.enter(now, ClientProbeState::Paused(reason));
        self.observation = None;
    }

    /// Records that a command or a failure has made this node leave MASTER, which is never part of the first election.
    pub fn record_resignation(&mut self, now: Instant) {
        self.first_election_until = now;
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
                    self.enter(now, self.undecided(now, None));
                }
            }
            _ => self.begin_observation(now, master.address),
        }
    }

    fn begin_observation(&mut self, now: Instant, master: IpAddr) {
        self.enter(now, self.undecided(now, None));

        let follows_move = self.is_move_to(now, master);
        self.record_holder(now, Holder::Other(master));
        let is_resumed = self.resumes_until.take().is_some_and(|until| now <= until);
        let startup_time = self.startup_time(follows_move, is_resumed);
        self.observation = Some(Observation {
            master,
            follows_move,
            counts_from: now + startup_time,
            last_result: now,
            newest_run: now,
            answered_run: None,
            first_failed_run: None,
            streak: None,
        });
    }

    fn startup_time(&self, follows_move: bool, is_resumed: bool) -> Duration {
        if follows_move && self.acts_on_master {
            Self::STARTUP_TIME
        } else if follows_move || is_resumed {
            Duration::ZERO
        } else if self.has_failover {
            FAILOVER_STARTUP_TIME
        } else {
            Self::STARTUP_TIME
        }
    }

    /// Whether `master` replaces another node that was established as MASTER.
    fn is_move_to(&self, now: Instant, master: IpAddr) -> bool {
        let has_changed = self.last_holder.is_some_and(|holder| holder != Holder::Other(master));
        has_changed && self.first_election_until <= now
    }

    fn record_holder(&mut self, now: Instant, holder: Holder) {
        if self.last_holder.is_none() && self.resumes_until.is_none() {
            self.first_election_until = now + FIRST_ELECTION_TIME;
        }
        self.last_holder = Some(holder);
    }

    /// Records the result of a run, while the probe can still run against `master`.
    pub fn record(&mut self, now: Instant, master: HeardMaster, run: &ClientRun) {
        if let Some(failure) = run.failure.as_ref().filter(|failure| failure.kind == FailureKind::Redirect) {
            return self.record_inconclusive(
                now,
                master,
                run,
                PauseReason::Redirect(failure.text.to_string()),
            );
        }

        let timing = self.timing;
        let Some(observation) = self.accept(now, master, run) else { return };
        let state = match run.failure.clone() {
            None => {
                observation.record_success(run.began);
                ClientProbeState::Passing
            }
            Some(failure) if observation.count_failure(now, run.began, master, timing) => {
                ClientProbeState::Failing(failure)
            }
            Some(failure) => self.undecided(now, Some(failure)),
        };
        self.enter(now, state);
        if run.failure.is_none() {
            self.end_failures(now);
        }
    }

    /// Forgets the failures before a success, once the outage has been recorded.
    fn end_failures(&mut self, now: Instant) {
        self.first_election_until = now;
        if let Some(observation) = &mut self.observation {
            observation.first_failed_run = None;
        }
        if let Some(outage) = &mut self.last_outage {
            outage.is_unresolved = false;
        }
    }

    /// Records a run whose result shows nothing, for `reason`. The runs continue, because only they show when that ends.
    pub fn record_inconclusive(
        &mut self,
        now: Instant,
        master: HeardMaster,
        run: &ClientRun,
        reason: PauseReason,
    ) {
        if let Some(observation) = self.accept(now, master, run) {
            observation.answered_run = None;
            observation.streak = None;
            self.enter(now, ClientProbeState::Paused(reason));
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

    pub(super) fn is_paused(&self) -> bool {
        matches!(self.state, ClientProbeState::Paused(_))
    }

    pub(super) fn is_failing(&self) -> bool {
        matches!(self.state, ClientProbeState::Failing(_))
    }

    /// See [`ClientProbeStatus::follows_move`].
    pub(super) fn follows_move(&self) -> bool {
        self.observation.as_ref().is_some_and(|observation| observation.follows_move)
    }

    /// Whether the current master has answered a run.
    pub fn is_answered(&self) -> bool {
        self.observation.as_ref().is_some_and(|observation| observation.answered_run.is_some())
    }

    /// Whether the master has not answered yet, and nothing on this host keeps the probe from running.
    pub fn awaits_answer(&self) -> bool {
        self.waits_for_master() || !(self.is_paused() || self.is_answered())
    }

    /// Returns the status at `now`. `master` is the instance's current view, which may have changed since the last run.
    pub fn status(&self, now: Instant, master: Result<HeardMaster, PauseReason>) -> ClientProbeStatus {
        let mut answered_run = None;
        let mut follows_move = false;
        let state = match (master, &self.observation) {
            (Err(reason), _) => ClientProbeState::Paused(reason),
            (Ok(master), Some(observation)) if master.address == observation.master => {
                answered_run = observation.answered_run;
                follows_move = observation.follows_move;
                self.state.clone()
            }
            (Ok(_), None) if !self.waits_for_master() => self.state.clone(),
            (Ok(master), _) => {
                follows_move = self.is_move_to(now, master.address);
                self.undecided(now, None)
            }
        };

        let since = if state == self.state { self.since } else { now };
        let last_outage = self.last_outage_in(now, &state);
        ClientProbeStatus {
            state,
            since,
            answered_run,
            skipped: Vec::new(),
            last_outage,
            follows_move,
            own_test: None,
            answers_clients: false,
        }
    }

    fn waits_for_master(&self) -> bool {
        matches!(self.state, ClientProbeState::Paused(PauseReason::HoldsVip | PauseReason::NoAdverts))
    }

    /// Returns the state for the time in which the runs against the current master show neither success nor an outage.
    fn undecided(&self, now: Instant, failure: Option<ClientFailure>) -> ClientProbeState {
        let was_failing = match &self.state {
            ClientProbeState::Failing(_) | ClientProbeState::Inherited(_) => true,
            ClientProbeState::Pending(_) | ClientProbeState::Passing => false,
            ClientProbeState::Paused(_) => self
                .last_outage
                .as_ref()
                .is_some_and(|outage| outage.is_unresolved && now.since(outage.until) <= Self::SHORT_PAUSE),
        };
        if was_failing { ClientProbeState::Inherited(failure) } else { ClientProbeState::Pending(failure) }
    }

    fn enter(&mut self, now: Instant, state: ClientProbeState) {
        if std::mem::discriminant(&state) != std::mem::discriminant(&self.state) {
            self.last_outage = self.last_outage_in(now, &state);
            self.since = now;
        }
        self.state = state;
    }

    /// Returns the last outage that has ended if the probe enters the state `next` at `now`.
    fn last_outage_in(&self, now: Instant, next: &ClientProbeState) -> Option<ProbeOutage> {
        if let ClientProbeState::Failing(failure) = &self.state
            && !matches!(next, ClientProbeState::Failing(_))
            && let Some(observation) = &self.observation
        {
            return Some(ProbeOutage {
                master: observation.master,
                since: observation.first_failed_run.unwrap_or(self.since),
                until: now,
                failure: failure.clone(),
                is_unresolved: true,
            });
        }

        let mut outage = self.last_outage.clone()?;
        if let (ClientProbeState::Inherited(_), ClientProbeState::Paused(_)) = (&self.state, next) {
            outage.until = now;
        }
        Some(outage)
    }
}

impl Observation {
    fn record_success(&mut self, began: Instant) {
        self.counts_from = began;
        self.answered_run = Some(began);
        self.streak = None;
    }

    /// Counts a failure, and returns whether the failures so far are an outage.
    fn count_failure(
        &mut self,
        now: Instant,
        began: Instant,
        master: HeardMaster,
        timing: ClientProbeTiming,
    ) -> bool {
        self.first_failed_run.get_or_insert(began);
        if now < self.counts_from {
            return false;
        }

        let adverts_received = master.adverts_received;
        let streak = self.streak.get_or_insert(Streak { failures: 0, began, adverts_received });
        streak.failures = streak.failures.saturating_add(1);
        // Without a later advert, the master or this node's link may be dead, and a failover is about to follow.
        let is_master_alive = adverts_received.is_none() || adverts_received != streak.adverts_received;
        is_master_alive
            && streak.failures >= timing.fall()
            && began.since(streak.began) >= shortest_outage(timing)
    }
}

/// Returns the time from the first to the last of the periodic runs that make an outage. The early runs after a change
/// of master or a reload must not shorten it.
fn shortest_outage(timing: ClientProbeTiming) -> Duration {
    // Even with `fall 1`, only a second run can show that the master has advertised since the first failure.
    let periods = (timing.fall() - 1).max(1);
    let jitter = timing.period() / 20;
    timing.period() * periods - jitter
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::track::FailureKind;

    fn monitor() -> ClientProbeMonitor {
        ClientProbeMonitor::new(at(0), ClientProbeTiming::default())
    }

    fn run_at(seconds: u64, is_success: bool) -> ClientRun {
        let failure = ClientFailure { kind: FailureKind::Refused, text: "refused".into(), paths: Vec::new() };
        ClientRun { began: at(seconds), failure: (!is_success).then_some(failure), flows: Vec::new() }
    }

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    fn master(host: u8, adverts_received: u64) -> HeardMaster {
        HeardMaster { address: [192, 0, 2, host].into(), adverts_received: Some(adverts_received) }
    }

    fn letter(state: &ClientProbeState) -> char {
        match state {
            ClientProbeState::Paused(_) => 'p',
            ClientProbeState::Pending(_) => '?',
            ClientProbeState::Passing => '+',
            ClientProbeState::Failing(_) => 'F',
            ClientProbeState::Inherited(_) => 'i',
        }
    }

    /// Runs the probe once for each character, and returns the state after each. `+` passes, `-` fails, `s` fails while
    /// the master is silent, `.` gets no result, `m` fails against another master, `M` passes against it, `p` is
    /// paused, `h` holds the VIP, and `t` is translated.
    fn states(runs: &str) -> String {
        states_of(&mut monitor(), runs)
    }

    fn states_of(monitor: &mut ClientProbeMonitor, runs: &str) -> String {
        let mut adverts = 0;
        let mut states = String::new();
        for (run, start) in runs.chars().zip((0..).step_by(2)) {
            adverts += u64::from(run != 's');
            let master = master(if "mM".contains(run) { 2 } else { 1 }, adverts);
            let end = at(start + 1);
            if run == 'p' {
                monitor.pause(at(start), PauseReason::NoRoute(master.address));
            } else if run == 'h' {
                monitor.pause(at(start), PauseReason::HoldsVip);
            } else {
                monitor.observe(at(start), master);
            }
            if run == 't' {
                monitor.record_inconclusive(
                    end,
                    master,
                    &run_at(start, true),
                    PauseReason::Translated(master.address),
                );
            } else if !"ph.".contains(run) {
                monitor.record(end, master, &run_at(start, "+M".contains(run)));
            }
            let view = if run == 'h' { Err(PauseReason::HoldsVip) } else { Ok(master) };
            states.push(letter(&monitor.status(end, view).state));
        }
        states
    }

    #[test]
    fn three_failures_in_a_row_are_an_outage_and_one_success_ends_it() {
        assert_eq!(states("+--+----+"), "+??+??FF+");
    }

    #[test]
    fn a_new_master_has_thirty_seconds_only_if_something_acts_on_the_change() {
        assert_eq!(states("+mmm"), "+??F");
        assert_eq!(states("h---"), "p??F");

        let mut acting = monitor();
        acting.set_acts_on_master(true);
        assert_eq!(states_of(&mut acting, &format!("+{}", "m".repeat(18))), format!("+{}F", "?".repeat(17)));
    }

    #[test]
    fn an_observer_ignores_failures_for_thirty_seconds_after_its_start() {
        assert_eq!(states(&"-".repeat(18)), "?".repeat(17) + "F");
    }

    #[test]
    fn being_preempted_in_the_first_election_is_no_move() {
        for (has_resigned, expected) in [(false, '?'), (true, 'F')] {
            let mut monitor = monitor();
            monitor.pause(at(0), PauseReason::HoldsVip);
            if has_resigned {
                monitor.record_resignation(at(0));
            }
            assert!(states_of(&mut monitor, "----").ends_with(expected), "{has_resigned}");
        }
    }

    #[test]
    fn an_upgrade_of_the_observer_is_no_change_of_master() {
        for (runs, expected) in [("p---", "p??F"), ("ppp---", "ppp???"), ("-mmm", "???F")] {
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
    fn a_pause_discards_the_failures_that_are_no_outage_yet() {
        assert_eq!(states("+--p----"), "+??p????");
    }

    #[test]
    fn a_failing_probe_stays_failing_until_a_run_succeeds() {
        for (runs, expected) in [
            ("+---mmmM", "+??FiiF+"),
            ("+---mMm", "+??Fi+?"),
            ("+---p--+p-", "+??Fpii+p?"),
            ("+---hh---", "+??FppiiF"),
            ("+---t-", "+??Fpi"),
            ("+---.......", "+??FFFFFFii"),
        ] {
            assert_eq!(states(runs), expected, "{runs}");
        }
    }

    #[test]
    fn only_a_long_pause_ends_the_failing_state() {
        let pause = |runs| "h".repeat(runs);
        assert!(states(&format!("+---{}-{}-", pause(25), pause(25))).ends_with("pi"));
        assert!(states(&format!("+---{}-", pause(35))).ends_with("p?"));
    }

    #[test]
    fn an_outage_is_unresolved_until_a_run_succeeds() {
        for (runs, expected) in [("+---", true), ("+---h", true), ("+---+", false), ("+---hM", false)] {
            let mut monitor = monitor();
            states_of(&mut monitor, runs);
            let outage = monitor.status(at(20), Err(PauseReason::NoAdverts)).last_outage.unwrap();
            assert_eq!(outage.is_unresolved, expected, "{runs}");
        }
    }

    #[test]
    fn early_retries_do_not_shorten_an_outage() {
        for (fall, expected) in [(3, "????F"), (2, "???FF"), (1, "???FF")] {
            let mut monitor = ClientProbeMonitor::new(at(0), ClientProbeTiming::new(None, None, Some(fall)));
            monitor.pause(at(0), PauseReason::HoldsVip);
            let mut states = String::new();
            for milliseconds in [100, 400, 700, 2700, 4700] {
                let began = at(10) + Duration::from_millis(milliseconds);
                let master = master(1, milliseconds);
                monitor.record(began, master, &ClientRun { began, ..run_at(0, false) });
                states.push(letter(&monitor.status(began, Ok(master)).state));
            }
            assert_eq!(states, expected, "fall {fall}");
        }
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
