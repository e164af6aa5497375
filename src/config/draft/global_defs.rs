//! What `global_defs` said, with the defaults of instances.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use vrrpd_model::config::{Command, Gaps, GlobalDefs, TimedCommand};
use vrrpd_model::units::Version;

use super::announcements::GarpDefaults;
use super::located::Located;
use super::notification::NotifyDefaults;
use crate::fault::Fault;
use crate::text::Position;

/// `global_defs`, with the defaults of instances.
#[derive(Debug)]
pub(crate) struct GlobalDraft {
    pub(crate) model: GlobalDefs,
    pub(crate) version: Version,
    pub(crate) group4: Ipv4Addr,
    pub(crate) group6: Ipv6Addr,
    pub(crate) garp: GarpDefaults,
    /// `vrrp_garp_interval` and `vrrp_gna_interval`.
    pub(crate) announce_gaps: Gaps,
    pub(crate) down_timer_adverts: u8,
    pub(crate) lower_prio_no_advert: bool,
    pub(crate) higher_prio_send_advert: bool,
    pub(crate) owner_ignore_adverts: bool,
    pub(crate) check_unicast_src: bool,
    pub(crate) skip_check_adv_addr: bool,
    pub(crate) v3_checksum_as_v2: bool,
    pub(crate) strict: bool,
    /// `vmac_prefix`.
    pub(crate) vmac_prefix: Option<String>,
    /// `vmac_addr_prefix`.
    pub(crate) vmac_addr_prefix: Option<String>,
    pub(crate) notify: NotifyDefaults,
    /// `vrrp_rx_bufs_policy` and `vrrp_rx_bufs_multiplier`.
    pub(crate) receive_buffers: ReceiveBuffers,
    /// `reload_check_config`: any reported fault ends the daemon.
    pub(crate) every_fault_ends: bool,
    /// Where `script_user` stands.
    pub(crate) script_user: Option<Position>,
    /// Where `lvs_sync_daemon` stands.
    pub(crate) sync_daemon: Option<Position>,
    /// `script_user` names nobody whom this host knows: scripts without a user of their own must not run as root instead.
    pub(crate) unknown_script_user: Option<Located<Fault>>,
    /// `startup_script_timeout`.
    pub(crate) startup_timeout: Duration,
    /// `shutdown_script_timeout`.
    pub(crate) shutdown_timeout: Duration,
    /// Scripts of the daemon and readers of FIFOs.
    pub(crate) scripts: Vec<GlobalScript>,
}

impl Default for GlobalDraft {
    fn default() -> Self {
        Self {
            model: GlobalDefs::default(),
            version: Version::V2,
            group4: Ipv4Addr::new(224, 0, 0, 18),
            group6: Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12),
            garp: GarpDefaults::default(),
            announce_gaps: Gaps::default(),
            down_timer_adverts: 3,
            lower_prio_no_advert: false,
            higher_prio_send_advert: false,
            owner_ignore_adverts: false,
            check_unicast_src: false,
            skip_check_adv_addr: false,
            v3_checksum_as_v2: false,
            strict: false,
            vmac_prefix: None,
            vmac_addr_prefix: None,
            notify: NotifyDefaults::default(),
            receive_buffers: ReceiveBuffers::default(),
            every_fault_ends: false,
            startup_timeout: TimedCommand::TIMEOUT,
            shutdown_timeout: TimedCommand::TIMEOUT,
            scripts: Vec::new(),
            script_user: None,
            sync_daemon: None,
            unknown_script_user: None,
        }
    }
}

/// A script of the whole daemon.
#[derive(Clone, Debug)]
pub(crate) struct GlobalScript {
    pub(crate) keyword: &'static str,
    pub(crate) command: Located<Command>,
    /// `enable_script_security` stood before it and no user did: keepalived decides when it reads the line.
    pub(crate) nobody: bool,
}

/// How large the receive buffer of an instance is that does not say it itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReceiveBuffers {
    pub(crate) policy: ReceivePolicy,
    /// `vrrp_rx_bufs_multiplier`: packets of which there is room, by a policy that speaks of packets.
    pub(crate) packets: u32,
}

impl Default for ReceiveBuffers {
    fn default() -> Self {
        Self { policy: ReceivePolicy::Kernel, packets: 3 }
    }
}

/// The word of `vrrp_rx_bufs_policy`; of several, the last of this list counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ReceivePolicy {
    /// The kernel's default.
    Kernel,
    /// `ADVERT`: our own adverts.
    Advert,
    /// `MTU`: packets as large as the interface takes.
    Mtu,
    /// Bytes.
    Bytes(u32),
}
