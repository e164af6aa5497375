//! The idle timeouts of IPVS connections.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The idle timeouts of IPVS connections (`lvs_timeouts`). When setting them, zero leaves a timeout
/// unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeouts {
    pub tcp: Duration,
    /// The timeout for TCP connections after a FIN.
    pub tcp_fin: Duration,
    pub udp: Duration,
}
