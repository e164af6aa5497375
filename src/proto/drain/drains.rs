//! The state machine of the instances that are draining or forwarding.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::info;
use vrrpd_model::config::{DrainScope, VrrpInstance};
use vrrpd_model::units::Instant;

use super::action::{ConnectionCount, DrainAction, DrainEvent, DrainTarget, NextHop};
use super::status::{DrainStatus, SavedDrain};
use crate::engine::Action;
use crate::vrrp::InstanceId;

/// How long before the kernel removes a VIP from `lo` its connections are reset, which needs the address.
const RESET_MARGIN: Duration = Duration::from_millis(250);
/// How long after the successor's first advert new connections can still arrive here.
const SETTLE_TIME: Duration = Duration::from_millis(500);
/// For how long after an expected takeover its chains stay, because the rest of a sync group may be due later.
const PREPARATION_MARGIN: Duration = Duration::from_secs(1);
/// The pause between two counts of the connections is this multiple of their duration, because each visits every
/// connection of the host.
const PAUSE_PER_COUNT: u32 = 10;
const MIN_PAUSE: Duration = Duration::from_millis(250);
const MAX_PAUSE: Duration = Duration::from_secs(3);

/// What a drain needs from the configuration of its instance.
#[derive(Clone, Debug)]
pub(crate) struct DrainSettings {
    id: InstanceId,
    name: Arc<str>,
    target: Arc<DrainTarget>,
    time: Duration,
}

impl DrainSettings {
    /// Returns `None` if the instance does not have `drain_connections`.
    pub(crate) fn new(id: InstanceId, instance: &VrrpInstance, target: DrainTarget) -> Option<Self> {
        let time = instance.drain_connections?;
        Some(Self { id, name: instance.name.as_str().into(), target: Arc::new(target), time })
    }

    /// Returns the action that prepares the host for a takeover from a predecessor `at` that time.
    pub(crate) fn prepare_takeover(&self, at: Instant) -> Action {
        self.action(DrainAction::Prepare { target: self.target.clone(), until: at + PREPARATION_MARGIN })
    }

    fn action(&self, action: DrainAction) -> Action {
        Action::Drain(self.id, action)
    }
}

/// The instances that are draining or forwarding. Any other instance has no entry.
#[derive(Debug, Default)]
pub(crate) struct Drains {
    entries: BTreeMap<InstanceId, Entry>,
    counting: Counting,
    is_unsupported: bool,
    /// When a shutdown ends the remaining drains.
    stop_deadline: Option<Instant>,
}

#[derive(Debug)]
struct Entry {
    settings: DrainSettings,
    /// When the kernel removes the VIPs from `lo`, or stops forwarding.
    until: Instant,
    role: Role,
}

#[derive(Clone, Copy, Debug)]
enum Role {
    Draining {
        successor: Successor,
        connections: Option<u64>,
        /// The forwarding of the former master, which continues until its clients have moved to the successor.
        forwarding: Option<Forwarding>,
    },
    Forwarding(NextHop),
}

#[derive(Clone, Copy, Debug)]
struct Forwarding {
    to: NextHop,
    until: Instant,
}

impl Entry {
    fn forwarding(&self) -> Option<Forwarding> {
        match self.role {
            Role::Draining { forwarding, .. } => forwarding,
            Role::Forwarding(to) => Some(Forwarding { to, until: self.until }),
        }
    }

    /// Returns when a draining instance stops forwarding, if that is known.
    fn end_of_forwarding(&self) -> Option<Instant> {
        match self.role {
            Role::Draining { successor: Successor::SettledAt(at), forwarding: Some(_), .. } => Some(at),
            Role::Draining { .. } | Role::Forwarding(_) => None,
        }
    }

    fn drop_misdirected(&self) -> Action {
        self.settings
            .action(DrainAction::DropMisdirected { target: self.settings.target.clone(), until: self.until })
    }
}

#[derive(Clone, Copy, Debug)]
enum Successor {
    /// No other node has advertised. The drain ends at the given time unless one does.
    AwaitedUntil(Instant),
    /// Another node is MASTER, and receives all new connections from the given time.
    SettledAt(Instant),
}

#[derive(Clone, Copy, Debug, Default)]
enum Counting {
    #[default]
    Idle,
    DueAt(Instant),
    RunningSince(Instant),
}

/// Changes of an instance's VRRP state.
impl Drains {
    /// Whether `drain_connections` has any effect on this host.
    pub(crate) fn is_supported(&self) -> bool {
        !self.is_unsupported
    }

    /// Handles an instance that has become MASTER. `predecessor` is the master that has resigned or was preempted.
    /// Returns the actions that must follow the addition of the VIPs.
    pub(crate) fn take_over(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        predecessor: Option<IpAddr>,
        out: &mut Vec<Action>,
    ) -> Vec<Action> {
        let mut after_vips = Vec::new();
        let before = self.entries.remove(&settings.id);
        if let Some(Entry { settings, .. }) = &before {
            info!(instance = %settings.name, "the drain has ended, because this node is MASTER again");
            after_vips.push(settings.action(DrainAction::RemoveFromLoopback(settings.target.clone())));
        }

        if let Some(predecessor) = predecessor {
            let seconds = settings.time.as_secs();
            info!(instance = %settings.name, "forwarding the TCP connections of {predecessor} for {seconds} s");
            let until = now + settings.time;
            self.forward(settings, NextHop::Address(predecessor), until, out);
        } else if let Some(Forwarding { to, until }) = before.as_ref().and_then(Entry::forwarding) {
            // No other node has taken over, so an earlier predecessor may still be draining.
            self.forward(settings, to, until, out);
        } else if before.is_some() {
            out.push(settings.action(DrainAction::RemoveRules));
        }
        after_vips
    }

    /// Begins the drain of an instance that is about to remove its VIPs. `successor_timeout` is set if no other node
    /// has advertised yet. Returns the actions that must follow the removal.
    pub(crate) fn drain(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        successor_timeout: Option<Duration>,
        out: &mut Vec<Action>,
    ) -> Vec<Action> {
        let until = (now + settings.time).min(self.stop_deadline.unwrap_or(Instant::MAX));
        if until <= now + RESET_MARGIN {
            return self.reset(&settings, out);
        }

        let seconds = until.since(now).as_secs_f64().round();
        info!(instance = %settings.name, "draining TCP connections for at most {seconds} s");
        let successor = match successor_timeout {
            Some(timeout) => Successor::AwaitedUntil(now + timeout),
            None => Successor::SettledAt(now + SETTLE_TIME),
        };
        self.keep(now, settings, successor, until, out);
        Vec::new()
    }

    /// Resets the connections of an instance that is about to remove its VIPs. Its successor may forward their segments
    /// instead of refusing them. Returns the actions that must follow the removal.
    pub(crate) fn reset(&mut self, settings: &DrainSettings, out: &mut Vec<Action>) -> Vec<Action> {
        out.push(settings.action(DrainAction::Reset(settings.target.clone())));
        let mut after_removal = Vec::new();
        self.cancel(settings.id, &mut after_removal);
        after_removal
    }

    /// Ends an instance's drain or forwarding, if it has one, because it no longer has the keyword.
    pub(crate) fn cancel(&mut self, id: InstanceId, out: &mut Vec<Action>) {
        self.end(id, "the configuration has changed", out);
    }

    /// Continues what a previous VRRP process was doing for an instance.
    pub(crate) fn resume(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        is_master: bool,
        saved: &[SavedDrain],
        out: &mut Vec<Action>,
    ) {
        // Only a master forwards, and only another instance drains.
        let fits = |saved: &&SavedDrain| saved.forwards_to.is_some() == is_master;
        let Some(saved) = saved.iter().filter(fits).find(|saved| settings.target.vips().contains(&saved.vip))
        else {
            return;
        };

        if let Some(mac) = saved.forwards_to {
            self.forward(settings, NextHop::Installed(mac), saved.until, out);
        } else {
            info!(instance = %settings.name, "continuing the drain of the previous VRRP process");
            self.keep(now, settings, Successor::SettledAt(now), saved.until, out);
        }
    }

    fn forward(&mut self, settings: DrainSettings, to: NextHop, until: Instant, out: &mut Vec<Action>) {
        out.push(settings.action(DrainAction::Forward { target: settings.target.clone(), to, until }));
        self.entries.insert(settings.id, Entry { settings, until, role: Role::Forwarding(to) });
    }

    fn keep(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        successor: Successor,
        until: Instant,
        out: &mut Vec<Action>,
    ) {
        out.push(settings.action(DrainAction::Keep { target: settings.target.clone(), until }));
        let forwarding = self.entries.get(&settings.id).and_then(Entry::forwarding);
        let entry =
            Entry { settings, until, role: Role::Draining { successor, connections: None, forwarding } };
        if matches!(successor, Successor::SettledAt(_)) {
            out.push(entry.drop_misdirected());
        }

        self.entries.insert(entry.settings.id, entry);
        if matches!(self.counting, Counting::Idle) {
            self.counting = Counting::DueAt(now);
        }
    }

    /// Ends an instance's forwarding, or ends its drain and resets the remaining connections. `why` is for the log.
    fn end(&mut self, id: InstanceId, why: &str, out: &mut Vec<Action>) {
        let Some(Entry { settings, role, .. }) = self.entries.remove(&id) else { return };
        if matches!(role, Role::Draining { .. }) {
            info!(instance = %settings.name, "the drain has ended, because {why}");
            // Even after a count of 0, a client with an outdated neighbor cache may have connected.
            out.push(settings.action(DrainAction::Reset(settings.target.clone())));
            out.push(settings.action(DrainAction::RemoveFromLoopback(settings.target.clone())));
        }
        out.push(settings.action(DrainAction::RemoveRules));
    }
}

/// Adverts, timers and results.
impl Drains {
    pub(crate) fn awaits_successor(&self, id: InstanceId) -> bool {
        let role = self.entries.get(&id).map(|entry| entry.role);
        matches!(role, Some(Role::Draining { successor: Successor::AwaitedUntil(_), .. }))
    }

    /// Records the first advert of another master.
    pub(crate) fn record_successor(&mut self, now: Instant, id: InstanceId, out: &mut Vec<Action>) {
        if let Some(entry) = self.entries.get_mut(&id)
            && let Role::Draining { successor, .. } = &mut entry.role
        {
            *successor = Successor::SettledAt(now + SETTLE_TIME);
            out.push(entry.drop_misdirected());
        }
    }

    /// Limits the present and future drains to the time for which a shutdown waits.
    pub(crate) fn begin_stop(&mut self, now: Instant) {
        self.stop_deadline.get_or_insert(now + DrainScope::MAX_WAIT_AT_STOP);
    }

    pub(crate) fn handle(&mut self, now: Instant, event: DrainEvent, out: &mut Vec<Action>) {
        match event {
            DrainEvent::Supported(is_supported) => self.is_unsupported = !is_supported,
            DrainEvent::Counted(counts) => self.record_counts(now, &counts, out),
            DrainEvent::Failed { instance, until } => {
                if self.entries.get(&instance).is_some_and(|entry| entry.until == until) {
                    self.end(instance, "the VIPs cannot be kept on `lo`", out);
                }
            }
            DrainEvent::Abort => {
                self.stop_deadline = Some(now);
                self.due(now, out);
            }
        }
    }

    fn record_counts(&mut self, now: Instant, counts: &[ConnectionCount], out: &mut Vec<Action>) {
        let Counting::RunningSince(started) = self.counting else { return };
        self.counting =
            Counting::DueAt(now + (now.since(started) * PAUSE_PER_COUNT).clamp(MIN_PAUSE, MAX_PAUSE));

        for count in counts {
            let Some(entry) = self.entries.get_mut(&count.instance) else { continue };
            let Role::Draining { successor, connections, .. } = &mut entry.role else { continue };
            *connections = Some(count.connections);
            if count.connections == 0 && matches!(*successor, Successor::SettledAt(at) if at <= started) {
                self.end(count.instance, "no connection is left", out);
            }
        }
    }

    /// Returns when to call [`Self::due`]; `None` means never.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let count = if let Counting::DueAt(at) = self.counting { Some(at) } else { None };
        let end = self.entries.values().map(|entry| self.limit(entry).at).min();
        let end_of_forwarding = self.entries.values().filter_map(Entry::end_of_forwarding).min();
        Instant::earliest(&[count, end, end_of_forwarding])
    }

    pub(crate) fn due(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.end_expired(now, out);
        self.stop_forwarding(now, out);
        self.count_if_due(now, out);
    }

    fn end_expired(&mut self, now: Instant, out: &mut Vec<Action>) {
        let mut expired = Vec::new();
        for (id, entry) in &self.entries {
            let limit = self.limit(entry);
            if limit.at <= now {
                expired.push((*id, limit.why));
            }
        }
        for (id, why) in expired {
            self.end(id, why, out);
        }
    }

    fn stop_forwarding(&mut self, now: Instant, out: &mut Vec<Action>) {
        for entry in self.entries.values_mut() {
            if entry.end_of_forwarding().is_some_and(|at| at <= now)
                && let Role::Draining { forwarding, .. } = &mut entry.role
            {
                *forwarding = None;
                out.push(entry.settings.action(DrainAction::StopForwarding));
            }
        }
    }

    fn count_if_due(&mut self, now: Instant, out: &mut Vec<Action>) {
        if matches!(self.counting, Counting::DueAt(at) if at <= now) {
            let targets: Vec<_> = self.draining().map(|one| (one.id, one.target.clone())).collect();
            if targets.is_empty() {
                self.counting = Counting::Idle;
            } else {
                self.counting = Counting::RunningSince(now);
                out.push(Action::CountConnections(targets));
            }
        }
    }

    /// Returns when and why an entry ends at the latest.
    fn limit(&self, entry: &Entry) -> Limit {
        let mut limit = Limit { at: entry.until, why: "the time is up" };
        let Role::Draining { successor, .. } = entry.role else { return limit };

        if let Some(at) = self.stop_deadline.filter(|at| *at <= limit.at) {
            limit = Limit { at, why: "the daemon is stopping" };
        }
        limit.at = limit.at - RESET_MARGIN;
        match successor {
            Successor::AwaitedUntil(at) if at < limit.at => Limit { at, why: "no other node took over" },
            Successor::AwaitedUntil(_) | Successor::SettledAt(_) => limit,
        }
    }
}

struct Limit {
    at: Instant,
    why: &'static str,
}

/// Queries.
impl Drains {
    fn draining(&self) -> impl Iterator<Item = &DrainSettings> {
        let draining = self.entries.values().filter(|entry| matches!(entry.role, Role::Draining { .. }));
        draining.map(|entry| &entry.settings)
    }

    /// Returns the VIPs that are on `lo` for a drain.
    pub(crate) fn draining_vips(&self) -> impl Iterator<Item = IpAddr> {
        self.draining().flat_map(|settings| settings.target.vips()).copied()
    }

    pub(crate) fn has_entry(&self, id: InstanceId) -> bool {
        self.entries.contains_key(&id)
    }

    pub(crate) fn status(&self, id: InstanceId) -> Option<DrainStatus> {
        let entry = self.entries.get(&id)?;
        let until = entry.until;
        Some(match entry.role {
            Role::Draining { connections, .. } => {
                DrainStatus::Draining { until: until.min(self.stop_deadline.unwrap_or(until)), connections }
            }
            Role::Forwarding(NextHop::Address(address)) => {
                DrainStatus::Forwarding { until, predecessor: Some(address) }
            }
            Role::Forwarding(NextHop::Installed(_)) => DrainStatus::Forwarding { until, predecessor: None },
        })
    }
}
