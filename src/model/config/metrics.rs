//! Settings of the Prometheus endpoint.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

/// The `metrics` and `metrics_names` keywords.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metrics {
    /// TCP addresses to serve metrics on, in addition to the Unix socket. There are at most [`Self::MOST`].
    pub addresses: Vec<SocketAddr>,
    /// The metric naming schemes to export.
    pub names: Vec<MetricNames>,
}

/// A naming scheme for Prometheus metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MetricNames {
    /// vrrpd's own metric names.
    Vrrpd,
    /// The metric names of github.com/mehdy/keepalived-exporter.
    Mehdy,
    /// The metric names of github.com/gen2brain/keepalived_exporter.
    Gen2brain,
}

impl Metrics {
    /// Maximum number of listen addresses for metrics.
    pub const MOST: usize = 4;
}

impl Default for Metrics {
    fn default() -> Self {
        Self { addresses: Vec::new(), names: vec![MetricNames::Vrrpd, MetricNames::Mehdy] }
    }
}

impl MetricNames {
    /// The name of each scheme, as used in the configuration and in HTTP requests.
    pub const WORDS: [(&'static str, Self); 3] =
        [("vrrpd", Self::Vrrpd), ("mehdy", Self::Mehdy), ("gen2brain", Self::Gen2brain)];

    /// Looks up a naming scheme by its name.
    pub fn named(word: &str) -> Option<Self> {
        Self::WORDS.iter().find(|(known, _)| *known == word).map(|(_, names)| *names)
    }
}
