//! Predicts which node wins the election if this node gives up its VIPs, and whether that node is fit to hold them.

use std::collections::BTreeSet;

use vrrpd_model::cluster::InstanceSettings;
use vrrpd_proto::vrrp::State;

use super::assessment::{LatentSplits, Rivals};
use super::cluster::{Cluster, Member};
use super::report::InstanceReport;
use super::router::{Obstacle, VirtualRouter};
use super::view::NodeView;

/// The virtual routers that move together: those of a sync group, or a single one.
type Routers<'a> = [&'a VirtualRouter<'a>];

/// How to take a node out of a split brain. The remaining master does not notice, so it announces nothing by itself.
pub(crate) const SPLIT_BRAIN_REMEDY: &str = "Run `vrrpd doctor` to find the cause. To leave the VIP to the other node, \
    run `vrrpd maintenance on` with --force --release here, and then `vrrpd announce --all` there";

/// The expected result of a handover.
pub(super) enum Forecast {
    /// A standby takes over.
    Standby,
    /// The reports do not show which node takes over, if any.
    Unknown,
    Refused {
        reason: String,
        remedy: &'static str,
    },
}

/// The other nodes as candidates for this node's VIPs.
pub(super) struct Succession<'a> {
    cluster: &'a Cluster<'a>,
    views: &'a [NodeView],
    local: usize,
    /// Whether the command has `--release`.
    release: bool,
    latent_splits: LatentSplits<'a>,
    rivals: Rivals<'a>,
}

impl<'a> Succession<'a> {
    pub(super) fn new(
        cluster: &'a Cluster<'a>,
        views: &'a [NodeView],
        local: usize,
        release: bool,
        latent_splits: LatentSplits<'a>,
        rivals: Rivals<'a>,
    ) -> Self {
        Self { cluster, views, local, release, latent_splits, rivals }
    }

    /// Judges a handover of `routers` to any node, or to the node `target`.
    pub(super) fn forecast(&self, routers: &Routers<'_>, target: Option<usize>) -> Forecast {
        if let Some(difference) =
            routers.iter().find_map(|router| self.latent_splits.get(&(router.name, None)).cloned())
        {
            return Forecast::Refused {
                reason: format!("two nodes could take over, because {difference}"),
                remedy: "Correct their configurations, or put one of them into maintenance",
            };
        }
        let rivals = routers.iter().filter_map(|router| self.rivals.get(router.name).copied());
        let mut members = routers.iter().flat_map(|router| router.members()).chain(rivals);
        if let Some((node, _)) = members.find(|(node, one)| *node != self.local && one.is(State::Master)) {
            let reason = format!("split brain: {} is also MASTER", self.cluster.label(node));
            return Forecast::Refused { reason, remedy: SPLIT_BRAIN_REMEDY };
        }
        let forecast =
            target.map_or_else(|| self.for_any_node(routers), |target| self.for_target(routers, target));
        if matches!(forecast, Forecast::Refused { .. }) {
            return forecast;
        }
        let refusal = |node: usize| {
            let difference = routers.iter().find_map(|router| self.check_move(router, self.local, node))?;
            let remedy = "Correct the difference and reload, or use --force to go ahead anyway";
            Some(self.refuse_move(node, &difference, remedy))
        };
        self.winners(routers).into_iter().find_map(refusal).unwrap_or(forecast)
    }

    /// Judges the end of a maintenance or hold. It is never refused unless another node is MASTER or can be elected.
    /// `foreign` has the virtual routers that only other nodes have.
    pub(super) fn forecast_rejoin(&self, routers: &Routers<'_>, foreign: &Routers<'_>) -> Forecast {
        // A sync group stays BACKUP while any member accepts a master.
        let mut members = routers.iter().filter_map(|router| router.instances[self.local]);
        let accepts_master = members.any(|own| own.master.is_some() && !own.rejects_master);
        let refusal = routers.iter().find_map(|router| {
            let own = router.instances[self.local].filter(|own| !own.is(State::Master))?;
            let peers = router.members().filter(|(node, _)| *node != self.local);
            let peers: Vec<_> = peers.chain(self.rivals.get(router.name).copied()).collect();
            let Some((node, master)) = self.find_master(own, &peers, foreign) else {
                // A reload may just have restarted the master's instance.
                let mut electable = peers.iter().filter(|(_, one)| own.maintenance && one.is_electable());
                return electable
                    .find_map(|(peer, _)| self.refuse_latent_split(router, *peer, "can be elected"));
            };
            let second_master = self.refuse_second_master(router, own, node, accepts_master);
            second_master.or_else(|| {
                let obstacle = self.preemption_obstacle(router, foreign, own, (node, master))?;
                let remedy =
                    "Correct that first, or use `vrrpd maintenance off` with --force to go ahead anyway";
                (own.priority > master.priority && self.preempts(routers, self.local))
                    .then(|| self.refuse_move(self.local, &obstacle, remedy))
            })
        });
        refusal.unwrap_or(Forecast::Unknown)
    }

    /// Returns the master among `peers`, or else the one whose adverts `own` rejects. `peers` can lack that one if the nodes
    /// use more than two VRIDs for a VIP.
    fn find_master<'m>(
        &self,
        own: &InstanceReport,
        peers: &[Member<'m>],
        foreign: &Routers<'m>,
    ) -> Option<Member<'m>> {
        peers.iter().copied().find(|(_, one)| one.is(State::Master)).or_else(|| {
            let sender = own.master.filter(|_| own.rejects_master)?;
            let mut masters = foreign.iter().flat_map(|other| other.masters());
            masters.find(|other| self.cluster.source(*other) == sender)
        })
    }

    /// Refuses to end the maintenance of `own` if it would become MASTER beside the node `master`.
    fn refuse_second_master(
        &self,
        router: &VirtualRouter<'_>,
        own: &InstanceReport,
        master: usize,
        accepts_master: bool,
    ) -> Option<Forecast> {
        if !own.maintenance {
            return None;
        }
        let name = self.cluster.label(master);
        // The adverts show the effect of a reload only after a master down interval.
        if let Some(refusal) = self.refuse_latent_split(router, master, "is MASTER") {
            return Some(refusal);
        }
        let cause = if own.rejects_master {
            "rejects its adverts"
        } else if own.no_master {
            "does not receive its adverts"
        } else {
            own.is_listening().then_some("does not receive its adverts, or rejects them,")?
        };
        (!accepts_master).then(|| Forecast::Refused {
            reason: format!("{name} is MASTER, but this node {cause} and would become MASTER too"),
            remedy: "Run `vrrpd status` and `vrrpd doctor` to find the cause, or add --force to go ahead anyway",
        })
    }

    /// Refuses to end a maintenance if the configurations keep this node from exchanging adverts with `peer`.
    fn refuse_latent_split(
        &self,
        router: &VirtualRouter<'_>,
        peer: usize,
        predicate: &str,
    ) -> Option<Forecast> {
        let difference = self.latent_splits.get(&(router.name, Some(peer)))?;
        let name = self.cluster.label(peer);
        Some(Forecast::Refused {
            reason: format!(
                "{name} {predicate}, and this node could become MASTER too, because {difference}"
            ),
            remedy: "Correct the difference and reload, or add --force to go ahead anyway",
        })
    }

    /// Describes why clients would be interrupted if `own` preempted `master`.
    fn preemption_obstacle(
        &self,
        router: &VirtualRouter<'_>,
        foreign: &Routers<'_>,
        own: &InstanceReport,
        (node, master): Member<'_>,
    ) -> Option<String> {
        // A preempted master gives up its whole sync group.
        let group = foreign.first().and_then(|_| self.cluster.sync_group((node, master)));
        let mut siblings = foreign.iter().filter(|other| {
            other.instances[node].zip(group).is_some_and(|(one, group)| group.members.contains(&one.name))
        });
        self.check_move(router, node, self.local)
            .or_else(|| siblings.find_map(|other| self.check_move(other, node, self.local)))
            .or_else(|| {
                let impairment = Obstacle::impairment(own, Some(master))
                    .filter(|_| own.is(State::Backup) && !own.abstains);
                Some(impairment?.describe(self.cluster.label(self.local)))
            })
    }

    /// Describes how the configurations of the nodes `from` and `to`, one of which is this node, differ so that moving
    /// `router` would interrupt its clients.
    fn check_move(&self, router: &VirtualRouter<'_>, from: usize, to: usize) -> Option<String> {
        let missing = match router.instances[to] {
            Some(instance) => self.cluster.missing_vips((to, instance), (from, router.instances[from]?)),
            None => self.cluster.missing_member(router, from, to),
        };
        let peer = if from == self.local { to } else { from };
        missing
            .or_else(|| self.cluster.missing_servers(to, (from, router.instances[from]?)))
            .or_else(|| self.latent_splits.get(&(router.name, Some(peer))).cloned())
    }

    fn refuse_move(&self, to: usize, obstacle: &str, remedy: &'static str) -> Forecast {
        Forecast::Refused {
            reason: format!("{} would take over, but {obstacle}", self.cluster.label(to)),
            remedy,
        }
    }

    fn for_any_node(&self, routers: &Routers<'_>) -> Forecast {
        let obstacle = |node: usize| {
            let mut obstacles = routers
                .iter()
                .filter_map(|router| Obstacle::of(router.instances[node]?, router.instances[self.local]));
            // A node that is starting may be ready in time.
            let lasting =
                obstacles.find(|obstacle| !matches!(obstacle, Obstacle::State(one) if !one.is(State::Fault)));
            Some(lasting?.describe(self.cluster.label(node)))
        };
        let all_obstacles: Option<Vec<String>> =
            self.partners(routers).map(obstacle).chain(self.vrid_differences(routers).map(Some)).collect();
        // If no listed node has the VIPs, the partner may be one that is not listed.
        if let Some(reasons) =
            all_obstacles.as_ref().filter(|all| !all.is_empty() && self.cluster.is_complete())
        {
            let reason = format!("no other node can take over: {}", reasons.join("; "));
            return Forecast::Refused {
                reason,
                remedy: "Repair another node, or add --force to go ahead anyway",
            };
        }
        let winners = self.winners(routers);
        if let Some((node, why)) = winners.iter().find_map(|node| Some((*node, obstacle(*node)?))) {
            return Forecast::Refused {
                reason: format!("{} is next in the election, but {why}", self.cluster.label(node)),
                remedy: "Repair that node or put it into maintenance, or add --force to go ahead anyway",
            };
        }
        let Some(unknown) = self.unknown().next() else {
            return if winners.is_empty() { Forecast::Unknown } else { Forecast::Standby };
        };
        // A node that has never answered may run keepalived.
        let have_stopped = self.unknown().all(|node| self.views[node].name().is_some());
        if all_obstacles.is_some() && have_stopped && !self.release && self.must_release(routers) {
            return Forecast::Refused {
                reason: format!(
                    "{} no longer answers, and this node would have to resign to see whether it takes over",
                    self.cluster.label(unknown)
                ),
                remedy: "Start vrrpd on that node, or add --release to try anyway",
            };
        }
        Forecast::Unknown
    }

    fn for_target(&self, routers: &Routers<'_>, target: usize) -> Forecast {
        let name = self.cluster.label(target);
        let obstacle = routers.iter().find_map(|router| match router.instances[target] {
            Some(instance) => Some(Obstacle::of(instance, None)?.describe(name)),
            None if self.views[target].report().is_none() => Some(format!("{name} does not answer")),
            None => Some(format!("{name} has no instance with the VRID and VIPs of {}", router.name)),
        });
        let winners = self.winners(routers);
        let rival = winners.iter().find(|node| **node != target).map(|node| self.cluster.label(*node));
        let (why, remedy) = if target == self.local {
            ("it is this node".to_owned(), "Name another node")
        } else if let Some(obstacle) = obstacle {
            (obstacle, "`vrrpd status` on that node shows the details")
        } else if let Some(node) = self.unknown().next() {
            let why = format!("{} does not answer, and might win the election", self.cluster.label(node));
            (why, "Omit --to to let the election decide")
        } else if let Some(rival) = rival {
            if self.highest(routers, |_| true) == BTreeSet::from([target]) {
                (format!("it has `nopreempt`, so {rival} would take over"), "Add --release")
            } else {
                let why = format!("{rival} has the same or a higher priority");
                (why, "Put that node into maintenance first; it can preempt when that ends")
            }
        } else {
            return Forecast::Standby;
        };
        Forecast::Refused { reason: format!("cannot move to {name}: {why}"), remedy }
    }

    /// Returns the known nodes of which one wins the election.
    fn winners(&self, routers: &Routers<'_>) -> BTreeSet<usize> {
        let mut winners = self.highest(routers, |_| true);
        if !self.release && !self.must_release(routers) {
            // A node with `nopreempt` ignores a lowered priority unless it is on hold, which its report does not show.
            winners.extend(self.highest(routers, |node| self.preempts(routers, node)));
        }
        winners
    }

    /// Returns the nodes with the highest priority for any of `routers`, among the electable ones that `include` accepts.
    fn highest(&self, routers: &Routers<'_>, include: impl Fn(usize) -> bool) -> BTreeSet<usize> {
        let is_electable = |node: usize| {
            let mut instances = routers.iter().filter_map(|router| router.instances[node]);
            instances.all(InstanceReport::is_electable)
        };
        let nodes: Vec<usize> =
            self.partners(routers).filter(|node| is_electable(*node) && include(*node)).collect();
        let mut highest = BTreeSet::new();
        for router in routers {
            let candidates = || router.members().filter(|(node, _)| nodes.contains(node));
            let priority = candidates().map(|(_, one)| one.priority).max();
            highest
                .extend(candidates().filter(|(_, one)| Some(one.priority) == priority).map(|(node, _)| node));
        }
        highest
    }

    /// Whether this node sends priority 0 before a peer has taken over, even without `--release`.
    fn must_release(&self, routers: &Routers<'_>) -> bool {
        let mut own = routers.iter().filter_map(|router| router.instances[self.local]);
        !self.preempts(routers, self.local)
            || own.any(|one| one.priority == u8::MAX || !one.services.is_empty())
    }

    fn preempts(&self, routers: &Routers<'_>, node: usize) -> bool {
        let mut instances = routers.iter().filter_map(|router| router.instances[node]);
        instances.all(|one| self.cluster.settings((node, one)).is_none_or(InstanceSettings::preempts))
    }

    /// Iterates over the other nodes that report any of `routers`.
    fn partners(&self, routers: &Routers<'_>) -> impl Iterator<Item = usize> {
        let others = (0..self.views.len()).filter(|node| *node != self.local);
        others.filter(|node| routers.iter().any(|router| router.instances[*node].is_some()))
    }

    /// Describes each node that is no partner only because it has a VIP of `routers` under another VRID.
    fn vrid_differences(&self, routers: &Routers<'_>) -> impl Iterator<Item = String> {
        let nodes = (0..self.views.len()).filter(|node| !self.partners(routers).any(|one| one == *node));
        nodes.filter_map(|node| {
            routers.iter().find_map(|router| self.latent_splits.get(&(router.name, Some(node))).cloned())
        })
    }

    fn unknown(&self) -> impl Iterator<Item = usize> {
        self.cluster.unknown().map(|(node, ..)| node)
    }
}
