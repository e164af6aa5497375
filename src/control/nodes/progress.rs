//! Judges how far another node has got with taking over this node's VIPs.

use serde::{Deserialize, Serialize};
use vrrpd_proto::takeover::services::ServiceState;

use super::holder::{Holder, why_not_master};
use super::purpose::Purpose;
use super::readiness::obstacles;
use super::router::{Member, VirtualRouter};
use super::topology::{ElectionGroup, Topology};

/// How far another node has got with taking over an instance or sync group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Progress {
    /// The named node holds the VIPs and runs all services.
    Complete(String),
    /// The takeover is complete, but the new master has the failures or lacks the VIPs that the text describes.
    Failing(String),
    /// The new master may be a node that does not answer.
    Unknown,
    /// A node is working on the takeover. The text says what it is waiting for.
    Waiting(String),
    /// The takeover is incomplete for this reason, and no node is working on it.
    Stuck(String),
}

impl Progress {
    /// The member with the highest precedence stands for its sync group.
    fn precedence(&self) -> u8 {
        match self {
            Self::Complete(_) => 0,
            Self::Unknown => 1,
            Self::Failing(_) => 2,
            Self::Stuck(_) => 3,
            // Other members may be stuck only until this one has finished.
            Self::Waiting(_) => 4,
        }
    }
}

/// The cluster as seen by the node that has given up its VIPs.
pub(super) struct ProgressReview<'a> {
    topology: &'a Topology<'a>,
    local: usize,
    /// The node that `--to` names.
    target: Option<usize>,
}

impl<'a> ProgressReview<'a> {
    pub(super) fn new(topology: &'a Topology<'a>, local: usize, target: Option<usize>) -> Self {
        Self { topology, local, target }
    }

    /// Returns the progress of the member of `group` that is furthest behind.
    pub(super) fn of_group(&self, group: &ElectionGroup<'_>) -> Progress {
        let successor = group.routers.iter().find_map(|router| router.masters().next());
        let mut all = Vec::new();
        for router in &group.routers {
            all.push(self.of_router(router));
            if let Some(successor) = successor
                && router.candidate(successor.node).is_none()
            {
                all.extend(self.shortcoming(router, successor.node));
            }
        }
        all.into_iter().max_by_key(Progress::precedence).unwrap_or(Progress::Unknown)
    }

    fn of_router(&self, router: &VirtualRouter<'_>) -> Progress {
        let cluster = self.topology.cluster();
        if router.member(self.local).is_some_and(|own| own.is_master()) {
            return Progress::Stuck("this node is MASTER".to_owned());
        }

        let peers: Vec<Member<'_>> = router.candidates().filter(|peer| peer.node != self.local).collect();
        let masters: Vec<Member<'_>> = peers.iter().copied().filter(Member::is_master).collect();
        if masters.len() > 1 {
            return Progress::Stuck(format!("{} are MASTER at the same time", cluster.list(&masters)));
        }
        let waiting = peers.iter().find(|peer| peer.report.waits_for.is_some());
        if let Some(successor) = masters.first().or(waiting) {
            return self.of_successor(router, *successor);
        }

        let has_unlisted_master = matches!(Holder::of(router, cluster), Holder::Address(_));
        if !cluster.is_complete() || has_unlisted_master || peers.is_empty() {
            return Progress::Unknown;
        }
        let reasons = why_not_master(self.topology, router, peers);
        Progress::Stuck(format!("no node holds the VIP: {}", reasons.join("; ")))
    }

    fn of_successor(&self, router: &VirtualRouter<'_>, successor: Member<'_>) -> Progress {
        let cluster = self.topology.cluster();
        let label = cluster.label(successor.node);
        if let Some(target) = self.target
            && target != successor.node
        {
            return Progress::Stuck(format!("{label} took over instead of {}", cluster.label(target)));
        }

        let report = successor.report;
        if let Some(what) = &report.waits_for {
            return Progress::Waiting(format!("{label} is waiting for {what}"));
        }
        if let Some(service) = report.services.iter().find(|service| !service.is(ServiceState::Running)) {
            let text = format!("service {} is {} on {label}", service.name, service.state);
            return if service.is(ServiceState::Starting) {
                Progress::Waiting(text)
            } else {
                Progress::Stuck(text)
            };
        }
        if !report.holds_vip {
            return Progress::Stuck(format!("a VIP or route is missing on {label}"));
        }
        self.shortcoming(router, successor.node).unwrap_or(Progress::Complete(label.to_owned()))
    }

    /// Describes what is failing or missing on the node that has taken over.
    fn shortcoming(&self, router: &VirtualRouter<'_>, successor: usize) -> Option<Progress> {
        let obstacle =
            Purpose::Serving.blocker(&obstacles(self.topology, &[router], Some(self.local), successor))?;
        Some(Progress::Failing(obstacle.describe(self.topology.cluster().label(successor))))
    }
}
