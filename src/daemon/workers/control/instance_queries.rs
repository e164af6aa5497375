//! Queries the VRRP process for the status of all instances, or of those that a client names.
//!
//! The VRRP process responds in small batches so that no advert is delayed. All batches are requested at
//! once, because a round trip takes a millisecond or more on a busy host and 4,000 instances need about 60
//! batches.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;
use vrrpd_control::{ControlService, StatusBatch, StatusQuery};

use crate::daemon::ipc::control::FromControl;

/// Time after which a query counts as lost, because the VRRP process has died.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);

/// The instance status queries that are in progress.
#[derive(Debug, Default)]
pub(super) struct InstanceQueries {
    all: Option<FullQuery>,
    sought: Vec<StatusQuery>,
}

/// A query for the status of all instances.
#[derive(Debug)]
struct FullQuery {
    began: Instant,
    /// When the last response arrived. The timeout counts from here, because thousands of instances take a
    /// while.
    last_response: Instant,
    /// The first instance index of each batch that has not arrived yet.
    awaited: BTreeSet<usize>,
}

impl InstanceQueries {
    /// Starts a query for all `count` instances unless one is in progress. Returns the requests to send.
    pub(super) fn query_all(&mut self, count: usize) -> Vec<FromControl> {
        if self.all.as_ref().is_some_and(|query| query.last_response.elapsed() <= QUERY_TIMEOUT) {
            return Vec::new();
        }
        let awaited: BTreeSet<_> = (0..=count).step_by(StatusBatch::MAX_INSTANCES).collect();
        let questions = awaited.iter().copied().map(FromControl::Instances).collect();
        self.all = Some(FullQuery { began: Instant::now(), last_response: Instant::now(), awaited });
        questions
    }

    /// Starts a query for the instances in `sought`. Returns the requests to send.
    pub(super) fn query(&mut self, sought: Vec<StatusQuery>) -> Vec<FromControl> {
        let places: BTreeSet<_> = sought.iter().map(|one| slice_start(one.index)).collect();
        self.sought.retain(|one| !one.is_cancelled());
        self.sought.extend(sought);
        places.into_iter().map(FromControl::Instances).collect()
    }

    /// Records a response. Returns a follow-up request if one is needed.
    pub(super) fn record(&mut self, mut slice: StatusBatch, service: &ControlService) -> Option<FromControl> {
        service.update(|board| board.use_described_names(&mut slice));
        for one in self.sought.extract_if(.., |one| slice_start(one.index) == slice.first) {
            one.complete(&slice);
        }
        let StatusBatch { first, instances, overall, .. } = slice;
        let is_last = overall.is_some();
        service.update(|board| {
            board.set_statuses(instances);
            if let Some(overall) = overall {
                board.set_global_status(overall);
            }
        });
        let query = self.all.as_mut()?;
        query.last_response = Instant::now();
        if !query.awaited.remove(&first) || !query.awaited.is_empty() {
            return None;
        }
        if is_last {
            service.instances_polled(query.began);
            self.all = None;
            return None;
        }
        // The VRRP process has more instances than expected, because a reload is in progress.
        let next = first + StatusBatch::MAX_INSTANCES;
        query.awaited.insert(next);
        Some(FromControl::Instances(next))
    }
}

/// Returns the first index of the status batch that contains the instance at `index`.
fn slice_start(index: usize) -> usize {
    index / StatusBatch::MAX_INSTANCES * StatusBatch::MAX_INSTANCES
}

#[cfg(test)]
mod tests {
    use vrrpd_control::GlobalStatus;

    use super::*;

    fn places(questions: impl IntoIterator<Item = FromControl>) -> Vec<usize> {
        let place = |question| if let FromControl::Instances(place) = question { Some(place) } else { None };
        questions.into_iter().filter_map(place).collect()
    }

    #[test]
    fn all_slices_are_requested_at_once_and_those_added_by_a_reload_afterwards() {
        let (mut queries, service) = (InstanceQueries::default(), ControlService::default());
        let note = |queries: &mut InstanceQueries, first, is_last: bool| {
            let slice = StatusBatch {
                first,
                instances: Vec::new(),
                identities: Vec::new(),
                overall: is_last.then(GlobalStatus::default),
            };
            places(queries.record(slice, &service))
        };
        assert_eq!(places(queries.query_all(128)), [0, 64, 128]);
        assert_eq!(places(queries.query_all(128)), [0_usize; 0], "a query is already in progress");
        assert_eq!(note(&mut queries, 0, false), [0_usize; 0]);
        assert_eq!(note(&mut queries, 64, false), [0_usize; 0]);
        assert_eq!(note(&mut queries, 128, false), [192]);
        assert_eq!(places(queries.query_all(128)), [0_usize; 0], "the query is still in progress");
        assert_eq!(note(&mut queries, 192, true), [0_usize; 0]);
        assert_eq!(places(queries.query_all(0)), [0]);
    }
}
