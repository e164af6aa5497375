//! Netlink plumbing for the other kernel modules: synchronous requests, subscriptions to notifications, and
//! message conversion.

mod attributes;
mod buffer;
mod convert;
mod netfilter;
mod requests;
mod resync;
mod subscription;

pub(crate) use attributes::{Attributes, attribute, attribute_values, message_type, sender_port};
pub(super) use buffer::set_receive_buffer;
pub(super) use convert::{address_of, link_of, request_link, request_link_by_name};
pub(crate) use netfilter::NetfilterMessage;
pub use requests::NetlinkError;
pub(crate) use requests::{Requests, ack_result, send_error};
pub(super) use resync::Resync;
pub(super) use subscription::{Notification, Subscription};
pub(super) use vrrpd_host::netlink::{HEADER, messages, parse, raw_messages};
