//! The random nodes and services of a cluster, and their configuration files.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::LazyLock;
use std::time::Duration;

use vrrpd_model::config::{Model, VrrpTakeover};
use vrrpd_proto::takeover::services::Task;
use vrrpd_simulate::lan::{AgentBehavior, Random};

use super::settings::{Members, Protection, Settings};
use crate::vrrp::harness::conf::{ms, pick, secs};
use crate::vrrp::harness::models::{fenced, instance, model};

/// Timeout of every agent action. Longer than the master down interval and the lease TTL.
pub(super) const AGENT_TIMEOUT: Duration = secs(10);
pub(super) const TRACKED_FILE: &str = "/run/standby";
/// Lowers any priority of a layout below all others, except the address owner's.
pub(super) const WEIGHTED_FILE: &str = "/run/degraded";
const SERVICES: [&str; 3] = ["fs", "db", "app"];
const NOPREEMPT: &str = "state BACKUP\nnopreempt\n";
/// The lease and the fencing of each node.
static FENCED: LazyLock<[VrrpTakeover; 3]> =
    LazyLock::new(|| [0, 1, 2].map(|node| fenced(node, 100).takeovers.remove(0)));

/// The properties of a simulated cluster that stay the same during a run.
#[derive(Debug)]
pub(super) struct Layout {
    priorities: &'static [u8],
    /// The lines that decide whether and when the instances preempt.
    preemption: &'static str,
    initial: Settings,
    service_count: usize,
    /// How many services start before the VIP.
    before_vip: usize,
    /// The resource agent actions whose normal behaviour differs from [`AgentBehavior::Works`], by service.
    behaviors: Vec<(&'static str, Task, AgentBehavior)>,
    /// The name of the service that is configured with `on_fail retry`, if any.
    retried: Option<&'static str>,
    network_seed: u64,
}

impl Layout {
    pub(super) fn random(random: &mut Random) -> Self {
        let service_count = 1 + random.below(SERVICES.len());
        let mut behaviors = Vec::new();
        for service in &SERVICES[..service_count] {
            for task in [Task::Start, Task::Stop] {
                let duration = ms(1) + random.up_to(AGENT_TIMEOUT - secs(2));
                match random.below(8) {
                    0 => behaviors.push((*service, task, AgentBehavior::Slow(duration))),
                    1 => behaviors.push((*service, task, AgentBehavior::Delegates(duration))),
                    2 if task == Task::Stop => {
                        behaviors.push((*service, task, AgentBehavior::FailsIfStopped))
                    }
                    _ => {}
                }
            }
        }
        let priorities: [&[u8]; 5] =
            [&[200, 100], &[200, 100], &[100, 100], &[200, 150, 100], &[200, 100, 100]];
        Self {
            priorities: pick(random, &priorities),
            preemption: NOPREEMPT,
            initial: Settings::new(
                if random.chance(300) { Members::Grouped } else { Members::Single },
                pick(random, &[Protection::None, Protection::None, Protection::Lease, Protection::Fence]),
            ),
            service_count,
            before_vip: random.below(service_count + 1),
            behaviors,
            retried: Some(pick(random, &SERVICES[..service_count])).filter(|_| random.chance(200)),
            network_seed: random.draw(),
        }
    }

    /// Lets the nodes preempt, and gives them a tracked file with a weight. An address owner becomes MASTER at its start.
    pub(super) fn with_preemption(mut self, random: &mut Random) -> Self {
        self.preemption =
            pick(random, &["state BACKUP\n", "state BACKUP\n", "state BACKUP\npreempt_delay 2\n"]);
        if self.initial.protection() == Protection::None && random.chance(200) {
            self.priorities = &[255, 100];
        }
        self
    }

    pub(super) fn nodes(&self) -> usize {
        self.priorities.len()
    }

    pub(super) fn services(&self) -> &'static [&'static str] {
        &SERVICES[..self.service_count]
    }

    pub(super) fn initial(&self) -> Settings {
        self.initial
    }

    pub(super) fn behaviors(&self) -> &[(&'static str, Task, AgentBehavior)] {
        &self.behaviors
    }

    pub(super) fn network_seed(&self) -> u64 {
        self.network_seed
    }

    pub(super) fn has_strict_stop(&self) -> bool {
        self.behaviors.iter().any(|(.., behavior)| *behavior == AgentBehavior::FailsIfStopped)
    }

    pub(super) fn model(&self, node: usize, settings: Settings) -> Model {
        let priority = self.priorities[node];
        let mut text = format!(
            "vrrp_script check {{\nscript /bin/true\ninterval 1\nfall 1\nrise 1\n}}\n\
             track_file standby {{\nfile {TRACKED_FILE}\nweight 0\n}}\n"
        );
        let mut lines = if priority == 255 { "state MASTER\n" } else { self.preemption }.to_owned();
        // The members of a sync group must have their priorities in the same order, so all of them track the weight.
        if self.preemption != NOPREEMPT && priority != 255 {
            text += &format!("track_file degraded {{\nfile {WEIGHTED_FILE}\nweight -120\n}}\n");
            lines += "track_file {\ndegraded\n}\n";
        }
        let tracking = "track_script {\ncheck\n}\ntrack_file {\nstandby\n}";
        let peers = (0..self.nodes()).filter(|peer| *peer != node);
        text += &settings.instances(priority, peers, lines, tracking);
        let mut model = parse(text);
        let mut takeover = self.takeover();
        settings.takeover().clone_into(&mut takeover.name);
        takeover.members =
            model.sync_groups.first().map_or(vec![takeover.name.clone()], |group| group.members.clone());
        takeover.lease = FENCED[node].lease.clone().filter(|_| settings.protection() != Protection::None);
        takeover.fence = FENCED[node].fence.clone().filter(|_| settings.protection() == Protection::Fence);
        settings.revision().apply(&mut takeover);
        model.takeovers.push(takeover);
        model
    }

    fn takeover(&self) -> VrrpTakeover {
        let mut text = instance("VI", 51, "eth0", 100, "state BACKUP\nnopreempt");
        let timeout = AGENT_TIMEOUT.as_secs();
        for service in self.services() {
            let on_fail = if self.retried == Some(service) { "on_fail retry" } else { "" };
            text += &format!(
                "vrrp_service {service} {{\nagent /agent\nstart_timeout {timeout}\nstop_timeout {timeout}\n\
                 timeout {timeout}\ninterval 4\n{on_fail}\n}}\n"
            );
        }
        let mut order = self.services().to_vec();
        order.insert(self.before_vip, "address");
        let order = order.join("\n");
        text += &format!("vrrp_takeover VI {{\nservices {{\n{order}\n}}\nfail_limit 3 60\n}}\n");
        parse(text).takeovers.remove(0)
    }
}

/// Parses each text only once, because that would otherwise take half the time of a run with edits.
fn parse(text: String) -> Model {
    thread_local! {
        static MODELS: RefCell<HashMap<String, Model>> = RefCell::default();
    }
    MODELS.with_borrow_mut(|models| models.entry(text).or_insert_with_key(|text| model(text)).clone())
}
