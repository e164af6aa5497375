//! `probe`: a health check that vrrpd performs itself, without a helper program.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::virtual_server::DnsType;
use crate::text::{Redacted, visible};
use crate::units::IfName;

/// One `probe` line.
///
/// It is displayed without the query and options of a URL, as in `http://127.0.0.1:8080/health` or `tcp 127.0.0.1:80`.
/// [`Probe::line`] includes them. Both forms are escaped for logs and terminals.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Probe {
    /// `tcp ADDRESS:PORT`: succeeds if the connection is accepted. A client probe also needs it to stay open.
    Tcp(ProbeEndpoint),
    /// `http://` or `https://`: succeeds if the response is the expected one.
    Http(HttpProbe),
    /// `dns`: succeeds if a query is answered without error.
    Dns(DnsProbe),
    /// `ping`: succeeds if any of the addresses answers an ICMP echo request.
    Ping(PingProbe),
    /// `tcp ADDRESS:PORT` with `send` or `expect`.
    Exchange(ExchangeProbe),
}

/// A `tcp` probe that sends a text, waits for one, or does both. Neither text is empty.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ExchangeProbe {
    /// The server to connect to.
    pub endpoint: ProbeEndpoint,
    /// `send`: the request, which may contain a password.
    pub send: Option<String>,
    /// `expect`: a text that must occur in the first 64 KiB of the reply.
    pub expect: Option<String>,
}

/// The destination of a probe. It never needs a resolver.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ProbeHost {
    /// `localhost`: the loopback address of either family, because a service may listen on only one.
    Localhost,
    /// A numeric address.
    Address {
        /// The address.
        ip: IpAddr,
        /// The interface after `%`, which only a link-local IPv6 address has.
        zone: Option<IfName>,
    },
}

/// The destination and port of a probe.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ProbeEndpoint {
    /// The destination.
    pub host: ProbeHost,
    /// The configured port, or the protocol's default. Never 0.
    pub port: u16,
}

/// A probe that sends an HTTP `GET` request. Only a client probe with the default status follows redirects.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HttpProbe {
    /// Whether the scheme is `https`.
    pub tls: bool,
    /// The server to connect to.
    pub endpoint: ProbeEndpoint,
    /// The path and query. It starts with `/` and contains only printable ASCII without spaces.
    pub path: String,
    /// `status`: the accepted status codes. The default is [`Self::DEFAULT_STATUS`].
    pub status: RangeInclusive<u16>,
    /// `host`: the `Host` header, which may end in `:PORT`. Without the port it is also the TLS server name.
    pub host: Option<String>,
    /// `contains`: a text that must occur in the first 64 KiB of the body. Never empty.
    pub contains: Option<String>,
    /// `ca_file`: the PEM file with which the server's certificate is verified. `None` accepts any certificate.
    pub ca_file: Option<String>,
}

/// A probe that sends a DNS query, as `DNS_CHECK` does.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DnsProbe {
    /// The DNS server.
    pub endpoint: ProbeEndpoint,
    /// The domain to query, without a trailing dot. `None` means the root.
    pub name: Option<String>,
    /// The record type to query.
    pub kind: DnsType,
}

/// A probe that sends ICMP echo requests.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PingProbe {
    /// The destinations, of which one must answer. Never empty.
    pub hosts: Vec<ProbeHost>,
    /// `dev`: the interface to send from.
    pub interface: Option<IfName>,
}

impl Probe {
    /// Returns the destination and port, which a `ping` probe lacks.
    pub fn endpoint(&self) -> Option<&ProbeEndpoint> {
        match self {
            Self::Tcp(endpoint)
            | Self::Exchange(ExchangeProbe { endpoint, .. })
            | Self::Http(HttpProbe { endpoint, .. })
            | Self::Dns(DnsProbe { endpoint, .. }) => Some(endpoint),
            Self::Ping(_) => None,
        }
    }

    /// Returns the destinations of the probe.
    pub fn hosts(&self) -> &[ProbeHost] {
        match self {
            Self::Tcp(endpoint)
            | Self::Exchange(ExchangeProbe { endpoint, .. })
            | Self::Http(HttpProbe { endpoint, .. })
            | Self::Dns(DnsProbe { endpoint, .. }) => std::slice::from_ref(&endpoint.host),
            Self::Ping(ping) => &ping.hosts,
        }
    }

    /// Returns the interfaces that the probe names, after `%` or `dev`.
    pub fn interfaces(&self) -> impl Iterator<Item = &IfName> {
        let device = if let Self::Ping(ping) = self { ping.interface.as_ref() } else { None };
        self.hosts().iter().filter_map(ProbeHost::zone).chain(device)
    }

    /// Formats the probe without its options. The query of a URL is secret.
    pub fn name(&self) -> Redacted {
        let public = self.to_string();
        match self {
            Self::Http(http) => {
                Redacted::new(&public, &format!("{public}{}", visible(http.path_and_query().1)))
            }
            _ => public.into(),
        }
    }

    /// Formats the probe with its query and all its options, as the arguments of a `probe` line.
    pub fn line(&self) -> String {
        self.redacted_line().reveal().to_owned()
    }

    fn redacted_line(&self) -> Redacted {
        match self {
            Self::Http(http) => self.name().map(|url| format!("{url}{}", visible(&http.options()))),
            Self::Exchange(exchange) => {
                let option = |name, text: &Option<String>| {
                    text.as_ref()
                        .map_or(String::new(), |text| format!(" {name} {}", visible(&format!("{text:?}"))))
                };
                let (send, expect) = (option("send", &exchange.send), option("expect", &exchange.expect));
                Redacted::new(&format!("{self}{expect}"), &format!("{self}{send}{expect}"))
            }
            _ => self.name(),
        }
    }

    /// Formats all probes of a check as one line with their queries, for the dumps that show a script's command.
    pub fn summary(probes: &[Self]) -> String {
        Self::redacted_summary(probes).reveal().to_owned()
    }

    /// Like [`Self::summary`], with the queries and the texts of `send` marked as secret.
    pub fn redacted_summary(probes: &[Self]) -> Redacted {
        let mut lines = Vec::new();
        for probe in probes {
            lines.push(probe.redacted_line().map(|line| format!("probe {line}")));
        }
        Redacted::join(&lines, "; ")
    }
}

impl ProbeHost {
    /// Returns the addresses to try, in order: one, or both loopback addresses for `localhost`.
    pub fn addresses(&self) -> &[IpAddr] {
        const LOOPBACK: [IpAddr; 2] = [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)];
        match self {
            Self::Localhost => &LOOPBACK,
            Self::Address { ip, .. } => std::slice::from_ref(ip),
        }
    }

    /// Returns the interface of a link-local address.
    pub fn zone(&self) -> Option<&IfName> {
        match self {
            Self::Localhost => None,
            Self::Address { zone, .. } => zone.as_ref(),
        }
    }
}

impl ProbeEndpoint {
    /// Writes the host, in brackets if it is an IPv6 address, and the port unless it is `default_port`.
    fn write(&self, f: &mut fmt::Formatter<'_>, default_port: Option<u16>) -> fmt::Result {
        match &self.host {
            host @ ProbeHost::Address { ip: IpAddr::V6(_), .. } => write!(f, "[{host}]")?,
            host => write!(f, "{host}")?,
        }
        if default_port == Some(self.port) { Ok(()) } else { write!(f, ":{}", self.port) }
    }
}

impl HttpProbe {
    /// The status codes that are accepted without the `status` option.
    pub const DEFAULT_STATUS: RangeInclusive<u16> = 200..=299;

    /// Returns the port of a URL that names none.
    pub const fn default_port(tls: bool) -> u16 {
        if tls { 443 } else { 80 }
    }

    /// Returns the value of the `Host` header. Like curl's, it has no IPv6 zone and no default port.
    pub fn host_header(&self) -> String {
        if let Some(host) = &self.host {
            return host.clone();
        }
        let host = match &self.endpoint.host {
            ProbeHost::Localhost => "localhost".to_owned(),
            ProbeHost::Address { ip: IpAddr::V4(ip), .. } => ip.to_string(),
            ProbeHost::Address { ip: IpAddr::V6(ip), .. } => format!("[{ip}]"),
        };
        let port = self.endpoint.port;
        if port == Self::default_port(self.tls) { host } else { format!("{host}:{port}") }
    }

    /// Returns the name or address in a `Host` header value, as a certificate lists it.
    pub fn without_port(host: &str) -> &str {
        match host.strip_prefix('[') {
            Some(rest) => rest.split_once(']').map_or(rest, |(address, _)| address),
            None if host.parse::<IpAddr>().is_ok() => host,
            None => host.split_once(':').map_or(host, |(name, _)| name).trim_end_matches('.'),
        }
    }

    /// Splits `path` before its `?`.
    fn path_and_query(&self) -> (&str, &str) {
        self.path.split_at(self.path.find('?').unwrap_or(self.path.len()))
    }

    /// Formats the options that differ from their defaults, each with a leading space.
    fn options(&self) -> String {
        let status = (self.status != Self::DEFAULT_STATUS).then(|| match self.status.clone().into_inner() {
            (first, last) if first == last => format!(" status {first}"),
            (first, last) => format!(" status {first}-{last}"),
        });
        let host = self.host.as_ref().map(|host| format!(" host {host}"));
        let contains = self.contains.as_ref().map(|text| format!(" contains {text:?}"));
        let ca_file = self.ca_file.as_ref().map(|path| format!(" ca_file {path}"));
        [status, host, contains, ca_file].into_iter().flatten().collect()
    }
}

impl DnsProbe {
    /// The port of a DNS server that is given without one.
    pub const DEFAULT_PORT: u16 = 53;
}

impl From<IpAddr> for ProbeHost {
    fn from(ip: IpAddr) -> Self {
        Self::Address { ip, zone: None }
    }
}

impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(endpoint) | Self::Exchange(ExchangeProbe { endpoint, .. }) => {
                write!(f, "tcp {endpoint}")
            }
            Self::Http(http) => http.fmt(f),
            Self::Dns(dns) => dns.fmt(f),
            Self::Ping(ping) => ping.fmt(f),
        }
    }
}

impl fmt::Display for ProbeHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Localhost => f.write_str("localhost"),
            Self::Address { ip, zone: None } => write!(f, "{ip}"),
            Self::Address { ip, zone: Some(zone) } => write!(f, "{ip}%{}", visible(zone.as_str())),
        }
    }
}

impl fmt::Display for ProbeEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, None)
    }
}

impl fmt::Display for HttpProbe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.tls { "https://" } else { "http://" })?;
        self.endpoint.write(f, Some(Self::default_port(self.tls)))?;
        f.write_str(&visible(self.path_and_query().0))
    }
}

impl fmt::Display for DnsProbe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("dns ")?;
        self.endpoint.write(f, Some(Self::DEFAULT_PORT))?;
        write!(f, " {}", visible(self.name.as_deref().unwrap_or(".")))?;
        if self.kind == DnsType::default() { Ok(()) } else { write!(f, " {}", self.kind.name()) }
    }
}

impl fmt::Display for PingProbe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ping")?;
        for host in &self.hosts {
            write!(f, " {host}")?;
        }
        match &self.interface {
            Some(interface) => write!(f, " dev {}", visible(interface.as_str())),
            None => Ok(()),
        }
    }
}
