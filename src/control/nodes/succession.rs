//! Predicts which node wins the election if this node gives up its VIPs, and whether that node is fit to hold them.

use std::collections::BTreeSet;

use vrrpd_proto::engine::YieldConditions;

use super::forecast::Forecast;
use super::obstacle::Obstacle;
use super::purpose::Purpose;
use super::readiness::obstacles;
use super::topology::{ElectionGroup, Topology};

/// How to take a node out of a split brain. The remaining master does not notice, so it announces nothing by itself.
pub(crate) const SPLIT_BRAIN_REMEDY: &str = "Run `vrrpd doctor` to find the cause. To leave the VIP to the other node, \
    run `vrrpd maintenance on` with --force --release here, and then `vrrpd announce --all` there";
const DIFFERENCE_REMEDY: &str = "Correct the difference and reload, or use --force to go ahead anyway";

/// The other nodes as successors for one of this node's instances or sync groups.
pub(super) struct Succession<'a> {
    topology: &'a Topology<'a>,
    group: &'a ElectionGroup<'a>,
    local: usize,
    /// Whether the command has `--release`.
    release: bool,
    peers: Vec<PossibleSuccessor<'a>>,
}

/// Another node, with the obstacles to moving the VIPs there.
struct PossibleSuccessor<'a> {
    node: usize,
    label: &'a str,
    /// Whether the node has an instance in any of the elections.
    is_partner: bool,
    /// Whether the node is a partner, and all those instances can be elected.
    is_electable: bool,
    obstacles: Vec<Obstacle<'a>>,
}

impl PossibleSuccessor<'_> {
    fn is_unknown(&self) -> bool {
        matches!(self.obstacles[..], [Obstacle::NoReport])
    }

    fn is_master(&self) -> bool {
        self.obstacles.iter().any(|obstacle| matches!(obstacle, Obstacle::AlreadyMaster))
    }

    fn is_unserving(&self) -> bool {
        self.obstacles.iter().any(|obstacle| matches!(obstacle, Obstacle::Unserving))
    }

    fn lacks_only_the_role(&self) -> bool {
        Purpose::Switchover.blocker(&self.obstacles).is_some_and(|obstacle| obstacle.is_role())
    }

    fn is_incompatible(&self) -> bool {
        self.obstacles.iter().any(|obstacle| matches!(obstacle, Obstacle::Incompatible(_)))
    }
}

impl<'a> Succession<'a> {
    pub(super) fn new(
        topology: &'a Topology<'a>,
        group: &'a ElectionGroup<'a>,
        local: usize,
        release: bool,
    ) -> Self {
        let cluster = topology.cluster();
        let mut peers = Vec::new();
        for node in cluster.nodes().filter(|node| *node != local) {
            let is_partner = group.instances_on(node).next().is_some();
            peers.push(PossibleSuccessor {
                node,
                label: cluster.label(node),
                is_partner,
                is_electable: is_partner && group.instances_on(node).all(|member| member.can_win()),
                obstacles: obstacles(topology, &group.routers, Some(local), node),
            });
        }
        Self { topology, group, local, release, peers }
    }

    /// Judges a switchover to any node, or to the node `target`.
    pub(super) fn forecast(&self, target: Option<usize>) -> Forecast {
        self.forecast_for(Purpose::Switchover, target)
    }

    fn forecast_for(&self, purpose: Purpose, target: Option<usize>) -> Forecast {
        if let Some(difference) = self.difference_between_backups() {
            return Forecast::Refused {
                reason: format!("two nodes could take over, because {difference}"),
                remedy: "Correct their configurations, or put one of them into maintenance",
            };
        }
        if let Some(master) = self.peers.iter().find(|peer| peer.is_master()) {
            let reason = format!("split brain: {}", Obstacle::AlreadyMaster.describe(master.label));
            return Forecast::Refused { reason, remedy: SPLIT_BRAIN_REMEDY };
        }

        match target {
            Some(target) => self.for_target(target),
            None => self.for_any_node(purpose),
        }
    }

    /// Returns the name of the known node that wins the election, if there is only one and it is fit to hold the VIPs.
    pub(super) fn fit_successor(&self) -> Option<&'a str> {
        let [winner] = self.winners()[..] else { return None };
        Purpose::Switchover.blocker(&winner.obstacles).is_none().then_some(winner.label)
    }

    /// Returns why no switchover should begin without an operator. Unlike a command, that needs a known successor.
    pub(super) fn refusal(&self) -> Option<String> {
        match self.forecast_for(Purpose::Failover, None) {
            Forecast::Refused { reason, .. } => Some(reason),
            _ if self.winners().is_empty() => {
                Some("no other node is known to be able to take over".to_owned())
            }
            Forecast::Standby | Forecast::Unknown => None,
        }
    }

    /// Returns the nodes of which one wins the election.
    pub(super) fn next_masters(&self) -> Vec<usize> {
        self.winners().iter().map(|winner| winner.node).collect()
    }

    /// Describes why two electable backups would not accept each other's adverts.
    fn difference_between_backups(&self) -> Option<&str> {
        for first in self.electable() {
            for second in self.electable().filter(|second| second.node > first.node) {
                let mut routers = self.group.routers.iter();
                if let Some(found) =
                    routers.find_map(|router| router.incompatibility(first.node, second.node))
                {
                    return Some(&found.description);
                }
            }
        }
        None
    }

    fn for_any_node(&self, purpose: Purpose) -> Forecast {
        let winners = self.winners();
        for winner in &winners {
            let Some(obstacle) = purpose.blocker(&winner.obstacles) else { continue };
            if obstacle.is_difference() {
                return Forecast::unfit_successor(winner.label, &obstacle, DIFFERENCE_REMEDY);
            }
            return self.refuse_without_successor().unwrap_or(Forecast::Refused {
                reason: format!(
                    "{} is next in the election, but {}",
                    winner.label,
                    obstacle.describe(winner.label)
                ),
                remedy: "Repair that node or put it into maintenance, or add --force to go ahead anyway",
            });
        }

        if !self.topology.cluster().is_complete() {
            self.refuse_release_to_stopped_node().unwrap_or(Forecast::Unknown)
        } else if winners.is_empty() {
            self.refuse_without_successor().unwrap_or(Forecast::Unknown)
        } else {
            Forecast::Standby
        }
    }

    /// Describes the obstacle of each known node that has the VIPs. Returns `None` if one of them has no obstacle.
    fn all_obstacles(&self) -> Option<Vec<String>> {
        let partners = self.peers.iter().filter(|peer| peer.is_partner);
        let with_other_vrid = self.peers.iter().filter(|peer| !peer.is_partner && peer.is_incompatible());

        let mut reasons = Vec::new();
        for peer in partners.chain(with_other_vrid) {
            reasons.push(Purpose::Switchover.blocker(&peer.obstacles)?.describe(peer.label));
        }
        Some(reasons)
    }

    fn refuse_without_successor(&self) -> Option<Forecast> {
        let reasons = self.all_obstacles()?;
        // If no listed node has the VIPs, the partner may be one that is not listed.
        if reasons.is_empty() || !self.topology.cluster().is_complete() {
            return None;
        }

        let remedy = if self.peers.iter().any(PossibleSuccessor::lacks_only_the_role) {
            "Move the role to another node; the VIP follows it"
        } else if self.peers.iter().any(PossibleSuccessor::is_unserving) {
            "Repair the unserving node and run `vrrpd switchover --back` there, or add --force to go ahead anyway"
        } else {
            "Repair another node, or add --force to go ahead anyway"
        };
        Some(Forecast::Refused {
            reason: format!("no other node can take over: {}", reasons.join("; ")),
            remedy,
        })
    }

    fn refuse_release_to_stopped_node(&self) -> Option<Forecast> {
        if self.release || self.can_yield() || self.all_obstacles().is_none() {
            return None;
        }
        // A node that has never answered may run keepalived, which cannot share a lease.
        let have_stopped = self.unknown().all(|peer| self.topology.cluster().has_ever_answered(peer.node));
        if !have_stopped && !self.group.instances_on(self.local).any(|own| own.has_lease()) {
            return None;
        }

        let label = self.unknown().next()?.label;
        let silence = if have_stopped { "no longer answers" } else { "does not answer" };
        Some(Forecast::Refused {
            reason: format!(
                "{label} {silence}, and this node would have to resign to see whether it takes over"
            ),
            remedy: "Check that the node is powered on and runs vrrpd. If you know that it is running and can take over, add --release",
        })
    }

    fn for_target(&self, target: usize) -> Forecast {
        let label = self.topology.cluster().label(target);
        let refuse = |why: &str, remedy| Forecast::Refused {
            reason: format!("cannot move to {label}: {why}"),
            remedy,
        };
        let Some(peer) = self.peers.iter().find(|peer| peer.node == target) else {
            return refuse("it is this node", "Name another node");
        };

        if let Some(obstacle) = Purpose::NamedSwitchover.blocker(&peer.obstacles) {
            if obstacle.is_difference() && peer.is_partner {
                return Forecast::unfit_successor(label, &obstacle, DIFFERENCE_REMEDY);
            }
            return refuse(&obstacle.describe(label), "`vrrpd status` on that node shows the details");
        }
        if let Some(unknown) = self.unknown().next() {
            let why = format!("{} does not answer, and might win the election", unknown.label);
            return refuse(&why, "Omit --to to let the election decide");
        }

        let Some(rival) = self.winners().into_iter().find(|winner| winner.node != target) else {
            return Forecast::Standby;
        };
        if self.highest(self.electable()) == BTreeSet::from([target]) {
            return refuse(
                &format!("it has `nopreempt`, so {} would take over", rival.label),
                "Add --release",
            );
        }
        refuse(
            &format!("{} has the same or a higher priority", rival.label),
            "Put the node that would win into maintenance first; it can preempt when that ends",
        )
    }

    /// Returns the known nodes of which one wins the election.
    fn winners(&self) -> Vec<&PossibleSuccessor<'a>> {
        let mut winners = self.highest(self.electable());
        if self.can_yield() {
            // A node with `nopreempt` ignores a lowered priority unless it is on hold, which its report does not show.
            winners.extend(self.highest(self.electable().filter(|peer| self.group.preempts_on(peer.node))));
        }
        self.peers.iter().filter(|peer| winners.contains(&peer.node)).collect()
    }

    /// Returns those of `peers` that have the highest priority in any of the elections.
    fn highest<'p>(&self, peers: impl Iterator<Item = &'p PossibleSuccessor<'p>>) -> BTreeSet<usize> {
        let nodes: Vec<usize> = peers.map(|peer| peer.node).collect();
        let mut highest = BTreeSet::new();
        for router in &self.group.routers {
            let candidates: Vec<_> = nodes.iter().filter_map(|node| router.candidate(*node)).collect();
            let priority = candidates.iter().map(|candidate| candidate.report.priority).max();
            for candidate in candidates {
                if Some(candidate.report.priority) == priority {
                    highest.insert(candidate.node);
                }
            }
        }
        highest
    }

    fn can_yield(&self) -> bool {
        let config = self.topology.config(self.local);
        let conditions = YieldConditions {
            release: self.release,
            preempts: self.group.preempts_on(self.local),
            has_owner: self.group.instances_on(self.local).any(|own| own.report.priority == u8::MAX),
            has_takeover: self
                .group
                .instances_on(self.local)
                .any(|own| config.has_takeover(&own.report.name)),
        };
        conditions.can_yield()
    }

    fn electable(&self) -> impl Iterator<Item = &PossibleSuccessor<'_>> {
        self.peers.iter().filter(|peer| peer.is_electable)
    }

    fn unknown(&self) -> impl Iterator<Item = &PossibleSuccessor<'_>> {
        self.peers.iter().filter(|peer| peer.is_unknown())
    }
}
