//! Encodes and decodes BFD control packets (RFC 5880 §4.1).

use std::fmt;
use std::time::Duration;

use nom::Parser;
use nom::number::complete::{be_u8, be_u32};
use serde::{Deserialize, Serialize};

/// Length of a BFD control packet. vrrpd does not support the optional authentication section.
pub const LENGTH: usize = 24;
/// UDP port of single-hop BFD sessions (RFC 5881 §4).
pub const SINGLE_HOP_PORT: u16 = 3784;
/// UDP port of multihop BFD sessions (RFC 5883 §5).
pub const MULTIHOP_PORT: u16 = 4784;

const VERSION: u8 = 1;
const POLL: u8 = 0x20;
const FINAL: u8 = 0x10;
const AUTHENTICATION: u8 = 0x04;
const DEMAND: u8 = 0x02;
const MULTIPOINT: u8 = 0x01;

/// The state of a BFD session at one end (RFC 5880 §6.2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// The BFD session has been disabled administratively.
    AdminDown,
    /// No packets have been received from the neighbor, or the session has failed.
    #[default]
    Down,
    /// BFD packets from the neighbor arrive, but the neighbor has not confirmed that it receives ours.
    Init,
    /// BFD packets arrive in both directions.
    Up,
}

impl State {
    const fn from_bits(bits: u8) -> Self {
        match bits & 3 {
            0 => Self::AdminDown,
            1 => Self::Down,
            2 => Self::Init,
            _ => Self::Up,
        }
    }
}

/// Formats the BFD state as keepalived does.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Why a BFD session last left the Up state. The variants are in the order of their wire codes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Diagnostic {
    #[default]
    None,
    Expired,
    EchoFailed,
    NeighborDown,
    ForwardingReset,
    PathDown,
    ConcatenatedPathDown,
    AdminDown,
    ReversePathDown,
}

impl Diagnostic {
    const ALL: [(Self, &str); 9] = [
        (Self::None, "No Diagnostic"),
        (Self::Expired, "Control Detection Time Expired"),
        (Self::EchoFailed, "Echo Function Failed"),
        (Self::NeighborDown, "Neighbor Signaled Session Down"),
        (Self::ForwardingReset, "Forwarding Plane Reset"),
        (Self::PathDown, "Path Down"),
        (Self::ConcatenatedPathDown, "Concatenated Path Down"),
        (Self::AdminDown, "Administratively Down"),
        (Self::ReversePathDown, "Reverse Concatenated Path Down"),
    ];
}

/// Formats the BFD diagnostic as keepalived does.
impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::ALL[*self as usize].1)
    }
}

/// A BFD control packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet {
    /// Why the sender's session last left the Up state.
    pub diagnostic: Diagnostic,
    /// The sender's session state.
    pub state: State,
    /// The Poll bit: the sender requests a packet with the Final bit.
    pub poll: bool,
    /// The Final bit: this packet responds to a poll.
    pub is_final: bool,
    /// The Demand bit: the sender wants no periodic packets while both ends are Up.
    pub demand: bool,
    /// Detect Mult: the number of missed intervals after which the sender is considered down.
    pub multiplier: u8,
    /// The sender's identifier for the session; never 0.
    pub my_discriminator: u32,
    /// The receiver's identifier for the session; 0 while the sender does not know it.
    pub your_discriminator: u32,
    /// Desired Min TX Interval: how often the sender would like to transmit.
    pub desired_tx: Duration,
    /// Required Min RX Interval: the shortest interval at which the sender can receive. 0 requests no
    /// periodic packets.
    pub required_rx: Duration,
}

/// Why a received BFD packet is discarded. The variants are in validation order.
///
/// The messages are labels in `keepalived_bfd.data`, so they must keep their wording.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, thiserror::Error,
)]
pub enum PacketError {
    #[error("its length is not that of a packet")]
    Length,
    #[error("its version is not 1")]
    Version,
    #[error("its detection multiplier is 0")]
    Multiplier,
    #[error("it is for many receivers")]
    Multipoint,
    #[error("it comes from discriminator 0")]
    NoSender,
    #[error("it is for no session and yet its sender is not down")]
    NoReceiver,
    #[error("it asks and answers at once")]
    PollAndFinal,
    #[error("there is no such session")]
    NoSession,
    #[error("it has come too far")]
    TooFar,
    #[error("it is authenticated")]
    Authenticated,
}

impl Packet {
    /// Parses a BFD packet. Also returns its Authentication Present bit, which is checked once the session is
    /// known.
    ///
    /// # Errors
    /// The first check that fails, in keepalived's order.
    pub fn decode(bytes: &[u8]) -> Result<(Self, bool), PacketError> {
        let truncated = |_: nom::Err<()>| PacketError::Length;
        let interval = || be_u32.map(|micros| Duration::from_micros(micros.into()));
        let (rest, (first, flags, multiplier, length)) =
            (be_u8, be_u8, be_u8, be_u8).parse(bytes).map_err(truncated)?;
        let (_, (my_discriminator, your_discriminator, desired_tx, required_rx)) =
            (be_u32, be_u32, interval(), interval()).parse(rest).map_err(truncated)?;
        // Bytes after the packet are padding (RFC 5880 §6.8.6, RFC 9764).
        if !(LENGTH..=bytes.len()).contains(&usize::from(length)) {
            return Err(PacketError::Length);
        }
        if first >> 5 != VERSION {
            return Err(PacketError::Version);
        }
        if multiplier == 0 {
            return Err(PacketError::Multiplier);
        }
        if flags & MULTIPOINT != 0 {
            return Err(PacketError::Multipoint);
        }
        let state = State::from_bits(flags >> 6);
        if my_discriminator == 0 {
            return Err(PacketError::NoSender);
        }
        if your_discriminator == 0 && !matches!(state, State::Down | State::AdminDown) {
            return Err(PacketError::NoReceiver);
        }
        if flags & (POLL | FINAL) == POLL | FINAL {
            return Err(PacketError::PollAndFinal);
        }
        // The diagnostic is informational, and later RFCs add codes. `Diagnostic` is serialized and cannot
        // get new variants.
        let entry = Diagnostic::ALL.get(usize::from(first & 0x1f));
        let diagnostic = entry.map_or(Diagnostic::None, |(diagnostic, _)| *diagnostic);
        let packet = Self {
            diagnostic,
            state,
            poll: flags & POLL != 0,
            is_final: flags & FINAL != 0,
            demand: flags & DEMAND != 0,
            multiplier,
            my_discriminator,
            your_discriminator,
            desired_tx,
            required_rx,
        };
        Ok((packet, flags & AUTHENTICATION != 0))
    }

    pub fn encode(&self) -> [u8; LENGTH] {
        let flag = |is_set, flag| if is_set { flag } else { 0 };
        let flags = flag(self.poll, POLL) | flag(self.is_final, FINAL) | flag(self.demand, DEMAND);
        let micros = |interval: Duration| u32::try_from(interval.as_micros()).unwrap_or(u32::MAX);
        let mut bytes = [0; LENGTH];
        bytes[0] = VERSION << 5 | self.diagnostic as u8;
        bytes[1] = (self.state as u8) << 6 | flags;
        bytes[2] = self.multiplier;
        bytes[3] = LENGTH as u8;
        let (tx, rx) = (micros(self.desired_tx), micros(self.required_rx));
        let words = [self.my_discriminator, self.your_discriminator, tx, rx];
        for (field, word) in bytes[4..].chunks_exact_mut(4).zip(words) {
            field.copy_from_slice(&word.to_be_bytes());
        }
        bytes
    }
}
