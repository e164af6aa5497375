//! Status queries of the control process. Instance queries go to the VRRP process and virtual server queries to the
//! checker process, and the supervisor collects the health problems. They are independent, because the checker process may
//! be busy or absent.
//!
//! The VRRP process responds in small batches so that no advert is delayed. All batches are requested at
//! once, because a round trip takes a millisecond or more on a busy host and 4,000 instances need about 60
//! batches.

use std::collections::BTreeSet;
use std::future::pending;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use vrrpd_control::{ControlService, StatusBatch, StatusQuery};
use vrrpd_model::units;
use vrrpd_proto::balancer::{StatusCursor, StatusPage};
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::kernel;

use crate::daemon::ipc::control::FromControl;

/// Time after which a status query counts as lost, because the VRRP or checker process has died.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);
/// Time after which the supervisor counts as hung. It may wait twice for a hung worker, and clients wait a little longer.
const SUPERVISOR_TIMEOUT: Duration = Duration::from_millis(4500);

/// The instance status queries that are in progress.
#[derive(Debug, Default)]
pub(super) struct InstanceQueries {
    all: Option<FullQuery>,
    named: Vec<StatusQuery>,
}

/// A query for the status of all instances.
#[derive(Debug)]
struct FullQuery {
    started: Instant,
    /// When the last batch of instance statuses arrived. The query's timeout counts from here, because a query of
    /// thousands of instances can take longer than the timeout.
    last_response: Instant,
    /// The batches of instance statuses that have not arrived yet, each identified by the index of its first instance.
    awaited: BTreeSet<usize>,
}

impl InstanceQueries {
    /// Starts a query for all `count` instances unless one is in progress. Returns the requests to send.
    pub(super) fn query_all(&mut self, count: usize) -> Vec<FromControl> {
        if self.all.as_ref().is_some_and(|query| query.last_response.elapsed() <= QUERY_TIMEOUT) {
            return Vec::new();
        }
        let awaited: BTreeSet<_> = (0..=count).step_by(StatusBatch::MAX_INSTANCES).collect();
        let requests = awaited.iter().copied().map(FromControl::Instances).collect();
        self.all = Some(FullQuery { started: Instant::now(), last_response: Instant::now(), awaited });
        requests
    }

    /// Starts a status query for the instances that clients have named, out of `count`. Returns the requests to send.
    pub(super) fn query(&mut self, named: Vec<StatusQuery>, count: usize) -> Vec<FromControl> {
        // The last batch carries the status of the health checks, so it is always requested, and before the others.
        let indexes: BTreeSet<_> =
            named.iter().map(|one| one.index).chain([count]).map(batch_start).collect();
        self.named.retain(|one| !one.is_cancelled());
        self.named.extend(named);
        indexes.into_iter().rev().map(FromControl::Instances).collect()
    }

    /// Records a batch of instance statuses from the VRRP process. Returns a follow-up request if one is
    /// needed.
    pub(super) fn record(&mut self, mut batch: StatusBatch, service: &ControlService) -> Option<FromControl> {
        service.update(|cache| cache.use_described_names(&mut batch));
        for one in self.named.extract_if(.., |one| batch_start(one.index) == batch.first) {
            one.complete(&batch);
        }
        let StatusBatch { first, instances, global, .. } = batch;
        let is_last = global.is_some();
        service.update(|cache| {
            cache.set_statuses(instances);
            if let Some(global) = global {
                cache.set_global_status(global);
            }
        });
        let query = self.all.as_mut()?;
        query.last_response = Instant::now();
        if !query.awaited.remove(&first) || !query.awaited.is_empty() {
            return None;
        }
        if is_last {
            service.polls().instances.complete(query.started);
            self.all = None;
            return None;
        }
        // The VRRP process has more instances than expected, because a reload is in progress.
        let next = first + StatusBatch::MAX_INSTANCES;
        query.awaited.insert(next);
        Some(FromControl::Instances(next))
    }
}

/// Instance statuses are fetched in fixed-size batches. Returns the index at which the batch with `index` starts.
fn batch_start(index: usize) -> usize {
    index / StatusBatch::MAX_INSTANCES * StatusBatch::MAX_INSTANCES
}

/// The virtual server status query that is in progress, if any.
#[derive(Debug, Default)]
pub(super) struct ServerQuery(Option<Step>);

#[derive(Debug)]
struct Step {
    /// When the first page of virtual server status was requested.
    started: Instant,
    requested_at: Instant,
    from: StatusCursor,
}

impl ServerQuery {
    /// Starts a virtual server status query unless one is in progress. Returns the request to send.
    pub(super) fn begin(&mut self) -> Option<FromControl> {
        if self.0.as_ref().is_some_and(|step| step.requested_at.elapsed() < QUERY_TIMEOUT) {
            return None;
        }
        Some(self.request(Instant::now(), StatusCursor::default()))
    }

    fn request(&mut self, started: Instant, from: StatusCursor) -> FromControl {
        self.0 = Some(Step { started, requested_at: Instant::now(), from });
        FromControl::Servers(from)
    }

    /// Records a page of virtual server status from the checker process. Returns the request for the next
    /// page, if there is one.
    pub(super) fn record(&mut self, page: StatusPage, service: &ControlService) -> Option<FromControl> {
        // Ignore responses to an earlier query.
        let step = self.0.take_if(|step| step.from == page.requested)?;
        let next = service.update(|cache| cache.virtual_servers.add_page(page));
        if next.is_none() {
            service.polls().servers.complete(step.started);
        }
        next.map(|next| self.request(step.started, next))
    }
}

/// The query for the health problems that is in progress, if any. It is never repeated, because the supervisor answers
/// even if a worker does not.
#[derive(Debug, Default)]
pub(super) struct ProblemQuery {
    /// When the query began, and the time that identifies it.
    pending: Option<(Instant, units::Instant)>,
    is_overdue: bool,
}

impl ProblemQuery {
    /// Starts a query unless one is in progress. Returns the request to send.
    pub(super) fn begin(&mut self) -> Option<FromControl> {
        if self.pending.is_some() {
            return None;
        }
        let requested_at = kernel::now();
        *self = Self { pending: Some((Instant::now(), requested_at)), is_overdue: false };
        Some(FromControl::Problems(requested_at))
    }

    /// Records the supervisor's response, unless it was meant for an earlier control process.
    pub(super) fn record(
        &mut self,
        requested_at: units::Instant,
        problems: Vec<Problem>,
        service: &ControlService,
    ) {
        if let Some((started, _)) = self.pending.take_if(|(_, at)| *at == requested_at) {
            service.problems_polled(started, problems);
        }
    }

    /// Waits until the query is overdue, and then replaces the outdated problems with that of the hung supervisor.
    /// Cancel-safe.
    pub(super) async fn report_timeout(&mut self, service: &ControlService) {
        let Some((started, since)) = self.pending.filter(|_| !self.is_overdue) else {
            return pending().await;
        };
        sleep_until(started + SUPERVISOR_TIMEOUT).await;
        self.is_overdue = true;
        let cause = "The supervisor process does not answer status queries";
        let problem =
            Problem::new(Code::ProcessUnresponsive, ObjectKind::Process, "supervisor", since, cause);
        service.update(|cache| cache.set_problems(vec![problem]));
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_control::GlobalStatus;

    use super::*;

    fn indexes(requests: impl IntoIterator<Item = FromControl>) -> Vec<usize> {
        let index = |request| if let FromControl::Instances(index) = request { Some(index) } else { None };
        requests.into_iter().filter_map(index).collect()
    }

    #[test]
    fn all_batches_are_requested_at_once_and_those_added_by_a_reload_afterwards() {
        let (mut queries, service) = (InstanceQueries::default(), ControlService::default());
        let record = |queries: &mut InstanceQueries, first, is_last: bool| {
            let batch = StatusBatch {
                first,
                instances: Vec::new(),
                identities: Vec::new(),
                global: is_last.then(GlobalStatus::default),
            };
            indexes(queries.record(batch, &service))
        };
        assert_eq!(indexes(queries.query_all(128)), [0, 64, 128]);
        assert_eq!(indexes(queries.query_all(128)), [0_usize; 0], "a query is already in progress");
        assert_eq!(record(&mut queries, 0, false), [0_usize; 0]);
        assert_eq!(record(&mut queries, 64, false), [0_usize; 0]);
        assert_eq!(record(&mut queries, 128, false), [192]);
        assert_eq!(indexes(queries.query_all(128)), [0_usize; 0], "the query is still in progress");
        assert_eq!(record(&mut queries, 192, true), [0_usize; 0]);
        assert_eq!(indexes(queries.query_all(0)), [0]);
    }
}
