//! The addresses from which an instance sends its signals.

use std::net::IpAddr;

use vrrpd_model::units::{Family, IfIndex, Instant, MacAddr, Vrid};

use super::signal::{Cookie, InstanceTag, OutgoingSignal, Signal, SignalKind};
use crate::track::Link;
use crate::vrrp::Election;

/// One end of the exchange of signals about a virtual router.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Endpoint {
    interface: IfIndex,
    mac: MacAddr,
    /// The source address of the instance's adverts, which any switch passes.
    address: IpAddr,
    family: Family,
    vrid: Vrid,
    tag: InstanceTag,
}

impl Endpoint {
    /// `link` is the instance's `interface`. Returns `None` unless that is an Ethernet interface.
    pub(crate) fn new(election: &Election, link: &Link) -> Option<Self> {
        let (family, vrid) = (election.settings().family, election.settings().vrid);
        let address = election.source().unwrap_or(Signal::reserved_source(family));
        let tag = InstanceTag::of(election.settings());
        Some(Self { interface: link.index, mac: link.mac?, address, family, vrid, tag })
    }

    pub(super) fn interface(self) -> IfIndex {
        self.interface
    }

    pub(super) fn cookie(self, time: Instant) -> Cookie {
        Cookie::new(time, self.tag)
    }

    pub(super) fn signal(self, to: MacAddr, cookie: Cookie, kind: SignalKind) -> OutgoingSignal {
        let Self { interface, mac: sender, address: source, family, vrid, .. } = self;
        let signal = Signal { sender, source, family, vrid, query_family: family, cookie, kind };
        OutgoingSignal { interface, to, signal }
    }

    /// Returns a query that takes the path of the forwarded segments of `family`.
    pub(super) fn query(
        self,
        to: MacAddr,
        cookie: Cookie,
        family: Family,
        has_egress_hook: bool,
    ) -> OutgoingSignal {
        self.signal_like_segment(to, cookie, family, SignalKind::Query { has_egress_hook })
    }

    /// Returns an inquiry, which takes the path of a query.
    pub(super) fn inquiry(self, to: MacAddr, cookie: Cookie) -> OutgoingSignal {
        self.signal_like_segment(to, cookie, self.family, SignalKind::Inquiry)
    }

    fn signal_like_segment(
        self,
        to: MacAddr,
        cookie: Cookie,
        family: Family,
        kind: SignalKind,
    ) -> OutgoingSignal {
        let mut outgoing = self.signal(to, cookie, kind);
        outgoing.signal.source = Signal::reserved_source(family);
        outgoing.signal.query_family = family;
        outgoing
    }

    pub(super) fn answer(self, request: Signal, kind: SignalKind) -> OutgoingSignal {
        let mut answer = self.signal(request.sender, request.cookie, kind);
        answer.signal.query_family = request.query_family;
        answer
    }
}
