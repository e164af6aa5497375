//! Matches the objects of the running configuration with those of the new one.

use std::hash::Hash;

use rustc_hash::FxHashMap;

use super::report::{Change, ChangeAction};

/// An object before and after a reload.
#[derive(Clone, Copy, Debug)]
pub(super) enum Pair<T> {
    Removed(T),
    Kept(T, T),
    Added(T),
}

/// Matches objects that have the same key, in order.
pub(super) fn pairs<T: Copy, K: Hash + Eq, I: IntoIterator<Item = T>>(
    old: I,
    new: I,
    key: impl Fn(T) -> K,
) -> Vec<Pair<T>> {
    let all = old.into_iter().map(Pair::Removed).chain(new.into_iter().map(Pair::Added));
    match_remaining(all.collect(), |one| Some(key(one)))
}

/// Matches the removed and the added objects of `pairs` by another key.
pub(super) fn match_remaining<T: Copy, K: Hash + Eq>(
    pairs: Vec<Pair<T>>,
    key: impl Fn(T) -> Option<K>,
) -> Vec<Pair<T>> {
    let mut removed: FxHashMap<K, Vec<(usize, T)>> = FxHashMap::default();
    for (index, pair) in pairs.iter().enumerate().rev() {
        if let Pair::Removed(old) = *pair
            && let Some(key) = key(old)
        {
            removed.entry(key).or_default().push((index, old));
        }
    }
    let mut matched: Vec<_> = pairs.iter().copied().map(Some).collect();
    for (index, pair) in pairs.into_iter().enumerate() {
        if let Pair::Added(new) = pair
            && let Some((old_index, old)) = key(new).and_then(|key| removed.get_mut(&key)?.pop())
        {
            matched[old_index] = None;
            matched[index] = Some(Pair::Kept(old, new));
        }
    }
    matched.into_iter().flatten().collect()
}

impl<T: Copy> Pair<T> {
    pub(super) fn before(self) -> Option<T> {
        if let Self::Removed(old) | Self::Kept(old, _) = self { Some(old) } else { None }
    }

    pub(super) fn after(self) -> Option<T> {
        if let Self::Added(new) | Self::Kept(_, new) = self { Some(new) } else { None }
    }

    /// Returns the new object, or else the removed one.
    pub(super) fn latest(self) -> T {
        let (Self::Removed(one) | Self::Kept(_, one) | Self::Added(one)) = self;
        one
    }

    /// Matches the objects that this one contains.
    pub(super) fn children<C: Copy, K: Hash + Eq, I: IntoIterator<Item = C>>(
        self,
        list: impl Fn(T) -> I,
        key: impl Fn(C) -> K,
    ) -> Vec<Pair<C>> {
        let [old, new] = [self.before(), self.after()].map(|one| one.into_iter().flat_map(&list));
        pairs(old, new, key)
    }

    /// Describes the pair. Returns `None` if the object is kept and `settings` lists no difference.
    pub(super) fn change(
        self,
        kind: &'static str,
        name: impl ToString,
        parent: Option<&str>,
        settings: fn(T, T) -> Vec<String>,
    ) -> Option<Change> {
        let (action, settings) = match self {
            Self::Removed(_) => (ChangeAction::Remove, Vec::new()),
            Self::Added(_) => (ChangeAction::Add, Vec::new()),
            Self::Kept(old, new) => {
                (ChangeAction::Change, Some(settings(old, new)).filter(|all| !all.is_empty())?)
            }
        };
        Some(Change { action, kind, name: name.to_string(), parent: parent.map(str::to_owned), settings })
    }
}
