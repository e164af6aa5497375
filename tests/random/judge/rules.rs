//! The rules by which one observation is better or worse than another.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::ops::Add;
use std::time::Duration;

use super::difference::{Aspect, Difference, Effect};
use crate::observation::Observation;

/// The order of two nodes' announcements is a matter of chance, and can move the traffic once more.
const MOVES_TOLERANCE: usize = 1;

/// Compares the states after an event.
pub(super) fn compare_states(control: &Observation, tested: &Observation) -> Vec<Difference> {
    let mut differences = compare_holders(control, tested);
    for (target, expected) in &control.traffic {
        let is_reachable = tested.traffic[target].is_reachable;
        differences.extend(compare_success(Aspect::Reachable, target, expected.is_reachable, is_reachable));
    }
    for node in control.running.union(&tested.running) {
        let expected = control.running.contains(node);
        let actual = tested.running.contains(node);
        differences.extend(compare_success(Aspect::Running, &format!("{node:?}"), expected, actual));
    }
    // An additional real server is as wrong as a missing one: it is unhealthy, drained or removed.
    if let (Some(expected), Some(actual)) = (&control.servers_in_use, &tested.servers_in_use)
        && expected != actual
    {
        differences.push(Difference::new(
            Effect::Worse,
            Aspect::ServersInUse,
            "new connections",
            expected,
            actual,
        ));
    }
    differences
}

/// Compares the traffic during an event. Outages that differ by no more than `tolerance` are equal.
pub(super) fn compare_traffic(
    control: &Observation,
    tested: &Observation,
    tolerance: Duration,
) -> Vec<Difference> {
    let mut differences = Vec::new();
    for (target, expected) in &control.traffic {
        let actual = &tested.traffic[target];
        // The length of an outage that has not ended shows only how long the cluster was observed.
        if !expected.is_reachable || !actual.is_reachable {
            continue;
        }
        let costs = [
            compare_cost(Aspect::Outage, target, expected.outage, actual.outage, tolerance),
            compare_cost(
                Aspect::ServiceOutage,
                target,
                expected.service_outage,
                actual.service_outage,
                tolerance,
            ),
            compare_cost(Aspect::Moves, target, expected.moves, actual.moves, MOVES_TOLERANCE),
        ];
        differences.extend(costs.into_iter().flatten());
    }
    for (server, &expected) in &control.survived {
        if let Some(&actual) = tested.survived.get(server) {
            differences.extend(compare_success(
                Aspect::ConnectionSurvived,
                &format!("{server:?}"),
                expected,
                actual,
            ));
        }
    }
    differences
}

pub(super) fn compare_notifications(control: &Observation, tested: &Observation) -> Vec<Difference> {
    let receivers: BTreeSet<&String> =
        control.notifications.keys().chain(tested.notifications.keys()).collect();
    let mut differences = Vec::new();
    for receiver in receivers {
        let expected = control.notifications.get(receiver).cloned().unwrap_or_default();
        let actual = tested.notifications.get(receiver).cloned().unwrap_or_default();
        if expected != actual {
            differences.push(Difference::new(
                Effect::Neutral,
                Aspect::Notifications,
                receiver,
                expected,
                actual,
            ));
        }
    }
    differences
}

/// A configured VIP or route belongs on exactly one node, and one that a reload has removed on none.
fn compare_holders(control: &Observation, tested: &Observation) -> Vec<Difference> {
    let resources: BTreeSet<&String> = control.holders.keys().chain(tested.holders.keys()).collect();
    let mut differences = Vec::new();
    for resource in resources {
        let expected = control.holders.get(resource).cloned().unwrap_or_default();
        let actual = tested.holders.get(resource).cloned().unwrap_or_default();
        if expected == actual {
            continue;
        }
        let correct_count = usize::from(control.configured.contains(resource));
        let effect = match (expected.len() == correct_count, actual.len() == correct_count) {
            (true, false) => Effect::Worse,
            (false, true) => Effect::Better,
            (true, true) | (false, false) => Effect::Neutral,
        };
        differences.push(Difference::new(effect, Aspect::Holders, resource, expected, actual));
    }
    differences
}

fn compare_success(aspect: Aspect, subject: &str, control: bool, tested: bool) -> Option<Difference> {
    let effect = if tested { Effect::Better } else { Effect::Worse };
    (control != tested).then(|| Difference::new(effect, aspect, subject, control, tested))
}

fn compare_cost<T>(aspect: Aspect, subject: &str, control: T, tested: T, tolerance: T) -> Option<Difference>
where
    T: Copy + Debug + Ord + Add<Output = T>,
{
    let effect = if tested > control + tolerance {
        Effect::Worse
    } else if control > tested + tolerance {
        Effect::Better
    } else {
        return None;
    };
    Some(Difference::new(effect, aspect, subject, control, tested))
}
