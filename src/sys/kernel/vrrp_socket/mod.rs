//! The raw sockets that send and receive VRRP adverts: one receive socket per interface and group, and one send socket
//! per address family.

mod control;
mod filter;
mod loopback;
mod options;
mod receive_socket;
mod received;
mod send_ipv4;
mod send_ipv6;
mod sockets;
mod tap;
mod tap_filter;
mod unwanted;

pub(crate) use loopback::LoopedPacket;
pub(crate) use options::{AUTHENTICATION_HEADER, VRRP};
pub(crate) use receive_socket::join_group;
pub use received::{Contents, Received};
pub use sockets::VrrpSockets;
pub use tap::AdvertTap;
pub(crate) use tap_filter::any_advert;
