//! The control packet (RFC 5880 §4.1): bytes to fields and back.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Bytes of a packet without authentication, which nobody here speaks.
pub const LENGTH: usize = 24;
/// UDP port of sessions over one hop (RFC 5881 §4).
pub const SINGLE_HOP_PORT: u16 = 3784;
/// That of sessions over several (RFC 5883 §5).
pub const MULTIHOP_PORT: u16 = 4784;

const VERSION: u8 = 1;
const POLL: u8 = 0x20;
const FINAL: u8 = 0x10;
const AUTHENTICATION: u8 = 0x04;
const DEMAND: u8 = 0x02;
const MULTIPOINT: u8 = 0x01;
/// Control plane independence, which changes nothing for who receives it.
const FLAGS: u8 = 0x3f;

/// How one end sees a session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// Somebody has taken it out of service.
    AdminDown,
    /// Nothing is known of the other end, or it was lost.
    #[default]
    Down,
    /// The other end is heard, and may not hear us.
    Init,
    /// Both hear each other.
    Up,
}

impl State {
    const fn of(bits: u8) -> Self {
        match bits & 3 {
            0 => Self::AdminDown,
            1 => Self::Down,
            2 => Self::Init,
            _ => Self::Up,
        }
    }
}

/// In keepalived's words.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AdminDown => "AdminDown",
            Self::Down => "Down",
            Self::Init => "Init",
            Self::Up => "Up",
        })
    }
}

/// Why a session left Up, in the order of the wire.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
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

/// In keepalived's words.
impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::ALL[*self as usize].1)
    }
}

/// What one end says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet {
    /// Why it left Up last.
    pub diagnostic: Diagnostic,
    /// Its state.
    pub state: State,
    /// It wants an answer.
    pub poll: bool,
    /// This is one.
    pub is_final: bool,
    /// It wants no periodic packets while both are Up.
    pub demand: bool,
    /// Intervals without a packet after which it is lost.
    pub multiplier: u8,
    /// Its number of the session, never 0.
    pub mine: u32,
    /// The receiver's, 0 while it knows none.
    pub yours: u32,
    /// The interval at which it would send.
    pub desired_tx: Duration,
    /// The shortest interval at which it can receive; 0 asks for silence.
    pub required_rx: Duration,
}

/// Why a packet is no packet of any session, in the order in which it is looked for.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, thiserror::Error,
)]
#[allow(missing_docs)]
pub enum Fault {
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
    /// Reads one; also says whether it is authenticated, which matters once its session is known.
    ///
    /// # Errors
    /// The first fault, in keepalived's order.
    pub fn decode(bytes: &[u8]) -> Result<(Self, bool), Fault> {
        let number = |at: usize| {
            let word = bytes.get(at..at + 4).and_then(|word| word.try_into().ok());
            word.map(u32::from_be_bytes).ok_or(Fault::Length)
        };
        let &[first, flags, multiplier, length, ..] = bytes else { return Err(Fault::Length) };
        // Bytes after the packet are padding (RFC 5880 §6.8.6, RFC 9764).
        if !(LENGTH..=bytes.len()).contains(&usize::from(length)) {
            return Err(Fault::Length);
        }
        if first >> 5 != VERSION {
            return Err(Fault::Version);
        }
        if multiplier == 0 {
            return Err(Fault::Multiplier);
        }
        if flags & MULTIPOINT != 0 {
            return Err(Fault::Multipoint);
        }
        let (mine, yours, state) = (number(4)?, number(8)?, State::of(flags >> 6));
        if mine == 0 {
            return Err(Fault::NoSender);
        }
        if yours == 0 && !matches!(state, State::Down | State::AdminDown) {
            return Err(Fault::NoReceiver);
        }
        if flags & (POLL | FINAL) == POLL | FINAL {
            return Err(Fault::PollAndFinal);
        }
        // The diagnostic is informational, and later RFCs add codes. `Diagnostic` is stored and cannot get new variants.
        let known = Diagnostic::ALL.get(usize::from(first & 0x1f));
        let diagnostic = known.map_or(Diagnostic::None, |(diagnostic, _)| *diagnostic);
        let interval = |at| number(at).map(|micros| Duration::from_micros(micros.into()));
        let packet = Self {
            diagnostic,
            state,
            poll: flags & POLL != 0,
            is_final: flags & FINAL != 0,
            demand: flags & DEMAND != 0,
            multiplier,
            mine,
            yours,
            desired_tx: interval(12)?,
            required_rx: interval(16)?,
        };
        Ok((packet, flags & AUTHENTICATION != 0))
    }

    /// Its bytes.
    pub fn encode(&self) -> [u8; LENGTH] {
        let flag = |is_set, flag| if is_set { flag } else { 0 };
        let flags = flag(self.poll, POLL) | flag(self.is_final, FINAL) | flag(self.demand, DEMAND);
        let micros = |interval: Duration| u32::try_from(interval.as_micros()).unwrap_or(u32::MAX);
        let mut bytes = [0; LENGTH];
        bytes[0] = VERSION << 5 | self.diagnostic as u8;
        bytes[1] = (self.state as u8) << 6 | flags & FLAGS;
        bytes[2] = self.multiplier;
        bytes[3] = LENGTH as u8;
        let words = [self.mine, self.yours, micros(self.desired_tx), micros(self.required_rx)];
        for (place, word) in bytes[4..].chunks_exact_mut(4).zip(words) {
            place.copy_from_slice(&word.to_be_bytes());
        }
        bytes
    }
}
