//! A site with a series of events, and one run of it.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::engine::{OperatorAction, OperatorCommand};
use vrrpd_simulate::lan::{Error, Lan, Random, wire};

use super::super::conf::{ms, pick, secs};
use super::super::handover::record::Record;
use super::super::models::model;
use super::loss::SingleLosses;
use super::site::{CHECK, PENALTY_FILE, Site};

/// Longer than any election and any script, and than a new master's time without election calls.
const QUIET_TIME: Duration = secs(45);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Stop,
    /// The daemon and the service stop together, as in a shutdown of the host.
    StopWithService,
    /// The daemon and the service start, as soon as a stop has ended.
    Start,
    Restart,
    Switchover,
    SwitchBack,
    EnterMaintenance,
    LeaveMaintenance,
    ServiceFails,
    ServiceRecovers,
    /// A tracked file lowers the priority by this much, although the service works.
    Penalty(i32),
    PowerLoss,
    LinkDown,
    LinkUp,
    /// The clients lose their neighbor cache entries.
    Resolve,
    /// The VRRP process is replaced, as in an upgrade or after a crash.
    Upgrade,
    /// The daemon reloads an unchanged configuration.
    Reload,
    /// Another program deletes the first VIP.
    DeleteVip,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeEvent {
    pub(crate) node: usize,
    pub(crate) event: Event,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedEvent {
    /// The time since the previous event.
    pub(crate) delay: Duration,
    pub(crate) node: usize,
    pub(crate) event: Event,
}

#[derive(Clone, Debug)]
pub(crate) struct Scenario {
    pub(crate) seed: u64,
    pub(crate) site: Site,
    /// An event that has happened long before the others, and whose outage does not count.
    pub(crate) earlier: Option<NodeEvent>,
    pub(crate) events: Vec<TimedEvent>,
}

/// What the clients saw in one run, from the first event on.
#[derive(Debug)]
pub(crate) struct Outcome {
    /// The longest total time for which one of the clients was unanswered.
    pub(crate) unanswered: Duration,
    pub(crate) is_answered_at_end: bool,
    pub(crate) has_settled: bool,
    /// The longest time for which two nodes had a VIP.
    pub(crate) longest_overlap: Duration,
    /// The timeline of each client, for failure messages.
    pub(crate) timelines: String,
}

impl Scenario {
    pub(crate) fn generate(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let site = Site::generate(&mut random);
        let mut last = None;
        if random.chance(400) {
            last = Some(NodeEvent::generate(&mut random, &site, None));
        }
        // A restart would shift the timers of one run.
        let earlier = last.filter(|last| last.event != Event::Restart);

        // After one event the runs may be out of phase, and would then lose different packets in the next election.
        let count = if site.loss > 0 { 1 } else { pick(&mut random, &[1, 2, 2, 3]) };
        let mut events = Vec::new();
        for _ in 0..count {
            let longest_delay = pick(&mut random, &[secs(1), secs(5)]);
            let NodeEvent { node, event } = NodeEvent::generate(&mut random, &site, last);
            last = Some(NodeEvent { node, event });
            events.push(TimedEvent { delay: random.up_to(longest_delay), node, event });
        }
        Self { seed, site, earlier, events }
    }

    pub(crate) fn run(&self, has_keyword: bool) -> Outcome {
        let mut lan = self.start_cluster(has_keyword);
        let start = lan.now();
        lan.observer.clear();

        // Without the keyword, a lost priority 0 advert would cause an outage that hides one with the keyword.
        let mut losses = SingleLosses::new(self.seed, self.site.loss);
        if !has_keyword {
            losses.spare_releases();
        }
        lan.network.loss_model = Some(Box::new(losses));

        for TimedEvent { delay, node, event } in &self.events {
            lan.run_for(*delay);
            self.apply(&mut lan, *node, *event);
        }
        lan.run_for(QUIET_TIME);

        let end = lan.now();
        let has_settled = lan.settle(QUIET_TIME).is_some();
        self.outcome(&lan, start, end, has_settled)
    }

    /// Starts the nodes one after another, and applies the earlier event. No election is called meanwhile, so
    /// the timers of both runs are still in phase afterwards.
    pub(crate) fn start_cluster(&self, has_keyword: bool) -> Lan<Record> {
        let nodes = 0..self.site.priorities.len();
        let models = nodes.clone().map(|node| model(&self.site.configuration(node, has_keyword)));
        let mut lan = Lan::new(wire(models).unwrap(), self.seed, Record::default()).unwrap();
        self.site.define_scripts(&mut lan);
        for vip in self.site.vips() {
            lan.add_client(vip, vec![CHECK.to_owned()]);
        }

        let mut earlier = self.earlier;
        if let Some(NodeEvent { node, event }) = earlier.take_if(|earlier| earlier.event.may_lower_priority())
        {
            self.apply(&mut lan, node, event);
        }
        for node in nodes {
            lan.start(node).unwrap();
            let pause = secs(10) + lan.random.up_to(ms(999));
            lan.run_for(pause);
        }
        if let Some(NodeEvent { node, event }) = earlier {
            self.apply(&mut lan, node, event);
        }
        lan.run_for(QUIET_TIME);
        lan
    }

    pub(crate) fn apply(&self, lan: &mut Lan<Record>, node: usize, event: Event) {
        // An event has no effect on a node that is not running, for example.
        let result = self.try_apply(lan, node, event);
        assert!(matches!(result, Ok(()) | Err(Error::WrongState(..))), "{result:?}");
    }

    fn try_apply(&self, lan: &mut Lan<Record>, node: usize, event: Event) -> Result<(), Error> {
        let command =
            |action| OperatorCommand { id: 1, names: vec!["VI51".to_owned()], action, info: Arc::default() };
        let eth0 = IfName::new("eth0").unwrap();
        match event {
            Event::Stop => lan.stop(node),
            Event::StopWithService => lan.set_check(node, CHECK, false).and_then(|()| lan.stop(node)),
            Event::Start => lan.set_check(node, CHECK, true).and_then(|()| lan.start_after_stop(node)),
            Event::Restart => lan.stop(node).and_then(|()| lan.start_after_stop(node)),
            Event::Switchover => {
                lan.send_command(node, command(OperatorAction::SwitchOver { release: false }))
            }
            Event::SwitchBack => lan.send_command(node, command(OperatorAction::Return)),
            Event::EnterMaintenance => lan.send_command(
                node,
                command(OperatorAction::EnterMaintenance { release: false, force: false }),
            ),
            Event::LeaveMaintenance => lan.send_command(node, command(OperatorAction::LeaveMaintenance)),
            Event::ServiceFails => lan.set_check(node, CHECK, false),
            Event::ServiceRecovers => lan.set_check(node, CHECK, true),
            Event::Penalty(penalty) => lan.set_file(node, PENALTY_FILE, penalty),
            Event::PowerLoss => lan.crash(node),
            Event::LinkDown => lan.set_link(node, &eth0, false),
            Event::LinkUp => lan.set_link(node, &eth0, true),
            Event::Upgrade if lan.hosts()[node].is_stopping() => Ok(()),
            Event::Upgrade => lan.upgrade(node),
            Event::Reload => lan.reload(node, lan.hosts()[node].model().clone()),
            Event::DeleteVip => lan.remove_address(node, self.site.vips()[0]),
            // Whether a client's own request is lost has nothing to do with the keyword.
            Event::Resolve if self.site.loss > 0 => Ok(()),
            Event::Resolve => {
                for vip in self.site.vips() {
                    lan.resolve(vip);
                }
                Ok(())
            }
        }
    }

    fn outcome(&self, lan: &Lan<Record>, start: Instant, end: Instant, has_settled: bool) -> Outcome {
        let mut outcome = Outcome {
            unanswered: Duration::ZERO,
            is_answered_at_end: true,
            longest_overlap: lan.observer.longest_overlap(),
            has_settled,
            timelines: String::new(),
        };
        for vip in self.site.vips() {
            let client = lan.client(vip).unwrap();
            outcome.unanswered = outcome.unanswered.max(client.unanswered_between(start, end));
            outcome.is_answered_at_end &= client.unanswered_between(end - ms(1), end).is_zero();

            outcome.timelines += &format!("\n  {vip}:");
            for (at, seen) in client.timeline().iter().filter(|(at, _)| *at >= start).take(12) {
                outcome.timelines += &format!(" {:.3} {seen:?};", at.since(start).as_secs_f64());
            }
        }
        outcome
    }
}

impl NodeEvent {
    /// Returns a random event, which often undoes the `last` one.
    pub(crate) fn generate(random: &mut Random, site: &Site, last: Option<Self>) -> Self {
        if let Some(Self { node, event }) = last
            && let Some(event) = event.opposite()
            && random.chance(500)
        {
            return Self { node, event };
        }
        Self {
            node: pick(random, &[0, 0, 0, 1, 1, site.priorities.len() - 1]),
            event: Event::generate(random),
        }
    }
}

impl Event {
    pub(super) fn may_lower_priority(self) -> bool {
        matches!(self, Self::ServiceFails | Self::Penalty(1..))
    }

    fn generate(random: &mut Random) -> Self {
        let penalty = Self::Penalty(pick(random, &[1, 10, 60]));
        let events = [
            Self::Stop,
            Self::StopWithService,
            Self::Restart,
            Self::Switchover,
            Self::EnterMaintenance,
            Self::ServiceFails,
            Self::ServiceFails,
            penalty,
            Self::PowerLoss,
            Self::LinkDown,
            Self::Resolve,
        ];
        pick(random, &events)
    }

    /// Returns the event that undoes this one.
    fn opposite(self) -> Option<Self> {
        match self {
            Self::Stop | Self::StopWithService | Self::PowerLoss => Some(Self::Start),
            Self::Switchover => Some(Self::SwitchBack),
            Self::EnterMaintenance => Some(Self::LeaveMaintenance),
            Self::ServiceFails => Some(Self::ServiceRecovers),
            Self::Penalty(1..) => Some(Self::Penalty(0)),
            Self::LinkDown => Some(Self::LinkUp),
            _ => None,
        }
    }
}
