//! The property: with `drain_connections`, no connection fares worse than without it, apart from the documented costs.

use std::time::Duration;

use vrrpd_proto::drain::{GRACE_PERIOD, SILENCE_TIMEOUT};
use vrrpd_simulate::lan::SegmentOutcome;

use super::super::client::scenario::Event;
use super::super::client::site::Scripts;
use super::super::conf::{ms, secs};
use super::super::seeds::{seeds, single_seed};
use super::plan::{Plan, steps};
use super::run::{NodeState, Run, Sample};
use super::session::{Accepted, Fate, Session};
use super::tally::{Change, Size, Tally};

/// How much longer the segments of a connection may go unanswered, and how long rules may outlast the last drain.
const TOLERANCE: Duration = SILENCE_TIMEOUT.saturating_add(ms(300));
/// For how long a lost advert or announcement may keep SYNs from the master.
const BRIEF_LOSS: Duration = ms(500);
/// A split brain begins only a master down interval after its cause, so one of this length can follow a failure that is
/// longer than a hiccup.
const LONG_SPLIT_BRAIN: Duration = secs(2);
/// How soon after the end of a drain the master announces the VIPs.
const ANNOUNCEMENT_DELAY: Duration = ms(500);

#[expect(clippy::print_stdout, reason = "the numbers of saved and lost connections belong to the result")]
pub(crate) fn run(size: Size) {
    let seeds = seeds(size.scenarios());
    let mut tally = Tally::default();
    let mut violations = Vec::new();
    for seed in seeds.clone() {
        let plan = Plan::generate(seed);
        let with = Run::with_keyword(&plan);
        let without = with.control(&plan);
        if single_seed().is_some() {
            println!("With the keyword:\n{}Without it:\n{}", with.timeline(), without.timeline());
        }
        match (Comparison { plan: &plan, with: &with, without: &without }).judge() {
            Ok(changes) => tally.add(changes),
            Err(harm) => violations.push(format!(
                "SEED={seed}: {harm}\n  {:?}, fast_handover {}, {:?}\n  {:?}\n  {:?}",
                plan.site, plan.has_fast_handover, plan.keyword.time, plan.events, plan.hiccups
            )),
        }
    }

    println!("In {} scenarios: {tally:?}", seeds.end - seeds.start);
    let first = violations[..violations.len().min(10)].join("\n");
    assert!(violations.is_empty(), "{} scenarios do harm. The first are:\n{first}", violations.len());
    // Other seeds have other numbers.
    if seeds == (0..size.scenarios()) {
        tally.assert_is_as_expected(size);
    }
}

struct Comparison<'a> {
    plan: &'a Plan,
    with: &'a Run,
    without: &'a Run,
}

impl Comparison<'_> {
    /// Returns the change for each connection and for each end of a drain, or a description of the first harm.
    fn judge(&self) -> Result<Vec<Change>, String> {
        let length = self.comparable_length();
        self.check_new_connections(length)?;
        for node in 0..self.plan.site.priorities.len() {
            self.check_stops(node)?;
            self.check_rules(node)?;
        }

        let mut changes = Vec::new();
        for (index, plan) in self.plan.sessions.iter().enumerate() {
            let (with, without) = (&self.with.sessions[index], &self.without.sessions[index]);
            let change =
                check_silence(with, without, length).and_then(|()| self.change(with, without, length));
            changes.push(change.map_err(|harm| format!("{plan:?}, {:?}: {harm}", with.accepted))?);
        }
        for node in 0..self.plan.site.priorities.len() {
            changes.extend(self.ends_of_drains(node));
        }
        Ok(changes)
    }

    /// Returns whether the master has announced the VIPs after each drain of `node` for which it has forwarded.
    fn ends_of_drains(&self, node: usize) -> Vec<Change> {
        let samples = &self.with.samples;
        let mut ends = Vec::new();
        for step in 1..samples.len() {
            let (before, after) = (&samples[step - 1].nodes, &samples[step].nodes);
            let has_ended =
                before[node].is_draining() && !after[node].has_drain_state && !after[node].holds_vip;
            let Some(master) = before.iter().position(NodeState::is_forwarding).filter(|_| has_ended) else {
                continue;
            };

            let mut following = samples[step..].iter().take(steps(ANNOUNCEMENT_DELAY));
            let is_announced = following.any(|sample| sample.nodes[master].has_announced);
            ends.push(if is_announced { Change::AnnouncedAfterDrain } else { Change::UnannouncedAfterDrain });
        }
        ends
    }

    /// Returns for how many steps both runs have the same masters. A parting advert and its answer shift the later
    /// adverts, so that random loss or a further hiccup may hit other packets in each run.
    fn comparable_length(&self) -> usize {
        if self.plan.site.loss == 0 && self.plan.hiccups.is_empty() {
            return self.plan.length;
        }
        let differs = |step: usize| {
            let mut nodes = self.with.samples[step].nodes.iter().zip(&self.without.samples[step].nodes);
            nodes.any(|(with, without)| with.holds_vip != without.holds_vip)
        };
        (0..self.plan.length - 1).find(|step| differs(*step) && differs(step + 1)).unwrap_or(self.plan.length)
    }

    /// A SYN that is lost is sent again, which is better than a refusal.
    fn check_new_connections(&self, length: usize) -> Result<(), String> {
        // The shifted adverts can move a takeover into the next step.
        let shift = usize::from(self.plan.has_hiccups());
        // Without a parting advert, the client may keep sending to a former master. No service can then refuse it.
        let mut is_control_misdirected = false;
        for (step, with) in self.with.samples[..length].iter().enumerate() {
            let without = self.without.samples[step].syn;
            is_control_misdirected = without == SegmentOutcome::Lost
                && (is_control_misdirected || with.syn == SegmentOutcome::Delivered);

            // The order of their announcements decides which of several masters gets the client. One that yields drops
            // the refusals of a service that its script is restarting.
            let is_refused = with.syn == SegmentOutcome::Reset
                || (with.syn == SegmentOutcome::Lost
                    && matches!(self.plan.site.scripts, Scripts::RestartService(_)));
            if is_refused && is_split(&self.without.samples[step]) {
                continue;
            }
            if with.syn == SegmentOutcome::Lost && self.is_brief_loss(step) {
                continue;
            }

            let mut controls = self.without.samples[step.saturating_sub(shift)..].iter().take(1 + 2 * shift);
            if !is_control_misdirected && controls.all(|control| is_worse(with.syn, control.syn)) {
                return Err(format!("a SYN in step {step} is {:?} instead of {without:?}", with.syn));
            }
        }
        Ok(())
    }

    /// Whether the network loses packets, and SYNs arrive again soon after `step`. A parting advert makes such a network
    /// lose other packets in each run.
    fn is_brief_loss(&self, step: usize) -> bool {
        let mut next = self.with.samples[step..].iter().take(steps(BRIEF_LOSS));
        self.plan.site.loss > 0 && next.any(|sample| sample.syn == SegmentOutcome::Delivered)
    }

    /// A node that is stopping cannot take over, so it may wait for a master only as long as a backup would.
    fn check_stops(&self, node: usize) -> Result<(), String> {
        let is_waiting_in_vain = |(step, sample): (usize, &Sample)| {
            let state = sample.nodes[node];
            let has_master = sample.nodes.iter().any(|other| other.holds_vip);
            state.is_stopping && !state.is_paused && !has_master && !self.is_in_grace_period(node, step)
        };
        let longest = longest_series(self.with.samples.iter().enumerate().map(is_waiting_in_vain));
        if longest > steps(self.plan.site.interval * 4 + secs(1)) {
            return Err(format!("a stop continues for {longest} steps without a master"));
        }
        Ok(())
    }

    /// Whether `node` has given up the VIP because of a failure, at most 3 s before `step`.
    fn is_in_grace_period(&self, node: usize, step: usize) -> bool {
        let recent = &self.with.samples[step.saturating_sub(steps(GRACE_PERIOD))..=step];
        recent.windows(2).any(|pair| {
            let (before, after) = (pair[0].nodes[node], pair[1].nodes[node]);
            before.holds_vip && !after.holds_vip && (after.is_failing || !after.has_link)
        })
    }

    /// A master forwards only while another node drains. After an upgrade, and at each end of a hiccup, it waits for an
    /// answer from the beginning.
    fn check_rules(&self, node: usize) -> Result<(), String> {
        // A backup can time out, and ask, for up to a master down interval after the end of a hiccup.
        let delay = if self.plan.hiccups.is_empty() { Duration::ZERO } else { self.plan.site.interval * 4 };
        let mut in_vain = 0;
        for (step, sample) in self.with.samples.iter().enumerate() {
            let state = sample.nodes[node];
            let is_forwarding = state.is_forwarding() && !state.is_paused;
            let is_draining = sample.nodes.iter().any(NodeState::is_draining);
            let is_renewed =
                self.plan.upgraded_in(step) == Some(node) || self.plan.has_hiccup_boundary_in(step);

            in_vain = if is_forwarding && !is_draining && !is_renewed { in_vain + 1 } else { 0 };
            if in_vain > steps(TOLERANCE + delay) {
                return Err(format!("in step {step}, node {node} still forwards while no node drains"));
            }
        }
        Ok(())
    }

    fn change(&self, with: &Session, without: &Session, length: usize) -> Result<Change, String> {
        let (Some(accepted), Some(control)) = (with.accepted, without.accepted) else {
            return Ok(Change::None);
        };
        match (with.fate, without.fate) {
            (Fate::Completed, Fate::Completed) => return Ok(Change::None),
            (Fate::Completed, _) => return Ok(Change::Saved),
            (_, Fate::Completed) => {}
            _ => return Ok(Change::None),
        }

        // Only what has happened by this step can excuse the break.
        let step = with.broke_in(without);
        if length < self.plan.length && length <= step {
            return Ok(Change::OtherElections);
        }

        let is_early = accepted.step < control.step;
        let meanwhile = accepted.step + 1..=step;
        let has_further_event = self.plan.events.iter().any(|event| meanwhile.contains(&event.step))
            || self.plan.hiccups.iter().any(|hiccup| meanwhile.contains(&hiccup.begins));
        if is_early && (has_further_event || self.has_split_brain_before(accepted.step)) {
            return Ok(Change::AcceptedByOldMaster);
        }

        let cost = if let Fate::Reset(_) = with.fate { self.documented_reset(accepted, step) } else { None };
        cost.ok_or(format!(
            "the connection is {:?} since step {step}, but completes without the keyword",
            with.fate
        ))
    }

    /// Whether two nodes have held the VIP for longer than in a handover.
    fn has_split_brain_before(&self, step: usize) -> bool {
        longest_series(self.without.samples[..step].iter().map(is_split)) > steps(secs(1))
    }

    /// Returns how many steps the split brain lasts that includes `step`, or 0 if there is none.
    fn length_of_split_brain(&self, step: usize) -> usize {
        let (earlier, later) = self.with.samples.split_at(step);
        let remaining = later.iter().take_while(|sample| is_split(sample)).count();
        if remaining == 0 {
            return 0;
        }
        remaining + earlier.iter().rev().take_while(|sample| is_split(sample)).count()
    }

    /// Returns why the node that has accepted a connection may reset it in `step`.
    fn documented_reset(&self, accepted: Accepted, step: usize) -> Option<Change> {
        let samples = &self.with.samples[..=step];
        let states: Vec<_> =
            samples.iter().rev().map(|sample| sample.nodes[accepted.connection.host()]).collect();
        let without_vip = states.iter().take_while(|state| !state.holds_vip).count();
        let before = &samples[step.saturating_sub(1)].nodes;
        let host_before = before[accepted.connection.host()];
        let is_forwarded = host_before.has_link && before.iter().any(NodeState::is_forwarding);
        let has_lost_vip_in_pause =
            self.plan.has_event_by(Event::DeleteVip, step) && host_before.is_paused && !host_before.holds_vip;
        if states[0].is_down {
            Some(Change::ResetAfterStop)
        } else if without_vip >= steps(self.plan.keyword.time - secs(1)) {
            Some(Change::ResetAtTimeLimit)
        } else if has_lost_vip_in_pause || states.iter().take(without_vip + 1).any(|state| state.is_failing) {
            Some(Change::ResetInFailure)
        } else if count_masters(&samples[accepted.step..]) > 2 {
            Some(Change::ResetAfterThirdMaster)
        } else if self.plan.has_hiccups_by(step) && without_vip >= steps(GRACE_PERIOD) && !is_forwarded {
            Some(Change::ResetWithoutForwarding)
        } else if self.length_of_split_brain(step) > steps(LONG_SPLIT_BRAIN) {
            Some(Change::ResetInSplitBrain)
        } else {
            None
        }
    }
}

fn is_worse(syn: SegmentOutcome, control: SegmentOutcome) -> bool {
    match control {
        SegmentOutcome::Delivered => syn != SegmentOutcome::Delivered,
        SegmentOutcome::Lost => syn == SegmentOutcome::Reset,
        SegmentOutcome::Reset => false,
    }
}

fn is_split(sample: &Sample) -> bool {
    sample.nodes.iter().filter(|node| node.holds_vip).count() > 1
}

/// Returns how many nodes hold the VIP in any of the `samples`.
fn count_masters(samples: &[Sample]) -> usize {
    let nodes = 0..samples[0].nodes.len();
    nodes.filter(|node| samples.iter().any(|sample| sample.nodes[*node].holds_vip)).count()
}

/// Checks for how long segments go unanswered that would get a reply or a reset without the keyword.
fn check_silence(with: &Session, without: &Session, length: usize) -> Result<(), String> {
    let steps_in_vain = with.is_unanswered[..length].iter().zip(&without.would_be_answered);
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
