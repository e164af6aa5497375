//! Observes where this node's VIPs are and whether a client probe gets an answer, for the commands that verify a move.

use std::collections::HashMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::ClientProbeTiming;
use vrrpd_proto::takeover::services::ServiceState;
use vrrpd_proto::track::FailureKind;
use vrrpd_proto::vrrp::{AdminState, State};

use super::cluster::Cluster;
use super::holder::Holder;
use super::observers::{Observers, is_outdated};
use super::report::ClientProbeReport;
use super::router::{Member, VirtualRouter};
use super::succession::Succession;
use super::switchover::select;
use super::topology::{Topology, Unit};
use super::view::NodeView;

/// What this node knows about one of its instances beyond its report.
#[derive(Clone, Debug)]
pub(crate) struct OwnInstance {
    pub(crate) admin: AdminState,
    /// Whether its priority exceeds that of the master; `None` if it hears no master.
    pub(crate) outranks_master: Option<bool>,
    pub(crate) preempts: bool,
    pub(crate) preempts_at_once: bool,
    pub(crate) probe: OwnProbe,
}

/// The `client_probe` of one of this node's instances.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum OwnProbe {
    None,
    /// The probe runs whenever another node is heard as MASTER.
    Usable(ClientProbeTiming),
    /// The probe is paused for this reason, although another node is MASTER.
    Paused(String),
}

/// A sync group, or an instance that is in none, at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitObservation {
    pub(crate) name: String,
    pub(crate) role: Role,
    pub(crate) admin: AdminState,
    /// The node that is MASTER, which may be this one.
    pub(crate) holder: Option<String>,
    /// Whether every member has a higher priority than its master; `None` if one hears no master.
    pub(crate) outranks_holder: Option<bool>,
    /// Whether this node has no failing check or other failure.
    pub(crate) is_healthy: bool,
    pub(crate) preempts: bool,
    pub(crate) preempts_at_once: bool,
    /// Whether a notify script, a FIFO or a service acts on this node or on the holder when it becomes MASTER.
    pub(crate) acts_on_master: bool,
    /// The healthy node that would take over if this one resigned.
    pub(crate) successor: Option<String>,
    pub(crate) has_own_probe: bool,
    /// How long the slowest observer needs for `fall` runs.
    pub(crate) time_to_fail: Duration,
    pub(crate) instances: Vec<InstanceObservation>,
}

/// The part that this node plays for a unit.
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
    pub(crate) evidence: Evidence,
}

/// What the client probes show about the time since this node's instance last changed its state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Evidence {
    /// A run that began in that time has succeeded.
    Answered {
        holder: String,
        observer: String,
    },
    Unanswered {
        observer: String,
        error: String,
        kind: FailureKind,
    },
    /// A probe runs or may be about to, but has no result yet.
    Pending,
    /// No node runs a probe. This node's own may be paused for the given reason.
    NoObserver {
        own_pause: Option<String>,
    },
}

impl Evidence {
    /// Whether there is nothing to wait for.
    pub(crate) fn is_settled(&self) -> bool {
        matches!(self, Self::Answered { .. } | Self::NoObserver { .. })
    }
}

impl UnitObservation {
    pub(crate) fn is_settled(&self) -> bool {
        self.instances.iter().all(|instance| instance.evidence.is_settled())
    }
}

/// Observes the units that `names` select, or all if there is no name. The keys of `own` are the names in this node's
/// report.
pub(crate) fn observe(
    views: &[NodeView],
    own: &HashMap<String, OwnInstance>,
    names: &[String],
) -> Vec<UnitObservation> {
    let cluster = Cluster::new(views);
    let Some(local) = cluster.local() else { return Vec::new() };
    let topology = Topology::new(&cluster);
    let units = topology.units(local);

    let mut observations = Vec::new();
    for unit in select(&units, names) {
        let members: Vec<_> =
            unit.routers.iter().filter_map(|router| OwnMember::new(&cluster, router, own)).collect();
        observations.push(observe_unit(&topology, unit, local, &members));
    }
    observations
}

fn observe_unit(
    topology: &Topology<'_>,
    unit: &Unit<'_>,
    local: usize,
    members: &[OwnMember<'_>],
) -> UnitObservation {
    let role = role_of(members);
    let successor =
        role.is_master().then(|| Succession::new(topology, unit, local, true).fit_successor()).flatten();
    let outranks: Option<Vec<bool>> = members.iter().map(|one| one.own.outranks_master).collect();
    UnitObservation {
        name: unit.name.to_owned(),
        role,
        admin: members.iter().map(|one| one.own.admin).max().unwrap_or_default(),
        holder: members.iter().find_map(OwnMember::holder_label),
        outranks_holder: outranks.map(|each| !each.contains(&false)),
        is_healthy: members
            .iter()
            .all(|one| one.member.report.failing.is_empty() && !one.member.report.abstains),
        preempts: members.iter().all(|one| one.own.preempts),
        preempts_at_once: members.iter().all(|one| one.own.preempts_at_once),
        acts_on_master: members.iter().any(OwnMember::acts_on_master),
        successor: successor.map(str::to_owned),
        has_own_probe: members.iter().any(|one| one.own.probe != OwnProbe::None),
        time_to_fail: members.iter().map(OwnMember::time_to_fail).max().unwrap_or_default(),
        instances: members.iter().map(OwnMember::observe).collect(),
    }
}

fn role_of(members: &[OwnMember<'_>]) -> Role {
    let reports = || members.iter().map(|one| one.member.report);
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

/// One of this node's instances, within its virtual router.
struct OwnMember<'a> {
    cluster: &'a Cluster<'a>,
    router: &'a VirtualRouter<'a>,
    member: Member<'a>,
    own: &'a OwnInstance,
    holder: Holder<'a>,
}

impl<'a> OwnMember<'a> {
    fn new(
        cluster: &'a Cluster<'a>,
        router: &'a VirtualRouter<'a>,
        own: &'a HashMap<String, OwnInstance>,
    ) -> Option<Self> {
        let member = cluster.local_member(router)?;
        Some(Self {
            cluster,
            router,
            member,
            own: own.get(&member.report.name)?,
            holder: Holder::of(router, cluster),
        })
    }

    /// Returns the holder's instance, if its node gives a report.
    fn master(&self) -> Option<Member<'a>> {
        if let Holder::Node(master) = self.holder { Some(master) } else { None }
    }

    fn holder_label(&self) -> Option<String> {
        match self.holder {
            Holder::Node(master) => Some(self.cluster.label(master.node).to_owned()),
            Holder::Address(address) => Some(address.to_string()),
            Holder::None | Holder::Unknown => None,
        }
    }

    fn acts_on_master(&self) -> bool {
        self.member.report.acts_on_master || self.master().is_some_and(|master| master.report.acts_on_master)
    }

    fn time_to_fail(&self) -> Duration {
        let mut longest = Duration::ZERO;
        if let OwnProbe::Usable(timing) = self.own.probe
            && !self.member.is_master()
        {
            longest = timing.time_to_fail();
        }
        for probe in self.router.members().filter_map(|member| member.report.client_probe.as_ref()) {
            longest = longest.max(Duration::from_millis(probe.fails_after_ms.unwrap_or_default().into()));
        }
        longest
    }

    fn observe(&self) -> InstanceObservation {
        InstanceObservation {
            name: self.member.report.name.clone(),
            is_verified: Observers::of(self.cluster, self.router, self.master()).passing().is_some(),
            evidence: self.evidence(),
        }
    }

    /// Returns the strongest evidence of any node. Among equals, this node's own is the most recent.
    fn evidence(&self) -> Evidence {
        let strength = |evidence: &Evidence| match evidence {
            Evidence::NoObserver { .. } => 0,
            Evidence::Pending => 1,
            Evidence::Unanswered { .. } => 2,
            Evidence::Answered { .. } => 3,
        };
        let mut strongest = self.own_evidence();
        for peer in self.router.members().filter(|peer| peer.node != self.member.node) {
            if let Some(evidence) =
                self.evidence_of(peer).filter(|found| strength(found) > strength(&strongest))
            {
                strongest = evidence;
            }
        }
        strongest
    }

    fn own_evidence(&self) -> Evidence {
        self.evidence_of(self.member).unwrap_or_else(|| match &self.own.probe {
            // The new master has fallen silent, or has not been heard yet.
            OwnProbe::Usable(_) if !self.member.is_master() => Evidence::Pending,
            OwnProbe::Usable(_) | OwnProbe::None => Evidence::NoObserver { own_pause: None },
            OwnProbe::Paused(reason) => Evidence::NoObserver { own_pause: Some(reason.clone()) },
        })
    }

    /// Returns `None` if the node of `observer` runs no probe.
    fn evidence_of(&self, observer: Member<'_>) -> Option<Evidence> {
        let Some(probe) = &observer.report.client_probe else {
            // Whether the master that this node has replaced will run a probe shows only when it has left MASTER.
            let is_replaced =
                self.member.is_master() && observer.is_master() && observer.node != self.member.node;
            return is_replaced.then_some(Evidence::Pending);
        };
        if is_outdated(self.cluster, self.router, observer, self.master()) {
            // The report of the new master may be from its time as a backup.
            let is_holder = self.master().is_some_and(|master| master.node == observer.node);
            return (!is_holder).then_some(Evidence::Pending);
        }

        let label = self.cluster.label(observer.node).to_owned();
        Some(match self.holder_label() {
            Some(holder) if self.is_answered(observer, probe) => {
                Evidence::Answered { holder, observer: label }
            }
            _ if probe.error.is_empty() => Evidence::Pending,
            _ => Evidence::Unanswered {
                observer: label,
                error: probe.error.clone(),
                kind: probe.failure.unwrap_or_default(),
            },
        })
    }

    fn is_answered(&self, observer: Member<'_>, probe: &ClientProbeReport) -> bool {
        let began = probe.answered_at.map(|began| self.cluster.local_time(observer.node, began));
        began.is_some_and(|began| began >= self.member.report.since)
    }
}
