//! The AgentX wire format (RFC 2741, section 6): decodes the master agent's PDUs and encodes the subagent's.

use crate::mib::value::{Exception, Oid, Value};

/// Size of the PDU header in bytes.
pub(super) const HEADER_LEN: usize = 20;
/// Limit on the payload size of an AgentX PDU. An SNMP request has at most 64 KiB.
pub(super) const MAX_PAYLOAD_LEN: usize = 128 * 1024;
/// Maximum number of sub-identifiers in an OID (RFC 2578, section 3.5).
const MAX_OID_LEN: usize = 128;

const NETWORK_ORDER: u8 = 0x10;
const HAS_CONTEXT: u8 = 0x08;

/// The AgentX PDU type, with its number from RFC 2741.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Kind(u8);

impl Kind {
    pub(super) const OPEN: Self = Self(1);
    pub(super) const CLOSE: Self = Self(2);
    pub(super) const REGISTER: Self = Self(3);
    pub(super) const GET: Self = Self(5);
    pub(super) const GET_NEXT: Self = Self(6);
    pub(super) const GET_BULK: Self = Self(7);
    pub(super) const TEST_SET: Self = Self(8);
    pub(super) const COMMIT_SET: Self = Self(9);
    pub(super) const UNDO_SET: Self = Self(10);
    pub(super) const CLEANUP_SET: Self = Self(11);
    pub(super) const NOTIFY: Self = Self(12);
    pub(super) const PING: Self = Self(13);
    pub(super) const RESPONSE: Self = Self(18);
}

/// The session, transaction and packet IDs of a PDU. A response repeats those of its request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PduIds {
    pub(super) session: u32,
    pub(super) transaction: u32,
    pub(super) packet: u32,
}

/// The 20-byte header of an AgentX PDU.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    kind: Kind,
    flags: u8,
    pub(super) ids: PduIds,
    /// Length of the AgentX PDU's payload in bytes.
    pub(super) length: usize,
}

/// A search range of OIDs in a Get, GetNext or GetBulk request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Range {
    pub(super) start: Oid,
    /// Whether the search range includes its first OID, `start`.
    pub(super) includes_start: bool,
    /// The OID at which the search range ends (exclusive); empty if it has no upper bound.
    pub(super) end: Oid,
}

/// A decoded PDU from the master agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Get(Vec<Range>),
    GetNext(Vec<Range>),
    /// An AgentX GetBulk request. The first `non_repeaters` ranges yield one object each, and the others up
    /// to `repetitions` objects.
    GetBulk {
        non_repeaters: usize,
        repetitions: usize,
        ranges: Vec<Range>,
    },
    /// The response to a PDU of the subagent. An `error` of 0 means success.
    Response {
        error: u16,
    },
    /// A request for a non-default SNMP context. Only the default context is served.
    OtherContext,
    /// A PDU whose payload the subagent does not need, such as Ping, Close or a phase of a Set request.
    Other(Kind),
}

impl Header {
    /// Decodes an AgentX PDU header. Returns `None` if the version is not 1 or the payload is too long.
    pub(super) fn read(bytes: &[u8; HEADER_LEN]) -> Option<Self> {
        let flags = bytes[2];
        let mut reader = Reader { rest: &bytes[4..], network_order: flags & NETWORK_ORDER != 0 };
        let ids = PduIds { session: reader.long()?, transaction: reader.long()?, packet: reader.long()? };
        let length = usize::try_from(reader.long()?).ok()?;
        let header = Self { kind: Kind(bytes[1]), flags, ids, length };
        (bytes[0] == 1 && length <= MAX_PAYLOAD_LEN).then_some(header)
    }
}

impl Request {
    /// Whether the AgentX request is Get, GetNext or GetBulk.
    pub(super) fn is_read(&self) -> bool {
        matches!(self, Self::Get(_) | Self::GetNext(_) | Self::GetBulk { .. })
    }

    /// Decodes the payload of an AgentX PDU. Returns `None` if it is malformed.
    pub(super) fn read(header: &Header, payload: &[u8]) -> Option<Self> {
        let mut reader = Reader { rest: payload, network_order: header.flags & NETWORK_ORDER != 0 };
        // net-snmp also sets this flag for the default context, whose name is empty.
        if header.flags & HAS_CONTEXT != 0 && reader.long()? != 0 {
            return Some(Self::OtherContext);
        }
        Some(match header.kind {
            Kind::GET => Self::Get(reader.ranges()?),
            Kind::GET_NEXT => Self::GetNext(reader.ranges()?),
            Kind::GET_BULK => {
                let (non_repeaters, repetitions) = (reader.short()?.into(), reader.short()?.into());
                Self::GetBulk { non_repeaters, repetitions, ranges: reader.ranges()? }
            }
            Kind::RESPONSE => {
                reader.long()?;
                Self::Response { error: reader.short()? }
            }
            other => Self::Other(other),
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
    pub(super) fn new(kind: Kind, ids: PduIds) -> Self {
        let mut bytes = vec![1, kind.0, NETWORK_ORDER, 0];
        for number in [ids.session, ids.transaction, ids.packet, 0] {
            bytes.extend(number.to_be_bytes());
        }
        Self(bytes)
    }

    /// Starts a Response PDU, without variable bindings.
    pub(super) fn response(ids: PduIds, error: u16, index: u16) -> Self {
        // `sysUpTime` is 0, because only the master agent's value matters.
        Self::new(Kind::RESPONSE, ids).long(0).short(error).short(index)
    }

    pub(super) fn bytes<const N: usize>(mut self, bytes: [u8; N]) -> Self {
        self.0.extend(bytes);
        self
    }

    fn short(self, number: u16) -> Self {
        self.bytes(number.to_be_bytes())
    }

    fn long(self, number: u32) -> Self {
        self.bytes(number.to_be_bytes())
    }

    pub(super) fn oid(mut self, name: &[u32]) -> Self {
        debug_assert!(name.len() <= MAX_OID_LEN, "{name:?}");
        let name = &name[..name.len().min(MAX_OID_LEN)];
        self.0.extend([u8::try_from(name.len()).unwrap_or_default(), 0, 0, 0]);
        self.0.extend(name.iter().flat_map(|number| number.to_be_bytes()));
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
        let named = |kind| self.short(kind).short(0).oid(name);
        match value {
            Value::Integer(number) => named(2).long(number.cast_unsigned()),
            Value::Octets(octets) => named(4).octets(octets),
            Value::Oid(other) => named(6).oid(other),
            Value::Address(address) => named(64).octets(&address.octets()),
            Value::Counter(number) => named(65).long(*number),
            Value::Gauge(number) => named(66).long(*number),
            Value::Ticks(number) => named(67).long(*number),
            Value::Counter64(number) => named(70).bytes(number.to_be_bytes()),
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
