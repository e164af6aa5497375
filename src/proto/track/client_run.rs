//! What one run of a client probe has done, beyond succeeding or failing.

use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;

/// One run of the `client_probe` lines of an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientRun {
    pub began: Instant,
    pub failure: Option<ClientFailure>,
    /// At most [`Flow::MAX_PER_RUN`].
    pub flows: Vec<Flow>,
}

/// Why a run has failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientFailure {
    pub kind: FailureKind,
    /// The probe and its error, as one bounded and escaped line.
    pub text: Redacted,
    /// The path of each line that has failed, except `ping`. At most [`Flow::MAX_PER_RUN`].
    pub paths: Vec<ProbePath>,
}

/// The addresses of a probe's request. The field names are part of the nodes' reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbePath {
    pub source: IpAddr,
    pub destination: SocketAddr,
}

/// How far a failed probe has got, which decides the remedy. The names are part of the nodes' reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
    /// The observer could not send the request.
    Local,
    /// Nothing has answered.
    Silent,
    /// A TCP reset or an ICMP error has answered.
    Refused,
    /// The connection was accepted, but the response was late.
    Slow,
    /// The server has responded, but not as expected.
    Response,
    /// Nothing has answered a DNS query. A stateful firewall also drops a reply with the wrong source address.
    SilentDns,
    /// A DNS server has replied from another address than the queried one.
    WrongSource,
    /// The server has responded with a redirect that a client probe does not follow, so the result is unknown.
    Redirect,
    /// The observer runs another version, which reports no kind or an unknown one.
    #[default]
    #[serde(other)]
    Unknown,
}

impl FailureKind {
    /// Whether the probe has failed because its time ran out.
    pub fn is_timeout(self) -> bool {
        matches!(self, Self::Silent | Self::SilentDns | Self::Slow)
    }
}

/// The packets of one probe, as connection tracking identifies them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flow {
    pub protocol: FlowProtocol,
    /// For an echo request, the port is its identifier.
    pub source: SocketAddr,
    pub destination: SocketAddr,
}

impl Flow {
    /// Limit on the flows that a run reports, which bounds the size of a message.
    pub const MAX_PER_RUN: usize = 16;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlowProtocol {
    Tcp,
    Udp,
    /// An ICMP or ICMPv6 echo request.
    Echo,
}
