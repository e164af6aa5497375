//! An ARP or neighbor discovery message in the simulated network.

use std::net::IpAddr;

use vrrpd_model::units::MacAddr;
use vrrpd_proto::packet::neighbour::ProbeMark;
use vrrpd_proto::packet::{Claim, ClaimKind, NeighborMessage, ReceivedClaim};

use super::switch::Station;

/// A message from a host about one IP address.
#[derive(Clone, Copy, Debug)]
pub(super) struct Frame {
    pub(super) source: Station,
    pub(super) address: IpAddr,
    pub(super) kind: FrameKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FrameKind {
    /// A gratuitous ARP request or an unsolicited neighbor advertisement.
    Announcement,
    /// The announcement that the services of a VIP have started.
    Ready,
    Probe(Option<ProbeMark>),
    /// The kernel's reply to another host, which has the given MAC address.
    Reply(MacAddr),
}

impl Frame {
    /// Returns the destination of a unicast frame, or `None` for a broadcast.
    pub(super) fn destination(self) -> Option<Station> {
        let FrameKind::Reply(mac) = self.kind else { return None };
        Some(Station { segment: self.source.segment, mac })
    }

    /// Converts the frame to the message that a daemon receives.
    pub(super) fn message(self) -> NeighborMessage {
        let (kind, mark) = match self.kind {
            FrameKind::Announcement => (ClaimKind::Announcement, None),
            FrameKind::Ready => (ClaimKind::Ready, None),
            FrameKind::Probe(mark) => (ClaimKind::Probe, mark),
            FrameKind::Reply(_) => (ClaimKind::Other, None),
        };
        let claim = Claim { address: self.address, mac: self.source.mac };
        NeighborMessage { received: ReceivedClaim { claim, kind }, mark }
    }
}
