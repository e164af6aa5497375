//! A VRRP packet on the wire.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::packet::authentication_header::{IP_HEADER, LEN};
use vrrpd_proto::packet::{Advert, Authentication, ChecksumForm, Datagram, SealedPacket};

/// TTL of what leaves without one of its own.
const USUAL_HOP_LIMIT: u8 = 64;

/// The bytes of a packet, with what its sender meant by them.
#[derive(Clone, Debug)]
pub struct Packet {
    /// What it says, known without reading it.
    pub advert: Advert,
    /// When it was sent.
    pub sent: Instant,
    /// Source address.
    pub source: IpAddr,
    /// Destination address.
    pub destination: IpAddr,
    /// TTL or hop limit.
    pub hop_limit: Option<u8>,
    /// The VRRP message.
    pub payload: Vec<u8>,
    /// IP header and authentication header, where there is the second.
    pub headers: Option<([u8; IP_HEADER], [u8; LEN])>,
}

impl Packet {
    /// `advert` as a daemon sends it.
    pub fn new(
        advert: Advert,
        authentication: &Authentication,
        form: ChecksumForm,
        [source, destination]: [IpAddr; 2],
        hop_limit: Option<u8>,
        sent: Instant,
    ) -> Self {
        let mut payload = Vec::with_capacity(96);
        advert.encode(authentication, form, source, destination, &mut payload);
        let hop_limit = hop_limit.or(Some(USUAL_HOP_LIMIT));
        let mut packet = Self { advert, sent, source, destination, hop_limit, payload, headers: None };
        packet.headers = packet.sealed_by(authentication);
        packet
    }

    /// The headers before the message, where the authentication is one of them.
    fn sealed_by(&self, authentication: &Authentication) -> Option<([u8; IP_HEADER], [u8; LEN])> {
        let (Authentication::Header(seal), IpAddr::V4(from), IpAddr::V4(to)) =
            (authentication, self.source, self.destination)
        else {
            return None;
        };
        let mut whole = vec![0; IP_HEADER + LEN];
        (whole[0], whole[8]) = (0x45, self.hop_limit.unwrap_or(USUAL_HOP_LIMIT));
        whole[12..16].copy_from_slice(&from.octets());
        whole[16..20].copy_from_slice(&to.octets());
        whole.extend(&self.payload);
        seal.fill(&mut whole);
        let (ip, rest) = whole.split_first_chunk()?;
        Some((*ip, *rest.first_chunk()?))
    }

    /// As a socket gives it to a daemon that reads it after it `waited` there.
    pub(super) fn datagram(&self, waited: Duration) -> Datagram<'_> {
        Datagram {
            hop_limit: self.hop_limit,
            waited,
            sealed: self.headers.as_ref().map(|(ip_header, header)| SealedPacket {
                ip_header,
                ip_options: &[],
                header,
                message: &self.payload,
            }),
            ..Datagram::new(self.source, self.destination, &self.payload)
        }
    }
}
