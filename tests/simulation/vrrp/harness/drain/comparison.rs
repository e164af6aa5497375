//! The property: with `drain_connections`, no connection fares worse than without it, apart from the documented costs.

use std::collections::BTreeMap;
use std::time::Duration;

use vrrpd_simulate::lan::SegmentOutcome;

use super::super::conf::secs;
use super::super::seeds::seeds;
use super::plan::{Plan, steps};
use super::run::{Run, Sample};
use super::session::{Accepted, Fate, Session};

/// How much longer the segments of a connection may go unanswered, and how long rules may outlast the last drain.
const TOLERANCE: Duration = secs(3);

/// What the keyword has changed for one connection. `docs/reference/switchover.md` lists each cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    None,
    Saved,
    ResetAtTimeLimit,
    ResetInFailure,
    ResetAfterStop,
    /// The old master accepted the connection after it had left MASTER, and its drain failed through a further event or
    /// a split brain. Without the keyword, the client would have waited for the successor.
    AcceptedByOldMaster,
}

#[expect(clippy::print_stdout, reason = "the numbers of saved and lost connections belong to the result")]
pub(crate) fn run(default_seeds: u64) {
    let seeds = seeds(default_seeds);
    let mut changes: BTreeMap<Change, u64> = BTreeMap::new();
    let mut violations = Vec::new();
    for seed in seeds.clone() {
        let plan = Plan::generate(seed);
        let with = Run::with_keyword(&plan);
        let without = with.control(&plan);
        match (Comparison { plan: &plan, with: &with, without: &without }).judge() {
            Ok(found) => found.into_iter().for_each(|change| *changes.entry(change).or_default() += 1),
            Err(harm) => violations.push(format!(
                "SEED={seed}: {harm}\n  {:?}, fast_handover {}, {:?}\n  {:?}",
                plan.site, plan.has_fast_handover, plan.keyword.time, plan.events
            )),
        }
    }

    println!("Connections in {} scenarios: {changes:?}", seeds.end - seeds.start);
    let first = violations[..violations.len().min(10)].join("\n");
    assert!(violations.is_empty(), "{} scenarios do harm. The first are:\n{first}", violations.len());
    assert!(seeds.count() < 100 || changes.contains_key(&Change::Saved), "no connection is drained");
}

struct Comparison<'a> {
    plan: &'a Plan,
    with: &'a Run,
    without: &'a Run,
}

impl Comparison<'_> {
    /// Returns the change for each connection, or a description of the first harm.
    fn judge(&self) -> Result<Vec<Change>, String> {
        self.check_new_connections()?;
        self.check_stops()?;
        self.check_rules()?;

        let mut changes = Vec::new();
        for (index, plan) in self.plan.sessions.iter().enumerate() {
            let (with, without) = (&self.with.sessions[index], &self.without.sessions[index]);
            let change = check_silence(with, without).and_then(|()| self.change(with, without));
            changes.push(change.map_err(|harm| format!("{plan:?}, {:?}: {harm}", with.accepted))?);
        }
        Ok(changes)
    }

    /// A SYN that is lost is sent again, which is better than a refusal.
    fn check_new_connections(&self) -> Result<(), String> {
        for (step, (with, without)) in self.with.samples.iter().zip(&self.without.samples).enumerate() {
            let is_worse = match without.syn {
                SegmentOutcome::Delivered => with.syn != SegmentOutcome::Delivered,
                SegmentOutcome::Lost => with.syn == SegmentOutcome::Reset,
                SegmentOutcome::Reset => false,
            };
            if is_worse {
                return Err(format!("a SYN in step {step} is {:?} instead of {:?}", with.syn, without.syn));
            }
        }
        Ok(())
    }

    /// A node that is stopping cannot take over, so it may wait for a master only as long as a backup would.
    fn check_stops(&self) -> Result<(), String> {
        let is_waiting_in_vain = |sample: &Sample| {
            sample.nodes.iter().any(|node| node.is_stopping)
                && !sample.nodes.iter().any(|node| node.holds_vip)
        };
        let longest = longest_series(self.with.samples.iter().map(is_waiting_in_vain));
        if longest > steps(self.plan.site.interval * 4 + secs(1)) {
            return Err(format!("a stop continues for {longest} steps without a master"));
        }
        Ok(())
    }

    /// A master forwards only while another node drains. An upgraded one waits for an answer from the beginning.
    fn check_rules(&self) -> Result<(), String> {
        let mut in_vain = 0;
        for (step, sample) in self.with.samples.iter().enumerate() {
            let is_forwarding = sample.nodes.iter().any(|node| node.has_drain_state && node.holds_vip);
            let is_draining = sample.nodes.iter().any(|node| node.has_drain_state && !node.holds_vip);
            let is_upgraded = self.plan.upgraded_in(step).is_some_and(|node| sample.nodes[node].holds_vip);

            in_vain = if is_forwarding && !is_draining && !is_upgraded { in_vain + 1 } else { 0 };
            if in_vain > steps(TOLERANCE) {
                return Err(format!("in step {step}, a master still forwards while no node drains"));
            }
        }
        Ok(())
    }

    fn change(&self, with: &Session, without: &Session) -> Result<Change, String> {
        let (Some(accepted), Some(control)) = (with.accepted, without.accepted) else {
            return Ok(Change::None);
        };
        match (with.fate, without.fate) {
            (Fate::Completed, Fate::Completed) => return Ok(Change::None),
            (Fate::Completed, _) => return Ok(Change::Saved),
            (_, Fate::Completed) => {}
            _ => return Ok(Change::None),
        }

        let is_early = accepted.step < control.step;
        let has_further_event = self.plan.events.iter().any(|event| event.step > accepted.step);
        if is_early && (has_further_event || self.has_split_brain_before(accepted.step)) {
            return Ok(Change::AcceptedByOldMaster);
        }
        let cost =
            if let Fate::Reset(step) = with.fate { self.documented_reset(accepted, step) } else { None };
        cost.ok_or(format!("the connection is {:?}, but completes without the keyword", with.fate))
    }

    /// Whether two nodes have held the VIP for longer than in a handover.
    fn has_split_brain_before(&self, step: usize) -> bool {
        let is_split = |sample: &Sample| sample.nodes.iter().filter(|node| node.holds_vip).count() > 1;
        longest_series(self.without.samples[..step].iter().map(is_split)) > steps(secs(1))
    }

    /// Returns why the node that has accepted a connection may reset it in `step`.
    fn documented_reset(&self, accepted: Accepted, step: usize) -> Option<Change> {
        let samples = &self.with.samples[..=step];
        let states: Vec<_> =
            samples.iter().rev().map(|sample| sample.nodes[accepted.connection.host()]).collect();
        let without_vip = states.iter().take_while(|state| !state.holds_vip).count();
        if states[0].is_down {
            Some(Change::ResetAfterStop)
        } else if without_vip >= steps(self.plan.keyword.time - secs(1)) {
            Some(Change::ResetAtTimeLimit)
        } else if states.iter().take(without_vip + 1).any(|state| state.is_failing) {
            Some(Change::ResetInFailure)
        } else {
            None
        }
    }
}

/// Checks for how long segments go unanswered that would get a reply or a reset without the keyword.
fn check_silence(with: &Session, without: &Session) -> Result<(), String> {
    let steps_in_vain = with.is_unanswered.iter().zip(&without.would_be_answered);
    let longest = longest_series(steps_in_vain.map(|(is_lost, is_answered)| *is_lost && *is_answered));
    if longest > steps(TOLERANCE) {
        return Err(format!("segments go unanswered for {longest} steps longer"));
    }
    Ok(())
}

/// Returns the greatest number of consecutive values that are true.
fn longest_series(values: impl Iterator<Item = bool>) -> usize {
    let mut longest = 0;
    let mut current = 0;
    for value in values {
        current = if value { current + 1 } else { 0 };
        longest = longest.max(current);
    }
    longest
}
