//! The scenarios in which `fast_handover` may leave a client worse off. The keyword's reference lists each as a cost.

use std::time::Duration;

use super::super::conf::{ms, secs};
use super::scenario::{Event, Outcome, Scenario};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Exclusion {
    /// A fall in priority moves the VIP before the ordinary election would, and something else happens in between: the
    /// check recovers, the successor's check fails too, or the successor fails.
    EventAfterEarlyMove,
    /// A fall in priority moves the VIP to a node that never answers. The outage then begins earlier.
    EarlyMoveFails,
    /// The stop of a restart takes longer, so the daemon is in another state at a further event.
    EventAfterRestart,
    /// A lost advert causes a split brain, also without the keyword. Its loser keeps the VIP a little longer, and other
    /// packets then decide when the clients leave it.
    SplitBrainAfterLoss,
}

/// Returns why the runs of a scenario cannot be compared, if they cannot. `without` is the run without the keyword.
pub(super) fn exclusion(scenario: &Scenario, without: &Outcome) -> Option<Exclusion> {
    if scenario.site.loss > 0 && without.longest_overlap > ms(100) {
        return Some(Exclusion::SplitBrainAfterLoss);
    }
    if !without.is_answered_at_end
        && scenario.events.iter().any(|timed| may_call_election(scenario, timed.event))
    {
        return Some(Exclusion::EarlyMoveFails);
    }
    for (index, pair) in scenario.events.windows(2).enumerate() {
        if may_call_election(scenario, pair[0].event) && pair[1].delay < secs(1) + scenario.site.interval * 4
        {
            return Some(Exclusion::EventAfterEarlyMove);
        }
        if is_restart(scenario, index) {
            return Some(Exclusion::EventAfterRestart);
        }
    }
    None
}

/// Returns how much longer a client may be unanswered, because the keyword shifts the timers of a later election.
pub(super) fn allowance(scenario: &Scenario) -> Duration {
    let mut intervals = 0;
    for (index, timed) in scenario.events.iter().enumerate() {
        if is_restart(scenario, index) {
            // The stop waits for one interval at most, and the new daemon may then just miss an advert.
            intervals += 2;
        } else if may_call_election(scenario, timed.event) {
            intervals += 1;
        }
    }
    scenario.site.interval * intervals
}

fn may_call_election(scenario: &Scenario, event: Event) -> bool {
    let lowers_priority =
        matches!(event, Event::Penalty(1..)) || (event == Event::ServiceFails && scenario.site.weight != 0);
    lowers_priority && !scenario.site.lines.contains(&"nopreempt")
}

/// Whether the event at `index` may start a daemon that is still waiting for its successor.
fn is_restart(scenario: &Scenario, index: usize) -> bool {
    let timed = scenario.events[index];
    let follows_stop = index > 0 && timed.delay < scenario.site.interval * 2;
    timed.event == Event::Restart || (timed.event == Event::Start && follows_stop)
}
