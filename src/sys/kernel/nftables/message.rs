//! Builds the netlink messages that change one nftables table.

use netlink_packet_core::{NLM_F_APPEND, NLM_F_CREATE};
use vrrpd_model::units::Family;

use super::expression::{Expressions, MEMBER, constant};
use super::nfta;
use crate::kernel::netlink::Attributes;

/// Message types (`NFT_MSG_*`).
const NEW_TABLE: u16 = 0;
pub(super) const GET_TABLE: u16 = 1;
const DELETE_TABLE: u16 = 2;
const NEW_CHAIN: u16 = 3;
pub(super) const GET_CHAIN: u16 = 4;
const NEW_RULE: u16 = 6;
const NEW_SET: u16 = 9;
const NEW_ELEMENTS: u16 = 12;
const DELETE_ELEMENTS: u16 = 14;

/// `NFT_SET_CONSTANT`: the set is immutable.
const CONSTANT: u32 = 2;
/// `NFT_SET_INTERVAL`: the elements are ranges.
const INTERVAL: u32 = 4;
/// `NFT_SET_MAP`: the elements have values.
const MAP: u32 = 8;
/// `NFT_SET_CONCAT`: the keys consist of fields, each with its own range.
const CONCATENATED: u32 = 0x80;
/// `NF_ACCEPT`, the policy of our base chains.
const ACCEPT: u32 = 1;
/// Maximum number of set elements per message, so that their list fits an attribute of 64 KiB.
const ELEMENTS: usize = 800;

/// An nftables message, without the netlink header that it gets in a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Message {
    pub(crate) kind: u16,
    pub(crate) flags: u16,
    /// `AF_INET` or `AF_INET6`.
    pub(crate) family: u8,
    pub(crate) attributes: Attributes,
}

/// The netfilter hook of a base chain (`NF_INET_*`).
#[derive(Clone, Copy, Debug)]
pub(crate) enum Hook {
    /// Packets addressed to this host.
    Input = 1,
    /// Packets sent by this host.
    Output = 3,
}

/// The data type of set keys or map values: its length in bytes, the type ID that `nft` uses to print it, and
/// whether it is in host byte order.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DataType {
    pub(crate) bytes: u32,
    pub(crate) type_id: u32,
    pub(crate) native: bool,
}

impl DataType {
    pub(crate) const IPV4_ADDRESS: Self = Self { bytes: 4, type_id: 7, native: false };
    pub(crate) const IPV6_ADDRESS: Self = Self { bytes: 16, type_id: 8, native: false };
}

/// An element of a set, or of a map with its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Member {
    pub(crate) key: Vec<u8>,
    /// The end of the key range if this set element is a range. `key` is its start.
    pub(crate) last: Option<Vec<u8>>,
    pub(crate) value: Option<Vec<u8>>,
}

impl From<Vec<u8>> for Member {
    fn from(key: Vec<u8>) -> Self {
        Self { key, last: None, value: None }
    }
}

/// Builds the messages for one nftables table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Table<'a> {
    pub(crate) family: Family,
    pub(crate) name: &'a str,
}

impl Table<'_> {
    fn message(self, kind: u16, flags: u16, attributes: Attributes) -> Message {
        let family = match self.family {
            Family::V4 => libc::AF_INET,
            Family::V6 => libc::AF_INET6,
        };
        Message { kind, flags, family: u8::try_from(family).unwrap_or_default(), attributes }
    }

    /// Returns the netlink attribute with the nftables table's name, which is the first attribute of every message.
    fn named(self) -> Attributes {
        Attributes::default().text(nfta::TABLE_NAME, self.name)
    }

    /// Creates the nftables table, unless it exists.
    pub(crate) fn create(self) -> Message {
        self.message(NEW_TABLE, NLM_F_CREATE, self.named())
    }

    /// Queries whether the nftables table exists.
    pub(crate) fn get(self) -> Message {
        self.message(GET_TABLE, 0, self.named())
    }

    /// Deletes the nftables table with all its contents.
    pub(crate) fn delete(self) -> Message {
        self.message(DELETE_TABLE, 0, self.named())
    }

    /// Creates a regular chain, which is the target of a `goto`.
    pub(crate) fn chain(self, name: &str) -> Message {
        self.message(NEW_CHAIN, NLM_F_CREATE, self.named().text(nfta::CHAIN_NAME, name))
    }

    /// Creates a base chain, which is attached to a netfilter hook.
    pub(crate) fn base_chain(self, name: &str, hook: Hook, priority: i32) -> Message {
        let hook = [(nfta::HOOK_HOOKNUM, hook as u32), (nfta::HOOK_PRIORITY, priority.cast_unsigned())];
        let chain = self.named().text(nfta::CHAIN_NAME, name).text(nfta::CHAIN_TYPE, "filter");
        let attributes =
            chain.number(nfta::CHAIN_POLICY, ACCEPT).within(nfta::CHAIN_HOOK, |list| list.numbers(&hook));
        self.message(NEW_CHAIN, NLM_F_CREATE, attributes)
    }

    /// Creates an empty set. `id` must be unique within the transaction.
    pub(crate) fn set(self, id: u32, name: &str, of: DataType) -> Message {
        let attributes = self.set_attributes(id, name, of, 0).bytes(nfta::SET_USERDATA, &byte_order(0, of));
        self.message(NEW_SET, NLM_F_CREATE, attributes)
    }

    /// Creates an empty nftables map with keys of type `of` and values of type `to`.
    pub(crate) fn map(self, id: u32, name: &str, of: DataType, to: DataType) -> Message {
        let attributes = value_type(self.set_attributes(id, name, of, MAP), to);
        let user_data = [byte_order(0, of), byte_order(1, to)].concat();
        self.message(NEW_SET, NLM_F_CREATE, attributes.bytes(nfta::SET_USERDATA, &user_data))
    }

    /// Creates an empty nftables map. Its keys are ranges of two concatenated fields with the types `parts`,
    /// and its values have the type `to`.
    pub(crate) fn interval_map(self, id: u32, name: &str, parts: [DataType; 2], to: DataType) -> Message {
        // Type IDs have six bits, and each field is padded to a 4-byte register.
        let of =
            parts.iter().fold(DataType { bytes: 0, type_id: 0, native: false }, |whole, part| DataType {
                bytes: whole.bytes + part.bytes.next_multiple_of(4),
                type_id: whole.type_id << 6 | part.type_id,
                native: false,
            });
        let fields = parts.iter().fold(Attributes::default(), |fields, part| {
            fields.nested(MEMBER, &Attributes::default().number(nfta::SET_FIELD_LEN, part.bytes))
        });
        let attributes = value_type(self.set_attributes(id, name, of, INTERVAL | MAP | CONCATENATED), to)
            .within(nfta::SET_DESC, |list| list.nested(nfta::SET_DESC_CONCAT, &fields));
        let user_data = [byte_order(0, of), byte_order(1, to)].concat();
        self.message(NEW_SET, NLM_F_CREATE, attributes.bytes(nfta::SET_USERDATA, &user_data))
    }

    /// Creates an immutable set, whose elements must be added in the same transaction.
    pub(crate) fn constant_set(self, id: u32, name: &str, of: DataType) -> Message {
        self.message(NEW_SET, NLM_F_CREATE, self.set_attributes(id, name, of, CONSTANT))
    }

    fn set_attributes(self, id: u32, name: &str, of: DataType, flags: u32) -> Attributes {
        let named = self.named().text(nfta::SET_NAME, name).number(nfta::SET_FLAGS, flags);
        named.numbers(&[(nfta::SET_KEY_TYPE, of.type_id), (nfta::SET_KEY_LEN, of.bytes), (nfta::SET_ID, id)])
    }

    /// Adds elements to a set. An existing element is not an error.
    pub(crate) fn add(self, set: &str, members: &[Member]) -> impl Iterator<Item = Message> {
        self.members(set, members).map(move |attributes| self.message(NEW_ELEMENTS, NLM_F_CREATE, attributes))
    }

    /// Encodes set elements as the attributes of as many nftables messages as they need.
    fn members(self, set: &str, members: &[Member]) -> impl Iterator<Item = Attributes> {
        let named = self.named().text(nfta::SET_ELEM_LIST_SET, set);
        members
            .chunks(ELEMENTS)
            .map(move |chunk| named.clone().nested(nfta::SET_ELEM_LIST_ELEMENTS, &list(chunk)))
    }

    /// Removes elements from a set. A missing element is an error.
    pub(crate) fn remove(self, set: &str, members: &[Member]) -> impl Iterator<Item = Message> {
        self.members(set, members).map(move |attributes| self.message(DELETE_ELEMENTS, 0, attributes))
    }

    pub(crate) fn rule(self, chain: &str, expressions: &Expressions) -> Message {
        let attributes = self.named().text(nfta::RULE_CHAIN, chain);
        let attributes = attributes.nested(nfta::RULE_EXPRESSIONS, expressions.attributes());
        self.message(NEW_RULE, NLM_F_CREATE | NLM_F_APPEND, attributes)
    }
}

/// Encodes the user data from which `nft` learns the byte order of a set's keys (`tag` 0) or values (`tag` 1).
fn byte_order(tag: u8, of: DataType) -> Vec<u8> {
    const NATIVE: u32 = 1;
    const NETWORK: u32 = 2;
    let order: u32 = if of.native { NATIVE } else { NETWORK };
    [&[tag, 4][..], &order.to_ne_bytes()].concat()
}

fn value_type(map: Attributes, to: DataType) -> Attributes {
    map.number(nfta::SET_DATA_TYPE, to.type_id).number(nfta::SET_DATA_LEN, to.bytes)
}

fn list(members: &[Member]) -> Attributes {
    members.iter().fold(Attributes::default(), |list, member| {
        let mut element = Attributes::default().nested(nfta::SET_ELEM_KEY, &constant(&member.key));
        if let Some(last) = &member.last {
            element = element.nested(nfta::SET_ELEM_KEY_END, &constant(last));
        }
        if let Some(value) = &member.value {
            element = element.nested(nfta::SET_ELEM_DATA, &constant(value));
        }
        list.nested(MEMBER, &element)
    })
}
