//! A set of tokio tasks that can be cancelled by a key.

use std::future::pending;
use std::hash::Hash;

use rustc_hash::FxHashMap;
use tokio::task::{AbortHandle, Id, JoinError, JoinSet};

/// The result of a health check whose task has panicked. Without a result the check would never be scheduled again.
pub(super) const PANICKED: &str = "the health check was aborted by an internal error";

/// Running tasks with keys of type `K` and outputs of type `T`. Dropping the set cancels them.
pub(super) struct Tasks<K, T> {
    set: JoinSet<T>,
    handles: FxHashMap<K, AbortHandle>,
    /// The key of each task that has not been cancelled.
    keys: FxHashMap<Id, K>,
}

impl<K, T> Default for Tasks<K, T> {
    fn default() -> Self {
        Self { set: JoinSet::new(), handles: FxHashMap::default(), keys: FxHashMap::default() }
    }
}

impl<K: Copy + Eq + Hash, T: Send + 'static> Tasks<K, T> {
    /// Starts `task`, and cancels an earlier one with the same key.
    pub(super) fn spawn(&mut self, key: K, task: impl Future<Output = T> + Send + 'static) {
        self.cancel(key);
        let handle = self.set.spawn(task);
        self.keys.insert(handle.id(), key);
        self.handles.insert(key, handle);
    }

    pub(super) fn cancel(&mut self, key: K) {
        if let Some(handle) = self.handles.remove(&key) {
            self.keys.remove(&handle.id());
            handle.abort();
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Waits until a task has ended, and returns all that have. The output is `None` after a panic. Cancel-safe.
    pub(super) async fn next(&mut self) -> Vec<(K, Option<T>)> {
        let mut ended = Vec::new();
        // Skip cancelled tasks, of which there may be many.
        while ended.is_empty() {
            let Some(first) = self.set.join_next_with_id().await else { return pending().await };
            ended.extend(self.remove(first));
        }
        while let Some(further) = self.set.try_join_next_with_id() {
            ended.extend(self.remove(further));
        }
        ended
    }

    fn remove(&mut self, joined: Result<(Id, T), JoinError>) -> Option<(K, Option<T>)> {
        let (task, output) =
            joined.map_or_else(|error| (error.id(), None), |(task, output)| (task, Some(output)));
        let key = self.keys.remove(&task)?;
        self.handles.remove(&key);
        Some((key, output))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn cancelled_and_replaced_tasks_have_no_output() {
        let mut tasks = Tasks::default();
        for key in 0..100 {
            tasks.spawn(key, async { "cancelled" });
            tasks.cancel(key);
        }
        tasks.spawn(7, async { "replaced" });
        tokio::task::yield_now().await;
        tasks.spawn(7, async { "kept" });
        assert_eq!(tasks.next().await, [(7, Some("kept"))]);
        assert!(tasks.is_empty() && tasks.handles.is_empty());
    }
}
