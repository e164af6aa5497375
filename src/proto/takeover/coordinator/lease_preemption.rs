//! Preemption with an etcd lease: a higher-priority node (the challenger) requests the lease in etcd, and the
//! lease holder stops its services before it releases the VIPs.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::{Instant, Priority};

use crate::takeover::lease::Challenger;
use crate::takeover::services::Takeover;
use crate::vrrp::{Instance, State};

/// Minimum time that a previously preempted node stays MASTER before it can be preempted again. It keeps an
/// unstable higher-priority node from causing flapping.
const DAMPING: Duration = Duration::from_secs(60);

/// A preemption is cancelled when the higher-priority node's request has been missing from etcd for this
/// long, which is more than an etcd leader election takes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

/// The state of an etcd lease holder that a higher-priority node may preempt.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LeasePreemption {
    challenger: Option<AcceptedChallenger>,
    /// Start of the [`DAMPING`] period, in which this node refuses to be preempted again. The period does not
    /// elapse while the node is not MASTER.
    damped_since: Option<Instant>,
    /// The highest priority that this node has had since it became MASTER.
    highest: Option<Priority>,
    /// A preemption was aborted because a service failed to stop. Each attempt interrupts the services, so
    /// preemption is refused until `vrrpd service NAME cleanup`.
    is_blocked: bool,
}

/// The higher-priority node that is preempting this one.
#[derive(Clone, Copy, Debug)]
struct AcceptedChallenger {
    request: Challenger,
    /// When the request for the lease was last seen in etcd.
    last_seen: Instant,
}

impl LeasePreemption {
    /// Whether the services must stop because a higher-priority node is preempting this node.
    pub(super) fn is_in_progress(&self) -> bool {
        self.challenger.is_some()
    }

    /// Whether preemption is refused, because a service failed to stop in an earlier attempt.
    pub(super) fn is_refusing(&self, takeover: &Takeover) -> bool {
        self.is_blocked && takeover.awaits_cleanup()
    }

    /// Begins, continues or cancels the preemption of this node, given the `request` that a higher-priority
    /// node has written to etcd.
    ///
    /// If that node dies or loses etcd while the services are stopping, this node stays MASTER. `is_fencing`
    /// is set while this node has yet to fence a peer, or its fence agent is still running.
    pub(super) fn update<'a>(
        &mut self,
        now: Instant,
        request: Option<Challenger>,
        members: impl Iterator<Item = &'a Instance> + Clone,
        takeover: &Takeover,
        can_be_fenced: bool,
        is_fencing: bool,
    ) {
        if !members.clone().any(|member| member.state() == State::Master) {
            let damped_since = if self.damped_since.is_some() { Some(now) } else { None };
            *self = Self { damped_since, ..Self::default() };
            return;
        }

        let own = members.clone().map(|instance| instance.election().priority()).min();
        self.highest = own.max(self.highest);
        let request = request.filter(|request| is_from_higher_priority_peer(request, own, members));
        if self.is_in_progress() {
            self.continue_or_cancel(now, request.is_some(), takeover, can_be_fenced);
            return;
        }

        let Some(request) = request else { return };
        self.is_blocked = self.is_refusing(takeover);
        if (self.is_blocked || takeover.has_failed_stop()) && !can_be_fenced {
            return;
        }

        // If this node's priority has dropped, a local health check has failed, so the challenger is not
        // flapping.
        let is_urgent = request.challenge.is_manual || own < self.highest;
        let is_damped = !is_urgent && self.damped_since.is_some_and(|since| now.since(since) < DAMPING);
        // A handover during fencing would make the challenger start the fencing again, or lose power as MASTER.
        if !is_damped && !is_fencing {
            let name = &takeover.settings().name;
            let address = request.address;
            let priority = request.challenge.priority;
            info!("({name}) {address} requests the lease with the higher priority {priority}; handing over");
            self.challenger = Some(AcceptedChallenger { request, last_seen: now });
        }
    }

    /// Cancels the preemption in progress if the services cannot stop, or if the lease is no longer requested.
    fn continue_or_cancel(
        &mut self,
        now: Instant,
        is_requested: bool,
        takeover: &Takeover,
        can_be_fenced: bool,
    ) {
        let Some(challenger) = &mut self.challenger else { return };
        let name = &takeover.settings().name;
        let address = challenger.request.address;

        if takeover.cannot_stop() && !can_be_fenced {
            warn!(
                "({name}) refusing preemption by {address}: a service failed to stop; staying MASTER until \
                 `vrrpd service NAME cleanup` or a switchover"
            );
            self.challenger = None;
            self.is_blocked = true;
        } else if is_requested {
            challenger.last_seen = now;
        } else if now.since(challenger.last_seen) > REQUEST_TIMEOUT {
            info!("({name}) {address} no longer requests the lease; staying MASTER");
            self.challenger = None;
            self.damped_since = Some(now);
        }
    }

    /// Ends the preemption after the services have stopped. Returns the preempting node, if any.
    pub(super) fn finish(&mut self, now: Instant) -> Option<Challenger> {
        let challenger = self.challenger.take()?;
        self.damped_since = Some(now);
        Some(challenger.request)
    }
}

/// Whether `request` comes from another node, whose priority is higher than this node's `own`.
fn is_from_higher_priority_peer<'a>(
    request: &Challenger,
    own: Option<Priority>,
    mut members: impl Iterator<Item = &'a Instance>,
) -> bool {
    own.is_some_and(|own| request.challenge.priority > own)
        && members.all(|member| member.election().source() != Some(request.address))
}
