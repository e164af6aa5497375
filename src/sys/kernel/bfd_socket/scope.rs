//! Determines the interface and VRF of a BFD session from the host's addresses.
//!
//! This runs in the BFD process, so it avoids a dump of all links: with thousands of VMACs that takes longer than a fast
//! session's detection time.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::net::IpAddr;
use std::path::Path;

use netlink_packet_route::route::RouteAttribute;
use nix::net::if_::if_nametoindex;
use vrrpd_host::netlink::{Kind, RouteNetlinkMessage};
use vrrpd_model::config::{BfdInstance, Prefix};
use vrrpd_model::units::{IfIndex, IfName};
use vrrpd_proto::bfd::{Scope, is_ipv6_link_local, needs_interface};
use vrrpd_proto::track::{Link, LinkAddress};

use crate::kernel::netlink::{Requests, link_of, request_link};
use crate::kernel::{device, route};

/// Maximum number of candidate interfaces to query for a link-local BFD session. With more, the session
/// counts as ambiguous.
const MAX_CANDIDATES: usize = 16;

/// Why the interface or VRF of a BFD session is unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScopeError {
    #[error("interface {0} does not exist; the session stays down until it is created")]
    NoInterface(IfName),
    /// Several interfaces could reach the link-local neighbor of a BFD session.
    #[error(
        "the link-local session with {0} is ambiguous, because several interfaces could reach it; the first one that \
         receives a packet from the neighbor is used. To choose one, write `neighbor_ip {0}%INTERFACE`"
    )]
    AmbiguousInterface(IpAddr),
    /// The addresses of a BFD session match several VRFs.
    #[error("the session with {0} is ambiguous, because it fits several VRFs; write `neighbor_ip {0}%VRF`")]
    AmbiguousVrf(IpAddr),
    #[error("cannot determine the interface or VRF of the session: {0}")]
    Query(io::ErrorKind),
}

impl ScopeError {
    /// The reason code in JSON output.
    pub fn code(&self) -> &'static str {
        match self {
            Self::NoInterface(_) | Self::Query(_) => "no_interface",
            Self::AmbiguousInterface(_) | Self::AmbiguousVrf(_) => "ambiguous_interface",
        }
    }
}

/// A snapshot of the host's addresses, for finding the interface and VRF of any number of BFD sessions.
pub struct ScopeResolver {
    requests: Requests,
    addresses: Vec<LinkAddress>,
    /// A cache of the interfaces queried through netlink. A VRF device is listed as a member of itself.
    links: HashMap<IfIndex, Option<Link>>,
    process_vrf: Option<IfIndex>,
}

impl ScopeResolver {
    /// Reads the host's addresses.
    ///
    /// # Errors
    /// A socket cannot be opened, or the kernel rejects the request.
    pub fn new() -> Result<Self, ScopeError> {
        Self::read().map_err(|error| ScopeError::Query(error.kind()))
    }

    /// Whether the kernel may have VRFs. Unlike a netlink query, this cannot block.
    pub fn vrfs_may_exist() -> bool {
        Path::new("/sys/module/vrf").exists() || !Path::new("/sys/module").exists()
    }

    fn read() -> io::Result<Self> {
        let mut requests = Requests::new()?;
        let addresses = requests.addresses()?;
        Ok(Self { requests, addresses, links: HashMap::new(), process_vrf: device::process_vrf()? })
    }

    /// The interface and VRF of a BFD session. `configured` is the name after the `%` in `neighbor_ip`.
    ///
    /// # Errors
    /// The configured interface does not exist, or none is configured and several match.
    pub fn resolve(
        &mut self,
        session: &BfdInstance,
        configured: Option<&IfName>,
    ) -> Result<Scope, ScopeError> {
        match configured {
            Some(name) => {
                let index = if_nametoindex(name.as_str()).ok().and_then(IfIndex::new);
                let link = index.and_then(|index| self.link(index));
                link.map(|link| self.scope_of(&link)).ok_or_else(|| ScopeError::NoInterface(name.clone()))
            }
            None if needs_interface(session) => self.infer_interface(session),
            None if self.process_vrf.is_some() => Ok(Scope::default()),
            None => Ok(Scope { vrf: self.infer_vrf(session)?, interface: None }),
        }
    }

    fn scope_of(&self, link: &Link) -> Scope {
        Scope {
            vrf: link.vrf.filter(|vrf| Some(*vrf) != self.process_vrf),
            interface: Some(link.index).filter(|index| Some(*index) != link.vrf),
        }
    }

    /// Finds the interface of a BFD session: the one with the session's source address, or else the only one
    /// with a link-local address.
    fn infer_interface(&mut self, session: &BfdInstance) -> Result<Scope, ScopeError> {
        let candidates = self.candidate_interfaces(session);
        if candidates.len() > MAX_CANDIDATES {
            return Err(ScopeError::AmbiguousInterface(session.neighbor));
        }

        let mut links = Vec::new();
        for &index in &candidates {
            let Some(link) = self.link(index) else { continue };
            // A VMAC has a copy of its parent's link-local address and is on the same link.
            if let Some(stacking) = link.stacking
                && let Some(parent) = stacking.parent
                && candidates.contains(&parent)
            {
                continue;
            }
            if self.process_vrf.is_none() || link.vrf == self.process_vrf {
                links.push(link);
            }
        }

        match &links[..] {
            [] => Ok(Scope::default()),
            [link] => Ok(self.scope_of(link)),
            _ => Err(ScopeError::AmbiguousInterface(session.neighbor)),
        }
    }

    /// Returns the interfaces that the neighbor of a BFD session may be on.
    fn candidate_interfaces(&mut self, session: &BfdInstance) -> BTreeSet<IfIndex> {
        let mut with_source = self.interfaces_with(|own| Some(own.address) == session.source);
        if session.source.is_some_and(is_ipv6_link_local) {
            return with_source;
        }

        // A global address on a loopback or dummy interface does not show which link the neighbor is on.
        with_source.retain(|index| self.link(*index).is_some_and(|link| link.multicast));
        if with_source.is_empty() {
            return self.interfaces_with(|own| is_ipv6_link_local(own.address));
        }
        with_source
    }

    /// Finds the VRF of a BFD session: the one with the session's source address, or else with the subnet of
    /// a directly connected neighbor. The default VRF is preferred whenever it matches, because keepalived
    /// uses no other.
    fn infer_vrf(&mut self, session: &BfdInstance) -> Result<Option<IfIndex>, ScopeError> {
        let mut indexes = self.interfaces_with(|own| Some(own.address) == session.source);
        let uses_subnet = indexes.is_empty() && !session.multihop && session.max_hops == 0;
        if uses_subnet {
            indexes = self.interfaces_with(|own| is_in_subnet(session.neighbor, own));
        }
        let mut vrfs = BTreeSet::new();
        for index in indexes {
            match self.link(index).map(|link| link.vrf) {
                Some(None) => return Ok(None),
                vrf => vrfs.extend(vrf.flatten()),
            }
        }
        if vrfs.is_empty() || uses_subnet && self.has_direct_route(session.neighbor) {
            return Ok(None);
        }
        if vrfs.len() > 1 {
            return Err(ScopeError::AmbiguousVrf(session.neighbor));
        }
        Ok(vrfs.pop_first())
    }

    fn interfaces_with(&self, matches: impl Fn(&LinkAddress) -> bool) -> BTreeSet<IfIndex> {
        self.addresses.iter().filter(|own| matches(own)).map(|own| own.interface).collect()
    }

    fn link(&mut self, index: IfIndex) -> Option<Link> {
        let query = || match self.requests.get(request_link(index)) {
            Ok(RouteNetlinkMessage::NewLink(message)) => {
                let link = link_of(&message)?;
                Some(if Kind::of(&message) == Kind::Vrf { Link { vrf: Some(index), ..link } } else { link })
            }
            _ => None,
        };
        self.links.entry(index).or_insert_with(query).clone()
    }

    /// Whether the default VRF reaches `neighbor` without a gateway, as with a host route or a point-to-point address.
    fn has_direct_route(&mut self, neighbor: IpAddr) -> bool {
        let is_gateway =
            |attribute: &_| matches!(attribute, RouteAttribute::Gateway(_) | RouteAttribute::Via(_));
        let reply = self.requests.get(RouteNetlinkMessage::GetRoute(route::lookup(neighbor)));
        matches!(reply, Ok(RouteNetlinkMessage::NewRoute(route)) if !route.attributes.iter().any(is_gateway))
    }
}

fn is_in_subnet(neighbor: IpAddr, own: &LinkAddress) -> bool {
    let subnet = |address| Prefix::new(address, own.prefix_len).map(Prefix::subnet);
    subnet(neighbor) == subnet(own.address)
}
