//! The last HMAC timestamp of each sender, for a bounded number of senders.

use std::net::IpAddr;

use crate::packet::Stamp;

/// The number of senders whose last HMAC timestamp is kept in a multicast group, whose size is not
/// configured. keepalived uses the same number.
const MULTICAST_SENDERS: usize = 4;

/// The last HMAC timestamp of each sender, most recent sender first. When full, the table evicts the least
/// recent sender.
#[derive(Clone, Debug)]
pub(super) struct LastStamps {
    entries: Vec<(IpAddr, Stamp)>,
    capacity: usize,
}

impl LastStamps {
    pub(super) fn for_multicast() -> Self {
        Self::for_peers(MULTICAST_SENDERS)
    }

    /// Returns a timestamp table sized for the given number of unicast peers.
    pub(super) fn for_peers(peers: usize) -> Self {
        let capacity = peers.max(1);
        Self { entries: Vec::with_capacity(capacity), capacity }
    }

    pub(super) fn get(&self, sender: IpAddr) -> Option<Stamp> {
        self.entries.iter().find(|(other, _)| *other == sender).map(|(_, stamp)| *stamp)
    }

    /// Records the timestamp of `sender` without allocating.
    pub(super) fn set(&mut self, sender: IpAddr, stamp: Stamp) {
        self.entries.retain(|(other, _)| *other != sender);
        self.entries.truncate(self.capacity - 1);
        self.entries.insert(0, (sender, stamp));
    }

    /// Iterates over each sender's last HMAC timestamp, oldest first. Inserting them in this order restores the table.
    pub(super) fn iter(&self) -> impl Iterator<Item = (IpAddr, Stamp)> {
        self.entries.iter().rev().copied()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn sender(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    fn stamp(second: u64) -> Stamp {
        Stamp::at(Duration::from_secs(second))
    }

    #[test]
    fn least_recent_sender_is_evicted() {
        let mut stamps = LastStamps::for_multicast();
        (1..=4).for_each(|n| stamps.set(sender(n), stamp(n.into())));
        stamps.set(sender(1), stamp(10));
        stamps.set(sender(5), stamp(11));
        let found: Vec<_> = (1..=5).map(|n| stamps.get(sender(n))).collect();
        assert_eq!(found, [Some(stamp(10)), None, Some(stamp(3)), Some(stamp(4)), Some(stamp(11))]);
        let order: Vec<_> = stamps.iter().map(|(from, _)| from).collect();
        assert_eq!(order, [sender(3), sender(4), sender(1), sender(5)]);
    }

    #[test]
    fn without_peers_there_is_still_a_bound() {
        let mut stamps = LastStamps::for_peers(0);
        (1..=9).for_each(|n| stamps.set(sender(n), stamp(1)));
        assert_eq!(stamps.iter().collect::<Vec<_>>(), [(sender(9), stamp(1))]);
    }
}
