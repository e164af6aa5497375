//! Encodes and decodes the subset of D-Bus messages that a service needs. Incoming messages are untrusted and
//! limited in size.

use super::wire::{Reader, Writer};

/// Size limit for a D-Bus message to be decoded. Calls to this daemon take a few hundred bytes.
pub(super) const MAX_DECODED_LEN: usize = 16 * 1024;
/// Maximum message size in the D-Bus specification.
const MAX_PROTOCOL_LEN: usize = 128 << 20;
/// Size of the fixed D-Bus header, from which the length of a message can be computed.
pub(super) const HEADER_LEN: usize = 16;
/// The `NO_REPLY_EXPECTED` header flag.
const NO_REPLY: u8 = 1;

/// The D-Bus message type, with its number on the wire.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Kind {
    #[default]
    Call = 1,
    Return = 2,
    Error = 3,
    Signal = 4,
}

/// A D-Bus message. Absent header fields are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Message {
    pub(super) kind: Kind,
    pub(super) wants_reply: bool,
    pub(super) serial: u32,
    pub(super) path: String,
    pub(super) interface: String,
    pub(super) member: String,
    /// The error name, in an error reply.
    pub(super) error: String,
    /// Serial of the call that this message replies to, or 0.
    pub(super) reply_serial: u32,
    pub(super) destination: String,
    pub(super) sender: String,
    pub(super) signature: String,
    pub(super) body: Vec<u8>,
    pub(super) is_big_endian: bool,
}

impl Message {
    /// Creates a method call to the bus daemon itself.
    pub(super) fn to_bus(member: &str) -> Self {
        let named = Self::signal("/org/freedesktop/DBus", "org.freedesktop.DBus", member);
        Self { kind: Kind::Call, wants_reply: true, destination: "org.freedesktop.DBus".to_owned(), ..named }
    }

    pub(super) fn signal(path: &str, interface: &str, member: &str) -> Self {
        let (path, interface, member) = (path.to_owned(), interface.to_owned(), member.to_owned());
        Self { kind: Kind::Signal, path, interface, member, ..Self::default() }
    }

    /// Creates an empty reply to `call`.
    pub(super) fn reply(call: &Self) -> Self {
        let destination = call.sender.clone();
        Self { kind: Kind::Return, reply_serial: call.serial, destination, ..Self::default() }
    }

    /// Creates an error reply to `call`.
    pub(super) fn error(call: &Self, name: &str, text: &str) -> Self {
        let error = format!("org.freedesktop.DBus.Error.{name}");
        Self { kind: Kind::Error, error, ..Self::reply(call) }.with_body("s", |body| body.string(text))
    }

    /// Sets the message body to what `write` produces, which must match `signature`.
    pub(super) fn with_body(self, signature: &str, write: impl FnOnce(&mut Writer) -> &mut Writer) -> Self {
        let mut body = Writer::default();
        write(&mut body);
        Self { signature: signature.to_owned(), body: body.finish(), ..self }
    }

    pub(super) fn body_reader(&self) -> Reader<'_> {
        Reader::new(&self.body, self.is_big_endian)
    }

    /// Encodes the message as little-endian. The body is copied unchanged, so it must be little-endian too.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = Writer::default();
        let flags = if self.wants_reply { 0 } else { NO_REPLY };
        bytes.byte(b'l').byte(self.kind as u8).byte(flags).byte(1);
        bytes.number(u32::try_from(self.body.len()).unwrap_or(u32::MAX)).number(self.serial);
        let texts = [
            (1, "o", &self.path),
            (2, "s", &self.interface),
            (3, "s", &self.member),
            (4, "s", &self.error),
            (6, "s", &self.destination),
        ];
        bytes.array(|fields| {
            for (code, signature, text) in texts.into_iter().filter(|(.., text)| !text.is_empty()) {
                fields.align(8).byte(code).signature(signature).string(text);
            }
            if self.reply_serial != 0 {
                fields.align(8).byte(5).signature("u").number(self.reply_serial);
            }
            if !self.signature.is_empty() {
                fields.align(8).byte(8).signature("g").signature(&self.signature);
            }
        });
        bytes.align(8).bytes(&self.body);
        bytes.finish()
    }

    /// Decodes one complete message. Returns `None` if it is malformed.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let is_big_endian = bytes.first()? == &b'B';
        let mut reader = Reader::new(bytes, is_big_endian);
        let [_, kind, flags, _] = *reader.take(4)?.first_chunk()?;
        let kinds = [Kind::Call, Kind::Return, Kind::Error, Kind::Signal];
        let kind = kinds.into_iter().find(|candidate| *candidate as u8 == kind)?;
        let wants_reply = kind == Kind::Call && flags & NO_REPLY == 0;
        let mut message = Self { kind, wants_reply, is_big_endian, ..Self::default() };
        let length = reader.number()? as usize;
        message.serial = reader.number()?;
        let end = HEADER_LEN.checked_add(reader.number()? as usize)?;
        while reader.position() < end {
            reader.align(8)?;
            match (reader.byte()?, reader.signature()?) {
                (1, "o") => message.path = reader.string()?.to_owned(),
                (2, "s") => message.interface = reader.string()?.to_owned(),
                (3, "s") => message.member = reader.string()?.to_owned(),
                (4, "s") => message.error = reader.string()?.to_owned(),
                (5, "u") => message.reply_serial = reader.number()?,
                (6, "s") => message.destination = reader.string()?.to_owned(),
                (7, "s") => message.sender = reader.string()?.to_owned(),
                (8, "g") => message.signature = reader.signature()?.to_owned(),
                // Skip the other header fields of the specification, which this service does not need.
                (_, "u") => _ = reader.number()?,
                (_, "s" | "o") => _ = reader.string()?,
                _ => return None,
            }
        }
        reader.align(8)?;
        message.body = reader.take(length)?.to_vec();
        (reader.position() == bytes.len()).then_some(message)
    }
}

/// Returns the total length of the message with this fixed header, or `None` if the header is invalid.
pub(super) fn length(head: &[u8; HEADER_LEN]) -> Option<usize> {
    let is_big_endian = match head[0] {
        b'l' => false,
        b'B' => true,
        _ => return None,
    };
    let mut reader = Reader::new(head, is_big_endian);
    reader.take(4)?;
    let (body, _, fields) = (reader.number()? as usize, reader.number()?, reader.number()? as usize);
    let length = HEADER_LEN.checked_add(fields)?.checked_next_multiple_of(8)?.checked_add(body)?;
    (length <= MAX_PROTOCOL_LEN).then_some(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a method call as the bus would deliver it.
    fn call() -> Message {
        Message {
            wants_reply: true,
            serial: 7,
            sender: ":1.5".to_owned(),
            destination: "org.keepalived.Vrrp1".to_owned(),
            ..Message { kind: Kind::Call, ..Message::signal("/a", "org.freedesktop.DBus.Properties", "Get") }
        }
        .with_body("ss", |body| body.string("org.keepalived.Vrrp1.Instance").string("Name"))
    }

    #[test]
    fn messages_round_trip() {
        let sent = Message { sender: String::new(), ..call() };
        for message in [sent.clone(), Message::to_bus("Hello"), Message::error(&sent, "Failed", "no")] {
            let bytes = message.encode();
            assert_eq!(length(bytes.first_chunk().unwrap()), Some(bytes.len()));
            assert_eq!(Message::decode(&bytes), Some(message));
        }
        let decoded = Message::decode(&sent.encode()).unwrap();
        let mut values = decoded.body_reader();
        assert_eq!(values.string(), Some("org.keepalived.Vrrp1.Instance"));
        assert_eq!((values.string(), values.string()), (Some("Name"), None));
    }

    #[test]
    fn a_message_has_the_bytes_of_the_specification() {
        let bytes = Message { serial: 1, ..Message::to_bus("Hello") }.encode();
        let expected: &[u8] = b"l\x01\0\x01\0\0\0\0\x01\0\0\0\x6d\0\0\0\
            \x01\x01o\0\x15\0\0\0/org/freedesktop/DBus\0\0\0\
            \x02\x01s\0\x14\0\0\0org.freedesktop.DBus\0\0\0\0\
            \x03\x01s\0\x05\0\0\0Hello\0\0\0\
            \x06\x01s\0\x14\0\0\0org.freedesktop.DBus\0\0\0\0";
        assert_eq!(bytes, expected);
    }

    #[test]
    fn big_endian_is_read_too() {
        let bytes: &[u8] =
            b"B\x02\x01\x01\0\0\0\x04\0\0\0\x09\0\0\0\x0f\x05\x01u\0\0\0\0\x03\x08\x01g\0\x01u\0\0\0\0\0\x07";
        assert_eq!(length(bytes.first_chunk().unwrap()), Some(bytes.len()));
        let message = Message::decode(bytes).unwrap();
        assert_eq!((message.kind, message.reply_serial, message.serial), (Kind::Return, 3, 9));
        assert_eq!(message.body_reader().number(), Some(7));
    }

    #[test]
    fn truncated_or_corrupt_messages_do_not_panic() {
        let whole = call().encode();
        for end in 0..whole.len() {
            assert_eq!(Message::decode(&whole[..end]), None, "{end}");
        }
        for index in 0..whole.len() {
            for value in [0, 1, b'B', 0x7f, 0xff] {
                let mut damaged = whole.clone();
                damaged[index] = value;
                drop(Message::decode(&damaged));
                let _ = length(damaged.first_chunk().unwrap());
            }
        }
        assert_eq!(length(&[b'l', 1, 0, 1, 255, 255, 255, 255, 1, 0, 0, 0, 255, 255, 255, 255]), None);
    }
}
