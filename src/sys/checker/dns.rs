//! `DNS_CHECK`: passes if a query is answered without an error (RFC 1035).

use socket2::{Protocol, Type};
use tokio::net::UdpSocket;
use vrrpd_host::random_u64;
use vrrpd_model::config::virtual_server::DnsType;
use vrrpd_model::units::any_bytes::bytes_of;
use vrrpd_proto::balancer::Target;

use super::datagram::{exchange, socket};
use super::deadline::Deadline;
use super::error::ProbeError;

/// Length of a DNS header in bytes.
const HEADER: usize = 12;
/// Maximum length of one label of a DNS name, in bytes.
const MAX_LABEL: u8 = 63;
/// Maximum length of an encoded DNS name, in bytes.
const MAX_NAME: usize = 255;
/// The RD (recursion desired) bit in the first flags byte.
const RECURSE: u8 = 0x01;
/// The QR bit in the first flags byte, which marks a response.
const RESPONSE: u8 = 0x80;
/// The DNS class `IN`.
const INTERNET: u16 = 1;

pub(super) async fn check(target: &Target, kind: DnsType, name: Option<&str>) -> Result<(), ProbeError> {
    let deadline = Deadline::after(target.timeout);
    let result = deadline.limit(resolve(&open(target)?, kind, name)).await;
    result.unwrap_or_else(|| Err(deadline.timeout_error("answer")))
}

pub(super) fn open(target: &Target) -> Result<UdpSocket, ProbeError> {
    socket(target, Type::DGRAM, Protocol::UDP)
}

/// Sends one DNS query and waits for its response, without a time limit.
async fn resolve(socket: &UdpSocket, kind: DnsType, name: Option<&str>) -> Result<(), ProbeError> {
    let id = random_u64() as u16;
    let query = query(id, kind, name.unwrap_or_default())?;
    exchange(socket, &query, |response| evaluate(id, response)).await
}

pub(super) fn query(id: u16, kind: DnsType, name: &str) -> Result<Vec<u8>, ProbeError> {
    let mut query = id.to_be_bytes().to_vec();
    // The flags, and a count of one question and no records.
    query.extend([RECURSE, 0, 0, 1, 0, 0, 0, 0, 0, 0]);
    let bytes = bytes_of(name);
    let labels = bytes.strip_suffix(b".").unwrap_or(&bytes);
    if !labels.is_empty() {
        for label in labels.split(|byte| *byte == b'.') {
            let length = u8::try_from(label.len()).ok().filter(|length| (1..=MAX_LABEL).contains(length));
            query.push(length.ok_or_else(|| ProbeError::Host(format!("`{name}` is not a valid DNS name")))?);
            query.extend(label);
        }
    }
    query.push(0);
    if query.len() - HEADER > MAX_NAME {
        return Err(ProbeError::Host(format!("DNS name `{name}` is too long")));
    }
    query.extend(number_of(kind).to_be_bytes());
    query.extend(INTERNET.to_be_bytes());
    Ok(query)
}

/// The result of a DNS check for a received datagram; `None` if the datagram is not the response to query
/// `id`.
pub(super) fn evaluate(id: u16, response: &[u8]) -> Option<Result<(), ProbeError>> {
    let (header, _) = response.split_first_chunk::<HEADER>()?;
    let [high, low, flags, code, ..] = *header;
    if u16::from_be_bytes([high, low]) != id || flags & RESPONSE == 0 {
        return None;
    }
    let error = match code & 0x0f {
        0 => return Some(Ok(())),
        1 => "FORMERR",
        2 => "SERVFAIL",
        3 => "NXDOMAIN",
        4 => "NOTIMP",
        5 => "REFUSED",
        other => return Some(Err(ProbeError::DnsResponse(format!("answered with error {other}")))),
    };
    Some(Err(ProbeError::DnsResponse(format!("answered with {error}"))))
}

fn number_of(kind: DnsType) -> u16 {
    match kind {
        DnsType::A => 1,
        DnsType::Ns => 2,
        DnsType::Cname => 5,
        DnsType::Soa => 6,
        DnsType::Mx => 15,
        DnsType::Txt => 16,
        DnsType::Aaaa => 28,
        DnsType::Rrsig => 46,
        DnsType::Dnskey => 48,
    }
}

#[cfg(test)]
mod tests;
