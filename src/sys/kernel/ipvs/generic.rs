//! Generic netlink, whose families get their numeric ID when the kernel loads them.

use std::convert::Infallible;
use std::io;

use netlink_packet_core::{NetlinkDeserializable, NetlinkHeader, NetlinkSerializable};
use netlink_sys::protocols::NETLINK_GENERIC;
use vrrpd_host::netlink::Message;

use crate::kernel::netlink::{Attributes, Requests, attribute};

/// The controller that resolves family names: `GENL_ID_CTRL`, `CTRL_CMD_GETFAMILY`, `CTRL_ATTR_FAMILY_ID` and
/// `CTRL_ATTR_FAMILY_NAME`.
const CONTROLLER: u16 = 16;
const GET_FAMILY: u8 = 3;
const FAMILY_NUMBER: u16 = 1;
const FAMILY_NAME: u16 = 2;

/// Length of the generic netlink header (command, version, two reserved bytes), and also of an attribute
/// header.
const HEAD: usize = 4;
const VERSION: u8 = 1;

/// A generic netlink request or reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GenericMessage {
    /// The numeric ID of the generic netlink family.
    pub(super) family: u16,
    pub(super) command: u8,
    pub(super) attributes: Vec<u8>,
}

impl GenericMessage {
    pub(super) fn new(family: u16, command: u8, attributes: Attributes) -> Self {
        Self { family, command, attributes: attributes.into_bytes() }
    }
}

impl NetlinkSerializable for GenericMessage {
    fn message_type(&self) -> u16 {
        self.family
    }

    fn buffer_len(&self) -> usize {
        HEAD + self.attributes.len()
    }

    fn serialize(&self, buffer: &mut [u8]) {
        let (head, attributes) = buffer.split_at_mut(HEAD);
        head.copy_from_slice(&[self.command, VERSION, 0, 0]);
        attributes[..self.attributes.len()].copy_from_slice(&self.attributes);
    }
}

impl NetlinkDeserializable for GenericMessage {
    type Error = Infallible;

    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, Infallible> {
        let command = payload.first().copied().unwrap_or_default();
        let attributes = payload.get(HEAD..).unwrap_or_default().to_vec();
        Ok(Self { family: header.message_type, command, attributes })
    }
}

impl Message for GenericMessage {
    const PROTOCOL: isize = NETLINK_GENERIC;
}

/// Resolves the name of a generic netlink family to its current ID.
///
/// # Errors
/// ENOENT if the kernel has no such family.
pub(super) fn family_number(requests: &mut Requests<GenericMessage>, name: &str) -> io::Result<u16> {
    let query = Attributes::default().text(FAMILY_NAME, name);
    let reply = requests.get(GenericMessage::new(CONTROLLER, GET_FAMILY, query))?;
    let number = attribute(&reply.attributes, FAMILY_NUMBER).and_then(|value| value.try_into().ok());
    number.map(u16::from_ne_bytes).ok_or_else(|| io::ErrorKind::InvalidData.into())
}
