//! `global_defs`: room for what the kernel tells.

use serde::{Deserialize, Serialize};

/// The receive buffer of a socket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceiveBuffer {
    /// Bytes; 0 for as many as we think right.
    pub bytes: u32,
    /// Beyond what `net.core.rmem_max` allows.
    pub force: bool,
}

/// The receive buffers of netlink sockets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetlinkBuffers {
    /// `vrrp_netlink_cmd_rcv_bufs`: for answers to requests.
    pub requests: ReceiveBuffer,
    /// `vrrp_netlink_monitor_rcv_bufs`: for notices of links, addresses, routes and rules.
    pub notices: ReceiveBuffer,
    /// `process_monitor_rcv_bufs`: for notices of processes.
    pub processes: ReceiveBuffer,
}
