//! The elements that the nftables sets should contain, reference-counted by the instances and VMACs that need them.

use std::collections::{HashMap, HashSet};
use std::mem;

use vrrpd_model::units::{Family, IfName};
use vrrpd_proto::engine::InstanceId;

use super::entry::{Entry, Part};

/// The instance or VMAC that needs an nftables set element. Several may need the same element.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    Instance(InstanceId),
    Vmac(IfName),
    /// An instance's wait for its successor.
    Handover(InstanceId),
    /// A draining instance's wait for its successor.
    Drain(InstanceId),
    /// The reset of TCP connections on VIPs that are leaving.
    Reset,
    /// The wait for the stale handshakes of a master that has had a hiccup.
    StaleSyns,
}

/// The desired elements of the nftables sets, each with the instances or VMAC that need it, and the changes
/// not yet applied.
#[derive(Debug, Default)]
pub(super) struct Wanted {
    owners: HashMap<Entry, Vec<Owner>>,
    /// For each nftables set element modified since the last [`Self::take_changes`], whether it was in the set before.
    touched: HashMap<Entry, bool>,
}

/// The nftables set elements added and removed since the last firewall transaction.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Changes {
    pub(super) new: Vec<Entry>,
    pub(super) gone: Vec<Entry>,
}

impl Wanted {
    pub(super) fn want(&mut self, entry: Entry, owner: &Owner) {
        self.touch(&entry);
        let owners = self.owners.entry(entry).or_default();
        if !owners.contains(owner) {
            owners.push(owner.clone());
        }
    }

    pub(super) fn unwant(&mut self, entry: &Entry, owner: &Owner) {
        self.touch(entry);
        let Some(owners) = self.owners.get_mut(entry) else { return };
        owners.retain(|other| other != owner);
        if owners.is_empty() {
            self.owners.remove(entry);
        }
    }

    /// Releases all nftables set elements of one instance or VMAC.
    pub(super) fn unwant_all(&mut self, owner: &Owner) {
        let of_owner = self.owners.iter().filter(|(_, owners)| owners.contains(owner));
        let entries: Vec<Entry> = of_owner.map(|(entry, _)| entry.clone()).collect();
        for entry in &entries {
            self.unwant(entry, owner);
        }
    }

    pub(super) fn clear(&mut self) {
        self.owners.clear();
        self.touched.clear();
    }

    /// Returns the nftables set elements added and removed since the last call, omitting changes that cancel out.
    pub(super) fn take_changes(&mut self) -> Changes {
        let mut changes = Changes::default();
        for (entry, was_wanted) in mem::take(&mut self.touched) {
            match (was_wanted, self.owners.contains_key(&entry)) {
                (false, true) => changes.new.push(entry),
                (true, false) => changes.gone.push(entry),
                (true, true) | (false, false) => {}
            }
        }
        changes
    }

    pub(super) fn parts(&self, family: Family) -> HashSet<Part> {
        self.of(family).map(Entry::part).collect()
    }

    pub(super) fn of(&self, family: Family) -> impl Iterator<Item = &Entry> {
        self.owners.keys().filter(move |entry| entry.family() == family)
    }

    fn touch(&mut self, entry: &Entry) {
        if !self.touched.contains_key(entry) {
            self.touched.insert(entry.clone(), self.owners.contains_key(entry));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const ONE: Owner = Owner::Instance(InstanceId(1));
    const TWO: Owner = Owner::Instance(InstanceId(2));

    fn address(last: u8) -> Entry {
        Entry::V4(Ipv4Addr::new(192, 0, 2, last))
    }

    #[test]
    fn entry_is_removed_with_its_last_owner() {
        let mut wanted = Wanted::default();
        for owner in [&ONE, &TWO, &TWO] {
            wanted.want(address(1), owner);
        }
        assert_eq!(wanted.take_changes(), Changes { new: vec![address(1)], gone: vec![] });
        wanted.unwant(&address(1), &TWO);
        assert_eq!(wanted.take_changes(), Changes::default());
        wanted.unwant(&address(1), &ONE);
        wanted.unwant(&address(1), &ONE);
        assert_eq!(wanted.take_changes(), Changes { new: vec![], gone: vec![address(1)] });
    }

    #[test]
    fn changes_that_cancel_out_are_not_reported() {
        let mut wanted = Wanted::default();
        wanted.want(address(1), &ONE);
        wanted.unwant(&address(1), &ONE);
        wanted.unwant(&address(2), &ONE);
        assert_eq!(wanted.take_changes(), Changes::default());
        wanted.want(address(1), &ONE);
        wanted.take_changes();
        wanted.unwant_all(&ONE);
        wanted.want(address(1), &TWO);
        assert_eq!(wanted.take_changes(), Changes::default());
    }
}
