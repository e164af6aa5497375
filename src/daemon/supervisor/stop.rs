//! The end of the daemon: its processes give everything up, or it is taken from them.

use std::process::ExitStatus;
use std::time::Duration;

use tracing::{error, info};
use vrrpd_proto::vrrp::State;
use vrrpd_sys::kernel;
use vrrpd_sys::notify::Hooks;

use super::reload::Reload;
use super::supervise::Supervisor;
use crate::daemon::ipc::vrrp::{Order, Report};
use crate::daemon::process::child::ChildEvent;
use crate::daemon::systemd;

/// What a worker gets over `child_wait_time` before it is killed.
const GRACE: Duration = Duration::from_secs(1);
/// Workers that are started, one after another, to finish stopping services after a crash.
const SUCCESSORS: usize = 3;

impl Supervisor<'_> {
    pub(super) async fn stop(&mut self) -> Result<(), u8> {
        info!("Stopping");
        systemd::stopping();
        if self.reload.running().is_none() {
            self.reload = Reload::Idle;
        }
        self.fifos.stop();
        self.checkers.stop(self.options.keep_ipvs);
        self.vrrp.is_stopping = !self.options.keep_at_stop;
        let left_behind = if self.has_takeovers() {
            !self.services_stop().await
        } else {
            !self.vrrp.is_away() && !self.worker_stops().await
        };
        if left_behind && !self.options.keep_at_stop {
            self.clear_away();
        }
        // After who tracks sessions, and may have hooks that tell others.
        self.bfd.end().await;
        for alert in self.checkers.end().await {
            self.mailer.alert(&alert);
        }
        if let Some(last_status) = self.checkers.take_last_status() {
            self.control.servers_removed(last_status);
        }
        Ok(())
    }

    /// Whether the worker gives everything up in order. One that died before leaves that to a successor, whose release
    /// saves the peers the time that they would wait.
    async fn worker_stops(&mut self) -> bool {
        if self.stops_in_time().await {
            return true;
        }
        let past = self.past();
        let is_master = past.iter().any(|past| past.state == State::Master);
        is_master && self.start_successor(past).is_ok() && !self.vrrp.is_away() && self.stops_in_time().await
    }

    fn has_takeovers(&self) -> bool {
        !self.current.longest_stop.is_zero() || self.vrrp.states.records().has_takeovers()
    }

    /// Stops a worker that has takeovers, and returns whether it stopped in order. If it crashes or hangs, a successor adopts
    /// the running agent and stops the remaining services.
    async fn services_stop(&mut self) -> bool {
        if !self.vrrp.is_away() && self.stops_unless_hung().await {
            return true;
        }
        for _ in 0..SUCCESSORS {
            if self.start_successor(self.past()).is_err() || self.vrrp.is_away() {
                break;
            }
            if self.stops_unless_hung().await {
                return true;
            }
        }
        false
    }

    /// No fixed timeout would cover a start in progress, probes and services that a reload has removed. The worker enforces
    /// the timeout of each action, so it only has to stay responsive.
    async fn stops_unless_hung(&mut self) -> bool {
        let expected = Hooks::longest_stop(self.current.global.child_wait_time) + self.current.longest_stop;
        self.vrrp.child.order(&Order::Stop);
        while !self.vrrp.kill_if_it_hangs() {
            let next_check = self.vrrp.child.heartbeat.next().since(kernel::now());
            systemd::extend(next_check + expected + GRACE);
            if let Ok(status) = tokio::time::timeout(next_check, self.end_of_worker()).await {
                return is_orderly(status);
            }
        }
        drop(tokio::time::timeout(GRACE, self.end_of_worker()).await);
        false
    }

    async fn stops_in_time(&mut self) -> bool {
        let limit = Hooks::longest_stop(self.current.global.child_wait_time) + GRACE;
        systemd::extend(limit + GRACE);
        self.vrrp.child.order(&Order::Stop);
        if let Ok(status) = tokio::time::timeout(limit, self.end_of_worker()).await {
            return is_orderly(status);
        }
        error!("the worker does not stop; killing it");
        self.vrrp.child.kill();
        // One that the kernel does not let go cannot be waited for.
        drop(tokio::time::timeout(GRACE, self.end_of_worker()).await);
        false
    }

    async fn end_of_worker(&mut self) -> ExitStatus {
        loop {
            match self.vrrp.child.next().await {
                ChildEvent::Ended(status) => return status,
                ChildEvent::Report(report) => {
                    if let Some(Report::Notices(notices)) = self.vrrp.remember(report) {
                        self.hear(&notices);
                    }
                }
            }
        }
    }
}

/// Logs an exit status that is not a success.
fn is_orderly(status: ExitStatus) -> bool {
    if !status.success() {
        error!("the worker ended unexpectedly: {status}");
    }
    status.success()
}
