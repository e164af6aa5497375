//! Reference counting for addresses, routes and rules. Several instances may configure the same object, which
//! is removed when the last of them releases it.

use vrrpd_proto::engine::InstanceId;

/// The owner of an address, route or rule: an instance, or `None` for the `static_*` blocks.
pub type Holder = Option<InstanceId>;

/// The owners (instances or `static_*` blocks) of one address, route or rule. The first is stored inline,
/// since there is rarely a second.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Holders {
    first: Option<Holder>,
    others: Vec<Holder>,
}

impl Holders {
    pub(super) fn insert(&mut self, holder: Holder) {
        if self.first.is_none() {
            self.first = Some(holder);
        } else if self.first != Some(holder) && !self.others.contains(&holder) {
            self.others.push(holder);
        }
    }

    /// Removes `holder` from the owners, if it is among them.
    pub(super) fn remove(&mut self, holder: Holder) {
        if self.first == Some(holder) {
            self.first = self.others.pop();
        } else {
            self.others.retain(|other| *other != holder);
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Holder> {
        self.first.into_iter().chain(self.others.iter().copied())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    /// Whether `holder` is the only owner of the address, route or rule.
    pub(super) fn is_only(&self, holder: Holder) -> bool {
        self.others.is_empty() && self.first == Some(holder)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_is_empty_after_all_holders_leave_in_any_order() {
        let holders = [None, Some(InstanceId(1)), Some(InstanceId(2))];
        for [one, two, three] in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            let mut all = Holders::default();
            holders.iter().chain(&holders).for_each(|holder| all.insert(*holder));
            all.remove(Some(InstanceId(9)));
            all.remove(holders[one]);
            all.remove(holders[one]);
            assert!(!all.is_empty() && !all.is_only(holders[two]));
            all.remove(holders[two]);
            assert!(all.is_only(holders[three]));
            all.remove(holders[three]);
            assert!(all.is_empty());
        }
    }
}
