//! Observes where this node's VIPs are and whether a client probe gets an answer, for the verification of moves and for
//! automatic switchovers.

use std::collections::HashMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_proto::takeover::services::ServiceState;
use vrrpd_proto::vrrp::{AdminState, State};

use super::cluster::Cluster;
use super::evidence::Evidence;
use super::failover_observation::FailoverObservation;
use super::own_member::{OwnInstance, OwnMember, OwnProbe};
use super::report::FailedSuccessor;
use super::succession::Succession;
use super::switchover::select;
use super::topology::{ElectionGroup, Topology};
use super::view::NodeView;
use crate::api::Timestamp;

/// An election group (a sync group, or an instance that is in none) at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupObservation {
    pub(crate) name: String,
    pub(crate) at: Timestamp,
    pub(crate) role: Role,
    pub(crate) admin: AdminState,
    pub(crate) is_unserving: bool,
    /// Whether automatic moves are paused on this node.
    pub(crate) is_paused: bool,
    pub(crate) fails_own_test: bool,
    /// Whether the holder's own test passes, and it answers most other hosts wherever a probe fails.
    pub(crate) holder_serves_others: bool,
    /// The node that is MASTER, which may be this one.
    pub(crate) holder: Option<String>,
    /// Whether every backup has had the time to take over, and none has.
    pub(crate) has_no_master: bool,
    /// Whether every member has a higher priority than its master; `None` if one hears no master.
    pub(crate) outranks_holder: Option<bool>,
    /// Whether this node has no failing check or other failure.
    pub(crate) is_healthy: bool,
    /// Whether every member preempts, and has no `preempt_delay`.
    pub(crate) preempts_at_once: bool,
    /// Whether a notify script, a FIFO or a service acts on this node or on the holder when it becomes MASTER.
    pub(crate) acts_on_master: bool,
    /// Whether the holder's notify scripts may still be running, so that no answer counts yet.
    pub(crate) awaits_scripts: bool,
    pub(crate) is_draining: bool,
    /// The healthy node that would take over if this one resigned.
    pub(crate) successor: Option<String>,
    pub(crate) has_own_probe: bool,
    /// Whether another node reports that it has a client probe.
    pub(crate) has_peer_probe: bool,
    /// How long the slowest observer needs for `fall` runs.
    pub(crate) time_to_fail: Duration,
    pub(crate) instances: Vec<InstanceObservation>,
    /// Set if a client probe of the group has `failover` on this node.
    pub(crate) failover: Option<FailoverObservation>,
}

/// The part that this node plays for an election group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Role {
    Master,
    /// MASTER, but some services are still starting.
    Starting,
    Backup,
    /// FAULT or INIT.
    Ineligible,
}

impl Role {
    pub(crate) fn is_master(self) -> bool {
        matches!(self, Self::Master | Self::Starting)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InstanceObservation {
    pub(crate) name: String,
    /// Whether the last run of some node's client probe has succeeded.
    pub(crate) is_verified: bool,
    /// Whether the last run of this node's probe has succeeded, but began before the holder's notify scripts had ended.
    pub(crate) has_early_answer: bool,
    pub(crate) evidence: Evidence,
}

impl GroupObservation {
    pub(crate) fn evidence(&self) -> impl Iterator<Item = &Evidence> {
        self.instances.iter().map(|instance| &instance.evidence)
    }

    /// Whether the group has a master, and no result of a probe is missing.
    pub(crate) fn is_settled(&self) -> bool {
        self.holder.is_some() && self.evidence().all(Evidence::is_settled)
    }

    /// Whether the holder answers every probe that runs, and at least one does.
    pub(crate) fn is_answered(&self) -> bool {
        self.is_settled() && self.evidence().any(|evidence| matches!(evidence, Evidence::Answered { .. }))
    }

    pub(crate) fn has_probe(&self) -> bool {
        self.has_own_probe || self.has_peer_probe
    }

    /// Whether the observation depends on the other nodes' reports, which must then be current.
    pub fn needs_reports(&self) -> bool {
        let is_by_peer = |evidence: &Evidence| matches!(evidence, Evidence::Answered { is_own: false, .. });
        !self.is_answered()
            || self.evidence().any(is_by_peer)
            || self.failover.as_ref().is_some_and(|failover| {
                failover.is_master_unheard || failover.time_in_state < FailedSuccessor::VALIDITY
            })
    }
}

/// Observes the groups that `names` select, or all if there is no name. The keys of `own` are the names in this node's
/// report.
pub(crate) fn observe(
    views: &[NodeView],
    own: &HashMap<String, OwnInstance>,
    names: &[String],
) -> Vec<GroupObservation> {
    let cluster = Cluster::new(views);
    let Some(local) = cluster.local() else { return Vec::new() };
    let Some(report) = cluster.report(local) else { return Vec::new() };
    let topology = Topology::new(&cluster);
    let groups = topology.election_groups(local);

    let mut observations = Vec::new();
    for group in select(&groups, names) {
        let mut members = Vec::new();
        for router in &group.routers {
            members.extend(OwnMember::new(&cluster, router, own, report.at));
        }
        observations.push(observe_group(&topology, group, local, &members, report.at));
    }
    observations
}

fn observe_group(
    topology: &Topology<'_>,
    group: &ElectionGroup<'_>,
    local: usize,
    members: &[OwnMember<'_>],
    now: Timestamp,
) -> GroupObservation {
    let role = role_of(members);
    let succession = role.is_master().then(|| Succession::new(topology, group, local, true));
    let outranks: Option<Vec<bool>> = members.iter().map(|one| one.own().outranks_master).collect();
    let holder = members.iter().find_map(OwnMember::holder_label);
    // The script of one member may start the service behind the VIP of another.
    let scripts_end = members.iter().filter_map(OwnMember::scripts_end).max();

    GroupObservation {
        name: group.name.to_owned(),
        at: now,
        role,
        admin: members.iter().map(|one| one.own().admin).max().unwrap_or_default(),
        is_unserving: members.iter().any(|one| one.own().is_unserving),
        is_paused: members.iter().any(|one| one.report().is_paused),
        fails_own_test: members.iter().any(|one| one.report().fails_own_test()),
        holder_serves_others: holder_serves_others(members),
        has_no_master: holder.is_none() && members.iter().all(|one| one.report().no_master),
        holder,
        outranks_holder: outranks.map(|each| !each.contains(&false)),
        is_healthy: members
            .iter()
            .all(|one| one.report().failing.is_empty() && !one.report().lacks_services()),
        preempts_at_once: members.iter().all(|one| one.own().preempts_at_once),
        acts_on_master: members.iter().any(OwnMember::acts_on_master),
        awaits_scripts: scripts_end.is_some_and(|end| end > now),
        is_draining: members.iter().any(|one| one.own().is_draining),
        successor: succession.as_ref().and_then(Succession::fit_successor).map(str::to_owned),
        has_own_probe: members.iter().any(|one| one.own().probe != OwnProbe::None),
        has_peer_probe: members.iter().flat_map(OwnMember::peers).any(|peer| peer.report.has_client_probe()),
        time_to_fail: members.iter().map(OwnMember::time_to_fail).max().unwrap_or_default(),
        instances: members.iter().map(|member| observe_instance(member, scripts_end)).collect(),
        failover: FailoverObservation::of(members, succession.as_ref(), scripts_end),
    }
}

fn holder_serves_others(members: &[OwnMember<'_>]) -> bool {
    let mut unanswered = Vec::new();
    for member in members {
        if member.report().client_probe.as_ref().is_some_and(|probe| !probe.error.is_empty()) {
            unanswered.push(member.master());
        }
    }
    !unanswered.is_empty()
        && unanswered.iter().all(|master| master.is_some_and(|master| master.report.serves_other_hosts()))
}

fn observe_instance(member: &OwnMember<'_>, scripts_end: Option<Timestamp>) -> InstanceObservation {
    let since = member.report().since;
    let counts_from = scripts_end.map_or(since, |end| end.max(since));
    InstanceObservation {
        name: member.report().name.clone(),
        is_verified: member.is_verified(),
        has_early_answer: member.passed_run(member.member()).is_some_and(|began| began < counts_from),
        evidence: Evidence::of(member, counts_from),
    }
}

fn role_of(members: &[OwnMember<'_>]) -> Role {
    let reports = || members.iter().map(OwnMember::report);
    if reports().any(|report| report.is(State::Master)) {
        let is_starting =
            reports().flat_map(|report| &report.services).any(|service| service.is(ServiceState::Starting));
        if is_starting { Role::Starting } else { Role::Master }
    } else if reports().all(|report| report.is(State::Backup)) {
        Role::Backup
    } else {
        Role::Ineligible
    }
}
