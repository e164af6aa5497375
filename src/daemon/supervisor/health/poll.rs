//! Fetches the health problems of one worker process, page by page and with a timeout. The caller supplies the time and
//! sends the queries.

use std::mem::take;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::health::Problem;

/// Timeout for one page of problems. The control process waits as long for the status of the instances.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// The problems of one worker, and the query for them. `C` is the worker's cursor, whose default is the first page.
///
/// At most one query is unanswered at any time, so a hung worker accumulates none.
#[derive(Debug, Default)]
pub(super) struct Poll<C> {
    /// The start time of the process that is polled, which distinguishes it from its replacement.
    process: Option<Instant>,
    state: State<C>,
    /// The pages that have arrived for the poll in progress.
    pages: Vec<Problem>,
    /// The result of the last complete poll.
    problems: Vec<Problem>,
}

#[derive(Debug, Default)]
enum State<C> {
    #[default]
    Idle,
    /// The page at this cursor must be requested.
    Due(C),
    /// A page was requested at this time.
    Sent(Instant),
    /// The page that was requested at this time has not arrived within the timeout.
    Overdue(Instant),
}

impl<C: Copy + Default> Poll<C> {
    /// Begins a poll, unless the worker has yet to answer an earlier one.
    pub(super) fn begin(&mut self) {
        if self.overdue_since().is_none() {
            self.restart();
        }
    }

    fn restart(&mut self) {
        self.pages.clear();
        self.state = State::Due(C::default());
    }

    /// Returns the cursor of the page to request now, if any. `process` is the start time of the running process.
    pub(super) fn next_query(&mut self, now: Instant, process: Option<Instant>) -> Option<C> {
        if process != self.process {
            self.process = process;
            self.problems.clear();
            self.restart();
        }
        let State::Due(cursor) = self.state else { return None };
        self.state = process.map_or(State::Idle, |_| State::Sent(now));
        process.map(|_| cursor)
    }

    /// Records a page from the worker. `next` is the cursor of the following page.
    pub(super) fn record(&mut self, problems: Vec<Problem>, next: Option<C>) {
        match self.state {
            State::Sent(_) => {
                self.pages.extend(problems);
                self.state = next.map_or(State::Idle, State::Due);
                if next.is_none() {
                    self.problems = take(&mut self.pages);
                }
            }
            // The earlier pages are out of date.
            State::Overdue(_) => self.restart(),
            State::Idle | State::Due(_) => {}
        }
    }

    /// Returns when the unanswered query times out, or `None` if the poll has ended.
    pub(super) fn deadline(&self) -> Option<Instant> {
        if let State::Sent(at) = self.state { Some(at + QUERY_TIMEOUT) } else { None }
    }

    /// Ends the poll if its query has timed out at `now`.
    pub(super) fn expire(&mut self, now: Instant) {
        if let State::Sent(at) = self.state
            && at + QUERY_TIMEOUT <= now
        {
            self.state = State::Overdue(at);
        }
    }

    /// Returns since when the worker has left a query unanswered, if that has timed out.
    pub(super) fn overdue_since(&self) -> Option<Instant> {
        if let State::Overdue(at) = self.state { Some(at) } else { None }
    }

    /// Returns the problems that the running process has reported last.
    pub(super) fn problems(&self) -> &[Problem] {
        &self.problems
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_proto::health::{Code, ObjectKind};

    use super::*;

    const FIRST: Option<Instant> = Some(Instant::ZERO);

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    fn page(name: &str) -> Vec<Problem> {
        vec![Problem::new(Code::CheckFailed, ObjectKind::Check, name, Instant::ZERO, "")]
    }

    fn polled(name: &str) -> Poll<usize> {
        let mut poll = Poll::default();
        poll.begin();
        assert_eq!(poll.next_query(at(0), FIRST), Some(0));
        poll.record(page(name), None);
        poll
    }

    #[test]
    fn the_pages_of_a_poll_replace_the_previous_result_together() {
        let mut poll = polled("old");
        poll.begin();
        assert_eq!(poll.next_query(at(1), FIRST), Some(0));
        poll.record(page("a"), Some(7));
        assert_eq!(poll.problems(), page("old"));
        assert_eq!(poll.next_query(at(2), FIRST), Some(7));
        assert_eq!(poll.next_query(at(2), FIRST), None);
        poll.record(page("b"), None);
        assert_eq!(poll.problems(), [page("a"), page("b")].concat());
        assert_eq!(poll.deadline(), None);
    }

    #[test]
    fn a_silent_worker_is_neither_queried_nor_awaited_again_until_it_answers() {
        let mut poll = polled("old");
        poll.begin();
        poll.next_query(at(1), FIRST);
        poll.expire(at(2));
        assert_eq!(poll.deadline(), Some(at(3)));
        poll.expire(at(3));
        poll.begin();
        assert_eq!((poll.next_query(at(4), FIRST), poll.deadline()), (None, None));
        assert_eq!((poll.overdue_since(), poll.problems()), (Some(at(1)), &page("old")[..]));
        poll.record(page("late"), Some(7));
        assert_eq!((poll.overdue_since(), poll.next_query(at(5), FIRST)), (None, Some(0)));
    }

    #[test]
    fn a_replacement_is_queried_from_the_start_and_a_missing_process_not_at_all() {
        let mut poll = polled("old");
        poll.begin();
        poll.next_query(at(1), FIRST);
        assert_eq!(poll.next_query(at(2), Some(at(2))), Some(0));
        assert_eq!((poll.next_query(at(3), None), poll.deadline()), (None, None));
        assert_eq!(poll.problems(), []);
    }
}
