//! SNMP settings: `snmp_socket`, `enable_snmp_*` and `enable_traps`.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Settings of the SNMP subagent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snmp {
    /// `snmp_socket`: address of the AgentX master agent. `None` means net-snmp's default.
    pub socket: Option<String>,
    /// `enable_snmp_vrrp`: export the VRRP instances in KEEPALIVED-MIB.
    pub vrrp: bool,
    /// `enable_snmp_checker`: export the virtual servers in KEEPALIVED-MIB.
    pub checkers: bool,
    /// `enable_snmp_rfcv2`: VRRP-MIB (RFC 2787).
    pub rfc_v2: bool,
    /// `enable_snmp_rfcv3`: VRRPV3-MIB (RFC 6527).
    pub rfc_v3: bool,
    /// `enable_traps`: send SNMP traps.
    pub traps: bool,
    /// `snmp_vs_stats_update_interval`: maximum age of cached virtual server counters. `None` means
    /// [`Self::STATISTICS`].
    pub server_statistics: Option<Duration>,
    /// `snmp_rs_stats_update_interval`: maximum age of cached real server counters. `None` means the value
    /// for virtual servers.
    pub real_server_statistics: Option<Duration>,
    /// The configured values of `smtp_alert`, `smtp_alert_vrrp` and `smtp_alert_checker`, kept only to be
    /// reported by SNMP.
    pub mail_alerts: [Option<bool>; 3],
}

impl Snmp {
    /// net-snmp's default AgentX socket.
    pub const SOCKET: &str = "/var/agentx/master";
    /// Default of `snmp_vs_stats_update_interval`.
    pub const STATISTICS: Duration = Duration::from_secs(5);

    /// Whether any MIB is enabled.
    pub fn is_on(&self) -> bool {
        self.vrrp || self.checkers || self.rfc_v2 || self.rfc_v3
    }

    /// Enables all MIBs, as the `-x` option does.
    pub fn show_everything(&mut self) {
        self.vrrp = true;
        self.checkers = true;
        self.rfc_v2 = true;
        self.rfc_v3 = true;
    }
}
