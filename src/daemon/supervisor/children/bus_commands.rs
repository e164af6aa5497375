//! Rate limiting for commands that arrive over D-Bus.
//!
//! The control process forwards them, and it parses untrusted input. If it is compromised, it can only
//! request a reload of root's configuration, dump files at their fixed paths, and announcements of VIPs that
//! this node holds. These are harmless unless they are repeated constantly, so each distinct command runs at
//! most once per second.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use vrrpd_control::BusOrder;

/// Minimum interval between two batches of D-Bus commands.
//=> BATCH_INTERVAL
const PAUSE: Duration = Duration::from_secs(1);
/// Maximum number of waiting commands, enough for one announcement per instance.
//=> MAX_WAITING
const MOST: usize = 10_000;

/// The D-Bus commands that wait for the next batch.
#[derive(Debug, Default)]
//=> BusCommands
pub(crate) struct BusOrders {
    waiting: BTreeSet<BusOrder>,
    next: Option<Instant>,
}

impl BusOrders {
    /// Queues a command, unless it is already queued or the queue is full.
    pub(crate) fn add(&mut self, command: BusOrder) {
        if self.waiting.len() < MOST {
            self.waiting.insert(command);
        }
    }

    /// Waits until the next batch may run, and returns it. Cancel-safe.
    pub(crate) async fn due(&mut self) -> BTreeSet<BusOrder> {
        if self.waiting.is_empty() {
            return std::future::pending().await;
        }
        if let Some(next) = self.next {
            sleep_until(next).await;
        }
        self.next = Some(Instant::now() + PAUSE);
        std::mem::take(&mut self.waiting)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "current_thread")]
    //=> repeated_commands_run_once_per_second
    async fn whoever_orders_all_the_time_is_heard_once_a_second() {
        let (mut commands, began) = (BusOrders::default(), Instant::now());
        for batch in 0..2 {
            for _ in 0..1000 {
                commands.add(BusOrder::Reload);
                commands.add(BusOrder::Announce("a".to_owned()));
            }
            assert_eq!(commands.due().await.len(), 2);
            assert!(began.elapsed() >= batch * PAUSE);
        }
    }
}
