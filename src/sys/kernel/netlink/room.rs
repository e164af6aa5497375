//! How much the kernel may tell a netlink socket before somebody reads.

use std::os::fd::AsFd;

use nix::sys::socket::{getsockopt, setsockopt, sockopt};
use tracing::warn;
use vrrpd_model::config::ReceiveBuffer;

/// The kernel doubles the size, in a C int.
const MOST: u32 = i32::MAX.cast_unsigned() / 2;

/// Gives the socket the receive buffer that is `wanted`, if one is.
///
/// Beyond `net.core.rmem_max` that takes `force` and CAP_NET_ADMIN over the initial namespace; else the limit counts.
pub(in super::super) fn set_receive_buffer(socket: &impl AsFd, wanted: ReceiveBuffer) {
    if wanted.bytes == 0 {
        return;
    }
    let bytes = wanted.bytes.min(MOST) as usize;
    let forced = wanted.force && setsockopt(socket, sockopt::RcvBufForce, &bytes).is_ok();
    if !forced && let Err(error) = setsockopt(socket, sockopt::RcvBuf, &bytes) {
        warn!("a netlink socket keeps its receive buffer: {error}");
    }
    if getsockopt(socket, sockopt::RcvBuf).is_ok_and(|given| given / 2 < bytes) {
        warn!("a netlink socket gets less than the {bytes} bytes asked for; see net.core.rmem_max");
    }
}

#[cfg(test)]
mod tests {
    use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, socket};

    use super::*;

    #[test]
    fn a_socket_has_the_room_that_is_asked_for_and_keeps_its_own_for_0() {
        let flags = SockFlag::SOCK_CLOEXEC;
        let netlink =
            socket(AddressFamily::Netlink, SockType::Raw, flags, SockProtocol::NetlinkRoute).unwrap();
        let room = || getsockopt(&netlink, sockopt::RcvBuf).unwrap();
        let usual = room();
        set_receive_buffer(&netlink, ReceiveBuffer { bytes: 0, force: true });
        assert_eq!(room(), usual);
        set_receive_buffer(&netlink, ReceiveBuffer { bytes: 40_000, force: false });
        assert_eq!(room(), 80_000);
        set_receive_buffer(&netlink, ReceiveBuffer { bytes: u32::MAX, force: false });
        assert!(room() > 80_000, "as much as the host allows");
    }
}
