//! Encodes netlink attributes. The crate for nftables messages is not used, because it adds six dependencies
//! and leaves counters and user data untyped.

use netlink_packet_core::NlasIterator;

/// `NLA_F_NESTED`: the attribute contains other attributes.
const NESTED: u16 = 1 << 15;
/// Length of an attribute header: length and type.
const HEAD: usize = 4;

/// Initial capacity of a netlink attribute buffer in bytes, enough for most messages.
const INITIAL_CAPACITY: usize = 128;

/// Maximum size of a fixed-length value: an IPv6 address.
const MAX_FIXED_LEN: usize = 16;

/// A builder for a sequence of netlink attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Attributes(Vec<u8>);

impl Attributes {
    /// Appends an attribute with this value, which must be shorter than 64 KiB.
    pub(crate) fn bytes(mut self, kind: u16, value: &[u8]) -> Self {
        let whole = HEAD + value.len();
        let length = u16::try_from(whole).unwrap_or(u16::MAX);
        let padded = whole.next_multiple_of(HEAD);
        if self.0.is_empty() {
            self.0.reserve(INITIAL_CAPACITY.max(padded));
        }
        self.0.extend_from_slice(&head(length, kind));
        self.0.extend_from_slice(value);
        self.0.resize(self.0.len() + padded - whole, 0);
        self
    }

    /// Appends a netlink attribute whose value has a fixed size of at most 16 bytes. The fixed size makes copying
    /// several times faster, which matters for the hundreds of thousands of attributes of a large IPVS table.
    pub(crate) fn value<const BYTES: usize>(mut self, kind: u16, value: [u8; BYTES]) -> Self {
        let mut whole = [0; HEAD + MAX_FIXED_LEN];
        whole[..HEAD].copy_from_slice(&head((HEAD + BYTES) as u16, kind));
        whole[HEAD..HEAD + BYTES].copy_from_slice(&value);
        self.0.extend_from_slice(&whole[..(HEAD + BYTES).next_multiple_of(HEAD)]);
        self
    }

    /// Appends a NUL-terminated string.
    pub(crate) fn text(self, kind: u16, value: &str) -> Self {
        self.bytes(kind, &[value.as_bytes(), &[0]].concat())
    }

    /// Appends a 32-bit number in network byte order, as nftables requires.
    pub(crate) fn number(self, kind: u16, value: u32) -> Self {
        self.value(kind, value.to_be_bytes())
    }

    /// Appends an attribute for each pair of a type and a 32-bit number, in network byte order.
    pub(crate) fn numbers(self, numbers: &[(u16, u32)]) -> Self {
        numbers.iter().fold(self, |list, (kind, value)| list.number(*kind, *value))
    }

    /// Appends a nested attribute.
    pub(crate) fn nested(self, kind: u16, inner: &Self) -> Self {
        self.bytes(kind | NESTED, &inner.0)
    }

    /// Appends a nested attribute, shorter than 64 KiB, whose contents `fill` writes in place.
    pub(crate) fn within(self, kind: u16, fill: impl FnOnce(Self) -> Self) -> Self {
        let start = self.0.len();
        let mut filled = fill(self.bytes(kind | NESTED, &[]));
        let length = u16::try_from(filled.0.len() - start).unwrap_or(u16::MAX);
        filled.0[start..start + 2].copy_from_slice(&length.to_ne_bytes());
        filled
    }

    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.0
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

fn head(length: u16, kind: u16) -> [u8; HEAD] {
    let ([l0, l1], [k0, k1]) = (length.to_ne_bytes(), kind.to_ne_bytes());
    [l0, l1, k0, k1]
}

/// The value of the first netlink attribute of type `kind` in `list`.
pub(crate) fn attribute(list: &[u8], kind: u16) -> Option<&[u8]> {
    let found = NlasIterator::new(list).map_while(Result::ok).find(|attribute| attribute.kind() == kind)?;
    let end = usize::from(found.length());
    found.into_inner().get(HEAD..end)
}

/// The values of all netlink attributes in `list`.
pub(crate) fn attribute_values(list: &[u8]) -> impl Iterator<Item = &[u8]> {
    NlasIterator::new(list).map_while(Result::ok).filter_map(|attribute| {
        let end = usize::from(attribute.length());
        attribute.into_inner().get(HEAD..end)
    })
}

/// Reads the type from the header of an unparsed netlink message.
pub(crate) fn message_type(message: &[u8]) -> Option<u16> {
    Some(u16::from_ne_bytes(*message.get(4..)?.first_chunk()?))
}

/// Reads the port ID of the requesting socket from the header of an unparsed netlink message.
pub(crate) fn sender_port(message: &[u8]) -> Option<u32> {
    Some(u32::from_ne_bytes(*message.get(12..)?.first_chunk()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_are_what_nft_sends() {
        // A chain named "in_link" and `hook input priority -1`, as captured with strace.
        let name = Attributes::default().text(3, "in_link");
        assert_eq!(name.as_bytes(), b"\x0c\0\x03\0in_link\0");
        let hook = Attributes::default().number(1, 1).number(2, u32::MAX);
        let chain = Attributes::default().nested(4, &hook);
        assert_eq!(chain, Attributes::default().within(4, |chain| chain.number(1, 1).number(2, u32::MAX)));
        assert_eq!(chain.as_bytes(), b"\x14\0\x04\x80\x08\0\x01\0\0\0\0\x01\x08\0\x02\0\xff\xff\xff\xff");
        assert_eq!(Attributes::default().text(1, "k").as_bytes(), b"\x06\0\x01\0k\0\0\0");
    }
}
