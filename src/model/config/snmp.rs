//! `snmp_socket`, `enable_snmp_*`, `enable_traps`: what managers may ask for, and by whom.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// How this node appears in SNMP.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snmp {
    /// `snmp_socket`: where the agent listens for those who know more than it; `None` is net-snmp's own place.
    pub socket: Option<String>,
    /// `enable_snmp_vrrp`: instances in KEEPALIVED-MIB.
    pub vrrp: bool,
    /// `enable_snmp_checker`: virtual servers in KEEPALIVED-MIB.
    pub checkers: bool,
    /// `enable_snmp_rfcv2`: VRRP-MIB (RFC 2787).
    pub rfc_v2: bool,
    /// `enable_snmp_rfcv3`: VRRPV3-MIB (RFC 6527).
    pub rfc_v3: bool,
    /// `enable_traps`.
    pub traps: bool,
    /// `snmp_vs_stats_update_interval`: how old counters of virtual servers may be; `None` for [`Self::STATISTICS`].
    pub server_statistics: Option<Duration>,
    /// `snmp_rs_stats_update_interval`: the same for real servers; `None` for that of virtual servers.
    pub real_server_statistics: Option<Duration>,
    /// `smtp_alert`, `smtp_alert_vrrp`, `smtp_alert_checker`, as far as they are given: it is shown.
    pub mail_alerts: [Option<bool>; 3],
}

impl Snmp {
    /// Where net-snmp listens.
    pub const SOCKET: &str = "/var/agentx/master";
    /// Default of `snmp_vs_stats_update_interval`.
    pub const STATISTICS: Duration = Duration::from_secs(5);

    /// Whether anything is to be seen.
    pub fn is_on(&self) -> bool {
        self.vrrp || self.checkers || self.rfc_v2 || self.rfc_v3
    }

    /// `-x`: all of it.
    pub fn show_everything(&mut self) {
        (self.vrrp, self.checkers, self.rfc_v2, self.rfc_v3) = (true, true, true, true);
    }
}
