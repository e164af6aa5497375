//! A received VRRP packet with the relevant fields of its IP header.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use super::DecodeError;
use super::authentication_header::{self, AhPacket};
use super::checksum::{Sum, VRRP};

/// A received VRRP packet whose IP header, and authentication header if any, have been parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Datagram<'a> {
    /// The IP source address.
    pub source: IpAddr,
    /// The IP destination address.
    pub destination: IpAddr,
    /// The TTL or hop limit; `None` if the kernel did not report it (IPv6 without the control message).
    pub hop_limit: Option<u8>,
    /// The payload length according to the IP header. It exceeds `payload.len()` if the packet was truncated.
    pub claimed_len: usize,
    /// The VRRP message, including any padding.
    pub payload: &'a [u8],
    /// The authentication header that preceded the message, with the data that it covers.
    pub sealed: Option<AhPacket<'a>>,
    /// How long the packet was queued in the socket; zero if the kernel gave no timestamp.
    pub waited: Duration,
}

impl<'a> Datagram<'a> {
    /// Returns a datagram with TTL 255, no authentication header and no queueing delay.
    pub fn new(source: IpAddr, destination: IpAddr, payload: &'a [u8]) -> Self {
        let (hop_limit, claimed_len) = (Some(255), payload.len());
        Self { source, destination, hop_limit, claimed_len, payload, sealed: None, waited: Duration::ZERO }
    }

    /// Whether the packet cannot have been routed: its TTL is 255 (RFC 5082 §3) or its source is link-local.
    pub fn is_from_the_link(&self) -> bool {
        let link_local = matches!(self.source, IpAddr::V6(source) if source.is_unicast_link_local());
        self.hop_limit == Some(u8::MAX) || link_local
    }
}

/// Parses the IPv4 header of a packet from a raw socket, skipping any options and an authentication header.
///
/// # Errors
/// [`DecodeError::Truncated`] if the header is incomplete, [`DecodeError::IpHeader`] if it is inconsistent.
#[inline]
pub fn ipv4_datagram(bytes: &[u8]) -> Result<Datagram<'_>, DecodeError> {
    const HEADER: usize = 20;
    let Some((header, _)) = bytes.split_first_chunk::<HEADER>() else {
        return Err(DecodeError::Truncated { got: bytes.len(), need: HEADER });
    };
    let header_len = usize::from(header[0] & 0x0f) * 4;
    let total_len = usize::from(u16::from_be_bytes([header[2], header[3]]));
    if header[0] >> 4 != 4 || header_len < HEADER || total_len < header_len {
        return Err(DecodeError::IpHeader);
    }
    let Some((options, payload)) = bytes[HEADER..].split_at_checked(header_len - HEADER) else {
        return Err(DecodeError::Truncated { got: bytes.len(), need: header_len });
    };
    let address =
        |at: usize| IpAddr::V4(Ipv4Addr::new(header[at], header[at + 1], header[at + 2], header[at + 3]));
    let datagram = Datagram {
        hop_limit: Some(header[8]),
        claimed_len: total_len - header_len,
        ..Datagram::new(address(12), address(16), payload)
    };
    if header[9] != authentication_header::PROTOCOL {
        return Ok(datagram);
    }
    let Some((ah, payload)) = payload.split_first_chunk() else {
        return Err(DecodeError::Truncated { got: payload.len(), need: authentication_header::LEN });
    };
    let claimed_len = datagram.claimed_len.checked_sub(ah.len()).ok_or(DecodeError::IpHeader)?;
    let message = payload.get(..claimed_len).unwrap_or(payload);
    let sealed = Some(AhPacket { ip_header: header, ip_options: options, header: ah, message });
    Ok(Datagram { claimed_len, payload, sealed, ..datagram })
}

/// Parses an IPv4 or IPv6 packet that was captured before the kernel's IP layer checked it. Returns `None` unless that
/// layer would deliver the packet, as it is, to a VRRP socket.
pub fn captured_datagram(bytes: &[u8]) -> Option<Datagram<'_>> {
    match bytes.first()? >> 4 {
        4 => captured_ipv4(bytes),
        6 => captured_ipv6(bytes),
        _ => None,
    }
}

fn captured_ipv4(bytes: &[u8]) -> Option<Datagram<'_>> {
    /// The More Fragments flag and the fragment offset.
    const FRAGMENT: u16 = 0x3fff;
    let [first, _, high, low, _, _, flags, offset, _, protocol] = *bytes.first_chunk()?;
    // The frame may have link-layer padding.
    let packet = bytes.get(..u16::from_be_bytes([high, low]).into())?;
    let header = packet.get(..usize::from(first & 0x0f) * 4)?;
    let is_deliverable = Sum::default().add(header).is_valid()
        && u16::from_be_bytes([flags, offset]) & FRAGMENT == 0
        && [VRRP, authentication_header::PROTOCOL].contains(&protocol);
    ipv4_datagram(packet).ok().filter(|_| is_deliverable)
}

fn captured_ipv6(bytes: &[u8]) -> Option<Datagram<'_>> {
    let (&[_, _, _, _, high, low, next_header, hop_limit], rest) = bytes.split_first_chunk()?;
    let (source, rest) = rest.split_first_chunk::<16>()?;
    let (destination, rest) = rest.split_first_chunk::<16>()?;
    let payload = rest.get(..u16::from_be_bytes([high, low]).into())?;
    let datagram = Datagram::new((*source).into(), (*destination).into(), payload);
    (next_header == VRRP).then_some(Datagram { hop_limit: Some(hop_limit), ..datagram })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The IPv4 part of an advert that keepalived 2.4.3 sent (VRRPv2, priority 150).
    const CAPTURED: [u8; 40] = [
        0x45, 0xc0, 0x00, 0x28, 0x00, 0x01, 0x00, 0x00, 0xff, 0x70, 0xd0, 0x91, 10, 0, 0, 1, 224, 0, 0, 18,
        0x21, 0x33, 0x96, 0x01, 0x00, 0x01, 0x3e, 0x66, 10, 0, 0, 100, 0, 0, 0, 0, 0, 0, 0, 0,
    ];

    #[test]
    fn a_captured_ip_header_is_parsed() {
        let datagram = ipv4_datagram(&CAPTURED).unwrap();
        assert_eq!(datagram.source, IpAddr::from([10, 0, 0, 1]));
        assert_eq!(datagram.destination, IpAddr::from([224, 0, 0, 18]));
        assert_eq!((datagram.hop_limit, datagram.claimed_len), (Some(255), 20));
        assert_eq!(datagram.payload, &CAPTURED[20..]);
    }

    #[test]
    fn a_captured_packet_loses_its_padding_and_must_be_intact() {
        let padded = [&CAPTURED[..], &[0; 6]].concat();
        assert_eq!(captured_datagram(&padded), ipv4_datagram(&CAPTURED).ok());
        for len in 0..CAPTURED.len() {
            assert_eq!(captured_datagram(&CAPTURED[..len]), None, "{len} bytes");
        }
        let mut corrupted = CAPTURED;
        corrupted[15] = 2;
        assert_eq!(captured_datagram(&corrupted), None);
    }

    #[test]
    fn options_are_skipped() {
        let mut bytes = CAPTURED.to_vec();
        bytes[0] = 0x46;
        bytes[3] = 44;
        bytes.splice(20..20, [0x94, 0x04, 0x00, 0x00]);
        assert_eq!(ipv4_datagram(&bytes).unwrap().payload, &CAPTURED[20..]);
    }

    #[test]
    fn a_truncated_or_malformed_ip_header_is_rejected() {
        for len in 0..20 {
            assert_eq!(ipv4_datagram(&CAPTURED[..len]), Err(DecodeError::Truncated { got: len, need: 20 }));
        }
        for (at, value) in [(0, 0x65), (0, 0x44), (3, 0x13)] {
            let mut bytes = CAPTURED;
            bytes[at] = value;
            assert_eq!(ipv4_datagram(&bytes), Err(DecodeError::IpHeader), "byte {at} = {value:#x}");
        }
        let mut long_header = CAPTURED[..24].to_vec();
        long_header[0] = 0x4f;
        long_header[3] = 80;
        assert_eq!(ipv4_datagram(&long_header), Err(DecodeError::Truncated { got: 24, need: 60 }));
    }
}
