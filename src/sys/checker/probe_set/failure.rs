//! Why a run of probes failed, as one line for the log and `vrrpd why`.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use vrrpd_model::config::virtual_server::DnsType;
use vrrpd_model::config::{HttpProbe, Probe};
use vrrpd_model::text::{Redacted, visible_within};
use vrrpd_proto::track::FailureKind;

use crate::checker::deadline::Deadline;
use crate::checker::error::ProbeError;
use crate::checker::http::TextSearch;
use crate::checker::tls::TlsError;

/// A failed probe and the cause, such as `http://127.0.0.1:8080/health returned 503`. The text is escaped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct ProbeFailure {
    text: Redacted,
    kind: FailureKind,
    is_shortage: bool,
}

impl ProbeFailure {
    /// Maximum length of the text in bytes.
    pub const MAX_LEN: usize = 400;
    /// Maximum length of the probe's name within the text, so that a long URL leaves room for the cause.
    const MAX_NAME: usize = 150;

    /// `is_connected` is set if the server has accepted the TCP connection.
    pub(super) fn new(probe: &Probe, cause: &Cause, is_connected: bool) -> Self {
        let name = probe.name().visible_within(Self::MAX_NAME);
        let hint = hint(probe, cause);
        let text = name.map(|name| match cause {
            Cause::Status(_) | Cause::Redirect(_) | Cause::TextMissing { .. } => {
                format!("{name} {cause}{hint}")
            }
            _ => format!("{name} failed: {cause}{hint}"),
        });
        Self {
            text: text.visible_within(Self::MAX_LEN - "...".len()),
            kind: cause.kind(probe, is_connected),
            is_shortage: cause.is_shortage(),
        }
    }

    pub fn kind(&self) -> FailureKind {
        self.kind
    }

    /// Returns the text, whose full form has the query of the probe's URL.
    pub fn into_text(self) -> Redacted {
        self.text
    }

    /// Whether this host lacked the file descriptors, memory or threads to run the probe. Such a failure reveals
    /// nothing about the server.
    pub fn is_shortage(&self) -> bool {
        self.is_shortage
    }
}

/// Names the option to use if a probe may have failed only because its default differs from that of `curl -f` or `dig`.
fn hint(probe: &Probe, cause: &Cause) -> &'static str {
    match (probe, cause) {
        (Probe::Http(http), Cause::Status(300..=399)) if http.status == HttpProbe::DEFAULT_STATUS => {
            " (to accept redirects, add `status 200-399`)"
        }
        (Probe::Dns(dns), _) if dns.kind == DnsType::Soa && cause.may_depend_on_dns_type() => {
            " (the query type is SOA; to query an address, put `A` after the name)"
        }
        _ => "",
    }
}

/// Why one probe failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::checker) enum Cause {
    /// The HTTP status is not an accepted one.
    Status(u16),
    /// A client probe has got a redirect with this `Location`.
    Redirect(String),
    /// The HTTP body lacks the `contains` text. `is_truncated` means that the search ended at its size limit.
    TextMissing { status: u16, is_truncated: bool },
    /// The server has closed or reset the connection without sending a byte.
    ClosedAtOnce,
    /// The server's reply lacks the text of `expect`.
    OtherReply,
    /// The deadline has passed while the probe waited for `missing`.
    Timeout { missing: &'static str, after: Duration },
    /// The only response to a DNS query came from this address instead of the queried one.
    WrongSource(SocketAddr),
    /// A network, protocol or local error.
    Error(ProbeError),
    /// All addresses of the probe failed, with different causes.
    PerAddress(Vec<(IpAddr, Cause)>),
}

impl Cause {
    pub(super) fn timeout(missing: &'static str, deadline: Deadline) -> Self {
        Self::Timeout { missing, after: deadline.timeout() }
    }

    fn kind(&self, probe: &Probe, is_connected: bool) -> FailureKind {
        match self {
            Self::Error(ProbeError::Host(_) | ProbeError::Shortage(_) | ProbeError::NoSource(_)) => {
                FailureKind::Local
            }
            Self::Status(_)
            | Self::TextMissing { .. }
            | Self::ClosedAtOnce
            | Self::OtherReply
            | Self::Error(ProbeError::DnsResponse(_)) => FailureKind::Response,
            Self::Redirect(_) => FailureKind::Redirect,
            Self::WrongSource(_) => FailureKind::WrongSource,
            Self::Timeout { .. } if matches!(probe, Probe::Dns(_)) => FailureKind::SilentDns,
            Self::Timeout { .. } if is_connected => FailureKind::Slow,
            Self::Error(_) if is_connected => FailureKind::Response,
            Self::Error(_) if !matches!(probe, Probe::Ping(_)) => FailureKind::Refused,
            Self::Timeout { .. } | Self::Error(_) | Self::PerAddress(_) => FailureKind::Silent,
        }
    }

    fn is_shortage(&self) -> bool {
        match self {
            Self::Error(error) => matches!(error, ProbeError::Shortage(_)),
            // The address that could not be tried might have answered.
            Self::PerAddress(failures) => failures.iter().any(|(_, cause)| cause.is_shortage()),
            Self::Status(_)
            | Self::Redirect(_)
            | Self::ClosedAtOnce
            | Self::OtherReply
            | Self::TextMissing { .. }
            | Self::Timeout { .. }
            | Self::WrongSource(_) => false,
        }
    }

    /// A resolver that has only the address of a name rejects other queries, or forwards them and may get no answer.
    fn may_depend_on_dns_type(&self) -> bool {
        match self {
            Self::Timeout { .. } | Self::Error(ProbeError::DnsResponse(_)) => true,
            Self::PerAddress(failures) => failures.iter().any(|(_, cause)| cause.may_depend_on_dns_type()),
            Self::Error(_)
            | Self::Status(_)
            | Self::Redirect(_)
            | Self::ClosedAtOnce
            | Self::OtherReply
            | Self::TextMissing { .. }
            | Self::WrongSource(_) => false,
        }
    }

    /// Combines the failures of all addresses of a probe.
    pub(super) fn of_all(mut failures: Vec<(IpAddr, Self)>) -> Self {
        // The order in which the attempts end varies between runs.
        failures.sort_by_key(|(address, _)| *address);
        match failures.as_slice() {
            [(_, first), rest @ ..] if rest.iter().all(|(_, cause)| cause == first) => first.clone(),
            _ => Self::PerAddress(failures),
        }
    }
}

impl From<ProbeError> for Cause {
    fn from(error: ProbeError) -> Self {
        Self::Error(error)
    }
}

impl From<TlsError> for Cause {
    fn from(error: TlsError) -> Self {
        Self::Error(error.into())
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => write!(f, "returned {status}"),
            Self::Redirect(location) if location.is_empty() => {
                f.write_str("redirects without a `Location`; probe a page that responds with 200 instead")
            }
            Self::Redirect(location) => {
                // The query may have a session token.
                let url = location.split(['?', '#']).next().unwrap_or_default();
                write!(
                    f,
                    "redirects to {}; probe that URL with the VIP as its address and its name in `host`, or a page \
                     that does not redirect",
                    visible_within(url, ProbeFailure::MAX_NAME / 2)
                )
            }
            Self::TextMissing { status, is_truncated: false } => {
                write!(f, "returned {status}, but the body does not contain the expected text")
            }
            Self::TextMissing { status, is_truncated: true } => {
                let limit = TextSearch::LIMIT / 1024;
                write!(f, "returned {status}, but the first {limit} KiB do not contain the expected text")
            }
            Self::ClosedAtOnce => f.write_str(
                "the server closed the connection without a reply, as a proxy without backends does",
            ),
            Self::OtherReply => f.write_str("the reply lacks the text of `expect`"),
            Self::Timeout { missing, after } => {
                write!(f, "timed out (no {missing} in {} s)", after.as_secs_f64())
            }
            Self::WrongSource(source) => write!(f, "the reply has the wrong source address {source}"),
            Self::Error(error) => error.fmt(f),
            Self::PerAddress(failures) => {
                let causes: Vec<String> =
                    failures.iter().map(|(address, cause)| format!("{address}: {cause}")).collect();
                f.write_str(&causes.join("; "))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::{DnsProbe, ProbeEndpoint, ProbeHost};

    use super::super::test_support::http;
    use super::*;

    #[test]
    fn an_option_is_named_only_if_it_can_help() {
        let endpoint = || ProbeEndpoint { host: ProbeHost::Localhost, port: 80 };
        let url = |status| Probe::Http(HttpProbe { status, ..http(endpoint()) });
        let dns = |kind| Probe::Dns(DnsProbe { endpoint: endpoint(), name: None, kind });
        let refusal = || Cause::Error(ProbeError::DnsResponse("answered with REFUSED".to_owned()));
        for (probe, cause, option) in [
            (url(200..=299), Cause::Status(301), Some("status 200-399")),
            (url(200..=299), Cause::Status(503), None),
            (url(204..=204), Cause::Status(301), None),
            (dns(DnsType::Soa), refusal(), Some("A")),
            (dns(DnsType::Soa), Cause::Error(ProbeError::server("connection refused")), None),
            (dns(DnsType::A), refusal(), None),
        ] {
            assert_eq!(ProbeFailure::new(&probe, &cause, true).to_string().split('`').nth(1), option);
        }
    }
}
