//! Connects to the AgentX master agent. `snmp_socket` and `-A` use net-snmp's address syntax, `[TRANSPORT:]ADDRESS`; see
//! "Agent specification" in snmpcmd(1).

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::OwnedFd;

use tokio::net::{TcpStream, UdpSocket, UnixStream};
use vrrpd_host::resources::blocking;
use vrrpd_model::config::Snmp;
use vrrpd_model::units::Family;

/// The well-known AgentX port (RFC 2741, section 8.1.1).
const AGENTX_PORT: u16 = 705;
/// The port that net-snmp 5.9 uses for AgentX over IPv6 when the address has none.
const SNMP_PORT: u16 = 161;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protocol {
    Tcp,
    Udp,
}

/// A socket address that an AgentX address string may denote.
#[derive(Debug, PartialEq, Eq)]
enum Endpoint<'a> {
    Unix(&'a str),
    /// A network endpoint. `family` is preferred when `host` has both IPv4 and IPv6 addresses.
    Ip {
        protocol: Protocol,
        family: Family,
        host: &'a str,
        port: u16,
    },
}

/// Connects to the AgentX master agent at `address`. IP sockets are also returned as a `UnixStream`, because the
/// control process only reads and writes them.
pub(super) async fn connect(address: &str) -> io::Result<UnixStream> {
    let mut errors = Vec::new();
    for endpoint in endpoints(address) {
        let connected = match endpoint {
            Endpoint::Unix(path) => UnixStream::connect(path).await,
            Endpoint::Ip { protocol, family, host, port } => connect_ip(protocol, family, host, port).await,
        };
        match connected {
            Ok(stream) => return Ok(stream),
            Err(error) => errors.push(error.to_string()),
        }
    }
    errors.dedup();
    let cause = if errors.is_empty() { "expected HOST[:PORT]".to_owned() } else { errors.join("; ") };
    Err(io::Error::other(format!("{address}: {cause}")))
}

/// The endpoints that `address` may denote, in the order in which they are tried.
fn endpoints(address: &str) -> Vec<Endpoint<'_>> {
    let (transport, rest) = address.split_once(':').unwrap_or_default();
    match transport.to_ascii_lowercase().as_str() {
        "unix" => vec![unix_endpoint(rest)],
        "tcp" => ip_endpoints(Protocol::Tcp, Family::V4, rest),
        "tcp6" | "tcpv6" | "tcpipv6" => ip_endpoints(Protocol::Tcp, Family::V6, rest),
        "udp" => ip_endpoints(Protocol::Udp, Family::V4, rest),
        "udp6" | "udpv6" | "udpipv6" => ip_endpoints(Protocol::Udp, Family::V6, rest),
        _ if address.is_empty() || address.contains('/') => vec![unix_endpoint(address)],
        // Without a transport, net-snmp tries a relative path first and TCP second.
        _ => {
            let tcp = ip_endpoints(Protocol::Tcp, Family::V4, address);
            [Endpoint::Unix(address)].into_iter().chain(tcp).collect()
        }
    }
}

fn unix_endpoint(path: &str) -> Endpoint<'_> {
    Endpoint::Unix(if path.is_empty() { Snmp::SOCKET } else { path })
}

fn ip_endpoints(protocol: Protocol, family: Family, address: &str) -> Vec<Endpoint<'_>> {
    let Some((host, port)) = split_host_and_port(address) else { return Vec::new() };
    let endpoint = |port| Endpoint::Ip { protocol, family, host, port };
    match (port, family) {
        (Some(port), _) => vec![endpoint(port)],
        (None, Family::V4) => vec![endpoint(AGENTX_PORT)],
        (None, Family::V6) => vec![endpoint(AGENTX_PORT), endpoint(SNMP_PORT)],
    }
}

/// Parses `PORT` or `[HOST][@INTERFACE][:PORT]`. The interface is ignored, as it is by net-snmp's subagents.
fn split_host_and_port(address: &str) -> Option<(&str, Option<u16>)> {
    if let Ok(port) = address.parse() {
        return Some(("", Some(port)));
    }
    if address.parse::<Ipv6Addr>().is_ok() {
        return Some((address, None));
    }
    let (host, rest) = match address.strip_prefix('[') {
        Some(bracketed) => bracketed.split_once(']')?,
        None => address.split_at(address.find(['@', ':']).unwrap_or(address.len())),
    };
    let port = rest.split_once(':').map(|(_, port)| port.parse()).transpose().ok()?;
    Some((host, port))
}

async fn connect_ip(protocol: Protocol, family: Family, host: &str, port: u16) -> io::Result<UnixStream> {
    let mut addresses = resolve(family, host, port).await?;
    addresses.sort_by_key(|address| Family::of(address.ip()) != family);
    let mut last_error = io::ErrorKind::AddrNotAvailable.into();
    for address in addresses {
        match connect_socket(protocol, address).await {
            Ok(socket) => return UnixStream::from_std(socket.into()),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

#[expect(clippy::disallowed_methods, reason = "connecting to an address needs no lookup")]
async fn connect_socket(protocol: Protocol, address: SocketAddr) -> io::Result<OwnedFd> {
    match protocol {
        Protocol::Tcp => Ok(TcpStream::connect(address).await?.into_std()?.into()),
        Protocol::Udp => {
            let any: IpAddr =
                if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
            let socket = UdpSocket::bind(SocketAddr::new(any, 0)).await?;
            socket.connect(address).await?;
            Ok(socket.into_std()?.into())
        }
    }
}

async fn resolve(family: Family, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    let literal: Option<IpAddr> = match (host, family) {
        ("" | "localhost", Family::V4) => Some(Ipv4Addr::LOCALHOST.into()),
        ("" | "localhost", Family::V6) => Some(Ipv6Addr::LOCALHOST.into()),
        // Only a link-local address needs its zone, and the resolver rejects a named zone on any other.
        _ => host
            .split('%')
            .next()
            .and_then(|address| address.parse().ok())
            .filter(|address| !matches!(address, IpAddr::V6(address) if address.is_unicast_link_local())),
    };
    if let Some(address) = literal {
        return Ok(vec![SocketAddr::new(address, port)]);
    }
    blocking::resolve(host, port).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_parsed_as_by_net_snmp() {
        let ip = |protocol, family| move |host, port| Endpoint::Ip { protocol, family, host, port };
        let (tcp, tcp6) = (ip(Protocol::Tcp, Family::V4), ip(Protocol::Tcp, Family::V6));
        let (udp, udp6) = (ip(Protocol::Udp, Family::V4), ip(Protocol::Udp, Family::V6));
        let unix = Endpoint::Unix;
        for (address, expected) in [
            ("/run/tcp:1", vec![unix("/run/tcp:1")]),
            ("UNIX:agent", vec![unix("agent")]),
            ("unix:", vec![unix(Snmp::SOCKET)]),
            ("", vec![unix(Snmp::SOCKET)]),
            ("master", vec![unix("master"), tcp("master", 705)]),
            ("master:1705", vec![unix("master:1705"), tcp("master", 1705)]),
            ("1705", vec![unix("1705"), tcp("", 1705)]),
            (":1705", vec![unix(":1705"), tcp("", 1705)]),
            ("tcp:", vec![tcp("", 705)]),
            ("tcp:1705", vec![tcp("", 1705)]),
            ("Tcp:192.0.2.1", vec![tcp("192.0.2.1", 705)]),
            ("tcp:localhost.example:1705", vec![tcp("localhost.example", 1705)]),
            ("tcp:192.0.2.1@eth0:1705", vec![tcp("192.0.2.1", 1705)]),
            ("tcp:[::1]:1705", vec![tcp("::1", 1705)]),
            ("tcp6:[fe80::1%eth0]:1705", vec![tcp6("fe80::1%eth0", 1705)]),
            ("tcpv6:master:1705", vec![tcp6("master", 1705)]),
            ("tcpipv6:[::1]", vec![tcp6("::1", 705), tcp6("::1", 161)]),
            ("tcp6:::1", vec![tcp6("::1", 705), tcp6("::1", 161)]),
            ("udp:192.0.2.1:1705", vec![udp("192.0.2.1", 1705)]),
            ("udp6:1705", vec![udp6("", 1705)]),
            ("tcp:master:65536", vec![]),
            ("tcp6:[::1", vec![]),
        ] {
            assert_eq!(endpoints(address), expected, "{address}");
        }
    }
}
