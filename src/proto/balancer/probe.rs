//! The description of one health check probe, which the checker process executes, and its result.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::Command;
use vrrpd_model::config::virtual_server::{DnsType, HttpProtocol, Url};
use vrrpd_model::units::IfName;

use super::CheckFailure;

/// Identifies a health check. An ID is not reused after a reload has removed its check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CheckId(pub u32);

/// One health check probe of a real server, with all the settings needed to run it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerProbe {
    /// The endpoint to probe; unused by [`ProbeKind::Misc`].
    pub target: Target,
    pub kind: ProbeKind,
}

/// The endpoint of a probe, and the socket options for reaching it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub address: IpAddr,
    /// The destination port; 0 for probes without a port.
    pub port: u16,
    /// The source address of the health check's packets (`bindto`), if configured.
    pub source: Option<IpAddr>,
    /// The source port; 0 for any.
    pub source_port: u16,
    /// The interface to which the health check's socket is bound (`bind_if`), if configured.
    pub interface: Option<IfName>,
    /// The firewall mark of the probe's packets; 0 for none.
    pub fwmark: u32,
    /// The health check's timeout (`connect_timeout`).
    pub timeout: Duration,
}

/// The type of a probe, with its type-specific settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProbeKind {
    /// `TCP_CHECK`: passes if a connection can be established.
    Tcp,
    /// `PING_CHECK`: passes if an ICMP echo request is answered.
    Ping,
    /// `UDP_CHECK`: passes if a datagram causes no ICMP error or, if required, gets a matching reply.
    Udp {
        /// The datagram to send; empty for the default payload.
        payload: Vec<u8>,
        /// The expected bytes of the UDP reply, each with a mask of the bits to compare; `None` if no reply
        /// is required.
        reply: Option<Vec<(u8, u8)>>,
        /// Minimum length of the UDP reply.
        min_reply: u16,
        /// Maximum length of the UDP reply.
        max_reply: u16,
    },
    /// `DNS_CHECK`: passes if a query is answered without an error.
    Dns {
        /// The DNS record type to query.
        kind: DnsType,
        /// The DNS name to query; `None` for the root.
        name: Option<String>,
    },
    /// `SMTP_CHECK`: passes if the server greets and accepts `HELO`.
    Smtp {
        /// The host name to send with `HELO`.
        helo_name: Option<String>,
    },
    /// `HTTP_GET` or `SSL_GET` for one URL.
    Http(Box<UrlProbe>),
    /// `MISC_CHECK`: runs a script.
    Misc {
        command: Box<Command>,
        timeout: Duration,
        /// `misc_dynamic`: the exit status sets the weight.
        dynamic: bool,
    },
}

/// One HTTP request and the response that it expects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UrlProbe {
    /// Whether to use TLS (`SSL_GET`).
    pub tls: bool,
    /// The `Host` header; `None` to use the server's address.
    pub virtualhost: Option<String>,
    /// The HTTP version of the request.
    pub protocol: HttpProtocol,
    /// The server name to send in the TLS handshake.
    pub sni: Option<String>,
    /// The server must end the TLS session with a `close_notify` alert.
    pub tls_compliant: bool,
    /// The path to request, and the expected status, digest or pattern.
    pub url: Url,
}

/// The result of one health check probe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Passed {
        /// The real server's weight, if a `MISC_CHECK` script with `misc_dynamic` has set one through its exit status.
        weight: Option<u32>,
    },
    /// The shell could not run a command of a script without a `#!` line. keepalived counts this as a success, but it
    /// does not prove that the script works.
    CommandNotFound,
    /// The real server failed the probe.
    Failed(CheckFailure),
    /// A local error prevented the probe, so the state of the real server is unknown.
    Unknown(String),
}
