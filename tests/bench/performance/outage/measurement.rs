//! The figures of one trial, and those of all rounds of a scenario.

use std::collections::BTreeMap;
use std::io;

use serde::{Deserialize, Serialize};

use super::scenario::Scenario;
use crate::table::Samples;

/// All figures but `Takeovers` are in milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Figure {
    Detection,
    Handover,
    Outage,
    TcpGap,
    Overlap,
    Takeovers,
    Resolution,
}

impl Figure {
    pub(super) const ALL: [Self; 7] = [
        Self::Detection,
        Self::Handover,
        Self::Outage,
        Self::TcpGap,
        Self::Overlap,
        Self::Takeovers,
        Self::Resolution,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Detection => "detection",
            Self::Handover => "handover",
            Self::Outage => "UDP outage",
            Self::TcpGap => "TCP gap",
            Self::Overlap => "on two nodes",
            Self::Takeovers => "takeovers",
            Self::Resolution => "resolution",
        }
    }

    pub(super) fn definition(self) -> &'static str {
        match self {
            Self::Detection => {
                "ms until the check fails, the backup times out, or an advert crosses the healed link"
            }
            Self::Handover => "ms without UDP replies after the detection",
            Self::Outage => "ms without UDP replies in total; 0 means that no request was lost",
            Self::TcpGap => {
                "longest time between TCP replies in ms, at least 5; the client reconnects after each move"
            }
            Self::Overlap => "ms for which both nodes held the VIP, in total",
            Self::Takeovers => "how often a node added the VIP",
            Self::Resolution => "longest time between UDP requests in ms, which is 5 on an idle machine",
        }
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Measurement(BTreeMap<Figure, f64>);

impl Measurement {
    /// Records a figure of one VIP. The worst VIP of a sync group determines its result.
    pub(super) fn record(&mut self, figure: Figure, value: f64) {
        let worst = self.0.entry(figure).or_insert(value);
        *worst = worst.max(value);
    }
}

/// The rounds of one scenario.
pub(super) struct Series {
    scenario: Scenario,
    measurements: Vec<Measurement>,
    errors: Vec<io::Error>,
}

impl Series {
    pub(super) fn new(scenario: Scenario) -> Self {
        Self { scenario, measurements: Vec::new(), errors: Vec::new() }
    }

    pub(super) fn push(&mut self, round: io::Result<Measurement>) {
        match round {
            Ok(measurement) => self.measurements.push(measurement),
            Err(error) => self.errors.push(error),
        }
    }

    pub(super) fn scenario(&self) -> Scenario {
        self.scenario
    }

    pub(super) fn first_error(&self) -> Option<&io::Error> {
        self.errors.first()
    }

    pub(super) fn samples(&self, figure: Figure) -> Samples {
        self.measurements.iter().map(|measurement| measurement.0[&figure]).collect()
    }

    pub(super) fn has_same_event(&self, other: &Self) -> bool {
        self.scenario.event() == other.scenario.event()
    }
}
