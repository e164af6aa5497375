//! Reduces an instance or a sync group to the settings on which its failovers depend.

use std::collections::{HashMap, HashSet};
use std::fmt::Write;
use std::time::Duration;

use vrrpd_config::lint::{Detects, ServiceCheck, ServiceChecks};
use vrrpd_model::config::virtual_server::{BalancedTraffic, Protocol};
use vrrpd_model::config::{Authentication, DrainScope, Model, Preemption, VrrpInstance, VrrpScript};
use vrrpd_model::units::{Rank, Version};

use super::Site;

/// The manual warns against short intervals with hundreds of instances.
const MANY_INSTANCES: usize = 200;
/// The name of the instance in a generated configuration.
const INSTANCE: &str = "vip";
pub(super) const DRAIN_LINE: &str = "drain_connections 60";

/// The settings of an instance or a sync group. It has no names, so that many instances share one simulation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Profile {
    /// The lines `version` and `advert_int`.
    pub(super) timing: Vec<String>,
    pub(super) advert_interval: Duration,
    /// Other lines of the `vrrp_instance` block that affect the simulation.
    pub(super) lines: Vec<String>,
    pub(super) priority: u8,
    pub(super) peer_priority: Option<u8>,
    pub(super) checks: Vec<Check>,
    /// The URL that a script requests.
    pub(super) requested_url: Option<String>,
    /// The `lvs_sync_daemon` line that a virtual server on the VIPs lacks.
    pub(super) missing_sync_daemon: Option<String>,
    pub(super) features: Vec<Feature>,
}

/// A tracked script, `probe` or process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Check {
    pub(super) kind: CheckKind,
    /// The lines of its block, apart from the test.
    settings: String,
    pub(super) weight: i16,
    pub(super) detects: Detects,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum CheckKind {
    Script,
    Probe,
    /// A `probe` line in the `vrrp_instance`.
    Ranking,
    Process,
}

/// A property that affects the connections or the advice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Feature {
    /// A notify script or a FIFO acts when the node becomes MASTER.
    NotifyScripts,
    Takeover,
    Database,
    /// Virtual routes or rules, or VIPs on several links.
    Gateway,
    VirtualServer,
    Password,
    IpsecAh,
    ManyInstances,
    TrackedFile,
    ProbeFailover,
    NoPreempt,
    Drain,
    DrainObstacle,
    Resets,
    Nodes,
}

/// The facts about a configuration from which the profiles are derived.
pub(super) struct Profiler<'a> {
    model: &'a Model,
    site: &'a Site<'a>,
    checks: ServiceChecks<'a>,
    traffic: BalancedTraffic,
    acting: HashSet<&'a String>,
    with_failover: HashSet<&'a String>,
}

impl<'a> Profiler<'a> {
    pub(super) fn new(model: &'a Model, site: &'a Site<'a>) -> Self {
        let with_failover = model.client_probes.iter().filter(|probe| probe.failover);
        Self {
            model,
            site,
            checks: ServiceChecks::new(model),
            traffic: model.balanced_traffic(&[]),
            acting: model.instances_that_act_on_master(),
            with_failover: with_failover.map(|probe| &probe.instance).collect(),
        }
    }

    /// Returns the members and the profile of each sync group and each other instance.
    pub(super) fn profiles(&self) -> Vec<(Vec<String>, Profile)> {
        let mut group_of = HashMap::new();
        for group in &self.model.sync_groups {
            group_of.extend(group.members.iter().map(|member| (member, &group.members[0])));
        }
        let mut units: Vec<Vec<&VrrpInstance>> = Vec::new();
        let mut positions = HashMap::new();
        for instance in &self.model.instances {
            let key = group_of.get(&instance.name).copied().unwrap_or(&instance.name);
            let position = *positions.entry(key).or_insert(units.len());
            units.resize_with(units.len().max(position + 1), Vec::new);
            units[position].push(instance);
        }

        let names = |members: &[&VrrpInstance]| members.iter().map(|member| member.name.clone()).collect();
        units.iter().filter_map(|members| Some((names(members), self.profile(members)?))).collect()
    }

    fn profile(&self, members: &[&VrrpInstance]) -> Option<Profile> {
        // A sync group waits for its slowest member.
        let slowest = members.iter().max_by_key(|member| member.advert_interval.duration())?;
        let advert_interval = slowest.advert_interval.duration();
        let version = if slowest.version() == Version::V2 { 2 } else { 3 };
        let features = self.features(members);
        let lacks_sync_daemon =
            features.contains(&Feature::VirtualServer) && self.model.global.balancing.sync_daemon.is_none();
        Some(Profile {
            timing: vec![
                format!("version {version}"),
                format!("advert_int {}", advert_interval.as_secs_f64()),
            ],
            advert_interval,
            lines: election_lines(slowest),
            priority: slowest.priority.get(),
            peer_priority: self.site.peer_priorities.get(&slowest.name).map(|priority| priority.get()),
            checks: self.checks_of(members),
            requested_url: members.iter().find_map(|member| self.checks.requested_url(member)),
            missing_sync_daemon: slowest.interface.as_ref().filter(|_| lacks_sync_daemon).map(|interface| {
                // Without `inst`, each node both sends and receives, whichever instances it is MASTER for.
                format!("lvs_sync_daemon {interface}")
            }),
            features,
        })
    }

    /// Returns the checks of all members, each once.
    fn checks_of(&self, members: &[&VrrpInstance]) -> Vec<Check> {
        let mut checks = Vec::new();
        let mut scripts = HashSet::new();
        let mut processes = HashSet::new();
        for member in members {
            let new = self.checks.of(member).into_iter().filter(|check| scripts.insert(&check.script.name));
            checks.extend(new.map(Check::of_script));

            for tracked in member.track_processes.iter().filter(|tracked| processes.insert(&tracked.name)) {
                let process = self.model.track_processes.iter().find(|process| process.name == tracked.name);
                let delay = process.map_or(Duration::ZERO, |process| process.terminate_delay);
                checks.push(Check {
                    kind: CheckKind::Process,
                    settings: format!("terminate_delay {}", delay.as_secs_f64()),
                    weight: tracked.weight.get(),
                    detects: if tracked.reverse { Detects::Unknown } else { Detects::Crash },
                });
            }
        }
        checks
    }

    fn features(&self, members: &[&VrrpInstance]) -> Vec<Feature> {
        let model = self.model;
        let any = |test: &dyn Fn(&VrrpInstance) -> bool| members.iter().any(|member| test(member));
        let has_obstacle = any(&|member| DrainScope::new(member, model, &self.traffic).is_err());
        let is_on_several_links = any(&|member| {
            let mut links =
                member.all_addresses().filter_map(|vip| vip.dev.as_ref()).chain(&member.interface);
            links.any(|link| Some(link) != members[0].interface.as_ref())
        });
        let has_takeover =
            any(&|member| model.takeovers.iter().any(|one| one.members.contains(&member.name)));

        let candidates = [
            (Feature::NotifyScripts, any(&|member| self.acting.contains(&member.name))),
            (Feature::Takeover, has_takeover),
            (Feature::Database, any(&|member| self.checks.is_database(member))),
            (
                Feature::Gateway,
                is_on_several_links || any(&|one| !one.routes.is_empty() || !one.rules.is_empty()),
            ),
            (Feature::VirtualServer, any(&|member| self.is_balanced(member))),
            (Feature::Password, any(&|member| matches!(member.authentication, Authentication::Pass(_)))),
            (Feature::IpsecAh, any(&|member| matches!(member.authentication, Authentication::Ah(_)))),
            (Feature::ManyInstances, model.instances.len() >= MANY_INSTANCES),
            (Feature::TrackedFile, any(&|member| !member.track_files.is_empty())),
            (Feature::ProbeFailover, any(&|member| self.with_failover.contains(&member.name))),
            (Feature::NoPreempt, any(&|member| member.preemption == Preemption::Never)),
            (Feature::Drain, !has_obstacle && !any(&|member| member.drain_connections.is_none())),
            (Feature::DrainObstacle, has_obstacle),
            (Feature::Resets, !any(&|member| !member.reset_connections)),
            (Feature::Nodes, !model.global.nodes.is_empty()),
        ];
        candidates.into_iter().filter(|(_, applies)| *applies).map(|(feature, _)| feature).collect()
    }

    fn is_balanced(&self, instance: &VrrpInstance) -> bool {
        let has_port = |vip| {
            [Protocol::Tcp, Protocol::Udp].iter().any(|one| self.traffic.ports(vip, *one).next().is_some())
        };
        self.traffic.has_fwmark() || instance.all_addresses().any(|vip| has_port(vip.prefix.address()))
    }
}

fn election_lines(instance: &VrrpInstance) -> Vec<String> {
    let mut lines = vec![format!("down_timer_adverts {}", instance.down_timer_adverts)];
    match instance.preemption {
        Preemption::Immediate => {}
        Preemption::Delayed(delay) => lines.push(format!("preempt_delay {}", delay.as_secs_f64())),
        Preemption::Never => lines.push("nopreempt".to_owned()),
    }
    if instance.fast_handover {
        lines.push("fast_handover".to_owned());
    } else if instance.is_ranked {
        lines.push("fast_handover off".to_owned());
    }
    lines.extend(instance.drain_connections.map(|_| DRAIN_LINE.to_owned()));
    lines
}

impl Check {
    fn of_script(check: ServiceCheck<'_>) -> Self {
        let ServiceCheck { script, weight, detects, timeout } = check;
        if script.ranked_instance().is_some() {
            return Self::ranking(detects);
        }
        let (interval, timeout) = (script.interval.as_secs_f64(), timeout.as_secs_f64());
        Self {
            kind: if script.probes().is_empty() { CheckKind::Script } else { CheckKind::Probe },
            settings: format!("interval {interval}\ntimeout {timeout}\nfall {}", script.fall),
            weight: weight.get(),
            detects,
        }
    }

    pub(super) fn ranking(detects: Detects) -> Self {
        Self { kind: CheckKind::Ranking, settings: String::new(), weight: 0, detects }
    }

    /// Returns the name of the check at `index` in the generated configuration.
    pub(super) fn name(&self, index: usize) -> String {
        if self.kind == CheckKind::Ranking {
            VrrpScript::ranking_name(INSTANCE)
        } else {
            format!("check{index}")
        }
    }
}

impl Profile {
    pub(super) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Whether the node is a gateway without a service of its own.
    pub(super) fn only_forwards(&self) -> bool {
        self.has(Feature::Gateway) && self.checks.is_empty()
    }

    pub(super) fn is_ranked(&self) -> bool {
        self.checks.iter().any(|check| check.kind == CheckKind::Ranking)
    }

    /// Returns the lowest priority that a healthy node can have.
    pub(super) fn lowest_priority(&self) -> u8 {
        if self.is_ranked() { Rank::MIN_HEALTHY } else { 1 }
    }

    /// Generates the configuration of a node with this `priority`.
    pub(super) fn configuration(&self, priority: u8) -> String {
        let mut blocks = String::new();
        let mut instance = [self.timing.as_slice(), &self.lines].concat().join("\n");
        for (index, check) in self.checks.iter().enumerate() {
            let (block, test, keyword) = match check.kind {
                CheckKind::Script => ("vrrp_script", "script /bin/true", "track_script"),
                CheckKind::Probe => ("vrrp_script", "probe tcp 127.0.0.1:1", "track_script"),
                CheckKind::Process if check.detects == Detects::Crash => {
                    ("vrrp_track_process", "process service", "track_process")
                }
                CheckKind::Process | CheckKind::Ranking => continue,
            };
            let (name, Check { settings, weight, .. }) = (check.name(index), check);
            let _ = writeln!(blocks, "{block} {name} {{\n{test}\n{settings}\nweight {weight}\n}}");
            let _ = write!(instance, "\n{keyword} {{\n{name}\n}}");
        }
        if self.is_ranked() {
            instance += "\nprobe tcp 127.0.0.1:1";
        }
        format!(
            "{blocks}vrrp_instance {INSTANCE} {{\ninterface eth0\nvirtual_router_id 1\npriority {priority}\n{instance}\n\
             virtual_ipaddress {{\n192.0.2.100/24\n}}\n}}\n"
        )
    }
}
