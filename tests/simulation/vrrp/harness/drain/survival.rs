//! The property: with `drain_connections`, a hiccup of up to 3 s breaks no connection and changes no election.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::drain::SILENCE_TIMEOUT;
use vrrpd_proto::vrrp::{NoticeKind, State};
use vrrpd_simulate::lan::{Lan, Random};

use super::super::client::site::{Scripts, Site};
use super::super::conf::{ms, pick, secs};
use super::super::seeds::seeds;
use super::hiccup::{Hiccup, PlannedHiccup};
use super::history::{History, start_site};
use super::session::{Activity, Fate, Session, SessionPlan};

/// The interval at which the client sends its segments.
const STEP: Duration = ms(20);
/// Longer than any plan, so that no drain reaches its time limit.
const KEYWORD: &str = "drain_connections 120";
const SESSIONS: usize = 12;
/// The shortest time from a node's recovery to the next hiccup.
const MIN_GAP: Duration = secs(4);
/// How long after the last segment is due all connections must have completed, and all drains must have ended.
const CLEANUP_TIME: Duration = secs(4);

/// What happens to one connection. All but the first three are known limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    /// The service was down, so there was no connection.
    Refused,
    CompletedOnFirstMaster,
    CompletedOnAnotherNode,
    /// The switch has sent the virtual MAC address to the kernel of a paused daemon.
    ResetByPausedVmac,
    /// A master whose clock had stopped has drawn the virtual MAC address before it knew of its rival.
    ResetByThawedVmac,
    /// The old master has drawn the clients back, while no packet could tell it of its rival.
    ResetInPartition,
    /// A master forwards only to its predecessor.
    BrokenByThirdMaster,
}

#[expect(
    clippy::print_stdout,
    reason = "the numbers of completed and excluded connections belong to the result"
)]
pub(crate) fn run(default_seeds: u64) {
    let seeds = seeds(default_seeds);
    let mut outcomes: BTreeMap<Outcome, u64> = BTreeMap::new();
    let mut violations = Vec::new();
    for seed in seeds.clone() {
        let plan = Plan::generate(seed);
        match Run::with_keyword(&plan).judge() {
            Ok(found) => found.into_iter().for_each(|outcome| *outcomes.entry(outcome).or_default() += 1),
            Err(harm) => violations.push(format!(
                "SEED={seed}: {harm}\n  {:?}, fast_handover {}\n  {:?}",
                plan.site, plan.has_fast_handover, plan.hiccups
            )),
        }
    }

    println!("Connections in {} scenarios: {outcomes:?}", seeds.end - seeds.start);
    let first = violations[..violations.len().min(10)].join("\n");
    assert!(violations.is_empty(), "{} scenarios do harm. The first are:\n{first}", violations.len());
    let has_moved = outcomes.contains_key(&Outcome::CompletedOnAnotherNode);
    assert!(seeds.count() < 30 || has_moved, "no hiccup moves the VIP");
}

fn steps(time: Duration) -> usize {
    time.div_duration_f64(STEP) as usize
}

/// A random site with its hiccups and the connections of its client. All times are numbers of steps.
struct Plan {
    seed: u64,
    site: Site,
    has_fast_handover: bool,
    hiccups: Vec<PlannedHiccup>,
    sessions: Vec<SessionPlan>,
    length: usize,
}

impl Plan {
    fn generate(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let mut site = Site { scripts: Scripts::None, loss: 0, ..Site::generate(&mut random) };
        site.interval = pick(&mut random, &[ms(100), ms(100), ms(100), ms(100), ms(200), secs(1)]);
        site.rise = pick(&mut random, &[1, 1, 2, 6]);

        // The silence counts from the last advert, which can precede the hiccup by an interval.
        let longest = Hiccup::MAX_LENGTH.min(SILENCE_TIMEOUT - site.interval - ms(200));
        let mut hiccups = Vec::new();
        let mut begins = 1 + random.below(steps(secs(1)));
        for _ in 0..pick(&mut random, &[1, 1, 1, 2, 3]) {
            let length = steps(Hiccup::random_length(&mut random, longest));
            hiccups.push(PlannedHiccup::generate(&mut random, site.priorities.len(), begins, length));
            begins += length + steps(secs(u64::from(site.rise)) + MIN_GAP + random.up_to(secs(4)));
        }

        // The VIP has returned by then, even after `rise` and `preempt_delay`.
        let return_time = secs(u64::from(site.rise) + 4) + site.interval * 4;
        let last_segment = hiccups.last().unwrap().ends + steps(return_time);
        let sessions = (0..SESSIONS).map(|_| generate_session(&mut random, &hiccups, last_segment)).collect();
        let length = last_segment + steps(CLEANUP_TIME);
        Self { seed, site, has_fast_handover: random.chance(500), hiccups, sessions, length }
    }

    fn start(&self, has_keyword: bool) -> Lan<History> {
        let mut site = self.site.clone();
        site.lines.extend(has_keyword.then_some(KEYWORD));
        let nodes = 0..site.priorities.len();
        let configurations: Vec<_> =
            nodes.map(|node| site.configuration(node, self.has_fast_handover)).collect();
        start_site(self.seed, &site, &configurations)
    }

    fn has_vmac(&self) -> bool {
        self.site.lines.contains(&"use_vmac")
    }

    fn elections_without_keyword(&self, hiccup: PlannedHiccup, length: usize) -> Elections {
        let mut lan = self.start(false);
        for step in 0..length {
            hiccup.advance(&mut lan, step);
            lan.run_for(STEP);
        }
        elections(&lan.observer, lan.now())
    }
}

/// Most connections open during a hiccup or soon after it, when an interim master accepts them.
fn generate_session(random: &mut Random, hiccups: &[PlannedHiccup], last_segment: usize) -> SessionPlan {
    let hiccup = pick(random, hiccups);
    let opens = match random.below(4) {
        0 => 0,
        1 => random.below(last_segment),
        _ => hiccup.begins + random.below(hiccup.ends - hiccup.begins + steps(secs(1))),
    };
    let finishes =
        if random.chance(500) { last_segment } else { opens + 1 + random.below(last_segment - opens) };
    SessionPlan {
        activity: pick(random, &[Activity::Idle, Activity::Busy, Activity::Waiting]),
        opens,
        finishes,
    }
}

struct Run<'a> {
    plan: &'a Plan,
    lan: Lan<History>,
    began: Instant,
    sessions: Vec<Session>,
}

/// The states that each instance and sync group has entered, by node and name.
type Elections = BTreeMap<(usize, Arc<str>), Vec<State>>;

impl<'a> Run<'a> {
    fn with_keyword(plan: &'a Plan) -> Self {
        let mut lan = plan.start(true);
        let began = lan.now();
        let vip = plan.site.vips()[0];
        let mut sessions: Vec<_> = plan.sessions.iter().copied().map(Session::new).collect();
        for step in 0..plan.length {
            for hiccup in &plan.hiccups {
                hiccup.advance(&mut lan, step);
            }
            lan.run_for(STEP);
            for session in &mut sessions {
                session.act(&mut lan, vip, step);
            }
        }
        Self { plan, lan, began, sessions }
    }

    /// Returns the outcome for each connection, or a description of the first harm.
    fn judge(&self) -> Result<Vec<Outcome>, String> {
        self.check_elections()?;

        let mut outcomes = Vec::new();
        for (plan, session) in self.plan.sessions.iter().zip(&self.sessions) {
            let harm = || format!("{plan:?}, {:?}: the connection is {:?}", session.accepted, session.fate);
            outcomes.push(self.outcome(session).ok_or_else(harm)?);
        }

        // A connection that another node has reset keeps its own node's drain alive.
        let is_intact = outcomes.iter().all(|outcome| *outcome <= Outcome::CompletedOnAnotherNode);
        match self.lan.hosts().iter().position(|host| host.has_drain_state()) {
            Some(node) if is_intact => Err(format!("node {node} still has drain state")),
            _ => Ok(outcomes),
        }
    }

    /// Compares the elections until the second hiccup. The answer to a parting advert shifts the times of the later
    /// adverts, which decide whether a short hiccup causes an election.
    fn check_elections(&self) -> Result<(), String> {
        let first = self.plan.hiccups[0];
        let last_step = self.plan.length - steps(CLEANUP_TIME);
        let length = self.plan.hiccups.get(1).map_or(last_step, |second| second.begins);
        let with = elections(&self.lan.observer, self.time_of(length));
        let without = self.plan.elections_without_keyword(first, length);
        if with == without {
            return Ok(());
        }

        Err(format!("the states are {with:?} instead of {without:?}"))
    }

    fn time_of(&self, step: usize) -> Instant {
        self.began + STEP * u32::try_from(step).unwrap()
    }

    /// Returns `None` if the connection is broken, and no limit explains that.
    fn outcome(&self, session: &Session) -> Option<Outcome> {
        if session.fate == Fate::Refused {
            return Some(Outcome::Refused);
        }
        let node = session.accepted?.connection.host();
        match session.fate {
            Fate::Completed if node == 0 => Some(Outcome::CompletedOnFirstMaster),
            Fate::Completed => Some(Outcome::CompletedOnAnotherNode),
            Fate::Reset(step) => self.rival_limit(node, step).or_else(|| self.third_master(step)),
            Fate::Open | Fate::Refused => None,
        }
    }

    /// Returns why the kernel of another node may reset a connection of `node` in `step`.
    fn rival_limit(&self, node: usize, step: usize) -> Option<Outcome> {
        let index = self.plan.hiccups.iter().rposition(|hiccup| hiccup.begins <= step)?;
        let hiccup = self.plan.hiccups[index];
        let next_advert = hiccup.ends + steps(self.plan.site.interval);
        let has_rival_vmac = self.plan.has_vmac() && hiccup.node != node;
        // A master repeats its announcements after an earlier hiccup.
        let draws_clients = self.plan.has_vmac() || index > 0;

        match hiccup.kind {
            Hiccup::Partition if draws_clients && step <= next_advert => Some(Outcome::ResetInPartition),
            Hiccup::Pause if has_rival_vmac && step < hiccup.ends => Some(Outcome::ResetByPausedVmac),
            Hiccup::Freeze if has_rival_vmac && (hiccup.ends..=next_advert).contains(&step) => {
                Some(Outcome::ResetByThawedVmac)
            }
            _ => None,
        }
    }

    fn third_master(&self, step: usize) -> Option<Outcome> {
        let mut masters = BTreeSet::from([0]);
        for ((node, _), states) in elections(&self.lan.observer, self.time_of(step + 1)) {
            masters.extend(states.contains(&State::Master).then_some(node));
        }
        (masters.len() > 2).then_some(Outcome::BrokenByThirdMaster)
    }
}

fn elections(history: &History, end: Instant) -> Elections {
    let mut elections = Elections::new();
    for notice in history.notices().iter().filter(|notice| notice.at < end) {
        if let NoticeKind::Entered(state) = notice.kind {
            elections.entry((notice.node, notice.name.clone())).or_default().push(state);
        }
    }
    elections
}
