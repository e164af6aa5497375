//! Reference counting for addresses, routes and rules. Several instances may configure the same object, which
//! is removed when the last of them releases it.

use vrrpd_proto::engine::InstanceId;

/// The owner of an address, route or rule: an instance, or `None` for the `static_*` blocks.
pub type OwnerId = Option<InstanceId>;

/// The owners (instances or `static_*` blocks) of one address, route or rule.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Owners(Vec<OwnerId>);

impl Owners {
    pub(super) fn insert(&mut self, owner: OwnerId) {
        if !self.0.contains(&owner) {
            self.0.push(owner);
        }
    }

    pub(super) fn remove(&mut self, owner: OwnerId) {
        self.0.retain(|other| *other != owner);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = OwnerId> {
        self.0.iter().copied()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_only(&self, owner: OwnerId) -> bool {
        self.0 == [owner]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_is_empty_after_all_owners_leave_in_any_order() {
        let owners = [None, Some(InstanceId(1)), Some(InstanceId(2))];
        for [one, two, three] in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            let mut all = Owners::default();
            for owner in owners.iter().chain(&owners) {
                all.insert(*owner);
            }
            all.remove(Some(InstanceId(9)));
            all.remove(owners[one]);
            all.remove(owners[one]);
            assert!(!all.is_empty() && !all.is_only(owners[two]));
            all.remove(owners[two]);
            assert!(all.is_only(owners[three]));
            all.remove(owners[three]);
            assert!(all.is_empty());
        }
    }
}
