//! The health problems of the etcd lease and the fencing of a `vrrp_takeover` block.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::entry::TakeoverEntry;
use super::session::EtcdSession;
use crate::health::{Code, ObjectKind, Problem, Severity};
use crate::takeover::fence::{ETCD, FenceProblem};
use crate::takeover::lease::BlockedBy;
use crate::vrrp::Instance;

/// How long a failure of the lease must last to be a problem. An etcd leader election or the handover of a lease takes
/// less.
const DEBOUNCE: Duration = Duration::from_secs(3);
/// How long after its TTL etcd may take to delete the lease of a dead node, and this node to notice.
const EXPIRY_DELAY: Duration = Duration::from_millis(1_500);

/// Returns the problems of a block's lease and fencing. `members` iterates over the block's instances.
pub(crate) fn lease_problems<'a, I: Iterator<Item = &'a Instance>>(
    now: Instant,
    entry: &TakeoverEntry,
    members: impl Fn() -> I,
) -> Vec<Problem> {
    let Some(session) = entry.session() else { return Vec::new() };
    let is_master = members().any(Instance::is_master);
    let is_preempting = members().any(|member| member.election().backup().preempted_master().is_some());
    let has_no_master = session.lease().blocked_by().is_some() && !is_master && !is_preempting;
    let silence = members().map(silence_before_election).min().unwrap_or_default();
    let has_other_master = members().any(|member| member.election().backup().follows_a_master());

    let mut problems = fencing_problems(entry, has_other_master);
    if let Some(problem) = etcd_unavailable(now, entry.name(), session, has_no_master) {
        problems.push(problem);
    } else if let Some(problem) = lease_missing(now, entry.name(), session, silence) {
        problems.push(problem);
    }
    problems
}

fn etcd_unavailable(now: Instant, name: &str, session: &EtcdSession, has_no_master: bool) -> Option<Problem> {
    let lease = session.lease();
    let failed_renewals = lease.failure().filter(|(since, _)| now.since(*since) >= DEBOUNCE);
    let (_, error) = session.etcd_error().or(failed_renewals)?;
    // The probe may have failed long before this node needed the lease.
    let since =
        [lease.failure(), session.probe().error()].into_iter().flatten().map(|(since, _)| *since).min()?;

    let severity = if has_no_master { Severity::Critical } else { Severity::Warning };
    let consequence = if has_no_master {
        "has no MASTER and cannot acquire its lease"
    } else if lease.is_held_without_etcd() {
        "holds its VIPs without a lease"
    } else if lease.is_failing() && lease.is_granted() {
        "cannot renew its lease"
    } else {
        "would be unable to acquire its lease in a failover"
    };
    let cause = format_args!("etcd is unavailable, so {name} {consequence}: {error}");
    Some(
        Problem::new(Code::EtcdUnavailable, ObjectKind::Takeover, name, since, cause).with_severity(severity),
    )
}

/// Returns the problem of a lease whose holder is not the MASTER. Waiting for the lease of a dead MASTER to expire is
/// part of an ordinary failover; `silence` is for how long that node had been dead when the wait began.
fn lease_missing(now: Instant, name: &str, session: &EtcdSession, silence: Duration) -> Option<Problem> {
    let lease = session.lease();
    if let Some((since, BlockedBy::Holder(holder))) = lease.blocked_by() {
        let expiry = (lease.ttl() + EXPIRY_DELAY).saturating_sub(silence).max(DEBOUNCE);
        if now.since(since) <= expiry {
            return None;
        }
        let cause = format!(
            "{holder} holds the lease of {name}, but its adverts do not reach this node; either they are lost, or \
             {holder} belongs to another cluster with the same `vrrp_takeover` name"
        );
        return Some(Problem::new(Code::LeaseMissing, ObjectKind::Takeover, name, since, cause));
    }

    let while_preempting = lease.unleased_master_since().filter(|since| now.since(*since) >= DEBOUNCE);
    let since = while_preempting.or(session.probe().unleased_master_since())?;
    let cause = format!("Another node is MASTER of {name} without holding its etcd lease");
    Some(Problem::new(Code::LeaseMissing, ObjectKind::Takeover, name, since, cause))
}

/// Returns for how long a MASTER has at least been dead when its backup's master down timer expires.
fn silence_before_election(backup: &Instance) -> Duration {
    backup.election().known_master().interval().duration()
        * u32::from(backup.settings().down_timer_adverts.saturating_sub(1))
}

/// `has_other_master` is set if another node has taken over, which then does the fencing itself.
fn fencing_problems(entry: &TakeoverEntry, has_other_master: bool) -> Vec<Problem> {
    let Some(fencing) = entry.fencing() else { return Vec::new() };
    let name = entry.name();
    let mut problems = Vec::new();

    let blocker = if has_other_master { None } else { fencing.blocker() };
    if let Some(blocker) = blocker {
        problems.push(services_waiting(name, blocker));
    }

    if let Some(FenceProblem { since, node, detail }) = fencing.self_check_problem() {
        let cause = format_args!("Other nodes may be unable to fence {node}: {detail}");
        problems.push(Problem::new(Code::FencingUnavailable, ObjectKind::Node, node, *since, cause));
    }

    if blocker.is_none()
        && let Some(until) = entry.fence_penalty_until()
    {
        let since = until - entry.services().settings().fail_time;
        let cause = format_args!("This node failed to fence a peer, so {name} has the lowest priority");
        problems.push(Problem::new(Code::FencingUnavailable, ObjectKind::Takeover, name, since, cause));
    }

    problems.extend(fencing.peer_check_problems().map(|peer| peer_device_failing(name, peer)));
    problems
}

/// Returns the problem of the block `name`, which cannot reach the fence device of a peer. The object is the block,
/// because this code with a node as its object means that the local node cannot be fenced.
fn peer_device_failing(name: &str, peer: &FenceProblem) -> Problem {
    let FenceProblem { since, node, detail } = peer;
    let cause = format_args!("This node may be unable to fence {node}: {detail}");
    Problem::new(Code::FencingUnavailable, ObjectKind::Takeover, name, *since, cause).with_remedy(
        "Check the route from this node to that node's BMC, and the parameters and password in its `fence` block. \
         vrrpd tests the device again within six minutes.",
    )
}

/// Returns the problem of the block `name`, whose services wait for etcd or for a node to be fenced.
fn services_waiting(name: &str, blocker: &FenceProblem) -> Problem {
    let FenceProblem { since, node, detail } = blocker;
    let cause = format!("The services of {name} are waiting for {node}: {detail}");
    if node == ETCD {
        Problem::new(Code::EtcdUnavailable, ObjectKind::Takeover, name, *since, cause)
            .with_severity(Severity::Critical)
    } else {
        Problem::new(Code::FencingPending, ObjectKind::Node, node, *since, cause)
    }
}
