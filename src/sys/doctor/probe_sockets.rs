//! Sends ARP probes and neighbor solicitations, and captures their answers ahead of the firewall.
//!
//! The probes are the daemon's own (see [`AddressProbe`]). IPv6 ones are not sent from `::`, which would fail another
//! host's duplicate address detection and be answered to all nodes.

use std::io;

use socket2::SockFilter;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::packet::{ClaimKind, ReceivedClaim};
use vrrpd_proto::vrrp::AddressProbe;

use super::socket::{Frame, Receiver};
use crate::kernel::Announcer;
use crate::kernel::bpf::{DROP, DROP_OTHER_VLANS, IF_EQUAL, LOAD_BYTE, PASS, load_metadata, operation};

/// Maximum number of distinct answers that are kept for one probe.
pub(super) const MAX_ANSWERS: usize = 8;
const IPV6_HEADER: usize = 40;

pub(super) struct ProbeSockets {
    sender: Announcer,
    receiver: Receiver,
}

impl ProbeSockets {
    pub(super) fn open() -> io::Result<Self> {
        Ok(Self { sender: Announcer::new()?, receiver: Receiver::packet(&answer_filter())? })
    }

    pub(super) fn receiver(&self) -> &Receiver {
        &self.receiver
    }

    pub(super) fn send(&self, probe: &AddressProbe) -> io::Result<()> {
        self.sender.try_probe(probe)
    }

    /// Reads a batch of answers and probes, each with the interface on which it arrived.
    pub(super) fn read(&self, mut on_claim: impl FnMut(IfIndex, ReceivedClaim)) {
        self.receiver.read_frames(|frame| {
            if let Some(received) = claim(frame) {
                on_claim(frame.interface, received);
            }
        });
    }
}

/// Builds a filter for incoming ARP, neighbor solicitations and neighbor advertisements.
fn answer_filter() -> Vec<SockFilter> {
    const NEXT_HEADER: u32 = 6;
    const SOLICITATION: u32 = 135;
    const ADVERTISEMENT: u32 = 136;
    let mut program = Vec::from(DROP_OTHER_VLANS);
    program.extend([
        load_metadata(libc::SKF_AD_PKTTYPE),
        operation(IF_EQUAL, 9, 0, libc::PACKET_OUTGOING.into()),
        load_metadata(libc::SKF_AD_PROTOCOL),
        operation(IF_EQUAL, 6, 0, libc::ETH_P_ARP.cast_unsigned()),
        operation(IF_EQUAL, 0, 6, libc::ETH_P_IPV6.cast_unsigned()),
        operation(LOAD_BYTE, 0, 0, NEXT_HEADER),
        operation(IF_EQUAL, 0, 4, libc::IPPROTO_ICMPV6.cast_unsigned()),
        operation(LOAD_BYTE, 0, 0, IPV6_HEADER as u32),
        operation(IF_EQUAL, 1, 0, SOLICITATION),
        operation(IF_EQUAL, 0, 1, ADVERTISEMENT),
        PASS,
        DROP,
    ]);
    program
}

/// Parses a probe or an answer. An ordinary ARP request is neither: a real server of a direct-routing virtual server
/// may send one from the VIP, although it does not answer for it.
fn claim(frame: &Frame<'_>) -> Option<ReceivedClaim> {
    const REPLY: [u8; 2] = libc::ARPOP_REPLY.to_be_bytes();
    if i32::from(frame.ether_type) == libc::ETH_P_ARP {
        let is_reply = frame.bytes.get(6..8)? == REPLY;
        ReceivedClaim::from_arp(frame.bytes).filter(|received| is_reply || received.kind == ClaimKind::Probe)
    } else {
        ReceivedClaim::from_na(frame.bytes.get(IPV6_HEADER..)?)
    }
}
