//! Sends messages to the supervisor. Up and down transitions of real servers wait in a bounded queue, so that a busy
//! supervisor never blocks the checker process.

use std::collections::VecDeque;

use tracing::warn;
use vrrpd_proto::balancer::ServerTransition;

use crate::daemon::ipc::channel::Sender;
use crate::daemon::ipc::checker::FromChecker;

/// Maximum number of queued transitions. The oldest are dropped first, but `vrrpd why` still shows them.
const MAX_QUEUED: usize = 1024;
/// Number of transitions in one message.
const PER_MESSAGE: usize = 64;

/// The transitions that have not been sent to the supervisor yet.
#[derive(Debug, Default)]
pub(super) struct TransitionQueue(VecDeque<ServerTransition>);

impl TransitionQueue {
    pub(super) fn add(&mut self, turn: ServerTransition) {
        if self.0.len() == MAX_QUEUED {
            self.0.pop_front();
        }
        self.0.push_back(turn);
    }

    /// Sends as many transitions as the socket accepts.
    pub(super) fn send(&mut self, supervisor: &mut Sender<FromChecker>) {
        while !supervisor.is_waiting() && !self.0.is_empty() {
            let some = self.0.drain(..self.0.len().min(PER_MESSAGE)).collect();
            send(supervisor, &FromChecker::Transitions(some));
        }
        if self.0.is_empty() {
            // Free the memory of a large burst.
            self.0 = VecDeque::new();
        }
    }
}

/// Sends a message to the supervisor, and logs a failure.
pub(super) fn send(supervisor: &mut Sender<FromChecker>, report: &FromChecker) {
    if let Err(error) = supervisor.send(report) {
        warn!("the supervisor does not hear us: {error}");
    }
}
