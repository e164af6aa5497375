//! `reset_connections`: resets the TCP connections on a VIP before it is removed, so that clients reconnect at once.
//! `drain_connections` does the same for the connections that it does not drain.
//!
//! A firewall rule first stops new connections to the VIP. The reset then runs in steps between adverts, ahead of the queued
//! address and route changes. The priority 0 advert has been sent by then, so the next MASTER does not wait for it.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rustc_hash::FxHashSet;
use tracing::{info, warn};
use vrrpd_model::config::{Model, VrrpInstance};
use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::drain::DrainTarget;
use vrrpd_proto::engine::Engine;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_proto::vrrp::InterfaceAddress;
use vrrpd_sys::kernel::{Firewall, FirewallTicket, TcpReset, TcpResetError};

use super::outages::ResetCounts;

/// How long a pass waits for its firewall rule before it starts without.
const FIREWALL_TIMEOUT: Duration = Duration::from_millis(100);
/// How long resets may delay the queued changes, including that wait. Another node may already hold the VIPs.
const TIME_LIMIT: Duration = Duration::from_millis(250);

/// Decides which connections to reset, and for how long.
#[derive(Default)]
pub(super) struct ConnectionReset {
    /// The VIPs of the instances that have `reset_connections`.
    enabled: FxHashSet<IpAddr>,
    /// The VIPs that wait for the next pass. A pass visits every socket of the host, so instances share it.
    waiting: Vec<(IfIndex, IpAddr)>,
    /// The ports of those VIPs whose connections are left to IPVS.
    excepted: Vec<SocketAddr>,
    pass: Option<Pass>,
    /// The VIPs whose connections have stayed open, because their link was down.
    stranded: FxHashSet<IpAddr>,
    /// Whether the firewall drops TCP packets to any VIP.
    is_dropping: bool,
    /// When the previous step began, while resets are pending.
    last_step: Option<Instant>,
    /// How long resets have delayed the queued changes since the queue was last empty.
    delay: Duration,
    /// The connections that the pending passes have reset so far.
    running_counts: ResetCounts,
    /// Those of the finished passes, until they are taken.
    counts: ResetCounts,
    /// Since when and why connections cannot be reset.
    failure: Option<(Instant, TcpResetError)>,
}

struct Pass {
    sockets: TcpReset,
    /// The firewall rule for the VIPs of this pass, and when to stop waiting for it.
    rule: FirewallTicket,
    rule_timeout: Instant,
}

impl ConnectionReset {
    pub(super) fn configure(&mut self, now: Instant, model: &Model) {
        let vips = |is_enabled: bool| {
            let instances = model.instances.iter().filter(move |one| one.reset_connections == is_enabled);
            instances.flat_map(|instance| instance.all_addresses()).map(|vip| vip.prefix.address())
        };
        // A VIP that the new configuration lacks keeps its setting, because the reload is about to remove it.
        for vip in vips(false) {
            self.enabled.remove(&vip);
        }
        self.enabled.extend(vips(true));
        let is_needed = model.instances.iter().any(|instance| may_reset(instance));
        match is_needed.then(TcpReset::check_support) {
            Some(Err(error)) => self.record_failure(now, error),
            Some(Ok(())) | None => self.failure = None,
        }
    }

    /// Schedules the reset for those of `vips` that have `reset_connections`. A reset into a link that is down would be
    /// lost, so those connections stay open. They continue if the VIP returns.
    pub(super) fn push(&mut self, vips: &[InterfaceAddress], engine: &Engine) {
        for (interface, address) in vips.iter().map(InterfaceAddress::key) {
            if !self.enabled.contains(&address) {
                continue;
            }
            if !can_send_resets(interface, engine) {
                self.stranded.insert(address);
            } else if self.accepts_requests() {
                self.waiting.push((interface, address));
            }
        }
    }

    /// Schedules the reset of the connections that `drain_connections` covers on the `usable` VIPs of `target`.
    pub(super) fn push_drained(&mut self, target: &DrainTarget, usable: &[IpAddr], engine: &Engine) {
        if !can_send_resets(target.interface(), engine) {
            self.stranded.extend(target.vips());
        } else if self.accepts_requests() {
            self.waiting.extend(usable.iter().map(|vip| (target.interface(), *vip)));
            self.excepted.extend(target.balanced());
        }
    }

    pub(super) fn take_stranded(&mut self) -> FxHashSet<IpAddr> {
        std::mem::take(&mut self.stranded)
    }

    /// Schedules the removal of the sockets on `vips`, whose clients have been reset through the master.
    pub(super) fn push_stranded(&mut self, vips: &FxHashSet<IpAddr>, engine: &Engine) {
        if vips.is_empty() || !self.accepts_requests() {
            return;
        }
        for instance in &engine.model().instances {
            let link = instance.interface.as_ref().and_then(|name| engine.view().interfaces().by_name(name));
            let Some(link) = link else { continue };
            let own =
                instance.all_addresses().map(|vip| vip.prefix.address()).filter(|vip| vips.contains(vip));
            self.waiting.extend(own.map(|vip| (link.index, vip)));
        }
    }

    fn accepts_requests(&self) -> bool {
        self.delay < TIME_LIMIT && !matches!(self.failure, Some((_, TcpResetError::Unsupported)))
    }

    /// Whether queued changes must wait, because a reset reaches the client only while the VIP and its routes exist.
    pub(super) fn is_pending(&self) -> bool {
        self.pass.is_some() || !self.waiting.is_empty()
    }

    /// Returns the end of the wait for the firewall rule, unless the rule is installed. [`Self::step`] can do nothing before.
    pub(super) fn waits_until(&self, firewall: &Firewall) -> Option<Instant> {
        self.pass.as_ref().filter(|pass| !firewall.is_applied(pass.rule)).map(|pass| pass.rule_timeout)
    }

    /// Performs one step of the pending resets. Returns false if it has to wait for the firewall.
    pub(super) fn step(&mut self, now: Instant, engine: &Engine, firewall: &mut Firewall) -> bool {
        if self.waits_until(firewall).is_some_and(|until| now < until) {
            return false;
        }
        self.delay += now.since(self.last_step.replace(now).unwrap_or(now));
        if self.delay >= TIME_LIMIT {
            warn!(
                "stopped resetting TCP connections after {} ms, to remove the VIPs; the remaining clients must wait \
                 for their own timeouts",
                TIME_LIMIT.as_millis()
            );
            self.cancel();
        } else if let Err(error) = self.advance(now, engine, firewall) {
            self.record_failure(now, error);
            self.cancel();
        }
        if !self.is_pending() {
            self.last_step = None;
            self.finish_counts();
        }
        true
    }

    /// Removes the firewall rule and restarts the time limit. Call it when no change is queued: the VIPs are gone then, and
    /// instances that leave one after another cannot delay the first one's removal without end.
    pub(super) fn finish(&mut self, firewall: &mut Firewall) {
        self.delay = Duration::ZERO;
        if std::mem::take(&mut self.is_dropping) {
            firewall.stop_dropping_tcp();
        }
    }

    pub(super) fn take_counts(&mut self) -> ResetCounts {
        std::mem::take(&mut self.counts)
    }

    pub(super) fn problem(&self, model: &Model) -> Option<Problem> {
        let (since, error) = self.failure.as_ref()?;
        let instances = model.instances.iter().filter(|instance| may_reset(instance));
        let cause = format!("The VRRP process cannot reset TCP connections: {error}");
        let problem = Problem::new(Code::ResetUnavailable, ObjectKind::Process, "vrrp", *since, cause);
        Some(problem.affecting(instances.map(|instance| &instance.name)))
    }

    fn advance(
        &mut self,
        now: Instant,
        engine: &Engine,
        firewall: &mut Firewall,
    ) -> Result<(), TcpResetError> {
        let Some(pass) = &mut self.pass else { return self.start_pass(now, engine, firewall) };
        for vip in pass.sockets.step()? {
            *self.running_counts.entry(vip).or_default() += 1;
        }
        if pass.sockets.is_finished() {
            self.pass = None;
            self.failure = None;
        }
        Ok(())
    }

    fn start_pass(
        &mut self,
        now: Instant,
        engine: &Engine,
        firewall: &mut Firewall,
    ) -> Result<(), TcpResetError> {
        // An address stays if another instance shares it, or if a reload only changes its options.
        let held: FxHashSet<_> = engine.view().held_addresses().map(InterfaceAddress::key).collect();
        let mut leaving = std::mem::take(&mut self.waiting);
        leaving.retain(|vip| !held.contains(vip));
        let draining: FxHashSet<IpAddr> = engine.view().draining_vips().collect();
        leaving.retain(|(_, address)| !draining.contains(address));

        let excepted = std::mem::take(&mut self.excepted);
        if !leaving.is_empty() {
            let sockets = TcpReset::new(&leaving)?.except(excepted);
            let rule = firewall.drop_tcp_to(leaving.iter().map(|(_, address)| *address).collect());
            self.is_dropping = true;
            self.pass = Some(Pass { sockets, rule, rule_timeout: now + FIREWALL_TIMEOUT });
        }
        Ok(())
    }

    fn cancel(&mut self) {
        self.pass = None;
        self.waiting.clear();
        self.excepted.clear();
    }

    fn finish_counts(&mut self) {
        let total: u64 = self.running_counts.values().sum();
        if total > 0 {
            info!("TCP connections reset before the removal of their VIPs: {total}");
        }
        for (vip, count) in self.running_counts.drain() {
            *self.counts.entry(vip).or_default() += count;
        }
    }

    fn record_failure(&mut self, now: Instant, error: TcpResetError) {
        if self.failure.is_none() {
            warn!("cannot reset TCP connections: {error}; failover is not affected");
            self.failure = Some((now, error));
        }
    }
}

fn may_reset(instance: &VrrpInstance) -> bool {
    instance.reset_connections || instance.drain_connections.is_some()
}

/// Whether a reset on `interface` can reach a client.
fn can_send_resets(interface: IfIndex, engine: &Engine) -> bool {
    engine.view().interfaces().by_index(interface).is_some_and(|link| link.up)
}
