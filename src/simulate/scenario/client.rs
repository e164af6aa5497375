//! What the simulated client of a VIP has seen, as a part of the report.

use std::fmt;
use std::time::Duration;

use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

use super::time::{Time, periods};
use crate::lan::{Client, RequestOutcome, START_TIME};

/// The periods in which a client got no answer. The time before its first answer does not count.
#[derive(Clone, Debug, Default)]
pub(super) struct ClientReport {
    pub(super) outages: Vec<Outage>,
    pub(super) first_answer: Option<Time>,
    /// Whether a holder of the VIP has dropped requests before the first answer.
    was_dropped: bool,
}

/// A period in which a client got no answer for one reason.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Outage {
    pub(super) from: Time,
    pub(super) to: Time,
    #[serde(flatten)]
    pub(super) cause: OutageCause,
}

#[derive(Clone, Debug, Serialize)]
#[serde(tag = "cause", rename_all = "snake_case")]
pub(super) enum OutageCause {
    NoHolder,
    Misdirected,
    Dropped { node: String },
    CheckFails { node: String, check: String },
    NoResource { node: String },
}

impl ClientReport {
    /// Summarizes the timeline of `client` in a scenario that ends at `end`.
    pub(super) fn new(client: &Client, nodes: &[String], end: Time) -> Self {
        let mut timeline = Vec::new();
        for (at, outcome) in client.timeline() {
            timeline.push((Time(at.since(START_TIME)), OutageCause::of(outcome, nodes)));
        }

        let mut report = Self::default();
        for (from, to, cause) in periods(&timeline, end) {
            match cause {
                None => drop(report.first_answer.get_or_insert(from)),
                Some(cause) if report.first_answer.is_some() => {
                    report.outages.push(Outage { from, to, cause: cause.clone() });
                }
                Some(cause) => report.was_dropped |= matches!(cause, OutageCause::Dropped { .. }),
            }
        }
        report
    }

    /// Returns the total length of the outages, or `None` if the client was never answered.
    pub(super) fn unanswered(&self) -> Option<Time> {
        let total: Duration = self.outages.iter().map(|outage| outage.length().0).sum();
        self.first_answer.map(|_| Time(total))
    }

    /// Describes the total time without an answer, as a predicate of "the client".
    pub(super) fn summary(&self) -> String {
        match (self.unanswered(), self.first_answer) {
            (Some(total), Some(first)) => {
                format!("was unanswered for {total} in total after its first answer at {first}")
            }
            _ if self.was_dropped => {
                "was never answered, because `vrrp_strict` or `no_accept` drops its requests; \
                                      for a router's VIP, use `--expect 'unserved<DURATION'`"
                    .to_owned()
            }
            _ => "was never answered".to_owned(),
        }
    }
}

impl Serialize for ClientReport {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("ClientReport", 2)?;
        fields.serialize_field("unanswered_seconds", &self.unanswered())?;
        fields.serialize_field("outages", &self.outages)?;
        fields.end()
    }
}

impl Outage {
    pub(super) fn length(&self) -> Time {
        Time(self.to.0.saturating_sub(self.from.0))
    }
}

impl OutageCause {
    fn of(outcome: &RequestOutcome, nodes: &[String]) -> Option<Self> {
        match outcome {
            RequestOutcome::Answered => None,
            RequestOutcome::NoHolder => Some(Self::NoHolder),
            RequestOutcome::Misdirected => Some(Self::Misdirected),
            RequestOutcome::Dropped { host } => Some(Self::Dropped { node: nodes[*host].clone() }),
            RequestOutcome::CheckFails { host, check } => {
                Some(Self::CheckFails { node: nodes[*host].clone(), check: check.clone() })
            }
            RequestOutcome::NoResource { host } => Some(Self::NoResource { node: nodes[*host].clone() }),
        }
    }
}

impl fmt::Display for OutageCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoHolder => f.write_str("no node holds the VIP"),
            Self::Misdirected => f.write_str("the requests do not reach a node that holds the VIP"),
            Self::Dropped { node } => {
                write!(f, "the requests reach {node}, where `vrrp_strict` or `no_accept` drops them")
            }
            Self::CheckFails { node, check } => {
                write!(f, "the requests reach {node}, where check {check} fails")
            }
            Self::NoResource { node } => {
                write!(f, "the requests reach {node}, which lacks the exclusive resource")
            }
        }
    }
}
