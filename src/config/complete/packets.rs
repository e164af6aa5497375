//! Advert sizes, receive buffer sizes and checksum compatibility.

use vrrpd_model::config::{Authentication, HmacMode, OldChecksum};
use vrrpd_model::units::{Family, Priority, Version};

use super::instance::{Basics, Block};
use crate::draft::ReceivePolicy;

impl Block<'_, '_> {
    /// Size in bytes of an advert without its addresses: IP header, VRRP header and authentication.
    pub(super) fn overhead(basics: Basics, authentication: &Authentication) -> usize {
        const VRRP_HEADER: usize = 8;
        let ip_header = match basics.family {
            Family::V4 => 20,
            Family::V6 => 40,
        };
        // VRRPv2 always includes the authentication data field.
        let data = if basics.version == Version::V2 { 8 } else { 0 };
        let sealed = match authentication {
            Authentication::None | Authentication::Pass(_) => 0,
            Authentication::Ah(_) => 24,
            Authentication::Hmac(hmac) if hmac.mode == HmacMode::ReceiveOnly => 0,
            Authentication::Hmac(_) => 28,
        };
        ip_header + VRRP_HEADER + data + sealed
    }

    /// Returns the MTU of the instance's interface, or 1500 if it is unknown.
    pub(super) fn mtu(&self) -> u32 {
        const DEFAULT: u32 = 1500;
        let link = self.draft.interface.as_ref().and_then(|name| self.context.host.link(&name.value));
        link.map_or(DEFAULT, |link| link.mtu)
    }

    /// Returns the receive buffer size from `kernel_rx_buf_size`, or else from `vrrp_rx_bufs_policy`.
    pub(super) fn receive_buffer(&self, basics: Basics, authentication: &Authentication) -> Option<u32> {
        let own = self.draft.receive_buffer.filter(|bytes| *bytes > 0);
        if own.is_some() {
            return own;
        }
        let buffers = self.global.receive_buffers;
        let packet = match buffers.policy {
            ReceivePolicy::Kernel => return None,
            ReceivePolicy::Bytes(bytes) => return Some(bytes),
            ReceivePolicy::Mtu => self.mtu(),
            ReceivePolicy::Advert => {
                let list = self.draft.addresses.len() * basics.family.address_len();
                u32::try_from(Self::overhead(basics, authentication) + list).unwrap_or(u32::MAX)
            }
        };
        Some(packet.saturating_mul(buffers.packets))
    }

    /// Resolves `old_unicast_checksum`, which applies only to VRRPv3 over IPv4.
    pub(super) fn old_checksum(&self) -> OldChecksum {
        match self.draft.old_unicast_checksum {
            None => OldChecksum::Accepted(self.global.group4),
            Some(true) => OldChecksum::Sent(self.global.group4),
            Some(false) => OldChecksum::Never,
        }
    }

    /// Resolves `timer_expired_backup`. It requires `nopreempt`, because a preempting instance would become
    /// MASTER again immediately.
    pub(super) fn timer_expired_backup(&mut self) -> Option<Priority> {
        let best = self.draft.timer_expired_backup.take()?;
        if self.draft.nopreempt.is_none() {
            self.adjusted(best.place, "timer_expired_backup", "needs `nopreempt` and is left out");
            return None;
        }
        Some(best.value)
    }
}
