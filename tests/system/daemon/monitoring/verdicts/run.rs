//! Takes clusters through their episodes in parallel, and counts the situations that vrrpd judges correctly.

use std::path::PathBuf;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{env, thread};

use serde_json::Value;

use super::episodes::{Action, EPISODES, Episode, START};
use super::layout::{Choice, Layout};
use super::observer::Sample;
use super::oracle::{Mistake, Oracle, Outage};
use super::prometheus::Recording;
use super::site::Site;

const LAYOUTS: usize = 16;
/// The number of layouts among which a sample divides the episodes.
const SAMPLED_LAYOUTS: usize = 8;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);
/// A situation has settled when the facts stay the same for longer than a check and an election, or a poll, take.
const SETTLE_TIME: Duration = Duration::from_secs(6);
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The reports must be right this soon after the facts last changed, and then stay so for `HOLD_TIME`.
pub(super) const VERDICT_DEADLINE: Duration = Duration::from_secs(15);
/// The deadline after a change of master, whose first failures a client probe may ignore.
pub(super) const NEW_MASTER_DEADLINE: Duration = Duration::from_secs(45);
const HOLD_TIME: Duration = Duration::from_secs(2);
/// The number of unplanned moves after which a node reports flapping. Each fault and each repair can cause one.
const FLAPPING_MOVES: usize = 3;

#[test]
fn verdicts_and_alerts_agree_with_a_client() {
    let clusters = select_clusters();
    let results: Vec<_> = thread::scope(|scope| {
        let threads: Vec<_> =
            clusters.iter().map(|(layout, episodes)| scope.spawn(|| run(layout, episodes))).collect();
        threads.into_iter().filter_map(|thread| thread.join().ok()).collect()
    });
    let situations: Vec<_> = results.iter().flat_map(|(situations, _)| situations).collect();
    let count = |mistake| situations.iter().filter(|one| ***one == mistake).count();
    println!(
        "{} situations in {} layouts: {} right, {} false OK, {} understated, {} false alarm, {} wrong verdict",
        situations.len(),
        results.len(),
        count(None),
        count(Some(Mistake::FalseOk)),
        count(Some(Mistake::Understated)),
        count(Some(Mistake::FalseAlarm)),
        count(Some(Mistake::WrongVerdict)),
    );
    assert_eq!(results.len(), clusters.len(), "clusters that completed their episodes");
    assert_eq!(count(None), situations.len(), "situations with the right reports");
    assert!(results.iter().all(|(_, alerts_agree)| *alerts_agree), "an alert or a dashboard panel is wrong");
}

fn select_clusters() -> Vec<(Layout, Vec<Episode>)> {
    let seed = env::var("SEED").map_or(1, |seed| seed.parse().expect("SEED is a number"));
    let layouts = Layout::covering(seed, LAYOUTS).into_iter();
    let Ok(selection) = env::var("EPISODES") else {
        let share = |index| EPISODES.iter().copied().skip(index).step_by(SAMPLED_LAYOUTS).collect();
        return layouts.zip((0..SAMPLED_LAYOUTS).map(share)).collect();
    };
    let is_selected = |one: &Episode| selection == "all" || selection.split(',').any(|name| name == one.name);
    let episodes: Vec<_> = EPISODES.iter().copied().filter(is_selected).collect();
    assert!(!episodes.is_empty(), "no episode is named {selection}");
    layouts.map(|layout| (layout, episodes.clone())).collect()
}

/// Returns the binary to test instead of this build. It need not have verdicts for VIPs.
fn baseline() -> Option<PathBuf> {
    env::var_os("BASELINE").map(PathBuf::from)
}

/// Returns the mistake in each situation, and whether the alerts and the dashboard were right in all.
fn run(layout: &Layout, episodes: &[Episode]) -> (Vec<Option<Mistake>>, bool) {
    let mut site = Site::new(layout, &baseline().unwrap_or_else(|| env!("CARGO_BIN_EXE_vrrpd").into()));
    let (mut mistakes, mut recording) = (Vec::new(), Recording::default());
    let mut fault_steps = 0;
    for episode in [START].iter().chain(episodes) {
        let master = site.observer().vips()[0].holders.first().copied().unwrap_or(1);
        for (action, target) in episode.steps {
            let nodes = target.nodes(layout, master);
            let name = format!("{}: {action:?} {nodes:?}", episode.name);
            let mut samples = sample_during(&mut site, *action, &nodes);
            let failure = site.take_failed_command().map(|output| (Mistake::FalseAlarm, output));
            fault_steps += usize::from(!episode.is_routine);
            let may_flap = fault_steps >= FLAPPING_MOVES;
            let mut mistake = settle(layout, &site, may_flap, &mut samples).or(failure);
            if episode.is_routine {
                mistake = mistake.or_else(|| needless_alarm(&samples));
            }
            if let Some((mistake, details)) = &mistake {
                println!("{mistake:?} after {name} in {layout}: {details}");
            }
            mistakes.push(mistake.map(|(mistake, _)| mistake));
            let oracle = Oracle::new(layout, site.conditions(), &samples.last().unwrap().vips);
            recording.add(&name, layout, &site.observer().get("/metrics?names=vrrpd"), &oracle);
        }
    }
    drop(site);
    let replay = if baseline().is_some() { Ok(()) } else { recording.replay() };
    (mistakes, replay.inspect_err(|output| println!("Prometheus in {layout}: {output}")).is_ok())
}

/// Applies `action` to each of `nodes`, and returns the samples taken meanwhile.
fn sample_during(site: &mut Site<'_>, action: Action, nodes: &[usize]) -> Vec<Sample> {
    let observer = site.observer();
    thread::scope(|scope| {
        let (in_progress, ended) = mpsc::channel::<()>();
        let sampler = scope.spawn(move || {
            let mut samples = vec![observer.sample()];
            while ended.recv_timeout(SAMPLE_INTERVAL / 4) == Err(RecvTimeoutError::Timeout) {
                samples.push(observer.sample());
            }
            samples
        });
        for node in nodes {
            site.apply(action, *node);
        }
        drop(in_progress);
        sampler.join().unwrap()
    })
}

/// Adds samples until the facts have settled and the reports are right. Returns a mistake that outlasts the deadline.
fn settle(
    layout: &Layout,
    site: &Site<'_>,
    may_flap: bool,
    samples: &mut Vec<Sample>,
) -> Option<(Mistake, String)> {
    let (observer, started_at) = (site.observer(), Instant::now());
    let (mut changed_at, mut wrong_at) = (started_at, started_at);
    loop {
        let (now, mut sample) = (Instant::now(), observer.sample());
        if may_flap {
            sample.excuse_flapping();
        }
        if samples.last().is_some_and(|last| last.vips != sample.vips) {
            assert!(now - started_at < SETTLE_TIMEOUT, "{layout} does not settle: {}", describe(&sample));
            changed_at = now;
        }
        samples.push(sample);
        let sample = samples.last().unwrap();
        let has_new_master = samples.iter().any(|earlier| !earlier.has_same_holders(sample));
        let deadline =
            if has_new_master && layout.has(Choice::Probed) { NEW_MASTER_DEADLINE } else { VERDICT_DEADLINE };
        match Oracle::new(layout, site.conditions(), &sample.vips)
            .judge(&sample.reports, baseline().is_none())
        {
            Some((mistake, expected)) if now - changed_at > deadline => {
                return Some((mistake, format!("{expected}{}", describe(sample))));
            }
            Some(_) => wrong_at = now,
            None if now - changed_at > SETTLE_TIME && now - wrong_at > HOLD_TIME => return None,
            None => {}
        }
        thread::park_timeout(SAMPLE_INTERVAL);
    }
}

/// Finds a critical report with no outage directly before or after it.
fn needless_alarm(samples: &[Sample]) -> Option<(Mistake, String)> {
    let is_needless = |pair: &&[Sample]| {
        pair[0].reports.values().any(|report| report["health"]["verdict"] == "critical")
            && pair.iter().flat_map(|sample| &sample.vips).all(|vip| Outage::of(vip).is_none())
    };
    let pair = samples.windows(2).find(is_needless)?;
    Some((Mistake::FalseAlarm, format!("routine work must never be critical{}", describe(&pair[0]))))
}

fn describe(sample: &Sample) -> String {
    let mut text = format!("\n  {:?}", sample.vips);
    for (node, report) in &sample.reports {
        let lines = |list: &Value, kind: &str, detail: &str| -> String {
            let entries = list.as_array().into_iter().flatten();
            entries.map(|one| format!("\n    {} {} {}", one["severity"], one[kind], one[detail])).collect()
        };
        text += &format!("\n  lb{node}: {}", report["health"]["verdict"]);
        text += &lines(&report["vips"], "verdict", "message");
        text += &lines(&report["health"]["problems"], "code", "cause");
    }
    text
}
