//! Status queries for named instances. They spare the VRRP process from reporting all instances.

use std::cell::RefCell;
use std::time::Duration;

use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

use crate::state::Slice;

/// A client's pending query for the status of one instance.
#[derive(Debug)]
//=> StatusQuery
pub struct Sought {
    /// The index of the instance in the configuration.
    //=> index
    pub place: usize,
    name: String,
    //=> done
    tell: oneshot::Sender<()>,
}

impl Sought {
    /// Completes the query if `slice` contains its instance. Otherwise a reload has moved the instance, and
    /// the query is dropped.
    //=> complete
    pub fn answer(self, slice: &Slice) {
        if slice.instances.iter().any(|(name, ..)| **name == *self.name) {
            // The client may have disconnected.
            let _ = self.tell.send(());
        }
    }

    /// Whether the client has stopped waiting.
    //=> is_cancelled
    pub fn is_given_up(&self) -> bool {
        self.tell.is_closed()
    }
}

/// The status queries that have not been sent to the VRRP process yet.
#[derive(Debug, Default)]
//=> QueryQueue
pub(crate) struct Seeking {
    //=> pending
    new: RefCell<Vec<Sought>>,
    //=> added
    came: Notify,
}

impl Seeking {
    /// Waits for queries and takes all of them. Cancel-safe.
    pub(crate) async fn next(&self) -> Vec<Sought> {
        loop {
            let new = self.new.take();
            if !new.is_empty() {
                return new;
            }
            self.came.notified().await;
        }
    }

    /// Queries the given instances and waits for their status. Returns `Some(false)` on timeout, and `None`
    /// if a reload has moved one of them.
    //=> query
    pub(crate) async fn ask(&self, instances: Vec<(usize, String)>, limit: Duration) -> Option<bool> {
        let mut receivers = Vec::new();
        for (place, name) in instances {
            let (tell, receiver) = oneshot::channel();
            self.new.borrow_mut().push(Sought { place, name, tell });
            receivers.push(receiver);
        }
        self.came.notify_one();
        let all = async {
            for receiver in receivers {
                receiver.await.ok()?;
            }
            Some(true)
        };
        timeout(limit, all).await.unwrap_or(Some(false))
    }
}
