//! Keeps another node's last list of connections, and notices when that node no longer answers for a VIP.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::FxHashSet;

use super::SILENCE_TIME;
use super::list::{ConnectionList, VipClients};

/// Polls are counted instead of time, so that a pause of this node is not taken for the silence of the other.
const SILENT_POLLS: u64 = SILENCE_TIME.as_secs() / NodeWatch::POLL_INTERVAL.as_secs();

#[derive(Debug, Default)]
pub struct NodeWatch {
    list_id: Option<u64>,
    vips: BTreeMap<IpAddr, WatchedVip>,
    /// The VIPs of the last [`Self::take_change`].
    reported: BTreeSet<IpAddr>,
}

#[derive(Debug)]
struct WatchedVip {
    clients: VipClients,
    has_link: bool,
    /// The polls in a row that have got no reply, or one from a node without a link.
    silent_polls: u64,
}

impl NodeWatch {
    pub const POLL_INTERVAL: Duration = Duration::from_secs(1);

    /// Returns the ID of the list that the node need not send again.
    pub fn list_id(&self) -> Option<u64> {
        self.list_id
    }

    /// Replaces the list. Returns the number of its VIPs that are rejected, because they are not among `own_vips`.
    pub fn set_list(&mut self, list: ConnectionList, own_vips: &FxHashSet<IpAddr>) -> usize {
        self.list_id = Some(list.id());
        let without_link: FxHashSet<IpAddr> =
            list.without_link().iter().copied().filter(|vip| own_vips.contains(vip)).collect();
        let earlier = std::mem::take(&mut self.vips);

        let mut rejected = 0;
        for clients in list.into_vips() {
            let vip = clients.vip();
            if own_vips.contains(&vip) {
                let silent_polls = earlier.get(&vip).map_or(0, |watched| watched.silent_polls);
                self.vips.insert(
                    vip,
                    WatchedVip { clients, has_link: !without_link.contains(&vip), silent_polls },
                );
            } else {
                rejected += 1;
            }
        }
        rejected
    }

    /// Forgets the list, because the node no longer keeps one.
    pub fn clear(&mut self) {
        self.list_id = None;
        self.vips.clear();
    }

    /// Records a poll. Any reply counts, even one that is an error.
    pub fn record_poll(&mut self, has_reply: bool) {
        for watched in self.vips.values_mut() {
            watched.silent_polls = if has_reply && watched.has_link { 0 } else { watched.silent_polls + 1 };
        }
    }

    /// Returns the clients of all VIPs for which the node is silent, if those are other VIPs than at the last call.
    /// Call it just before each poll.
    pub fn take_change(&mut self) -> Option<Vec<VipClients>> {
        let silent = || self.vips.values().filter(|watched| watched.silent_polls >= SILENT_POLLS);
        let vips: BTreeSet<IpAddr> = silent().map(|watched| watched.clients.vip()).collect();
        if vips == self.reported {
            return None;
        }
        let clients = silent().map(|watched| watched.clients.clone()).collect();
        self.reported = vips;
        Some(clients)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tickle::Connection;

    const VIP: [u8; 4] = [192, 0, 2, 100];

    /// `polls` has `+` for a list, `=` for an unchanged one, `L` for a list without a link, and `-` for no reply.
    /// Returns for each change its second, and the number of silent VIPs.
    fn changes(own_vip: [u8; 4], polls: &str) -> Vec<(usize, usize)> {
        let connection = Connection { remote: ([192, 0, 2, 9], 4000).into(), local: (VIP, 80).into() };
        let (mut watch, mut changes) = (NodeWatch::default(), Vec::new());
        for (second, poll) in polls.chars().enumerate() {
            changes.extend(watch.take_change().map(|silent| (second, silent.len())));
            if "+L".contains(poll) {
                let without_link = if poll == 'L' { vec![VIP.into()] } else { Vec::new() };
                let list = ConnectionList::new(second as u64, without_link, &[connection]);
                watch.set_list(list, &FxHashSet::from_iter([own_vip.into()]));
            }
            watch.record_poll(poll != '-');
        }
        changes
    }

    #[test]
    fn a_node_is_silent_from_ten_polls_without_a_reply_or_a_link_until_it_returns() {
        assert_eq!(changes(VIP, "+---------=---------++"), []);
        assert_eq!(changes(VIP, "+-------------=+"), [(11, 1), (15, 0)]);
        assert_eq!(changes(VIP, "+L=L=L=L=L=L=L++"), [(11, 1), (15, 0)]);
    }

    #[test]
    fn the_clients_of_another_address_are_never_reported() {
        assert_eq!(changes([192, 0, 2, 101], "+---------------"), []);
    }
}
