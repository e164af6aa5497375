//! Two simulated nodes, lb1 and lb2, whose real engines fill the state caches from which the views are rendered.

use std::net::SocketAddr;
use std::time::Duration;

use chrono::{DateTime, Utc};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Action;
use vrrpd_proto::health::{ObjectKind, Problem, merge};
use vrrpd_proto::track::ScriptState;
use vrrpd_proto::vrrp::{self, NoticeKind};
use vrrpd_simulate::lan::{HostState, Lan, Observer, Step, wire};

use super::model;
use crate::state::{
    Description, GlobalStatus, InstanceTransition, StateCache, TrackScriptStatus, poll_round,
};

/// The state changes of each node.
#[derive(Default)]
pub(crate) struct Transitions([Vec<InstanceTransition>; 2]);

impl Observer for Transitions {
    fn observe(&mut self, step: &Step<'_>) {
        for action in step.actions {
            if let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action
                && let NoticeKind::Entered(state) = notice.kind
            {
                let change = InstanceTransition::new(notice.name.clone(), step.at, state, notice.reason);
                self.0[step.host].push(InstanceTransition { cause: notice.cause.clone(), ..change });
            }
        }
    }
}

pub(crate) struct Pair {
    pub(crate) lan: Lan<Transitions>,
    /// The wall-clock time at the end of the simulation. It is the real time, which the node reports use.
    pub(crate) now: DateTime<Utc>,
}

impl Pair {
    /// Starts both nodes, and runs them until the election is over.
    pub(crate) fn start(configurations: [&str; 2]) -> Self {
        let mut lan = Lan::new(wire(configurations.map(model)).unwrap(), 1, Transitions::default()).unwrap();
        lan.network.is_tapped = true;
        lan.start(0).unwrap();
        lan.start(1).unwrap();
        lan.run_for(Duration::from_secs(30));
        Self { lan, now: Utc::now() }
    }

    /// Returns the state cache of `host` without a `nodes` line.
    pub(crate) fn cache(&self, host: usize) -> StateCache {
        self.build_cache(host, Vec::new())
    }

    /// Returns the state cache of `host` with a `nodes` line, once all alerts about the other node are raised.
    pub(crate) fn cache_with_nodes(&self, host: usize) -> StateCache {
        let nodes = vec![listener(0), listener(1)];
        let peer = 1 - host;
        let reply = if self.lan.hosts().iter().any(|host| host.links().any(|link| !link.up)) {
            Err("network unreachable".to_owned())
        } else if self.lan.hosts()[peer].state() == HostState::Stopped {
            Err("connection refused".to_owned())
        } else {
            Ok(self.build_cache(peer, nodes.clone()).node_report())
        };

        let mut cache = self.build_cache(host, nodes);
        cache.nodes.find_own_addresses(|address| address == listener(host).ip());
        cache.nodes.record(listener(peer), reply);

        let mut problems = self.problems(host);
        for alert in poll_round(&cache).conditions {
            let mut instances = cache.description().instances.iter();
            let name = &instances.find(|instance| instance.identity == alert.instance).unwrap().name;
            let code = alert.kind.problem_code();
            let mut problem = Problem::new(code, ObjectKind::Instance, name, self.lan.now(), alert.sentence);
            if let Some(remedy) = &alert.remedy {
                problem = problem.with_remedy(remedy);
            }
            problems.push(problem.affecting([name]).with_provisional_cause());
        }
        cache.set_problems(merge(problems));
        cache
    }

    fn problems(&self, host: usize) -> Vec<Problem> {
        self.lan.hosts()[host].engine().unwrap().problems(self.lan.now(), 0).0
    }

    fn build_cache(&self, host: usize, nodes: Vec<SocketAddr>) -> StateCache {
        let engine = self.lan.hosts()[host].engine().unwrap();
        let mut model = engine.model().clone();
        model.global.nodes = nodes;

        let mut cache = StateCache::default();
        let unix_now = (self.now - DateTime::UNIX_EPOCH).to_std().unwrap();
        cache.set_clock(unix_now.saturating_sub(self.lan.now().since(Instant::ZERO)));
        cache.set_description(Description::of(&model, ["lb1", "lb2"][host]));
        cache.set_problems(self.problems(host));
        for transition in &self.lan.observer.0[host] {
            cache.record_change(transition);
        }

        let mut statuses = engine.view().statuses(0, model.instances.len());
        for (instance, (_, status, _)) in engine.instances().zip(&mut statuses) {
            status.adverts = instance.adverts(self.lan.now());
        }
        cache.set_statuses(statuses);

        let mut global = GlobalStatus::default();
        for check in engine.view().checks() {
            global.scripts.push(TrackScriptStatus {
                name: check.settings().name.clone(),
                passes: Some(check.state() == ScriptState::Up),
                is_effective: true,
                since: Some(check.since()),
                last_result: check.last_result().cloned(),
                last_failure: check.last_failure().cloned(),
                instances: model.instances.iter().map(|instance| instance.name.clone()).collect(),
                ..TrackScriptStatus::default()
            });
        }
        cache.set_global_status(global);
        cache
    }
}

fn listener(host: usize) -> SocketAddr {
    format!("192.0.2.{}:9165", host + 1).parse().unwrap()
}
