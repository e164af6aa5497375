//! Turns of real servers on their way to people who watch. A supervisor who has no time for them keeps nobody waiting.

use std::collections::VecDeque;

use vrrpd_proto::balancer::Turn;

use crate::daemon::ipc::channel::Sender;
use crate::daemon::ipc::checker::Report;

/// Turns that may wait; of more the oldest are lost, and who asks why still hears of them.
const MOST: usize = 1024;
/// Turns in one message.
const AT_A_TIME: usize = 64;

/// Those that wait.
#[derive(Debug, Default)]
pub(super) struct Turns(VecDeque<Turn>);

impl Turns {
    pub(super) fn add(&mut self, turn: Turn) {
        if self.0.len() == MOST {
            self.0.pop_front();
        }
        self.0.push_back(turn);
    }

    /// Tells as much as there is room for.
    pub(super) fn tell(&mut self, supervisor: &mut Sender<Report>) {
        while !supervisor.is_waiting() && !self.0.is_empty() {
            let some = self.0.drain(..self.0.len().min(AT_A_TIME)).collect();
            super::worker::tell(supervisor, &Report::Turns(some));
        }
        if self.0.is_empty() {
            // There may have been a storm.
            self.0 = VecDeque::new();
        }
    }
}
