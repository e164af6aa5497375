//! Queries the VRRP process for the status of all instances, or of those that a client names.
//!
//! The VRRP process responds in small slices so that no advert is delayed. All slices are requested at once,
//! because a round trip takes a millisecond or more on a busy host and 4,000 instances need about 60 slices.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;
use vrrpd_control::{Service, Slice, Sought};

use crate::daemon::ipc::control::Question;

/// Time after which a query counts as lost, because the VRRP process has died.
//=> QUERY_TIMEOUT
const LOST: Duration = Duration::from_secs(1);

/// The instance status queries that are in progress.
#[derive(Debug, Default)]
//=> InstanceQueries
pub(super) struct InstanceLooks {
    all: Option<Look>,
    sought: Vec<Sought>,
}

/// A query for the status of all instances.
#[derive(Debug)]
//=> FullQuery
struct Look {
    began: Instant,
    /// When the last response arrived. The timeout counts from here, because thousands of instances take a
    /// while.
    //=> last_response
    heard: Instant,
    /// The first index of each slice that has not arrived yet.
    awaited: BTreeSet<usize>,
}

impl InstanceLooks {
    /// Starts a query for all `count` instances unless one is in progress. Returns the requests to send.
    //=> query_all
    pub(super) fn begin(&mut self, count: usize) -> Vec<Question> {
        if self.all.as_ref().is_some_and(|query| query.heard.elapsed() <= LOST) {
            return Vec::new();
        }
        let awaited: BTreeSet<_> = (0..=count).step_by(Slice::MOST).collect();
        let questions = awaited.iter().copied().map(Question::Instances).collect();
        self.all = Some(Look { began: Instant::now(), heard: Instant::now(), awaited });
        questions
    }

    /// Starts a query for the instances in `sought`. Returns the requests to send.
    //=> query
    pub(super) fn seek(&mut self, sought: Vec<Sought>) -> Vec<Question> {
        let places: BTreeSet<_> = sought.iter().map(|one| start(one.place)).collect();
        self.sought.retain(|one| !one.is_given_up());
        self.sought.extend(sought);
        places.into_iter().map(Question::Instances).collect()
    }

    /// Records a response. Returns a follow-up request if one is needed.
    //=> record
    pub(super) fn note(&mut self, mut slice: Slice, service: &Service) -> Option<Question> {
        service.update(|board| board.use_described_names(&mut slice));
        for one in self.sought.extract_if(.., |one| start(one.place) == slice.first) {
            one.answer(&slice);
        }
        let Slice { first, instances, overall, .. } = slice;
        let is_last = overall.is_some();
        service.update(|board| {
            board.note(instances);
            if let Some(overall) = overall {
                board.note_overall(overall);
            }
        });
        let query = self.all.as_mut()?;
        query.heard = Instant::now();
        if !query.awaited.remove(&first) || !query.awaited.is_empty() {
            return None;
        }
        if is_last {
            service.looked(query.began);
            self.all = None;
            return None;
        }
        // The VRRP process has more instances than expected, because a reload is in progress.
        let next = first + Slice::MOST;
        query.awaited.insert(next);
        Some(Question::Instances(next))
    }
}

/// The first index of the slice that contains the instance at `index`.
//=> slice_start
fn start(index: usize) -> usize {
    index / Slice::MOST * Slice::MOST
}

#[cfg(test)]
mod tests {
    use vrrpd_control::Overall;

    use super::*;

    fn places(questions: impl IntoIterator<Item = Question>) -> Vec<usize> {
        let place = |question| if let Question::Instances(place) = question { Some(place) } else { None };
        questions.into_iter().filter_map(place).collect()
    }

    #[test]
    //=> all_slices_are_requested_at_once_and_those_added_by_a_reload_afterwards
    fn all_are_asked_for_at_once_and_those_that_a_reload_brings_after_them() {
        let (mut queries, service) = (InstanceLooks::default(), Service::default());
        let note = |queries: &mut InstanceLooks, first, is_last: bool| {
            let slice = Slice {
                first,
                instances: Vec::new(),
                identities: Vec::new(),
                overall: is_last.then(Overall::default),
            };
            places(queries.note(slice, &service))
        };
        assert_eq!(places(queries.begin(128)), [0, 64, 128]);
        assert_eq!(places(queries.begin(128)), [0_usize; 0], "a query is already in progress");
        assert_eq!(note(&mut queries, 0, false), [0_usize; 0]);
        assert_eq!(note(&mut queries, 64, false), [0_usize; 0]);
        assert_eq!(note(&mut queries, 128, false), [192]);
        assert_eq!(places(queries.begin(128)), [0_usize; 0], "the query is still in progress");
        assert_eq!(note(&mut queries, 192, true), [0_usize; 0]);
        assert_eq!(places(queries.begin(0)), [0]);
    }
}
