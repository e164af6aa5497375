//! The gratuitous ARP and neighbour advertisement settings of `global_defs` and of an instance, as parsed.

use vrrpd_model::config::ExtraAnnouncements;

/// The global gratuitous ARP settings (`vrrp_garp_*`). Times are in seconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GarpDefaults {
    pub(crate) delay: u32,
    pub(crate) repeat: Option<u32>,
    pub(crate) refresh: u32,
    pub(crate) refresh_repeat: u32,
    pub(crate) lower_prio_delay: Option<u32>,
    pub(crate) lower_prio_repeat: Option<u32>,
    pub(crate) extra: Option<ExtraAnnouncements>,
}

impl GarpDefaults {
    /// Returns `vrrp_garp_master_repeat`, or its default.
    pub(crate) fn repeat(&self) -> u32 {
        self.repeat.unwrap_or(5)
    }
}

impl Default for GarpDefaults {
    fn default() -> Self {
        Self {
            delay: 5,
            repeat: None,
            refresh: 0,
            refresh_repeat: 1,
            lower_prio_delay: None,
            lower_prio_repeat: None,
            extra: None,
        }
    }
}

/// The gratuitous ARP settings of an instance (`garp_*`). Times are in seconds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct GarpDraft {
    pub(crate) delay: Option<u32>,
    pub(crate) repeat: Option<u32>,
    pub(crate) refresh: Option<u32>,
    pub(crate) refresh_repeat: Option<u32>,
    pub(crate) lower_prio_delay: Option<u32>,
    pub(crate) lower_prio_repeat: Option<u32>,
    /// `garp_extra_if`: periodic announcements on other VIP interfaces. `Some(None)` if an interval of 0
    /// disables them.
    pub(crate) extra: Option<Option<ExtraAnnouncements>>,
}
