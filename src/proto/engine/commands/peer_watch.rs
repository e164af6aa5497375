//! Tracks, after this node has released the VIP in a switchover, which peer takes over and whether its
//! services start.

use std::net::IpAddr;

use crate::packet::ClaimKind;
use crate::vrrp::InstanceId;

/// Maximum number of master changes before a switchover counts as failed. It bounds the wait when masters
/// alternate, as in a split brain.
const MAX_ATTEMPTS: u32 = 8;

/// Tracks which peer is MASTER after a switchover, and the gratuitous ARP and neighbour advertisements
/// received from that peer.
#[derive(Debug, Default)]
pub(super) struct PeerWatch {
    current: Option<IpAddr>,
    attempts: u32,
    /// Peers that began to take over in this switchover, but released the VIP or stopped advertising; oldest first.
    failed: Vec<IpAddr>,
    /// The instances for which the peer has announced a VIP, each with the kind of announcement.
    announced: Vec<(InstanceId, ClaimKind)>,
}

/// A change of the advertising peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PeerChange {
    /// A peer has begun to advertise and is starting its services.
    Began,
    /// The peer that was taking over has released the VIP or stopped advertising. Another peer may still take over.
    Failed,
    /// The switchover has failed: a peer that already failed is trying again, or the master has changed too
    /// often.
    Exhausted,
}

impl PeerWatch {
    /// Records which peer is MASTER now during a switchover, and returns what has changed, if anything.
    pub(super) fn observe(&mut self, master: Option<IpAddr>) -> Option<PeerChange> {
        let before = std::mem::replace(&mut self.current, master);
        if before == master {
            return None;
        }
        // The first announcement is kept: it arrives on another socket and can be read before the first advert.
        if before.is_some() {
            self.announced.clear();
        }
        let Some(peer) = master else {
            self.failed.extend(before);
            return Some(PeerChange::Failed);
        };
        self.attempts += 1;
        let is_exhausted = self.failed.contains(&peer) || self.attempts > MAX_ATTEMPTS;
        Some(if is_exhausted { PeerChange::Exhausted } else { PeerChange::Began })
    }

    /// Records that another host announced a VIP of `instance`.
    pub(super) fn record(&mut self, instance: InstanceId, kind: ClaimKind) {
        if !self.announced.contains(&(instance, kind)) {
            self.announced.push((instance, kind));
        }
    }

    /// Whether the peer has announced that all services of `instance` have started.
    pub(super) fn is_confirmed(&self, instance: InstanceId) -> bool {
        self.announced.contains(&(instance, ClaimKind::Ready))
    }

    /// Whether the advertising peer has announced a VIP at all.
    pub(super) fn has_announcement(&self) -> bool {
        self.announced.iter().any(|(_, kind)| matches!(kind, ClaimKind::Announcement | ClaimKind::Ready))
    }

    /// Returns the peer that most recently failed to take over.
    pub(super) fn last_failed(&self) -> Option<IpAddr> {
        self.failed.last().copied()
    }

    /// Whether more than one peer has tried to take over, so that the current peer may have to fence an
    /// earlier peer first.
    pub(super) fn has_changed_peer(&self) -> bool {
        self.attempts > 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WEB: InstanceId = InstanceId(0);
    const A: Option<IpAddr> = Some(IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 2)));
    const B: Option<IpAddr> = Some(IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 3)));

    #[test]
    fn an_announcement_counts_only_for_the_peer_that_sent_it() {
        let mut watch = PeerWatch::default();
        watch.record(WEB, ClaimKind::Announcement);
        assert_eq!(watch.observe(A), Some(PeerChange::Began));
        assert!(watch.has_announcement() && !watch.is_confirmed(WEB));
        assert_eq!(watch.observe(B), Some(PeerChange::Began));
        watch.record(WEB, ClaimKind::Other);
        assert!(!watch.has_announcement());
        watch.record(WEB, ClaimKind::Ready);
        assert!(watch.is_confirmed(WEB) && !watch.is_confirmed(InstanceId(1)));
    }

    #[test]
    fn peers_that_fail_again_or_alternate_end_the_wait() {
        let mut watch = PeerWatch::default();
        let changes = [A, None, A].map(|master| watch.observe(master));
        assert_eq!(changes, [PeerChange::Began, PeerChange::Failed, PeerChange::Exhausted].map(Some));

        let mut watch = PeerWatch::default();
        let mut changes = [A, B].into_iter().cycle().take(100).map(|master| watch.observe(master));
        assert_eq!(
            changes.position(|change| change == Some(PeerChange::Exhausted)),
            Some(MAX_ATTEMPTS as usize)
        );
    }
}
