//! VRRP advertisements, versions 2 and 3 (RFC 3768 §5, RFC 9568 §5).
//!
//! [`Advert`] is an advert to send. [`ReceivedAdvert`] is a received advert: it borrows from the receive buffer, and
//! [`decode`] creates it only from bytes that meet an instance's [`Requirements`].

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use nom::bytes::complete::take;
use nom::number::complete::{be_u8, be_u16};
use nom::{IResult, Parser};
use vrrpd_model::units::{AdvertInterval, Centiseconds, Family, Version, Vrid, WirePriority};

use super::Datagram;
use super::authentication::{Authentication, Freshness, RequiredAuthentication};
use super::authentication_header::{self, HeaderError};
use super::checksum::Sum;
pub use super::decode_error::DecodeError;
use super::hmac_trailer::{self, TrailerError};
use super::listing::Listing;
use super::password::{AUTH_DATA_LEN, Password, constant_time_eq};

/// Length of the VRRP header before the address list, in both versions.
pub const HEADER_LEN: usize = 8;
/// Length of an IPv4 header without options. keepalived includes it when it checks a packet for padding.
const IPV4_HEADER_LEN: usize = 20;
/// ADVERTISEMENT, the only VRRP packet type (RFC 9568 §5.2.2).
const ADVERTISEMENT: u8 = 1;
/// Offset of the checksum in the VRRP header.
const CHECKSUM_AT: usize = 6;

/// A VRRP advert to send. Every value of this type can be encoded, and cloning does not allocate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advert {
    /// The virtual router ID.
    pub vrid: Vrid,
    /// The sender's priority, or 0 when it steps down.
    pub priority: WirePriority,
    /// The sender's advert interval. Its variant determines the packet's VRRP version.
    pub interval: AdvertInterval,
    /// The virtual IP addresses, in order.
    pub addresses: Addresses,
}

/// The address list of an advert: 0 to 255 addresses of one family.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addresses {
    family: Family,
    list: Arc<[IpAddr]>,
}

impl Addresses {
    /// The maximum number of addresses in an advert.
    pub const MAX: usize = 255;

    /// Collects an address list. Returns `None` if an address is not of `family` or there are more than
    /// [`Self::MAX`].
    pub fn new(family: Family, addresses: impl IntoIterator<Item = IpAddr>) -> Option<Self> {
        let list: Arc<[IpAddr]> = addresses.into_iter().collect();
        let is_valid = list.len() <= Self::MAX && list.iter().all(|address| Family::of(*address) == family);
        is_valid.then_some(Self { family, list })
    }

    /// Returns an empty address list, for `no_virtual_ipaddress`.
    pub fn none(family: Family) -> Self {
        Self { family, list: Arc::new([]) }
    }

    /// Returns whether these addresses are IPv4 or IPv6.
    pub fn family(&self) -> Family {
        self.family
    }

    /// Returns the number of addresses.
    pub fn len(&self) -> usize {
        self.list.len()
    }

    /// Whether the list has no addresses.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Iterates over the addresses in order.
    pub fn iter(&self) -> impl Iterator<Item = IpAddr> {
        self.list.iter().copied()
    }
}

/// What an IPv4 VRRPv3 checksum covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChecksumForm {
    /// The checksum includes the IPv4 pseudo-header. This is the common reading of RFC 5798, and what
    /// keepalived sends.
    PseudoHeader,
    /// The checksum covers only the VRRP message (RFC 9568 §5.2.8, `v3_checksum_as_v2`).
    MessageOnly,
    /// The checksum's pseudo-header has this multicast group instead of the unicast peer, as in keepalived up
    /// to 1.3.6 (`old_unicast_checksum`).
    GroupHeader(Ipv4Addr),
}

impl Advert {
    /// Appends the encoded advert to `out`, including checksum, authentication data and trailer.
    ///
    /// Except for the HMAC trailer, `authentication` applies only to IPv4 VRRPv2. `form` applies only to IPv4
    /// VRRPv3. An authentication header is added later, once the IP header exists
    /// ([`super::AhSigner::fill`]).
    pub fn encode(
        &self,
        authentication: &Authentication,
        form: ChecksumForm,
        source: IpAddr,
        destination: IpAddr,
        out: &mut Vec<u8>,
    ) {
        let start = out.len();
        let count = u8::try_from(self.addresses.len()).unwrap_or(u8::MAX);
        let version = self.interval.version();
        let family = self.addresses.family();
        let kind = if version == Version::V2 { authentication.kind() } else { 0 };
        let [fifth, sixth] = match self.interval {
            AdvertInterval::V2(seconds) => [kind, seconds.get()],
            AdvertInterval::V3(centiseconds) => centiseconds.get().to_be_bytes(),
        };
        let first = version.number() << 4 | ADVERTISEMENT;
        out.extend_from_slice(&[first, self.vrid.get(), self.priority.byte(), count, fifth, sixth, 0, 0]);
        for address in self.addresses.iter() {
            match address {
                IpAddr::V4(address) => out.extend_from_slice(&address.octets()),
                IpAddr::V6(address) => out.extend_from_slice(&address.octets()),
            }
        }
        if version == Version::V2 && family == Family::V4 {
            out.extend_from_slice(&authentication.data());
        }
        let message_len = out.len() - start;
        if let Authentication::Trailer(key, stamp) = authentication {
            key.append(*stamp, source, out, start);
        }
        // An IPv6 receiver's kernel checksums the whole IP payload, including the trailer. Over IPv4 the
        // trailer is excluded.
        let covered = if family == Family::V6 { out.len() - start } else { message_len };
        let message = &mut out[start..];
        let sum = Sum::default().add(&message[..covered]);
        let sum = match (family, version, form) {
            (Family::V4, Version::V2, _) | (Family::V4, _, ChecksumForm::MessageOnly) => sum,
            (Family::V4, _, ChecksumForm::GroupHeader(group)) => {
                sum.pseudo_header(source, group.into(), covered)
            }
            (Family::V4, _, ChecksumForm::PseudoHeader) | (Family::V6, ..) => {
                sum.pseudo_header(source, destination, covered)
            }
        };
        message[CHECKSUM_AT..HEADER_LEN].copy_from_slice(&sum.checksum().to_be_bytes());
    }
}

/// The requirements that a received packet must meet for an instance to accept it.
#[derive(Clone, Copy, Debug)]
pub struct Requirements<'d> {
    /// The instance's address family.
    pub family: Family,
    /// The instance's advert interval and VRRP version. A VRRPv2 sender must use the same interval.
    pub interval: AdvertInterval,
    /// The authentication that received adverts must have.
    pub proof: RequiredAuthentication<'d>,
    /// Whether the instance uses multicast. If so, packets need TTL 255 and a multicast destination;
    /// otherwise a unicast destination.
    pub multicast: bool,
    /// The multicast group for [`ChecksumForm::GroupHeader`], or `None` to reject that legacy checksum.
    pub old_group: Option<Ipv4Addr>,
}

/// A received VRRP advert that has passed validation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReceivedAdvert<'a> {
    /// The virtual router ID.
    pub vrid: Vrid,
    /// The sender's priority, or 0 when it steps down.
    pub priority: WirePriority,
    /// The sender's advert interval.
    pub interval: AdvertInterval,
    /// The checksum method that the sender used. It is always [`ChecksumForm::PseudoHeader`] except for IPv4
    /// VRRPv3.
    pub form: ChecksumForm,
    /// The advert's verified sequence number or timestamp, for replay protection.
    pub freshness: Freshness,
    /// The virtual addresses.
    pub listing: Listing<'a>,
}

/// The fixed VRRP header, without validation.
#[derive(Clone, Copy)]
struct Header {
    version: u8,
    kind: u8,
    vrid: u8,
    priority: u8,
    count: u8,
    /// The authentication type. In VRRPv3 this byte belongs to the interval.
    auth_type: u8,
    /// The advert interval: seconds in VRRPv2, and centiseconds in VRRPv3.
    interval: u16,
    checksum: u16,
}

impl Header {
    #[inline]
    fn parse(input: &[u8]) -> IResult<&[u8], Self, ()> {
        let (input, (version, kind)) = be_u8.map(|byte| (byte >> 4, byte & 0x0f)).parse(input)?;
        let (input, (vrid, priority, count)) = (be_u8, be_u8, be_u8).parse(input)?;
        let (input, (interval, checksum)) = (be_u16, be_u16).parse(input)?;
        let [auth_type, seconds] = interval.to_be_bytes();
        // The reserved bits of VRRPv3 are ignored (RFC 9568 §5.2.6).
        let interval =
            if version == Version::V2.number() { seconds.into() } else { interval & Centiseconds::MAX };
        Ok((input, Self { version, kind, vrid, priority, count, auth_type, interval, checksum }))
    }

    /// Parses the address list that follows this header.
    fn parse_addresses<'a>(&self, family: Family, input: &'a [u8]) -> IResult<&'a [u8], Listing<'a>, ()> {
        take(usize::from(self.count) * family.address_len())
            .map(|bytes| Listing::new(family, bytes))
            .parse(input)
    }

    /// Returns the message length that follows from the version and address count.
    fn message_len(&self, family: Family) -> usize {
        let authenticated = self.version == Version::V2.number() && family == Family::V4;
        let auth_len = if authenticated { AUTH_DATA_LEN } else { 0 };
        HEADER_LEN + usize::from(self.count) * family.address_len() + auth_len
    }
}

#[inline]
fn header(payload: &[u8]) -> Result<(&[u8], Header), DecodeError> {
    Header::parse(payload).map_err(|_| DecodeError::Truncated { got: payload.len(), need: HEADER_LEN })
}

/// Returns the VRID of a packet without validating anything else.
///
/// # Errors
/// [`DecodeError::Truncated`] if the header is incomplete, [`DecodeError::Vrid`] if the VRID is 0.
#[inline]
pub fn vrid(payload: &[u8]) -> Result<Vrid, DecodeError> {
    let (_, Header { vrid, .. }) = header(payload)?;
    Vrid::new(vrid).ok_or(DecodeError::Vrid(vrid))
}

/// Returns the priority and addresses of an advert for any VRID, without validating it. Returns `None` if the
/// packet is truncated or not an advert.
pub fn peek<'a>(datagram: &Datagram<'a>) -> Option<(WirePriority, Listing<'a>)> {
    if is_carp(datagram) {
        return None;
    }
    let (rest, header) = header(datagram.payload).ok()?;
    let (_, listing) = header.parse_addresses(Family::of(datagram.source), rest).ok()?;
    (header.kind == ADVERTISEMENT).then_some((WirePriority::from_byte(header.priority), listing))
}

/// Whether a packet is an advert of CARP, the BSD protocol that has the same protocol number. It looks like a VRRPv2
/// advert with seven addresses, but has a counter and a digest in their place, and lacks the authentication data.
pub fn is_carp(datagram: &Datagram<'_>) -> bool {
    const CARP_LEN: usize = 36;
    matches!(datagram.payload, [0x21, _, _, 7, ..]) && datagram.claimed_len == CARP_LEN
}

/// Whether a packet is too short for the message that its header describes.
pub fn is_incomplete(datagram: &Datagram<'_>) -> bool {
    let family = Family::of(datagram.source);
    !header(datagram.payload).is_ok_and(|(_, header)| header.message_len(family) <= datagram.payload.len())
}

/// Returns the advert interval that a packet states, in the unit of its own VRRP version and without validating it.
/// Returns zero if the packet is truncated.
pub fn stated_interval(datagram: &Datagram<'_>) -> Duration {
    match header(datagram.payload) {
        Ok((_, header)) if header.version == Version::V2.number() => {
            Duration::from_secs(header.interval.into())
        }
        Ok((_, header)) => Duration::from_millis(u64::from(header.interval) * 10),
        Err(_) => Duration::ZERO,
    }
}

/// Whether a VRRP packet has the right length but a checksum that is wrong under every method used for
/// multicast, so that no instance would accept it.
pub fn is_garbled(datagram: &Datagram<'_>) -> bool {
    let Datagram { source, destination, payload, .. } = *datagram;
    let sum = Sum::default().add(payload);
    let is_right = sum.is_valid() || sum.pseudo_header(source, destination, payload.len()).is_valid();
    !is_right
        && header(payload).is_ok_and(|(_, header)| header.message_len(Family::of(source)) == payload.len())
}

/// Parses a VRRP packet and validates it against an instance's requirements. The checks run in keepalived's
/// order, so a packet with several errors increments the same error counter as in keepalived.
///
/// # Errors
/// The first check that fails.
pub fn decode<'a>(
    datagram: &Datagram<'a>,
    requirements: &Requirements<'_>,
) -> Result<ReceivedAdvert<'a>, DecodeError> {
    let (rest, header) = header(datagram.payload)?;
    let vrid = Vrid::new(header.vrid).ok_or(DecodeError::Vrid(header.vrid))?;
    check_presence(datagram, requirements)?;
    let message_len = header.message_len(requirements.family);
    let wrong_length = DecodeError::Length { got: datagram.payload.len(), want: message_len };
    let (after_list, listing) =
        header.parse_addresses(requirements.family, rest).map_err(|_| wrong_length)?;
    let (message, trailer) = message(datagram.payload, message_len, requirements).ok_or(wrong_length)?;
    check_hop_limit(datagram, requirements)?;
    let want = requirements.interval.version().number();
    if header.version != want {
        return Err(DecodeError::Version { got: header.version, want });
    }
    let mut freshness = check_trailer(datagram, requirements, message, trailer)?;
    if requirements.interval.version() == Version::V2 {
        check_auth_type(header.auth_type, &requirements.proof)?;
        match requirements.proof {
            // IPv6 VRRPv2 packets have an authentication type but no authentication data.
            RequiredAuthentication::Pass(password) if requirements.family == Family::V4 => {
                check_password(password, after_list)?
            }
            RequiredAuthentication::Header { password, after } => {
                freshness = check_header(datagram, &password, after)?
            }
            RequiredAuthentication::None
            | RequiredAuthentication::Pass(_)
            | RequiredAuthentication::Trailer(_) => {}
        }
    }
    let interval = interval(header.interval, requirements.interval)?;
    if header.kind != ADVERTISEMENT {
        return Err(DecodeError::Type(header.kind));
    }
    if datagram.claimed_len > datagram.payload.len() {
        return Err(DecodeError::Claimed { claimed: datagram.claimed_len, got: datagram.payload.len() });
    }
    let covered =
        if requirements.family == Family::V6 && trailer.is_some() { datagram.payload } else { message };
    let form = check_checksum(covered, &header, datagram, requirements)?;
    if datagram.destination.is_multicast() != requirements.multicast {
        return Err(DecodeError::Destination);
    }
    Ok(ReceivedAdvert {
        vrid,
        priority: WirePriority::from_byte(header.priority),
        interval,
        form,
        freshness,
        listing,
    })
}

/// Checks that an IP authentication header is present if and only if `auth_type AH` is configured. keepalived
/// would receive mismatching packets on a different socket.
fn check_presence(datagram: &Datagram<'_>, requirements: &Requirements<'_>) -> Result<(), DecodeError> {
    let wanted = matches!(requirements.proof, RequiredAuthentication::Header { .. });
    if datagram.sealed.is_some() == wanted { Ok(()) } else { Err(DecodeError::Header(HeaderError::Presence)) }
}

/// Splits the payload into a message of `want` bytes and its HMAC trailer, dropping padding. Returns `None` if the
/// payload has another length.
fn message<'a>(
    payload: &'a [u8],
    want: usize,
    requirements: &Requirements<'_>,
) -> Option<(&'a [u8], Option<&'a [u8]>)> {
    let got = payload.len();
    let has_trailer =
        matches!(requirements.proof, RequiredAuthentication::Trailer(_)) && got == want + hmac_trailer::LEN;
    let (message, rest) = payload.split_at_checked(want)?;
    let is_valid = has_trailer || got == want || is_padding(got, want, requirements);
    is_valid.then_some((message, has_trailer.then_some(rest)))
}

/// Whether a packet's excess bytes are padding. Short Ethernet and VLAN frames may carry padding inside the
/// IP length: a multiple of 4 bytes, plus 2.
fn is_padding(got: usize, want: usize, requirements: &Requirements<'_>) -> bool {
    let ip_header = if requirements.family == Family::V4 { IPV4_HEADER_LEN } else { 0 };
    let header = if matches!(requirements.proof, RequiredAuthentication::Header { .. }) {
        authentication_header::LEN
    } else {
        0
    };
    want + ip_header + header < 46 && (got - want) % 4 == 2
}

/// Rejects multicast packets that have been routed (RFC 9568 §7.1). Unicast peers may be several hops away.
fn check_hop_limit(datagram: &Datagram<'_>, requirements: &Requirements<'_>) -> Result<(), DecodeError> {
    match datagram.hop_limit {
        Some(hops) if requirements.multicast && hops != 255 => Err(DecodeError::HopLimit(hops)),
        Some(_) | None => Ok(()),
    }
}

/// Verifies the `auth_hmac` trailer, if one is configured.
fn check_trailer(
    datagram: &Datagram<'_>,
    requirements: &Requirements<'_>,
    message: &[u8],
    trailer: Option<&[u8]>,
) -> Result<Freshness, DecodeError> {
    match (requirements.proof, trailer) {
        (RequiredAuthentication::Trailer(required), Some(trailer)) => {
            let stamp = required.check(datagram.source, message, trailer);
            stamp.map(Freshness::Stamp).map_err(DecodeError::Trailer)
        }
        (RequiredAuthentication::Trailer(required), None) if !required.may_be_missing => {
            Err(DecodeError::Trailer(TrailerError::Missing))
        }
        _ => Ok(Freshness::None),
    }
}

/// Checks the VRRPv2 authentication type (RFC 2338 §5.3.6).
fn check_auth_type(got: u8, required: &RequiredAuthentication<'_>) -> Result<(), DecodeError> {
    let want = required.kind();
    if got > 2 {
        return Err(DecodeError::AuthenticationType(got));
    }
    if got != want { Err(DecodeError::AuthenticationMismatch { got, want }) } else { Ok(()) }
}

fn check_password(password: Password, after_list: &[u8]) -> Result<(), DecodeError> {
    match after_list.first_chunk() {
        Some(data) if constant_time_eq(&password, data) => Ok(()),
        Some(_) | None => Err(DecodeError::Password),
    }
}

fn check_header(datagram: &Datagram<'_>, password: &Password, after: u32) -> Result<Freshness, DecodeError> {
    let packet = datagram.sealed.ok_or(HeaderError::Presence);
    let sequence = packet.and_then(|packet| authentication_header::check(&packet, password, after));
    sequence.map(Freshness::Sequence).map_err(DecodeError::Header)
}

/// Validates the advert interval of a packet with our VRRP version. In VRRPv2 it must equal ours, and in VRRPv3 it
/// must be nonzero.
fn interval(got: u16, own: AdvertInterval) -> Result<AdvertInterval, DecodeError> {
    match own {
        AdvertInterval::V2(seconds) if got == u16::from(seconds.get()) => Ok(own),
        AdvertInterval::V2(seconds) => Err(DecodeError::Interval { got, want: seconds.get().into() }),
        AdvertInterval::V3(centiseconds) => Centiseconds::new(got)
            .map(AdvertInterval::V3)
            .ok_or(DecodeError::Interval { got: 0, want: centiseconds.get() }),
    }
}

/// Verifies the VRRP checksum. For IPv4 VRRPv3 every checksum method in use is accepted, because routers
/// interpret RFC 5798 in two ways.
fn check_checksum(
    covered: &[u8],
    header: &Header,
    datagram: &Datagram<'_>,
    requirements: &Requirements<'_>,
) -> Result<ChecksumForm, DecodeError> {
    let sum = Sum::default().add(covered);
    let with_pseudo = sum.pseudo_header(datagram.source, datagram.destination, covered.len());
    let message_only = requirements.family == Family::V4 && requirements.interval.version() == Version::V2;
    let any_form = requirements.family == Family::V4 && requirements.interval.version() == Version::V3;
    let usual = if message_only { sum } else { with_pseudo };
    if usual.is_valid() {
        return Ok(ChecksumForm::PseudoHeader);
    }
    if any_form && sum.is_valid() {
        return Ok(ChecksumForm::MessageOnly);
    }
    let to_group = |group: &Ipv4Addr| {
        any_form && sum.pseudo_header(datagram.source, IpAddr::V4(*group), covered.len()).is_valid()
    };
    if let Some(group) = requirements.old_group.filter(to_group) {
        return Ok(ChecksumForm::GroupHeader(group));
    }
    // Subtracting the checksum field from the sum yields the value that the sender should have written.
    let without_field = usual.add(&(!header.checksum).to_be_bytes());
    Err(DecodeError::Checksum { got: header.checksum, want: without_field.checksum() })
}

#[cfg(test)]
mod tests;
