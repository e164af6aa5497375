//! The AgentX wire format (RFC 2741, section 6): decodes the master agent's PDUs and encodes the subagent's.

use super::value::{Oid, Value};

/// Size of the PDU header in bytes.
pub(super) const HEADER_LEN: usize = 20;
/// Limit on the payload size. It is ample, because an SNMP request has at most 64 KiB.
pub(super) const MAX_PAYLOAD_LEN: usize = 128 * 1024;
/// Maximum number of sub-identifiers in an OID (RFC 2578, section 3.5).
const MAX_OID_LEN: usize = 128;

const NETWORK_ORDER: u8 = 0x10;
const HAS_CONTEXT: u8 = 0x08;

/// The PDU type, with its number from RFC 2741.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Open = 1,
    Close = 2,
    Register = 3,
    Get = 5,
    GetNext = 6,
    GetBulk = 7,
    TestSet = 8,
    CommitSet = 9,
    UndoSet = 10,
    CleanupSet = 11,
    Notify = 12,
    Ping = 13,
    Response = 18,
}

impl Kind {
    fn from_number(number: u8) -> Option<Self> {
        const ALL: [Kind; 13] = [
            Kind::Open,
            Kind::Close,
            Kind::Register,
            Kind::Get,
            Kind::GetNext,
            Kind::GetBulk,
            Kind::TestSet,
            Kind::CommitSet,
            Kind::UndoSet,
            Kind::CleanupSet,
            Kind::Notify,
            Kind::Ping,
            Kind::Response,
        ];
        ALL.into_iter().find(|kind| *kind as u8 == number)
    }
}

/// The session, transaction and packet IDs of a PDU. A response repeats those of its request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PduIds {
    pub(super) session: u32,
    pub(super) transaction: u32,
    pub(super) packet: u32,
}

/// The 20-byte header of a PDU.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    /// The PDU type, or `None` for a type that this subagent does not handle.
    pub(super) kind: Option<Kind>,
    flags: u8,
    pub(super) label: PduIds,
    /// Length of the payload in bytes.
    pub(super) length: usize,
}

/// A search range of OIDs in a Get, GetNext or GetBulk request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Range {
    pub(super) start: Oid,
    /// Whether `start` itself is part of the range.
    pub(super) includes_start: bool,
    /// The exclusive upper bound, or empty for no bound.
    pub(super) end: Oid,
}

/// A decoded PDU from the master agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Get(Vec<Range>),
    GetNext(Vec<Range>),
    /// GetBulk. The first `once` ranges are non-repeaters. The others are repeated up to `times` times.
    GetBulk {
        once: usize,
        times: usize,
        ranges: Vec<Range>,
    },
    /// The response to a PDU of the subagent. An `error` of 0 means success.
    Response {
        error: u16,
    },
    /// TestSet. It and the next three variants are the phases of a Set request.
    Test,
    Commit,
    Undo,
    Cleanup,
    Close,
    /// A request for a non-default SNMP context. Only the default context is served.
    OtherContext,
    Ping,
    Unknown,
}

impl Header {
    /// Decodes a header. Returns `None` if the version is not 1 or the payload is too long.
    pub(super) fn read(bytes: &[u8; HEADER_LEN]) -> Option<Self> {
        let flags = bytes[2];
        let mut reader = Reader { rest: &bytes[4..], network_order: flags & NETWORK_ORDER != 0 };
        let label = PduIds { session: reader.long()?, transaction: reader.long()?, packet: reader.long()? };
        let length = usize::try_from(reader.long()?).ok()?;
        let header = Self { kind: Kind::from_number(bytes[1]), flags, label, length };
        (bytes[0] == 1 && length <= MAX_PAYLOAD_LEN).then_some(header)
    }
}

impl Request {
    /// Whether the request reads object values.
    pub(super) fn is_read(&self) -> bool {
        matches!(self, Self::Get(_) | Self::GetNext(_) | Self::GetBulk { .. })
    }

    /// Decodes a payload. Returns `None` if it is malformed.
    pub(super) fn read(header: &Header, payload: &[u8]) -> Option<Self> {
        let mut reader = Reader { rest: payload, network_order: header.flags & NETWORK_ORDER != 0 };
        // net-snmp also sets this flag for the default context, whose name is empty.
        if header.flags & HAS_CONTEXT != 0 && reader.long()? != 0 {
            return Some(Self::OtherContext);
        }
        Some(match header.kind {
            Some(Kind::Get) => Self::Get(reader.ranges()?),
            Some(Kind::GetNext) => Self::GetNext(reader.ranges()?),
            Some(Kind::GetBulk) => {
                let (once, times) = (reader.short()?.into(), reader.short()?.into());
                Self::GetBulk { once, times, ranges: reader.ranges()? }
            }
            Some(Kind::Response) => {
                reader.long()?;
                Self::Response { error: reader.short()? }
            }
            Some(Kind::TestSet) => Self::Test,
            Some(Kind::CommitSet) => Self::Commit,
            Some(Kind::UndoSet) => Self::Undo,
            Some(Kind::CleanupSet) => Self::Cleanup,
            Some(Kind::Close) => Self::Close,
            Some(Kind::Ping) => Self::Ping,
            Some(Kind::Open | Kind::Register | Kind::Notify) | None => Self::Unknown,
        })
    }
}

/// Reads AgentX fields in the byte order of their PDU.
struct Reader<'b> {
    rest: &'b [u8],
    network_order: bool,
}

impl Reader<'_> {
    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, rest) = self.rest.split_first_chunk()?;
        self.rest = rest;
        Some(*taken)
    }

    fn short(&mut self) -> Option<u16> {
        let bytes = self.take()?;
        Some(if self.network_order { u16::from_be_bytes(bytes) } else { u16::from_le_bytes(bytes) })
    }

    fn long(&mut self) -> Option<u32> {
        let bytes = self.take()?;
        Some(if self.network_order { u32::from_be_bytes(bytes) } else { u32::from_le_bytes(bytes) })
    }

    /// Reads an OID and its `include` flag.
    fn oid(&mut self) -> Option<(Oid, bool)> {
        let [count, prefix, include, _] = self.take()?;
        let mut name = Vec::new();
        if prefix != 0 {
            name.extend([1, 3, 6, 1, prefix.into()]);
        }
        if name.len() + usize::from(count) > MAX_OID_LEN {
            return None;
        }
        for _ in 0..count {
            name.push(self.long()?);
        }
        Some((name, include != 0))
    }

    fn ranges(&mut self) -> Option<Vec<Range>> {
        let mut ranges = Vec::new();
        while !self.rest.is_empty() {
            let (start, includes_start) = self.oid()?;
            ranges.push(Range { start, includes_start, end: self.oid()?.0 });
        }
        Some(ranges)
    }
}

/// An outgoing PDU under construction, in network byte order.
pub(super) struct Message(Vec<u8>);

impl Message {
    pub(super) fn new(kind: Kind, label: PduIds) -> Self {
        let mut bytes = vec![1, kind as u8, NETWORK_ORDER, 0];
        for number in [label.session, label.transaction, label.packet, 0] {
            bytes.extend(number.to_be_bytes());
        }
        Self(bytes)
    }

    /// Starts a Response PDU, without variable bindings.
    pub(super) fn response(label: PduIds, error: u16, index: u16) -> Self {
        // `sysUpTime` is 0, because only the master agent's value matters.
        Self::new(Kind::Response, label).long(0).short(error).short(index)
    }

    pub(super) fn bytes(mut self, bytes: [u8; 4]) -> Self {
        self.0.extend(bytes);
        self
    }

    pub(super) fn short(mut self, number: u16) -> Self {
        self.0.extend(number.to_be_bytes());
        self
    }

    pub(super) fn long(mut self, number: u32) -> Self {
        self.0.extend(number.to_be_bytes());
        self
    }

    pub(super) fn oid(mut self, name: &[u32]) -> Self {
        debug_assert!(name.len() <= MAX_OID_LEN, "{name:?}");
        let name = &name[..name.len().min(MAX_OID_LEN)];
        self.0.extend([u8::try_from(name.len()).unwrap_or_default(), 0, 0, 0]);
        name.iter().for_each(|number| self.0.extend(number.to_be_bytes()));
        self
    }

    pub(super) fn octets(mut self, octets: &[u8]) -> Self {
        self = self.long(u32::try_from(octets.len()).unwrap_or_default());
        self.0.extend(octets);
        self.0.resize(self.0.len().next_multiple_of(4), 0);
        self
    }

    /// Appends a variable binding.
    pub(super) fn value(self, name: &[u32], value: &Value) -> Self {
        let named = |kind| move |message: Self| message.short(kind).short(0).oid(name);
        match value {
            Value::Integer(number) => named(2)(self).long(number.cast_unsigned()),
            Value::Octets(octets) => named(4)(self).octets(octets),
            Value::Oid(other) => named(6)(self).oid(other),
            Value::Address(address) => named(64)(self).octets(&address.octets()),
            Value::Counter(number) => named(65)(self).long(*number),
            Value::Gauge(number) => named(66)(self).long(*number),
            Value::Ticks(number) => named(67)(self).long(*number),
            Value::Counter64(number) => {
                let mut message = named(70)(self);
                message.0.extend(number.to_be_bytes());
                message
            }
        }
    }

    /// Appends a variable binding that carries an exception instead of a value.
    pub(super) fn exception(self, name: &[u32], exception: Exception) -> Self {
        self.short(exception as u16).short(0).oid(name)
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Fills in the payload length and returns the encoded PDU.
    pub(super) fn finish(mut self) -> Vec<u8> {
        let length = u32::try_from(self.0.len() - HEADER_LEN).unwrap_or_default();
        self.0[HEADER_LEN - 4..HEADER_LEN].copy_from_slice(&length.to_be_bytes());
        self.0
    }
}

/// An SNMPv2 exception, which replaces the value in a variable binding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exception {
    NoSuchObject = 128,
    NoSuchInstance = 129,
    EndOfView = 130,
}
