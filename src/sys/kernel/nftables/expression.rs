//! Builds the expressions of an nftables rule: register loads, comparisons, lookups and a verdict.

use super::nfta;
use crate::kernel::netlink::Attributes;

/// `NFTA_LIST_ELEM`: an element of a list.
pub(crate) const MEMBER: u16 = 1;
/// `NFTA_DATA_VALUE`: a constant value.
pub(super) const VALUE: u16 = 1;
/// `NFTA_DATA_VERDICT`: a verdict value.
const VERDICT: u16 = 2;
/// The nftables register that holds a rule's verdict.
const VERDICT_REGISTER: u32 = 0;
const FIRST: u32 = 1;
const SECOND: u32 = 2;
/// `NFT_REG32_00`: the first 4-byte register. These overlay the 16-byte registers.
const SMALL: u32 = 8;
/// `NFT_CMP_EQ` and `NFT_CMP_GT`.
const EQUAL: u32 = 0;
const GREATER: u32 = 4;

/// The packet header that a payload offset refers to (`NFT_PAYLOAD_*_HEADER`).
#[derive(Clone, Copy, Debug)]
pub(crate) enum Header {
    Link = 0,
    Network = 1,
    Transport = 2,
}

/// The kinds of packet metadata that an nftables rule can read (`NFT_META_*`).
#[derive(Clone, Copy, Debug)]
pub(crate) enum Meta {
    EtherType = 1,
    Mark = 3,
    InInterface = 4,
    OutInterface = 5,
    OutName = 7,
    InType = 8,
    Protocol = 16,
    OutKind = 27,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Verdict<'a> {
    Drop,
    Accept,
    /// Continue in the named chain, without returning.
    Goto(&'a str),
    /// Skip the rest of the current chain.
    Return,
}

/// A builder for the expression list of one nftables rule.
#[derive(Clone, Debug, Default)]
pub(crate) struct Expressions(Attributes);

impl Expressions {
    /// Appends the nftables expression `name`; `fill` writes its attributes.
    fn expression(self, name: &str, fill: impl FnOnce(Attributes) -> Attributes) -> Self {
        Self(self.0.within(MEMBER, |list| list.text(nfta::EXPR_NAME, name).within(nfta::EXPR_DATA, fill)))
    }

    /// Loads `length` bytes at `offset` in a packet header into the first register.
    pub(crate) fn load(self, header: Header, offset: u32, length: u32) -> Self {
        self.load_into(FIRST, header, offset, length)
    }

    /// Appends part of a packet header to a concatenated nftables lookup key. `behind` is the length of the key so far
    /// in bytes, a multiple of four.
    pub(crate) fn append(self, behind: u32, header: Header, offset: u32, length: u32) -> Self {
        self.load_into(SMALL + behind / 4, header, offset, length)
    }

    fn load_into(self, register: u32, header: Header, offset: u32, length: u32) -> Self {
        let source = [
            (nfta::PAYLOAD_BASE, header as u32),
            (nfta::PAYLOAD_OFFSET, offset),
            (nfta::PAYLOAD_LEN, length),
        ];
        self.expression("payload", |data| data.number(nfta::PAYLOAD_DREG, register).numbers(&source))
    }

    /// Loads packet metadata into the first nftables register.
    pub(crate) fn load_meta(self, meta: Meta) -> Self {
        self.expression("meta", |data| {
            data.number(nfta::META_KEY, meta as u32).number(nfta::META_DREG, FIRST)
        })
    }

    /// Loads packet metadata into the second nftables register, which follows the 16 bytes of the first.
    pub(crate) fn append_meta(self, meta: Meta) -> Self {
        self.expression("meta", |data| {
            data.number(nfta::META_KEY, meta as u32).number(nfta::META_DREG, SECOND)
        })
    }

    /// ANDs the first nftables register with `mask`.
    pub(crate) fn mask(self, mask: &[u8]) -> Self {
        self.mask_and_set(mask, &vec![0; mask.len()])
    }

    /// ANDs the first nftables register with `mask`, and then sets `bits`, which must not overlap with it.
    pub(crate) fn mask_and_set(self, mask: &[u8], bits: &[u8]) -> Self {
        let length = u32::try_from(mask.len()).unwrap_or(u32::MAX);
        self.expression("bitwise", |data| {
            data.numbers(&[
                (nfta::BITWISE_SREG, FIRST),
                (nfta::BITWISE_DREG, FIRST),
                (nfta::BITWISE_LEN, length),
            ])
            .nested(nfta::BITWISE_MASK, &constant(mask))
            .nested(nfta::BITWISE_XOR, &constant(bits))
        })
    }

    /// Matches if the first nftables register equals `value`.
    pub(crate) fn is(self, value: &[u8]) -> Self {
        self.compare(FIRST, EQUAL, value)
    }

    /// Matches if the second nftables register equals `value`.
    pub(crate) fn second_is(self, value: &[u8]) -> Self {
        self.compare(SECOND, EQUAL, value)
    }

    /// Matches if the first nftables register is greater than `value`.
    pub(crate) fn exceeds(self, value: &[u8]) -> Self {
        self.compare(FIRST, GREATER, value)
    }

    fn compare(self, register: u32, operator: u32, value: &[u8]) -> Self {
        let operands = [(nfta::CMP_SREG, register), (nfta::CMP_OP, operator)];
        self.expression("cmp", |data| data.numbers(&operands).nested(nfta::CMP_DATA, &constant(value)))
    }

    /// Matches if `set` contains the key that starts in the first nftables register.
    pub(crate) fn looked_up_in(self, set: &str) -> Self {
        self.expression("lookup", |data| data.number(nfta::LOOKUP_SREG, FIRST).text(nfta::LOOKUP_SET, set))
    }

    /// Matches if `set` lacks the key that starts in the first nftables register.
    pub(crate) fn absent_from(self, set: &str) -> Self {
        /// `NFT_LOOKUP_F_INV`.
        const INVERTED: u32 = 1;
        let operands = [(nfta::LOOKUP_SREG, FIRST), (nfta::LOOKUP_FLAGS, INVERTED)];
        self.expression("lookup", |data| data.numbers(&operands).text(nfta::LOOKUP_SET, set))
    }

    /// Adds the key that starts in the first nftables register to `set`. The rule does not match if the set is full.
    pub(crate) fn added_to(self, set: &str) -> Self {
        /// `NFT_DYNSET_OP_ADD`.
        const ADD: u32 = 0;
        let operands = [(nfta::DYNSET_SREG_KEY, FIRST), (nfta::DYNSET_OP, ADD)];
        self.expression("dynset", |data| data.numbers(&operands).text(nfta::DYNSET_SET_NAME, set))
    }

    /// Replaces the key in the second nftables register by its value in `map`. The rule does not match without one.
    pub(crate) fn second_mapped_by(self, map: &str) -> Self {
        self.map(SECOND, map)
    }

    /// Looks up the key in the first nftables register in `map`, and replaces it by the mapped value. The rule does not
    /// match if the key is absent.
    pub(crate) fn mapped_by(self, map: &str) -> Self {
        self.map(FIRST, map)
    }

    fn map(self, register: u32, map: &str) -> Self {
        self.expression("lookup", |data| {
            data.number(nfta::LOOKUP_SREG, register)
                .text(nfta::LOOKUP_SET, map)
                .number(nfta::LOOKUP_DREG, register)
        })
    }

    /// Sets the packet's firewall mark to the value in the first nftables register.
    pub(crate) fn set_mark(self) -> Self {
        let mark = Meta::Mark as u32;
        self.expression("meta", |data| data.number(nfta::META_KEY, mark).number(nfta::META_SREG, FIRST))
    }

    /// Copies the packet to the address in the first nftables register, through the interface in the second.
    pub(crate) fn duplicate(self) -> Self {
        self.expression("dup", |data| {
            data.number(nfta::DUP_SREG_ADDR, FIRST).number(nfta::DUP_SREG_DEV, SECOND)
        })
    }

    /// Loads `value` into the first nftables register.
    pub(crate) fn load_constant(self, value: &[u8]) -> Self {
        self.expression("immediate", |data| {
            data.number(nfta::IMMEDIATE_DREG, FIRST).nested(nfta::IMMEDIATE_DATA, &constant(value))
        })
    }

    /// Writes `length` bytes of the first nftables register to `offset` in a packet header.
    pub(crate) fn store(self, header: Header, offset: u32, length: u32) -> Self {
        self.expression("payload", |data| data.numbers(&store_operands(FIRST, header, offset, length)))
    }

    /// Saves part of a packet header in the second nftables register, for [`Self::restore`].
    pub(crate) fn save(self, header: Header, offset: u32, length: u32) -> Self {
        self.load_into(SECOND, header, offset, length)
    }

    /// Writes back what [`Self::save`] has saved.
    pub(crate) fn restore(self, header: Header, offset: u32, length: u32) -> Self {
        self.expression("payload", |data| data.numbers(&store_operands(SECOND, header, offset, length)))
    }

    /// Like [`Self::store`] for the IPv4 header, whose checksum at the offset `checksum` is updated.
    pub(crate) fn store_with_checksum(self, offset: u32, length: u32, checksum: u32) -> Self {
        /// `NFT_PAYLOAD_CSUM_INET`.
        const INTERNET_CHECKSUM: u32 = 1;
        let update = [(nfta::PAYLOAD_CSUM_TYPE, INTERNET_CHECKSUM), (nfta::PAYLOAD_CSUM_OFFSET, checksum)];
        self.expression("payload", |data| {
            data.numbers(&store_operands(FIRST, Header::Network, offset, length)).numbers(&update)
        })
    }

    /// Sends the frame through the interface in the first nftables register, instead of receiving it.
    pub(crate) fn forward(self) -> Self {
        self.expression("fwd", |data| data.number(nfta::FWD_SREG_DEV, FIRST))
    }

    /// Sends a copy of the frame through the interface in the first nftables register.
    pub(crate) fn forward_copy(self) -> Self {
        self.expression("dup", |data| data.number(nfta::DUP_SREG_DEV, FIRST))
    }

    /// Counts the packets that reach this point.
    pub(crate) fn counter(self) -> Self {
        self.expression("counter", |data| data)
    }

    pub(crate) fn verdict(self, verdict: Verdict<'_>) -> Self {
        let verdict = match verdict {
            Verdict::Drop => code(0),
            Verdict::Accept => code(1),
            // NFT_GOTO and NFT_RETURN.
            Verdict::Goto(chain) => code(-4).text(nfta::VERDICT_CHAIN, chain),
            Verdict::Return => code(-5),
        };
        let value = Attributes::default().nested(VERDICT, &verdict);
        self.expression("immediate", |data| {
            data.number(nfta::IMMEDIATE_DREG, VERDICT_REGISTER).nested(nfta::IMMEDIATE_DATA, &value)
        })
    }

    pub(crate) fn attributes(&self) -> &Attributes {
        &self.0
    }
}

fn store_operands(register: u32, header: Header, offset: u32, length: u32) -> [(u16, u32); 4] {
    [
        (nfta::PAYLOAD_SREG, register),
        (nfta::PAYLOAD_BASE, header as u32),
        (nfta::PAYLOAD_OFFSET, offset),
        (nfta::PAYLOAD_LEN, length),
    ]
}

/// Encodes a verdict code: `NF_DROP`, `NF_ACCEPT`, or one of the negative `NFT_*` codes.
fn code(code: i32) -> Attributes {
    Attributes::default().number(nfta::VERDICT_CODE, code.cast_unsigned())
}

/// Encodes a constant operand of an nftables expression, or the key or value of a set element.
pub(super) fn constant(bytes: &[u8]) -> Attributes {
    Attributes::default().bytes(VALUE, bytes)
}
