//! Ordered sets and maps that are made entry by entry. `collect` brings a sort of its own for each type, and together those
//! were a hundredth of the program; these here are small, or made once.

use std::collections::{BTreeMap, BTreeSet};

/// All of these.
pub fn set_of<T: Ord>(items: impl IntoIterator<Item = T>) -> BTreeSet<T> {
    let mut set = BTreeSet::new();
    set.extend(items);
    set
}

/// The same with a value each; of several for one key, the last.
pub fn map_of<K: Ord, V>(entries: impl IntoIterator<Item = (K, V)>) -> BTreeMap<K, V> {
    let mut map = BTreeMap::new();
    map.extend(entries);
    map
}
