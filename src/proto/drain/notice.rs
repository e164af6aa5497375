//! Decides when `notify_drain` runs.
//!
//! The script typically reloads a proxy, which disconnects clients. It therefore waits until they can reconnect to the
//! successor, and until the VIPs are no longer expected back, whether after a hiccup or through the undo of a move.

use std::sync::Arc;
use std::time::Duration;

use tracing::info;
use vrrpd_model::units::Instant;

use super::context::NodeContext;
use super::drain::Drain;
use super::probes::{ProbeProgress, ProbeTable};
use super::status::NoticeProgress;
use crate::vrrp::InstanceId;

/// The time that the undo of a move takes, once its verification has failed.
const UNDO_TIME: Duration = Duration::from_secs(2);
/// The time that is left to the service for closing its connections. In a short drain, it gets half of the drain.
const CLOSING_TIME: Duration = Duration::from_secs(10);

/// The `notify_drain` script of one drain. It can outlast the drain.
#[derive(Debug)]
pub(super) struct Notice {
    name: Arc<str>,
    /// The instances whose client probes can undo the move. Empty if there is no script to delay.
    probed: Vec<InstanceId>,
    phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The script waits for [`Drain::vips_gone_at`].
    AwaitingSuccessor,
    /// The script waits for the new master to answer the client probes, at most until this time.
    AwaitingProbe { until: Instant },
}

impl Notice {
    pub(super) fn new(drain: &Drain, probed: Vec<InstanceId>) -> Self {
        Self { name: drain.settings().shared_name(), probed, phase: Phase::AwaitingSuccessor }
    }

    /// Continues the wait of a previous VRRP process. Returns `None` if that process has run the script.
    pub(super) fn resume(
        now: Instant,
        drain: &Drain,
        probed: Vec<InstanceId>,
        progress: NoticeProgress,
        probes: &ProbeTable,
    ) -> Option<Self> {
        let mut notice = Self::new(drain, probed);
        match progress {
            NoticeProgress::Done => return None,
            NoticeProgress::AwaitingSuccessor => {}
            NoticeProgress::AwaitingProbe => notice.await_probe(now, drain, probes),
        }
        Some(notice)
    }

    /// Returns when to call [`Self::advance`], in addition to each change of the circumstances.
    pub(super) fn deadline(&self, drain: Option<&Drain>) -> Option<Instant> {
        match self.phase {
            Phase::AwaitingSuccessor => drain?.vips_gone_at(),
            Phase::AwaitingProbe { until } => Some(until),
        }
    }

    /// Returns whether the script must run now. `drain` is `None` once the drain has ended.
    pub(super) fn advance(&mut self, now: Instant, drain: Option<&Drain>, node: &NodeContext) -> bool {
        let is_due = self.deadline(drain).is_some_and(|at| at <= now);
        // A shutdown undoes no move, so it waits for no probe.
        let probes = if node.stop_deadline.is_some() {
            ProbeProgress::Settled
        } else {
            node.probes.progress(&self.probed)
        };

        match (self.phase, drain) {
            (Phase::AwaitingSuccessor, Some(drain)) if is_due && probes == ProbeProgress::Unanswered => {
                info!(instance = %self.name, "delaying notify_drain until the new master answers the client probe");
                self.await_probe(now, drain, &node.probes);
                false
            }
            (Phase::AwaitingSuccessor, _) => is_due,
            (Phase::AwaitingProbe { .. }, _) => is_due || probes == ProbeProgress::Settled,
        }
    }

    fn await_probe(&mut self, now: Instant, drain: &Drain, probes: &ProbeTable) {
        let until_undo = probes.verification_time(&self.probed) + UNDO_TIME;
        let remaining = drain.latest_end().unwrap_or(Instant::MAX).since(now);
        let until_closing = remaining - CLOSING_TIME.min(remaining / 2);
        self.phase = Phase::AwaitingProbe { until: now + until_undo.min(until_closing) };
    }

    /// Drops the script, because this node is MASTER again.
    pub(super) fn cancel(self) {
        if self.awaits_probe() {
            info!(instance = %self.name, "not running notify_drain, because the VIPs have returned");
        }
    }

    pub(super) fn awaits_probe(&self) -> bool {
        matches!(self.phase, Phase::AwaitingProbe { .. })
    }

    /// Whether the script may have to wait for a client probe.
    pub(super) fn needs_probes(&self) -> bool {
        !self.probed.is_empty()
    }

    pub(super) fn progress(&self) -> NoticeProgress {
        match self.phase {
            Phase::AwaitingSuccessor => NoticeProgress::AwaitingSuccessor,
            Phase::AwaitingProbe { .. } => NoticeProgress::AwaitingProbe,
        }
    }
}
