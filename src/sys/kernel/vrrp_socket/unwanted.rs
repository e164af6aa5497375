//! Detects floods of packets that have an unknown VRID or a wrong checksum.
//!
//! Such packets are normally received: another virtual router may advertise our VIPs, and checksum errors are
//! counted. During a flood a socket filter drops them, which costs a tenth as much.

use std::time::Duration;

use vrrpd_model::units::{Family, Instant, Vrid};
use vrrpd_proto::engine::{Listen, ListenTo};
use vrrpd_proto::packet::vrrp::is_garbled;

use super::received::Received;

/// Number of unwanted packets per [`WINDOW`] that counts as a flood: more than all 255 virtual routers of a
/// link send at the default interval.
const FLOOD_THRESHOLD: u32 = 1_000;
/// Period over which flood detection counts unwanted VRRP packets. A flood is then filtered for the same time.
pub(super) const WINDOW: Duration = Duration::from_secs(1);
/// Flood detection verifies the checksum of one VRRP packet in this many. A sample suffices to reveal a flood of
/// corrupt packets.
const SAMPLE: u32 = 16;

/// The set of VRIDs that are configured on this host.
pub(super) struct Wanted([bool; 256]);

impl Wanted {
    pub(super) fn of(vrids: impl IntoIterator<Item = Vrid>) -> Self {
        let mut wanted = [false; 256];
        for vrid in vrids {
            wanted[usize::from(vrid.get())] = true;
        }
        Self(wanted)
    }

    pub(super) fn has(&self, vrid: u8) -> bool {
        self.0[usize::from(vrid)]
    }
}

/// Counts the packets with an unknown VRID or a wrong checksum on one socket.
#[derive(Debug)]
pub(super) struct FloodDetector {
    since: Instant,
    count: u32,
    /// Number of packets since the last checksum sample.
    unsampled: u32,
}

impl FloodDetector {
    pub(super) const NONE: Self = Self { since: Instant::ZERO, count: 0, unsampled: 0 };

    /// Verifies the checksum of one VRRP packet in [`SAMPLE`]. Returns the estimated number of bad packets:
    /// `SAMPLE` if the sampled checksum is wrong, otherwise 0.
    #[inline]
    pub(super) fn sample_checksum<'a>(&mut self, packet: impl FnOnce() -> Received<'a>) -> u32 {
        self.unsampled = (self.unsampled + 1) % SAMPLE;
        if self.unsampled != 0 {
            return 0;
        }

        let packet = packet();
        let is_corrupt = verifies_checksums(packet.listen)
            && packet.datagram().is_ok_and(|datagram| is_garbled(&datagram));
        if is_corrupt { SAMPLE } else { 0 }
    }

    /// Counts `more` VRRP packets with an unknown VRID or bad checksum. Returns whether they now amount to a flood.
    pub(super) fn record(&mut self, now: Instant, more: u32) -> bool {
        if now.since(self.since) >= WINDOW {
            self.since = now;
            self.count = 0;
        }

        self.count += more;
        let is_flood = self.count >= FLOOD_THRESHOLD;
        // Restart the count, so that a filter that the kernel rejects is not retried for every packet.
        self.count %= FLOOD_THRESHOLD;
        is_flood
    }
}

/// Whether a socket's BPF flood filter can verify VRRP checksums, which is true only for IPv4 multicast. With unicast,
/// the checksum may cover a multicast group that the filter does not know. With IPv6, the addresses are too long to sum
/// without a loop.
pub(super) fn verifies_checksums(listen: Listen) -> bool {
    listen.family == Family::V4 && listen.to != ListenTo::Unicast
}

/// Reads the VRID of a packet as the socket filter would. Returns `None` behind an authentication header,
/// which the filter does not parse.
pub(super) fn vrid(listen: Listen, packet: &[u8]) -> Option<u8> {
    if listen.uses_ah {
        return None;
    }

    let header = match listen.family {
        Family::V4 => usize::from(packet.first()? & 0xf) * 4,
        Family::V6 => 0,
    };
    packet.get(header + 1).copied()
}
