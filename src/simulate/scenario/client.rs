//! What the simulated client of a VIP has seen, as a part of the report.

use std::fmt;
use std::time::Duration;

use serde::Serialize;

use super::time::{Time, periods};
use crate::lan::{Client, RequestOutcome, START_TIME};

/// The periods in which a client got no answer. The time before its first answer does not count.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct ClientReport {
    /// The total length of the outages, or `None` if the client was never answered.
    #[serde(rename = "unanswered_seconds")]
    pub(super) unanswered: Option<Time>,
    pub(super) outages: Vec<Outage>,
    #[serde(skip)]
    pub(super) first_answer: Option<Time>,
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
                Some(_) => {}
            }
        }

        if report.first_answer.is_some() {
            let total: Duration = report.outages.iter().map(|outage| outage.length().0).sum();
            report.unanswered = Some(Time(total));
        }
        report
    }

    /// Describes the total time without an answer, as a predicate of "the client".
    pub(super) fn summary(&self) -> String {
        match (self.unanswered, self.first_answer) {
            (Some(total), Some(first)) => {
                format!("was unanswered for {total} in total after its first answer at {first}")
            }
            _ => "was never answered".to_owned(),
        }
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
            Self::CheckFails { node, check } => {
                write!(f, "the requests reach {node}, where check {check} fails")
            }
            Self::NoResource { node } => {
                write!(f, "the requests reach {node}, which lacks the exclusive resource")
            }
        }
    }
}
