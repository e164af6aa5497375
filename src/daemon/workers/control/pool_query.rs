//! Queries the checker process for the status of the virtual servers, part by part. This is independent of
//! instance queries, because the checker process may be busy or absent.

use std::time::Duration;

use tokio::time::Instant;
use vrrpd_control::Service;
use vrrpd_proto::balancer::{Part, Place};

use crate::daemon::ipc::control::Question;

/// Time after which a query counts as lost, because the checker process has died.
//=> QUERY_TIMEOUT
const LOST: Duration = Duration::from_secs(1);

/// The virtual server status query that is in progress, if any.
#[derive(Debug, Default)]
//=> PoolQuery
pub(super) struct PoolLook(Option<Step>);

#[derive(Debug)]
struct Step {
    /// When the first part was requested.
    began: Instant,
    //=> requested_at
    asked_at: Instant,
    from: Place,
}

impl PoolLook {
    /// Starts a query unless one is in progress. Returns the request to send.
    pub(super) fn begin(&mut self) -> Option<Question> {
        if self.0.as_ref().is_some_and(|step| step.asked_at.elapsed() < LOST) {
            return None;
        }
        Some(self.ask(Instant::now(), Place::default()))
    }

    //=> request
    fn ask(&mut self, began: Instant, from: Place) -> Question {
        self.0 = Some(Step { began, asked_at: Instant::now(), from });
        Question::Servers(from)
    }

    /// Records a response. Returns the request for the next part, if there is one.
    //=> record
    pub(super) fn note(&mut self, part: Part, service: &Service) -> Option<Question> {
        // Ignore responses to an earlier query.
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
