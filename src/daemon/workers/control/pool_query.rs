//! Queries the checker process for the status of the virtual servers, part by part. This is independent of
//! instance queries, because the checker process may be busy or absent.

use std::time::Duration;

use tokio::time::Instant;
use vrrpd_control::ControlService;
use vrrpd_proto::balancer::{StatusCursor, StatusPage};

use crate::daemon::ipc::control::FromControl;

/// Time after which a query counts as lost, because the checker process has died.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);

/// The virtual server status query that is in progress, if any.
#[derive(Debug, Default)]
pub(super) struct PoolQuery(Option<Step>);

#[derive(Debug)]
struct Step {
    /// When the first part was requested.
    began: Instant,
    requested_at: Instant,
    from: StatusCursor,
}

impl PoolQuery {
    /// Starts a query unless one is in progress. Returns the request to send.
    pub(super) fn begin(&mut self) -> Option<FromControl> {
        if self.0.as_ref().is_some_and(|step| step.requested_at.elapsed() < QUERY_TIMEOUT) {
            return None;
        }
        Some(self.request(Instant::now(), StatusCursor::default()))
    }

    fn request(&mut self, began: Instant, from: StatusCursor) -> FromControl {
        self.0 = Some(Step { began, requested_at: Instant::now(), from });
        FromControl::Servers(from)
    }

    /// Records a response. Returns the request for the next part, if there is one.
    pub(super) fn record(&mut self, part: StatusPage, service: &ControlService) -> Option<FromControl> {
        // Ignore responses to an earlier query.
        let step = self.0.take_if(|step| step.from == part.requested)?;
        match service.update(|board| board.virtual_servers.add_part(part)) {
            Some(next) => Some(self.request(step.began, next)),
            None => {
                service.servers_polled(step.began);
                None
            }
        }
    }
}
