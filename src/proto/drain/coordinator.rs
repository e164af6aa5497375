//! Passes each input to the record of its instance, and does what all drains of a node have in common.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use tracing::info;
use vrrpd_model::units::{IfIndex, Instant, MacAddr};

use super::action::{ConnectionCount, DrainAction, DrainEffect, DrainEvent, InstanceEffect};
use super::context::NodeContext;
use super::departure::Departure;
use super::drain::Drain;
use super::endpoint::Endpoint;
use super::forwarding::{Destination, Forwarding};
use super::health::Health;
use super::mac_table::HeardAdvert;
use super::notice::Notice;
use super::probes::ProbeTable;
use super::record::DrainRecord;
use super::settings::DrainSettings;
use super::signal::{Signal, SignalKind};
use super::status::{DrainProgress, DrainStatus};
use super::suspected_hiccup::SuspectedHiccup;
use super::timing::SHUTDOWN_WAIT;
use super::warning::DrainWarning;
use super::{new_master, old_master};
use crate::vrrp::{HiccupCause, InstanceId, Predecessor};

/// For how long after an expected takeover its chains stay, because the rest of a sync group may be due later.
const PREPARATION_MARGIN: Duration = Duration::from_secs(1);
/// The pause between two counts of the connections is this multiple of their duration, because each visits every
/// connection of the host.
const PAUSE_PER_COUNT: u32 = 10;
const MIN_PAUSE: Duration = Duration::from_millis(250);
const MAX_PAUSE: Duration = Duration::from_millis(1500);
/// The same for drains that have lasted for [`LONG_DRAIN`]. The counts then take 1% of a CPU.
const LONG_PAUSE_PER_COUNT: u32 = 100;
const MAX_LONG_PAUSE: Duration = Duration::from_secs(30);
const LONG_DRAIN: Duration = Duration::from_secs(60);

/// The state of `drain_connections` on one node.
#[derive(Debug, Default)]
pub(crate) struct DrainCoordinator {
    /// The records that may have a timer. They are searched after most events.
    records: BTreeMap<InstanceId, DrainRecord>,
    /// The others, which only remember what may bear on a later signal or advert.
    dormant: BTreeMap<InstanceId, DrainRecord>,
    node: NodeContext,
    counting: Counting,
}

/// One count covers the connections of all drains.
#[derive(Clone, Copy, Debug, Default)]
enum Counting {
    #[default]
    Idle,
    DueAt(Instant),
    RunningSince(Instant),
}

/// Changes of an instance's VRRP state.
impl DrainCoordinator {
    /// Returns an instance's record, and what it shares with the others.
    fn record(&mut self, id: InstanceId) -> (&mut DrainRecord, &mut NodeContext) {
        let wake = || self.dormant.remove(&id).unwrap_or_else(|| DrainRecord::new(id));
        (self.records.entry(id).or_insert_with(wake), &mut self.node)
    }

    /// Returns the action that prepares the host for a takeover from a predecessor `at` that time.
    pub(crate) fn prepare_takeover(&self, settings: &DrainSettings, at: Instant) -> Option<DrainEffect> {
        let action =
            DrainAction::Prepare { target: settings.target().clone(), until: at + PREPARATION_MARGIN };
        self.node.is_supported().then(|| settings.action(action))
    }

    /// Asks the silent master at `address` whether it drains, shortly before a backup takes over.
    pub(crate) fn inquire(
        &mut self,
        now: Instant,
        settings: &DrainSettings,
        address: IpAddr,
        out: &mut Vec<DrainEffect>,
    ) {
        let (record, node) = self.record(settings.id());
        record.new_master_mut().inquire(now, settings, address, node, out);
    }

    /// Handles an instance that has become MASTER. Returns the effects that must follow the addition of the VIPs.
    pub(crate) fn take_over(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        predecessor: Option<Predecessor>,
        out: &mut Vec<DrainEffect>,
    ) -> Vec<DrainEffect> {
        let (record, node) = self.record(settings.id());
        record.take_over(now, settings, predecessor, node, out)
    }

    /// Handles an instance that has left MASTER, and is about to remove its VIPs. `probed` has the instances whose client
    /// probes its `notify_drain` waits for. Returns the effects that must follow the removal.
    pub(crate) fn leave(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        departure: Departure,
        probed: Vec<InstanceId>,
        out: &mut Vec<DrainEffect>,
    ) -> Vec<DrainEffect> {
        let (record, node) = self.record(settings.id());
        let after_removal = record.leave(now, settings, departure, probed, node, out);
        if record.drain().is_some() {
            self.count_soon(now);
        }
        after_removal
    }

    /// Records that an instance has left MASTER because of a failure that began at `since`, and may be a hiccup.
    pub(crate) fn watch_failure(&mut self, now: Instant, id: InstanceId, since: Instant, cause: HiccupCause) {
        self.record(id).0.watch_failure(SuspectedHiccup::new(now, since, cause));
    }

    /// Ends an instance's drain and forwarding, because it no longer has the keyword.
    pub(crate) fn cancel(&mut self, now: Instant, id: InstanceId, out: &mut Vec<DrainEffect>) {
        self.dormant.remove(&id);
        if let Some(record) = self.records.get_mut(&id) {
            record.cancel(now, &mut self.node, out);
        }
    }

    /// Like [`Self::cancel`], for an instance that a reload has removed.
    pub(crate) fn remove(&mut self, now: Instant, id: InstanceId, out: &mut Vec<DrainEffect>) {
        self.cancel(now, id, out);
        self.records.remove(&id);
    }

    /// Continues the drain of a previous VRRP process, which the kernel keeps until the given time.
    pub(crate) fn resume_drain(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        until: Instant,
        progress: DrainProgress,
        probed: Vec<InstanceId>,
        out: &mut Vec<DrainEffect>,
    ) {
        info!(instance = %settings.name(), "continuing the drain of the previous VRRP process");
        let (record, node) = self.record(settings.id());
        let drain = Drain::resume(now, settings, node.new_request(), until, progress.kind, out);
        let notice = Notice::resume(now, &drain, probed, progress.notice, &node.probes);

        record.add_drain(now, drain, notice, node, out);
        record.advance_notice(now, node, out);
        self.count_soon(now);
    }

    /// Continues the forwarding of a previous VRRP process.
    pub(crate) fn resume_forwarding(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        mac: MacAddr,
        out: &mut Vec<DrainEffect>,
    ) {
        let id = settings.id();
        let input = new_master::Input::Resumed { settings, to: Destination::resumed(mac) };
        self.advance_new_master(now, id, input, out);
    }

    /// Limits the present and future drains to the time for which a shutdown waits.
    pub(crate) fn begin_stop(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        let until = *self.node.stop_deadline.get_or_insert(now + SHUTDOWN_WAIT);
        for record in self.records.values_mut() {
            record.begin_stop(now, until, &mut self.node, out);
        }
        self.advance_delayed_notices(now, out);

        // The next count of a long drain may be due only after the shutdown's wait.
        if let Counting::DueAt(at) = self.counting {
            self.counting = Counting::DueAt(at.min(now + MAX_PAUSE));
        }
    }

    /// Gives an instance's drain `time` from now on, unless it has a time limit. A command takes the node out of service.
    pub(crate) fn start_limit(
        &mut self,
        now: Instant,
        id: InstanceId,
        time: Duration,
        out: &mut Vec<DrainEffect>,
    ) {
        if let Some(record) = self.records.get_mut(&id)
            && record.start_limit(now, time, &mut self.node, out)
        {
            self.count_soon(now);
        }
    }

    /// Ends the drains of some instances at once, for `maintenance on --release`.
    pub(crate) fn release(&mut self, now: Instant, ids: &[InstanceId], out: &mut Vec<DrainEffect>) {
        for &id in ids {
            self.advance_old_master(now, id, old_master::Input::Released, out);
        }
    }

    /// Records that a reload has lowered the priority of a master, or of another member of its sync group.
    pub(crate) fn record_demotion(&mut self, id: InstanceId) {
        self.record(id).0.record_demotion();
    }

    fn advance_old_master(
        &mut self,
        now: Instant,
        id: InstanceId,
        input: old_master::Input,
        out: &mut Vec<DrainEffect>,
    ) {
        if let Some(record) = self.records.get_mut(&id) {
            record.advance_old_master(now, input, &mut self.node, out);
        }
    }

    fn advance_new_master(
        &mut self,
        now: Instant,
        id: InstanceId,
        input: new_master::Input,
        out: &mut Vec<DrainEffect>,
    ) {
        let (record, node) = self.record(id);
        record.new_master_mut().handle(now, input, node, out);
    }
}

/// Health, adverts and signals.
impl DrainCoordinator {
    /// Returns the instances whose health must be passed to [`Self::record_health`]. `is_impaired` is set if any
    /// instance of this node has a fault or a penalty.
    pub(crate) fn depending_on_health(&self, is_impaired: bool) -> Vec<InstanceId> {
        let mut ids = Vec::new();
        for (id, record) in &self.records {
            if record.awaits_recovery() || (is_impaired && record.depends_on_health()) {
                ids.push(*id);
            }
        }
        ids
    }

    pub(crate) fn record_health(
        &mut self,
        now: Instant,
        id: InstanceId,
        health: Health,
        out: &mut Vec<DrainEffect>,
    ) {
        let (record, node) = self.record(id);
        record.record_health(now, health, node, out);
    }

    /// Whether the adverts for an instance must be passed to [`Self::record_master`] and [`Self::record_resignation`].
    pub(crate) fn needs_adverts(&self, id: InstanceId) -> bool {
        self.drain(id).is_some_and(Drain::needs_adverts)
    }

    /// Records the advert of another master, whose next one is due within `master_down_interval`.
    pub(crate) fn record_master(
        &mut self,
        now: Instant,
        id: InstanceId,
        master_down_interval: Duration,
        out: &mut Vec<DrainEffect>,
    ) {
        self.advance_old_master(now, id, old_master::Input::Advert(master_down_interval), out);
    }

    pub(crate) fn record_resignation(&mut self, now: Instant, id: InstanceId, out: &mut Vec<DrainEffect>) {
        self.advance_old_master(now, id, old_master::Input::Resignation, out);
    }

    /// Whether the adverts from `address` need not be passed to [`Self::locate_master`].
    pub(crate) fn knows_master(&self, interface: IfIndex, address: IpAddr) -> bool {
        self.node.macs.is_known(interface, address)
    }

    /// Asks the sender of an advert for its MAC address, unless that is known.
    pub(crate) fn locate_master(
        &mut self,
        now: Instant,
        id: InstanceId,
        own: Endpoint,
        advert: HeardAdvert,
        out: &mut Vec<DrainEffect>,
    ) {
        if let Some(request) = self.node.macs.record_advert(now, own, advert) {
            out.push(DrainEffect::Perform(id, DrainAction::Signal(request)));
        }
    }

    /// Handles a signal for an instance, and answers it.
    pub(crate) fn receive(
        &mut self,
        now: Instant,
        id: InstanceId,
        own: Endpoint,
        is_master: bool,
        signal: Signal,
        out: &mut Vec<DrainEffect>,
    ) {
        if signal.kind == SignalKind::AddressRequest {
            out.push(DrainEffect::Perform(
                id,
                DrainAction::Signal(own.answer(signal, SignalKind::AddressReply)),
            ));
        } else if signal.kind == SignalKind::AddressReply {
            self.node.macs.record_reply(own.interface(), signal);
            self.locate_rivals(now, out);
        } else {
            let (record, node) = self.record(id);
            record.receive(now, own, is_master, signal, node, out);
        }
    }

    fn locate_rivals(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        for record in self.records.values_mut() {
            record.new_master_mut().handle(now, new_master::Input::MacLearned, &mut self.node, out);
        }
    }
}

/// Rivals: other nodes that have become MASTER although this one never left that state.
impl DrainCoordinator {
    /// Records a sign that the adverts of this master are lost, such as a query or a send error. Returns whether it is
    /// the first of a series, and must be followed by [`Self::suspect_rival`].
    pub(crate) fn record_lost_adverts(
        &mut self,
        now: Instant,
        id: InstanceId,
        master_down_interval: Duration,
    ) -> bool {
        self.record(id).0.new_master_mut().record_lost_adverts(now, master_down_interval)
    }

    /// Prepares a master for the return of clients that may have connected to another node. `unheard_since` is the time
    /// from which its adverts have been lost, if that is known.
    pub(crate) fn suspect_rival(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        unheard_since: Option<Instant>,
        out: &mut Vec<DrainEffect>,
    ) {
        let id = settings.id();
        self.advance_new_master(now, id, new_master::Input::RivalSuspected { settings, unheard_since }, out);
    }

    /// Records that the router at `address` advertises while this instance is MASTER.
    pub(crate) fn record_other_master(
        &mut self,
        now: Instant,
        id: InstanceId,
        address: IpAddr,
        out: &mut Vec<DrainEffect>,
    ) {
        self.advance_new_master(now, id, new_master::Input::Advert(address), out);
    }

    /// Records the advert of a rival that will yield to this master. Returns whether that rival is new, and must be
    /// passed to [`Self::succeed_rival`].
    pub(crate) fn record_defeated_rival(
        &mut self,
        now: Instant,
        id: InstanceId,
        master_down_interval: Duration,
    ) -> bool {
        self.record(id).0.new_master_mut().record_defeated_rival(now, master_down_interval)
    }

    /// Begins to forward to the rival at `address`, as soon as its MAC address is known.
    pub(crate) fn succeed_rival(
        &mut self,
        now: Instant,
        settings: DrainSettings,
        address: IpAddr,
        out: &mut Vec<DrainEffect>,
    ) {
        let id = settings.id();
        self.advance_new_master(now, id, new_master::Input::RivalDefeated { settings, address }, out);
    }
}

/// Results and timers.
impl DrainCoordinator {
    /// Handles any event but [`DrainEvent::Signal`] and [`DrainEvent::AdvertsUnsent`], which need their instances.
    pub(crate) fn handle(&mut self, now: Instant, event: DrainEvent, out: &mut Vec<DrainEffect>) {
        match event {
            DrainEvent::Supported(support) => self.node.support = support,
            DrainEvent::Counted(counts) => self.record_counts(now, counts, out),
            DrainEvent::Forwarding { instance, request, needs_confirmation } => {
                let input = new_master::Input::RulesInstalled { request, needs_confirmation };
                self.advance_new_master(now, instance, input, out);
                out.push(DrainEffect::Instance(instance, InstanceEffect::RulesSettled));
            }
            DrainEvent::NotForwarding { instance, request } => {
                self.advance_new_master(now, instance, new_master::Input::RulesFailed(request), out);
                out.push(DrainEffect::Instance(instance, InstanceEffect::RulesSettled));
            }
            DrainEvent::NotKept { instance, request } => {
                self.advance_old_master(now, instance, old_master::Input::NotKept(request), out);
            }
            DrainEvent::SuccessorLacksKeyword(vips) => self.give_up_drains_of(now, &vips, out),
            DrainEvent::ClientProbes(reports) => {
                self.node.probes = ProbeTable::new(reports);
                self.advance_delayed_notices(now, out);
            }
            DrainEvent::Abort => {
                self.node.stop_deadline = Some(now);
                for record in self.records.values_mut() {
                    record.advance_old_master(now, old_master::Input::Abort, &mut self.node, out);
                }
                self.due(now, out);
            }
            DrainEvent::AdvertSender(sender) => {
                self.node.macs.record_sender(sender);
                self.locate_rivals(now, out);
            }
            DrainEvent::Signal(..) | DrainEvent::AdvertsUnsent(_) => {}
        }
    }

    fn give_up_drains_of(&mut self, now: Instant, vips: &[IpAddr], out: &mut Vec<DrainEffect>) {
        for record in self.records.values_mut() {
            let drained = record.drain().map_or(&[][..], |drain| drain.settings().target().vips());
            if drained.iter().any(|vip| vips.contains(vip)) {
                record.advance_old_master(now, old_master::Input::SuccessorLacksKeyword, &mut self.node, out);
            }
        }
    }

    /// Runs the `notify_drain` scripts whose wait for a client probe has ended. The others have their timers.
    fn advance_delayed_notices(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        for record in self.records.values_mut().filter(|record| record.awaits_probe()) {
            record.advance_notice(now, &self.node, out);
        }
    }

    /// Returns when to call [`Self::due`]; `None` means never.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let next_count = if let Counting::DueAt(at) = self.counting { Some(at) } else { None };
        self.records.values().filter_map(DrainRecord::deadline).chain(next_count).min()
    }

    /// Runs the expired timers.
    pub(crate) fn due(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        // Drains end first, so that none of them is counted or runs its script afterwards.
        for record in self.records.values_mut() {
            record.advance_old_master(now, old_master::Input::Timer, &mut self.node, out);
        }
        for record in self.records.values_mut() {
            record.run_forwarding_timers(now, &mut self.node, out);
        }
        self.count_if_due(now, out);

        for record in self.records.values_mut() {
            record.advance_notice(now, &self.node, out);
        }
        self.set_dormant_records_aside();
    }

    fn set_dormant_records_aside(&mut self) {
        let dormant = self.records.iter().filter(|(_, record)| record.is_dormant());
        let ids: Vec<InstanceId> = dormant.map(|(id, _)| *id).collect();
        for id in ids {
            self.dormant.extend(self.records.remove_entry(&id));
        }
    }

    fn count_soon(&mut self, now: Instant) {
        if !matches!(self.counting, Counting::RunningSince(_)) {
            self.counting = Counting::DueAt(now);
        }
    }

    fn count_if_due(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        if !matches!(self.counting, Counting::DueAt(at) if at <= now) {
            return;
        }

        let targets: Vec<_> = self.drains().map(Drain::count_target).collect();
        if targets.is_empty() {
            self.counting = Counting::Idle;
        } else {
            self.counting = Counting::RunningSince(now);
            out.push(DrainEffect::Count(targets));
        }
    }

    fn record_counts(&mut self, now: Instant, counts: Vec<ConnectionCount>, out: &mut Vec<DrainEffect>) {
        let Counting::RunningSince(started) = self.counting else { return };
        let pause = if self.drains().all(|drain| drain.awaited_since() + LONG_DRAIN <= now) {
            (now.since(started) * LONG_PAUSE_PER_COUNT).clamp(MAX_PAUSE, MAX_LONG_PAUSE)
        } else {
            (now.since(started) * PAUSE_PER_COUNT).clamp(MIN_PAUSE, MAX_PAUSE)
        };
        self.counting = Counting::DueAt(now + pause);

        for count in counts {
            self.advance_old_master(now, count.instance, old_master::Input::Counted { started, count }, out);
        }
    }
}

/// Accessors.
impl DrainCoordinator {
    fn drains(&self) -> impl Iterator<Item = &Drain> {
        self.records.values().filter_map(DrainRecord::drain)
    }

    fn drain(&self, id: InstanceId) -> Option<&Drain> {
        self.records.get(&id)?.drain()
    }

    pub(crate) fn draining_vips(&self) -> impl Iterator<Item = IpAddr> {
        self.drains().flat_map(|drain| drain.settings().target().vips()).copied()
    }

    /// Whether a shutdown must still wait.
    pub(crate) fn delays_stop(&self) -> bool {
        self.records.values().any(DrainRecord::delays_stop)
    }

    /// Whether a `notify_drain` script depends on [`DrainEvent::ClientProbes`].
    pub(crate) fn needs_probes(&self) -> bool {
        self.records.values().any(DrainRecord::needs_probes)
    }

    /// Whether the instance drains, or has rules.
    pub(crate) fn involves(&self, id: InstanceId) -> bool {
        self.records
            .get(&id)
            .is_some_and(|record| record.drain().is_some() || record.new_master().is_active())
    }

    /// Returns when another node has last answered a query or an inquiry of the instance.
    pub(crate) fn answered_at(&self, id: InstanceId) -> Option<Instant> {
        self.records.get(&id).or_else(|| self.dormant.get(&id))?.new_master().answered_at()
    }

    /// Whether the instance has requested rules that are not installed yet.
    pub(crate) fn awaits_rules(&self, id: InstanceId) -> bool {
        self.records.get(&id).is_some_and(|record| record.new_master().awaits_rules())
    }

    /// Whether the instance forwards to a master that has fallen silent, and whose kernel may still have the VIPs.
    pub(crate) fn awaits_silent_master(&self, id: InstanceId) -> bool {
        let forwarding = self.records.get(&id).and_then(|record| record.new_master().forwarding());
        forwarding.is_some_and(Forwarding::awaits_silent_master)
    }

    /// Returns what the next VRRP process needs to continue the instance's drain.
    pub(crate) fn progress(&self, id: InstanceId) -> Option<DrainProgress> {
        self.records.get(&id)?.progress()
    }

    pub(crate) fn status(&self, id: InstanceId) -> Option<DrainStatus> {
        self.records.get(&id)?.status()
    }

    pub(crate) fn warning(&self, id: InstanceId) -> Option<DrainWarning> {
        self.records.get(&id)?.warning()
    }
}
