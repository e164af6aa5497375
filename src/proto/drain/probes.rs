//! What the client probes have shown since the VIPs last moved.

use std::time::Duration;

use rustc_hash::FxHashMap;

use crate::track::ClientProbeMonitor;
use crate::vrrp::InstanceId;

/// The state of one instance's client probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProbeReport {
    instance: InstanceId,
    progress: ProbeProgress,
    /// How long after a move its verification fails at the latest.
    verification_time: Duration,
}

impl ProbeReport {
    /// `is_starting` is set if the first run against a new master is about to start.
    pub fn new(instance: InstanceId, monitor: &ClientProbeMonitor, is_starting: bool) -> Self {
        let progress = if !monitor.awaits_answer() {
            ProbeProgress::Settled
        } else if monitor.is_running() || is_starting {
            ProbeProgress::Unanswered
        } else {
            ProbeProgress::AwaitingMaster
        };
        Self { instance, progress, verification_time: monitor.longest_verification() }
    }
}

/// Whether the present master has answered a client probe. A greater value is a better reason to wait.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ProbeProgress {
    /// It has, or the probe will not run against it.
    #[default]
    Settled,
    /// The probe will run once a master advertises.
    AwaitingMaster,
    /// The probe runs, and has had no answer.
    Unanswered,
}

/// The last reports of all client probes.
#[derive(Debug, Default)]
pub(super) struct ProbeTable(FxHashMap<InstanceId, ProbeReport>);

impl ProbeTable {
    pub(super) fn new(reports: Vec<ProbeReport>) -> Self {
        Self(reports.into_iter().map(|report| (report.instance, report)).collect())
    }

    /// Returns the progress of the slowest probe of `instances`.
    pub(super) fn progress(&self, instances: &[InstanceId]) -> ProbeProgress {
        self.reports(instances).map(|report| report.progress).max().unwrap_or_default()
    }

    pub(super) fn verification_time(&self, instances: &[InstanceId]) -> Duration {
        self.reports(instances).map(|report| report.verification_time).max().unwrap_or_default()
    }

    fn reports(&self, instances: &[InstanceId]) -> impl Iterator<Item = &ProbeReport> {
        instances.iter().filter_map(|id| self.0.get(id))
    }
}
