//! A random site with its events and the connections of its client. All times are numbers of steps.

use std::time::Duration;

use vrrpd_simulate::lan::Random;

use super::super::client::scenario::{Event, NodeEvent, Scenario};
use super::super::client::site::{Scripts, Site};
use super::super::conf::{ms, pick, secs};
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
    pub(super) sessions: Vec<SessionPlan>,
    pub(super) length: usize,
}

impl Plan {
    pub(super) fn generate(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let mut site = Site::generate(&mut random);
        if !matches!(site.scripts, Scripts::RestartService(_)) {
            site.interval = pick(&mut random, &[ms(200), secs(1), secs(1), secs(4)]);
        }
        let keywords = [
            Keyword { line: "drain_connections 10", time: secs(10) },
            Keyword { line: "drain_connections 30", time: secs(30) },
        ];

        let events = generate_events(&mut random, &site);
        let last_event = events.last().map_or(0, |event| event.step);
        let last_segment = last_event + steps(site.interval * 4 + secs(8));
        let sessions = (0..SESSIONS).map(|_| generate_session(&mut random, last_segment)).collect();
        Self {
            seed,
            has_fast_handover: random.chance(500),
            keyword: pick(&mut random, &keywords),
            events,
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

fn generate_session(random: &mut Random, last_segment: usize) -> SessionPlan {
    let opens = if random.chance(400) { 0 } else { random.below(last_segment) };
    SessionPlan {
        activity: pick(random, &[Activity::Idle, Activity::Busy, Activity::Waiting]),
        opens,
        finishes: opens + 1 + random.below(last_segment - opens),
    }
}
