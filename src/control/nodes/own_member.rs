//! One of this node's instances within its virtual router, for an observation.

use std::collections::HashMap;
use std::time::Duration;

use chrono::TimeDelta;
use vrrpd_model::config::ClientProbeTiming;
use vrrpd_proto::track::ClientProbeMonitor;
use vrrpd_proto::vrrp::AdminState;

use super::cluster::Cluster;
use super::holder::Holder;
use super::observers::{Observers, is_outdated};
use super::report::InstanceReport;
use super::router::{Member, VirtualRouter};
use crate::api::{ClientProbeState, Timestamp};

/// The age up to which a report may cause an action. An observation polls first, but does not wait for slow nodes.
const MAX_ACTIONABLE_AGE: TimeDelta = TimeDelta::milliseconds(1500);

/// What this node knows about one of its instances beyond its report.
#[derive(Clone, Debug)]
pub(crate) struct OwnInstance {
    pub(crate) admin: AdminState,
    pub(crate) is_unserving: bool,
    /// Whether it is unserving until its own test has passed for long enough.
    pub(crate) awaits_own_test: bool,
    /// Whether its priority, apart from the rank unserving, exceeds that of the master; `None` if it hears no master.
    pub(crate) outranks_master: Option<bool>,
    pub(crate) preempts_at_once: bool,
    /// Whether the instance or its sync group runs a notify script when it becomes MASTER.
    pub(crate) has_master_scripts: bool,
    pub(crate) is_draining: bool,
    pub(crate) probe: OwnProbe,
    /// Whether its client probe has `failover`.
    pub(crate) has_failover: bool,
    /// Whether it has received no advert since it became unserving.
    pub(crate) is_master_unheard: bool,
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

pub(super) struct OwnMember<'a> {
    cluster: &'a Cluster<'a>,
    router: &'a VirtualRouter<'a>,
    member: Member<'a>,
    own: &'a OwnInstance,
    holder: Holder<'a>,
    observers: Observers<'a>,
    now: Timestamp,
}

impl<'a> OwnMember<'a> {
    pub(super) fn new(
        cluster: &'a Cluster<'a>,
        router: &'a VirtualRouter<'a>,
        own: &'a HashMap<String, OwnInstance>,
        now: Timestamp,
    ) -> Option<Self> {
        let member = cluster.local_member(router)?;
        let own = own.get(&member.report.name)?;
        let holder = Holder::of(router, cluster);
        let observers = Observers::of(cluster, router, holder.member());
        Some(Self { cluster, router, member, own, holder, observers, now })
    }

    pub(super) fn cluster(&self) -> &'a Cluster<'a> {
        self.cluster
    }

    pub(super) fn member(&self) -> Member<'a> {
        self.member
    }

    pub(super) fn report(&self) -> &'a InstanceReport {
        self.member.report
    }

    pub(super) fn own(&self) -> &'a OwnInstance {
        self.own
    }

    /// Iterates over the instances of the other nodes.
    pub(super) fn peers(&self) -> impl Iterator<Item = Member<'a>> + use<'a, '_> {
        self.router.members().filter(|peer| peer.node != self.member.node)
    }

    /// Returns the time since `reported`, which is a time in this node's report.
    pub(super) fn time_since(&self, reported: Timestamp) -> Duration {
        (self.now.0 - reported.0).to_std().unwrap_or_default()
    }

    /// Whether the report of `peer` has just arrived.
    pub(super) fn is_current(&self, peer: Member<'_>) -> bool {
        self.cluster.received_at(peer.node).is_some_and(|at| (self.now.0 - at.0).abs() <= MAX_ACTIONABLE_AGE)
    }

    pub(super) fn master(&self) -> Option<Member<'a>> {
        self.holder.member()
    }

    pub(super) fn is_holder(&self, member: Member<'_>) -> bool {
        self.master().is_some_and(|master| master.node == member.node)
    }

    pub(super) fn holder_label(&self) -> Option<String> {
        match self.holder {
            Holder::Node(master) => Some(self.cluster.label(master.node).to_owned()),
            Holder::Address(address) => Some(address.to_string()),
            Holder::None | Holder::Unknown => None,
        }
    }

    pub(super) fn acts_on_master(&self) -> bool {
        self.member.report.acts_on_master || self.master().is_some_and(|master| master.report.acts_on_master)
    }

    /// Whether the holder has been MASTER for less than the time in which a notify script may start its service.
    pub(super) fn is_starting_up(&self) -> bool {
        self.acts_on_master() && self.now < self.startup_end()
    }

    fn startup_end(&self) -> Timestamp {
        let since = match self.master().filter(Member::is_master) {
            Some(master) => self.cluster.local_time(master.node, master.report.since),
            None => self.member.report.since,
        };
        since.plus(ClientProbeMonitor::STARTUP_TIME)
    }

    /// Returns when the holder's notify scripts have ended, or when the wait for them does. Returns `None` if it has none.
    pub(super) fn scripts_end(&self) -> Option<Timestamp> {
        let Some(master) = self.master() else {
            // A node that gives no report probably has the same scripts as this one.
            return self.own.has_master_scripts.then(|| self.startup_end());
        };
        let report = master.report;
        match report.notified_at {
            _ if !report.acts_on_master => None,
            // The report is from before the takeover.
            _ if !master.is_master() => Some(self.startup_end()),
            Some(at) => Some(self.cluster.local_time(master.node, at).min(self.startup_end())),
            // The scripts are still running.
            None => Some(self.startup_end()),
        }
    }

    pub(super) fn time_to_fail(&self) -> Duration {
        let mut longest = Duration::ZERO;
        if let OwnProbe::Usable(timing) = self.own.probe
            && !self.member.is_master()
        {
            longest = timing.time_to_fail();
        }
        for probe in self.router.members().filter_map(|member| member.report.client_probe.as_ref()) {
            longest = longest.max(probe.time_to_fail());
        }
        longest
    }

    /// Whether the last run of some node's client probe has succeeded.
    pub(super) fn is_verified(&self) -> bool {
        self.observers.passing().is_some()
    }

    pub(super) fn observers(&self) -> &Observers<'a> {
        &self.observers
    }

    /// Whether the report of `observer` concerns an earlier master.
    pub(super) fn is_outdated(&self, observer: Member<'_>) -> bool {
        is_outdated(self.cluster, self.router, observer, self.master())
    }

    /// Returns when the last run of `observer` began that the holder has answered.
    pub(super) fn answered_run(&self, observer: Member<'_>) -> Option<Timestamp> {
        let began = observer.report.client_probe.as_ref()?.answered_at?;
        (!self.is_outdated(observer)).then(|| self.cluster.local_time(observer.node, began))
    }

    /// Like [`Self::answered_run`], but only if no later run has failed.
    pub(super) fn passed_run(&self, observer: Member<'_>) -> Option<Timestamp> {
        let is_passing = observer.report.client_probe.as_ref()?.state == ClientProbeState::Passing;
        self.answered_run(observer).filter(|_| is_passing)
    }
}
