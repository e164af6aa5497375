//! Netlink requests and dumps, and tolerant parsing of the replies. Nothing here blocks or subscribes to
//! notifications.

mod attributes;
mod datagram;
mod message;
mod salvage;
mod socket;

pub use self::attributes::{
    Kind, link_infos, local_address, name_of, parent_of, request_addresses, request_links,
};
pub use self::datagram::{messages, parse, raw_messages};
pub use self::message::{HEADER, RouteNetlinkMessage};
pub use self::socket::{Message, RequestSocket};
