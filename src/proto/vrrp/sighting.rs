//! Evidence from ARP and neighbor discovery that another host has a VIP, and the probe that verifies it.

use std::net::IpAddr;

use vrrpd_model::units::{IfIndex, MacAddr};

use crate::packet::Claim;
use crate::packet::neighbour::ProbeMark;

/// An ARP or neighbor discovery message about a VIP that a master holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sighting {
    pub claim: Claim,
    pub evidence: Evidence,
    /// The probe for the claimed VIP; `None` if the interface cannot send one.
    pub probe: Option<AddressProbe>,
}

/// What an ARP or neighbor discovery message shows about a VIP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// Another host uses the VIP in an ordinary message, or in its reply to a probe.
    Use,
    /// Another host announces the VIP, as a master does.
    Announcement,
    /// A message has this node's virtual MAC address. It is from another master, unless the link reflects frames.
    VirtualMacMessage,
    /// A probe was answered with this node's virtual MAC address.
    VirtualMacReply,
    /// Another master probes for a VIP that has the given virtual MAC address.
    VirtualMacProbe(MacAddr),
    /// This node has received its own probe, so the link reflects frames and the reply will be this node's too.
    ReflectedProbe,
    /// Another host probes for the VIP, and may have it too.
    Probe,
    /// Another master has yielded and removed the VIP.
    Release,
    /// Another master has removed the VIP after `fast_handover`. It may have attracted clients until then.
    Handover,
}

/// An ARP probe (RFC 5227 §2.1.1) or a neighbor solicitation for a VIP. Neither changes a neighbor's entry for the VIP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressProbe {
    pub interface: IfIndex,
    /// The MAC address of `interface`.
    pub mac: MacAddr,
    /// The interface's link-local address for IPv6, and 0.0.0.0 for IPv4.
    pub source: IpAddr,
    pub target: IpAddr,
    /// What the probe shows other vrrpd nodes about this one.
    pub mark: Option<ProbeMark>,
}
