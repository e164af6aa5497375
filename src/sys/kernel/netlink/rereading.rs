//! When tables of the kernel are read again of which notices were lost: at once, and after a pause when the kernel refused.

use std::io;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::{Backoff, Instant, LogLimit};

use crate::kernel::{now, rest_until};

/// How often the log says that notices were lost.
const SAID_EVERY: Duration = Duration::from_secs(60);

/// Whether some tables have to be read again.
pub(in super::super) struct Rereading {
    /// Which they are.
    what: &'static str,
    at: Option<Instant>,
    pauses: Backoff,
    said: LogLimit<()>,
}

impl Rereading {
    pub(in super::super) fn of(what: &'static str) -> Self {
        Self { what, at: None, pauses: Backoff::RETRY, said: LogLimit::new(SAID_EVERY) }
    }

    /// The kernel had more to tell than there was room for.
    pub(in super::super) fn lost(&mut self) {
        let (now, what) = (now(), self.what);
        self.at = Some(self.at.unwrap_or(now));
        if let Some(left_out) = self.said.admit(now, &()) {
            warn!("netlink notices were lost, reading {what} again{left_out}");
        }
    }

    /// Takes note of what came of a reading. What is known stays as it was after one that failed.
    pub(in super::super) fn done(&mut self, outcome: io::Result<()>) {
        let Err(error) = outcome else {
            self.at = None;
            if !self.pauses.is_fresh() {
                info!("{} have been read again", self.what);
            }
            return self.pauses.reset();
        };
        if self.pauses.is_fresh() {
            warn!("cannot read {}, trying again: {error}", self.what);
        }
        self.at = Some(now() + self.pauses.next_pause());
    }

    /// Whether it is time.
    pub(in super::super) fn is_due(&self) -> bool {
        self.at.is_some_and(|at| at <= now())
    }

    /// Waits until it is time, for ever when there is nothing to read again. Cancel-safe.
    pub(in super::super) async fn due(&self) {
        match self.at {
            Some(at) => rest_until(at).await,
            None => std::future::pending().await,
        }
    }
}
