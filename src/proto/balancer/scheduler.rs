//! Decides when the probes of health checks run, and suspends them for `ha_suspend`.

use std::collections::{BTreeSet, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tracing::info;
use vrrpd_model::units::Instant;

use super::check::{Check, CheckResult};
use super::check_plan::Subject;
use super::plan::{Member, Plan, RealPlan};
use super::pool::{Pool, Real};
use super::{Action, CheckId, Outcome};

/// The delay from startup or a reload until the `warmup` period of a new health check begins.
const FIRST_RUN_DELAY: Duration = Duration::from_secs(1);

/// The position of a health check as three indices: virtual server, real server, check.
pub(super) type Location = [usize; 3];

/// The timer queue of all health checks.
#[derive(Debug, Default)]
pub(super) struct Scheduler {
    locations: FxHashMap<CheckId, Location>,
    /// The `BFD_CHECK`s of each `bfd_instance`, by its name.
    by_session: FxHashMap<String, BTreeSet<Location>>,
    /// The start time of each health check's next probe.
    due: BTreeSet<(Instant, CheckId)>,
    /// The addresses that are configured on this host, for `ha_suspend`.
    held: HashSet<IpAddr>,
    /// The number of health checks activated so far. It is used to spread their first probes over the
    /// `warmup` period.
    activations: u32,
    /// The activation or suspension of health checks is not logged until [`Self::register_all`] has returned.
    is_silent: bool,
}

impl Scheduler {
    /// Returns when the next health check probe is due.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.due.first().map(|(at, _)| *at)
    }

    /// Whether `address` belongs to this host.
    pub(super) fn is_local(&self, address: IpAddr) -> bool {
        address.is_loopback() || self.held.contains(&address)
    }

    pub(super) fn locate(&self, id: CheckId) -> Option<Location> {
        self.locations.get(&id).copied()
    }

    /// Returns the `BFD_CHECK`s of the `bfd_instance` called `name`, in configuration order.
    pub(super) fn checks_of_session(&self, name: &str) -> impl Iterator<Item = Location> {
        self.by_session.get(name).into_iter().flatten().copied()
    }

    /// Replaces the registered health checks with those of the virtual servers in `pools`.
    pub(super) fn register_all(&mut self, now: Instant, pools: &mut [Pool], out: &mut Vec<Action>) {
        self.locations.clear();
        self.by_session.clear();
        self.due.clear();
        self.locations.reserve(pools.iter().flat_map(|pool| &pool.reals).map(|real| real.checks.len()).sum());
        for pool in pools {
            self.register(now, pool, out);
        }
        self.is_silent = false;
    }

    /// Omits the log lines of the first [`Self::register_all`], which an earlier checker process has written.
    pub(super) fn silence_first_registration(&mut self) {
        self.is_silent = true;
    }

    /// Registers the health checks of one virtual server, and schedules those that have no pending probe.
    pub(super) fn register(&mut self, now: Instant, pool: &mut Pool, out: &mut Vec<Action>) {
        for (real_index, real) in pool.reals.iter().enumerate() {
            for (check_index, check) in real.checks.iter().enumerate() {
                let location = [pool.index, real_index, check_index];
                self.locations.insert(check.id, location);
                if let Subject::Session(name) = &check.plan.subject {
                    self.by_session.entry(name.clone()).or_default().insert(location);
                }
                self.due.extend(check.next.map(|at| (at, check.id)));
            }
        }
        self.update_suspension(now, pool, out);
        if !pool.is_suspended {
            self.activate(now + FIRST_RUN_DELAY, pool);
        }
    }

    /// Removes the health checks of one virtual server from the timer queue.
    pub(super) fn unregister(&mut self, pool: &Pool) {
        for check in pool.checks() {
            if let (Some(location), Subject::Session(name)) =
                (self.locations.remove(&check.id), &check.plan.subject)
                && let Some(checks) = self.by_session.get_mut(name)
            {
                checks.remove(&location);
            }
            self.unschedule(check);
        }
    }

    /// Starts the health check probes that are due.
    pub(super) fn start_due(&mut self, now: Instant, pools: &mut [Pool], out: &mut Vec<Action>) {
        while let Some((_, id)) = self.due.first().copied().filter(|(at, _)| *at <= now) {
            self.due.pop_first();
            let probe = self.locate(id).and_then(|location| check_at(pools, location)?.begin(now));
            out.extend(probe.map(|probe| Action::Check(id, probe)));
        }
    }

    /// Records the result of a probe and schedules the next probe. Returns `None` for a cancelled probe.
    pub(super) fn complete(
        &mut self,
        now: Instant,
        id: CheckId,
        outcome: Outcome,
        pools: &mut [Pool],
    ) -> Option<(Location, CheckResult)> {
        let location = self.locate(id)?;
        let check = check_at(pools, location)?;
        let result = check.record_outcome(now, outcome)?;
        self.due.extend(check.next.map(|at| (at, id)));
        Some((location, result))
    }

    /// Records whether this host has `address`, and suspends or resumes the health checks that depend on it
    /// through `ha_suspend`.
    pub(super) fn set_address_held(
        &mut self,
        now: Instant,
        address: IpAddr,
        is_held: bool,
        pools: &mut [Pool],
        out: &mut Vec<Action>,
    ) {
        let has_changed = if is_held { self.held.insert(address) } else { self.held.remove(&address) };
        if !has_changed {
            return;
        }
        for pool in pools {
            if pool.plan.ha_suspend_ranges.as_ref().is_some_and(|ranges| any_range_contains(ranges, &address))
            {
                self.update_suspension(now, pool, out);
            }
        }
    }

    /// Suspends the checks of a virtual server with `ha_suspend` while this host has none of its addresses.
    fn update_suspension(&mut self, now: Instant, pool: &mut Pool, out: &mut Vec<Action>) {
        let holds_one = |ranges: &Vec<_>| self.held.iter().any(|held| any_range_contains(ranges, held));
        let is_suspended = !pool.plan.ha_suspend_ranges.as_ref().is_none_or(holds_one);
        match (std::mem::replace(&mut pool.is_suspended, is_suspended), is_suspended) {
            (false, true) => self.suspend(pool, out),
            (true, false) => {
                pool.resumed_at = now;
                self.activate(now, pool);
                self.recheck_failed(now, pool);
            }
            (false, false) | (true, true) => {}
        }
    }

    fn suspend(&mut self, pool: &mut Pool, out: &mut Vec<Action>) {
        for Real { plan: RealPlan { member, .. }, checks, .. } in &mut pool.reals {
            for check in checks.iter_mut().filter(|check| check.has_probes()) {
                let verb = if check.is_idle() { "Deactivating" } else { "Suspending" };
                self.log(verb, member, &pool.plan);
                self.unschedule(check);
                if check.suspend() {
                    out.push(Action::Cancel(check.id));
                }
            }
        }
    }

    /// Makes the scheduled checks of the servers that are down due at once. Their results date from before a suspension,
    /// and clients are already arriving.
    fn recheck_failed(&mut self, now: Instant, pool: &mut Pool) {
        let checks = pool.reals.iter_mut().flat_map(|real| &mut real.checks);
        for check in checks.filter(|check| !check.is_up && check.next.is_some()) {
            self.schedule(check, now);
        }
    }

    /// Schedules the first probe of each idle health check within the `warmup` period that begins at `from`.
    /// Golden ratio offsets spread any number of checks evenly over the period.
    fn activate(&mut self, from: Instant, pool: &mut Pool) {
        const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;
        for Real { plan: RealPlan { member, .. }, checks, .. } in &mut pool.reals {
            for check in checks.iter_mut().filter(|check| check.has_probes() && check.is_idle()) {
                self.log("Activating", member, &pool.plan);
                let fraction = (f64::from(self.activations) * GOLDEN_RATIO).fract();
                let at = from + check.plan.timing.warmup.mul_f64(fraction);
                self.activations = self.activations.wrapping_add(1);
                self.schedule(check, at);
            }
        }
    }

    fn log(&self, verb: &str, real_server: &Member, virtual_server: &Plan) {
        if !self.is_silent {
            info!("{verb} healthchecker for service {} for VS {}", real_server.name(), virtual_server.name);
        }
    }

    /// Makes the next probe of `check` due at `at`, instead of any time for which it was scheduled.
    fn schedule(&mut self, check: &mut Check, at: Instant) {
        self.unschedule(check);
        check.next = Some(at);
        self.due.insert((at, check.id));
    }

    fn unschedule(&mut self, check: &Check) {
        if let Some(at) = check.next {
            self.due.remove(&(at, check.id));
        }
    }
}

pub(super) fn check_at(pools: &mut [Pool], [pool, real, check]: Location) -> Option<&mut Check> {
    pools.get_mut(pool)?.reals.get_mut(real)?.checks.get_mut(check)
}

fn any_range_contains(ranges: &[(IpAddr, IpAddr)], address: &IpAddr) -> bool {
    ranges.iter().any(|(first, last)| (first..=last).contains(&address))
}
