//! Collects what the client probes of a virtual router's backups show about its master.

use vrrpd_proto::track::{ClientProbeMonitor, FailureKind};

use super::cluster::Cluster;
use super::report::ClientProbeReport;
use super::router::{Member, VirtualRouter};
use crate::api::{ClientProbeState, EndedOutage, Verification};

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
    pub(super) kind: FailureKind,
}

impl<'a> Observers<'a> {
    /// `master` is the instance that holds the VIPs, unless its node gives no report.
    pub(super) fn of(cluster: &Cluster<'_>, router: &VirtualRouter<'a>, master: Option<Member<'_>>) -> Self {
        let mut observers = Self::default();
        for member in router.members() {
            let Some(probe) = &member.report.client_probe else { continue };
            if is_outdated(cluster, router, member, master) {
                continue;
            }
            match probe.state {
                ClientProbeState::Passing => observers.passing.push(member),
                ClientProbeState::Failing if is_too_early(cluster, member, probe, master) => {
                    observers.has_pending = true;
                }
                ClientProbeState::Failing => observers.failing.push(FailingObserver {
                    member,
                    error: member.report.last_probe_error(),
                    kind: probe.failure.unwrap_or_default(),
                }),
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

/// Whether `probe` fails within a startup time that its observer does not know of, because only the master's
/// configuration has a script, FIFO or service that acts on the change, or because the observer has not seen the change.
fn is_too_early(
    cluster: &Cluster<'_>,
    observer: Member<'_>,
    probe: &ClientProbeReport,
    master: Option<Member<'_>>,
) -> bool {
    let Some(master) = master.filter(|master| master.report.acts_on_master) else { return false };
    if observer.report.acts_on_master && probe.follows_move || probe.inherited || probe.answered_at.is_some()
    {
        return false;
    }

    // A report in another state is from before the takeover.
    let term = cluster.age(master.node, master.report.since);
    !master.is_master() || term < ClientProbeMonitor::STARTUP_TIME + probe.time_to_fail()
}

/// Returns what to check if the client probe of the node `observer` fails against the node `holder`.
pub(crate) fn probe_remedy(kind: FailureKind, holder: &str, observer: &str) -> String {
    let own_fault =
        format!("If real clients get answers, check the firewall and the routes of {observer} instead.");
    match kind {
        FailureKind::Refused => format!(
            "On {holder}, check that the service runs and listens on the VIP (`ss -lntu`), and that no firewall rule \
             rejects or limits its connections. {own_fault}"
        ),
        FailureKind::Silent => format!(
            "On {holder}, check that the firewall accepts the probe from {observer}, and that the route back works. \
             {own_fault}"
        ),
        FailureKind::SilentDns => format!(
            "On {holder}, check with `ss -lnu` that the DNS server is bound to the VIP. If it is bound to all addresses, its \
             replies may have the node's own source address. Then check that the firewall accepts the probe from \
             {observer}. {own_fault}"
        ),
        FailureKind::WrongSource => format!(
            "The DNS server on {holder} replies from that node's own address instead of the VIP, so clients discard the \
             replies. On all nodes, bind the server to the VIP instead of 0.0.0.0 or `::`, and set the sysctl \
             `ip_nonlocal_bind` so that it also starts on a backup. For unbound, set `interface-automatic: yes` instead."
        ),
        FailureKind::Slow => format!(
            "The service on {holder} accepts the connection, but answers late. Check its load and its backends. If it \
             is normally that slow, add a longer `timeout` to the `client_probe` line."
        ),
        FailureKind::Response => format!(
            "The service on {holder} is reachable, but does not respond as expected. Check its log and its backends, \
             and the arguments of the `client_probe` line."
        ),
        FailureKind::Local => {
            format!(
                "The error is on {observer}, so {holder} may be serving its clients. Correct the error there."
            )
        }
        FailureKind::Redirect | FailureKind::Unknown => {
            format!("On {holder}, check the service and the firewall. {own_fault}")
        }
    }
}

/// Returns the latest outage that any node's client probe has seen, among those that have ended.
pub(super) fn last_outage(cluster: &Cluster<'_>, router: &VirtualRouter<'_>) -> Option<EndedOutage> {
    let mut outages = Vec::new();
    for member in router.members() {
        let Some(outage) = &member.report.probe_outage else { continue };
        let holder = router.members().find(|other| cluster.source(*other) == outage.master);
        outages.push(EndedOutage {
            holder: holder.map_or(outage.master.to_string(), |holder| cluster.label(holder.node).to_owned()),
            observer: cluster.label(member.node).to_owned(),
            since: cluster.local_time(member.node, outage.since),
            until: cluster.local_time(member.node, outage.until),
            error: outage.error.clone(),
        });
    }
    outages.into_iter().max_by_key(|outage| outage.until)
}

/// Whether the report of `observer` predates a failover, and concerns the previous master.
pub(super) fn is_outdated(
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
