//! The messages by which a forwarding master learns whether its predecessor drains.
//!
//! A signal is a unicast ARP request, for VIPs of both families, so that no IP firewall sees it. Its sender address is
//! 0.0.0.0 and its target is the multicast address of VRRP, so no host answers it or learns from it. The target hardware
//! address has the content:
//!
//! | Byte | Content |
//! |--|--|
//! | 0 | The kind in the upper four bits; 0x02 for an IPv6 virtual router; 0x01, so that this is no station's address |
//! | 1 | The VRID |
//! | 2 to 5 | The cookie |

use std::net::Ipv4Addr;

use vrrpd_model::units::{Family, IfIndex, MacAddr, Vrid};

/// The fixed start of a signal: Ethernet, IPv4, the lengths of their addresses, and the operation "request".
const HEADER: [u8; 8] = [0, 1, 8, 0, 6, 4, 0, 1];
const IS_IPV6: u8 = 0x02;
const IS_GROUP: u8 = 0x01;

/// A message about the drain of one virtual router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Signal {
    pub sender: MacAddr,
    pub family: Family,
    pub vrid: Vrid,
    /// The successor chooses it, and the predecessor repeats it. An answer from another host or an earlier drain
    /// therefore has no effect.
    pub cookie: u32,
    pub kind: SignalKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignalKind {
    /// The successor forwards, and asks whether its predecessor drains.
    Query {
        has_egress_hook: bool,
    },
    /// The successor does not forward, although it has the keyword.
    CannotForward,
    Draining,
    NotDraining,
    /// The predecessor drains, but may give that up when it has examined its connections.
    Examining,
}

/// A signal with its destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutgoingSignal {
    pub interface: IfIndex,
    pub to: MacAddr,
    pub signal: Signal,
}

impl SignalKind {
    /// The kinds in the order of their numbers. A signal with a later number is ignored.
    const ALL: [Self; 6] = [
        Self::Query { has_egress_hook: true },
        Self::Query { has_egress_hook: false },
        Self::CannotForward,
        Self::Draining,
        Self::NotDraining,
        Self::Examining,
    ];

    fn number(self) -> u8 {
        match self {
            Self::Query { has_egress_hook: true } => 0,
            Self::Query { has_egress_hook: false } => 1,
            Self::CannotForward => 2,
            Self::Draining => 3,
            Self::NotDraining => 4,
            Self::Examining => 5,
        }
    }
}

impl Signal {
    /// The target protocol address of every signal.
    pub const TARGET: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 18);

    /// Returns the ARP message, without an Ethernet header.
    pub fn encode(&self) -> Vec<u8> {
        let family = if self.family == Family::V6 { IS_IPV6 } else { 0 };
        let mut message = HEADER.to_vec();
        message.extend(self.sender.0);
        message.extend(Ipv4Addr::UNSPECIFIED.octets());
        message.extend([self.kind.number() << 4 | family | IS_GROUP, self.vrid.get()]);
        message.extend(self.cookie.to_be_bytes());
        message.extend(Self::TARGET.octets());
        message
    }

    /// Parses an ARP message. Returns `None` unless it is a signal.
    pub fn decode(message: &[u8]) -> Option<Self> {
        let (sender, rest) = message.strip_prefix(&HEADER)?.split_first_chunk::<6>()?;
        let (&[flags, vrid], rest) =
            rest.strip_prefix(&Ipv4Addr::UNSPECIFIED.octets())?.split_first_chunk()?;
        let (cookie, rest) = rest.split_first_chunk()?;
        // An answer to a multicast sender would reach other hosts.
        if !rest.starts_with(&Self::TARGET.octets()) || flags & IS_GROUP == 0 || sender[0] & IS_GROUP != 0 {
            return None;
        }

        Some(Self {
            sender: MacAddr(*sender),
            family: if flags & IS_IPV6 == 0 { Family::V4 } else { Family::V6 },
            vrid: Vrid::new(vrid)?,
            cookie: u32::from_be_bytes(*cookie),
            kind: *SignalKind::ALL.get(usize::from(flags >> 4))?,
        })
    }

    /// Returns the answer to this signal, which has arrived on `interface`. `own_mac` is that interface's address.
    pub(crate) fn answer(self, kind: SignalKind, interface: IfIndex, own_mac: MacAddr) -> OutgoingSignal {
        OutgoingSignal { interface, to: self.sender, signal: Self { sender: own_mac, kind, ..self } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::packet::neighbour::{arp_probe, gratuitous_arp};

    const SENDER: MacAddr = MacAddr([2, 0, 0, 0, 0, 1]);

    fn signal(kind: SignalKind) -> Signal {
        Signal { sender: SENDER, family: Family::V6, vrid: Vrid::new(51).unwrap(), cookie: 0x0a0b_0c0d, kind }
    }

    /// Nodes of different versions exchange these bytes.
    #[test]
    fn the_format_is_fixed() {
        for (kind, flags) in SignalKind::ALL.into_iter().zip([0x03, 0x13, 0x23, 0x33, 0x43, 0x53]) {
            let mut message = vec![0, 1, 8, 0, 6, 4, 0, 1, 2, 0, 0, 0, 0, 1, 0, 0, 0, 0];
            message.extend([flags, 51, 10, 11, 12, 13, 224, 0, 0, 18]);
            assert_eq!(signal(kind).encode(), message);

            // Ethernet pads the frame.
            message.resize(46, 0);
            assert_eq!(Signal::decode(&message), Some(signal(kind)));
        }
    }

    #[test]
    fn other_and_truncated_messages_are_no_signals() {
        let valid = signal(SignalKind::Draining).encode();
        for length in 0..valid.len() {
            assert_eq!(Signal::decode(&valid[..length]), None);
        }
        // A reply, a multicast sender, a sender address, an unknown kind, VRID 0, and another target.
        for (offset, value) in [(7, 2), (8, 3), (14, 10), (18, 0x61), (19, 0), (27, 19)] {
            let mut message = valid.clone();
            message[offset] = value;
            assert_eq!(Signal::decode(&message), None, "byte {offset}");
        }
        for frame in [arp_probe(SENDER, Signal::TARGET), gratuitous_arp(SENDER, Signal::TARGET)] {
            assert_eq!(Signal::decode(&frame[14..]), None);
        }
    }
}
