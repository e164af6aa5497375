//! The destination of a probe: `ADDRESS[%INTERFACE]` or `localhost`, and an optional `:PORT`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use vrrpd_model::config::{ProbeEndpoint, ProbeHost};
use vrrpd_model::text::nearest;
use vrrpd_model::units::IfName;

use super::arguments::{invalid, mistyped};
use crate::invalid_probe::InvalidProbe;
use crate::keyword::line::Rejected;
use crate::text::Word;

const LOCALHOST: &str = "localhost";

/// A destination as it is written, split into host and port.
pub(super) struct Written<'w> {
    /// The argument that contains the destination, to which errors point.
    word: &'w Word,
    text: &'w str,
    host: &'w str,
    port: Option<&'w str>,
}

impl<'w> Written<'w> {
    /// Splits `text`, which is all of `word` or the authority of the URL in it.
    pub(super) fn split(word: &'w Word, text: &'w str) -> Self {
        let (host, port) = split_port(text);
        Self { word, text, host, port }
    }

    /// Whether this is an IPv6 address without brackets, whose last group could be a port.
    pub(super) fn is_bare_ipv6(&self) -> bool {
        let is_ipv6 = |text: &str| without_zone(text).parse::<Ipv6Addr>().is_ok();
        !self.text.starts_with('[')
            && (is_ipv6(self.text) || self.text.rsplit_once(':').is_some_and(|(host, _)| is_ipv6(host)))
    }

    /// Creates the error for an IPv6 address that needs brackets.
    pub(super) fn without_brackets(&self) -> Rejected {
        let split =
            self.text.rsplit_once(':').filter(|(host, last)| is_address(host) && port(last).is_some());
        let suggestion = split.map(|(host, port)| format!("[{host}]:{port}"));
        mistyped(self.word, InvalidProbe::NoBrackets(self.text.to_owned()), suggestion)
    }

    /// Parses the destination, which has `default_port` unless it names one.
    pub(super) fn endpoint(&self, default_port: u16) -> Result<ProbeEndpoint, Rejected> {
        Ok(ProbeEndpoint { host: self.reachable_host()?, port: self.port()?.unwrap_or(default_port) })
    }

    pub(super) fn port(&self) -> Result<Option<u16>, Rejected> {
        let parse =
            |text: &str| port(text).ok_or_else(|| invalid(self.word, InvalidProbe::Port(text.to_owned())));
        self.port.map(parse).transpose()
    }

    /// Parses the host, and requires an interface if the address is link-local.
    pub(super) fn reachable_host(&self) -> Result<ProbeHost, Rejected> {
        match self.host()? {
            ProbeHost::Address { ip, zone: None } if needs_zone(ip) => {
                Err(invalid(self.word, InvalidProbe::NoZone(ip.to_string())))
            }
            host => Ok(host),
        }
    }

    /// Parses the host. A link-local address may lack its interface.
    pub(super) fn host(&self) -> Result<ProbeHost, Rejected> {
        if self.host.eq_ignore_ascii_case(LOCALHOST) {
            return Ok(ProbeHost::Localhost);
        }
        let (address, zone) = match self.host.split_once('%') {
            Some((address, zone)) => (address, Some(zone)),
            None => (self.host, None),
        };
        let ip = address.parse::<IpAddr>().map_err(|_| self.not_an_address())?.to_canonical();
        if ip.is_unspecified() || ip.is_multicast() || ip == Ipv4Addr::BROADCAST {
            let suggestion = ip.is_unspecified().then_some(LOCALHOST);
            return Err(mistyped(self.word, InvalidProbe::NotUnicast(ip.to_string()), suggestion));
        }
        if zone.is_some() && !needs_zone(ip) {
            return Err(invalid(self.word, InvalidProbe::NeedlessZone(ip.to_string())));
        }
        let zone = zone.map(|name| interface(self.word, name)).transpose()?;
        Ok(ProbeHost::Address { ip, zone })
    }

    fn not_an_address(&self) -> Rejected {
        let found = self.host.to_owned();
        if let Some(localhost) = nearest(self.host, [LOCALHOST]) {
            return mistyped(self.word, InvalidProbe::Address(found), Some(localhost));
        }
        let is_name = self.host.contains(char::is_alphabetic)
            && self.host.starts_with(char::is_alphanumeric)
            && self.host.chars().all(|c| c.is_alphanumeric() || matches!(c, '.' | '-' | '_'))
            && !self.port.is_some_and(|port| port.starts_with('/'));
        let is_in_url = self.text != &**self.word;
        let error = match (is_name, is_in_url) {
            (true, true) => InvalidProbe::HostNameInUrl(found),
            (true, false) => InvalidProbe::HostName(found),
            (false, _) => InvalidProbe::Address(self.text.to_owned()),
        };
        invalid(self.word, error)
    }
}

/// Splits `HOST`, `HOST:PORT`, `[HOST]` or `[HOST]:PORT`. An IPv6 address without brackets has no port.
pub(super) fn split_port(text: &str) -> (&str, Option<&str>) {
    match text.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((host, "")) => (host, None),
        Some((host, rest)) => rest.strip_prefix(':').map_or((text, None), |port| (host, Some(port))),
        None => match text.split_once(':') {
            Some((host, port)) if !port.contains(':') => (host, Some(port)),
            _ => (text, None),
        },
    }
}

/// Parses a port. Unlike other numbers of the configuration it is always decimal, as in any URL.
pub(super) fn port(text: &str) -> Option<u16> {
    text.parse().ok().filter(|port| *port != 0 && !text.starts_with('+'))
}

/// Parses the interface name `name`, which is part of `word`.
pub(super) fn interface(word: &Word, name: &str) -> Result<IfName, Rejected> {
    IfName::new(name).ok_or_else(|| invalid(word, InvalidProbe::Interface(name.to_owned())))
}

/// Whether `host` is `localhost` or an IP address.
pub(super) fn is_address(host: &str) -> bool {
    host == LOCALHOST || without_zone(host).parse::<IpAddr>().is_ok()
}

fn without_zone(host: &str) -> &str {
    host.split_once('%').map_or(host, |(address, _)| address)
}

fn needs_zone(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local())
}
