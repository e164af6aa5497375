//! `UDP_CHECK`: passes if a datagram causes no ICMP error or, with `require_reply`, gets a matching reply.

use socket2::{Protocol, Type};
use vrrpd_proto::balancer::Target;

use super::datagram::{exchange, socket};
use super::deadline::Deadline;
use super::error::ProbeError;

/// The default `UDP_CHECK` payload. It equals keepalived's, because `require_reply` may expect its echo.
const PAYLOAD: &[u8] = b"keepalived check - keepalived ch";

/// The requirements for a `UDP_CHECK` reply.
#[derive(Clone, Copy, Debug)]
pub(super) struct Expected<'p> {
    /// The bytes that a `UDP_CHECK` reply must start with, each with a mask of the bits to compare.
    pub(super) prefix: &'p [(u8, u8)],
    pub(super) min_len: u16,
    pub(super) max_len: u16,
}

/// Runs a `UDP_CHECK`. If no reply is `expected`, a timeout counts as a pass.
pub(super) async fn check(
    target: &Target,
    payload: &[u8],
    expected: Option<Expected<'_>>,
) -> Result<(), ProbeError> {
    let deadline = Deadline::after(target.timeout);
    let socket = socket(target, Type::DGRAM, Protocol::UDP)?;
    let payload = if payload.is_empty() { PAYLOAD } else { payload };
    let evaluate = |reply: &[u8]| Some(expected.map_or(Ok(()), |expected| expected.evaluate(reply)));
    let on_timeout = || if expected.is_some() { Err(deadline.timeout_error("reply")) } else { Ok(()) };
    deadline.limit(exchange(&socket, payload, evaluate)).await.unwrap_or_else(on_timeout)
}

impl Expected<'_> {
    /// Validates a UDP reply. As in keepalived, it may be shorter than the expected bytes, and the length
    /// limits apply only if bytes are expected.
    pub(super) fn evaluate(self, reply: &[u8]) -> Result<(), ProbeError> {
        let Self { prefix, min_len, max_len } = self;
        if prefix.is_empty() {
            return Ok(());
        }
        let wrong = reply.iter().zip(prefix).position(|(byte, (wanted, mask))| (byte ^ wanted) & mask != 0);
        if let Some(at) = wrong {
            return Err(ProbeError::Server(format!(
                "byte {} of the reply does not match `require_reply`",
                at + 1
            )));
        }
        let length = reply.len();
        if !(usize::from(min_len)..=usize::from(max_len)).contains(&length) {
            return Err(ProbeError::Server(format!(
                "a reply of {length} bytes, expected {min_len} to {max_len}"
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
