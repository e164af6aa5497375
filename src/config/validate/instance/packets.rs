//! Advert sizes and receive buffer sizes.

use vrrpd_model::config::{Authentication, HmacMode};
use vrrpd_model::units::{Family, Version};

use super::basics::Basics;
use crate::context::Context;
use crate::draft::{GlobalDraft, InstanceDraft, ReceivePolicy};

/// Size in bytes of an advert without its addresses: IP header, VRRP header and authentication.
pub(super) fn overhead(basics: Basics, authentication: &Authentication) -> usize {
    const VRRP_HEADER: usize = 8;
    let ip_header = match basics.family {
        Family::V4 => 20,
        Family::V6 => 40,
    };
    // VRRPv2 always includes the authentication data field.
    let data = if basics.version == Version::V2 { 8 } else { 0 };
    let authentication_len = match authentication {
        Authentication::None | Authentication::Pass(_) => 0,
        Authentication::Ah(_) => 24,
        Authentication::Hmac(hmac) if hmac.mode == HmacMode::ReceiveOnly => 0,
        Authentication::Hmac(_) => 28,
    };
    ip_header + VRRP_HEADER + data + authentication_len
}

/// Returns the MTU of the instance's interface, or 1500 if it is unknown.
pub(super) fn mtu(draft: &InstanceDraft, context: &Context<'_>) -> u32 {
    const DEFAULT: u32 = 1500;
    let link = draft.interface.as_ref().and_then(|name| context.host.link(&name.value));
    link.map_or(DEFAULT, |link| link.mtu)
}

/// Returns the receive buffer size from `kernel_rx_buf_size`, or else from `vrrp_rx_bufs_policy`.
pub(super) fn receive_buffer(
    draft: &InstanceDraft,
    basics: Basics,
    authentication: &Authentication,
    global: &GlobalDraft,
    context: &Context<'_>,
) -> Option<u32> {
    let own = draft.receive_buffer.filter(|bytes| *bytes > 0);
    if own.is_some() {
        return own;
    }
    let buffers = global.receive_buffers;
    let packet = match buffers.policy {
        ReceivePolicy::Kernel => return None,
        ReceivePolicy::Bytes(bytes) => return Some(bytes),
        ReceivePolicy::Mtu => mtu(draft, context),
        ReceivePolicy::Advert => {
            let list = draft.addresses.len() * basics.family.address_len();
            u32::try_from(overhead(basics, authentication) + list).unwrap_or(u32::MAX)
        }
    };
    Some(packet.saturating_mul(buffers.packets))
}
