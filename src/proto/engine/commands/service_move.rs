//! A switchover or maintenance command for instances with services.
//!
//! The services stop here while this node still advertises. It then releases the VIP and waits until a peer has started
//! its services. If a stop fails, or no peer completes, the command is undone and the services start here again.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::Transport;
use vrrpd_model::units::Instant;

use super::message::{Abort, AdminOverride, TargetOutcome};
use super::peer_watch::{PeerChange, PeerWatch};
use super::view::{CommandEffect, ElectionGroup};
use crate::vrrp::{AdminState, AdvertStatus, Peer, State};

/// The progress of a switchover or maintenance command that moves services to another node.
#[derive(Debug)]
pub(super) struct ServiceMove {
    phase: Phase,
    /// When the command began, which is also the start of the outage.
    since: Instant,
    /// When the current phase of the switchover times out.
    until: Instant,
    /// The administrative state to set once the services have moved.
    final_state: AdminOverride,
    /// `--force`: the switchover continues even if a service fails to stop.
    force: bool,
    /// `--release`: `maintenance --force` waits only for a peer that reacts to the priority 0 advert.
    release: bool,
    /// The time by which the wait for the current peer can still be extended, because a service may start slowly.
    start_extension: Duration,
}

#[derive(Debug)]
enum Phase {
    /// The first phase of a switchover: this node is still MASTER and is stopping its services.
    Stopping,
    /// This node has released the VIP, and waits for a peer to start its services.
    AwaitingPeer(PeerWatch),
    /// This node is MASTER and is starting its services, to undo an aborted switchover or for `switchover --back`.
    Starting(Option<Abort>),
}

impl ServiceMove {
    /// Begins to move the services of an instance or sync group from this node, which is MASTER, to a peer.
    pub(super) fn away(
        now: Instant,
        group: ElectionGroup<'_>,
        final_state: AdminOverride,
        force: bool,
        release: bool,
    ) -> Self {
        let until = now + group.takeovers().time_to_stop() + group.election_timeout();
        Self {
            phase: Phase::Stopping,
            since: now,
            until,
            final_state,
            force,
            release,
            start_extension: Duration::ZERO,
        }
    }

    /// Begins to wait for the services of an instance or sync group to start on this node, which is MASTER.
    pub(super) fn starting(now: Instant, group: ElectionGroup<'_>) -> Self {
        let until = now + group.takeovers().time_to_take_over();
        let final_state = AdminOverride::default();
        Self {
            phase: Phase::Starting(None),
            since: now,
            until,
            final_state,
            force: false,
            release: false,
            start_extension: Duration::ZERO,
        }
    }

    pub(super) fn deadline(&self) -> Instant {
        self.until
    }

    /// Whether the switchover is in the phase in which this node's services must stop.
    pub(super) fn is_stopping(&self) -> bool {
        matches!(self.phase, Phase::Stopping)
    }

    pub(super) fn is_forced(&self) -> bool {
        self.force
    }

    /// Returns the record of which peers are taking over the VIP; `None` unless the switchover is waiting for a peer.
    pub(super) fn watch(&mut self) -> Option<&mut PeerWatch> {
        if let Phase::AwaitingPeer(watch) = &mut self.phase { Some(watch) } else { None }
    }

    pub(super) fn awaits_peer(&self) -> bool {
        matches!(self.phase, Phase::AwaitingPeer(_))
    }

    /// Whether the command is `maintenance --force`, which is never undone.
    fn is_final(&self) -> bool {
        self.force && self.final_state.state == AdminState::Maintenance
    }

    /// Advances a switchover that moves services between nodes. Returns its outcome once it has ended.
    pub(super) fn advance(
        &mut self,
        now: Instant,
        group: ElectionGroup<'_>,
        out: &mut Vec<CommandEffect>,
    ) -> Option<TargetOutcome> {
        match &self.phase {
            Phase::Stopping => {
                self.await_stop(now, group, out);
                None
            }
            Phase::AwaitingPeer(_) => self.await_peer(now, group, out),
            Phase::Starting(abort) => {
                let is_up = group.is_fully_up();
                let is_over =
                    is_up || !group.is_master() || group.takeovers().is_start_stalled() || now >= self.until;
                is_over.then(|| match abort {
                    Some(abort) => TargetOutcome::RolledBack(abort.clone(), is_up),
                    None if is_up => TargetOutcome::IsMaster,
                    // The old master has refused the preemption, because one of its services failed to stop.
                    None if group.follows_a_master() => group.stays_backup(now),
                    None => TargetOutcome::NotStarted(group.takeovers().start_error()),
                })
            }
        }
    }

    fn await_stop(&mut self, now: Instant, group: ElectionGroup<'_>, out: &mut Vec<CommandEffect>) {
        let takeovers = group.takeovers();
        // A node that has lost its link or its lease meanwhile has released the VIP already.
        if group.is_master() {
            if takeovers.cannot_stop() && !self.force && !takeovers.can_be_fenced() {
                return self.undo(now, group, Abort::StopFailed(takeovers.stop_error()));
            }
            if !takeovers.is_stopped() {
                if now < self.until {
                    return;
                }
                if !self.is_final() {
                    return self.undo(now, group, Abort::StopTimedOut);
                }
            }
        }
        // With `Hold` this node takes the VIP back if no peer keeps it.
        let state = if self.is_final() { AdminState::Maintenance } else { AdminState::Hold };
        out.extend(group.release(self.final_state.with(state)));
        self.phase = Phase::AwaitingPeer(PeerWatch::default());
        let is_clean = group.is_master() && takeovers.is_stopped() && !takeovers.has_failed_stop();
        let is_brief = self.release && self.is_final() && is_clean;
        let brief =
            group.instances().map(|instance| instance.election().successor_wait()).max().filter(|_| is_brief);
        self.until = now + brief.unwrap_or_else(|| time_to_elect(group));
    }

    fn await_peer(
        &mut self,
        now: Instant,
        group: ElectionGroup<'_>,
        out: &mut Vec<CommandEffect>,
    ) -> Option<TargetOutcome> {
        let takeovers = group.takeovers();
        // The members of a sync group see the same peer under different addresses, so one member decides.
        let (&first, instance) = group.slots().iter().zip(group.instances()).next()?;
        let master = match (instance.state(), instance.adverts(now)) {
            // A master with a fault enters FAULT as soon as it releases the VIP.
            (State::Fault, AdvertStatus::From(address, priority)) => Some(Peer { address, priority }),
            _ => instance.election().backup().active_master(),
        };
        let Phase::AwaitingPeer(watch) = &mut self.phase else { return None };
        let change = watch.observe(master.map(|peer| peer.address));
        let abort = watch.last_failed().map_or(Abort::NoPeer, Abort::PeerFailed);
        if group.is_master() {
            self.undo(now, group, abort);
            return None;
        }
        match change {
            Some(PeerChange::Began) => {
                let may_fence = watch.has_changed_peer() || takeovers.has_failed_stop();
                let fencing = if may_fence { takeovers.time_to_fence() } else { Duration::ZERO };
                self.until = now + fencing + takeovers.time_to_start_or_resign() + group.election_timeout();
                self.start_extension = takeovers.start_extension();
            }
            Some(PeerChange::Failed) => {
                out.push(CommandEffect::DeferToBackups(first));
                self.until = now + time_to_elect(group);
            }
            Some(PeerChange::Exhausted) | None => {}
        }
        let is_confirmed = is_confirmed(watch, group);
        // A peer keeps advertising without the VIP if a failed start is followed by a failed stop.
        let is_stalled = !watch.has_announcement() && expects_announcement(group);
        if now >= self.until && is_stalled && master.is_some() && !self.is_final() {
            // Undoing the move would discard a slow start that the peer still allows.
            self.until = self.until + std::mem::take(&mut self.start_extension);
        }
        let is_late = now >= self.until;
        let Some(Peer { address: peer, priority }) = master.filter(|_| change != Some(PeerChange::Exhausted))
        else {
            if master.is_none() && !is_late {
                return None;
            }
            if self.is_final() {
                return Some(TargetOutcome::ForcedOut(abort));
            }
            out.push(group.set_state(AdminOverride::default()));
            return Some(TargetOutcome::RolledBack(abort, false));
        };
        if !(is_late || (is_confirmed && takeovers.is_stopped())) {
            return None;
        }
        if is_stalled && !self.is_final() {
            out.push(group.set_state(AdminOverride::default()));
            return Some(TargetOutcome::RolledBack(Abort::PeerStalled(peer), false));
        }
        out.push(group.set_state(self.final_state.clone()));
        let failback = group.failback(&self.final_state);
        Some(if is_stalled {
            TargetOutcome::ForcedOut(Abort::PeerStalled(peer))
        } else if is_confirmed {
            TargetOutcome::Moved(Some((peer, priority)), now.since(self.since), failback)
        } else {
            TargetOutcome::Unconfirmed {
                peer,
                priority,
                is_conclusive: !takeovers.retries_in_place(),
                failback,
            }
        })
    }

    /// Rolls the switchover back by starting the services on this node again. The instances are still MASTER,
    /// in the default administrative state.
    fn undo(&mut self, now: Instant, group: ElectionGroup<'_>, abort: Abort) {
        if let Some(takeover) = group.takeovers().with_services().next() {
            let name = takeover.name();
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
        *self = Self { phase: Phase::Starting(Some(abort)), ..Self::starting(now, group) };
    }
}

/// Whether the peer has confirmed, by its readiness announcements, that it has started all services that the
/// switchover moves.
fn is_confirmed(watch: &PeerWatch, group: ElectionGroup<'_>) -> bool {
    let mut takeovers = group.takeovers().with_services();
    takeovers.all(|takeover| takeover.members().iter().any(|slot| watch.is_confirmed(group.id(*slot))))
}

/// Whether the new master's gratuitous ARP or neighbour advertisements are expected to reach this node. They
/// are not expected with unicast VRRP, which is common on networks without broadcast.
fn expects_announcement(group: ElectionGroup<'_>) -> bool {
    group.instances().any(|instance| {
        matches!(instance.settings().transport, Transport::Multicast { .. })
            && !instance.vips().announceable().is_empty()
    })
}

/// Returns how long a backup may need to start advertising. This includes the lease TTL, because a dead
/// master's lease has to expire first.
fn time_to_elect(group: ElectionGroup<'_>) -> Duration {
    group.election_timeout() + group.takeovers().lease_ttl()
}
