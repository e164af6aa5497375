//! Collects what the client probes of a virtual router's backups show about its master.

use super::cluster::Cluster;
use super::report::ClientProbeReport;
use super::router::{Member, VirtualRouter};
use crate::api::{ClientProbeState, Verification};

/// The nodes that run a client probe against the current master.
#[derive(Default)]
pub(super) struct Observers<'a> {
    passing: Vec<Member<'a>>,
    failing: Vec<FailingObserver<'a>>,
    has_pending: bool,
}

#[derive(Clone, Copy)]
pub(super) struct FailingObserver<'a> {
    pub(super) member: Member<'a>,
    pub(super) error: &'a str,
}

impl<'a> Observers<'a> {
    /// `master` is the instance that holds the VIPs, unless its node gives no report.
    pub(super) fn of(cluster: &Cluster<'_>, router: &VirtualRouter<'a>, master: Option<Member<'_>>) -> Self {
        let mut observers = Self::default();
        for member in router.members() {
            let Some(ClientProbeReport { state, error }) = &member.report.client_probe else { continue };
            if is_outdated(cluster, router, member, master) {
                continue;
            }
            match state {
                ClientProbeState::Passing => observers.passing.push(member),
                ClientProbeState::Failing => observers.failing.push(FailingObserver { member, error }),
                ClientProbeState::Pending => observers.has_pending = true,
                ClientProbeState::Paused | ClientProbeState::Other(_) => {}
            }
        }
        // This node's own result is the most recent one.
        observers.passing.sort_by_key(|member| !cluster.is_local(member.node));
        observers.failing.sort_by_key(|observer| !cluster.is_local(observer.member.node));
        observers
    }

    pub(super) fn verification(&self) -> Verification {
        if !self.passing.is_empty() {
            Verification::Verified
        } else if !self.failing.is_empty() {
            Verification::Failed
        } else if self.has_pending {
            Verification::Pending
        } else {
            Verification::Unverified
        }
    }

    pub(super) fn passing(&self) -> Option<Member<'a>> {
        self.passing.first().copied()
    }

    pub(super) fn failing(&self) -> &[FailingObserver<'a>] {
        &self.failing
    }
}

/// Whether the report of `observer` predates a failover, and concerns the previous master.
fn is_outdated(
    cluster: &Cluster<'_>,
    router: &VirtualRouter<'_>,
    observer: Member<'_>,
    master: Option<Member<'_>>,
) -> bool {
    let probed = router.members().find(|member| Some(cluster.source(*member)) == observer.report.master);
    match (probed, master) {
        (_, Some(master)) if master.node == observer.node => true,
        (Some(probed), _) => master.is_none_or(|master| master.node != probed.node),
        (None, None) => false,
        // The adverts pass through NAT, or came from a node that has since failed and gives no report.
        (None, Some(_)) => !cluster.is_complete() && !cluster.is_local(observer.node),
    }
}
