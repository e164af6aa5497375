//! Netlink receive buffer sizes from `global_defs`.

use serde::{Deserialize, Serialize};

/// The size settings for a socket's receive buffer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceiveBuffer {
    /// Size of the receive buffer in bytes. 0 selects vrrpd's default.
    pub bytes: u32,
    /// Whether the receive buffer may be larger than `net.core.rmem_max`.
    pub force: bool,
}

/// The receive buffers of netlink sockets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetlinkBuffers {
    /// `vrrp_netlink_cmd_rcv_bufs`: buffer for responses to netlink requests.
    pub requests: ReceiveBuffer,
    /// `vrrp_netlink_monitor_rcv_bufs`: buffer for link, address, route and rule notifications.
    pub notices: ReceiveBuffer,
    /// `process_monitor_rcv_bufs`: buffer for process events.
    pub processes: ReceiveBuffer,
}
