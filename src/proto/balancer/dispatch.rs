//! The entry point of the load balancing logic, which routes each event to the components that it concerns.

use std::borrow::Borrow;
use std::net::{IpAddr, SocketAddr};

use tracing::{debug, info, warn};
use vrrpd_model::config::{Model, TableAtStop, VirtualServer};
use vrrpd_model::units::{Family, Instant};

use super::check::{Check, CheckResult, cancel};
use super::check_plan::Subject;
use super::factory::{CheckFactory, SucceededCommands};
use super::mail_limiter::MailLimiter;
use super::overrides::Overrides;
use super::plan::{FullPlan, full_plan, plans};
use super::pool::problems::ProblemView;
use super::pool::status::{StatusView, describe_outage, describe_real};
use super::pool::{Pool, Real};
use super::reload::Reload;
use super::scheduler::{Location, Scheduler, check_at};
use super::start::Start;
use super::table::{Outage, Table};
use super::{
    Action, BalancerSnapshot, Change, CheckId, DestinationId, Event, Notified, NotifyScript,
    RealServerOverride, ServiceId, StatusCursor, StatusPage, TableEntry, TrafficCounters,
};
use crate::bfd;
use crate::health::Problem;
use crate::notify::ScriptFailure;

/// Maximum number of virtual and real servers that are examined for one page of health problems.
const SERVERS_PER_PAGE: usize = 16_384;
/// A page of health problems ends once it has this many.
const PROBLEMS_PER_PAGE: usize = 128;

/// The state of all virtual servers. It turns events into IPVS changes, health check probes and notifications.
#[derive(Debug)]
pub struct Balancer {
    phase: Phase,
    pools: Vec<Pool>,
    table: Table,
    scheduler: Scheduler,
    factory: CheckFactory,
    overrides: Overrides,
    mails: MailLimiter,
    /// What earlier checker processes have notified, if that is known. The start consumes it.
    notified: Option<Notified>,
    /// What happens to the IPVS table at shutdown.
    at_stop: TableAtStop,
    /// The load balancer's startup notifications. They are sent with the next event, so that the IPVS table
    /// is filled first.
    unreported_start: Option<Start>,
    reloads: u32,
    /// When the load balancer was created or last reloaded.
    configured_at: Instant,
    /// When a query for health problems first found a configured entry missing from the IPVS table.
    incomplete_since: Option<Instant>,
    /// The kernel's most recent traffic counters; empty unless a status client has requested them.
    counters: TrafficCounters,
}

#[derive(Debug)]
enum Phase {
    /// The load balancer has not started yet. It collects events until the first [`Event::Due`] at or after
    /// this time.
    New(Vec<FullPlan>, Instant),
    Running,
    Stopped,
}

impl Balancer {
    /// Creates a load balancer that starts with the first [`Event::Due`]. Earlier events set its initial
    /// state.
    ///
    /// `table` is the kernel's current IPVS table, which a previous checker process may have filled. A real
    /// server that is missing from an existing service is assumed to have failed, and must pass its health
    /// checks.
    pub fn new(model: &Model, table: &[TableEntry], now: Instant) -> Self {
        Self::with_servers(model, model.virtual_servers.iter(), table, now)
    }

    /// Like [`Self::new`], but takes the virtual servers from an iterator, so that thousands of them need not be in memory
    /// at once.
    pub fn with_servers(
        model: &Model,
        servers: impl Iterator<Item: Borrow<VirtualServer>>,
        table: &[TableEntry],
        now: Instant,
    ) -> Self {
        Self {
            phase: Phase::New(plans(model, servers), now),
            pools: Vec::new(),
            table: Table::new(table),
            scheduler: Scheduler::default(),
            factory: CheckFactory::default(),
            overrides: Overrides::default(),
            mails: MailLimiter::default(),
            notified: None,
            at_stop: model.global.balancing.at_stop,
            unreported_start: None,
            reloads: 0,
            configured_at: now,
            incomplete_since: None,
            counters: TrafficCounters::default(),
        }
    }

    /// Sets what this daemon has notified so far, before the first [`Event::Due`]. Without it, the load balancer assumes
    /// that the state in the IPVS table has been notified.
    pub fn resume(&mut self, notified: Notified) {
        self.factory.start_ids_at(notified.next_id());
        self.notified = Some(notified);
    }

    /// Starts the health checks without logging their activation. Call it before the first [`Event::Due`] if a reload
    /// has replaced the checker process, because keepalived logs only the checks that a reload adds.
    pub fn continue_checks(&mut self) {
        self.scheduler.silence_first_registration();
    }

    /// Returns when the load balancer's next timer expires. The caller must then pass it [`Event::Due`].
    pub fn deadline(&self) -> Option<Instant> {
        match (&self.phase, &self.unreported_start) {
            (Phase::New(_, at), _) => Some(*at),
            (Phase::Running, Some(start)) => Some(start.since()),
            (Phase::Running, None) => {
                let Self { table, mails, overrides, scheduler, .. } = self;
                Instant::earliest(&[
                    table.deadline(),
                    mails.deadline(),
                    overrides.deadline(),
                    scheduler.deadline(),
                ])
            }
            (Phase::Stopped, _) => None,
        }
    }

    /// Returns any one IPVS service that the kernel should have. The caller looks it up to detect whether another
    /// program has changed the IPVS table.
    pub fn service_in_table(&self) -> Option<ServiceId> {
        self.table.any_service()
    }

    /// The expected contents of the kernel's IPVS table, in no particular order.
    pub fn table(&self) -> Vec<TableEntry> {
        self.table.expected_entries()
    }

    /// Returns the virtual IPs for which the kernel has rejected every IPVS service. Only repeated rejections
    /// count, so that a transient error does not cause a failover.
    pub fn outage(&self) -> Option<Outage> {
        self.table.outage()
    }

    /// Treats the IPVS changes that the kernel has rejected so far as permanent failures, which
    /// [`Self::outage`] reports at once.
    pub fn confirm_rejections(&mut self) {
        self.table.rejections_mut().confirm_all();
    }

    /// Records the kernel's current IPVS table for status output, without changing the table.
    pub fn observe_table(&mut self, entries: &[TableEntry]) {
        let configured = self.pools.iter().flat_map(|pool| {
            let services = pool.plan.services.iter();
            services.flat_map(|id| pool.members().map(|member| (*id, member.destination_in(id))))
        });
        self.table.observe(entries, configured);
    }

    /// Records the kernel's traffic counters for status reports.
    pub fn record_traffic(&mut self, counters: TrafficCounters) {
        self.counters = counters;
    }

    /// Returns the `MISC_CHECK` commands that have succeeded at least once, so that their failures are no
    /// longer ignored.
    pub fn succeeded_commands(&mut self) -> &mut SucceededCommands {
        self.factory.succeeded_commands()
    }

    /// Returns one page of the load balancer's status, starting at `from`, with at most `limit` items.
    pub fn status_page(&self, from: StatusCursor, limit: usize) -> StatusPage {
        let Self { pools, table, counters, .. } = self;
        StatusView { pools, table, counters }.page(from, limit, self.reloads)
    }

    /// Returns one page of health problems, starting at `from`, and the cursor of the next page. After a reload the
    /// pages start again, so a problem may be reported twice.
    pub fn problems(&mut self, now: Instant, from: StatusCursor) -> (Vec<Problem>, Option<StatusCursor>) {
        if from == StatusCursor::default() {
            self.incomplete_since = (!self.table.is_complete()).then(|| self.incomplete_since.unwrap_or(now));
        }
        let Self { ref pools, ref table, configured_at, incomplete_since, .. } = *self;
        let (mut cursor, mut problems) = (from.validated(self.reloads), Vec::new());
        for _ in 0..SERVERS_PER_PAGE {
            let (server, item) = cursor.position();
            let Some(pool) = pools.get(server) else { return (problems, None) };
            if problems.len() >= PROBLEMS_PER_PAGE {
                break;
            }
            let view = ProblemView { now, pool, table, configured_at, incomplete_since };
            cursor.advance(view.add_item(item, &mut problems));
        }
        (problems, Some(cursor))
    }

    /// Returns the names of the virtual servers whose replies this host must forward in `family`.
    pub fn nat_servers(&self, family: Family) -> Vec<String> {
        let is_remote = |address: IpAddr| Family::of(address) == family && !self.scheduler.is_local(address);
        let pools = self.pools.iter().filter(|pool| pool.nat_addresses().any(is_remote));
        pools.map(|pool| pool.plan.title()).collect()
    }

    /// Returns the problem of a failed notify script, unless its server is gone or has changed its state.
    pub fn script_problem(&self, script: &NotifyScript, failure: &ScriptFailure) -> Option<Problem> {
        self.pools.iter().find_map(|pool| pool.script_problem(script, failure))
    }

    /// The state of all virtual servers, for dump files.
    pub fn snapshot(&self) -> BalancerSnapshot {
        BalancerSnapshot::new(&self.pools, self.factory.file_values())
    }

    /// Describes a real server's state in reply to an operator's drain or weight override; `None` if the
    /// names are unknown.
    pub fn describe_real_server(&self, server: &str, real: &str) -> Option<String> {
        let (pool, real) = self.find_real_server(server, real)?;
        Some(describe_real(pool, real))
    }

    /// Describes why no real server would get new connections under `proposed`, if that is so.
    pub fn outage_after(&self, proposed: &RealServerOverride) -> Option<String> {
        let (pool, real) = self.find_real_server(&proposed.server, &proposed.real)?;
        describe_outage(pool, real, proposed.task.weight())
    }

    fn find_real_server(&self, server: &str, real: &str) -> Option<(&Pool, &Real)> {
        // The IPv4 and the IPv6 service of a fwmark have the same display name.
        for pool in self.pools.iter().filter(|pool| pool.plan.title() == server) {
            if let Some(real) = pool.reals.iter().find(|one| one.title() == real) {
                return Some((pool, real));
            }
        }
        None
    }

    /// Returns the real and sorry servers, each with the index of its virtual server, its entry in the first IPVS service
    /// of that virtual server, and its display name.
    pub fn destinations(&self) -> impl Iterator<Item = (usize, ServiceId, DestinationId, String)> {
        self.pools.iter().flat_map(|pool| {
            pool.members().filter_map(move |member| {
                let service = pool.plan.services.first()?;
                Some((pool.index, *service, member.destination_in(service), member.title()))
            })
        })
    }

    /// Returns the weight that a destination has in the IPVS table; 0 if it is absent.
    pub fn weight_of(&self, service: &ServiceId, destination: DestinationId) -> u32 {
        self.table.destination(service, destination).map_or(0, |settings| settings.weight)
    }

    /// Returns the address of the real server that the health check `id` tests.
    pub fn real_server_of(&self, id: CheckId) -> Option<SocketAddr> {
        let [pool, real, _] = self.scheduler.locate(id)?;
        self.pools.get(pool)?.reals[real].title().parse().ok()
    }

    /// Handles one event, and appends the resulting actions to `out` in execution order.
    pub fn handle(&mut self, now: Instant, event: Event, out: &mut Vec<Action>) {
        if matches!(self.phase, Phase::Stopped) {
            return;
        }
        if !matches!(event, Event::Rejected(..)) {
            self.table.rejections_mut().end_retries();
        }
        let before = out.len();
        self.dispatch(now, event, out);
        // Test for emails before splitting `out`: startup produces tens of thousands of changes and no email.
        if out[before..].iter().any(|action| matches!(action, Action::Mail { .. })) {
            for action in out.split_off(before) {
                match action {
                    Action::Mail { body, change: Some(change), .. } => {
                        self.mails.post(now, change, body, out)
                    }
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

    fn dispatch(&mut self, now: Instant, event: Event, out: &mut Vec<Action>) {
        if let Some(start) = self.unreported_start.take() {
            start.report(&mut self.pools, out);
            self.activate_checks(now, out);
        }
        match event {
            Event::Due => self.due(now, out),
            Event::Checked(id, outcome) => {
                if let Some((location, result)) = self.scheduler.complete(now, id, outcome, &mut self.pools) {
                    self.apply_result(now, location, &result, out);
                }
            }
            Event::Rejected(change, reason) => self.table.record_rejection(now, &change, &reason),
            Event::Table(entries) => {
                self.observe_table(&entries);
                // Changes short of a flush are assumed to be deliberate, and last until the next reload.
                if self.table.is_flushed() {
                    warn!("The IPVS table was flushed; restoring the virtual servers");
                    self.table.restore();
                    self.table.emit_changes(out);
                }
            }
            Event::Reconcile(entries) => {
                self.observe_table(&entries);
                let count = self.table.restore();
                if count > 0 {
                    warn!("The IPVS table differs from the configuration; entries to restore: {count}");
                }
                self.table.emit_changes(out);
            }
            Event::AddressHeld(address, is_held) => {
                self.scheduler.set_address_held(now, address, is_held, &mut self.pools, out);
            }
            Event::File { path, value } => self.file_changed(now, path, value, out),
            Event::Bfd(update) => self.session_reported(now, update, out),
            Event::Overrides(overrides) => self.set_overrides(now, overrides, out),
            Event::Reload(model) => self.reload(now, &model, out),
            Event::ReloadSome(model, servers) => self.reload_some(now, &model, &servers, out),
            Event::Stop => self.stop(out),
        }
    }

    fn due(&mut self, now: Instant, out: &mut Vec<Action>) {
        if let Phase::New(plans, at) = &mut self.phase {
            if now >= *at {
                let plans = std::mem::take(plans);
                let (start, pools) =
                    Start::begin(now, plans, self.notified.take(), &mut self.factory, &mut self.table, out);
                self.phase = Phase::Running;
                self.pools = pools;
                self.unreported_start = Some(start);
            }
            return;
        }
        if self.overrides.expire(now) {
            self.overrides.apply(now, &mut self.pools, &mut self.table, out);
        }
        self.table.retry(now, out);
        self.scheduler.start_due(now, &mut self.pools, out);
    }

    fn activate_checks(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.scheduler.register_all(now, &mut self.pools, out);
        self.replay_sessions(now, out);
    }

    fn apply_result(&mut self, now: Instant, at: Location, result: &CheckResult, out: &mut Vec<Action>) {
        let [pool, real, check] = at;

        let pool = &mut self.pools[pool];
        self.factory.succeeded_commands().record(&pool.reals[real].checks[check].plan, result);
        pool.apply_result(now, [real, check], result, &mut self.table, out);
    }

    fn file_changed(&mut self, now: Instant, path: String, value: i32, out: &mut Vec<Action>) {
        for pool in &mut self.pools {
            pool.apply_file_value(now, &path, value, &mut self.table, out);
        }
        self.factory.record_file_value(path, value);
    }

    /// Handles a BFD session update. The same state may be reported repeatedly; a change takes effect at
    /// once, without retries.
    fn session_reported(&mut self, now: Instant, update: bfd::SessionUpdate, out: &mut Vec<Action>) {
        let bfd::SessionUpdate { name, up, sent } = update;
        let (state, delay) = (if up { "Up" } else { "Down" }, now.since(sent).as_micros());
        debug!("Received BFD event: instance {name} is in state {state} (delivered in {delay} usec)");
        self.apply_session(now, &name, up, out);
        self.factory.record_session(name, up);
    }

    /// Applies the known BFD session states again, so that newly created `BFD_CHECK`s log their state and
    /// send notifications.
    fn replay_sessions(&mut self, now: Instant, out: &mut Vec<Action>) {
        let is_bfd = |check: &Check| matches!(check.plan.subject, Subject::Session(_));
        if self.pools.iter().flat_map(Pool::checks).any(is_bfd) {
            info!("Activating BFD healthchecker");
            for (name, is_up) in self.factory.sessions().clone() {
                self.apply_session(now, &name, is_up, out);
            }
        }
    }

    fn apply_session(&mut self, now: Instant, name: &str, is_up: bool, out: &mut Vec<Action>) {
        let mut results = Vec::new();
        for location in self.scheduler.checks_of_session(name) {
            let check = check_at(&mut self.pools, location);
            let result = check.and_then(|check| check.apply_session_state(name, is_up));
            results.extend(result.map(|result| (location, result)));
        }
        for (location, result) in results {
            self.apply_result(now, location, &result, out);
        }
    }

    fn set_overrides(&mut self, now: Instant, overrides: Vec<RealServerOverride>, out: &mut Vec<Action>) {
        self.overrides = Overrides::new(overrides);
        match &mut self.phase {
            Phase::New(plans, _) => self.overrides.assign(plans),
            _ => self.overrides.apply(now, &mut self.pools, &mut self.table, out),
        }
    }

    fn reload(&mut self, now: Instant, model: &Model, out: &mut Vec<Action>) {
        let mut plans = plans(model, model.virtual_servers.iter());
        self.overrides.assign(&mut plans);
        self.at_stop = model.global.balancing.at_stop;
        if let Phase::New(waiting, _) = &mut self.phase {
            *waiting = plans;
            return;
        }
        self.reloads = self.reloads.wrapping_add(1);
        self.configured_at = now;
        let reload = Reload::new(now, &mut self.factory, &mut self.table, out);
        self.pools = reload.replace_all(std::mem::take(&mut self.pools), plans);
        self.activate_checks(now, out);
    }

    /// Like [`Self::reload`], for a reload that changes only the virtual servers in `servers`, each of which
    /// keeps its index and IPVS service.
    fn reload_some(
        &mut self,
        now: Instant,
        model: &Model,
        servers: &[(usize, VirtualServer)],
        out: &mut Vec<Action>,
    ) {
        self.reloads = self.reloads.wrapping_add(1);
        self.configured_at = now;
        let key = |index: usize| match &self.phase {
            Phase::New(waiting, _) => waiting[index].0.key.clone(),
            Phase::Running | Phase::Stopped => self.pools[index].plan.key.clone(),
        };
        let mut plans: Vec<FullPlan> =
            servers.iter().map(|(index, server)| full_plan(model, server, key(*index))).collect();
        self.overrides.assign(&mut plans);
        let changed: Vec<_> = servers.iter().map(|(index, _)| *index).zip(plans).collect();
        if let Phase::New(waiting, _) = &mut self.phase {
            for (index, plan) in changed {
                waiting[index] = plan;
            }
            return;
        }
        for (index, _) in servers {
            self.scheduler.unregister(&self.pools[*index]);
        }
        let reload = Reload::new(now, &mut self.factory, &mut self.table, out);
        self.pools = reload.replace_some(std::mem::take(&mut self.pools), changed);
        for (index, _) in servers {
            self.scheduler.register(now, &mut self.pools[*index], out);
        }
        self.replay_sessions(now, out);
    }

    /// Removes all virtual servers at shutdown. Omits the IPVS changes that `lvs_flush_on_stop` makes unnecessary.
    fn stop(&mut self, out: &mut Vec<Action>) {
        let mut actions = Vec::new();
        self.remove_all(&mut actions);
        match self.at_stop {
            TableAtStop::Emptied => {}
            TableAtStop::ServicesRemoved => {
                actions.retain(|action| !matches!(action, Action::Change(Change::RemoveDestination(..))));
            }
            TableAtStop::Flushed => {
                out.push(Action::Change(Change::Flush));
                actions.retain(|action| !matches!(action, Action::Change(_)));
            }
        }
        out.append(&mut actions);
    }

    fn remove_all(&mut self, out: &mut Vec<Action>) {
        match std::mem::replace(&mut self.phase, Phase::Stopped) {
            Phase::New(plans, _) => {
                for service in plans.iter().flat_map(|(plan, _)| &plan.services) {
                    self.table.claim_service((0, 0), service, None);
                }
                self.table.emit_changes(out);
            }
            Phase::Running => {
                cancel(self.pools.iter().flat_map(Pool::checks), out);
                for pool in &mut self.pools {
                    pool.withdraw(&mut self.table);
                    self.table.emit_changes(out);
                    if self.at_stop != TableAtStop::Emptied {
                        // With `lvs_flush_on_stop`, keepalived does not report individual real servers.
                        pool.reals.clear();
                    }
                    pool.end("Shutting down", pool.plan.omega, out);
                }
            }
            Phase::Stopped => {}
        }
    }
}
