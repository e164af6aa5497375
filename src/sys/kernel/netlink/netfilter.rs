//! The messages of netfilter's netlink subsystems, with their attributes left unparsed.

use std::convert::Infallible;

use netlink_packet_core::{NetlinkDeserializable, NetlinkHeader, NetlinkSerializable};
use netlink_sys::protocols::NETLINK_NETFILTER;

use super::attributes::Attributes;

/// Length of `struct nfgenmsg`, which follows the netlink header.
const FAMILY_HEADER: usize = 4;

/// An object as the kernel dumps it, or the request for such a dump.
#[derive(Clone)]
pub(crate) struct NetfilterMessage {
    message_type: u16,
    family: u8,
    attributes: Vec<u8>,
}

impl NetfilterMessage {
    /// Builds the request for the objects of all families.
    pub(crate) fn request(message_type: u16) -> Self {
        Self { message_type, family: libc::NFPROTO_UNSPEC as u8, attributes: Vec::new() }
    }

    /// Builds the request for the objects of one family that `attributes` select.
    pub(crate) fn selecting(message_type: u16, family: u8, attributes: Attributes) -> Self {
        Self { message_type, family, attributes: attributes.into_bytes() }
    }

    pub(crate) fn family(&self) -> u8 {
        self.family
    }

    pub(crate) fn attributes(&self) -> &[u8] {
        &self.attributes
    }
}

impl NetlinkSerializable for NetfilterMessage {
    fn message_type(&self) -> u16 {
        self.message_type
    }

    fn buffer_len(&self) -> usize {
        FAMILY_HEADER + self.attributes.len()
    }

    fn serialize(&self, buffer: &mut [u8]) {
        buffer[..FAMILY_HEADER].copy_from_slice(&[self.family, 0, 0, 0]);
        buffer[FAMILY_HEADER..][..self.attributes.len()].copy_from_slice(&self.attributes);
    }
}

impl NetlinkDeserializable for NetfilterMessage {
    type Error = Infallible;

    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, Infallible> {
        let family = payload.first().copied().unwrap_or_default();
        let attributes = payload.get(FAMILY_HEADER..).unwrap_or_default().to_vec();
        Ok(Self { message_type: header.message_type, family, attributes })
    }
}

impl vrrpd_host::netlink::Message for NetfilterMessage {
    const PROTOCOL: isize = NETLINK_NETFILTER;
}
