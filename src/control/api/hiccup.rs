//! The recent hiccups in an instance's status.

use serde::{Deserialize, Serialize};
use vrrpd_proto::vrrp;

use super::common::{Timestamp, WallClock};

/// A pause of a master, or a brief failure that has moved the VIPs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Hiccup {
    /// When the hiccup began.
    pub at: Timestamp,
    /// How long the hiccup lasted.
    pub seconds: f64,
    /// The cause of the hiccup. The old master reports `pause`, `check`, `link` or `lost_adverts`, and the node that
    /// took over reports `silent_master`.
    pub kind: String,
    /// A description of the hiccup, for the operator.
    pub detail: String,
}

impl Hiccup {
    pub(crate) fn of(hiccup: &vrrp::Hiccup, clock: WallClock) -> Self {
        Self {
            at: clock.at(hiccup.began()),
            seconds: hiccup.length().as_millis() as f64 / 1000.0,
            kind: hiccup.cause().code().to_owned(),
            detail: hiccup.to_string(),
        }
    }
}
