//! `UDP_CHECK`: passes if a datagram causes no ICMP error or, with `require_reply`, gets a matching reply.

use socket2::{Protocol, Type};
use vrrpd_proto::balancer::Target;

use super::datagram::{ask, socket};
use super::deadline::Deadline;
use super::error::Fault;

/// The default payload. It is keepalived's, because `require_reply` may expect its echo.
const PAYLOAD: &[u8] = b"keepalived check - keepalived ch";

/// The requirements for a `UDP_CHECK` reply.
#[derive(Clone, Copy, Debug)]
pub(super) struct Expected<'p> {
    /// The expected leading bytes, each with a mask of the bits to compare.
    //=> prefix
    pub(super) begin: &'p [(u8, u8)],
    //=> min_len
    pub(super) least: u16,
    //=> max_len
    pub(super) most: u16,
}

/// Sends the payload. If no reply is `expected`, a timeout counts as a pass.
//=> check
pub(super) async fn look(
    target: &Target,
    payload: &[u8],
    expected: Option<Expected<'_>>,
) -> Result<(), Fault> {
    let deadline = Deadline::after(target.timeout);
    let socket = socket(target, Type::DGRAM, Protocol::UDP)?;
    let payload = if payload.is_empty() { PAYLOAD } else { payload };
    let judge = |reply: &[u8]| Some(expected.map_or(Ok(()), |expected| expected.judge(reply)));
    let silence = || if expected.is_some() { Err(deadline.passed_without("reply")) } else { Ok(()) };
    ask(&socket, payload, deadline, judge).await.unwrap_or_else(silence)
}

impl Expected<'_> {
    /// As in keepalived, a reply may be shorter than the expected bytes, and the length limits apply only if bytes are
    /// expected.
    //=> evaluate
    fn judge(self, reply: &[u8]) -> Result<(), Fault> {
        let Self { begin, least, most } = self;
        if begin.is_empty() {
            return Ok(());
        }
        let wrong = reply.iter().zip(begin).position(|(byte, (wanted, mask))| (byte ^ wanted) & mask != 0);
        if let Some(at) = wrong {
            return Err(Fault::Server(format!("byte {} of the reply is not what it should be", at + 1)));
        }
        if !(usize::from(least)..=usize::from(most)).contains(&reply.len()) {
            return Err(Fault::Server(format!(
                "a reply of {} bytes, expected {least} to {most}",
                reply.len()
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
#[path = "udp_tests.rs"]
mod tests;
