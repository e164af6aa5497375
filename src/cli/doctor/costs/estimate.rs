//! Determines the cost of each event for one profile, as it is and with the proposed lines.

use std::time::Duration;

use vrrpd_config::lint::Detects;
use vrrpd_config::read_text;
use vrrpd_simulate::downtime::{self, Timing};

use super::advice::advise;
use super::profile::{Check, CheckKind, Feature, Profile};
use super::{Connections, Cost, Downtime, Estimate, Event, Row, Site};

const EVENTS: [Event; 4] = [Event::PowerLoss, Event::Crash, Event::Hang, Event::PlannedMove];
/// The bounds of a range are multiples of this time, in milliseconds.
const RESOLUTION_MS: u128 = 100;

pub(super) fn estimate(profile: &Profile, site: &Site<'_>) -> Estimate {
    let mut notes = Vec::new();
    let costs = EVENTS.map(|event| cost(profile, event, &mut notes));
    let advice = advise(profile, &costs, site);

    let mut rows = Vec::new();
    for (event, current) in EVENTS.into_iter().zip(costs) {
        let proposals = advice.proposals.iter().filter(|proposal| proposal.events.contains(&event));
        let lines: Vec<String> = proposals.flat_map(|proposal| proposal.lines.clone()).collect();
        let improved = (!lines.is_empty()).then(|| cost(&advice.profile, event, &mut Vec::new()));
        rows.push(match improved.filter(|improved| *improved != current) {
            Some(improved) => Row { event, cost: current, improved: Some(improved), lines },
            None => Row { event, cost: current, improved: None, lines: Vec::new() },
        });
    }
    notes.extend(advice.notes);
    Estimate { rows, proposals: advice.proposals, notes }
}

fn cost(profile: &Profile, event: Event, notes: &mut Vec<String>) -> Cost {
    let mut note = |text: String| {
        if !notes.contains(&text) {
            notes.push(text);
        }
    };
    let downtime = match event {
        _ if profile.has(Feature::Takeover) => {
            note(
                "the times depend on how long the services of the `vrrp_takeover` take to stop and start"
                    .to_owned(),
            );
            Downtime::Unknown
        }
        Event::PowerLoss => simulate(profile, [downtime::Event::PowerLoss; 2], None),
        Event::PlannedMove if profile.has(Feature::NoPreempt) => {
            simulate(profile, [downtime::Event::Stop; 2], None)
        }
        Event::PlannedMove => simulate(profile, [downtime::Event::Switchover, downtime::Event::Stop], None),
        Event::Crash | Event::Hang => service_downtime(profile, event, &mut note),
    };
    if profile.has(Feature::NotifyScripts) && !profile.has(Feature::Takeover) {
        note("if clients depend on what a notify script does, add its time".to_owned());
    }
    Cost { connections: connections(profile, event, &downtime), downtime }
}

fn service_downtime(profile: &Profile, event: Event, note: &mut impl FnMut(String)) -> Downtime {
    let is_detected = |check: &Check| {
        check.detects == Detects::CrashAndHang || (check.detects, event) == (Detects::Crash, Event::Crash)
    };
    let failing: Vec<(usize, &Check)> =
        profile.checks.iter().enumerate().filter(|(_, one)| is_detected(one)).collect();
    let scripts = failing.iter().filter(|(_, check)| check.kind != CheckKind::Process);
    let names: Vec<String> = scripts.map(|(index, check)| check.name(*index)).collect();

    let are_all_weighted = failing.iter().all(|(_, check)| check.weight != 0);
    let weights: i32 = failing.iter().map(|(_, check)| i32::from(check.weight).abs()).sum();
    let weights = are_all_weighted.then_some(weights);
    let simulated =
        if event == Event::Crash { downtime::Event::Crash(&names) } else { downtime::Event::Hang(&names) };
    let downtime =
        if failing.is_empty() { Downtime::NotDetected } else { simulate(profile, [simulated; 2], weights) };

    if downtime == Downtime::NotDetected
        && let Some(reason) = why_unknown(profile)
    {
        note(reason.to_owned());
        return Downtime::Unknown;
    }
    match (&downtime, weights) {
        (Downtime::NotDetected, Some(1..)) => {
            note("the check fails, but its weight does not move the VIP".to_owned())
        }
        (Downtime::Range(_), Some(weights)) if profile.peer_priority.is_none() => note(format!(
            "the check moves the VIP only if the priorities of the nodes differ by less than {weights}; \
             `vrrpd check --cluster` tests that"
        )),
        _ => {}
    }
    downtime
}

/// Returns what else may detect a failure of the service.
fn why_unknown(profile: &Profile) -> Option<&'static str> {
    if profile.checks.iter().any(|check| check.detects == Detects::Unknown) {
        Some("vrrpd cannot know which failures the tracked script detects")
    } else if profile.has(Feature::TrackedFile) {
        Some("vrrpd cannot know when the tracked file changes")
    } else if profile.has(Feature::ProbeFailover) {
        Some("only the client probe detects a failure of the service; its `interval` and `fall` set the time")
    } else if profile.has(Feature::VirtualServer) {
        Some(
            "a failed real server moves no VIP; its own check removes it, and the other real servers keep answering",
        )
    } else {
        None
    }
}

/// Simulates the best and the worst case. `weights` is the total weight of the failing checks, if all have one.
fn simulate(profile: &Profile, [best, worst]: [downtime::Event<'_>; 2], weights: Option<i32>) -> Downtime {
    let [closest, farthest] = priorities(profile, weights);
    let run = |(master, backup), event, timing| {
        let model = |priority| read_text(&profile.configuration(priority)).for_start().ok();
        downtime::simulate(&model(master)?, &model(backup)?, event, timing).ok()
    };
    match (run(closest, best, Timing::Best), run(farthest, worst, Timing::Worst)) {
        (Some(Some(first)), Some(Some(second))) => {
            let lower = first.min(second).as_millis() / RESOLUTION_MS;
            let upper = first.max(second).as_millis().div_ceil(RESOLUTION_MS);
            let time =
                |steps| Duration::from_millis(u64::try_from(steps * RESOLUTION_MS).unwrap_or(u64::MAX));
            Downtime::Range(time(lower)..=time(upper))
        }
        (Some(None), Some(None)) => Downtime::NotDetected,
        _ => Downtime::Unknown,
    }
}

/// Returns the priorities of the master and the backup in the best and the worst case. An unknown peer may have any priority
/// with which the weights work.
fn priorities(profile: &Profile, weights: Option<i32>) -> [(u8, u8); 2] {
    if let Some(peer) = profile.peer_priority.filter(|peer| *peer != profile.priority) {
        return [(profile.priority.max(peer), profile.priority.min(peer)); 2];
    }

    let master = profile.priority.max(profile.lowest_priority() + 1);
    let largest_difference =
        weights.map_or(u8::MAX, |weights| u8::try_from(weights - 1).unwrap_or(u8::MAX).max(1));
    [(master, master - 1), (master, master.saturating_sub(largest_difference).max(profile.lowest_priority()))]
}

fn connections(profile: &Profile, event: Event, downtime: &Downtime) -> Connections {
    let has_resets = profile.has(Feature::Resets);
    match (event, downtime) {
        (Event::Crash | Event::Hang, Downtime::Unknown) if profile.has(Feature::VirtualServer) => {
            Connections::Unknown
        }
        (Event::Crash, _) => Connections::Reset,
        (Event::Hang, Downtime::NotDetected) => Connections::Hang,
        (Event::Hang, Downtime::Unknown) => Connections::Unknown,
        (Event::Hang, _) if has_resets || profile.has(Feature::Drain) => Connections::Reset,
        (Event::Hang, _) => Connections::Broken,
        _ if profile.has(Feature::VirtualServer) && profile.missing_sync_daemon.is_none() => {
            Connections::Kept
        }
        _ if profile.has(Feature::VirtualServer) => Connections::Broken,
        // Forwarded connections depend on the firewall.
        _ if profile.only_forwards() => Connections::Unknown,
        (Event::PowerLoss, _) if has_resets && profile.has(Feature::Nodes) => Connections::Reset,
        (Event::PlannedMove, _) if profile.has(Feature::Drain) => Connections::Kept,
        (Event::PlannedMove, _) if has_resets => Connections::Reset,
        (Event::PowerLoss | Event::PlannedMove, _) => Connections::Broken,
    }
}
