//! The end of the worker: everything is given up, and hooks, readers and the supervisor hear of it.

use std::time::Duration;

use tracing::{debug, error};
use vrrpd_model::config::VrrpTakeover;
use vrrpd_proto::engine::Event;
use vrrpd_sys::kernel;
use vrrpd_sys::log::HeldLog;
use vrrpd_sys::notify::Hooks;

use super::executor::Executor;
use super::worker::Worker;

/// Time for readers of FIFOs to make room for the last lines of a stop.
const FIFO_PATIENCE: Duration = Duration::from_secs(1);
/// Time for a dump that was asked for just before the stop.
const DUMP_PATIENCE: Duration = Duration::from_secs(1);
/// Time for the supervisor to read the last reports.
const REPORT_PATIENCE: Duration = Duration::from_secs(1);

impl Worker {
    pub(super) fn stop(&mut self, why: &str) {
        debug!(reason = why, "giving everything up");
        if self.engine.model().global.process.keep_at_stop {
            self.executor.leave_everything();
        }
        self.handle(Event::Stop);
    }

    /// Addresses are gone and peers know; the hooks of the stop may still say their last.
    pub(super) async fn finish(&mut self) {
        let global = &self.engine.model().global;
        let (child_wait_time, stays) = (global.child_wait_time, global.process.keep_at_stop);
        // Nobody need take the silence from here on for that of a worker that hangs.
        let farewell: Duration =
            self.engine.model().takeovers.iter().map(VrrpTakeover::longest_farewell).sum();
        let scripts = Hooks::longest_stop(child_wait_time);
        self.executor.states.alive(kernel::now() + scripts + farewell + FIFO_PATIENCE + REPORT_PATIENCE);
        let given_up = async {
            self.executor.work_to_the_end().await?;
            self.verify_removals(kernel::now());
            if stays { Ok(()) } else { self.executor.firewall.remove().await }
        };
        if let Err(error) = given_up.await {
            error!("something may stay behind: {error}");
        }
        if self.executor.addresses.deadline().is_none() && self.executor.has_done_everything() {
            self.executor.stores.finish().await;
        } else if self.engine.leases().next().is_some() {
            error!("an address is still here: others can take over when the lease has ended by itself");
        }
        while self.log.as_ref().is_some_and(HeldLog::write_some) {}
        self.executor.promote_secondaries(self.engine.model(), None);
        self.report_settings();
        self.report_notices();
        self.tell();
        let Executor { hooks, fifos, .. } = &mut self.executor;
        let limit = hooks.stop(kernel::now(), child_wait_time);
        let (ended, ()) = tokio::join!(tokio::time::timeout(limit, end(hooks)), fifos.finish(FIFO_PATIENCE));
        if ended.is_err() {
            self.executor.hooks.kill_all();
        }
        self.executor.scripts.kill_all();
        self.dumps.finish(DUMP_PATIENCE);
        drop(tokio::time::timeout(REPORT_PATIENCE, self.tell_all()).await);
    }
}

/// Until every hook of the stop has ended.
async fn end(hooks: &mut Hooks) {
    start_hooks(hooks);
    while hooks.is_stopping() {
        let pause = hooks.deadline().map(|deadline| deadline.since(kernel::now()));
        tokio::select! {
            ended = hooks.next() => hooks.ended(kernel::now(), ended),
            () = tokio::time::sleep(pause.unwrap_or_default()), if pause.is_some() => {}
        }
        start_hooks(hooks);
    }
}

/// Starts every hook whose turn it is; there is nothing else left that could be late.
fn start_hooks(hooks: &mut Hooks) {
    let now = kernel::now();
    while hooks.deadline().is_some_and(|deadline| deadline <= now) {
        hooks.due(now, |_| {});
    }
}
