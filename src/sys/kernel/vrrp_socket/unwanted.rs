//! Packets that no instance here wants. Those of other virtual routers are heard, since they may have our addresses, and those
//! with a wrong checksum are counted; but a flood of them is kept away by the kernel, for which each costs a tenth of what it
//! costs us.

use std::time::Duration;

use vrrpd_model::units::{Family, Instant, Vrid};
use vrrpd_proto::engine::{Listen, ListenTo};
use vrrpd_proto::packet::vrrp::is_garbled;

use super::Received;

/// What is heard of them within a [`WINDOW`]: more than all virtual routers of a link say at the usual interval.
const MOST: u32 = 1_000;
/// How long the kernel keeps them away, and how long they are counted.
pub(super) const WINDOW: Duration = Duration::from_secs(1);
/// One checksum of so many is looked at: nearly all are right, and a flood shows in a sample too.
const SAMPLE: u32 = 16;

/// The virtual routers of this host.
pub(super) struct Wanted([bool; 256]);

impl Wanted {
    pub(super) fn of(vrids: impl IntoIterator<Item = Vrid>) -> Self {
        let mut wanted = [false; 256];
        vrids.into_iter().for_each(|vrid| wanted[usize::from(vrid.get())] = true);
        Self(wanted)
    }

    pub(super) fn has(&self, vrid: u8) -> bool {
        self.0[usize::from(vrid)]
    }
}

/// Those that one socket has heard.
#[derive(Debug)]
pub(super) struct Unwanted {
    since: Instant,
    count: u32,
    /// Packets since the last sample.
    unseen: u32,
}

impl Unwanted {
    pub(super) const NONE: Self = Self { since: Instant::ZERO, count: 0, unseen: 0 };

    /// For how many with a wrong checksum this packet stands.
    #[inline]
    pub(super) fn garbled<'a>(&mut self, packet: impl FnOnce() -> Received<'a>) -> u32 {
        self.unseen = (self.unseen + 1) % SAMPLE;
        let is_one = |packet: Received<'_>| {
            judges_checksums(packet.listen) && packet.datagram().is_ok_and(|datagram| is_garbled(&datagram))
        };
        if self.unseen == 0 && is_one(packet()) { SAMPLE } else { 0 }
    }

    /// So many more, at `now`; answers whether that is a flood.
    pub(super) fn is_flood(&mut self, now: Instant, more: u32) -> bool {
        if now.since(self.since) >= WINDOW {
            (self.since, self.count) = (now, 0);
        }
        self.count += more;
        let is_flood = self.count >= MOST;
        // A kernel that refuses the filter is not asked again for each packet.
        self.count %= MOST;
        is_flood
    }
}

/// Whether the filter of this socket does. A unicast may have the checksum for a group that only its instance knows, and IPv6
/// addresses are too long for a sum without loops.
pub(super) fn judges_checksums(listen: Listen) -> bool {
    listen.family == Family::V4 && listen.to != ListenTo::Unicast
}

/// The number of the virtual router that a packet of this socket is about, as far as the kernel can tell it as well: it does
/// not look behind an authentication header.
pub(super) fn vrid(listen: Listen, packet: &[u8]) -> Option<u8> {
    let header = match listen.family {
        _ if listen.sealed => return None,
        Family::V4 => usize::from(packet.first()? & 0xf) * 4,
        Family::V6 => 0,
    };
    packet.get(header + 1).copied()
}
