//! A random site with its events, its hiccups and the connections of its client. All times are numbers of steps.

use std::time::Duration;

use vrrpd_simulate::lan::Random;

use super::super::client::scenario::{Event, NodeEvent, Scenario};
use super::super::client::site::{Scripts, Site};
use super::super::conf::{ms, pick, secs};
use super::hiccup::{Hiccup, PlannedHiccup};
use super::session::{Activity, SessionPlan};

/// The interval at which the client sends its segments.
pub(super) const STEP: Duration = ms(100);
const SESSIONS: usize = 12;

pub(super) fn steps(time: Duration) -> usize {
    time.div_duration_f64(STEP).ceil() as usize
}

#[derive(Clone, Copy, Debug)]
pub(super) struct PlannedEvent {
    pub(super) step: usize,
    pub(super) node: usize,
    pub(super) event: Event,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Keyword {
    line: &'static str,
    pub(super) time: Duration,
}

#[derive(Debug)]
pub(super) struct Plan {
    seed: u64,
    pub(super) site: Site,
    pub(super) has_fast_handover: bool,
    pub(super) keyword: Keyword,
    pub(super) events: Vec<PlannedEvent>,
    pub(super) hiccups: Vec<PlannedHiccup>,
    pub(super) sessions: Vec<SessionPlan>,
    pub(super) length: usize,
}

impl Plan {
    pub(super) fn generate(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let mut site = Site::generate(&mut random);
        if !matches!(site.scripts, Scripts::RestartService(_)) {
            site.interval = pick(&mut random, &[ms(100), ms(100), ms(200), secs(1), secs(1), secs(4)]);
            site.rise = pick(&mut random, &[1, 1, 1, 5]);
        }
        let keywords = [
            Keyword { line: "drain_connections 10", time: secs(10) },
            Keyword { line: "drain_connections 30", time: secs(30) },
        ];

        let hiccups = if random.chance(500) { generate_hiccups(&mut random, &site) } else { Vec::new() };
        let has_events = hiccups.is_empty() || random.chance(500);
        let events = if has_events { generate_events(&mut random, &site) } else { Vec::new() };
        let last_event = events.last().map_or(0, |event| event.step);
        let last_hiccup = hiccups.last().map_or(0, |hiccup| hiccup.ends);
        let last_segment = last_event.max(last_hiccup) + steps(site.interval * 4 + secs(8));
        let sessions = (0..SESSIONS).map(|_| generate_session(&mut random, last_segment)).collect();
        Self {
            seed,
            has_fast_handover: random.chance(500),
            keyword: pick(&mut random, &keywords),
            events,
            hiccups,
            sessions,
            // A stop waits for up to 20 s, and an election follows the next start.
            length: last_segment + steps(secs(20) + site.interval * 4),
            site,
        }
    }

    /// Returns the node that is upgraded in `step`.
    pub(super) fn upgraded_in(&self, step: usize) -> Option<usize> {
        let planned = self.events.iter().find(|planned| planned.step == step)?;
        matches!(planned.event, Event::Upgrade).then_some(planned.node)
    }

    /// Whether the plan has a hiccup, or a failing check or a lost link that may be one.
    pub(super) fn has_hiccups(&self) -> bool {
        self.has_hiccups_by(self.length)
    }

    /// Like [`Self::has_hiccups`], for those that have begun by `step`.
    pub(super) fn has_hiccups_by(&self, step: usize) -> bool {
        self.hiccups.iter().any(|hiccup| hiccup.begins <= step)
            || self.has_event_by(Event::ServiceFails, step)
            || self.has_event_by(Event::LinkDown, step)
    }

    pub(super) fn has_event_by(&self, event: Event, step: usize) -> bool {
        self.events.iter().any(|planned| planned.event == event && planned.step <= step)
    }

    fn has_event(&self, event: Event) -> bool {
        self.events.iter().any(|planned| planned.event == event)
    }

    pub(super) fn has_hiccup_boundary_in(&self, step: usize) -> bool {
        self.hiccups.iter().any(|hiccup| step == hiccup.begins || step == hiccup.ends)
    }

    /// Returns the cluster, whose events the caller applies.
    pub(super) fn scenario(&self, has_keyword: bool) -> Scenario {
        let mut site = self.site.clone();
        site.lines.extend(has_keyword.then_some(self.keyword.line));
        Scenario { seed: self.seed, site, earlier: None, events: Vec::new() }
    }
}

fn generate_events(random: &mut Random, site: &Site) -> Vec<PlannedEvent> {
    let mut events = Vec::new();
    let mut last = None;
    let mut step = 0;
    for _ in 0..pick(random, &[1, 2, 3, 4]) {
        let longest_delay = pick(random, &[secs(1), secs(5), site.interval * 8]);
        step += 1 + steps(random.up_to(longest_delay));

        let NodeEvent { node, mut event } = NodeEvent::generate(random, site, last);
        if random.chance(300) {
            let others = [Event::Switchover, Event::Upgrade, Event::Reload, Event::DeleteVip];
            event = pick(random, &others);
        }
        last = Some(NodeEvent { node, event });
        events.push(PlannedEvent { step, node, event });
    }
    events
}

/// Returns hiccups that may be too long, or too close together, for the connections to survive.
fn generate_hiccups(random: &mut Random, site: &Site) -> Vec<PlannedHiccup> {
    let mut hiccups = Vec::new();
    let mut step = 0;
    for _ in 0..pick(random, &[1, 2, 3, 4]) {
        let longest_gap = pick(random, &[secs(1), secs(5)]);
        step += 1 + steps(random.up_to(longest_gap));

        let longest = pick(random, &[Hiccup::MAX_LENGTH, secs(8)]);
        let length = steps(Hiccup::random_length(random, longest));
        hiccups.push(PlannedHiccup::generate(random, site.priorities.len(), step, length));
        step += length;
    }
    hiccups
}

fn generate_session(random: &mut Random, last_segment: usize) -> SessionPlan {
    let opens = if random.chance(400) { 0 } else { random.below(last_segment) };
    SessionPlan {
        activity: pick(random, &[Activity::Idle, Activity::Busy, Activity::Waiting]),
        opens,
        finishes: opens + 1 + random.below(last_segment - opens),
    }
}
