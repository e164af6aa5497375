//! What Prometheus finds, and where.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

/// `metrics`, `metrics_names`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metrics {
    /// Where to answer beside the unix socket; at most [`Self::MOST`].
    pub addresses: Vec<SocketAddr>,
    /// Whose names the series have.
    pub names: Vec<MetricNames>,
}

/// Somebody's names for what is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MetricNames {
    /// Ours.
    Vrrpd,
    /// Those of github.com/mehdy/keepalived-exporter.
    Mehdy,
    /// Those of github.com/gen2brain/keepalived_exporter.
    Gen2brain,
}

impl Metrics {
    /// Addresses that there may be.
    pub const MOST: usize = 4;
}

impl Default for Metrics {
    fn default() -> Self {
        Self { addresses: Vec::new(), names: vec![MetricNames::Vrrpd, MetricNames::Mehdy] }
    }
}

impl MetricNames {
    /// The words by which a configuration and a request name them.
    pub const WORDS: [(&'static str, Self); 3] =
        [("vrrpd", Self::Vrrpd), ("mehdy", Self::Mehdy), ("gen2brain", Self::Gen2brain)];

    /// Those of this word.
    pub fn named(word: &str) -> Option<Self> {
        Self::WORDS.iter().find(|(known, _)| *known == word).map(|(_, names)| *names)
    }
}
