//! `reset_connections`: resets the TCP connections on a VIP before it is removed, so that clients reconnect at once.
//!
//! The reset runs in steps between adverts, ahead of the queued address and route changes. The priority 0 advert has
//! been sent by then, so the next MASTER does not wait for it.

use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashSet;
use tracing::{info, warn};
use vrrpd_model::config::Model;
use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::engine::Engine;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_proto::vrrp::InterfaceAddress;
use vrrpd_sys::kernel::{TcpReset, TcpResetError};

/// How long resets may delay the queued changes. Another node may already hold the VIPs.
const TIME_LIMIT: Duration = Duration::from_millis(200);

/// Decides which connections to reset, and for how long.
#[derive(Default)]
pub(super) struct ConnectionReset {
    /// The VIPs of the instances that have `reset_connections`.
    enabled: FxHashSet<IpAddr>,
    /// The VIPs that wait for the next pass. A pass visits every socket of the host, so instances share it.
    waiting: Vec<(IfIndex, IpAddr)>,
    pass: Option<TcpReset>,
    /// When the previous step began, while there is work.
    last_step: Option<Instant>,
    /// How long resets have delayed the queued changes since the queue was last empty.
    delay: Duration,
    /// The number of connections reset since this process started.
    total: u64,
    /// The value of `total` at the last log message.
    logged: u64,
    /// Since when and why connections cannot be reset.
    failure: Option<(Instant, TcpResetError)>,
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
        match vips(true).next().map(|_| TcpReset::check_support()) {
            Some(Err(error)) => self.record_failure(now, error),
            Some(Ok(())) | None => self.failure = None,
        }
    }

    /// Schedules the reset for those of `vips` that have `reset_connections`.
    pub(super) fn push(&mut self, vips: &[InterfaceAddress]) {
        if self.delay < TIME_LIMIT {
            let vips = vips.iter().map(InterfaceAddress::key);
            self.waiting.extend(vips.filter(|(_, address)| self.enabled.contains(address)));
        }
    }

    pub(super) fn has_work(&self) -> bool {
        self.pass.is_some() || !self.waiting.is_empty()
    }

    /// Performs one step of the scheduled resets. Call it only if [`Self::has_work`] returns true.
    pub(super) fn step(&mut self, now: Instant, engine: &Engine) {
        self.delay += now.since(self.last_step.replace(now).unwrap_or(now));
        if self.delay >= TIME_LIMIT {
            warn!(
                "stopped resetting TCP connections after {} ms, to remove the VIPs; the remaining clients must wait \
                 for their own timeouts",
                TIME_LIMIT.as_millis()
            );
            self.cancel();
        } else if let Err(error) = self.advance(engine) {
            self.record_failure(now, error);
            self.cancel();
        }
        if self.has_work() {
            return;
        }
        self.last_step = None;
        if self.total > self.logged {
            info!("TCP connections reset before the removal of their VIPs: {}", self.total - self.logged);
            self.logged = self.total;
        }
    }

    /// Gives the next resets the whole time limit again. Call it when no change is queued, so that instances which leave
    /// one after another cannot delay the first one's removal without end.
    pub(super) fn restart_time_limit(&mut self) {
        self.delay = Duration::ZERO;
    }

    pub(super) fn total(&self) -> u64 {
        self.total
    }

    pub(super) fn problem(&self, model: &Model) -> Option<Problem> {
        let (since, error) = self.failure.as_ref()?;
        let instances = model.instances.iter().filter(|instance| instance.reset_connections);
        let cause = format!("The VRRP process cannot reset TCP connections: {error}");
        let problem = Problem::new(Code::ResetUnavailable, ObjectKind::Process, "vrrp", *since, cause);
        Some(problem.affecting(instances.map(|instance| &instance.name)))
    }

    fn advance(&mut self, engine: &Engine) -> Result<(), TcpResetError> {
        let Some(pass) = &mut self.pass else {
            // An address stays if another instance shares it, or if a reload only changes its options.
            let held: FxHashSet<_> = engine.held_addresses().map(InterfaceAddress::key).collect();
            let mut leaving = std::mem::take(&mut self.waiting);
            leaving.retain(|vip| !held.contains(vip));
            if !leaving.is_empty() && !matches!(self.failure, Some((_, TcpResetError::Unsupported))) {
                self.pass = Some(TcpReset::start(leaving)?);
            }
            return Ok(());
        };
        self.total += pass.step()?;
        if pass.is_finished() {
            self.pass = None;
            self.failure = None;
        }
        Ok(())
    }

    fn cancel(&mut self) {
        self.pass = None;
        self.waiting.clear();
    }

    fn record_failure(&mut self, now: Instant, error: TcpResetError) {
        if self.failure.is_none() {
            warn!("`reset_connections` has no effect: {error}; failover is not affected");
            self.failure = Some((now, error));
        }
    }
}
