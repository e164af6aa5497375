//! Predicts whether ending this node's maintenance or switchover hold would interrupt the master's clients.

use std::collections::HashSet;

use vrrpd_proto::health::Failure;
use vrrpd_proto::vrrp::State;

use super::forecast::Forecast;
use super::obstacle::Obstacle;
use super::purpose::Purpose;
use super::readiness::obstacles;
use super::router::{Member, VirtualRouter};
use super::topology::{ElectionGroup, Topology};
use crate::api::{OwnTestState, ReportedRank};

const PREEMPTION_REMEDY: &str =
    "Correct that first, or run `vrrpd maintenance off NAME --force` to go ahead anyway";

/// The return of one of this node's instances or sync groups to the election.
pub(super) struct Rejoin<'a> {
    topology: &'a Topology<'a>,
    group: &'a ElectionGroup<'a>,
    local: usize,
    /// Whether any member accepts a master, which keeps the whole sync group BACKUP.
    accepts_master: bool,
}

impl<'a> Rejoin<'a> {
    pub(super) fn new(topology: &'a Topology<'a>, group: &'a ElectionGroup<'a>, local: usize) -> Self {
        let accepts_master =
            group.instances_on(local).any(|own| own.report.master.is_some() && !own.report.rejects_master);
        Self { topology, group, local, accepts_master }
    }

    /// Judges the command. It is never refused unless another node is MASTER or can be elected.
    pub(super) fn forecast(&self) -> Forecast {
        let second_master = self.group.routers.iter().find_map(|router| self.refuse_second_master(router));
        let refusal = second_master.or_else(|| self.refuse_preemption());
        refusal.or_else(|| self.refuse_preemption_of_unpolled()).unwrap_or(Forecast::Unknown)
    }

    /// Describes why this node would be of no use as a standby, if a health check is the reason.
    pub(super) fn ill_health(&self) -> Option<String> {
        // A node that is merely degraded must be able to end an outage at once.
        let has_master = self.group.instances_on(self.local).any(|own| !own.report.no_master);
        let is_check = |failure: &&Failure| matches!(failure, Failure::Check(_) | Failure::TrackedProcess(_));

        for Member { report, .. } in self.group.instances_on(self.local) {
            let failing_checks: Vec<_> = report.unexpected_failures().filter(is_check).collect();
            let obstacle = if report.is(State::Init) {
                Obstacle::Starting
            } else if report.is(State::Fault) && !report.fails_only_role_checks() {
                Obstacle::Fault(report)
            } else if has_master && !failing_checks.is_empty() {
                Obstacle::Failing(failing_checks)
            } else if has_master && report.rank == Some(ReportedRank::Recovering) && !report.outranks_master {
                return Some("the `probe` of this node has failed in the last 30 s".to_owned());
            } else {
                continue;
            };
            return Some(obstacle.describe("this node"));
        }
        None
    }

    /// Describes this node's own test, unless it passes, is unknown, or no other node would serve the clients instead.
    pub(super) fn failed_own_test(&self) -> Option<String> {
        for Member { report, .. } in self.group.instances_on(self.local) {
            let Some(test) = report.own_test.as_ref().filter(|_| !report.no_master) else { continue };
            match test.state {
                OwnTestState::Pending => {
                    return Some("this node has not answered its own test yet".to_owned());
                }
                OwnTestState::Failing => {
                    return Some(format!("this node fails its own test: {}", test.error));
                }
                OwnTestState::Passing | OwnTestState::Unknown | OwnTestState::Other(_) => {}
            }
        }
        None
    }

    /// Refuses to end a maintenance or the rank unserving, after which this node would be MASTER beside another.
    fn refuse_second_master(&self, router: &'a VirtualRouter<'a>) -> Option<Forecast> {
        let own = router.member(self.local)?;
        if own.is_master() || !(own.report.maintenance || own.report.awaits_adverts) {
            return None;
        }
        if let Some(master) = self.find_master(router, own) {
            return self.refuse_beside(router, master);
        }

        // A reload may just have restarted the master's instance.
        let mut electable = self.peers(router).filter(|peer| peer.report.is_electable());
        electable
            .find_map(|peer| self.refuse_beside(router, peer))
            .or_else(|| self.refuse_beside_unpolled(router, own))
    }

    /// Refuses if this node rejects the adverts of a master that gives no report, as without `nodes`.
    fn refuse_beside_unpolled(&self, router: &VirtualRouter<'a>, own: Member<'_>) -> Option<Forecast> {
        let sender = own.report.master?;
        let has_report = self.peers(router).any(|peer| self.topology.cluster().source(peer) == sender);
        if !own.report.rejects_master || self.accepts_master || has_report {
            return None;
        }
        Some(Forecast::Refused {
            reason: format!(
                "{sender} is MASTER, but this node rejects its adverts and would become MASTER too"
            ),
            remedy: "Correct the mismatch that `vrrpd status` names and reload, or add --force to go ahead anyway",
        })
    }

    /// Refuses if this node cannot exchange adverts with `peer`, which is MASTER or can be elected.
    fn refuse_beside(&self, router: &'a VirtualRouter<'a>, peer: Member<'_>) -> Option<Forecast> {
        let label = self.topology.cluster().label(peer.node);
        let found = obstacles(self.topology, &[router], Some(peer.node), self.local);
        let cause = match Purpose::Following.blocker(&found)? {
            // The adverts show the effect of a reload only after a master down interval.
            Obstacle::Incompatible(difference) => {
                let state = if peer.is_master() { "is MASTER" } else { "can be elected" };
                return Some(Forecast::Refused {
                    reason: format!(
                        "{label} {state}, and this node could become MASTER too, because {difference}"
                    ),
                    remedy: "Correct the difference and reload, or add --force to go ahead anyway",
                });
            }
            _ if !peer.is_master() || self.accepts_master => return None,
            Obstacle::RejectsAdverts(_) => "rejects its adverts",
            Obstacle::NoAdverts(_) => "does not receive its adverts",
            _ => "does not receive its adverts, or rejects them,",
        };
        Some(Forecast::Refused {
            reason: format!("{label} is MASTER, but this node {cause} and would become MASTER too"),
            remedy: "Run `vrrpd status` and `vrrpd doctor` to find the cause, or add --force to go ahead anyway",
        })
    }

    /// Refuses if this node would preempt a master and serve its clients worse.
    fn refuse_preemption(&self) -> Option<Forecast> {
        if !self.group.preempts_on(self.local) {
            return None;
        }

        let mut examined_sync_groups = HashSet::new();
        for &router in &self.group.routers {
            let Some(master) = self.preempted_master(router) else { continue };
            let mut moved = vec![router];
            // A preempted master gives up its whole sync group.
            if let Some(sync_group) = self.topology.sync_group(master)
                && examined_sync_groups.insert((master.node, &sync_group.name))
            {
                moved.extend(self.topology.routers_of(master.node, sync_group));
            }

            let found = obstacles(self.topology, &moved, Some(master.node), self.local);
            if let Some(obstacle) = Purpose::Preemption.blocker(&found) {
                return Some(Forecast::unfit_successor(
                    self.topology.cluster().label(self.local),
                    &obstacle,
                    PREEMPTION_REMEDY,
                ));
            }
        }
        None
    }

    /// Like [`Self::refuse_preemption`], by the adverts of a master that gives no report, as without `nodes`.
    fn refuse_preemption_of_unpolled(&self) -> Option<Forecast> {
        let outranks_master = self.group.instances_on(self.local).any(|own| own.report.outranks_master);
        if !self.group.preempts_on(self.local) || !outranks_master {
            return None;
        }

        for router in &self.group.routers {
            let Some(own) = router.member(self.local) else { continue };
            let Some(master) = own.report.master else { continue };
            if self.peers(router).any(|peer| self.topology.cluster().source(peer) == master) {
                continue;
            }

            if own.report.master_not_in_peers {
                let reason = format!(
                    "{master} would stay MASTER too, because this node's `unicast_peer` does not list it"
                );
                return Some(Forecast::Refused { reason, remedy: PREEMPTION_REMEDY });
            }
            if let Some(obstacle) = self.missing_vips(own) {
                return Some(Forecast::unfit_successor("this node", &obstacle, PREEMPTION_REMEDY));
            }
        }
        None
    }

    /// Returns the VIPs that the master of `own` advertises, and that this node's configuration lacks.
    fn missing_vips(&self, own: Member<'_>) -> Option<Obstacle<'a>> {
        let config = self.topology.config(self.local);
        if config.allows("addresses-differ", &own.report.name) {
            return None;
        }

        let mut missing = own.report.foreign_vips.clone();
        missing.retain(|vip| !config.has_vip(*vip));
        if missing.is_empty() { None } else { Some(Obstacle::MissingVips(missing)) }
    }

    fn preempted_master(&self, router: &VirtualRouter<'a>) -> Option<Member<'a>> {
        let own = router.member(self.local)?;
        if own.is_master() {
            return None;
        }
        self.find_master(router, own).filter(|master| own.report.priority > master.report.priority)
    }

    /// Returns the master among the peers, or else the one whose adverts `own` rejects. The peers can lack that one if
    /// the nodes use more than two VRIDs for a VIP.
    fn find_master(&self, router: &VirtualRouter<'a>, own: Member<'_>) -> Option<Member<'a>> {
        let master = self.peers(router).find(Member::is_master);
        if master.is_some() || !own.report.rejects_master {
            return master;
        }

        let sender = own.report.master?;
        let foreign = self.topology.routers().iter().filter(|other| other.member(self.local).is_none());
        foreign
            .flat_map(VirtualRouter::masters)
            .find(|master| self.topology.cluster().source(*master) == sender)
    }

    /// Iterates over the other nodes' instances that share the election or a VIP with `router`.
    fn peers(&self, router: &VirtualRouter<'a>) -> impl Iterator<Item = Member<'a>> {
        router.candidates().chain(router.with_other_vrid()).filter(|peer| peer.node != self.local)
    }
}
