//! Lets the packets of a socket overtake bulk traffic in an interface's send queue.

use socket2::Socket;
use tracing::debug;

/// The kernel's priority for control traffic. It needs `CAP_NET_ADMIN`.
const TC_PRIO_CONTROL: u32 = 7;
/// The highest priority that needs no capability. By default, it selects the same band as [`TC_PRIO_CONTROL`].
const TC_PRIO_INTERACTIVE: u32 = 6;

/// Sets `SO_PRIORITY`, which changes no byte of a packet. The kernel does not derive it from the TOS of a header that
/// the caller builds, nor from an IPv6 traffic class.
pub(super) fn prioritize(socket: &Socket) {
    let result = socket.set_priority(TC_PRIO_CONTROL).or_else(|_| socket.set_priority(TC_PRIO_INTERACTIVE));
    if let Err(error) = result {
        debug!("cannot set SO_PRIORITY: {error}");
    }
}
