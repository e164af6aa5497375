//! Matches what an operator types against instances, sync groups and virtual servers.

use std::net::{IpAddr, SocketAddr};

/// A name or VIP that selects instances and virtual servers.
#[derive(Clone, Debug)]
pub(crate) struct Selector {
    name: String,
    /// The name as an IP address in canonical notation, if it is one.
    vip: Option<String>,
}

impl Selector {
    pub(crate) fn new(name: &str) -> Self {
        // Accept an address as `ip address` or a URL shows it: with a prefix length, a zone or brackets.
        let address = name.split(['/', '%']).next().unwrap_or_default();
        let address =
            address.strip_prefix('[').map_or(address, |rest| rest.strip_suffix(']').unwrap_or(rest));
        Self { name: name.to_owned(), vip: address.parse::<IpAddr>().ok().map(|vip| vip.to_string()) }
    }

    /// Whether this is the name of the instance or of its sync group, or one of its VIPs. `vips` have prefix
    /// lengths.
    pub(crate) fn matches_instance<'a>(
        &self,
        name: &str,
        group: Option<&str>,
        mut vips: impl Iterator<Item = &'a str>,
    ) -> bool {
        self.name == name
            || group == Some(&self.name)
            || self.vip.as_deref().is_some_and(|vip| vips.any(|own| own.split('/').next() == Some(vip)))
    }

    /// Whether this is the name or the VIP of the virtual server called `name`.
    pub(crate) fn matches_server(&self, name: &str) -> bool {
        match &self.vip {
            Some(vip) => split_server_name(name).is_some_and(|(own, _)| own.ip().to_string() == *vip),
            None => matches_server_name(name, &self.name),
        }
    }
}

/// Whether `name`, as typed by an operator, refers to the virtual server called `own`. The IP address may use
/// any notation, and the protocol is optional.
pub fn matches_server_name(own: &str, name: &str) -> bool {
    let Some((address, protocol)) = split_server_name(name) else { return own == name };
    split_server_name(own)
        .is_some_and(|own| own.0 == address && (protocol.is_empty() || own.1.eq_ignore_ascii_case(protocol)))
}

/// Returns the address and the protocol of a virtual server, unless it is a fwmark or a group.
pub(crate) fn split_server_name(name: &str) -> Option<(SocketAddr, &str)> {
    let (address, protocol) = name.rsplit_once('/').unwrap_or((name, ""));
    Some((address.parse().ok()?, protocol))
}
