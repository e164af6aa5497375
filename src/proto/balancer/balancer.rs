//! The owner of the rules: takes each fact to the virtual servers that it concerns.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tracing::info;
use vrrpd_model::config::{Model, TableAtStop, VirtualServer};
use vrrpd_model::units::Instant;

use super::check::{Birth, Check, News};
use super::check_plan::{CheckPlan, Subject};
use super::history::Cause;
use super::mails::Mails;
use super::orders::Orders;
use super::plan::{Whole, plans, plans_of};
use super::pool::{Pool, settle};
use super::proven::Proven;
use super::reconcile;
use super::start::Start;
use super::table::{Outage, Table};
use super::words::{self, Names};
use super::{Action, Change, CheckId, Counted, Event, Outcome, ServiceId, TableEntry};

/// From the start to the first check.
const FIRST_RUN: Duration = Duration::from_secs(1);

/// Balances by the rules of a configuration.
#[derive(Debug)]
pub struct Balancer {
    pub(super) phase: Phase,
    pub(super) pools: Vec<Pool>,
    pub(super) table: Table,
    /// Where each check stands: virtual server, real server, check.
    pub(super) checks: FxHashMap<CheckId, [usize; 3]>,
    /// When each check runs next.
    due: BTreeSet<(Instant, CheckId)>,
    pub(super) facts: Facts,
    proven: Proven,
    mails: Mails,
    next_id: u32,
    /// This is the daemon's first checker process, so nothing in the table has been reported yet.
    pub(super) is_daemon_start: bool,
    /// How the table is left.
    pub(super) at_stop: TableAtStop,
    /// Since when there is something to tell of a start. Clients are served first: this is for the next event, whatever it
    /// is.
    pub(super) to_tell: Option<Start>,
    pub(super) orders: Orders,
    /// Configurations since the first one.
    pub(super) reloads: u32,
    /// What the kernel counts, as it was lately; nothing unless somebody wants to know.
    pub(super) counted: Counted,
    /// Checks whose first run was put somewhere into their warm-up.
    spread: u32,
}

#[derive(Debug)]
pub(super) enum Phase {
    /// Facts are gathered until this time is told as [`Event::Due`].
    New(Vec<Whole>, Instant),
    Running,
    Stopped,
}

/// What was told, for checks that come later.
#[derive(Debug, Default)]
pub(super) struct Facts {
    pub(super) files: HashMap<String, i32>,
    pub(super) sessions: HashMap<String, bool>,
    held: HashSet<IpAddr>,
}

impl Balancer {
    /// Rules that begin with the first [`Event::Due`]; what is told before that counts from the beginning.
    ///
    /// `table` is what the kernel holds. What stands there was put there by a predecessor and stays: a real server that is
    /// missing from a service of his had failed, and has to pass its checks. Without any it is a fresh start.
    pub fn new(model: &Model, table: &[TableEntry], now: Instant) -> Self {
        Self::with(model, plans(model), table, now)
    }

    /// The same for the virtual servers that `servers` brings one after the other: of thousands they need much room.
    pub fn of(
        model: &Model,
        servers: impl Iterator<Item = VirtualServer>,
        table: &[TableEntry],
        now: Instant,
    ) -> Self {
        Self::with(model, plans_of(model, servers), table, now)
    }

    fn with(model: &Model, plans: Vec<Whole>, table: &[TableEntry], now: Instant) -> Self {
        Self {
            phase: Phase::New(plans, now),
            pools: Vec::new(),
            table: Table::new(table),
            checks: FxHashMap::default(),
            due: BTreeSet::new(),
            facts: Facts::default(),
            proven: Proven::default(),
            mails: Mails::default(),
            next_id: 0,
            is_daemon_start: false,
            at_stop: model.global.balancing.at_stop,
            to_tell: None,
            reloads: 0,
            orders: Orders::default(),
            counted: Counted::default(),
            spread: 0,
        }
    }

    /// Makes the start report every quorum, even of services that are already in the table. Without this, they are assumed
    /// to have been reported by an earlier checker process of the same daemon.
    pub fn mark_daemon_start(&mut self) {
        self.is_daemon_start = true;
    }

    /// Whether the report of a quorum that was found in the table still waits for `alpha` checks.
    pub fn has_unreported_quorum(&self) -> bool {
        self.pools.iter().any(|pool| pool.is_unconfirmed)
    }

    /// When to say [`Event::Due`].
    pub fn deadline(&self) -> Option<Instant> {
        match self.phase {
            Phase::Running if self.to_tell.is_some() => self.to_tell.as_ref().map(|start| start.since),
            Phase::New(_, at) => Some(at),
            Phase::Running => {
                let check = self.due.first().map(|(at, _)| *at);
                let others = [self.table.deadline(), self.mails.deadline(), self.orders.deadline()];
                others.into_iter().flatten().chain(check).min()
            }
            Phase::Stopped => None,
        }
    }

    /// One service that the kernel should hold, if there is any: where it is missing somebody else was at the table.
    pub fn service_in_table(&self) -> Option<ServiceId> {
        self.table.any_service()
    }

    /// The virtual IPs whose services the kernel has all rejected. A rejection counts once it has been repeated, so that a
    /// transient error does not cause a failover.
    pub fn outage(&self) -> Option<Outage> {
        self.table.outage()
    }

    /// Makes the rejections so far count toward [`Self::outage`] without waiting for a retry.
    pub fn confirm_rejections(&mut self) {
        self.table.rejections_mut().confirm_all();
    }

    /// Records the kernel's current table for status reports, without changing it.
    pub fn observe_table(&mut self, entries: &[TableEntry]) {
        reconcile::observe(&mut self.table, &self.pools, entries);
    }

    /// The `MISC_CHECK` commands that have taken effect by succeeding.
    pub fn proven(&mut self) -> &mut Proven {
        &mut self.proven
    }

    /// Hears of an event, and appends what is to be done.
    pub fn handle(&mut self, now: Instant, event: Event, out: &mut Vec<Action>) {
        if matches!(self.phase, Phase::Stopped) {
            return;
        }
        if !matches!(event, Event::Refused(..)) {
            self.table.rejections_mut().end_retries();
        }
        let before = out.len();
        self.hear(now, event, out);
        // A start orders tens of thousands of changes and no mail.
        if out[before..].iter().any(|action| matches!(action, Action::Mail { .. })) {
            for action in out.split_off(before) {
                match action {
                    Action::Mail { subject, body } => self.mails.post(now, subject, body, out),
                    other => out.push(other),
                }
            }
        }
        if matches!(self.phase, Phase::Stopped) {
            self.mails.flush(out);
        } else {
            self.mails.due(now, out);
        }
    }

    fn hear(&mut self, now: Instant, event: Event, out: &mut Vec<Action>) {
        if let Some(start) = self.to_tell.take() {
            self.tell_start(&start, out);
            self.index(now, out);
        }
        match event {
            Event::Due => self.due(now, out),
            Event::Checked(id, outcome) => self.checked(now, id, outcome, out),
            Event::Refused(change, why) => self.table.refused(now, &change, &why),
            Event::Table(entries) => {
                self.observe_table(&entries);
                reconcile::refill(&mut self.table, out);
            }
            Event::Reconcile(entries) => {
                self.observe_table(&entries);
                reconcile::restore(&mut self.table, out);
            }
            Event::AddressHeld(address, is_held) => self.address(now, address, is_held, out),
            Event::File { path, value } => self.file(now, path, value, out),
            Event::Bfd(news) => self.session_told(now, news, out),
            Event::Orders(orders) => self.obey(now, orders, out),
            Event::Reload(model) => self.reload(now, &model, out),
            Event::ReloadSome(model, servers) => self.reload_some(now, &model, &servers, out),
            Event::Stop => self.stop(out),
        }
    }

    fn due(&mut self, now: Instant, out: &mut Vec<Action>) {
        if let Phase::New(plans, at) = &mut self.phase {
            if now < *at {
                return;
            }
            let plans = std::mem::take(plans);
            self.phase = Phase::Running;
            return self.start(now, plans, out);
        }
        self.end_orders(now, out);
        self.table.retry(now, &mut |change| out.push(Action::Change(change)));
        while let Some((_, id)) = self.due.first().copied().filter(|(at, _)| *at <= now) {
            self.due.pop_first();
            let Some(check) = self.check(id) else { continue };
            out.extend(check.begin(now).map(|probe| Action::Check(id, probe)));
        }
    }

    pub(super) fn check(&mut self, id: CheckId) -> Option<&mut Check> {
        let [pool, real, check] = *self.checks.get(&id)?;
        self.pools.get_mut(pool)?.reals.get_mut(real)?.checks.get_mut(check)
    }

    /// Sets when a check runs next.
    fn plan_run(&mut self, id: CheckId, at: Option<Instant>) {
        let Some(check) = self.check(id) else { return };
        let before = std::mem::replace(&mut check.next, at);
        if let Some(before) = before {
            self.due.remove(&(before, id));
        }
        self.due.extend(at.map(|at| (at, id)));
    }

    /// An unused number for a check or a virtual server.
    pub(super) fn new_id(&mut self) -> u32 {
        let id = self.next_id;
        self.next_id = id.wrapping_add(1);
        id
    }

    pub(super) fn new_check(&mut self, plan: CheckPlan, birth: Birth) -> Check {
        let id = CheckId(self.new_id());
        let is_unproven = self.proven.is_unproven(&plan);
        let mut check = Check::new(id, plan, birth, is_unproven);
        match &check.plan.subject {
            Subject::Looks { .. } => {}
            Subject::File { path, .. } => {
                if let Some((path, value)) = self.facts.files.get_key_value(path) {
                    check.hear_file(path, *value);
                }
            }
            Subject::Session(name) => {
                if let Some(is_up) = self.facts.sessions.get(name) {
                    check.is_up = *is_up;
                }
            }
        }
        check
    }

    /// Finds every check again, and lets those begin that have no time yet.
    pub(super) fn index(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.checks.clear();
        self.due.clear();
        self.checks
            .reserve(self.pools.iter().flat_map(|pool| &pool.reals).map(|real| real.checks.len()).sum());
        (0..self.pools.len()).for_each(|place| self.index_pool(now, place, out));
        self.follow_sessions(now, out);
    }

    /// The same for one virtual server, whose checks are not known yet.
    pub(super) fn index_pool(&mut self, now: Instant, place: usize, out: &mut Vec<Action>) {
        let mut idle = Vec::new();
        for (real_place, real) in self.pools[place].reals.iter().enumerate() {
            for (check_place, check) in real.checks.iter().enumerate() {
                self.checks.insert(check.id, [place, real_place, check_place]);
                self.due.extend(check.next.map(|at| (at, check.id)));
                if check.is_idle() {
                    idle.push(check.id);
                }
            }
        }
        self.rest_or_wake(now, place, out);
        for id in idle {
            let waits = self.check(id).is_some_and(|check| check.next.is_none());
            if waits && !self.pools[place].rests {
                self.activate(now + FIRST_RUN, place, id);
            }
        }
    }

    /// Forgets where the checks of a virtual server stand.
    pub(super) fn forget_checks(&mut self, pool: &Pool) {
        for check in pool.reals.iter().flat_map(|real| &real.checks) {
            self.checks.remove(&check.id);
            if let Some(at) = check.next {
                self.due.remove(&(at, check.id));
            }
        }
    }

    /// First runs fill the warm-up evenly, however many there are.
    fn activate(&mut self, from: Instant, place: usize, id: CheckId) {
        const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;
        let Some([_, real, check]) = self.checks.get(&id).copied() else { return };
        let pool = &self.pools[place];
        let real = &pool.reals[real];
        let CheckPlan { rhythm, subject } = &real.checks[check].plan;
        match subject {
            Subject::Looks { .. } => {}
            Subject::File { .. } | Subject::Session(_) => return,
        }
        info!("Activating healthchecker for service {} for VS {}", real.plan.member.name(), pool.plan.name);
        let part = (f64::from(self.spread) * GOLDEN_RATIO).fract();
        let at = from + rhythm.warmup.mul_f64(part);
        self.spread = self.spread.wrapping_add(1);
        self.plan_run(id, Some(at));
    }

    /// Lets the checks of a virtual server with `ha_suspend` rest while none of its addresses is here.
    fn rest_or_wake(&mut self, now: Instant, place: usize, out: &mut Vec<Action>) {
        let pool = &mut self.pools[place];
        let is_here = |ranges: &Vec<_>| self.facts.held.iter().any(|held| covers(ranges, held));
        let rests = !pool.plan.needs_one_of.as_ref().is_none_or(is_here);
        if std::mem::replace(&mut pool.rests, rests) == rests {
            return;
        }
        let checks = pool.reals.iter().flat_map(|real| real.checks.iter().map(move |check| (real, check)));
        let mut ids = Vec::new();
        for (real, check) in checks.filter(|(_, check)| matches!(check.plan.subject, Subject::Looks { .. })) {
            if rests {
                let word = if check.is_idle() { "Deactivating" } else { "Suspending" };
                let name = real.plan.member.name();
                info!("{word} healthchecker for service {name} for VS {}", pool.plan.name);
            }
            ids.push(check.id);
        }
        for id in ids {
            if rests {
                self.plan_run(id, None);
                let runs = self.check(id).is_some_and(Check::rest);
                out.extend(runs.then_some(Action::Cancel(id)));
            } else if self.check(id).is_some_and(|check| check.is_idle()) {
                self.activate(now, place, id);
            }
        }
    }

    fn address(&mut self, now: Instant, address: IpAddr, is_held: bool, out: &mut Vec<Action>) {
        let changed =
            if is_held { self.facts.held.insert(address) } else { self.facts.held.remove(&address) };
        if !changed {
            return;
        }
        let concerns =
            |pool: &&Pool| pool.plan.needs_one_of.as_ref().is_some_and(|all| covers(all, &address));
        let concerned: Vec<usize> = self.pools.iter().filter(concerns).map(|pool| pool.place).collect();
        concerned.into_iter().for_each(|place| self.rest_or_wake(now, place, out));
    }

    fn checked(&mut self, now: Instant, id: CheckId, outcome: Outcome, out: &mut Vec<Action>) {
        let Some([pool, real, _]) = self.checks.get(&id).copied() else { return };
        let Some(check) = self.check(id) else { return };
        let Some(news) = check.ended(now, outcome) else { return };
        let next = check.next.take();
        self.plan_run(id, next);
        self.judge(now, [pool, real], id, &news, out);
    }

    /// Draws the consequences of what a check found. Mails come last: nobody waits for them.
    pub(super) fn judge(
        &mut self,
        now: Instant,
        [pool, real]: [usize; 2],
        id: CheckId,
        news: &News,
        out: &mut Vec<Action>,
    ) {
        let count = self.pools.len();
        let (pool, table) = (&mut self.pools[pool], &mut self.table);
        let has_failed = matches!(news, News::Failed { .. });
        if has_failed {
            // It gets nothing anyway.
            pool.reals[real].weight = pool.reals[real].weighs();
        } else {
            pool.reweigh(real, table, out);
        }
        let member = &pool.reals[real];
        let Some(check) = member.checks.iter().find(|check| check.id == id) else { return };
        words::log(Names { real: &member.plan.member.name(), server: &pool.plan.name }, check, news);
        self.proven.record(&check.plan, news);
        let mail = match news {
            News::Passed { was_up: false, .. } => Some(words::mail(check, None)),
            // keepalived tells of the first success of programs alone.
            News::Passed { is_first: true, .. } if check.is_program() => Some(words::mail(check, None)),
            News::Failed { why, was_up: true, .. } => Some(words::mail(check, Some(why))),
            News::Half(_)
            | News::Passed { .. }
            | News::Forgiven(_)
            | News::Ignored { .. }
            | News::Failed { .. }
            | News::Unknown { .. } => None,
        };
        let turns = pool.turn(real, table, out);
        let mail = mail.filter(|_| turns || pool.reals[real].plan.mails_checks);
        if (has_failed && !pool.reals[real].is_known) || pool.reals[real].is_up_report_due() {
            pool.tell(real, out);
        }
        pool.keep_quorum(table, out);
        pool.look_back(now, [real], Cause::Check, count, out);
        mail.into_iter().for_each(|body| pool.mail(real, body, out));
    }

    fn file(&mut self, now: Instant, path: String, value: i32, out: &mut Vec<Action>) {
        let count = self.pools.len();
        for pool in &mut self.pools {
            for real in 0..pool.reals.len() {
                let checks = pool.reals[real].checks.iter_mut();
                if checks.fold(false, |changed, check| check.hear_file(&path, value) | changed) {
                    pool.reweigh(real, &mut self.table, out);
                    pool.turn(real, &mut self.table, out);
                }
            }
            pool.keep_quorum(&mut self.table, out);
            pool.look_back(now, 0..pool.reals.len(), Cause::Check, count, out);
        }
        self.facts.files.insert(path, value);
    }

    fn stop(&mut self, out: &mut Vec<Action>) {
        let mut orders = Vec::new();
        self.give_up(&mut orders);
        match self.at_stop {
            TableAtStop::Emptied => {}
            TableAtStop::ServicesRemoved => {
                let is_needless =
                    |order: &Action| matches!(order, Action::Change(Change::RemoveDestination(..)));
                orders.retain(|order| !is_needless(order));
            }
            TableAtStop::Flushed => {
                out.push(Action::Change(Change::Flush));
                orders.retain(|order| !matches!(order, Action::Change(_)));
            }
        }
        out.append(&mut orders);
    }

    fn give_up(&mut self, out: &mut Vec<Action>) {
        match std::mem::replace(&mut self.phase, Phase::Stopped) {
            Phase::New(plans, _) => {
                for service in plans.iter().flat_map(|(plan, _)| &plan.services) {
                    self.table.look_after((0, 0), service, None);
                }
                settle(&mut self.table, out);
            }
            Phase::Running => {
                let running = self.pools.iter().flat_map(|pool| &pool.reals).flat_map(|real| &real.checks);
                let running = running.filter(|check| check.is_running());
                out.extend(running.map(|check| Action::Cancel(check.id)));
                for pool in &mut self.pools {
                    pool.withdraw(&mut self.table);
                    settle(&mut self.table, out);
                    if self.at_stop != TableAtStop::Emptied {
                        // keepalived says nothing of single real servers then.
                        pool.reals.clear();
                    }
                    pool.end("Shutting down", pool.plan.omega, out);
                }
            }
            Phase::Stopped => {}
        }
    }
}

fn covers(ranges: &[(IpAddr, IpAddr)], address: &IpAddr) -> bool {
    ranges.iter().any(|(first, last)| (first..=last).contains(&address))
}
