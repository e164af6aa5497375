//! What the supervisor orders of the worker, and what signals do.

use tracing::warn;
use vrrpd_proto::engine::Event;

use super::worker::Worker;
use crate::daemon::ipc::vrrp::Order;
use crate::dump::Dump;

impl Worker {
    pub(super) fn order(&mut self, order: Order) {
        match order {
            Order::Reload(config) => self.unpack(config),
            Order::Balanced(balanced) => self.handle(Event::Balanced(balanced)),
            Order::Dump(dump) => self.dump(dump),
            Order::Look(first) => self.report_statuses(first),
            Order::Steer(order) => self.handle(Event::Steer(order)),
            Order::Stop => self.stop("ordered by the supervisor"),
            Order::Stay => {
                if let Some(rollback) = self.rollback.take() {
                    rollback.dismiss();
                }
            }
            Order::Run(..) => warn!("told to run while running"),
        }
    }

    /// The disk is not waited for.
    pub(super) fn dump(&mut self, dump: Dump) {
        dump.log();
        self.dumps.write(dump.file(), self.engine.snapshot());
        if dump == Dump::StatsThenClear {
            self.handle(Event::ClearCounters);
        }
    }
}
