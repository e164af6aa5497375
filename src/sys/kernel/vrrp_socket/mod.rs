//! The raw sockets that send and receive VRRP adverts: one receive socket per interface and group, and one send socket
//! per address family.

mod control;
mod filter;
mod options;
mod receive_socket;
mod received;
mod send_ipv4;
mod send_ipv6;
mod sockets;
mod tap;
mod tap_filter;
mod unwanted;

pub use received::{Contents, Received};
pub use sockets::VrrpSockets;
pub use tap::AdvertTap;
