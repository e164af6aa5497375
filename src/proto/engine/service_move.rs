//! A switchover or maintenance command for instances with services.
//!
//! The services stop here while this node still advertises. It then releases the VIP and waits until a peer has started its
//! services. If a stop fails, or no peer completes, the command is undone and the services start here again.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_model::config::{OnFail, Transport, VrrpService};
use vrrpd_model::units::Instant;

use super::Action;
use super::engine::Engine;
use super::peer_watch::{PeerChange, PeerWatch};
use super::readiness::needs_readiness_announcement;
use super::steering::{Ending, Ordered};
use super::takeovers::Guarded;
use crate::takeover::services::{Failure, ServiceState, ServiceStatus, Task};
use crate::vrrp::{Duty, State};

/// Time to terminate an agent after its timeout, plus slack.
const KILL_TIMEOUT: Duration = Duration::from_secs(3);

/// A failed action of a service on this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedService {
    /// Name of the service.
    pub service: String,
    /// How the action failed, with the agent's exit reason.
    pub failure: Failure,
}

/// Why a switchover or maintenance command was undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Abort {
    /// A service failed to stop here. `None` stands for a service that a reload has removed.
    StopFailed(Option<FailedService>),
    /// The services were still stopping when all their timeouts had expired.
    StopTimedOut,
    /// No peer took over.
    NoPeer,
    /// This peer took over, but released the VIP or stopped advertising before its services had started.
    PeerFailed(IpAddr),
    /// This peer advertises, but has not announced the VIP within the timeouts of its services.
    PeerStalled(IpAddr),
}

/// The state of one command.
#[derive(Debug)]
pub(super) struct ServiceMove {
    phase: Phase,
    /// When the command began, and with it the outage.
    since: Instant,
    /// Deadline of the phase.
    until: Instant,
    /// The administrative state after a successful move.
    then: Ordered,
    /// `--force`: a failed stop does not block the move.
    force: bool,
}

#[derive(Debug)]
enum Phase {
    /// This node is MASTER and stops its services.
    Stopping,
    /// This node has released the VIP.
    AwaitingPeer(PeerWatch),
    /// This node is MASTER and starts its services: after an abort, or for `switchover --back`.
    Starting(Option<Abort>),
}

impl ServiceMove {
    pub(super) fn deadline(&self) -> Instant {
        self.until
    }

    /// Whether the services are to stop.
    pub(super) fn is_stopping(&self) -> bool {
        matches!(self.phase, Phase::Stopping)
    }

    pub(super) fn is_forced(&self) -> bool {
        self.force
    }

    /// The record of the peers, once the VIP has been released.
    pub(super) fn watch(&mut self) -> Option<&mut PeerWatch> {
        match &mut self.phase {
            Phase::AwaitingPeer(watch) => Some(watch),
            Phase::Stopping | Phase::Starting(_) => None,
        }
    }

    pub(super) fn awaits_peer(&self) -> bool {
        matches!(self.phase, Phase::AwaitingPeer(_))
    }

    /// `maintenance --force` is never undone.
    fn is_final(&self) -> bool {
        self.force && self.then.duty == Duty::Maintenance
    }
}

impl Guarded {
    /// Whether a peer can fence this node: fencing is configured, and the last test of this node's fence agent passed.
    pub(super) fn can_be_fenced(&self) -> bool {
        self.fence.as_ref().is_some_and(|fence| fence.trouble().is_none())
    }
}

impl Engine {
    /// A move away from `members`, which are MASTER.
    pub(super) fn move_services(
        &self,
        now: Instant,
        members: &[usize],
        then: Ordered,
        force: bool,
    ) -> ServiceMove {
        let until = now + self.time_to_clear(members) + self.election_timeout(members);
        ServiceMove { phase: Phase::Stopping, since: now, until, then, force }
    }

    /// A wait for the services of `members`, which are MASTER.
    pub(super) fn await_own_start(&self, now: Instant, members: &[usize]) -> ServiceMove {
        let until = now + self.time_for_all_actions(members) + self.time_to_fence(members);
        ServiceMove {
            phase: Phase::Starting(None),
            since: now,
            until,
            then: Ordered::default(),
            force: false,
        }
    }

    /// Advances a move, and returns its outcome when it is over.
    pub(super) fn advance_move(
        &mut self,
        now: Instant,
        one: &mut ServiceMove,
        members: &[usize],
        out: &mut Vec<Action>,
    ) -> Option<Ending> {
        match &one.phase {
            Phase::Stopping => self.await_stop(now, one, members, out),
            Phase::AwaitingPeer(_) => self.await_peer(now, one, members, out),
            Phase::Starting(abort) => {
                let is_up = self.is_fully_up(members);
                let is_over =
                    is_up || !self.serves(members) || self.is_start_stalled(members) || now >= one.until;
                is_over.then(|| match abort {
                    Some(abort) => Ending::Undone(abort.clone(), is_up),
                    None if is_up => Ending::Serves,
                    None => Ending::NotStarted(self.start_error(members)),
                })
            }
        }
    }

    fn await_stop(
        &mut self,
        now: Instant,
        one: &mut ServiceMove,
        members: &[usize],
        out: &mut Vec<Action>,
    ) -> Option<Ending> {
        // A node that has lost its link or its lease meanwhile has released the VIP already.
        if self.serves(members) {
            // A service that a reload has removed does not block its takeover, but may still run too.
            let is_unclean = self.is_clear(members) && self.has_failed_stop(members);
            let is_blocked = is_unclean || self.guards_of(members).any(|guard| guard.takeover.is_blocked());
            if is_blocked && !one.force && !self.can_be_fenced(members) {
                self.undo(now, one, members, Abort::StopFailed(self.stop_error(members)));
                return None;
            }
            if !self.is_clear(members) {
                if now < one.until {
                    return None;
                }
                if !one.is_final() {
                    self.undo(now, one, members, Abort::StopTimedOut);
                    return None;
                }
            }
        }
        // With `Hold` this node takes the VIP back if no peer keeps it.
        let duty = if one.is_final() { Duty::Maintenance } else { Duty::Hold };
        self.hand_over(now, members, Ordered { duty, remark: one.then.remark.clone() }, out);
        one.phase = Phase::AwaitingPeer(PeerWatch::default());
        one.until = now + self.time_to_elect(members);
        None
    }

    fn await_peer(
        &mut self,
        now: Instant,
        one: &mut ServiceMove,
        members: &[usize],
        out: &mut Vec<Action>,
    ) -> Option<Ending> {
        // The members of a sync group see the same peer under different addresses, so one member decides.
        let first = *members.first()?;
        let master = self.routers[first].instance.active_master();
        let Phase::AwaitingPeer(watch) = &mut one.phase else { return None };
        let change = watch.observe(master.map(|(address, _)| address));
        let abort = watch.last_failed().map_or(Abort::NoPeer, Abort::PeerFailed);
        if self.serves(members) {
            self.undo(now, one, members, abort);
            return None;
        }
        match change {
            Some(PeerChange::Began) => {
                let may_fence = watch.has_changed_peer() || self.has_failed_stop(members);
                let fencing = if may_fence { self.time_to_fence(members) } else { Duration::ZERO };
                one.until = now + fencing + self.time_to_start_or_resign(members);
            }
            Some(PeerChange::Failed) => {
                self.order_alone(first, out, |instance, _| instance.defer_to_other_backups());
                one.until = now + self.time_to_elect(members);
            }
            Some(PeerChange::Exhausted) | None => {}
        }
        let is_confirmed = self.is_confirmed(watch, members);
        // A peer keeps advertising without the VIP if a failed start is followed by a failed stop.
        let is_stalled = !watch.has_announcement() && self.expects_announcement(members);
        let is_late = now >= one.until;
        let Some((peer, _)) = master.filter(|_| change != Some(PeerChange::Exhausted)) else {
            if master.is_none() && !is_late {
                return None;
            }
            if one.is_final() {
                return Some(Ending::ForcedOut(abort));
            }
            self.set_duty(now, members, Ordered::default(), out);
            return Some(Ending::Undone(abort, false));
        };
        if !(is_late || (is_confirmed && self.is_clear(members))) {
            return None;
        }
        if is_stalled && !one.is_final() {
            self.set_duty(now, members, Ordered::default(), out);
            return Some(Ending::Undone(Abort::PeerStalled(peer), false));
        }
        self.set_duty(now, members, one.then.clone(), out);
        if is_stalled {
            return Some(Ending::ForcedOut(Abort::PeerStalled(peer)));
        }
        let way_back = self.way_back(members, one.then.duty);
        Some(if is_confirmed {
            Ending::HandedOver(master, now.since(one.since), way_back)
        } else {
            Ending::Unconfirmed {
                peer,
                is_conclusive: self.services_of(members).all(|one| one.on_fail != OnFail::Retry),
                way_back,
            }
        })
    }

    /// Begins to start the services here again. The members are MASTER and have no administrative state.
    fn undo(&self, now: Instant, one: &mut ServiceMove, members: &[usize], abort: Abort) {
        if let Some(guard) = self.guards_of(members).next() {
            let name = &guard.takeover.settings().name;
            match &abort {
                Abort::StopFailed(_) | Abort::StopTimedOut => {
                    warn!("({name}) handover aborted: a service failed to stop; staying MASTER");
                }
                Abort::PeerFailed(peer) | Abort::PeerStalled(peer) => {
                    warn!(
                        "({name}) handover aborted: {peer} did not start its services; taking the VIP back"
                    );
                }
                Abort::NoPeer => info!("({name}) handover aborted: no peer took over; taking the VIP back"),
            }
        }
        *one = ServiceMove { phase: Phase::Starting(Some(abort)), ..self.await_own_start(now, members) };
    }

    /// Whether the peer has confirmed the services of every takeover of `members`.
    fn is_confirmed(&self, watch: &PeerWatch, members: &[usize]) -> bool {
        self.guards_of(members).all(|guard| {
            let vip_is_last = !needs_readiness_announcement(guard.takeover.settings());
            guard.members.iter().any(|slot| watch.is_confirmed(self.routers[*slot].id, vip_is_last))
        })
    }

    /// Whether a peer's gratuitous ARP or NA for `members` must reach this node. Unicast VRRP is common on networks without
    /// broadcast.
    fn expects_announcement(&self, members: &[usize]) -> bool {
        members.iter().map(|slot| &self.routers[*slot].instance).any(|instance| {
            matches!(instance.settings().transport, Transport::Multicast { .. })
                && !instance.announceable().is_empty()
        })
    }

    /// An unmanaged service of `members`. The node could not start it again if the move failed.
    pub(super) fn unmanaged_service(&self, members: &[usize]) -> Option<String> {
        let mut statuses = self.guards_of(members).flat_map(|guard| guard.takeover.statuses());
        statuses.find(|status| !status.is_managed).map(|status| status.name)
    }

    /// The takeovers of `members` that have at least one service.
    fn guards_of(&self, members: &[usize]) -> impl Iterator<Item = &Guarded> {
        self.takeovers.list.iter().filter(|guard| {
            guard.takeover.settings().services().next().is_some()
                && guard.members.iter().any(|slot| members.contains(slot))
        })
    }

    fn services_of(&self, members: &[usize]) -> impl Iterator<Item = &VrrpService> {
        self.guards_of(members)
            .flat_map(|guard| guard.takeover.settings().services())
            .map(|service| &**service)
    }

    /// Whether `members` have a takeover with services, as opposed to none or one with only a lease.
    pub(super) fn runs_services(&self, members: &[usize]) -> bool {
        self.guards_of(members).next().is_some()
    }

    /// Whether `members` hold their VIPs and all their services have started.
    pub(super) fn is_fully_up(&self, members: &[usize]) -> bool {
        members.iter().any(|slot| self.routers[*slot].instance.known_state() == State::Master)
            && self.guards_of(members).all(|guard| guard.takeover.is_complete())
    }

    /// Whether a service of `members` failed to stop and may still run here.
    pub(super) fn has_failed_stop(&self, members: &[usize]) -> bool {
        self.guards_of(members).any(|guard| guard.takeover.is_littered())
    }

    /// Whether a peer can fence this node before it starts the services of `members`.
    pub(super) fn can_be_fenced(&self, members: &[usize]) -> bool {
        self.guards_of(members).all(Guarded::can_be_fenced)
    }

    /// The service of `members` that could not be stopped.
    pub(super) fn stop_error(&self, members: &[usize]) -> Option<FailedService> {
        self.last_failure(members, |status, _| status.state == ServiceState::StopFailed)
    }

    /// The service of `members` that failed to start.
    fn start_error(&self, members: &[usize]) -> Option<FailedService> {
        self.last_failure(members, |status, failure| {
            failure.task == Task::Start && status.state != ServiceState::Running
        })
    }

    fn last_failure(
        &self,
        members: &[usize],
        matches: impl Fn(&ServiceStatus, &Failure) -> bool,
    ) -> Option<FailedService> {
        let statuses = self.guards_of(members).flat_map(|guard| guard.takeover.statuses());
        let failures = statuses.filter_map(|status| {
            let failure = status.last_failure.clone().filter(|failure| matches(&status, failure))?;
            Some(FailedService { service: status.name, failure })
        });
        failures.max_by_key(|one| one.failure.at)
    }

    /// Whether the services of `members` now wait for a retry or for the operator, which can take any time.
    fn is_start_stalled(&self, members: &[usize]) -> bool {
        let is_held = |status: ServiceStatus| {
            matches!(status.state, ServiceState::StopFailed | ServiceState::Retrying) || !status.is_managed
        };
        self.guards_of(members)
            .any(|guard| guard.takeover.pending().is_none() && guard.takeover.statuses().any(is_held))
    }

    /// Upper bound for probing, stopping and starting every service.
    fn time_for_all_actions(&self, members: &[usize]) -> Duration {
        let each = |one: &VrrpService| one.timeout + one.start_timeout + one.stop_timeout + KILL_TIMEOUT * 3;
        self.services_of(members).map(each).sum()
    }

    /// Time after which a peer with this configuration has either started its services or released the VIP. A peer whose
    /// start fails keeps advertising until it has stopped its services, so the stop timeouts count too.
    fn time_to_start_or_resign(&self, members: &[usize]) -> Duration {
        let each = |one: &VrrpService| one.start_timeout + one.stop_timeout + KILL_TIMEOUT * 2;
        self.services_of(members).map(each).sum::<Duration>() + self.election_timeout(members)
    }

    /// Time until a backup advertises. With a lease, that of a dead master has to expire first.
    fn time_to_elect(&self, members: &[usize]) -> Duration {
        let leases = self.guards_of(members).filter_map(|guard| guard.takeover.settings().lease.as_ref());
        self.election_timeout(members) + leases.map(|lease| lease.ttl).max().unwrap_or_default()
    }

    /// Time for the two attempts that a new master makes to fence a node.
    fn time_to_fence(&self, members: &[usize]) -> Duration {
        let fences = self.guards_of(members).filter_map(|guard| guard.takeover.settings().fence.as_ref());
        let attempts = fences.flat_map(|fences| &fences.nodes).map(|node| node.timeout + KILL_TIMEOUT);
        attempts.max().unwrap_or_default() * 2
    }
}
