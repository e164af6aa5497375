//! Sends messages to the supervisor. Up and down transitions of real servers wait in a bounded queue, so that a busy
//! supervisor never blocks the checker process.

use std::collections::VecDeque;

use tracing::warn;
use vrrpd_proto::balancer::Turn;

use crate::daemon::ipc::channel::Sender;
use crate::daemon::ipc::checker::Report;

/// Maximum number of queued transitions. The oldest are dropped first, but `vrrpd why` still shows them.
//=> MAX_QUEUED
const MOST: usize = 1024;
/// Number of transitions in one message.
//=> PER_MESSAGE
const AT_A_TIME: usize = 64;

/// The transitions that have not been sent to the supervisor yet.
#[derive(Debug, Default)]
//=> TransitionQueue
pub(super) struct Turns(VecDeque<Turn>);

impl Turns {
    pub(super) fn add(&mut self, turn: Turn) {
        if self.0.len() == MOST {
            self.0.pop_front();
        }
        self.0.push_back(turn);
    }

    /// Sends as many transitions as the socket accepts.
    //=> send
    pub(super) fn tell(&mut self, supervisor: &mut Sender<Report>) {
        while !supervisor.is_waiting() && !self.0.is_empty() {
            let some = self.0.drain(..self.0.len().min(AT_A_TIME)).collect();
            send(supervisor, &Report::Turns(some));
        }
        if self.0.is_empty() {
            // Free the memory of a large burst.
            self.0 = VecDeque::new();
        }
    }
}

/// Sends a message to the supervisor, and logs a failure.
pub(super) fn send(supervisor: &mut Sender<Report>, report: &Report) {
    if let Err(error) = supervisor.send(report) {
        warn!("the supervisor does not hear us: {error}");
    }
}
