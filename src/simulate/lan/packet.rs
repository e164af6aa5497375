//! A VRRP packet in the simulated network.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::packet::authentication_header::{IP_HEADER, LEN};
use vrrpd_proto::packet::{Advert, AhPacket, Authentication, ChecksumForm, Datagram};

/// The kernel's default TTL, for packets whose sender sets none.
const DEFAULT_HOP_LIMIT: u8 = 64;

/// The encoded bytes of an advert, together with its decoded form.
#[derive(Clone, Debug)]
pub struct Packet {
    /// The advert that the sender encoded, for observers.
    pub advert: Advert,
    pub sent: Instant,
    pub source: IpAddr,
    pub destination: IpAddr,
    pub hop_limit: Option<u8>,
    /// The encoded VRRP message.
    pub payload: Vec<u8>,
    /// The IP header and the authentication header, for packets with AH authentication.
    pub headers: Option<([u8; IP_HEADER], [u8; LEN])>,
}

impl Packet {
    /// Encodes `advert` as a daemon would send it.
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
        let hop_limit = hop_limit.or(Some(DEFAULT_HOP_LIMIT));
        let mut packet = Self { advert, sent, source, destination, hop_limit, payload, headers: None };
        packet.headers = packet.ah_headers(authentication);
        packet
    }

    /// Returns the IP header and the authentication header if `authentication` is AH.
    fn ah_headers(&self, authentication: &Authentication) -> Option<([u8; IP_HEADER], [u8; LEN])> {
        let (Authentication::Header(signer), IpAddr::V4(from), IpAddr::V4(to)) =
            (authentication, self.source, self.destination)
        else {
            return None;
        };
        let mut whole = vec![0; IP_HEADER + LEN];
        whole[0] = 0x45;
        whole[8] = self.hop_limit.unwrap_or(DEFAULT_HOP_LIMIT);
        whole[12..16].copy_from_slice(&from.octets());
        whole[16..20].copy_from_slice(&to.octets());
        whole.extend(&self.payload);
        signer.fill(&mut whole);
        let (ip, rest) = whole.split_first_chunk()?;
        Some((*ip, *rest.first_chunk()?))
    }

    /// Converts this simulated packet to the datagram that a daemon receives. `waited` is its time in the socket queue.
    pub(super) fn datagram(&self, waited: Duration) -> Datagram<'_> {
        Datagram {
            hop_limit: self.hop_limit,
            waited,
            sealed: self.headers.as_ref().map(|(ip_header, header)| AhPacket {
                ip_header,
                ip_options: &[],
                header,
                message: &self.payload,
            }),
            ..Datagram::new(self.source, self.destination, &self.payload)
        }
    }
}
