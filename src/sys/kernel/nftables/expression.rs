//! Builds the expressions of an nftables rule: register loads, comparisons, lookups and a verdict.

use super::nfta;
use crate::kernel::netlink::Attributes;

/// `NFTA_LIST_ELEM`: an element of a list.
pub(crate) const MEMBER: u16 = 1;
/// `NFTA_DATA_VALUE`: a constant value.
pub(crate) const VALUE: u16 = 1;
/// `NFTA_DATA_VERDICT`: a verdict value.
const VERDICT: u16 = 2;
/// The verdict register, and the first two 16-byte data registers.
const VERDICT_REGISTER: u32 = 0;
const FIRST: u32 = 1;
const SECOND: u32 = 2;
/// `NFT_REG32_00`: the first 4-byte register. These overlay the 16-byte registers.
const SMALL: u32 = 8;

/// The packet header that a payload offset refers to (`NFT_PAYLOAD_*_HEADER`).
#[derive(Clone, Copy, Debug)]
pub(crate) enum Header {
    Network = 1,
    Transport = 2,
}

/// A key for packet metadata (`NFT_META_*`).
#[derive(Clone, Copy, Debug)]
pub(crate) enum Meta {
    Mark = 3,
    InInterface = 4,
    OutInterface = 5,
    OutName = 7,
    Protocol = 16,
    OutKind = 27,
}

/// The verdict of an nftables rule.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Verdict {
    Drop,
    Accept,
    /// Continue in the named chain, without returning.
    Goto(&'static str),
    /// Skip the rest of the current chain.
    Return,
}

/// A builder for the expression list of one nftables rule.
#[derive(Clone, Debug, Default)]
pub(crate) struct Expressions(Attributes);

impl Expressions {
    fn expression(self, name: &str, data: &Attributes) -> Self {
        let expression = Attributes::default().text(nfta::EXPR_NAME, name).nested(nfta::EXPR_DATA, data);
        Self(self.0.nested(MEMBER, &expression))
    }

    /// Loads `length` bytes at `offset` in a packet header into the first register.
    pub(crate) fn load(self, header: Header, offset: u32, length: u32) -> Self {
        self.load_into(FIRST, header, offset, length)
    }

    /// Like [`Self::load`], but stores after the first `behind` bytes of the registers, a multiple of four.
    pub(crate) fn append(self, behind: u32, header: Header, offset: u32, length: u32) -> Self {
        self.load_into(SMALL + behind / 4, header, offset, length)
    }

    fn load_into(self, register: u32, header: Header, offset: u32, length: u32) -> Self {
        let data = Attributes::default()
            .number(nfta::PAYLOAD_DREG, register)
            .number(nfta::PAYLOAD_BASE, header as u32)
            .number(nfta::PAYLOAD_OFFSET, offset)
            .number(nfta::PAYLOAD_LEN, length);
        self.expression("payload", &data)
    }

    /// Loads packet metadata into the first register.
    pub(crate) fn load_meta(self, meta: Meta) -> Self {
        self.expression(
            "meta",
            &Attributes::default().number(nfta::META_KEY, meta as u32).number(nfta::META_DREG, FIRST),
        )
    }

    /// Loads packet metadata into the second register, which follows the 16 bytes of the first.
    pub(crate) fn append_meta(self, meta: Meta) -> Self {
        self.expression(
            "meta",
            &Attributes::default().number(nfta::META_KEY, meta as u32).number(nfta::META_DREG, SECOND),
        )
    }

    /// ANDs the first register with `mask`.
    pub(crate) fn mask(self, mask: &[u8]) -> Self {
        let length = u32::try_from(mask.len()).unwrap_or(u32::MAX);
        let value = |bytes: &[u8]| Attributes::default().bytes(VALUE, bytes);
        let data = Attributes::default()
            .number(nfta::BITWISE_SREG, FIRST)
            .number(nfta::BITWISE_DREG, FIRST)
            .number(nfta::BITWISE_LEN, length)
            .nested(nfta::BITWISE_MASK, &value(mask))
            .nested(nfta::BITWISE_XOR, &value(&vec![0; mask.len()]));
        self.expression("bitwise", &data)
    }

    /// Matches if the first register equals `value`.
    pub(crate) fn is(self, value: &[u8]) -> Self {
        self.compare(FIRST, value)
    }

    /// Matches if the second register equals `value`.
    pub(crate) fn second_is(self, value: &[u8]) -> Self {
        self.compare(SECOND, value)
    }

    fn compare(self, register: u32, value: &[u8]) -> Self {
        const EQUAL: u32 = 0;
        let value = Attributes::default().bytes(VALUE, value);
        let data = Attributes::default()
            .number(nfta::CMP_SREG, register)
            .number(nfta::CMP_OP, EQUAL)
            .nested(nfta::CMP_DATA, &value);
        self.expression("cmp", &data)
    }

    /// Matches if `set` contains the key that starts in the first register.
    pub(crate) fn looked_up_in(self, set: &str) -> Self {
        self.expression(
            "lookup",
            &Attributes::default().number(nfta::LOOKUP_SREG, FIRST).text(nfta::LOOKUP_SET, set),
        )
    }

    /// Matches if `map` contains the key in the second register, and replaces it by the mapped value.
    pub(crate) fn second_mapped_by(self, map: &str) -> Self {
        self.expression(
            "lookup",
            &Attributes::default()
                .number(nfta::LOOKUP_SREG, SECOND)
                .text(nfta::LOOKUP_SET, map)
                .number(nfta::LOOKUP_DREG, SECOND),
        )
    }

    /// Matches if `map` contains the key that starts in the first register, and stores the mapped value
    /// there.
    pub(crate) fn mapped_by(self, map: &str) -> Self {
        self.expression(
            "lookup",
            &Attributes::default()
                .number(nfta::LOOKUP_SREG, FIRST)
                .text(nfta::LOOKUP_SET, map)
                .number(nfta::LOOKUP_DREG, FIRST),
        )
    }

    /// Sets the packet's firewall mark to the first register.
    pub(crate) fn set_mark(self) -> Self {
        self.expression(
            "meta",
            &Attributes::default().number(nfta::META_KEY, Meta::Mark as u32).number(nfta::META_SREG, FIRST),
        )
    }

    /// Sends a copy of the packet to the address in the first register, through the interface in the second.
    pub(crate) fn duplicate(self) -> Self {
        self.expression(
            "dup",
            &Attributes::default().number(nfta::DUP_SREG_ADDR, FIRST).number(nfta::DUP_SREG_DEV, SECOND),
        )
    }

    /// Counts the packets that reach this point.
    pub(crate) fn counter(self) -> Self {
        self.expression("counter", &Attributes::default())
    }

    /// Ends the rule with a verdict.
    pub(crate) fn verdict(self, verdict: Verdict) -> Self {
        let verdict = match verdict {
            Verdict::Drop => code(0),
            Verdict::Accept => code(1),
            // NFT_GOTO and NFT_RETURN.
            Verdict::Goto(chain) => code(-4).text(nfta::VERDICT_CHAIN, chain),
            Verdict::Return => code(-5),
        };
        let data = Attributes::default().nested(VERDICT, &verdict);
        let data = Attributes::default()
            .number(nfta::IMMEDIATE_DREG, VERDICT_REGISTER)
            .nested(nfta::IMMEDIATE_DATA, &data);
        self.expression("immediate", &data)
    }

    /// The encoded expression list.
    pub(crate) fn attributes(&self) -> &Attributes {
        &self.0
    }
}

/// Encodes a verdict code: `NF_DROP`, `NF_ACCEPT`, or one of the negative `NFT_*` codes.
fn code(code: i32) -> Attributes {
    Attributes::default().number(nfta::VERDICT_CODE, code.cast_unsigned())
}
