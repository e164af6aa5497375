//! Status queries for named instances, which are cheaper for the VRRP process than reporting all instances.

use std::cell::RefCell;
use std::time::Duration;

use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

use crate::state::StatusBatch;

/// A client's pending query for the status of one instance.
#[derive(Debug)]
pub struct StatusQuery {
    /// The index of the instance in the configuration.
    pub index: usize,
    name: String,
    done: oneshot::Sender<()>,
}

impl StatusQuery {
    /// Completes a client's status query if the batch from the VRRP process contains the queried instance.
    /// Otherwise a reload has moved the instance to another index, and the query is dropped.
    pub fn complete(self, batch: &StatusBatch) {
        if batch.instances.iter().any(|(name, ..)| **name == *self.name) {
            // The client may have disconnected.
            let _ = self.done.send(());
        }
    }

    /// Whether the client that sent this status query has stopped waiting for the response.
    pub fn is_cancelled(&self) -> bool {
        self.done.is_closed()
    }
}

/// The status queries that have not been sent to the VRRP process yet.
#[derive(Debug, Default)]
pub(crate) struct QueryQueue {
    pending: RefCell<Vec<StatusQuery>>,
    added: Notify,
}

impl QueryQueue {
    /// Waits for queries and takes all of them. Cancel-safe.
    pub(crate) async fn next(&self) -> Vec<StatusQuery> {
        loop {
            let new = self.pending.take();
            if !new.is_empty() {
                return new;
            }
            self.added.notified().await;
        }
    }

    /// Asks the VRRP process for the status of these instances. Returns `Some(true)` when it has arrived,
    /// `Some(false)` on timeout, and `None` if a reload has moved one of the instances to another index.
    pub(crate) async fn query(&self, instances: Vec<(usize, String)>, limit: Duration) -> Option<bool> {
        let mut receivers = Vec::new();
        for (index, name) in instances {
            let (done, receiver) = oneshot::channel();
            self.pending.borrow_mut().push(StatusQuery { index, name, done });
            receivers.push(receiver);
        }
        self.added.notify_one();
        let all = async {
            for receiver in receivers {
                receiver.await.ok()?;
            }
            Some(true)
        };
        timeout(limit, all).await.unwrap_or(Some(false))
    }
}
