//! The parsed `global_defs` blocks.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use vrrpd_model::config::{Command, Gaps, GlobalDefs};
use vrrpd_model::units::Version;

use super::announcements::GarpDefaults;
use super::located::Located;
use super::notification::NotifyDefaults;
use crate::problem_kind::ProblemKind;
use crate::text::Position;

/// The global settings before validation, including the defaults for instances.
#[derive(Debug, Default)]
pub(crate) struct GlobalDraft {
    pub(crate) model: GlobalDefs,
    pub(crate) vrrp: VrrpDefaults,
    pub(crate) garp: GarpDefaults,
    /// Minimum intervals between address announcements (`vrrp_garp_interval`, `vrrp_gna_interval`).
    pub(crate) announce_gaps: Gaps,
    /// Whether there is a `vrrp_garp_interval` line, which overrides the interval that `probe` implies.
    pub(crate) has_garp_interval: bool,
    pub(crate) lower_prio_no_advert: bool,
    pub(crate) higher_prio_send_advert: bool,
    pub(crate) fast_handover: Option<bool>,
    pub(crate) drain_connections: Option<Duration>,
    pub(crate) owner_ignore_adverts: bool,
    pub(crate) check_unicast_src: bool,
    pub(crate) skip_check_adv_addr: bool,
    pub(crate) v3_checksum_as_v2: bool,
    pub(crate) strict: bool,
    /// `vmac_prefix`: name prefix of the instances' VMAC interfaces.
    pub(crate) vmac_prefix: Option<String>,
    /// `vmac_addr_prefix`: name prefix of the VMAC interfaces that only hold VIPs.
    pub(crate) vmac_addr_prefix: Option<String>,
    pub(crate) notify: NotifyDefaults,
    /// Default receive buffer size of an instance (`vrrp_rx_bufs_policy`, `vrrp_rx_bufs_multiplier`).
    pub(crate) receive_buffers: ReceiveBuffers,
    /// `reload_check_config`: every reported problem is fatal.
    pub(crate) all_problems_fatal: bool,
    /// Whether the `vrrp_ipsets` keyword has been seen, so that its warning is reported only once.
    pub(crate) has_ipsets: bool,
    /// Where the `script_user` keyword occurs in the configuration file.
    pub(crate) script_user: Option<Position>,
    /// Source position of the `lvs_sync_daemon` keyword.
    pub(crate) sync_daemon: Option<Position>,
    /// The problem to report if `script_user` does not exist on this host. Scripts without their own user
    /// must then not fall back to root.
    pub(crate) unknown_script_user: Option<Located<ProblemKind>>,
    /// Time limit of the startup script (`startup_script_timeout`).
    pub(crate) startup_timeout: Option<Duration>,
    /// Time limit of the shutdown script (`shutdown_script_timeout`).
    pub(crate) shutdown_timeout: Option<Duration>,
    /// The startup and shutdown scripts, and the scripts that read the notify FIFOs.
    pub(crate) scripts: Vec<GlobalScript>,
}

/// The VRRP settings of `global_defs` that apply to instances that do not set their own.
#[derive(Debug)]
pub(crate) struct VrrpDefaults {
    pub(crate) version: Version,
    pub(crate) group4: Ipv4Addr,
    pub(crate) group6: Ipv6Addr,
    pub(crate) down_timer_adverts: u8,
}

impl Default for VrrpDefaults {
    fn default() -> Self {
        let (group4, group6) = (Ipv4Addr::new(224, 0, 0, 18), Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12));
        Self { version: Version::V2, group4, group6, down_timer_adverts: 3 }
    }
}

/// A script from `global_defs`: the startup script, the shutdown script, or a script that reads a notify
/// FIFO.
#[derive(Clone, Debug)]
pub(crate) struct GlobalScript {
    pub(crate) keyword: &'static str,
    pub(crate) command: Located<Command>,
    /// Whether keepalived finds no user for this script although `enable_script_security` is set. It considers only the
    /// script's own line and the lines before it, so a later `script_user` does not count.
    pub(crate) lacks_user: bool,
}

/// The default size of an instance's receive buffer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReceiveBuffers {
    pub(crate) policy: ReceivePolicy,
    /// `vrrp_rx_bufs_multiplier`: number of packets that the buffer holds under the `ADVERT` and `MTU`
    /// policies.
    pub(crate) packets: u32,
}

impl Default for ReceiveBuffers {
    fn default() -> Self {
        Self { policy: ReceivePolicy::Kernel, packets: 3 }
    }
}

/// An argument of `vrrp_rx_bufs_policy`. If several are configured, later variants of this enum take precedence over
/// earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ReceivePolicy {
    /// Use the kernel's default receive buffer size.
    Kernel,
    /// `ADVERT`: size the buffer by the instance's advert size.
    Advert,
    /// `MTU`: size the buffer by the interface's MTU.
    Mtu,
    /// Use a fixed receive buffer size in bytes.
    Bytes(u32),
}
