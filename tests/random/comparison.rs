//! Reaches the verdicts for one seed, by repeating its run while a result is worse than with keepalived.

use std::collections::BTreeMap;
use std::io;

use vrrpd_test_support::command::print_line;

use crate::judge::{Judgement, Verdict};
use crate::options::Options;
use crate::plan::Plan;
use crate::run::{ClusterKind, Run};
use crate::tally::Tally;

/// The judgements of one cluster: for each event number, one per run.
type History = BTreeMap<usize, Vec<Judgement>>;

/// Returns the verdicts of each tested cluster.
pub(crate) fn compare(plan: &Plan, options: &Options) -> io::Result<BTreeMap<ClusterKind, Tally>> {
    let is_noise = options.measures_noise();
    let mut kinds =
        if is_noise { vec![ClusterKind::Noise] } else { vec![ClusterKind::Vrrpd, ClusterKind::Mixed] };
    let mut histories: BTreeMap<ClusterKind, History> = BTreeMap::new();
    let mut plan = plan.clone();

    for number in 1..=options.runs() {
        let run = Run::new(&plan, options, number);
        for (kind, judgements) in run.judge_clusters(&kinds)? {
            for (event, judgement) in plan.events().iter().zip(judgements) {
                histories.entry(kind).or_default().entry(event.number()).or_default().push(judgement);
            }
        }
        // The next run needs only the clusters that were worse, and ends with the last such event.
        kinds.retain(|kind| last_suspect(&histories[kind]).is_some());
        let Some(last) = histories.values().filter_map(last_suspect).max() else { break };
        plan = plan.select(|event| event <= last);
    }

    histories.iter().map(|(&kind, history)| Ok((kind, conclude(plan.seed(), kind, history)?))).collect()
}

fn last_suspect(history: &History) -> Option<usize> {
    history.iter().rfind(|(_, runs)| Verdict::of(runs).is_suspect()).map(|(&event, _)| event)
}

/// Prints and returns the verdicts of one cluster.
fn conclude(seed: u64, kind: ClusterKind, history: &History) -> io::Result<Tally> {
    let mut verdicts = Vec::new();
    for (event, runs) in history {
        let verdict = Verdict::of(runs);
        if verdict == Verdict::Worse {
            print_line(&format!("seed {seed}, {kind}: FAILED: event {event} is repeatably worse"))?;
        }
        verdicts.push(verdict);
    }
    let tally = Tally::new(verdicts);
    print_line(&format!("seed {seed}, {kind}: {tally}"))?;
    Ok(tally)
}
