//! Judges from the other nodes' reports whether `switchover` or `maintenance` may begin, and whether it has succeeded.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::Model;

use super::cluster::Cluster;
use super::drained_servers;
use super::forecast::Forecast;
use super::progress::{Progress, ProgressReview};
use super::rejoin::Rejoin;
use super::report::escape;
use super::succession::Succession;
use super::topology::{ElectionGroup, Topology};
use super::view::NodeView;

/// Limit on the instances and sync groups that a refusal names.
const MAX_REFUSALS_SHOWN: usize = 20;
/// Long enough for the conflict with a master to end, if that master has just stopped.
const MIN_ADVERT_TIMEOUT: Duration = Duration::from_secs(6);
/// Allowance for a late advert, and for the time until it shows in the status.
const ADVERT_MARGIN: Duration = Duration::from_secs(1);

/// What a command needs to know about the other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SwitchoverQuery {
    /// Whether another node can take over.
    Before {
        /// The instances and sync groups. An empty list means all.
        names: Vec<String>,
        /// The value of `--to`.
        to: Option<String>,
        /// Whether the command has `--release`.
        release: bool,
    },
    /// Whether another node has taken over.
    After {
        /// The sync groups and ungrouped instances that this node has moved away.
        moved: Vec<String>,
        /// The value of `--to`.
        to: Option<String>,
        /// The source addresses of adverts whose nodes the reply must name.
        peers: Vec<IpAddr>,
    },
    /// Whether this node can end its maintenance or switchover hold without interrupting the master's clients.
    Rejoin {
        /// The instances and sync groups. An empty list means all.
        names: Vec<String>,
        /// Whether this node's health checks must pass.
        needs_health: bool,
    },
}

/// The answer to a [`SwitchoverQuery`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SwitchoverAnswer {
    /// The command must not run. The text is the message for the operator.
    Refused(String),
    /// The command must not run unless this node's health checks recover. The text is the message for the operator.
    Unhealthy(String),
    /// The command must not run unless this node passes its own test. The text is the message for the operator.
    FailsOwnTest(String),
    /// `--to` matches no node, or several. The text is the message for the operator.
    UnknownNode(String),
    /// Every node has answered, and those that will win the elections are standbys.
    Verified,
    /// The reports neither rule out the switchover nor show that it will go well.
    Unverified,
    /// The answer to [`SwitchoverQuery::After`].
    Progress {
        /// The progress of each takeover, in the order of the query.
        takeovers: Vec<Progress>,
        peers: PeerNames,
        /// The VIPs that have moved to a node without `drain_connections`, although this node has the keyword.
        without_drain: Vec<IpAddr>,
        /// A line of the command's output for each real server that is drained on only some nodes.
        warnings: Vec<String>,
    },
}

/// The names of other nodes, by the source address of their adverts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerNames(HashMap<IpAddr, String>);

impl PeerNames {
    /// Returns the name of the node that advertises from `address`, or else the address.
    pub(crate) fn of(&self, address: IpAddr) -> String {
        self.0.get(&address).cloned().unwrap_or_else(|| address.to_string())
    }
}

impl SwitchoverQuery {
    /// Returns how long [`Self::Rejoin`] may wait for an acceptable advert. The node may just have started or reloaded.
    pub fn advert_timeout(model: &Model) -> Duration {
        let intervals = model.instances.iter().map(|instance| instance.advert_interval.duration());
        MIN_ADVERT_TIMEOUT.max(intervals.max().unwrap_or_default() + ADVERT_MARGIN)
    }

    /// Answers the query from the latest reports.
    pub fn answer(&self, views: &[NodeView]) -> SwitchoverAnswer {
        let cluster = Cluster::new(views);
        let Some(local) = cluster.local() else { return SwitchoverAnswer::Unverified };
        let topology = Topology::new(&cluster);
        let review = SwitchoverReview { topology: &topology, local, groups: topology.election_groups(local) };

        match self {
            Self::Before { names, to, release } => review.before(names, to.as_deref(), *release),
            Self::After { moved, to, peers } => SwitchoverAnswer::Progress {
                takeovers: review.after(moved, to.as_deref()),
                peers: name_peers(&cluster, peers),
                without_drain: review.vips_without_drain(moved),
                warnings: drain_warnings(&cluster),
            },
            Self::Rejoin { names, needs_health } => review.rejoin(names, *needs_health),
        }
    }
}

/// The cluster as seen by the node that runs the command.
struct SwitchoverReview<'a> {
    topology: &'a Topology<'a>,
    local: usize,
    groups: Vec<ElectionGroup<'a>>,
}

impl SwitchoverReview<'_> {
    fn before(&self, names: &[String], to: Option<&str>, release: bool) -> SwitchoverAnswer {
        let target = self.target(to);
        if let Some(name) = to
            && target.is_none()
        {
            return unknown_node(self.topology.cluster(), name);
        }

        let mut moved = select(&self.groups, names);
        moved.retain(|group| group.instances_on(self.local).any(|own| own.is_master()));
        // `--to` runs only if it is verified, and the VRRP process has the best reply if there is nothing to move.
        let is_verified = !moved.is_empty() || target.is_some();
        conclude(&moved, is_verified, |group| {
            Succession::new(self.topology, group, self.local, release).forecast(target)
        })
    }

    fn rejoin(&self, names: &[String], needs_health: bool) -> SwitchoverAnswer {
        let groups = select(&self.groups, names);
        if needs_health && let Some(message) = self.ill_health(&groups, |rejoin| rejoin.ill_health()) {
            return SwitchoverAnswer::Unhealthy(message);
        }
        if needs_health && let Some(message) = self.ill_health(&groups, |rejoin| rejoin.failed_own_test()) {
            return SwitchoverAnswer::FailsOwnTest(message);
        }
        conclude(&groups, false, |group| Rejoin::new(self.topology, group, self.local).forecast())
    }

    /// Returns the refusal for the `groups` in which `examine` finds a failure. If any is in maintenance, the others do
    /// not matter. A paused group has been a standby all along, so it need not be healthy.
    fn ill_health(
        &self,
        groups: &[&ElectionGroup<'_>],
        examine: impl Fn(&Rejoin<'_>) -> Option<String>,
    ) -> Option<String> {
        let is_in_maintenance =
            |group: &ElectionGroup<'_>| group.instances_on(self.local).any(|own| own.report.maintenance);
        let ends_maintenance = groups.iter().any(|group| is_in_maintenance(group));

        let mut lines = Vec::new();
        for group in groups.iter().filter(|group| is_in_maintenance(group) == ends_maintenance) {
            if group.instances_on(self.local).any(|own| own.report.is_paused) {
                continue;
            }
            let reason = examine(&Rejoin::new(self.topology, group, self.local));
            lines.extend(reason.map(|reason| format!("{}: {reason}", group.name)));
        }
        let remedy = if ends_maintenance {
            "This node stays in maintenance. Repair what `vrrpd status` shows and repeat the command, or add --force"
        } else {
            "This node is not in maintenance. Repair what `vrrpd status` shows"
        };
        (!lines.is_empty()).then(|| refusal(lines, remedy))
    }

    fn after(&self, moved: &[String], to: Option<&str>) -> Vec<Progress> {
        let review = ProgressReview::new(self.topology, self.local, self.target(to));
        let groups: HashMap<&str, &ElectionGroup<'_>> =
            self.groups.iter().map(|group| (group.name, group)).collect();

        let mut progress = Vec::new();
        for name in moved {
            progress.push(match groups.get(escape(name).as_str()) {
                Some(group) => review.of_group(group),
                None => Progress::Unknown,
            });
        }
        progress
    }

    fn vips_without_drain(&self, moved: &[String]) -> Vec<IpAddr> {
        let mut vips = Vec::new();
        if moved.is_empty() {
            return vips;
        }
        for router in select(&self.groups, moved).iter().flat_map(|group| &group.routers) {
            if let Some(own) = router.member(self.local).filter(|own| own.has_drain() == Some(true))
                && router.masters().any(|master| master.has_drain() == Some(false))
            {
                vips.extend(own.vips());
            }
        }
        vips
    }

    fn target(&self, to: Option<&str>) -> Option<usize> {
        self.topology.cluster().find_by_name(to?)
    }
}

/// Returns the groups that `names` select. An empty list selects all.
pub(super) fn select<'u, 'a>(
    groups: &'u [ElectionGroup<'a>],
    names: &[String],
) -> Vec<&'u ElectionGroup<'a>> {
    let names: HashSet<String> = names.iter().map(|name| escape(name)).collect();
    let mut selected = Vec::new();
    for group in groups {
        let has_named_member = group.routers.iter().any(|router| names.contains(router.name()));
        if names.is_empty() || names.contains(group.name) || has_named_member {
            selected.push(group);
        }
    }
    selected
}

/// Combines the forecasts for `groups`. One refusal stops the whole command.
fn conclude(
    groups: &[&ElectionGroup<'_>],
    mut is_verified: bool,
    forecast: impl Fn(&ElectionGroup<'_>) -> Forecast,
) -> SwitchoverAnswer {
    let mut lines = Vec::new();
    let mut first_remedy = None;
    for group in groups {
        match forecast(group) {
            Forecast::Standby => {}
            Forecast::Unknown => is_verified = false,
            Forecast::Refused { reason, remedy } => {
                lines.push(format!("{}: {reason}", group.name));
                first_remedy.get_or_insert(remedy);
            }
        }
    }

    let Some(remedy) = first_remedy else {
        return if is_verified { SwitchoverAnswer::Verified } else { SwitchoverAnswer::Unverified };
    };
    SwitchoverAnswer::Refused(refusal(lines, remedy))
}

/// Returns the message for a command that is refused for the reasons in `lines`.
fn refusal(mut lines: Vec<String>, remedy: &str) -> String {
    let omitted = lines.len().saturating_sub(MAX_REFUSALS_SHOWN);
    if omitted > 0 {
        lines.truncate(MAX_REFUSALS_SHOWN);
        lines.push(format!("and {omitted} more"));
    }
    lines.push(format!("Nothing was changed. {remedy}."));
    lines.join("\n")
}

fn drain_warnings(cluster: &Cluster<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    for finding in drained_servers::findings(cluster) {
        warnings.push(format!("Warning: {}. {}", finding.message, finding.remedy.unwrap_or_default()));
    }
    warnings
}

fn unknown_node(cluster: &Cluster<'_>, name: &str) -> SwitchoverAnswer {
    let labels: Vec<&str> = cluster.nodes().map(|node| cluster.label(node)).collect();
    SwitchoverAnswer::UnknownNode(format!(
        "\"{}\" is not the name or address of exactly one node; the nodes are {}",
        escape(name),
        labels.join(", ")
    ))
}

fn name_peers(cluster: &Cluster<'_>, sources: &[IpAddr]) -> PeerNames {
    let mut names = HashMap::new();
    for &source in sources {
        if let Some(node) = cluster.find_by_source(source) {
            names.insert(source, cluster.label(node).to_owned());
        }
    }
    PeerNames(names)
}
