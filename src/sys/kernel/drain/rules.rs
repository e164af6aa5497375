//! Keeps the netdev table in step with the instances that forward. It runs on the firewall thread.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashSet;
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::timeout;
use tracing::{debug, warn};
use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::{Family, Instant};
use vrrpd_proto::drain::{DrainEvent, DrainTarget, ForwardRules, ForwardStart, KernelSupport, RequestId};
use vrrpd_proto::engine::InstanceId;

use super::listing::{Listing, Part, is_host_busy};
use super::lro::Lro;
use super::ruleset::MAX_CONNECTIONS;
use super::stale_syns::StaleSyns;
use super::table::{DrainTable, Forwarding, Policies, Prepared};
use super::unanswered::UnansweredSegments;
use crate::kernel::{SelectedRoute, is_forwarding_off, now, route_to};

/// How long a takeover waits for this node's earlier connections to be recorded, which suffices for some hundreds.
/// Afterwards the rules drop the segments of unknown connections until the rest is recorded.
const LISTING_TIMEOUT: Duration = Duration::from_millis(10);

/// The interval at which the table is checked for an overflow, and for its removal by another process.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// After this many new connections, the ended ones are removed from the table. A master that has more open ones waits
/// for that number instead, so that listing them takes a constant time per new connection.
const CONNECTIONS_PER_CLEANUP: u64 = 25_000;

/// A change of one instance's rules. The variants are those of [`vrrpd_proto::drain::DrainAction`].
#[derive(Debug, PartialEq)]
pub enum RuleChange {
    Prepare { target: Arc<DrainTarget>, until: Instant },
    Forward(ForwardRules),
    RenewForwarding(Instant),
    WatchSegments(bool),
    ResetForwarded,
    Withhold { request: RequestId, target: Arc<DrainTarget>, until: Instant },
    ConfirmForwarding,
    StopForwarding,
}

/// A result from the firewall thread.
#[derive(Debug)]
pub enum DrainReport {
    /// Whether the kernel accepts the rules.
    Support(io::Result<KernelSupport>),
    /// The result of a [`RuleChange::Forward`].
    Event(DrainEvent),
}

/// A part of the connections that this node had before it began to forward.
pub(in crate::kernel) struct Listed {
    part: io::Result<Part>,
    /// The number of VIPs whose segments were withheld before this part.
    withheld_before: usize,
}

pub(in crate::kernel) struct DrainRules {
    settings: FirewallTable,
    /// The socket stays open, because closing it waits for the kernel's pending work.
    table: Option<DrainTable>,
    policies: Policies,
    batch: BatchLookups,
    is_outdated: bool,
    is_supported: bool,
    has_vips_on_several_links: bool,
    /// The instances whose forwarding is new in the current batch of changes.
    beginning: BTreeSet<InstanceId>,
    /// The VIPs whose recorded connections may include some that the predecessor has accepted since.
    outdated_vips: FxHashSet<IpAddr>,
    listing: Listing,
    /// Whether the ended connections are removed once the listing is complete.
    is_cleaning_up: bool,
    stale_syns: StaleSyns,
    unanswered: UnansweredSegments,
    next_check: Instant,
    lro: Lro,
    reports: UnboundedSender<DrainReport>,
}

impl DrainRules {
    /// Creates the state without accessing the kernel.
    pub(in crate::kernel) fn new(settings: FirewallTable, reports: UnboundedSender<DrainReport>) -> Self {
        Self {
            settings,
            table: None,
            policies: Policies::default(),
            batch: BatchLookups::default(),
            is_outdated: false,
            is_supported: true,
            has_vips_on_several_links: false,
            beginning: BTreeSet::new(),
            outdated_vips: FxHashSet::default(),
            listing: Listing::default(),
            is_cleaning_up: false,
            stale_syns: StaleSyns::default(),
            unanswered: UnansweredSegments::default(),
            next_check: Instant::ZERO,
            lro: Lro::default(),
            reports,
        }
    }

    /// Follows a change of the firewall table's name, unless the table is in use.
    pub(in crate::kernel) fn reconfigure(&mut self, settings: &FirewallTable) {
        self.settings = settings.clone();
        if self.policies.is_empty() && !self.is_outdated {
            self.table = None;
        }
    }

    pub(in crate::kernel) fn configure(&mut self, has_vips_on_several_links: bool) {
        self.has_vips_on_several_links = has_vips_on_several_links;
        let result = open(&mut self.table, &self.settings).and_then(DrainTable::check_support);
        self.is_supported = result.is_ok();
        self.report(DrainReport::Support(result));
    }

    /// Records a change, which [`Self::apply`] sends to the kernel.
    pub(in crate::kernel) fn change(&mut self, instance: InstanceId, change: RuleChange) {
        self.is_outdated |= !matches!(change, RuleChange::WatchSegments(_));
        let current = self.policies.forwarding.get_mut(&instance);
        match (change, current) {
            (RuleChange::Prepare { target, until }, _) => {
                self.policies.prepared.insert(instance, Prepared { target, until });
            }
            (RuleChange::Forward(ForwardRules { request, target, to, until, start }), _) => {
                let needs_confirmation = start != ForwardStart::Resumed && self.is_gateway(&target);
                let has_connections = matches!(start, ForwardStart::TakeoverInDrain | ForwardStart::Return);
                let forwarding =
                    Forwarding { request, target, to: Some(to), until, has_connections, needs_confirmation };
                self.begin(instance, forwarding, start);
            }
            (RuleChange::Withhold { request, target, until }, _) => {
                let forwarding = Forwarding {
                    request,
                    target,
                    to: None,
                    until,
                    has_connections: true,
                    needs_confirmation: false,
                };
                self.begin(instance, forwarding, ForwardStart::Return);
            }

            (RuleChange::RenewForwarding(until), Some(forwarding)) => forwarding.until = until,
            (RuleChange::ConfirmForwarding, Some(forwarding)) => forwarding.needs_confirmation = false,
            (RuleChange::WatchSegments(true), Some(forwarding)) => {
                self.unanswered.watch(forwarding.target.vips())
            }
            (RuleChange::WatchSegments(false), Some(forwarding)) => {
                self.unanswered.stop_watching(forwarding.target.vips())
            }
            (RuleChange::ResetForwarded, Some(forwarding)) => {
                self.unanswered.give_up(forwarding.target.vips());
                self.end(instance);
            }
            (RuleChange::StopForwarding, Some(_)) => drop(self.end(instance)),
            // The rules have failed, which has been reported.
            (_, None) => {}
        }
    }

    fn begin(&mut self, instance: InstanceId, forwarding: Forwarding, start: ForwardStart) {
        self.policies.prepared.remove(&instance);
        let earlier = self.end(instance);
        if !self.is_supported {
            return self.report_failure(instance, &forwarding);
        }

        // A withholding has only just begun, with a listing of its own.
        if earlier.is_some_and(|earlier| earlier.to.is_some()) {
            self.outdated_vips.extend(forwarding.target.vips());
        }
        if start == ForwardStart::Return {
            self.stale_syns.begin(now(), forwarding.target.vips());
        }
        self.policies.forwarding.insert(instance, forwarding);
        self.beginning.insert(instance);
    }

    fn end(&mut self, instance: InstanceId) -> Option<Forwarding> {
        let forwarding = self.policies.forwarding.remove(&instance)?;
        self.stale_syns.end(forwarding.target.vips());
        self.unanswered.stop_watching(forwarding.target.vips());
        Some(forwarding)
    }

    /// Drops all policies, and returns the instances that were forwarding.
    fn end_all(&mut self) -> Vec<(InstanceId, Forwarding)> {
        self.policies.prepared.clear();
        let instances: Vec<InstanceId> = self.policies.forwarding.keys().copied().collect();
        instances.into_iter().filter_map(|instance| Some((instance, self.end(instance)?))).collect()
    }

    /// Returns the VIPs from which bare resets must be dropped, if they have changed since the last call.
    pub(in crate::kernel) fn take_returned_vips(&mut self) -> Option<Vec<IpAddr>> {
        self.stale_syns.take_changed()
    }

    /// Begins or ends the watch of forwarded segments, and sends the resets that are due. It follows [`Self::apply`], and a
    /// takeover must not wait for it.
    pub(in crate::kernel) fn follow_unanswered(&mut self) {
        self.unanswered.apply();
    }

    /// On a gateway, a single forwarded segment can break a connection that this node would have continued: the
    /// predecessor translates it and passes it to a server, whose reply arrives here.
    fn is_gateway(&mut self, target: &DrainTarget) -> bool {
        self.has_vips_on_several_links
            && target.vips().iter().any(|vip| self.batch.is_routed(Family::of(*vip)))
    }

    /// Makes the next [`Self::apply`] remove what an earlier process has left, unless an instance continues it.
    pub(in crate::kernel) fn sweep(&mut self) {
        self.is_outdated |= self.table.is_some();
        self.lro.inherit(&self.settings);
    }

    /// Turns LRO off on the interfaces that forward, and reports the instances for which that is not possible. A takeover
    /// must not wait for this. Returns whether there is a report.
    pub(in crate::kernel) fn disable_lro(&mut self) -> bool {
        let mut has_reported = false;
        for (&instance, forwarding) in &self.policies.forwarding {
            let target = &forwarding.target;
            if forwarding.to.is_some()
                && !self.lro.disable(target.interface(), target.interface_name(), &self.settings)
            {
                self.report_failure(instance, forwarding);
                has_reported = true;
            }
        }
        has_reported
    }

    /// Undoes [`Self::disable_lro`] once no instance forwards.
    pub(in crate::kernel) fn restore_lro(&mut self) {
        if self.policies.forwarding.is_empty() {
            self.lro.restore();
        }
    }

    /// Makes the next [`Self::apply`] delete the table.
    pub(in crate::kernel) fn clear(&mut self) {
        self.is_outdated |= !self.policies.is_empty();
        self.end_all();
    }

    /// Brings the table up to date. After a failure the table is deleted, so that no wrong segment is forwarded.
    pub(in crate::kernel) async fn apply(&mut self) {
        self.batch = BatchLookups::default();
        if !std::mem::take(&mut self.is_outdated) {
            return;
        }
        self.next_check = now() + CHECK_INTERVAL;

        if !self.policies.is_empty()
            && let Err(error) = self.install().await
        {
            self.give_up(&error);
        }
        if self.policies.forwarding.is_empty() {
            self.listing = Listing::default();
            self.is_cleaning_up = false;
        }
        for instance in std::mem::take(&mut self.beginning) {
            if let Some(&Forwarding { request, needs_confirmation, .. }) =
                self.policies.forwarding.get(&instance)
            {
                let event = DrainEvent::Forwarding { instance, request, needs_confirmation };
                self.report(DrainReport::Event(event));
            }
        }
        if self.policies.is_empty()
            && let Some(Err(error)) = self.table.as_mut().map(DrainTable::remove)
        {
            warn!("cannot remove the nftables table of `drain_connections`: {error}");
        }
    }

    /// Drops all policies after a failure. [`Self::apply`] then deletes the table.
    fn give_up(&mut self, error: &io::Error) {
        warn!(
            "cannot install the nftables rules of `drain_connections`, so no connection is forwarded: {error}"
        );
        for (instance, forwarding) in self.end_all() {
            self.report_failure(instance, &forwarding);
        }
    }

    /// Existing connections are listed after the recording of new ones has begun, and before any segment is forwarded.
    async fn install(&mut self) -> io::Result<()> {
        let deadline = now() + LISTING_TIMEOUT;
        let table = open(&mut self.table, &self.settings)?;
        let unlisted_vips = table.prepare(&self.policies, &std::mem::take(&mut self.outdated_vips))?;
        // Any cleanup that is in progress has not listed those VIPs' latest connections.
        self.is_cleaning_up &= unlisted_vips.is_empty();

        let used = self.policies.forwarding.values().filter(|forwarding| forwarding.has_connections);
        let used: FxHashSet<&IpAddr> = used.flat_map(|forwarding| forwarding.target.vips()).collect();
        let mut has_used_vip = false;
        for vip in unlisted_vips {
            if used.contains(&vip) || route_to(vip, None) == Some(SelectedRoute::Local) {
                self.listing.push_used(vip);
                has_used_vip = true;
            } else {
                self.listing.push_unused(vip);
            }
        }

        let waits = has_used_vip && !is_host_busy();
        while waits && !self.listing.withheld().is_empty() && now() < deadline {
            if let Ok(part) = timeout(deadline.since(now()), self.listing.next()).await {
                table.update_connections(&part?)?;
            }
        }
        table.set_policies(&self.policies, self.listing.withheld())
    }

    /// Waits for more of this node's earlier connections, for [`Self::record`]. Cancel-safe.
    pub(in crate::kernel) async fn next_listed(&mut self) -> Listed {
        let withheld_before = self.listing.withheld().len();
        // On a gateway, every millisecond until the VIPs have moved and the drain is confirmed can cost a connection.
        let is_confirmed = self.policies.forwarding.values().all(|forwarding| !forwarding.needs_confirmation);
        if withheld_before == 0 && !is_confirmed {
            return std::future::pending().await;
        }
        Listed { part: self.listing.next().await, withheld_before }
    }

    /// Adds listed connections to the table, and begins to forward for the VIPs whose list is then complete.
    pub(in crate::kernel) async fn record(&mut self, Listed { part, withheld_before }: Listed) {
        let Some(table) = &mut self.table else { return };
        let result = part.and_then(|part| table.update_connections(&part));
        self.is_cleaning_up &= result.is_ok();
        let needs_update = match result {
            Ok(()) => self.listing.withheld().len() != withheld_before,
            Err(error) if withheld_before == 0 => {
                debug!(%error, "cannot record this node's open TCP connections");
                false
            }
            // Another process has deleted the table. Its restoration lists all connections again.
            Err(_) if !table.exists() => true,
            Err(error) => {
                self.give_up(&error);
                true
            }
        };

        if needs_update {
            self.is_outdated = true;
            self.apply().await;
        }
        if self.listing.is_complete() {
            self.stale_syns.record_listed();
            self.finish_cleanup();
        }
    }

    /// Lists the open connections if the table has grown, so that [`Self::finish_cleanup`] can remove the others.
    fn begin_cleanup_if_due(&mut self) {
        let Some(table) = &self.table else { return };
        let limit = CONNECTIONS_PER_CLEANUP.max(self.listing.last_count() as u64);
        if self.is_cleaning_up || table.new_connections().unwrap_or_default() < limit {
            return;
        }

        self.is_cleaning_up = true;
        for vip in self.policies.vips() {
            self.listing.push_unused(vip);
        }
    }

    fn finish_cleanup(&mut self) {
        if std::mem::take(&mut self.is_cleaning_up)
            && let Some(table) = &mut self.table
            && let Err(error) = table.replace_older_set(&self.policies)
        {
            warn!(
                "cannot remove ended TCP connections from the nftables table of `drain_connections`: {error}"
            );
        }
    }

    /// Returns when to call [`Self::run_timers`]; `None` means never.
    pub(in crate::kernel) fn deadline(&self) -> Option<Instant> {
        let check = (!self.policies.is_empty()).then_some(self.next_check);
        Instant::earliest(&[check, self.stale_syns.deadline(), self.unanswered.deadline()])
    }

    pub(in crate::kernel) async fn run_timers(&mut self) {
        self.unanswered.apply();
        for vip in self.stale_syns.take_due(now()) {
            self.listing.push_returned(vip);
        }
        if !self.policies.is_empty() && self.next_check <= now() {
            self.check().await;
        }
    }

    /// Restores a table that another process has deleted, and reports the instances whose forwarding has stopped.
    async fn check(&mut self) {
        self.next_check = now() + CHECK_INTERVAL;
        self.policies.prepared.retain(|_, prepared| prepared.until > now());
        if self.policies.is_empty() {
            // The expected takeover has not happened.
            self.is_outdated = true;
            return self.apply().await;
        }

        let Some(table) = &mut self.table else { return };
        if !table.exists() {
            warn!("another process removed the nftables table of `drain_connections`; restoring it");
            self.is_outdated = true;
            return self.apply().await;
        }

        let overflowed = table.overflowed_vips().unwrap_or_default();
        for (&instance, forwarding) in &self.policies.forwarding {
            if let Some(vip) = forwarding.target.vips().iter().find(|vip| overflowed.contains(vip)) {
                warn!(
                    "stopped forwarding the TCP connections of {vip}, because this node has over {MAX_CONNECTIONS} recent ones"
                );
                self.report_failure(instance, forwarding);
            }
        }
        self.begin_cleanup_if_due();
    }

    fn report_failure(&self, instance: InstanceId, forwarding: &Forwarding) {
        self.report(DrainReport::Event(DrainEvent::NotForwarding { instance, request: forwarding.request }));
    }

    fn report(&self, report: DrainReport) {
        // The receiver is gone only while the process exits.
        drop(self.reports.send(report));
    }
}

/// What has been looked up for the current batch of changes, which may concern thousands of instances.
#[derive(Default)]
struct BatchLookups {
    is_routed: HashMap<Family, bool>,
}

impl BatchLookups {
    /// Whether IP forwarding is on.
    fn is_routed(&mut self, family: Family) -> bool {
        *self.is_routed.entry(family).or_insert_with(|| !is_forwarding_off(family))
    }
}

fn open<'t>(table: &'t mut Option<DrainTable>, settings: &FirewallTable) -> io::Result<&'t mut DrainTable> {
    Ok(match table {
        Some(table) => table,
        none => none.insert(DrainTable::open(settings)?),
    })
}
