//! The JSON types that several replies share: times, state changes, administrative states and BFD problems.

use std::fmt;
use std::time::Duration;

use chrono::{DateTime, Local, SecondsFormat, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use vrrpd_model::text::Secret;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::CommandInfo;
use vrrpd_proto::vrrp::Reason;

use super::states::HistoryState;

/// A wall-clock time, serialized as RFC 3339 in UTC with millisecond precision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timestamp(pub DateTime<Utc>);

impl Serialize for Timestamp {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0.to_rfc3339_opts(SecondsFormat::Millis, true))
    }
}

impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let time = DateTime::parse_from_rfc3339(&text).map_err(serde::de::Error::custom)?;
        Ok(Self(time.with_timezone(&Utc)))
    }
}

impl Timestamp {
    pub(crate) fn from_unix(time: Duration) -> Self {
        let seconds = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
        Self(DateTime::from_timestamp(seconds, time.subsec_nanos()).unwrap_or_default())
    }

    /// Returns the time that is `duration` later, or this one if that is out of range.
    pub(crate) fn plus(self, duration: Duration) -> Self {
        let delta = TimeDelta::from_std(duration).ok();
        delta.and_then(|delta| self.0.checked_add_signed(delta)).map_or(self, Self)
    }

    /// Formats the time in the local time zone with a `strftime` pattern.
    pub(crate) fn local(self, pattern: &str) -> String {
        self.0.with_timezone(&Local).format(pattern).to_string()
    }
}

/// Formats the time in the local time zone, to the millisecond.
impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.local("%Y-%m-%d %H:%M:%S%.3f"))
    }
}

/// Converts the daemon's monotonic times to wall-clock times. It holds the Unix time at which the monotonic
/// clock was zero.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WallClock(pub(crate) Duration);

impl WallClock {
    pub(crate) fn at(self, at: Instant) -> Timestamp {
        Timestamp::from_unix(self.0 + at.since(Instant::ZERO))
    }
}

/// A state change of an instance, a real server or a virtual server's quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// When the state changed.
    pub at: Timestamp,
    /// Name of the instance or virtual server.
    pub name: String,
    /// The real server whose state changed. Omitted for a change of an instance or a quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_server: Option<String>,
    /// The previous state, or `None` for the first recorded state change of an instance.
    pub from: Option<HistoryState>,
    /// The new state. `up`, `down` and `drained` apply to a real server or quorum.
    pub to: HistoryState,
    /// The reason code, such as `silence`.
    pub reason: String,
    /// Details on the cause of the state change, for the operator.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// The root cause of an instance's state change, such as a failed check with its exit status and output.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// Whether the change happened before the daemon was last started, or before a reload recreated the instance.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub earlier_run: bool,
    /// The typed form of an instance's `reason`. Only the daemon has it.
    #[serde(skip)]
    pub(crate) election: Option<Reason>,
    /// `detail` for trusted clients, where it differs.
    #[serde(skip)]
    pub(crate) full_detail: Option<Secret>,
    /// `cause` for trusted clients, where it differs.
    #[serde(skip)]
    pub(crate) full_cause: Option<Secret>,
}

/// An administrative state that an operator has set: an instance in maintenance, an instance that stays
/// BACKUP after a switchover, or an unmanaged service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminStatus {
    /// When the command was run.
    pub since: Timestamp,
    /// The user who ran the command.
    pub by: String,
    /// The operator's explanation, given with `--reason`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// When the administrative state expires, or `None` if it has no time limit.
    pub until: Option<Timestamp>,
    /// Whether a reboot ends the administrative state.
    pub until_boot: bool,
    /// Whether the node is unserving, so that `by` names no user. Omitted if false.
    #[serde(rename = "automatic", default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_automatic: bool,
    /// Whether `vrrpd maintenance pause` has paused automatic moves. Omitted if false.
    #[serde(rename = "pause", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_pause: bool,
}

impl From<&CommandInfo> for AdminStatus {
    fn from(
        CommandInfo { at, by, reason, until, until_boot, is_automatic, is_pause, .. }: &CommandInfo,
    ) -> Self {
        let time = |seconds| Timestamp::from_unix(Duration::from_secs(seconds));
        let (since, until) = (time(*at), until.map(time));
        Self {
            since,
            by: by.clone(),
            reason: reason.clone(),
            until,
            until_boot: *until_boot,
            is_automatic: *is_automatic,
            is_pause: *is_pause,
        }
    }
}

/// A problem that keeps a BFD session from coming up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BfdProblem {
    /// The name of the `bfd_instance`.
    pub session: String,
    /// The reason code, such as `ttl` or `authentication`.
    pub reason: String,
    /// A description of the BFD problem and its remedy, for the operator.
    pub detail: String,
    /// When the last BFD packet was dropped, or when the problem with the session's interface was detected.
    pub at: Timestamp,
}
