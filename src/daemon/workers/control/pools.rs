//! A look at the virtual servers, part by part. The process that balances may be gone or busy, so it is one of its own.

use std::time::Duration;

use tokio::time::Instant;
use vrrpd_control::Service;
use vrrpd_proto::balancer::{Part, Place};

use crate::daemon::ipc::control::Question;

/// After that the answer to a question went down with a process.
const LOST: Duration = Duration::from_secs(1);

/// The look that is under way.
#[derive(Debug, Default)]
pub(super) struct PoolLook(Option<Step>);

#[derive(Debug)]
struct Step {
    /// When the look began.
    began: Instant,
    asked_at: Instant,
    from: Place,
}

impl PoolLook {
    /// Begins one unless one is under way; answers what to ask.
    pub(super) fn begin(&mut self) -> Option<Question> {
        if self.0.as_ref().is_some_and(|step| step.asked_at.elapsed() < LOST) {
            return None;
        }
        Some(self.ask(Instant::now(), Place::default()))
    }

    fn ask(&mut self, began: Instant, from: Place) -> Question {
        self.0 = Some(Step { began, asked_at: Instant::now(), from });
        Question::Servers(from)
    }

    /// Takes an answer down; answers what to ask next.
    pub(super) fn note(&mut self, part: Part, service: &Service) -> Option<Question> {
        // What an earlier look asked for belongs to none.
        let step = self.0.take_if(|step| step.from == part.asked)?;
        match service.update(|board| board.pools.note(part)) {
            Some(next) => Some(self.ask(step.began, next)),
            None => {
                service.looked_at_pools(step.began);
                None
            }
        }
    }
}
