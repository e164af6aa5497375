//! `disable_local_igmp`: suppresses IGMP reports for link-local multicast groups, such as VRRP's.

use std::fs;

use serde::{Deserialize, Serialize};
use tracing::{debug, warn};

/// The sysctl that controls link-local IGMP reports in this network namespace.
const SETTING: &str = "/proc/sys/net/ipv4/igmp_link_local_mcast_reports";

/// Remembers whether vrrpd has disabled link-local IGMP reports, so that it can restore them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LocalIgmp {
    changed: bool,
}

impl LocalIgmp {
    /// Disables link-local IGMP reports. If they are already disabled, [`Self::restore`] leaves them so.
    pub fn disable(&mut self) {
        let disable = |value: String| {
            if value.trim() == "0" { Ok(false) } else { fs::write(SETTING, "0").map(|()| true) }
        };
        match fs::read_to_string(SETTING).and_then(disable) {
            Ok(changed) => self.changed |= changed,
            Err(error) => warn!("cannot apply `disable_local_igmp`: {error}"),
        }
    }

    /// Enables link-local IGMP reports again if [`Self::disable`] changed the setting.
    pub fn restore(&mut self) {
        if std::mem::take(&mut self.changed)
            && let Err(error) = fs::write(SETTING, "1")
        {
            debug!("cannot enable link-local IGMP reports again: {error}");
        }
    }
}
