//! Finds an outage that a client probe has seen before a move, and that no run has shown to be over.
//!
//! In a pair, the failing observer becomes MASTER and its probe pauses, while that of the old master has no history.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_proto::track::ClientProbeMonitor;

use super::cluster::Cluster;
use super::observers::is_outdated;
use super::report::ClientProbeReport;
use super::router::{Member, VirtualRouter};
use crate::api::ClientProbeState;

/// How long after an outage the election and the next polls may take.
const MOVE_TIME: Duration = Duration::from_secs(15);
/// How long after a takeover the other nodes may need to hear the new master.
const HEARING_TIME: Duration = Duration::from_millis(500);

#[derive(Clone, Copy)]
pub(super) struct UnresolvedOutage<'a> {
    /// The instance whose probe was failing.
    pub(super) observer: Member<'a>,
    pub(super) error: &'a str,
    /// The source address of the adverts of the master that failed.
    master: Option<IpAddr>,
    /// The time since the probe was last known to be failing.
    age: Duration,
}

impl<'a> UnresolvedOutage<'a> {
    /// Returns the outage that still counts while no probe is passing or failing against the current master. `master`
    /// is that master's instance, if it is known and gives a report.
    pub(super) fn find(
        cluster: &Cluster<'_>,
        router: &VirtualRouter<'a>,
        master: Option<Member<'_>>,
    ) -> Option<Self> {
        let outages = router.members().filter_map(|member| Self::of(cluster, router, member, master));
        let outage = outages.min_by_key(|outage| outage.age)?;

        let mut probes = router.members().filter_map(|member| member.report.client_probe.as_ref());
        let is_continued = probes.any(|probe| outage.is_continued_by(probe));
        (is_continued || outage.is_moving(cluster, router, master)).then_some(outage)
    }

    fn of(
        cluster: &Cluster<'_>,
        router: &VirtualRouter<'_>,
        observer: Member<'a>,
        master: Option<Member<'_>>,
    ) -> Option<Self> {
        let report = observer.report;
        if let Some(probe) = &report.client_probe
            && probe.state == ClientProbeState::Failing
            && is_outdated(cluster, router, observer, master)
        {
            let age = cluster.age(observer.node, cluster.report(observer.node)?.at);
            return Some(Self { observer, error: report.last_probe_error(), master: report.master, age });
        }

        let outage = report.probe_outage.as_ref().filter(|outage| outage.unresolved)?;
        let age = cluster.age(observer.node, outage.until);
        Some(Self { observer, error: &outage.error, master: Some(outage.master), age })
    }

    /// Whether `probe` has got no answer since the outage, and has not had the time to report an outage of its own.
    fn is_continued_by(&self, probe: &ClientProbeReport) -> bool {
        // An observer that has restarted since the move has forgotten the answers that it got.
        let is_unanswered = probe.answered_at.is_none() && (probe.follows_move || !probe.error.is_empty());
        is_unanswered && self.age <= ClientProbeMonitor::SHORT_PAUSE + probe.time_to_fail()
    }

    /// Whether the outage has only just ended, and the reports cannot show a probe against a new master yet.
    fn is_moving(
        &self,
        cluster: &Cluster<'_>,
        router: &VirtualRouter<'_>,
        master: Option<Member<'_>>,
    ) -> bool {
        if self.age > MOVE_TIME {
            return false;
        }
        let Some(master) = master else { return true };
        if Some(cluster.source(master)) == self.master {
            return true;
        }

        let term = cluster.age(master.node, master.report.since);
        let predates_takeover = |member: Member<'_>| {
            cluster
                .report(member.node)
                .is_some_and(|report| cluster.age(member.node, report.at) + HEARING_TIME > term)
        };
        router.members().filter(|member| member.node != master.node).any(predates_takeover)
    }
}
