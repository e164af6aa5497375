//! Entry points for `tests/fuzz`: each evaluates a reply as a health check does, but without a socket. An error is the
//! text that the check would log.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use vrrpd_proto::balancer::{Target, UrlProbe};

use super::dialogue::{Dialogue, Step};
use super::error::ProbeError;
use super::http::Http;
use super::ping::Types;
use super::probe_set::response::Response;
use super::smtp::Smtp;
use super::udp::Expected;

/// Evaluates the response to an `HTTP_GET`. Each element of `reads` is the result of one read.
pub async fn http(target: &Target, probe: &UrlProbe, reads: &[&[u8]]) -> Result<(), String> {
    feed(&mut Http::new(probe, target), reads).await.map_err(|error| error.to_string())
}

/// Evaluates the response to a `probe http://`.
pub async fn http_probe(accepted: &RangeInclusive<u16>, text: &[u8], reads: &[&[u8]]) -> Result<(), String> {
    let mut response = Response::new(Vec::new(), accepted, text);
    feed(&mut response, reads).await.map_err(|error| error.to_string())?;
    response.result().map_err(|cause| cause.to_string())
}

/// Evaluates the replies to an `SMTP_CHECK`.
pub async fn smtp(reads: &[&[u8]]) -> Result<(), String> {
    feed(&mut Smtp::new(None), reads).await.map_err(|error| error.to_string())
}

/// Evaluates a datagram for the DNS query `id`. Returns `None` if it is not the response to that query.
pub fn dns(id: u16, datagram: &[u8]) -> Option<Result<(), String>> {
    Some(super::dns::evaluate(id, datagram)?.map_err(|error| error.to_string()))
}

/// Evaluates the reply to a `UDP_CHECK` with `require_reply`.
pub fn udp(prefix: &[(u8, u8)], length: &RangeInclusive<u16>, reply: &[u8]) -> Result<(), String> {
    let expected = Expected { prefix, min_len: *length.start(), max_len: *length.end() };
    expected.evaluate(reply).map_err(|error| error.to_string())
}

/// Whether `packet` answers the echo `request` that was sent to `address`.
pub fn is_echo_reply(address: IpAddr, request: &[u8], packet: &[u8]) -> bool {
    Types::of(address).1.is_reply(request, packet)
}

/// Runs a dialogue with a server that sends `reads` and then closes the connection.
async fn feed(dialogue: &mut impl Dialogue, reads: &[&[u8]]) -> Result<(), ProbeError> {
    dialogue.begin()?;
    for bytes in reads.iter().filter(|bytes| !bytes.is_empty()) {
        if let Step::Done(_) = dialogue.receive(bytes).await? {
            return Ok(());
        }
    }
    dialogue.closed().await
}
