//! One node's observation of an outage, as it is stored in the history file and sent to other nodes.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::text::{Redacted, visible_within};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Interruption;
use vrrpd_proto::track::OutageSource;
use vrrpd_proto::vrrp::{HiccupCause, Reason};

use crate::api::{Timestamp, WallClock};
use crate::privacy::REQUESTED_BY;
use crate::text::format::reason_text;

/// Limits on a cause and on the name of a node, in bytes.
const MAX_CAUSE_LEN: usize = 300;
const MAX_NAME_LEN: usize = 100;

/// An observation of one instance. Any client may read it, so it has no script output and names no operator.
///
/// Other versions read its JSON, so the names must not change, and a new field needs a default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutageRecord {
    /// The observer's monotonic time of the start. With `kind`, it identifies a record that is updated.
    pub(crate) id: u64,
    pub(crate) kind: RecordKind,
    pub(crate) began: Timestamp,
    pub(crate) duration_ms: u32,
    pub(crate) cause: String,
    /// Whether the observer's daemon was stopped before the outage ended.
    #[serde(default)]
    pub(crate) cut_short: bool,
    /// The connections that the observer has reset in or after the outage.
    #[serde(default)]
    pub(crate) connections_reset: u64,
    /// The name of the observer, unless it is this node.
    #[serde(default)]
    pub(crate) observer: Option<String>,
}

/// What a record shows. The kinds that explain an outage better come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RecordKind {
    /// A check or a tracked process was failing on the master.
    Check,
    /// A hiccup of the observer as MASTER.
    Hiccup,
    /// The observer has left MASTER. The record has no duration.
    Departure,
    /// A hiccup of the master from which the observer took over.
    SilentMaster,
    /// No node was MASTER.
    Adverts,
    ClientProbe,
    /// A kind of a later version.
    #[serde(other)]
    Unknown,
}

/// A record in a node's report. The nodes may have different names for its instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedRecord {
    pub(crate) vrid: u8,
    /// The lowest VIP, or an empty string.
    pub(crate) vip: String,
    #[serde(flatten)]
    pub(crate) record: OutageRecord,
}

impl OutageRecord {
    /// Converts an observation of this node. Returns `None` for a departure that explains nothing. `unix_at_zero` is the
    /// Unix time at which the monotonic clock was zero.
    pub fn new(interruption: Interruption, unix_at_zero: Duration) -> Option<Self> {
        let record = |kind, began: Instant, length: Duration, cause| Self {
            id: began.as_nanos(),
            kind,
            began: WallClock(unix_at_zero).at(began),
            duration_ms: length.as_millis().try_into().unwrap_or(u32::MAX),
            cause,
            cut_short: false,
            connections_reset: 0,
            observer: None,
        };
        let record = match interruption {
            Interruption::Outage(outage) => Self {
                cut_short: outage.is_cut_short,
                ..record(outage.source.into(), outage.began, outage.length, outage.cause)
            },
            Interruption::Hiccup(hiccup) => {
                let is_of_master = matches!(hiccup.cause(), HiccupCause::SilentMaster(_));
                let kind = if is_of_master { RecordKind::SilentMaster } else { RecordKind::Hiccup };
                record(kind, hiccup.began(), hiccup.length(), hiccup.to_string())
            }
            Interruption::Departure { at, reason, cause } => {
                record(RecordKind::Departure, at, Duration::ZERO, describe_departure(reason, cause)?)
            }
        };
        Some(record.escaped())
    }

    pub fn add_resets(&mut self, connections: u64) {
        self.connections_reset = self.connections_reset.saturating_add(connections);
    }

    /// Bounds and escapes all text.
    #[must_use]
    pub fn escaped(self) -> Self {
        let cause = visible_within(&self.cause, MAX_CAUSE_LEN);
        Self {
            cause,
            observer: self.observer.as_ref().map(|name| visible_within(name, MAX_NAME_LEN)),
            ..self
        }
    }

    /// Whether this node has made the observation.
    pub fn is_own(&self) -> bool {
        self.observer.is_none()
    }

    pub(crate) fn duration(&self) -> Duration {
        Duration::from_millis(self.duration_ms.into())
    }

    pub(crate) fn end(&self) -> Timestamp {
        self.began.plus(self.duration())
    }

    /// Whether clients got no answer for the record's duration. A hiccup can last longer than a failover.
    pub(crate) fn is_outage(&self) -> bool {
        matches!(self.kind, RecordKind::Check | RecordKind::Adverts | RecordKind::ClientProbe)
    }

    pub(crate) fn is_hiccup(&self) -> bool {
        matches!(self.kind, RecordKind::Hiccup | RecordKind::SilentMaster)
    }
}

impl From<OutageSource> for RecordKind {
    fn from(source: OutageSource) -> Self {
        match source {
            OutageSource::Adverts => Self::Adverts,
            OutageSource::Check => Self::Check,
            OutageSource::ClientProbe => Self::ClientProbe,
        }
    }
}

/// Returns `None` if the node has only lost the election with its configured priority.
fn describe_departure(reason: Reason, cause: Option<Redacted>) -> Option<String> {
    let summary = reason_text(reason.code(), "");
    match (reason, cause) {
        (Reason::HigherPriority(..) | Reason::Group, None) => None,
        (_, None) => Some(summary),
        (_, Some(cause)) if cause.contains(REQUESTED_BY) => Some(summary),
        (Reason::ClientProbe(_), Some(cause)) => Some(format!("{summary}: {cause}")),
        (_, Some(cause)) => Some(cause.to_string()),
    }
}
