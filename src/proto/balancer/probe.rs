//! One look at a real server, with every setting that it takes.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::Command;
use vrrpd_model::config::virtual_server::{DnsType, HttpProtocol, Url};
use vrrpd_model::units::IfName;

/// Number of a check; never used again after a reload removed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CheckId(pub u32);

/// What to look at, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Probe {
    /// Where; of no meaning to [`ProbeKind::Misc`].
    pub target: Target,
    /// How.
    pub kind: ProbeKind,
}

/// The other end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Address.
    pub address: IpAddr,
    /// Port; 0 where there is none.
    pub port: u16,
    /// Our address, if it matters.
    pub source: Option<IpAddr>,
    /// Our port; 0 for any.
    pub source_port: u16,
    /// The interface that it is reached by, if it matters.
    pub interface: Option<IfName>,
    /// Mark of our packets; 0 for none.
    pub fwmark: u32,
    /// `connect_timeout`.
    pub timeout: Duration,
}

/// The kinds of checks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProbeKind {
    /// A connection that opens.
    Tcp,
    /// An echo.
    Ping,
    /// A datagram that is not refused, or is answered.
    Udp {
        /// What to send; empty for a text of our own.
        payload: Vec<u8>,
        /// Bytes of the reply with the masks of their bits that count; `None` when no reply is needed.
        reply: Option<Vec<(u8, u8)>>,
        /// Least length of the reply.
        min_reply: u16,
        /// Greatest length of the reply.
        max_reply: u16,
    },
    /// A question that is answered without an error.
    Dns {
        /// What for.
        kind: DnsType,
        /// Of which name; `None` for the root.
        name: Option<String>,
    },
    /// A greeting.
    Smtp {
        /// Who we say we are.
        helo_name: Option<String>,
    },
    /// A page.
    Http(Box<HttpProbe>),
    /// A program.
    Misc {
        /// What to run.
        command: Box<Command>,
        /// How long it may take.
        timeout: Duration,
        /// Its status sets the weight.
        dynamic: bool,
    },
}

/// One request and what its answer must be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpProbe {
    /// Over TLS.
    pub tls: bool,
    /// `Host` of the request; `None` for the address.
    pub virtualhost: Option<String>,
    /// Version of the request.
    pub protocol: HttpProtocol,
    /// The server name to send in the TLS handshake.
    pub sni: Option<String>,
    /// The end of the connection must be announced.
    pub tls_compliant: bool,
    /// What to ask for, and what to expect.
    pub url: Url,
}
