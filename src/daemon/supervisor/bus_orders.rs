//! What somebody has ordered over D-Bus.
//!
//! The process that answers passes it on, and it reads what strangers send. Somebody who has taken it over can have the file
//! read that root has written, have dumps written where they always are, and have addresses announced that this node serves:
//! all of that is harmless, as long as it does not happen all the time. So the orders of a second are carried out together,
//! each of them once, and there are no others.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use tracing::info;
use vrrpd_control::BusOrder;

use super::orders::announce;
use super::supervise::Supervisor;
use crate::dump::Dump;

/// Between two looks at what was ordered.
const PAUSE: Duration = Duration::from_secs(1);
/// Orders that may wait: one for each instance, and more.
const MOST: usize = 10_000;

/// Those that wait for their turn.
#[derive(Debug, Default)]
pub(in crate::daemon) struct BusOrders {
    waiting: BTreeSet<BusOrder>,
    next: Option<Instant>,
}

impl BusOrders {
    /// One more.
    pub(in crate::daemon) fn add(&mut self, order: BusOrder) {
        if self.waiting.len() < MOST {
            self.waiting.insert(order);
        }
    }

    /// Waits until some are to be carried out. Cancel-safe.
    pub(in crate::daemon) async fn due(&mut self) -> BTreeSet<BusOrder> {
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

impl Supervisor<'_> {
    /// Carries them out, as it does when signals ask for the same.
    pub(super) fn obey_bus(&mut self, orders: BTreeSet<BusOrder>) {
        let mut names = Vec::new();
        for order in orders {
            match order {
                BusOrder::PrintData => {
                    info!("Printing VRRP data on DBus request");
                    self.dump(Dump::Data);
                }
                BusOrder::PrintStats => {
                    info!("Printing VRRP stats on DBus request");
                    self.dump(Dump::Stats);
                }
                BusOrder::PrintStatsClear => {
                    info!("Printing and clearing VRRP stats on DBus request");
                    self.dump(Dump::StatsThenClear);
                }
                BusOrder::Announce(name) => names.push(name),
                BusOrder::Reload => {
                    info!("reload asked for on D-Bus");
                    self.begin_reload();
                }
            }
        }
        if !names.is_empty() {
            info!("announcements asked for on D-Bus");
            self.steer(announce(names));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "current_thread")]
    async fn whoever_orders_all_the_time_is_heard_once_a_second() {
        let (mut orders, began) = (BusOrders::default(), Instant::now());
        for pauses in 0..2 {
            for _ in 0..1000 {
                orders.add(BusOrder::Reload);
                orders.add(BusOrder::Announce("a".to_owned()));
            }
            assert_eq!(orders.due().await.len(), 2);
            assert!(began.elapsed() >= pauses * PAUSE);
        }
    }
}
