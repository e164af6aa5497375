//! Addresses on their way to another node because an operator wants it, and back: what is waited for, and for how long.

use std::sync::Arc;
use std::time::Duration;

use tracing::info;
use vrrpd_model::config::Preemption;
use vrrpd_model::units::{IfIndex, Instant};

use super::engine::Engine;
use super::service_move::ServiceMove;
use super::steering::{Ending, Ordered, Steer, WayBack};
use super::{Action, InstanceId};
use crate::packet::ReceivedClaim;
use crate::vrrp::{Announcement, Duty, State};

/// How long it may take until who has a lease knows that a better node asks for it.
const ASKING: Duration = Duration::from_secs(3);

/// An order that is under way for an instance or a whole sync group.
#[derive(Debug)]
pub(super) struct Switchover {
    pub(super) number: u32,
    name: Arc<str>,
    pub(super) members: Vec<InstanceId>,
    stage: Stage,
    since: Instant,
    /// After that it is over, whatever has happened.
    until: Instant,
    /// What it has to do when another node serves.
    then: Ordered,
    /// Leaves in the end, even to nobody.
    force: bool,
    /// Something has happened to a member since it was looked after.
    touched: bool,
    /// What came of other parts of the same order.
    pub(super) endings: Vec<(Arc<str>, Ending)>,
}

#[derive(Debug)]
enum Stage {
    /// The instances have services; the move has its own phases and deadlines.
    Services(ServiceMove),
    /// This node is MASTER, and its takeover without services comes to rest.
    Clearing,
    /// We serve, with the lowest priority, until a backup claims.
    Yielding,
    /// We have released everything, and take it back if nobody comes.
    Released,
    /// We are to be MASTER again.
    Returning,
}

impl Switchover {
    pub(super) fn deadline(&self) -> Instant {
        self.service_move().map_or(self.until, ServiceMove::deadline)
    }

    /// Whether the VIP has been released and the command only waits for the peer's services.
    pub(super) fn awaits_peer(&self) -> bool {
        self.service_move().is_some_and(ServiceMove::awaits_peer)
    }

    fn is_clearing(&self) -> bool {
        matches!(self.stage, Stage::Clearing) || self.service_move().is_some_and(ServiceMove::is_stopping)
    }

    fn service_move(&self) -> Option<&ServiceMove> {
        match &self.stage {
            Stage::Services(services) => Some(services),
            Stage::Clearing | Stage::Yielding | Stage::Released | Stage::Returning => None,
        }
    }

    pub(super) fn touch(&mut self, id: InstanceId) {
        self.touched |= self.members.contains(&id);
    }
}

impl Engine {
    /// Lets another node take over from these members, who serve; answers what came of it if that is known at once.
    #[expect(clippy::too_many_arguments, reason = "an order has many parts")]
    pub(super) fn begin_switchover(
        &mut self,
        now: Instant,
        order: &Steer,
        name: &Arc<str>,
        members: &[usize],
        [release, force]: [bool; 2],
        then: Duty,
        out: &mut Vec<Action>,
    ) -> Option<Ending> {
        // `switchover --force` overrides a failed stop and an unmanaged service. `maintenance --force` also leaves the VIP to no node.
        let is_final = force && then == Duty::Maintenance;
        if !is_final && self.is_bound_to(members) {
            return Some(Ending::NoStore);
        }
        if !force && let Some(service) = self.unmanaged_service(members) {
            return Some(Ending::Unmanaged(service));
        }
        if !is_final && let Some(error) = self.grant_error(members) {
            return Some(Ending::NoGrant(error));
        }
        if release && is_final && !self.runs_services(members) {
            self.set_duty(now, members, order.with(then), out);
            return Some(Ending::InMaintenance(None));
        }
        // Others with `nopreempt` respect any priority, and an owner has only the one.
        let must_release = members.iter().any(|slot| {
            let settings = &self.model.instances[*slot];
            settings.preemption == Preemption::Never || settings.priority.is_owner()
        });
        let stage = if self.runs_services(members) {
            Stage::Services(self.move_services(now, members, order.with(then), force))
        } else if self.has_services(members) {
            Stage::Clearing
        } else if release || must_release {
            Stage::Released
        } else {
            Stage::Yielding
        };
        info!("({name}) another node is to take over");
        match stage {
            Stage::Services(_) => out.push(Action::RefreshClaimFilter),
            Stage::Clearing => {}
            Stage::Released => self.hand_over(now, members, order.with(Duty::Hold), out),
            Stage::Yielding | Stage::Returning => {
                self.set_duty(now, members, order.with(Duty::Yielding), out)
            }
        }
        self.wait_for(now, order, name, members, stage, order.with(then), is_final);
        None
    }

    /// The same for the way back, for members that are no longer held.
    pub(super) fn begin_return(
        &mut self,
        now: Instant,
        order: &Steer,
        name: &Arc<str>,
        members: &[usize],
    ) -> Option<Ending> {
        if self.is_fully_up(members) {
            return Some(Ending::Serves);
        }
        let never_preempts = |slot: &usize| self.model.instances[*slot].preemption == Preemption::Never;
        if !self.serves(members) && members.iter().any(never_preempts) {
            return Some(Ending::StaysBackup(self.priority(members), self.heard(members)));
        }
        self.wait_for(now, order, name, members, Stage::Returning, Ordered::default(), false);
        None
    }

    #[expect(clippy::too_many_arguments, reason = "an order has many parts")]
    fn wait_for(
        &mut self,
        now: Instant,
        order: &Steer,
        name: &Arc<str>,
        members: &[usize],
        stage: Stage,
        then: Ordered,
        force: bool,
    ) {
        let election = self.election_timeout(members);
        let clears = match stage {
            Stage::Clearing => self.time_to_clear(members),
            // The peer reads the request from etcd, finishes a running start and stops its services.
            Stage::Returning if members.iter().any(|slot| self.needs_lease(*slot)) => {
                self.time_to_clear(members) + ASKING
            }
            Stage::Services(_) | Stage::Yielding | Stage::Released | Stage::Returning => Duration::ZERO,
        };
        self.steering.switchovers.push(Switchover {
            number: order.number,
            name: name.clone(),
            members: members.iter().map(|slot| self.routers[*slot].id).collect(),
            stage,
            since: now,
            until: now + election + clears,
            then,
            force,
            touched: true,
            endings: Vec::new(),
        });
    }

    /// Gives everything up for another node to take.
    pub(super) fn hand_over(
        &mut self,
        now: Instant,
        members: &[usize],
        hold: Ordered,
        out: &mut Vec<Action>,
    ) {
        self.set_duty(now, members, hold, out);
        for slot in members {
            self.order_alone(*slot, out, |instance, orders| instance.hand_over(now, orders));
        }
        members.first().into_iter().for_each(|slot| self.tell_group(*slot, out));
    }

    /// Whether the services of these members are to stop, so that another node can take over.
    pub(super) fn is_clearing_for_others(&self, members: &[usize]) -> bool {
        let clearing = self.steering.switchovers.iter().filter(|one| one.is_clearing());
        clearing
            .flat_map(|one| &one.members)
            .any(|id| members.iter().any(|slot| self.routers[*slot].id == *id))
    }

    /// Whether a command with `--force` is stopping the services of `members`.
    pub(super) fn is_forced_to_clear(&self, members: &[usize]) -> bool {
        let is_forced =
            |one: &&Switchover| one.is_clearing() && one.service_move().is_some_and(ServiceMove::is_forced);
        let mut ids = self.steering.switchovers.iter().filter(is_forced).flat_map(|one| &one.members);
        ids.any(|id| members.iter().any(|slot| self.routers[*slot].id == *id))
    }

    /// Whether an operator waits for these members to serve again.
    pub(super) fn is_ordered_back(&self, members: &[usize]) -> bool {
        let returning = self.steering.switchovers.iter().filter(|one| matches!(one.stage, Stage::Returning));
        returning
            .flat_map(|one| &one.members)
            .any(|id| members.iter().any(|slot| self.routers[*slot].id == *id))
    }

    /// How long a backup may take that is configured as we are: until it has missed its master, after the delay that it may
    /// have before it takes over from a worse one.
    fn takeover_timeout(&self, slot: usize) -> Duration {
        let settings = &self.model.instances[slot];
        let delay = match settings.preemption {
            Preemption::Delayed(delay) => delay,
            Preemption::Immediate | Preemption::Never => Duration::ZERO,
        };
        let adverts = u32::from(settings.down_timer_adverts) + 1;
        settings.advert_interval.duration() * adverts + Duration::from_secs(1) + delay
    }

    /// The longest [`Self::takeover_timeout`] of `members`, plus the time that a slow etcd may add.
    pub(super) fn election_timeout(&self, members: &[usize]) -> Duration {
        members.iter().map(|slot| self.takeover_timeout(*slot)).max().unwrap_or_default()
            + self.handover_extension(members)
    }

    /// The command that moves the VIP back to `members`, which have handed it over and now have `duty`.
    pub(super) fn way_back(&self, members: &[usize], duty: Duty) -> WayBack {
        let preempts = members.iter().all(|slot| self.model.instances[*slot].preemption != Preemption::Never);
        let outranks_peer = self.heard(members).is_some_and(|(_, theirs)| theirs < self.priority(members));
        // Only a lease makes a preempting node wait until the peer has stopped its services.
        let is_orderly = !self.runs_services(members) || members.iter().all(|slot| self.needs_lease(*slot));
        match duty {
            Duty::Maintenance => WayBack::MaintenanceOff,
            _ if preempts && outranks_peer && is_orderly => WayBack::SwitchoverBack,
            _ => WayBack::SwitchoverOnPeer,
        }
    }

    /// The VIPs of all moves with services, whose announcements by the peer are needed as confirmation.
    pub fn moving_vips(&self) -> impl Iterator<Item = &Announcement> {
        let moves = self.steering.switchovers.iter().filter(|one| one.service_move().is_some());
        let routers =
            moves.flat_map(|one| self.routers.iter().filter(|router| one.members.contains(&router.id)));
        routers.flat_map(|router| router.instance.announceable())
    }

    /// Passes another host's announcement to the moves that wait for a peer.
    pub(super) fn record_peer_announcement(&mut self, interface: IfIndex, received: &ReceivedClaim) {
        // The MAC address is not compared: with `use_vmac` all nodes have the same one.
        let is_it = |vip: &Announcement| vip.interface == interface && vip.address == received.claim.address;
        for one in &mut self.steering.switchovers {
            let Stage::Services(services) = &mut one.stage else { continue };
            let Some(watch) = services.watch() else { continue };
            for router in self.routers.iter().filter(|router| one.members.contains(&router.id)) {
                if router.instance.announceable().iter().any(is_it) {
                    watch.record(router.id, received.kind);
                }
            }
        }
    }

    /// Ends the commands that are in progress for `members`.
    pub(super) fn cancel_switchovers(&mut self, members: &[usize], out: &mut Vec<Action>) {
        for slot in members {
            let id = self.routers[*slot].id;
            if let Some(place) = self.steering.switchovers.iter().position(|one| one.members.contains(&id)) {
                let one = self.steering.switchovers.remove(place);
                self.report(one, Ending::Cancelled, out);
            }
        }
    }

    /// Advances all commands after an event. Returns whether takeovers have to react.
    pub(super) fn look_after_switchovers(&mut self, now: Instant, out: &mut Vec<Action>) -> bool {
        let actions = out.len();
        let has_begun = self.run_deferred(now, out);
        let mut has_stopped_clearing = false;
        let mut place = 0;
        while let Some(one) = self.steering.switchovers.get_mut(place) {
            // Progress of services does not mark a command as touched.
            if !std::mem::take(&mut one.touched) && now < one.deadline() && one.service_move().is_none() {
                place += 1;
                continue;
            }
            let mut one = self.steering.switchovers.remove(place);
            let was_clearing = one.is_clearing();
            let ending = self.advance(now, &mut one, out);
            has_stopped_clearing |= was_clearing && !one.is_clearing();
            match ending {
                Some(ending) => self.report(one, ending, out),
                None => {
                    self.steering.switchovers.insert(place, one);
                    place += 1;
                }
            }
        }
        has_begun || has_stopped_clearing || out.len() > actions
    }

    /// Advances one command, and returns its outcome when it is over.
    fn advance(&mut self, now: Instant, one: &mut Switchover, out: &mut Vec<Action>) -> Option<Ending> {
        let members: Vec<usize> =
            (0..self.routers.len()).filter(|slot| one.members.contains(&self.routers[*slot].id)).collect();
        if members.is_empty() {
            return Some(Ending::Gone);
        }
        match one.stage {
            Stage::Clearing if self.is_clear(&members) && self.serves(&members) => {
                one.stage = Stage::Released;
                one.since = now;
                one.until = now + self.election_timeout(&members);
                self.hand_over(
                    now,
                    &members,
                    Ordered { duty: Duty::Hold, remark: one.then.remark.clone() },
                    out,
                );
            }
            Stage::Returning if self.serves(&members) && self.runs_services(&members) => {
                one.stage = Stage::Services(self.await_own_start(now, &members));
            }
            _ => {}
        }
        if let Stage::Services(services) = &mut one.stage {
            let has_left = services.awaits_peer();
            let ending = self.advance_move(now, services, &members, out)?;
            if has_left && self.has_failed_stop(&members) {
                let is_accepted = services.is_forced() || self.can_be_fenced(&members);
                let warning = Ending::LeftRunning { error: self.stop_error(&members), is_accepted };
                one.endings.push((one.name.clone(), warning));
            }
            return Some(ending);
        }
        let ending = self.come_of(now, one, &members)?;
        Some(self.end_switchover(now, one, &members, ending, out))
    }

    /// Answers a command that has been removed from the list.
    fn report(&mut self, one: Switchover, ending: Ending, out: &mut Vec<Action>) {
        if one.service_move().is_some() {
            out.push(Action::RefreshClaimFilter);
        }
        let endings = one.endings.into_iter().chain([(one.name, ending)]).collect();
        self.answer(one.number, endings);
    }

    /// `None` as long as it is under way.
    fn come_of(&self, now: Instant, one: &Switchover, members: &[usize]) -> Option<Ending> {
        let (serves, heard, late) = (self.serves(members), self.heard(members), now >= one.until);
        let took = now.since(one.since);
        let handed_over = |gap| Ending::HandedOver(heard, gap, self.way_back(members, one.then.duty));
        match one.stage {
            Stage::Services(_) => None,
            Stage::Clearing | Stage::Yielding if serves => late.then_some(Ending::NobodyCame(took, false)),
            Stage::Released if serves => Some(Ending::NobodyCame(took, true)),
            // It may have lost its link or its lease meanwhile.
            Stage::Clearing | Stage::Yielding | Stage::Released if heard.is_none() => {
                late.then(|| self.not_master(members))
            }
            Stage::Clearing | Stage::Yielding => Some(handed_over(Duration::ZERO)),
            Stage::Released => {
                let is_settled = |slot: &usize| {
                    let instance = &self.routers[*slot].instance;
                    instance.follows_a_master() || instance.state() == State::Fault
                };
                (late || members.iter().all(is_settled)).then(|| handed_over(took))
            }
            Stage::Returning if serves => Some(Ending::Serves),
            Stage::Returning => late.then(|| Ending::StaysBackup(self.priority(members), heard)),
        }
    }

    /// Gives the members the duty that follows.
    fn end_switchover(
        &mut self,
        now: Instant,
        one: &Switchover,
        members: &[usize],
        ending: Ending,
        out: &mut Vec<Action>,
    ) -> Ending {
        let duty = match ending {
            Ending::HandedOver(..) => one.then.clone(),
            Ending::NobodyCame(..) | Ending::NotMaster(..) if one.force => one.then.clone(),
            Ending::NobodyCame(..) | Ending::NotMaster(..) => Ordered::default(),
            _ => return ending,
        };
        self.set_duty(now, members, duty, out);
        match ending {
            Ending::NobodyCame(..) | Ending::NotMaster(..) if one.force => Ending::InMaintenance(None),
            // Only now has a node that was yielding its own priority again.
            Ending::HandedOver(heard, gap, _) => {
                Ending::HandedOver(heard, gap, self.way_back(members, one.then.duty))
            }
            ending => ending,
        }
    }
}
