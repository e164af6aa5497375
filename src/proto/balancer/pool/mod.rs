//! The state of one virtual server: which real servers get traffic, and whether they meet the quorum.

pub(super) mod problems;
pub(super) mod snapshot;
pub(super) mod status;

use tracing::info;
use vrrpd_model::config::Command;
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;

use super::action::MailedChange;
use super::check::messages::{self, Names};
use super::check::{Check, CheckResult, InitialState};
use super::history::{Cause, History, LastState, ServerState, ServerTransition};
use super::plan::{Member, Plan, RealPlan};
use super::table::Table;
use super::{Action, NotifiedServer, NotifiedUpdate, NotifyScript, NotifySubject};

/// The index that stands for the sorry server where the IPVS table model needs the index of a real server.
const SORRY: usize = usize::MAX;

/// A running virtual server with its real servers.
#[derive(Debug)]
pub(super) struct Pool {
    /// Identifies the virtual server in the notify script queue, also across reloads and checker processes. Its name is
    /// neither unique nor stable.
    id: u32,
    /// The index of the virtual server in the configuration.
    pub(super) index: usize,
    pub(super) plan: Plan,
    pub(super) reals: Vec<Real>,
    has_quorum: bool,
    /// The weights of `reals` when the quorum was last evaluated. A probe's result updates them without a recount, which
    /// would make a round of probes take quadratic time.
    weights: Weights,
    /// The quorum was derived from an existing IPVS table. Its notification waits until the health checks
    /// with `alpha` have passed.
    is_unconfirmed: bool,
    /// The health checks are suspended by `ha_suspend`, because this host has none of the virtual IPs.
    pub(super) is_suspended: bool,
    /// When the last suspension of the health checks ended.
    pub(super) resumed_at: Instant,
    history: History,
}

/// The summed weights of real servers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Weights {
    /// The weight of the real servers that are up.
    alive: u64,
    total: u64,
    /// Whether a real server is drained. A probe's result cannot change that.
    has_drain: bool,
}

impl Weights {
    fn of(reals: &[Real]) -> Self {
        let weight = |real: &Real| u64::from(real.weight);
        let alive = reals.iter().filter(|real| real.is_alive).map(weight).sum();
        let has_drain = reals.iter().any(|real| real.plan.is_drained());
        Self { alive, total: reals.iter().map(weight).sum(), has_drain }
    }

    /// The hysteresis above the quorum, capped at the total weight so that it can be reached.
    fn margin(self, plan: &Plan) -> u64 {
        plan.hysteresis.min(self.total.saturating_sub(plan.quorum))
    }

    /// Returns the weight that keeps the quorum, or without `had_quorum` the one that gains it.
    fn threshold(self, plan: &Plan, had_quorum: bool) -> u64 {
        let needed = if had_quorum {
            plan.quorum.saturating_sub(plan.hysteresis)
        } else {
            plan.quorum + self.margin(plan)
        };
        needed.max(1)
    }

    fn meet_quorum(self, plan: &Plan, had_quorum: bool) -> bool {
        self.alive >= self.threshold(plan, had_quorum)
    }

    /// Adjusts the virtual server's sums after the weights of one real server have changed from `before` to `after`.
    fn update(&mut self, before: Self, after: Self) {
        self.alive = (self.alive + after.alive).saturating_sub(before.alive);
        self.total = (self.total + after.total).saturating_sub(before.total);
    }
}

/// A running real server with its health checks.
#[derive(Debug)]
pub(super) struct Real {
    pub(super) plan: RealPlan,
    pub(super) checks: Vec<Check>,
    is_alive: bool,
    /// The real server's effective weight: its configured or overridden weight plus the adjustments of its
    /// health checks.
    weight: u32,
    /// The real server's current state needs no notification: its notify script has run, or scripts assume
    /// that state at startup.
    is_reported: bool,
    last_state: LastState,
}

/// A gain or loss of a virtual server's quorum. Its message is formatted later, so that thousands of messages
/// do not delay filling the IPVS table at startup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum QuorumChange {
    Evaluated(QuorumTest),
    /// The quorum notification is repeated, because an earlier checker process may not have sent it.
    Repeated {
        alive: u64,
    },
    /// The virtual server is being removed, for this reason.
    Ended(&'static str),
}

/// The result of comparing the total weight of the real servers that are up with the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct QuorumTest {
    is_enough: bool,
    /// No quorum notification has been sent for the virtual server yet.
    is_new: bool,
    /// Total weight of the real servers that are up.
    alive: u64,
    /// How far above the quorum the total weight must be to gain it: the hysteresis, capped so that it can be reached.
    margin: u64,
}

impl Real {
    /// Creates a real server that is up if all of its health checks start up.
    pub(super) fn new(plan: RealPlan, checks: Vec<Check>) -> Self {
        let last_state = LastState::default();
        let mut real = Self { plan, checks, is_alive: false, weight: 0, is_reported: true, last_state };
        real.is_alive = real.passes();
        real.weight = real.compute_weight();
        real.is_reported = real.is_alive;
        real
    }

    /// Creates a real server from an existing IPVS table. `weight` is its weight in that table, or `None` if it was absent.
    pub(super) fn inherited(
        plan: RealPlan,
        checks: Vec<Check>,
        weight: Option<u32>,
        is_reported: bool,
    ) -> Self {
        let mut real = Self { is_reported, ..Self::new(plan, checks) };
        if let Some(weight) = weight.filter(|weight| *weight != real.weight)
            && let Some(check) = real.checks.iter_mut().find(|check| check.is_dynamic())
        {
            // The `misc_dynamic` script set this weight, so it holds until the script runs again.
            check.assume_weight(weight);
            real.weight = real.compute_weight();
        }
        real
    }

    /// Makes sure that an added real server gets an UP notification, at the latest when all its health checks have passed.
    pub(super) fn require_up_report(&mut self) {
        self.is_reported = self.reports_arrival();
    }

    pub(super) fn weight(&self) -> u32 {
        self.weight
    }

    pub(super) fn passes(&self) -> bool {
        self.checks.iter().all(|check| check.is_up)
    }

    fn has_alpha_check(&self) -> bool {
        self.checks.iter().any(|check| check.plan.timing.alpha)
    }

    /// Whether adding this real server triggers an UP notification. With `alpha` it does, because notify
    /// scripts assume that the server starts down.
    fn reports_arrival(&self) -> bool {
        self.is_alive && self.is_reported && (self.plan.notifies_at_start || self.has_alpha_check())
    }

    /// Whether all health checks have passed, and the real server's UP notification has not been sent yet.
    pub(super) fn is_up_report_due(&self) -> bool {
        !self.is_reported && self.is_alive && self.checks.iter().all(|check| check.has_result)
    }

    fn compute_weight(&self) -> u32 {
        if self.plan.is_drained() {
            return 0;
        }
        let configured = self.plan.weight();
        let adjustment: i64 = self.checks.iter().map(|check| check.weight_adjustment(configured)).sum();
        u32::try_from((i64::from(configured) + adjustment).clamp(0, i32::MAX.into())).unwrap_or(0)
    }

    /// The real server's state as shown to operators.
    fn state(&self) -> ServerState {
        match (self.is_alive, self.plan.is_drained()) {
            (true, true) => ServerState::Drained,
            (true, false) => ServerState::Up,
            (false, _) => ServerState::Down,
        }
    }

    /// Explains the real server's state by its first failed health check, or else by the health check with
    /// the latest result.
    fn reason(&self) -> Redacted {
        let failed = self.checks.iter().find(|check| !check.is_up);
        let last = || self.checks.iter().max_by_key(|check| check.last_probed_at());
        let check = failed.or_else(last);
        check.map_or_else(|| "no health checks are configured".into(), |check| check.status().summary())
    }

    fn name(&self) -> String {
        self.plan.member.name()
    }

    pub(super) fn title(&self) -> String {
        self.plan.member.title()
    }

    /// Returns the initial state of health checks that a reload adds to the real server.
    pub(super) fn state_for_new_checks(&self) -> InitialState {
        if self.is_alive { InitialState::Up } else { InitialState::Down }
    }
}

impl Pool {
    /// Creates a virtual server whose quorum has not been evaluated yet.
    pub(super) fn new(id: u32, index: usize, plan: Plan, reals: Vec<Real>) -> Self {
        Self {
            id,
            index,
            plan,
            weights: Weights::of(&reals),
            reals,
            has_quorum: false,
            is_unconfirmed: false,
            is_suspended: false,
            resumed_at: Instant::ZERO,
            history: History::default(),
        }
    }

    pub(super) fn has_quorum(&self) -> bool {
        self.has_quorum
    }

    /// Records what has been notified about the virtual server and all its real servers.
    pub(super) fn record_notified(&self, out: &mut Vec<Action>) {
        let quorum = (!self.is_unconfirmed).then_some(self.has_quorum);
        let reals =
            self.reals.iter().map(|real| (&real.plan.member, real.is_reported.then_some(real.is_alive)));
        let server = NotifiedServer::new(self.plan.fingerprint(), quorum, reals);
        out.push(Action::Record(NotifiedUpdate::Server(self.id, server)));
    }

    /// Whether the sorry server is active in place of the real servers.
    fn is_sorry_active(&self) -> bool {
        !self.has_quorum && self.plan.sorry.is_some()
    }

    pub(super) fn checks(&self) -> impl Iterator<Item = &Check> {
        self.reals.iter().flat_map(|real| &real.checks)
    }

    pub(super) fn members(&self) -> impl Iterator<Item = &Member> {
        self.reals.iter().map(|real| &real.plan.member).chain(&self.plan.sorry)
    }

    /// The weight that a real server should have in the IPVS table; `None` if it should be absent.
    fn table_weight(&self, real: &Real) -> Option<u32> {
        let weight = (real.is_alive && !self.is_sorry_active()).then_some(real.weight);
        // Removal from the table interrupts connections, which a drain must not do even if it activates the sorry server.
        weight
            .or_else(|| (real.plan.member.inhibit || (real.is_alive && self.weights.has_drain)).then_some(0))
    }

    fn sorry_table_weight(&self, sorry: &Member) -> Option<u32> {
        self.is_sorry_active().then_some(sorry.weight).or(sorry.inhibit.then_some(0))
    }

    /// Updates the desired IPVS destinations of one real server.
    pub(super) fn claim_real(&self, index: usize, table: &mut Table) {
        let real = &self.reals[index];
        self.claim_member(index, &real.plan.member, self.table_weight(real), table);
    }

    fn claim_member(&self, index: usize, member: &Member, weight: Option<u32>, table: &mut Table) {
        let settings = weight.map(|weight| member.settings(weight));
        for service in &self.plan.services {
            table.claim_destination((self.index, index), service, member.destination_in(service), settings);
        }
    }

    /// Adds the virtual server's services and all their destinations to the desired IPVS table.
    pub(super) fn claim_all(&self, table: &mut Table) {
        let mut settings = self.plan.settings.clone();
        if settings.lacks_fallback() && self.reals.iter().any(|real| real.plan.is_quiesced()) {
            // The clients that hash to a drained server must go to another one. No other client moves.
            settings.scheduler_flags[0] = true;
        }
        for service in &self.plan.services {
            table.reserve(service, self.reals.len());
            table.claim_service((self.index, SORRY), service, Some(settings.clone()));
        }
        self.claim_members(table);
    }

    pub(super) fn claim_members(&self, table: &mut Table) {
        for index in 0..self.reals.len() {
            self.claim_real(index, table);
        }
        if let Some(sorry) = &self.plan.sorry {
            self.claim_member(SORRY, sorry, self.sorry_table_weight(sorry), table);
        }
    }

    /// Removes the virtual server's services and destinations from the desired IPVS table.
    pub(super) fn withdraw(&self, table: &mut Table) {
        if let Some(sorry) = &self.plan.sorry {
            self.claim_member(SORRY, sorry, None, table);
        }
        for (index, real) in self.reals.iter().enumerate() {
            self.claim_member(index, &real.plan.member, None, table);
        }
        for service in &self.plan.services {
            table.claim_service((self.index, SORRY), service, None);
        }
    }

    /// Applies the result of a health check to its real server: first to the IPVS table, then to notify
    /// scripts and the history. The email alert comes last, since it is the least urgent.
    pub(super) fn apply_result(
        &mut self,
        now: Instant,
        [index, check]: [usize; 2],
        result: &CheckResult,
        table: &mut Table,
        out: &mut Vec<Action>,
    ) {
        let before = Weights::of(&self.reals[index..=index]);
        let has_failed = matches!(result, CheckResult::Failed { .. });
        if has_failed {
            // The server gets no traffic, so the new weight is neither logged nor sent to the kernel.
            self.reals[index].weight = self.reals[index].compute_weight();
        } else {
            self.apply_weight(index, table, out);
        }
        let real = &self.reals[index];
        let check = &real.checks[check];
        let is_new = real.passes() != real.is_alive || !check.may_repeat(result);
        if is_new {
            messages::log(Names { real: &real.name(), server: &self.plan.name }, check, result);
        }
        let alert = messages::alert(check, result).filter(|_| is_new);
        let has_changed = self.apply_state(index, table, out);
        if (has_failed && !self.reals[index].is_reported) || self.reals[index].is_up_report_due() {
            self.notify_real(index, out);
        }
        self.weights.update(before, Weights::of(&self.reals[index..=index]));
        #[cfg(test)]
        assert_eq!(self.weights, Weights::of(&self.reals));
        self.apply_counted_quorum(table, out);
        self.record_transitions(now, [index], Cause::Check, out);
        if let Some(body) = alert.filter(|_| has_changed || self.reals[index].plan.alerts_on_checks) {
            self.mail(index, body, out);
        }
    }

    /// Applies the new value of a tracked file to every `FILE_CHECK` that reads it.
    pub(super) fn apply_file_value(
        &mut self,
        now: Instant,
        path: &str,
        value: i32,
        table: &mut Table,
        out: &mut Vec<Action>,
    ) {
        for index in 0..self.reals.len() {
            let checks = self.reals[index].checks.iter_mut();
            if checks.fold(false, |changed, check| check.apply_file_value(path, value) | changed) {
                self.apply_weight(index, table, out);
                self.apply_state(index, table, out);
            }
        }
        self.apply_quorum(table, out);
        self.record_transitions(now, 0..self.reals.len(), Cause::Check, out);
    }

    /// Publishes and records the state changes of the quorum and of the real servers at `indices`.
    pub(super) fn record_transitions(
        &mut self,
        now: Instant,
        indices: impl IntoIterator<Item = usize>,
        cause: Cause,
        out: &mut Vec<Action>,
    ) {
        let mut record = |pool: &mut Self, real, from, to, cause, detail| {
            let transition =
                ServerTransition { at: now, server: pool.plan.title(), real, from, to, cause, detail };
            pool.history.transitions.push_back(transition.clone());
            out.push(Action::Transition(transition));
        };
        for index in indices {
            let real = &mut self.reals[index];
            let to = real.state();
            if let Some(from) = real.last_state.update(now, to) {
                let by_operator = real.plan.active_override.as_ref().filter(|_| cause == Cause::Override);
                let detail = match by_operator {
                    Some(command) => command.to_string().into(),
                    None => real.reason(),
                };
                let name = real.title();
                record(self, Some(name), from, to, cause, detail);
            }
        }
        let to = if self.has_quorum { ServerState::Up } else { ServerState::Down };
        if let Some(from) = self.history.quorum.update(now, to) {
            let detail = format!("total weight {}, quorum {}", self.alive_weight(), self.plan.quorum);
            record(self, None, from, to, Cause::Quorum, detail.into());
        }
        self.history.truncate();
    }

    /// Records the state of the quorum and of all real servers at startup or after a reload. `pool_count`, the number of
    /// virtual servers, determines how many state changes each may keep.
    pub(super) fn record_states(&mut self, now: Instant, pool_count: usize, out: &mut Vec<Action>) {
        self.history.set_share(pool_count);
        self.record_transitions(now, 0..self.reals.len(), Cause::Reload, out);
    }

    /// Recomputes the weight of a real server and applies a change to the IPVS table.
    fn apply_weight(&mut self, index: usize, table: &mut Table, out: &mut Vec<Action>) {
        if self.update_weight(index) {
            self.claim_real(index, table);
            table.emit_changes(out);
        }
    }

    /// Recomputes the weight of a real server. Logs a change and returns whether there was one.
    pub(super) fn update_weight(&mut self, index: usize) -> bool {
        let weight = self.reals[index].compute_weight();
        let is_active = self.reals[index].is_alive && !self.is_sorry_active();
        let real = &mut self.reals[index];
        let before = std::mem::replace(&mut real.weight, weight);
        if before != weight {
            let active = if is_active { "active" } else { "inactive" };
            let (name, server) = (real.name(), &self.plan.name);
            info!("Changing weight from {before} to {weight} for {active} service {name} of VS {server}");
        }
        before != weight
    }

    /// Adds or removes a real server according to its health checks, and sends notifications. Returns whether
    /// its state changed.
    fn apply_state(&mut self, index: usize, table: &mut Table, out: &mut Vec<Action>) -> bool {
        let has_changed = self.update_state(index);
        if has_changed {
            self.claim_real(index, table);
            table.emit_changes(out);
            self.notify_real(index, out);
        }
        has_changed
    }

    /// Recomputes whether a real server is up. Logs a change and returns whether there was one.
    pub(super) fn update_state(&mut self, index: usize) -> bool {
        let real = &mut self.reals[index];
        let is_alive = real.passes();
        if real.is_alive == is_alive {
            return false;
        }
        real.is_alive = is_alive;
        let [verb, preposition] = match (is_alive, real.plan.member.inhibit) {
            (true, false) => ["Adding", "to"],
            (true, true) => ["Enabling", "of"],
            (false, false) => ["Removing", "from"],
            (false, true) => ["Disabling", "of"],
        };
        info!("{verb} service {} {preposition} VS {}", real.name(), self.plan.name);
        true
    }

    /// Reports the state of a real server to its notify script and the notify FIFOs.
    pub(super) fn notify_real(&mut self, index: usize, out: &mut Vec<Action>) {
        self.reals[index].is_reported = true;
        let Real { plan, is_alive, .. } = &self.reals[index];
        let script = if *is_alive { &plan.notify_up } else { &plan.notify_down };
        let subject = NotifySubject { pool: self.id, real: Some(plan.member.key()) };
        record_and_run(subject, *is_alive, script.as_deref(), || plan.member.title(), out);
        out.push(fifo_line(&self.fifo_name_of(&self.reals[index]), *is_alive));
    }

    /// Sends the UP notification for a new real server, if `rs_init_notifies` or `alpha` requires it.
    pub(super) fn notify_initial_state(&mut self, index: usize, out: &mut Vec<Action>) {
        if self.reals[index].reports_arrival() {
            self.notify_real(index, out);
        }
    }

    fn fifo_name(&self) -> String {
        format!("VS {}", self.plan.name)
    }

    fn fifo_name_of(&self, real: &Real) -> String {
        format!("RS {} {}", real.name(), self.plan.name)
    }

    /// Returns the names that the notify FIFO has used for the virtual server and its real servers, and
    /// whether each is up.
    pub(super) fn fifo_states(&self) -> impl Iterator<Item = (String, bool)> {
        let reals = self.reals.iter().filter(|real| real.is_reported);
        let reals = reals.map(|real| (self.fifo_name_of(real), real.is_alive));
        reals.chain([(self.fifo_name(), self.has_quorum)])
    }

    /// Sends an email alert about the state of a real server, if `smtp_alert` is enabled for it.
    fn mail(&self, index: usize, body: String, out: &mut Vec<Action>) {
        let real = &self.reals[index];
        if real.plan.smtp_alert {
            let server = format!("Realserver {} of virtual server {}", real.name(), self.plan.name);
            out.push(MailedChange::new(server, real.is_alive).into_mail(body));
        }
    }

    /// The total weight of the real servers that are up.
    fn alive_weight(&self) -> u64 {
        Weights::of(&self.reals).alive
    }

    /// Evaluates the virtual server's quorum. If it was gained or lost, logs and returns the change.
    pub(super) fn assess(&mut self) -> Option<QuorumChange> {
        self.weights = Weights::of(&self.reals);
        self.assess_counted()
    }

    /// Like [`Self::assess`], when `weights` is up to date.
    fn assess_counted(&mut self) -> Option<QuorumChange> {
        let test = self.test_quorum(false);
        let change = if test.is_enough != self.has_quorum {
            self.has_quorum = test.is_enough;
            QuorumChange::Evaluated(test)
        } else if self.is_unconfirmed && self.has_confirmed_quorum() {
            self.initial_change()
        } else {
            return None;
        };
        self.is_unconfirmed = false;
        self.log_quorum(change);
        Some(change)
    }

    /// Evaluates the quorum of a new virtual server, and returns the change to log and notify. Within the hysteresis,
    /// the result is `had_quorum`: whether its IPVS services had the quorum before.
    pub(super) fn begin_quorum(&mut self, had_quorum: bool) -> Option<QuorumChange> {
        self.weights = Weights::of(&self.reals);
        self.has_quorum = self.weights.meet_quorum(&self.plan, had_quorum);
        // Scripts assume that a virtual server starts down, but keepalived reports an active sorry server.
        (self.has_quorum || had_quorum || self.plan.sorry.is_some()).then(|| self.initial_change())
    }

    /// Evaluates the quorum at daemon startup for a virtual server that is already in the IPVS table. Real
    /// servers with `alpha` keep their traffic, but count for `notify_up` and `quorum_up` only after they
    /// have passed their health checks.
    pub(super) fn begin_over_table(&mut self, has_sorry: bool) -> Option<QuorumChange> {
        for real in &mut self.reals {
            real.is_reported = real.is_alive && !real.has_alpha_check();
        }
        let change = self.begin_quorum(!has_sorry);
        self.is_unconfirmed = self.has_quorum && !self.has_confirmed_quorum();
        change.filter(|_| !self.is_unconfirmed)
    }

    fn has_confirmed_quorum(&self) -> bool {
        let confirmed = self.reals.iter().filter(|real| real.is_alive && real.is_reported);
        let weight: u64 = confirmed.map(|real| u64::from(real.weight)).sum();
        weight > 0 && weight >= self.plan.quorum.saturating_sub(self.plan.hysteresis)
    }

    fn initial_change(&self) -> QuorumChange {
        let test = self.test_quorum(true);
        if test.is_enough == self.has_quorum {
            QuorumChange::Evaluated(test)
        } else {
            QuorumChange::Repeated { alive: test.alive }
        }
    }

    /// Returns the weight that keeps the quorum, or gains it if it is lost.
    pub(super) fn needed_weight(&self) -> u64 {
        self.weights.threshold(&self.plan, self.has_quorum)
    }

    /// Compares the total weight of the real servers that are up with the quorum, adjusted by the hysteresis.
    /// With `is_new`, uses the threshold for gaining the quorum.
    fn test_quorum(&self, is_new: bool) -> QuorumTest {
        let Self { weights, plan, .. } = self;
        let is_enough = weights.meet_quorum(plan, self.has_quorum && !is_new);
        QuorumTest { is_enough, is_new, alive: weights.alive, margin: weights.margin(plan) }
    }

    pub(super) fn log_quorum(&self, change: QuorumChange) {
        let QuorumChange::Evaluated(test) = change else { return };
        let name = &self.plan.name;
        let QuorumTest { is_enough, is_new, alive, .. } = test;
        if is_enough {
            info!("Gained quorum {} for VS {name}", self.threshold_met(test));
        } else {
            let Plan { quorum, hysteresis, .. } = self.plan;
            let (phrase, sum) = self.threshold_missed(test);
            info!("{phrase} {quorum}-{hysteresis}={sum} > {alive} for VS {name}");
        }
        // The sorry server is added or removed.
        if !is_enough || !is_new {
            self.log_sorry_switch();
        }
    }

    fn threshold_met(&self, QuorumTest { alive, margin, .. }: QuorumTest) -> String {
        let quorum = self.plan.quorum;
        format!("{quorum}+{margin}={} <= {alive}", quorum + margin)
    }

    /// Returns keepalived's log wording for a quorum that is not met, and the threshold that keepalived
    /// prints.
    fn threshold_missed(&self, QuorumTest { is_new, .. }: QuorumTest) -> (&'static str, u64) {
        let (quorum, hysteresis) = (self.plan.quorum, self.plan.hysteresis);
        if is_new {
            // At startup keepalived adds the hysteresis, although its message shows a minus sign.
            ("Starting with quorum down", quorum + hysteresis)
        } else {
            ("Lost quorum", quorum.saturating_sub(hysteresis))
        }
    }

    /// Describes a quorum change for the body of an email alert.
    fn describe_quorum(&self, change: QuorumChange) -> String {
        let (quorum, hysteresis) = (self.plan.quorum, self.plan.hysteresis);
        match change {
            QuorumChange::Evaluated(test) if test.is_enough => {
                let up = if test.is_new { "Starting with quorum up" } else { "Gained quorum" };
                format!("{up} {}", self.threshold_met(test))
            }
            QuorumChange::Evaluated(test) => {
                // keepalived's emails print `+` and `<=` for a lost quorum too.
                let (phrase, sum) = self.threshold_missed(test);
                format!("{phrase} {quorum}+{hysteresis}={sum} <= {}", test.alive)
            }
            QuorumChange::Repeated { alive } => format!("Quorum {quorum}-{hysteresis} <= {alive}"),
            QuorumChange::Ended(phrase) => phrase.to_owned(),
        }
    }

    /// Evaluates the quorum in a replacement checker process, and returns the change from the `notified` state. Without
    /// one, the quorum is notified as soon as it is confirmed or lost.
    pub(super) fn resume(&mut self, notified: Option<bool>) -> Option<QuorumChange> {
        self.has_quorum = notified.unwrap_or(true);
        self.is_unconfirmed = notified.is_none();
        self.assess()
    }

    /// Whether real servers with the total weight `alive` meet the quorum; `None` within the hysteresis.
    pub(super) fn quorum_at(&self, alive: u64) -> Option<bool> {
        let weights = Weights { alive, ..Weights::of(&self.reals) };
        let [gains, keeps] = [false, true].map(|had_quorum| weights.meet_quorum(&self.plan, had_quorum));
        (gains == keeps).then_some(gains)
    }

    fn log_sorry_switch(&self) {
        let Some(sorry) = &self.plan.sorry else { return };
        let [verb, preposition, consequence] = match (self.has_quorum, sorry.inhibit) {
            (true, true) => ["Disabling", "from", "Adding alive servers to"],
            (true, false) => ["Removing", "from", "Adding alive servers to"],
            (false, true) => ["Enabling", "to", "Removing alive servers from"],
            (false, false) => ["Adding", "to", "Removing alive servers from"],
        };
        let name = &self.plan.name;
        info!("{verb} sorry server {} {preposition} VS {name}", sorry.name());
        info!("{consequence} the pool for VS {name}");
    }

    /// Reports a quorum change to the notify script and the FIFOs, and by email.
    pub(super) fn notify_quorum(&self, change: QuorumChange, out: &mut Vec<Action>) {
        let script = if self.has_quorum { &self.plan.quorum_up } else { &self.plan.quorum_down };
        let name = &self.plan.name;
        record_and_run(
            NotifySubject { pool: self.id, real: None },
            self.has_quorum,
            script.as_ref(),
            || self.plan.title(),
            out,
        );
        out.push(fifo_line(&self.fifo_name(), self.has_quorum));
        if self.plan.smtp_alert {
            let body = format!("=> {} <=", self.describe_quorum(change));
            out.push(MailedChange::new(format!("Virtualserver {name}"), self.has_quorum).into_mail(body));
        }
    }

    /// Evaluates the quorum. On a change, adds or removes the sorry server and sends notifications.
    pub(super) fn apply_quorum(&mut self, table: &mut Table, out: &mut Vec<Action>) {
        self.weights = Weights::of(&self.reals);
        self.apply_counted_quorum(table, out);
    }

    /// Like [`Self::apply_quorum`], when `weights` is up to date.
    fn apply_counted_quorum(&mut self, table: &mut Table, out: &mut Vec<Action>) {
        let Some(change) = self.assess_counted() else { return };
        if self.plan.sorry.is_some() {
            self.claim_members(table);
            table.emit_changes(out);
        }
        self.notify_quorum(change, out);
    }

    /// Marks all real servers and the quorum of a virtual server as down. `notifies` enables notifications,
    /// as when a reload removes the virtual server, or at shutdown with `omega`.
    pub(super) fn end(&mut self, phrase: &'static str, notifies: bool, out: &mut Vec<Action>) {
        for index in 0..self.reals.len() {
            self.end_real(index, phrase, notifies, out);
        }
        if notifies && std::mem::replace(&mut self.has_quorum, false) {
            self.notify_quorum(QuorumChange::Ended(phrase), out);
        }
    }

    /// Marks one real server as down because it is being removed.
    pub(super) fn end_real(&mut self, index: usize, phrase: &str, notifies: bool, out: &mut Vec<Action>) {
        let real = &mut self.reals[index];
        let inhibited = if !real.is_alive && real.plan.member.inhibit { "(inhibited) " } else { "" };
        info!("{phrase} {inhibited}service {} from VS {}", real.name(), self.plan.name);
        if std::mem::replace(&mut real.is_alive, false) && notifies {
            self.notify_real(index, out);
            self.mail(index, format!("=> {phrase} <="), out);
        }
    }
}

/// The FIFO line that reports the state of the server called `name`.
pub(super) fn fifo_line(name: &str, is_up: bool) -> Action {
    Action::FifoLine(format!("{name} {}\n", if is_up { "UP" } else { "DOWN" }))
}

fn record_and_run(
    subject: NotifySubject,
    is_up: bool,
    script: Option<&Command>,
    server_name: impl FnOnce() -> String,
    out: &mut Vec<Action>,
) {
    out.push(Action::Record(NotifiedUpdate::State(subject, is_up)));
    if let Some(command) = script.cloned() {
        out.push(Action::Run(NotifyScript { subject, is_up, command, server: Some(server_name()) }));
    }
}
