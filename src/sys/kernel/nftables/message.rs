//! Messages that change one table of nftables.

use rtnetlink::packet_core::{NLM_F_APPEND, NLM_F_CREATE};
use vrrpd_model::units::Family;

use super::super::netlink::Attributes;
use super::expression::{Expressions, MEMBER, VALUE};
use super::nfta;

/// The kinds of message (`NFT_MSG_*`).
const NEW_TABLE: u16 = 0;
const GET_TABLE: u16 = 1;
const DELETE_TABLE: u16 = 2;
const NEW_CHAIN: u16 = 3;
const NEW_RULE: u16 = 6;
const NEW_SET: u16 = 9;
const NEW_ELEMENTS: u16 = 12;
const DELETE_ELEMENTS: u16 = 14;

/// `NFT_SET_CONSTANT`: nobody changes it.
const CONSTANT: u32 = 2;
/// `NFT_SET_INTERVAL`: its members are ranges.
const INTERVAL: u32 = 4;
/// `NFT_SET_MAP`: its members have values.
const MAP: u32 = 8;
/// `NFT_SET_CONCAT`: its keys have parts, each a range of its own.
const CONCATENATED: u32 = 0x80;
/// `NF_ACCEPT`.
const ACCEPT: u32 = 1;
/// Members of a set in one message: their list must fit an attribute of 64 KiB.
const ELEMENTS: usize = 800;

/// A message without what depends on its place in a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in super::super) struct Message {
    pub(in super::super) kind: u16,
    pub(in super::super) flags: u16,
    /// `AF_INET` or `AF_INET6`.
    pub(in super::super) family: u8,
    pub(in super::super) attributes: Attributes,
}

/// Where a chain stands (`NF_INET_*`).
#[derive(Clone, Copy, Debug)]
pub(in super::super) enum Hook {
    /// Packets for this host.
    Input = 1,
    /// Packets of this host.
    Output = 3,
}

/// What a set holds: its length in bytes, the number by which nft knows how to print it, and whether it has the byte
/// order of this host.
#[derive(Clone, Copy, Debug)]
pub(in super::super) struct SetOf {
    pub(in super::super) bytes: u32,
    pub(in super::super) printed_as: u32,
    pub(in super::super) native: bool,
}

/// A member of a set, or of a map with its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in super::super) struct Member {
    pub(in super::super) key: Vec<u8>,
    /// When it is a range, which then begins with `key`.
    pub(in super::super) last: Option<Vec<u8>>,
    pub(in super::super) value: Option<Vec<u8>>,
}

impl From<Vec<u8>> for Member {
    fn from(key: Vec<u8>) -> Self {
        Self { key, last: None, value: None }
    }
}

/// Makes messages for one table.
#[derive(Clone, Copy, Debug)]
pub(in super::super) struct Table<'a> {
    pub(in super::super) family: Family,
    pub(in super::super) name: &'a str,
}

impl Table<'_> {
    fn message(self, kind: u16, flags: u16, attributes: Attributes) -> Message {
        let family = match self.family {
            Family::V4 => libc::AF_INET,
            Family::V6 => libc::AF_INET6,
        };
        Message { kind, flags, family: u8::try_from(family).unwrap_or_default(), attributes }
    }

    /// Every message begins with the table's name.
    fn named(self) -> Attributes {
        Attributes::default().text(nfta::TABLE_NAME, self.name)
    }

    /// The table; one that is there stays as it is.
    pub(in super::super) fn create(self) -> Message {
        self.message(NEW_TABLE, NLM_F_CREATE, self.named())
    }

    /// A question: whether the table is there.
    pub(in super::super) fn get(self) -> Message {
        self.message(GET_TABLE, 0, self.named())
    }

    /// The table with all that is in it.
    pub(in super::super) fn delete(self) -> Message {
        self.message(DELETE_TABLE, 0, self.named())
    }

    /// A chain to go to.
    pub(in super::super) fn chain(self, name: &str) -> Message {
        self.message(NEW_CHAIN, NLM_F_CREATE, self.named().text(nfta::CHAIN_NAME, name))
    }

    /// A chain that sees packets by itself.
    pub(in super::super) fn hooked_chain(self, name: &str, hook: Hook, priority: i32) -> Message {
        let hook = Attributes::default()
            .number(nfta::HOOK_HOOKNUM, hook as u32)
            .number(nfta::HOOK_PRIORITY, priority.cast_unsigned());
        let attributes = self
            .named()
            .text(nfta::CHAIN_NAME, name)
            .text(nfta::CHAIN_TYPE, "filter")
            .number(nfta::CHAIN_POLICY, ACCEPT)
            .nested(nfta::CHAIN_HOOK, &hook);
        self.message(NEW_CHAIN, NLM_F_CREATE, attributes)
    }

    /// An empty set; `id` is its own within the transaction.
    pub(in super::super) fn set(self, id: u32, name: &str, of: SetOf) -> Message {
        let attributes = self.set_attributes(id, name, of, 0).bytes(nfta::SET_USERDATA, &byte_order(0, of));
        self.message(NEW_SET, NLM_F_CREATE, attributes)
    }

    /// An empty map to `to`.
    pub(in super::super) fn map(self, id: u32, name: &str, of: SetOf, to: SetOf) -> Message {
        let attributes = self
            .set_attributes(id, name, of, MAP)
            .number(nfta::SET_DATA_TYPE, to.printed_as)
            .number(nfta::SET_DATA_LEN, to.bytes);
        let notes = [byte_order(0, of), byte_order(1, to)].concat();
        self.message(NEW_SET, NLM_F_CREATE, attributes.bytes(nfta::SET_USERDATA, &notes))
    }

    /// An empty map from ranges of `parts` to `to`.
    pub(in super::super) fn interval_map(self, id: u32, name: &str, parts: [SetOf; 2], to: SetOf) -> Message {
        // Numbers of types have six bits; each part begins at a register of four bytes.
        let of = parts.iter().fold(SetOf { bytes: 0, printed_as: 0, native: false }, |whole, part| SetOf {
            bytes: whole.bytes + part.bytes.next_multiple_of(4),
            printed_as: whole.printed_as << 6 | part.printed_as,
            native: false,
        });
        let fields = parts.iter().fold(Attributes::default(), |fields, part| {
            fields.nested(MEMBER, &Attributes::default().number(nfta::SET_FIELD_LEN, part.bytes))
        });
        let attributes = self
            .set_attributes(id, name, of, INTERVAL | MAP | CONCATENATED)
            .number(nfta::SET_DATA_TYPE, to.printed_as)
            .number(nfta::SET_DATA_LEN, to.bytes)
            .nested(nfta::SET_DESC, &Attributes::default().nested(nfta::SET_DESC_CONCAT, &fields));
        let notes = [byte_order(0, of), byte_order(1, to)].concat();
        self.message(NEW_SET, NLM_F_CREATE, attributes.bytes(nfta::SET_USERDATA, &notes))
    }

    /// A set that keeps the members of this transaction.
    pub(in super::super) fn constant_set(self, id: u32, name: &str, of: SetOf) -> Message {
        self.message(NEW_SET, NLM_F_CREATE, self.set_attributes(id, name, of, CONSTANT))
    }

    fn set_attributes(self, id: u32, name: &str, of: SetOf, flags: u32) -> Attributes {
        let named = self.named().text(nfta::SET_NAME, name).number(nfta::SET_FLAGS, flags);
        named
            .number(nfta::SET_KEY_TYPE, of.printed_as)
            .number(nfta::SET_KEY_LEN, of.bytes)
            .number(nfta::SET_ID, id)
    }

    /// Members for a set; one that is there already is no error.
    pub(in super::super) fn add(self, set: &str, members: &[Member]) -> impl Iterator<Item = Message> {
        members
            .chunks(ELEMENTS)
            .map(move |members| self.message(NEW_ELEMENTS, NLM_F_CREATE, self.members(set, members)))
    }

    fn members(self, set: &str, members: &[Member]) -> Attributes {
        let of = self.named().text(nfta::SET_ELEM_LIST_SET, set);
        of.nested(nfta::SET_ELEM_LIST_ELEMENTS, &list(members))
    }

    /// Takes members out of a set; one that is not there is an error.
    pub(in super::super) fn remove(self, set: &str, members: &[Member]) -> impl Iterator<Item = Message> {
        members
            .chunks(ELEMENTS)
            .map(move |members| self.message(DELETE_ELEMENTS, 0, self.members(set, members)))
    }

    /// A rule at the end of a chain.
    pub(in super::super) fn rule(self, chain: &str, expressions: &Expressions) -> Message {
        let attributes = self
            .named()
            .text(nfta::RULE_CHAIN, chain)
            .nested(nfta::RULE_EXPRESSIONS, expressions.attributes());
        self.message(NEW_RULE, NLM_F_CREATE | NLM_F_APPEND, attributes)
    }
}

/// What nft notes about a set for itself: the byte order of its keys (0) or values (1).
fn byte_order(whose: u8, of: SetOf) -> Vec<u8> {
    const NATIVE: u32 = 1;
    const NETWORK: u32 = 2;
    let order: u32 = if of.native { NATIVE } else { NETWORK };
    [&[whose, 4][..], &order.to_ne_bytes()].concat()
}

fn list(members: &[Member]) -> Attributes {
    members.iter().fold(Attributes::default(), |list, member| {
        let bytes = |bytes: &[u8]| Attributes::default().bytes(VALUE, bytes);
        let element = Attributes::default().nested(nfta::SET_ELEM_KEY, &bytes(&member.key));
        let element = member
            .last
            .iter()
            .fold(element, |element, of| element.nested(nfta::SET_ELEM_KEY_END, &bytes(of)));
        let element =
            member.value.iter().fold(element, |element, of| element.nested(nfta::SET_ELEM_DATA, &bytes(of)));
        list.nested(MEMBER, &element)
    })
}
