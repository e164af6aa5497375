//! Performs the actions of `drain_connections`, and collects the results for the engine.

use std::collections::VecDeque;
use std::future::pending;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use rustc_hash::FxHashSet;
use tracing::{error, warn};
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::drain::{ConnectionCount, DrainEvent, DrainTarget, SavedDrain};
use vrrpd_proto::engine::{Engine, InstanceId};
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::kernel::drain::{self, DrainReport, RuleChange, loopback};
use vrrpd_sys::kernel::{self, Firewall, FirewallTicket, OwnInterfaces};

/// A part of a drain action that is short enough to run between two adverts.
#[derive(Debug, PartialEq)]
pub(super) enum DrainStep {
    ChangeRules(RuleChange),
    AddToLoopback { vips: Vec<IpAddr>, until: Instant },
    RemoveFromLoopback(Vec<IpAddr>),
}

#[derive(Default)]
pub(super) struct DrainExecutor {
    /// The count of connections that is running on another thread.
    count: Option<Task<io::Result<Vec<ConnectionCount>>>>,
    has_count_failed: bool,
    events: VecDeque<DrainEvent>,
    /// Since when and why the kernel rejects the rules.
    unsupported: Option<(Instant, io::Error)>,
}

impl DrainExecutor {
    pub(super) fn configure(&mut self, model: &Model, firewall: &mut Firewall) {
        if model.global.has_drain_connections {
            firewall.check_drain_support();
        } else {
            self.unsupported = None;
        }
    }

    /// Executes one step. Returns the firewall change for which the instance's VIPs must wait.
    pub(super) fn execute(
        &mut self,
        instance: InstanceId,
        step: DrainStep,
        firewall: &mut Firewall,
        interfaces: &mut OwnInterfaces,
    ) -> Option<FirewallTicket> {
        match step {
            DrainStep::ChangeRules(change) => {
                let is_awaited = matches!(change, RuleChange::Forward { .. });
                let ticket = firewall.change_drain_rules(instance, change);
                return is_awaited.then_some(ticket);
            }
            DrainStep::AddToLoopback { vips, until } => {
                if let Err(error) = add_to_loopback(&vips, until, interfaces) {
                    error!("cannot keep the VIPs on lo for `drain_connections`: {error}");
                    self.events.push_back(DrainEvent::Failed { instance, until });
                }
            }
            DrainStep::RemoveFromLoopback(vips) => {
                remove_from_loopback(|vip| vips.contains(&vip), interfaces)
            }
        }
        None
    }

    /// Starts to count connections, which can take long on a busy host.
    pub(super) fn count(&mut self, targets: Vec<(InstanceId, Arc<DrainTarget>)>) {
        match blocking::try_spawn(move || drain::count_connections(&targets)) {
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
                DrainReport::NotForwarding { instance, until } => DrainEvent::Failed { instance, until },
                DrainReport::Support(result) => {
                    self.record_support(result);
                    DrainEvent::Supported(self.unsupported.is_none())
                }
            };
            self.events.push_back(event);
        }
    }

    fn record_support(&mut self, result: io::Result<()>) {
        match result {
            Ok(()) => self.unsupported = None,
            Err(error) if self.unsupported.is_none() => {
                warn!(
                    "`drain_connections` has no effect, because the kernel rejects its nftables rules of the netdev \
                     family: {error}; failover is not affected"
                );
                self.unsupported = Some((kernel::now(), error));
            }
            Err(_) => {}
        }
    }

    /// Waits for the next event for the engine. Cancel-safe.
    pub(super) async fn next(&mut self) -> DrainEvent {
        loop {
            if let Some(event) = self.events.pop_front() {
                return event;
            }
            let Some(count) = &mut self.count else { return pending().await };
            let result = count.await;
            self.count = None;
            self.record_count(result);
        }
    }

    pub(super) fn problem(&self, model: &Model) -> Option<Problem> {
        let (since, error) = self.unsupported.as_ref()?;
        let instances = model.instances.iter().filter(|instance| instance.drain_connections.is_some());
        let cause = format!("The kernel rejects the nftables rules of `drain_connections`: {error}");
        let problem = Problem::new(Code::DrainUnavailable, ObjectKind::Process, "vrrp", *since, cause);
        Some(problem.affecting(instances.map(|instance| &instance.name)))
    }
}

/// Returns the drains that a previous VRRP process has left in the kernel.
pub(super) fn find_saved(model: &Model) -> Vec<SavedDrain> {
    let mut saved = Vec::new();
    if model.global.has_drain_connections {
        for found in [loopback::kept_vips(), drain::forwarded_vips(&model.global.firewall)] {
            match found {
                Ok(found) => saved.extend(found),
                Err(error) => warn!("cannot continue the drains of the previous VRRP process: {error}"),
            }
        }
    }
    saved
}

/// Removes the VIPs that a previous VRRP process has left on `lo`, unless `engine` continues their drain.
pub(super) fn remove_abandoned(engine: &Engine, interfaces: &mut OwnInterfaces) {
    if engine.model().global.has_drain_connections || interfaces.is_hiding_loopback() {
        let draining: FxHashSet<IpAddr> = engine.view().draining_vips().collect();
        remove_from_loopback(|vip| !draining.contains(&vip), interfaces);
    }
}

fn add_to_loopback(vips: &[IpAddr], until: Instant, interfaces: &mut OwnInterfaces) -> io::Result<()> {
    if vips.iter().any(IpAddr::is_ipv4) {
        interfaces.hide_loopback()?;
    }
    loopback::keep(vips, until)
}

/// The sysctls stay after a failure, because the host would otherwise answer ARP for a VIP.
fn remove_from_loopback(is_selected: impl Fn(IpAddr) -> bool, interfaces: &mut OwnInterfaces) {
    match loopback::remove(is_selected) {
        Ok(true) => {}
        Ok(false) => interfaces.stop_hiding_loopback(),
        Err(error) => {
            error!("cannot remove a drained VIP from lo, so it stays until its lifetime ends: {error}")
        }
    }
}
