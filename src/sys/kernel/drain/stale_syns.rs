//! The time after a master's hiccup in which its kernel may have answered stale SYNs.
//!
//! The frames for a paused virtual machine wait in a queue. A client meanwhile repeats its SYN, and the interim master
//! accepts the connection. When this node reads the first SYN, the connection counts as its own, and its kernel would reset
//! it. Only the handshake that is never completed shows the difference, so resets are dropped until that is known.

use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashSet;
use vrrpd_model::units::Instant;

/// When the kernel has retransmitted the SYN-ACK of a queued SYN, which it does after 1 s.
const HANDSHAKE_TIME: Duration = Duration::from_millis(1200);

/// The VIPs that have just returned to this node.
#[derive(Default)]
pub(super) struct StaleSyns {
    vips: FxHashSet<IpAddr>,
    /// When to list their stale handshakes. `None` while that is in progress.
    list_at: Option<Instant>,
    has_changed: bool,
}

impl StaleSyns {
    pub(super) fn begin(&mut self, now: Instant, vips: &[IpAddr]) {
        self.vips.extend(vips);
        self.list_at = Some(now + HANDSHAKE_TIME);
        self.has_changed = true;
    }

    /// Ends the wait for `vips`, whose segments are no longer forwarded.
    pub(super) fn end(&mut self, vips: &[IpAddr]) {
        for vip in vips {
            self.has_changed |= self.vips.remove(vip);
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.list_at
    }

    /// Returns the VIPs whose handshakes must be listed now.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<IpAddr> {
        let is_due = self.list_at.take_if(|at| *at <= now).is_some();
        if is_due { self.vips.iter().copied().collect() } else { Vec::new() }
    }

    /// Records that no listing is in progress.
    pub(super) fn record_listed(&mut self) {
        if self.list_at.is_none() {
            self.has_changed |= !std::mem::take(&mut self.vips).is_empty();
        }
    }

    /// Returns the VIPs from which resets must be dropped, if they have changed since the last call.
    pub(super) fn take_changed(&mut self) -> Option<Vec<IpAddr>> {
        std::mem::take(&mut self.has_changed).then(|| self.vips.iter().copied().collect())
    }
}
