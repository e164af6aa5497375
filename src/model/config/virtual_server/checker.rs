//! Health checks of real servers.

use std::net::IpAddr;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strum::{EnumCount, IntoStaticStr, VariantArray};

use crate::config::script::Command;
use crate::units::IfName;

/// One health check of a real server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Checker {
    /// A TCP connection check (`TCP_CHECK`).
    Tcp(TcpCheck),
    /// An ICMP echo check (`PING_CHECK`).
    Ping(PingCheck),
    /// A UDP datagram check (`UDP_CHECK`).
    Udp(UdpCheck),
    /// A DNS query check (`DNS_CHECK`).
    Dns(DnsCheck),
    /// An SMTP check (`SMTP_CHECK`). Each `host` block becomes a separate check.
    Smtp(SmtpCheck),
    /// An HTTP check (`HTTP_GET`) or HTTPS check (`SSL_GET`).
    Http(HttpGet),
    /// A check that runs a program (`MISC_CHECK`).
    Misc(MiscCheck),
    /// A check that reads a tracked file (`FILE_CHECK`).
    File(FileCheck),
    /// A check that follows a BFD session (`BFD_CHECK`).
    Bfd(BfdCheck),
}

impl Checker {
    /// Returns the connection settings, or `None` for a health check that does not use the network.
    pub fn connection(&self) -> Option<&Connection> {
        match self {
            Self::Tcp(check) => Some(&check.connection),
            Self::Ping(check) => Some(&check.connection),
            Self::Udp(check) => Some(&check.connection),
            Self::Dns(check) => Some(&check.connection),
            Self::Smtp(check) => Some(&check.connection),
            Self::Http(check) => Some(&check.connection),
            Self::Misc(_) | Self::File(_) | Self::Bfd(_) => None,
        }
    }

    /// Returns the connection settings, or `None` for a health check that does not use the network.
    pub fn connection_mut(&mut self) -> Option<&mut Connection> {
        match self {
            Self::Tcp(check) => Some(&mut check.connection),
            Self::Ping(check) => Some(&mut check.connection),
            Self::Udp(check) => Some(&mut check.connection),
            Self::Dns(check) => Some(&mut check.connection),
            Self::Smtp(check) => Some(&mut check.connection),
            Self::Http(check) => Some(&mut check.connection),
            Self::Misc(_) | Self::File(_) | Self::Bfd(_) => None,
        }
    }
}

/// Timing and retry settings of a health check. `None` inherits the real server's setting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// `retry`: number of retries before the check is considered failed.
    pub retry: Option<u32>,
    /// `delay_before_retry`: time between a failed health check and its retry.
    pub delay_before_retry: Option<Duration>,
    /// `warmup`: maximum random delay before the first check.
    pub warmup: Option<Duration>,
    /// `delay_loop`: time between checks.
    pub delay_loop: Option<Duration>,
    /// `alpha`: treat the check as failed until it first succeeds.
    pub alpha: Option<bool>,
    /// `log_all_failures`: log every failed attempt, not only state changes.
    pub log_all_failures: Option<bool>,
}

/// Connection settings of a network health check. `None` inherits the real server's setting.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    /// `connect_ip`: destination address.
    pub address: Option<IpAddr>,
    /// `connect_port`: destination port.
    pub port: Option<u16>,
    /// `bindto`: source address.
    pub source: Option<IpAddr>,
    /// `bind_port`: source port.
    pub source_port: Option<u16>,
    /// `bind_if`: the interface to bind the socket to.
    pub interface: Option<IfName>,
    /// `connect_timeout`: timeout for connecting and for each response.
    pub timeout: Option<Duration>,
    /// `fwmark`: firewall mark to set on the health check's packets.
    pub fwmark: u32,
}

/// `TCP_CHECK`: succeeds if a TCP connection can be established.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TcpCheck {
    /// When the health check runs, and how often it is retried after a failure.
    pub schedule: Schedule,
    /// The address and socket options with which the health check contacts the real server.
    pub connection: Connection,
}

/// `PING_CHECK`: succeeds if an ICMP echo request is answered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PingCheck {
    /// When the health check runs, and how often it is retried after a failure.
    pub schedule: Schedule,
    /// The address and socket options with which the health check contacts the real server.
    pub connection: Connection,
}

/// `UDP_CHECK`: succeeds if a datagram causes no ICMP error or, with `require_reply`, is answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UdpCheck {
    /// When the health check runs, and how often it is retried after a failure.
    pub schedule: Schedule,
    /// The address and socket options with which the health check contacts the real server.
    pub connection: Connection,
    /// `payload`: the datagram to send. If it is empty, a default text is sent.
    pub payload: Vec<u8>,
    /// `require_reply`: the expected bytes, each with a mask of the bits to compare. `None` if no reply is
    /// required.
    pub reply: Option<Vec<(u8, u8)>>,
    /// `min_reply_length`: minimum length of the UDP reply in bytes.
    pub min_reply: u16,
    /// `max_reply_length`: maximum length of the UDP reply in bytes.
    pub max_reply: u16,
}

impl Default for UdpCheck {
    fn default() -> Self {
        let (schedule, connection) = (Schedule::default(), Connection::default());
        Self { schedule, connection, payload: Vec::new(), reply: None, min_reply: 0, max_reply: 255 }
    }
}

/// Record type that a `DNS_CHECK` or a `dns` probe queries.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    EnumCount,
    IntoStaticStr,
    VariantArray,
)]
#[strum(serialize_all = "UPPERCASE")]
#[allow(missing_docs, reason = "standard DNS record types")]
pub enum DnsType {
    A,
    Ns,
    Cname,
    #[default]
    Soa,
    Mx,
    Txt,
    Aaaa,
    Rrsig,
    Dnskey,
}

impl DnsType {
    /// All record types that can be queried.
    pub const ALL: [Self; Self::COUNT] = *Self::VARIANTS.first_chunk().unwrap();

    /// Looks up a record type by its name, in any case.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name))
    }

    /// Returns the name of the record type, in upper case.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// `DNS_CHECK`: succeeds if a DNS query is answered without error.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnsCheck {
    /// When the health check runs, and how often it is retried after a failure.
    pub schedule: Schedule,
    /// The address and socket options with which the health check contacts the real server.
    pub connection: Connection,
    /// `type`: the record type to query.
    pub kind: DnsType,
    /// `name`: the domain to query. `None` means the root.
    pub name: Option<String>,
}

/// `SMTP_CHECK`: succeeds if the server sends its greeting and accepts `HELO`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmtpCheck {
    /// When the health check runs, and how often it is retried after a failure.
    pub schedule: Schedule,
    /// The address and socket options with which the health check contacts the real server.
    pub connection: Connection,
    /// `helo_name`: the name to send with `HELO`.
    pub helo_name: Option<String>,
}

/// The HTTP version that a health check uses in its requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum HttpProtocol {
    /// HTTP/1.0.
    #[default]
    V1_0,
    /// `1.0c`: HTTP/1.0 with `Connection: close`.
    V1_0Close,
    /// HTTP/1.1.
    V1_1,
}

/// `HTTP_GET` or `SSL_GET`: succeeds if every URL returns the expected response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpGet {
    /// When the health check runs, and how often it is retried after a failure.
    pub schedule: Schedule,
    /// The address and socket options with which the health check contacts the real server.
    pub connection: Connection,
    /// Use TLS, as `SSL_GET` does.
    pub tls: bool,
    /// `virtualhost`: value of the `Host` header.
    pub virtualhost: Option<String>,
    /// `http_protocol`: the HTTP version of requests.
    pub protocol: HttpProtocol,
    /// `enable_sni`: send the virtual host as the TLS server name.
    pub sni: bool,
    /// `sni_name`: the server name for TLS, sent instead of the virtual host and also without `enable_sni`.
    #[serde(default)]
    pub sni_name: Option<String>,
    /// `fast_recovery`: after a failure, request the URLs without waiting `delay_loop` between them.
    pub fast_recovery: bool,
    /// `tls_compliant`: send a TLS `close_notify` before closing the connection.
    pub tls_compliant: bool,
    /// The URLs to request. Never empty.
    pub urls: Vec<Url>,
}

/// A `url` block: one HTTP request and the expected response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Url {
    /// `path`: the request target.
    pub path: String,
    /// `digest`: MD5 of the body, in hexadecimal digits.
    pub digest: Option<String>,
    /// `status_code`: the accepted HTTP status codes, as inclusive ranges. Empty means 200 to 299.
    pub status_codes: Vec<(u16, u16)>,
    /// `virtualhost`: value of the `Host` header for this URL.
    pub virtualhost: Option<String>,
    /// `regex`: PCRE2 pattern for the response.
    pub regex: Option<String>,
    /// `regex_no_match`: succeed if the pattern does not match.
    pub regex_no_match: bool,
    /// `regex_options`: PCRE2 options by name.
    pub regex_options: Vec<String>,
    /// `regex_min_offset`: the match begins at this offset or after it.
    pub regex_min_offset: u32,
    /// `regex_max_offset`: the match begins at this offset or before it.
    pub regex_max_offset: Option<u32>,
    /// `regex_stack`: initial and maximum size of the PCRE2 JIT stack in bytes.
    pub regex_stack: Option<(u32, u32)>,
    /// `tls_compliant`: send a TLS `close_notify` for this URL. `None` inherits the setting of the
    /// enclosing `SSL_GET`.
    pub tls_compliant: Option<bool>,
}

/// `MISC_CHECK`: succeeds if a program exits with status 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MiscCheck {
    /// When the health check runs, and how often it is retried after a failure.
    pub schedule: Schedule,
    /// `misc_path`: the command to run.
    pub command: Command,
    /// `misc_timeout`: time limit of the program. `None` means the `delay_loop` of the virtual server.
    pub timeout: Option<Duration>,
    /// `misc_dynamic`: an exit status from 2 to 255 sets the real server's weight.
    pub dynamic: bool,
    /// Whether failures of this health check are ignored until it first succeeds. Set if keepalived would refuse to run
    /// its script.
    #[serde(default)]
    pub unproven: bool,
}

/// `FILE_CHECK`: derives a real server's weight from the number in a tracked file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileCheck {
    /// Name of the `track_file` block.
    pub track_file: String,
    /// `weight`: the factor for the number in the file. `None` means the weight of the `track_file` block.
    pub weight: Option<i32>,
    /// `weight N reverse`: invert the effect of the file's value.
    pub reverse: bool,
}

/// `BFD_CHECK`: succeeds while a BFD session is up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BfdCheck {
    /// `name`: the `bfd_instance` to follow.
    pub bfd_instance: String,
    /// `alpha`: treat the check as failed until the session is first reported up.
    pub alpha: Option<bool>,
}

/// A list of health checks. It is copy-on-write, because hundreds of real servers may have identical checks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkers(Arc<Vec<Checker>>);

impl Deref for Checkers {
    type Target = Vec<Checker>;

    fn deref(&self) -> &Vec<Checker> {
        &self.0
    }
}

impl DerefMut for Checkers {
    fn deref_mut(&mut self) -> &mut Vec<Checker> {
        Arc::make_mut(&mut self.0)
    }
}

impl<'c> IntoIterator for &'c Checkers {
    type Item = &'c Checker;
    type IntoIter = std::slice::Iter<'c, Checker>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter()
    }
}
