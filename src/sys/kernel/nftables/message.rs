//! Builds the netlink messages that change one nftables table.

use std::time::Duration;

use netlink_packet_core::{NLM_F_APPEND, NLM_F_CREATE};
use vrrpd_model::units::{Family, IfName};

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
const GET_RULE: u16 = 7;
const DELETE_RULES: u16 = 8;
const NEW_SET: u16 = 9;
const DELETE_SET: u16 = 11;
const NEW_ELEMENTS: u16 = 12;
const GET_ELEMENTS: u16 = 13;
const DELETE_ELEMENTS: u16 = 14;

/// `NFT_SET_CONSTANT`: the set is immutable.
const CONSTANT: u32 = 2;
/// `NFT_SET_INTERVAL`: the elements are ranges.
const INTERVAL: u32 = 4;
/// `NFT_SET_MAP`: the elements have values.
const MAP: u32 = 8;
/// `NFT_SET_TIMEOUT`: the elements can expire.
const TIMEOUT: u32 = 0x10;
/// `NFT_SET_EVAL`: rules can add elements.
const DYNAMIC: u32 = 0x20;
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
    /// The table's family (`NFPROTO_*`).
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

/// The hook of a base chain in a netdev table (`NF_NETDEV_*`).
#[derive(Clone, Copy, Debug)]
pub(crate) enum NetdevHook {
    Ingress = 0,
    Egress = 1,
}

/// How the elements of a set change without a transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SetKind {
    /// The elements have timeouts.
    Expiring,
    /// The elements have timeouts, and values of this type.
    ExpiringMap(DataType),
    /// Rules add elements, up to this number.
    Dynamic { size: u32 },
}

/// The family of an nftables table.
pub(crate) trait TableFamily: Copy {
    /// Returns the `NFPROTO_*` number.
    fn number(self) -> u8;
}

impl TableFamily for Family {
    fn number(self) -> u8 {
        match self {
            Self::V4 => libc::NFPROTO_IPV4 as u8,
            Self::V6 => libc::NFPROTO_IPV6 as u8,
        }
    }
}

/// The family of the tables whose chains see all frames of an interface.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Netdev;

impl TableFamily for Netdev {
    fn number(self) -> u8 {
        libc::NFPROTO_NETDEV as u8
    }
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
    pub(crate) const MAC_ADDRESS: Self = Self { bytes: 6, type_id: 9, native: false };
    pub(crate) const PORT: Self = Self { bytes: 2, type_id: 13, native: false };

    /// Returns the type of a key that consists of `parts`.
    pub(crate) fn concatenated(parts: &[Self]) -> Self {
        let mut whole = Self { bytes: 0, type_id: 0, native: false };
        // Type IDs have six bits, and each field is padded to a 4-byte register.
        for part in parts {
            whole.bytes += part.bytes.next_multiple_of(4);
            whole.type_id = whole.type_id << 6 | part.type_id;
        }
        whole
    }
}

/// An element of a set, or of a map with its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Member {
    pub(crate) key: Vec<u8>,
    /// The end of the key range if this set element is a range. `key` is its start.
    pub(crate) last: Option<Vec<u8>>,
    pub(crate) value: Option<Vec<u8>>,
    /// The time after which the kernel removes the element.
    pub(crate) timeout: Option<Duration>,
}

impl From<Vec<u8>> for Member {
    fn from(key: Vec<u8>) -> Self {
        Self { key, last: None, value: None, timeout: None }
    }
}

/// Builds the messages for one nftables table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Table<'a, F = Family> {
    pub(crate) family: F,
    pub(crate) name: &'a str,
}

impl<F: TableFamily> Table<'_, F> {
    fn message(self, kind: u16, flags: u16, attributes: Attributes) -> Message {
        Message { kind, flags, family: self.family.number(), attributes }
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
        self.filter_chain(name, &Attributes::default().numbers(&hook))
    }

    /// Creates a base chain of a netdev table for one interface.
    pub(crate) fn device_chain(self, name: &str, hook: NetdevHook, device: &IfName) -> Message {
        let hook = [(nfta::HOOK_HOOKNUM, hook as u32), (nfta::HOOK_PRIORITY, 0)];
        self.filter_chain(name, &Attributes::default().numbers(&hook).text(nfta::HOOK_DEV, device.as_str()))
    }

    fn filter_chain(self, name: &str, hook: &Attributes) -> Message {
        let chain = self.named().text(nfta::CHAIN_NAME, name).text(nfta::CHAIN_TYPE, "filter");
        let attributes = chain.number(nfta::CHAIN_POLICY, ACCEPT).nested(nfta::CHAIN_HOOK, hook);
        self.message(NEW_CHAIN, NLM_F_CREATE, attributes)
    }

    /// Creates an empty set or map whose elements expire, or are added by rules.
    pub(crate) fn changing_set(self, id: u32, name: &str, of: DataType, kind: SetKind) -> Message {
        let attributes = match kind {
            SetKind::Expiring => self.set_attributes(id, name, of, TIMEOUT),
            SetKind::ExpiringMap(to) => value_type(self.set_attributes(id, name, of, TIMEOUT | MAP), to),
            SetKind::Dynamic { size } => self
                .set_attributes(id, name, of, DYNAMIC)
                .within(nfta::SET_DESC, |list| list.number(nfta::SET_DESC_SIZE, size)),
        };
        self.message(NEW_SET, NLM_F_CREATE, attributes)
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
        let of = DataType::concatenated(&parts);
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

    /// Removes all elements from a set.
    pub(crate) fn flush(self, set: &str) -> Message {
        self.message(DELETE_ELEMENTS, 0, self.named().text(nfta::SET_ELEM_LIST_SET, set))
    }

    /// Deletes a set that no rule uses. For a large set, that is much cheaper than [`Self::flush`].
    pub(crate) fn delete_set(self, set: &str) -> Message {
        self.message(DELETE_SET, 0, self.named().text(nfta::SET_NAME, set))
    }

    /// Removes all rules from a chain.
    pub(crate) fn flush_chain(self, chain: &str) -> Message {
        self.message(DELETE_RULES, 0, self.named().text(nfta::RULE_CHAIN, chain))
    }

    /// Queries the rules of the table.
    pub(super) fn get_rules(self) -> Message {
        self.message(GET_RULE, 0, self.named())
    }

    /// Queries the elements of a set.
    pub(super) fn get_elements(self, set: &str) -> Message {
        self.message(GET_ELEMENTS, 0, self.named().text(nfta::SET_ELEM_LIST_SET, set))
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
        if let Some(timeout) = member.timeout {
            let milliseconds = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
            element = element.value(nfta::SET_ELEM_TIMEOUT, milliseconds.to_be_bytes());
        }
        list.nested(MEMBER, &element)
    })
}
