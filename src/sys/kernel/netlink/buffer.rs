//! Sets the receive buffer size of netlink sockets.

use std::os::fd::AsFd;

use nix::sys::socket::{getsockopt, setsockopt, sockopt};
use tracing::warn;
use vrrpd_model::config::ReceiveBuffer;

/// Maximum socket buffer size that can be requested. The kernel doubles the value, which must still fit a C `int`.
const MAX_SIZE: u32 = i32::MAX.cast_unsigned() / 2;

/// Sets the receive buffer of `socket`, unless the `wanted` size is 0.
///
/// Exceeding `net.core.rmem_max` requires `force` and CAP_NET_ADMIN in the initial user namespace.
pub(crate) fn set_receive_buffer(socket: &impl AsFd, wanted: ReceiveBuffer) {
    if wanted.bytes == 0 {
        return;
    }
    let bytes = wanted.bytes.min(MAX_SIZE) as usize;
    let forced = wanted.force && setsockopt(socket, sockopt::RcvBufForce, &bytes).is_ok();
    if !forced && let Err(error) = setsockopt(socket, sockopt::RcvBuf, &bytes) {
        warn!("cannot set the receive buffer size of a netlink socket: {error}");
    }
    if getsockopt(socket, sockopt::RcvBuf).is_ok_and(|given| given / 2 < bytes) {
        warn!(
            "the receive buffer of a netlink socket is smaller than the configured {bytes} bytes; raise \
             net.core.rmem_max"
        );
    }
}

#[cfg(test)]
mod tests {
    use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, socket};

    use super::*;

    #[test]
    fn buffer_size_is_applied_and_0_keeps_the_default() {
        let flags = SockFlag::SOCK_CLOEXEC;
        let netlink =
            socket(AddressFamily::Netlink, SockType::Raw, flags, SockProtocol::NetlinkRoute).unwrap();
        let size = || getsockopt(&netlink, sockopt::RcvBuf).unwrap();
        let default = size();
        set_receive_buffer(&netlink, ReceiveBuffer { bytes: 0, force: true });
        assert_eq!(size(), default);
        set_receive_buffer(&netlink, ReceiveBuffer { bytes: 40_000, force: false });
        assert_eq!(size(), 80_000);
        set_receive_buffer(&netlink, ReceiveBuffer { bytes: u32::MAX, force: false });
        assert!(size() > 80_000, "as much as the host allows");
    }
}
