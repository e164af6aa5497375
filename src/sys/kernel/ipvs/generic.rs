//! Generic netlink: messages for families whose number the kernel chooses when it loads them.

use std::convert::Infallible;
use std::io;

use rtnetlink::packet_core::{NetlinkDeserializable, NetlinkHeader, NetlinkSerializable, NlasIterator};
use rtnetlink::sys::protocols::NETLINK_GENERIC;
use vrrpd_host::netlink::Message;

use super::super::netlink::{Attributes, Requests};

/// The family that knows the others: `GENL_ID_CTRL`, `CTRL_CMD_GETFAMILY`, `CTRL_ATTR_FAMILY_ID` and `_NAME`.
const CONTROLLER: u16 = 16;
const GET_FAMILY: u8 = 3;
const FAMILY_NUMBER: u16 = 1;
const FAMILY_NAME: u16 = 2;

/// Bytes before the attributes: the command, its version, two that mean nothing. Those before the value of an attribute
/// are as many.
const HEAD: usize = 4;
const VERSION: u8 = 1;

/// A request or an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GenericMessage {
    /// Number of the family.
    pub(super) family: u16,
    pub(super) command: u8,
    /// Their bytes.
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

/// The number that a family has at present.
///
/// # Errors
/// The kernel's refusal: ENOENT when it has no such family.
pub(super) fn family_number(requests: &mut Requests<GenericMessage>, name: &str) -> io::Result<u16> {
    let question = Attributes::default().text(FAMILY_NAME, name);
    let answer = requests.get(GenericMessage::new(CONTROLLER, GET_FAMILY, question))?;
    let number = attribute(&answer.attributes, FAMILY_NUMBER).and_then(|value| value.try_into().ok());
    number.map(u16::from_ne_bytes).ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// The value of the first attribute of this kind.
pub(super) fn attribute(list: &[u8], kind: u16) -> Option<&[u8]> {
    let found = NlasIterator::new(list).map_while(Result::ok).find(|attribute| attribute.kind() == kind)?;
    let end = usize::from(found.length());
    found.into_inner().get(HEAD..end)
}
