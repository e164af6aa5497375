//! Checks whether the configuration files have been edited since they were loaded. A file server may hang, so the check
//! runs on a pool thread, and a status request waits only briefly for it.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_config::Sources;
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_model::units::Instant;

const TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(super) struct EditCheck {
    task: Option<Task<bool>>,
    deadline: Option<Instant>,
    is_edited: bool,
}

impl EditCheck {
    /// Starts a check, unless an earlier one still hangs.
    pub(super) fn begin(&mut self, sources: Arc<Sources>, now: Instant) {
        if self.task.is_none() {
            self.task = blocking::try_spawn(move || sources.is_edited()).ok();
            self.deadline = self.task.as_ref().map(|_| now + TIMEOUT);
        }
    }

    /// Waits until the check in progress has ended. Cancel-safe.
    pub(super) async fn finished(&mut self) {
        let Some(task) = &mut self.task else { return pending().await };
        *self = Self { is_edited: task.await, ..Self::default() };
    }

    /// Returns until when to wait for the check in progress.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    pub(super) fn expire(&mut self, now: Instant) {
        self.deadline.take_if(|deadline| *deadline <= now);
    }

    /// Returns the result of the last check that has ended.
    pub(super) fn is_edited(&self) -> bool {
        self.is_edited
    }
}
