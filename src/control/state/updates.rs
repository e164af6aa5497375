//! The status updates that the supervisor and the VRRP process send to the control process.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Contribution, InstanceStatus};
use vrrpd_proto::track::RunResult;
use vrrpd_proto::vrrp::{Reason, State};

use super::identity::Identity;
use crate::api::{Change, Timestamp};

/// An instance's name, status and priority adjustments, as reported by the VRRP process.
pub(crate) type Status = (Arc<str>, InstanceStatus, Vec<Contribution>);

/// A state change of one instance, as reported by the VRRP process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InstanceTransition {
    pub name: Arc<str>,
    /// Identifies the instance across reloads. `None` in a history inherited from an older version, where
    /// only the name identifies the instance.
    #[serde(default)]
    pub identity: Option<Identity>,
    pub at: Instant,
    pub state: State,
    pub reason: Reason,
    /// The root cause, bounded and escaped.
    #[serde(default)]
    pub cause: Option<Redacted>,
    /// Set for a change in an earlier run of the daemon: its time since the Unix epoch. `at` may then belong to another
    /// boot. Such a change is only displayed.
    #[serde(default)]
    pub earlier_run: Option<Duration>,
}

impl InstanceTransition {
    /// Creates a state change in the current run, without an identity or a cause.
    pub fn new(name: Arc<str>, at: Instant, state: State, reason: Reason) -> Self {
        Self { name, identity: None, at, state, reason, cause: None, earlier_run: None }
    }

    /// Returns the JSON form of this change, without the previous state. `name` is the instance's current name.
    pub(super) fn to_change(&self, name: &str, at: Timestamp) -> Change {
        Change {
            at,
            name: name.to_owned(),
            real_server: None,
            from: None,
            to: self.state.into(),
            reason: self.reason.code().to_owned(),
            detail: self.reason.to_string(),
            cause: self.cause.as_deref().map(str::to_owned),
            earlier_run: self.earlier_run.is_some(),
            election: Some(self.reason),
            full_detail: None,
            full_cause: self.cause.as_ref().and_then(Redacted::full),
        }
    }
}

/// The supervisor's part of the node status: VRRP process restarts and configuration reloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DaemonStatus {
    /// Whether the configuration files have been edited since they were loaded.
    pub is_config_edited: bool,
    /// Number of times the VRRP process has been started.
    pub worker_starts: u64,
    /// When the current configuration was loaded.
    pub configured: Instant,
    /// When the last reload finished, and whether its configuration was applied.
    pub reload: Option<(Instant, bool)>,
}

impl Default for DaemonStatus {
    fn default() -> Self {
        Self { is_config_edited: false, worker_starts: 1, configured: Instant::ZERO, reload: None }
    }
}

/// The status of some consecutive instances, as reported by the VRRP process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StatusBatch {
    /// Index in the configuration of the first instance in this status batch.
    pub first: usize,
    pub instances: Vec<Status>,
    /// The reload-stable identity of each instance in this status batch, in the same order.
    pub identities: Vec<Identity>,
    /// The status of track scripts and other objects that belong to no instance. Only the last batch of a
    /// status poll carries it.
    pub global: Option<GlobalStatus>,
}

impl StatusBatch {
    /// Limit on the instances in one status batch. Batches are small, so that building one cannot delay
    /// adverts.
    pub const MAX_INSTANCES: usize = 64;
}

/// The part of the VRRP process's status that is not specific to an instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GlobalStatus {
    /// The status of each `vrrp_script`, in configuration order.
    pub scripts: Vec<TrackScriptStatus>,
    /// The track scripts that a configuration error has disabled. One that is disabled for only some instances is also
    /// in `scripts`, with the other instances.
    pub omitted_scripts: Vec<TrackScriptStatus>,
    /// The histogram of how late adverts were sent.
    pub delays: AdvertDelays,
    /// The number of TCP connections that `reset_connections` has reset.
    pub connections_reset: u64,
    /// The value of each `track_file` in configuration order, or 0 if it has not been read yet.
    pub file_values: Vec<i32>,
    /// For each `vrrp_track_process` in configuration order: the number of matching processes, and whether
    /// that meets the quorum.
    pub processes: Vec<(u32, bool)>,
}

/// The status of a `vrrp_script`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrackScriptStatus {
    pub name: String,
    /// Whether the track script succeeds, or `None` before its first result.
    pub passes: Option<bool>,
    /// The probes that run instead of a script, without their options.
    pub probes: Vec<Redacted>,
    /// Whether the track script's result affects the instances. Some scripts take effect only after their
    /// first success.
    pub is_effective: bool,
    /// Number of termination signals sent to the running script, or `None` if it is not running.
    pub kills: Option<u32>,
    /// When the script last changed between passing and failing, or else when it was configured.
    pub since: Option<Instant>,
    pub last_result: Option<RunResult>,
    /// The last failed run. While the script is failing, this is the run to show: `last_result` may be a success that
    /// counts toward `rise`.
    pub last_failure: Option<RunResult>,
    /// Why the script has no effect on its instances. Bounded and escaped.
    pub disabled: Option<Redacted>,
    /// The instances that track the script. A script that no instance tracks never runs.
    pub instances: Vec<String>,
}

/// A histogram of how much later than scheduled adverts were sent, over all instances.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvertDelays {
    /// The number of adverts in each bucket of the advert delay histogram. The buckets are not cumulative.
    pub counts: [u64; 5],
    /// The number of adverts that were delayed by more than the histogram's highest bucket limit.
    pub beyond: u64,
    /// The sum of all advert delays.
    pub sum: Duration,
}

impl AdvertDelays {
    /// The inclusive upper bound of each bucket of the advert delay histogram.
    pub const LIMITS: [Duration; 5] = [
        Duration::from_micros(500),
        Duration::from_millis(2),
        Duration::from_millis(10),
        Duration::from_millis(100),
        Duration::from_secs(1),
    ];

    /// Records that `adverts` adverts were sent `delay` late.
    #[inline]
    pub fn count(&mut self, delay: Duration, adverts: u32) {
        let bucket = Self::LIMITS.iter().position(|limit| delay <= *limit);
        *bucket.map_or(&mut self.beyond, |index| &mut self.counts[index]) += u64::from(adverts);
        self.sum = self.sum.saturating_add(delay.saturating_mul(adverts));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delay_is_counted_in_the_first_bucket_that_fits() {
        let mut delays = AdvertDelays::default();
        for micros in [0, 500, 501, 2_000, 900_000, 1_000_001] {
            delays.count(Duration::from_micros(micros), 1);
        }
        assert_eq!((delays.counts, delays.beyond), ([2, 2, 0, 0, 1], 1));
        assert_eq!(delays.sum, Duration::from_micros(1_903_002));
    }
}
