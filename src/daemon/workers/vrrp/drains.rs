//! Performs the actions of `drain_connections`, and collects the results for the engine.

use std::collections::VecDeque;
use std::future::pending;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tracing::{error, warn};
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_model::config::{DrainScope, Model, VrrpInstance};
use vrrpd_model::units::{IfIndex, IfName, Instant};
use vrrpd_proto::drain::{
    ConnectionCount, CountTarget, DrainEvent, DrainTarget, KernelSupport, OutgoingSignal, RequestId,
    SavedDrain,
};
use vrrpd_proto::engine::{Engine, InstanceId};
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::kernel::drain::{
    self, DrainReport, KeptVips, RouteCache, RuleChange, SignalSockets, StallWatch,
};
use vrrpd_sys::kernel::{self, Firewall, FirewallTicket, SelectedRoute};
use vrrpd_sys::os;

use super::drain_obstacles::ObstacleWatch;

/// How long an old master keeps its VIPs until it drops refusals. The new master may have added them already.
const REFUSALS_TIMEOUT: Duration = Duration::from_millis(25);

/// A part of a drain action that is short enough to run between two adverts.
#[derive(Debug, PartialEq)]
pub(super) enum DrainStep {
    ChangeRules(RuleChange),
    Keep {
        request: RequestId,
        target: Arc<DrainTarget>,
        vips: Vec<IpAddr>,
        until: Instant,
    },
    Release(Vec<IpAddr>),
    /// Drop the refusals of connections to these VIPs, and no longer those to any others.
    DropRefusals {
        vips: Vec<IpAddr>,
        drops_syns: bool,
    },
    Signal(OutgoingSignal),
}

#[derive(Default)]
pub(super) struct DrainExecutor {
    kept: KeptVips,
    stalls: StallWatch,
    /// The sockets stay open once they are needed, because closing one blocks for milliseconds.
    signals: Option<SignalSockets>,
    /// The count of connections that waits for the queued address and route changes.
    requested_count: Option<Vec<CountTarget>>,
    /// The count of connections that is running on another thread.
    count: Option<Task<io::Result<Vec<ConnectionCount>>>>,
    has_count_failed: bool,
    routes: RouteCache,
    /// The request of which the kernel has last rejected a step. Its other steps are skipped.
    rejected: Option<RequestId>,
    events: VecDeque<DrainEvent>,
    /// Since when and why the kernel rejects the rules.
    unsupported: Option<(Instant, String)>,
    obstacles: ObstacleWatch,
}

impl DrainExecutor {
    pub(super) fn configure(&mut self, model: &Model, firewall: &mut Firewall) {
        self.obstacles.configure(kernel::now(), model);
        if !model.global.has_drain_connections {
            self.unsupported = None;
            return;
        }
        firewall.configure_drains(has_vips_on_several_links(model));
        if self.signals.is_none() {
            match SignalSockets::open() {
                Ok(socket) => self.signals = Some(socket),
                Err(error) => error!("cannot open the socket for drain signals, so no drain lasts: {error}"),
            }
        }
    }

    /// Executes one step. Returns the firewall change for which the instance's VIPs must wait, and for how long.
    pub(super) fn execute(
        &mut self,
        instance: InstanceId,
        step: DrainStep,
        firewall: &mut Firewall,
    ) -> Option<(FirewallTicket, Duration)> {
        match step {
            DrainStep::ChangeRules(change) => {
                let sorts_segments = matches!(change, RuleChange::Forward(_) | RuleChange::Withhold { .. });
                let is_awaited = sorts_segments && self.unsupported.is_none();
                let ticket = firewall.change_drain_rules(instance, change);
                return is_awaited.then_some((ticket, DrainScope::MAX_WAIT_FOR_RULES));
            }
            DrainStep::Keep { request, .. } if self.rejected == Some(request) => {}
            DrainStep::Keep { request, target, vips, until } => {
                if let Err(error) = self.kept.keep(&target, &vips, until) {
                    error!(
                        "cannot add the routes of `drain_connections` on {}: {error}",
                        target.interface_name()
                    );
                    self.rejected = Some(request);
                    self.events.push_back(DrainEvent::NotKept { instance, request });
                }
            }
            DrainStep::Release(vips) => {
                // This may have been the last drain. For any other, the release outdates the routes.
                self.routes = RouteCache::default();
                if let Err(error) = self.kept.release(&vips) {
                    error!("cannot remove the routes of a drain; check `ip rule` and `ip address`: {error}");
                }
                if self.kept.is_empty() {
                    // Closing the packet socket would delay adverts.
                    let stalls = std::mem::take(&mut self.stalls);
                    drop(blocking::try_spawn(move || drop(stalls)));
                }
            }
            DrainStep::Signal(signal) => self.send(&signal),
            DrainStep::DropRefusals { vips, drops_syns } => {
                let is_awaited = !vips.is_empty();
                let ticket = firewall.set_drain_refusals(instance, vips, drops_syns);
                return is_awaited.then_some((ticket, REFUSALS_TIMEOUT));
            }
        }
        None
    }

    pub(super) fn send(&self, signal: &OutgoingSignal) {
        if let Some(socket) = &self.signals {
            socket.send(signal);
        }
    }

    /// Returns the VIPs of `target` that can still be the source of a reset. Another program may have deleted one.
    pub(super) fn usable_vips(&self, target: &DrainTarget) -> Vec<IpAddr> {
        let is_usable = |vip: &IpAddr| {
            self.kept.contains(*vip) || kernel::route_to(*vip, None) == Some(SelectedRoute::Local)
        };
        target.vips().iter().copied().filter(is_usable).collect()
    }

    /// Removes what a previous VRRP process has left of the drains that this one does not continue. The steps of those
    /// that it continues must have been executed.
    pub(super) fn sweep(&self) {
        if let Err(error) = self.kept.sweep() {
            error!("cannot remove an earlier drain; check `ip rule` and `ip address`: {error}");
        }
    }

    pub(super) fn request_count(&mut self, targets: Vec<CountTarget>) {
        self.requested_count = Some(targets);
    }

    /// Starts the requested count of connections, which can take long on a busy host. Call it when no change is queued,
    /// because the count also checks the routes that are left without the VIPs.
    pub(super) fn start_count(&mut self, engine: &Engine) {
        let Some(targets) = self.requested_count.take() else { return };
        let backup_links = backup_links(engine);
        let masters = masters_by_vip(engine);
        let routes = self.routes.clone();
        let may_change_routing = may_change_routing(engine.model());
        // A count can still be requested when the last drain has ended. Its packet socket must not stay open.
        let stalls = if self.kept.is_empty() { StallWatch::default() } else { self.stalls.clone() };
        let count = move || {
            let mut counts = drain::count_connections(&targets, &backup_links, &masters, &routes)?;
            stalls.examine(&targets, may_change_routing, &routes, &mut counts);
            Ok(counts)
        };
        match blocking::try_spawn(count) {
            Ok(task) => self.count = Some(task),
            Err(error) => self.record_count(Err(error)),
        }
    }

    fn record_count(&mut self, result: io::Result<Vec<ConnectionCount>>) {
        let had_failed = std::mem::replace(&mut self.has_count_failed, result.is_err());
        if let Err(error) = &result
            && !had_failed
        {
            warn!("cannot count the TCP connections, so a drain lasts until its time is up: {error}");
        }
        self.events.push_back(DrainEvent::Counted(result.unwrap_or_default()));
    }

    /// Takes the results that the firewall thread has reported.
    pub(super) fn read_reports(&mut self, firewall: &mut Firewall) {
        while let Some(report) = firewall.take_drain_report() {
            let event = match report {
                DrainReport::Event(event) => event,
                DrainReport::Support(Ok(support)) => {
                    self.unsupported = None;
                    DrainEvent::Supported(support)
                }
                DrainReport::Support(Err(error)) => {
                    self.record_rejection(&error);
                    DrainEvent::Supported(KernelSupport::None)
                }
            };
            self.events.push_back(event);
        }
    }

    fn record_rejection(&mut self, error: &io::Error) {
        if self.unsupported.is_some() {
            return;
        }
        let rules = if error.kind() == io::ErrorKind::PermissionDenied && os::is_in_user_namespace() {
            "nftables rules that rewrite a packet in a user namespace, such as an unprivileged container"
        } else {
            "its nftables rules of the netdev family"
        };
        let cause = format!("`drain_connections` has no effect, because the kernel rejects {rules}: {error}");
        warn!("{cause}; failover is not affected");
        self.unsupported = Some((kernel::now(), cause));
    }

    /// Waits for the next event for the engine. Cancel-safe.
    pub(super) async fn next(&mut self) -> DrainEvent {
        loop {
            if let Some(event) = self.events.pop_front() {
                return event;
            }
            tokio::select! {
                biased;
                result = finish(&mut self.count) => self.record_count(result),
                () = self.obstacles.finish() => {}
                signal = receive(&mut self.signals) => return signal,
            }
        }
    }

    pub(super) fn examine_interfaces_if_due(&mut self, now: Instant, engine: &Engine) {
        self.obstacles.start_if_due(now, engine);
    }

    pub(super) fn problems(&self, model: &Model) -> Vec<Problem> {
        let mut problems = self.obstacles.problems(model);
        problems.extend(self.rejection(model));
        problems
    }

    fn rejection(&self, model: &Model) -> Option<Problem> {
        let (since, cause) = self.unsupported.as_ref()?;
        let instances = model.instances.iter().filter(|instance| instance.drain_connections.is_some());
        let problem =
            Problem::new(Code::DrainUnavailable, ObjectKind::Process, "vrrp", *since, cause.clone());
        Some(problem.affecting(instances.map(|instance| &instance.name)))
    }
}

pub(super) async fn finish<T>(task: &mut Option<Task<io::Result<T>>>) -> io::Result<T> {
    let Some(running) = task else { return pending().await };
    let result = running.await;
    *task = None;
    result
}

async fn receive(sockets: &mut Option<SignalSockets>) -> DrainEvent {
    let Some(sockets) = sockets else { return pending().await };
    sockets.next().await
}

/// Returns the interfaces on which an instance has its VIPs, or the parents of those VMACs.
fn links_of(instance: &VrrpInstance) -> impl Iterator<Item = &IfName> {
    instance.all_addresses().filter_map(|vip| vip.dev.as_ref().or(instance.interface.as_ref()))
}

pub(super) fn has_vips_on_several_links(model: &Model) -> bool {
    let mut links = model.instances.iter().flat_map(|instance| links_of(instance));
    let first = links.next();
    links.any(|link| Some(link) != first)
}

/// Whether the routes may depend on the state of an instance: through its virtual routes or rules, or a notify script.
fn may_change_routing(model: &Model) -> bool {
    let of_instance = |instance: &Arc<VrrpInstance>| {
        !instance.routes.is_empty() || !instance.rules.is_empty() || instance.notify.has_any_except_drain()
    };
    model.instances.iter().any(of_instance)
        || model.sync_groups.iter().any(|group| group.notify.has_any_except_drain())
}

/// Returns the links of the instances that are not MASTER, or are about to leave that state.
fn backup_links(engine: &Engine) -> Vec<IfIndex> {
    let mut links = Vec::new();
    for instance in engine.instances() {
        if instance.is_master() && !instance.election().is_handing_over() {
            continue;
        }
        for name in links_of(instance.settings()) {
            links.extend(engine.view().interfaces().by_name(name).map(|link| link.index));
        }
    }
    links.sort_unstable();
    links.dedup();
    links
}

/// Returns the address from which another node advertises each VIP.
fn masters_by_vip(engine: &Engine) -> FxHashMap<IpAddr, IpAddr> {
    let mut masters = FxHashMap::default();
    for instance in engine.instances() {
        if let Some(master) = instance.election().backup().active_master() {
            masters.extend(
                instance.settings().all_addresses().map(|vip| (vip.prefix.address(), master.address)),
            );
        }
    }
    masters
}

/// Returns the drains that a previous VRRP process has left in the kernel.
pub(super) fn find_saved(model: &Model) -> Vec<SavedDrain> {
    let mut saved = Vec::new();
    if model.global.has_drain_connections {
        for found in [KeptVips::saved(), drain::forwarded_vips(&model.global.firewall)] {
            match found {
                Ok(found) => saved.extend(found),
                Err(error) => warn!("cannot continue the drains of the previous VRRP process: {error}"),
            }
        }
    }
    saved
}
