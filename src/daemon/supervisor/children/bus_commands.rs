//! Rate limiting for commands that arrive over D-Bus.
//!
//! The control process forwards them, and it parses untrusted input. If it is compromised, it can only
//! request a reload of root's configuration, dump files at their fixed paths, and announcements of VIPs that
//! this node holds. These are harmless unless they are repeated constantly, so each distinct command runs at
//! most once per second.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use vrrpd_control::BusCommand;

/// Minimum interval between two batches of D-Bus commands.
const BATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of waiting commands, enough for one announcement per instance.
const MAX_WAITING: usize = 10_000;

/// The D-Bus commands that wait for the next batch.
#[derive(Debug, Default)]
pub(crate) struct BusCommands {
    waiting: BTreeSet<BusCommand>,
    next: Option<Instant>,
}

impl BusCommands {
    /// Queues a D-Bus command, unless it is already queued or the queue is full.
    pub(crate) fn add(&mut self, command: BusCommand) {
        if self.waiting.len() < MAX_WAITING {
            self.waiting.insert(command);
        }
    }

    /// Waits until the next batch of D-Bus commands may run, and returns it. Cancel-safe.
    pub(crate) async fn due(&mut self) -> BTreeSet<BusCommand> {
        if self.waiting.is_empty() {
            return std::future::pending().await;
        }
        if let Some(next) = self.next {
            sleep_until(next).await;
        }
        self.next = Some(Instant::now() + BATCH_INTERVAL);
        std::mem::take(&mut self.waiting)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "current_thread")]
    async fn repeated_commands_run_once_per_second() {
        let (mut commands, began) = (BusCommands::default(), Instant::now());
        for batch in 0..2 {
            for _ in 0..1000 {
                commands.add(BusCommand::Reload);
                commands.add(BusCommand::Announce("a".to_owned()));
            }
            assert_eq!(commands.due().await.len(), 2);
            assert!(began.elapsed() >= batch * BATCH_INTERVAL);
        }
    }
}
