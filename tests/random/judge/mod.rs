//! Judges each event of a tested cluster against the same event of the control cluster, which runs keepalived.

mod difference;
mod rules;
#[cfg(test)]
mod tests;
mod verdict;

use std::time::Duration;

pub(crate) use difference::{Difference, Effect};
pub(crate) use verdict::Verdict;

use crate::observation::Observation;
use crate::plan::Plan;

/// Outages may differ by this time for scheduling and for starting scripts.
const BASE_TOLERANCE: Duration = Duration::from_millis(300);

/// The result of one event in one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Judgement {
    Compared(Vec<Difference>),
    /// The client stalled for more than an advert interval, so the daemons may have stalled too.
    Overloaded,
    /// The clusters began in different states, so the same failure may have hit a master and a backup.
    Diverged,
}

/// Returns a judgement for each event of the plan.
pub(crate) fn judge(plan: &Plan, control: &[Observation], tested: &[Observation]) -> Vec<Judgement> {
    let mut judge = Judge::new(plan.site().advert_interval());
    let events = plan.events().iter().enumerate();
    events.map(|(index, event)| judge.next(&control[index], &tested[index], event.jitter())).collect()
}

struct Judge {
    advert_interval: Duration,
    /// Whether the previous event left both clusters in the same state.
    is_in_step: bool,
}

impl Judge {
    fn new(advert_interval: Duration) -> Self {
        Self { advert_interval, is_in_step: true }
    }

    fn next(&mut self, control: &Observation, tested: &Observation, jitter: Duration) -> Judgement {
        let mut differences = rules::compare_states(control, tested);
        let began_in_step = self.is_in_step;
        self.is_in_step = differences.is_empty();

        if control.resolution.max(tested.resolution) > self.advert_interval {
            return Judgement::Overloaded;
        }
        if began_in_step {
            differences.extend(rules::compare_traffic(
                control,
                tested,
                self.tolerance(control, tested) + jitter,
            ));
            differences.extend(rules::compare_notifications(control, tested));
            return Judgement::Compared(differences);
        }
        // A cluster without failures must work, whatever its earlier state was.
        let affects_client = differences.iter().any(|difference| difference.effect() != Effect::Neutral);
        if affects_client && !control.has_failures {
            Judgement::Compared(differences)
        } else {
            Judgement::Diverged
        }
    }

    /// An event occurs at any time between two adverts, and between two samples of each client.
    fn tolerance(&self, control: &Observation, tested: &Observation) -> Duration {
        let measurement =
            control.resolution + tested.resolution + control.action_time.abs_diff(tested.action_time);
        BASE_TOLERANCE + self.advert_interval + measurement
    }
}
