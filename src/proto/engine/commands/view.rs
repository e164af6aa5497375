//! The engine state that operator commands read, and the changes that they request from the engine.

use std::time::Duration;

use vrrpd_model::config::{Model, Preemption, VrrpInstance};
use vrrpd_model::units::{Instant, Priority};

use super::admin::AdminStateTable;
use super::message::{AdminOverride, CurrentMaster, DegradedPeer, Failback, TargetOutcome};
use super::weights::degraded_priorities;
use crate::engine::group::SyncGroups;
use crate::engine::instances::InstanceTable;
use crate::takeover::coordinator::{Coordinator, Selection, TakeoverEntry};
use crate::vrrp::{
    AdminState, AdvertStatus, Conflict, Instance, InstanceId, Slot, State, SwitchoverRole, fast_handover,
    may_move_cloud_address,
};

/// How long the node that holds the lease may take to notice a preemption request in etcd.
const PREEMPTION_NOTICE_TIME: Duration = Duration::from_secs(3);

/// A change that an operator command requests from the engine.
#[derive(Debug)]
pub(in crate::engine) enum CommandEffect {
    /// Set the administrative state of the instances.
    SetState(Vec<Slot>, AdminOverride),
    /// Release the VIPs of the instances for a peer. Must follow the `SetState` that stops them from preempting.
    Release(Vec<Slot>),
    /// Like `Release`, but keep the VIPs until a peer has them. The wait for that peer ends at the given time.
    Offer(Vec<Slot>, Instant),
    /// Set the part that the instance plays in a switchover.
    SetSwitchoverRole(Slot, SwitchoverRole),
    /// Take the VIPs of the instances back from a peer. Must follow the `SetState` that restores their priority.
    Reclaim(Vec<Slot>),
    /// Keep the instances out of the election until a poll can have shown the successor that they do not hear.
    AwaitReportedMaster(Vec<Slot>),
    /// Reset the connections that these backups still drain.
    EndDrains(Vec<InstanceId>),
    /// Announce the instance's VIPs again.
    Announce(Slot),
    /// Let other backups become MASTER before the instance does.
    DeferToBackups(Slot),
    /// Rebuild the socket filter for peers' gratuitous ARP and neighbour advertisements, because the set of
    /// VIPs to watch has changed.
    RefreshClaimFilter,
}

/// A read-only view of the engine's configuration, instances and sync groups, for executing operator commands.
#[derive(Clone, Copy)]
pub(in crate::engine) struct CommandView<'a> {
    pub(in crate::engine) model: &'a Model,
    pub(in crate::engine) instances: &'a InstanceTable,
    pub(in crate::engine) groups: &'a SyncGroups,
    pub(in crate::engine) admin: &'a AdminStateTable,
    pub(in crate::engine) takeovers: &'a Coordinator,
}

/// The instances that a command moves together: a sync group, or one instance that is in none.
#[derive(Clone, Copy)]
pub(super) struct ElectionGroup<'a> {
    view: CommandView<'a>,
    slots: &'a [Slot],
}

impl<'a> ElectionGroup<'a> {
    pub(super) fn new(view: CommandView<'a>, slots: &'a [Slot]) -> Self {
        Self { view, slots }
    }

    pub(super) fn slots(self) -> &'a [Slot] {
        self.slots
    }

    pub(super) fn ids(self) -> impl Iterator<Item = InstanceId> {
        self.slots.iter().map(move |slot| self.id(*slot))
    }

    pub(super) fn id(self, slot: Slot) -> InstanceId {
        self.view.instances.id(slot)
    }

    pub(super) fn instances(self) -> impl Iterator<Item = &'a Instance> {
        self.slots.iter().map(move |slot| &self.view.instances[*slot])
    }

    pub(super) fn takeovers(self) -> Selection<'a> {
        self.view.takeovers.select(self.slots)
    }

    /// Returns a request to the engine to set the administrative state of the instances that a command targets.
    pub(super) fn set_state(self, state: AdminOverride) -> CommandEffect {
        CommandEffect::SetState(self.slots.to_vec(), state)
    }

    /// Returns the engine requests for a move: set the instances' administrative state, then release their VIPs.
    pub(super) fn release(self, state: AdminOverride) -> [CommandEffect; 2] {
        [self.set_state(state), CommandEffect::Release(self.slots.to_vec())]
    }

    /// Like [`Self::release`], for instances that keep their VIPs until a peer has them (`fast_handover`). The
    /// wait for that peer counts from `start`.
    pub(super) fn offer(self, start: Instant, state: AdminOverride) -> [CommandEffect; 2] {
        let elections = self.instances().map(Instance::election);
        let wait = elections
            .map(|election| fast_handover::time_to_successor(election).max(election.successor_wait()))
            .max();
        [self.set_state(state), CommandEffect::Offer(self.slots.to_vec(), start + wait.unwrap_or_default())]
    }

    pub(super) fn can_offer_vips(self, now: Instant) -> bool {
        self.instances().all(|member| fast_handover::is_possible(member.election(), now))
    }

    pub(super) fn is_stalled(self, now: Instant) -> bool {
        self.instances().any(|member| member.election().is_stalled(now))
    }

    /// Whether a poll shows a master whose adverts do not arrive.
    pub(super) fn has_reported_master(self) -> bool {
        self.ids().any(|id| self.view.admin.unheard().reported_master(id).is_some())
    }

    /// Whether every instance hears a master with a lower priority.
    pub(super) fn outranks_master(self) -> bool {
        self.instances()
            .map(Instance::election)
            .all(|election| election.master().is_some_and(|master| master.priority < election.priority()))
    }

    /// Returns when the current step of a `fast_handover` ends, if one is in progress.
    pub(super) fn handover_deadline(self) -> Option<Instant> {
        self.instances().filter_map(|member| Some(member.election().handover()?.deadline())).max()
    }

    /// Whether every instance is a backup that accepts a current master.
    pub(super) fn follows_a_master(self) -> bool {
        self.instances().all(|member| member.election().backup().follows_a_master())
    }

    /// Returns the engine requests that give each instance the part that `of` derives for it.
    pub(super) fn set_switchover_role(self, of: impl Fn(&Instance) -> SwitchoverRole) -> Vec<CommandEffect> {
        let members = self.slots.iter().zip(self.instances());
        members.map(|(slot, instance)| CommandEffect::SetSwitchoverRole(*slot, of(instance))).collect()
    }

    /// Returns the peer that is taking over, if its priority for any instance suggests that its checks are failing.
    pub(super) fn degraded_peer(self) -> Option<DegradedPeer> {
        self.instances().find_map(|instance| {
            let (address, priority) = match instance.election().switchover_role() {
                SwitchoverRole::Refused(address, priority) => (address, priority),
                SwitchoverRole::Leaving { refuses, .. } => {
                    let master = instance
                        .election()
                        .backup()
                        .active_master()
                        .filter(|peer| refuses.contains(peer.priority))?;
                    (master.address, master.priority)
                }
                SwitchoverRole::Idle | SwitchoverRole::Reclaiming { .. } => return None,
            };
            Some(DegradedPeer { address, priority, floor: degraded_priorities(instance.settings()).floor() })
        })
    }

    /// Whether a successor must have all VIPs of `instance`, because no `# vrrpd: allow` comment permits a difference.
    pub(super) fn needs_all_vips(self, instance: &Instance) -> bool {
        !self.view.model.allowed_lints.allows("addresses-differ", &instance.settings().name)
    }

    /// Whether a `# vrrpd: allow` comment permits other nodes to lack members of a sync group.
    pub(super) fn allows_other_groups(self) -> bool {
        self.view.model.allowed_lints.allows_anywhere("groups-differ")
    }

    /// Whether a notify script may move a cloud address to whichever node has last entered MASTER.
    pub(super) fn may_move_cloud_address(self) -> bool {
        let CommandView { instances, groups, .. } = self.view;
        self.slots
            .iter()
            .any(|slot| may_move_cloud_address(instances[*slot].settings(), groups.scripts(*slot)))
    }

    /// Whether an instance with weighted checks has not received its new master's priority yet.
    pub(super) fn awaits_priority(self) -> bool {
        self.instances().any(|instance| {
            matches!(instance.election().switchover_role(), SwitchoverRole::Leaving { refuses, .. } if !refuses.is_empty())
                && instance.state() == State::Backup
                && instance.election().backup().active_master().is_none()
        })
    }

    /// Returns the maintenance that an operator has set for one of the instances, if any.
    pub(super) fn maintenance(self) -> Option<&'a AdminOverride> {
        self.ids()
            .filter_map(|id| self.view.admin.get(id))
            .find(|entry| entry.state == AdminState::Maintenance)
    }

    /// Returns the administrative state of a node that is unserving.
    pub(super) fn unserving(self) -> Option<AdminOverride> {
        Some(self.admin_override()).filter(AdminOverride::is_unserving)
    }

    /// Returns the most restrictive administrative state among the instances, with its author, reason and time limit.
    pub(super) fn admin_override(self) -> AdminOverride {
        let overrides = self.ids().filter_map(|id| self.view.admin.get(id));
        overrides.max_by_key(|entry| entry.state).cloned().unwrap_or_default()
    }

    /// Whether the instance, or any member of its sync group, is MASTER.
    pub(super) fn is_master(self) -> bool {
        self.instances().any(|member| member.is_master())
    }

    /// Whether the VRRP instances that an operator command targets hold their VIPs and have started all services.
    pub(super) fn is_fully_up(self) -> bool {
        self.instances().any(|member| member.election().reported_state() == State::Master)
            && self.takeovers().is_started()
    }

    /// Returns the most restrictive administrative state among the VRRP instances that an operator command targets.
    pub(super) fn admin_state(self) -> AdminState {
        self.ids().map(|id| self.view.admin.state(id)).max().unwrap_or_default()
    }

    /// Returns the peer that is MASTER, whether this node accepts that peer or is about to preempt it.
    pub(super) fn current_master(self) -> CurrentMaster {
        self.instances()
            .find_map(|instance| instance.election().master())
            .or_else(|| self.instances().find_map(|instance| instance.election().backup().preempted_master()))
            .map(Into::into)
    }

    /// Returns the master whose adverts any of the instances receives, even in FAULT.
    pub(super) fn adverts(self, now: Instant) -> AdvertStatus {
        let rank = |adverts: &AdvertStatus| match adverts {
            AdvertStatus::From(..) => 0,
            AdvertStatus::Unknown => 1,
            AdvertStatus::Absent => 2,
        };
        self.instances()
            .map(|instance| instance.adverts(now))
            .min_by_key(rank)
            .unwrap_or(AdvertStatus::Unknown)
    }

    pub(super) fn is_in_fault(self) -> bool {
        self.instances().any(|instance| instance.state() == State::Fault)
    }

    /// Returns a conflict which shows that another node is MASTER as well as this one.
    pub(super) fn split_brain(self) -> Option<Conflict> {
        let mut conflicts = self.instances().flat_map(Instance::conflicts).map(|(_, conflict)| conflict);
        conflicts.find(|conflict| self.is_master() && conflict.shows_master())
    }

    /// Returns the lowest effective priority among the VRRP instances that an operator command targets.
    pub(super) fn priority(self) -> Priority {
        self.instances().map(|instance| instance.election().priority()).min().unwrap_or(Priority::clamped(1))
    }

    /// Whether all VRRP instances that an operator command targets use preemption.
    pub(super) fn preempts(self) -> bool {
        self.settings().all(|settings| settings.preemption != Preemption::Never)
    }

    /// Whether any VRRP instance that an operator command targets is the address owner (priority 255).
    pub(super) fn has_owner(self) -> bool {
        self.settings().any(|settings| settings.priority.is_owner())
    }

    /// Whether any of the instances needs an etcd lease to be MASTER.
    pub(super) fn needs_lease(self) -> bool {
        let takeovers = self.view.takeovers;
        self.slots.iter().any(|slot| takeovers.of_member(*slot).is_some_and(TakeoverEntry::needs_lease))
    }

    /// Returns how long this node may need to preempt a peer.
    pub(super) fn return_timeout(self) -> Duration {
        // With a lease, the peer reads the request from etcd, finishes a running start and stops its services.
        let lease =
            self.needs_lease().then(|| self.takeovers().time_for_peer_to_stop() + PREEMPTION_NOTICE_TIME);
        self.election_timeout() + lease.unwrap_or_default()
    }

    /// Returns how long a backup with the same configuration may need to become MASTER: its master-down interval, its
    /// `preempt_delay`, and the time that a slow etcd may add.
    pub(super) fn election_timeout(self) -> Duration {
        let timeout = |settings: &VrrpInstance| {
            let delay = match settings.preemption {
                Preemption::Delayed(delay) => delay,
                Preemption::Immediate | Preemption::Never => Duration::ZERO,
            };
            let adverts = u32::from(settings.down_timer_adverts) + 1;
            settings.advert_interval.duration() * adverts + Duration::from_secs(1) + delay
        };
        self.settings().map(timeout).max().unwrap_or_default() + self.takeovers().move_extension()
    }

    /// Returns the command that moves the VIPs back to this node after a switchover that ended in the
    /// administrative state `state`.
    pub(super) fn failback(self, AdminOverride { state, info, .. }: &AdminOverride) -> Failback {
        let outranks_peer = self.current_master().is_some_and(|(_, theirs)| theirs < self.priority());
        match state {
            AdminState::Maintenance if info.until_boot => Failback::MaintenanceOffOrBoot,
            AdminState::Maintenance => {
                info.until.map_or(Failback::MaintenanceOff, Failback::MaintenanceOffOrAt)
            }
            _ if self.preempts() && outranks_peer => Failback::SwitchoverBack,
            _ => Failback::SwitchoverOnPeer,
        }
    }

    /// Returns the outcome of an operator command that is refused because its VRRP instances are not MASTER.
    pub(super) fn not_master(self, now: Instant) -> TargetOutcome {
        let states = self.instances().map(Instance::state);
        let state = states.reduce(|first, next| if first == State::Fault { first } else { next });
        TargetOutcome::NotMaster(state.unwrap_or(State::Init), self.adverts(now))
    }

    /// Returns the outcome of a `switchover --back` command after which this node's VRRP instances are not MASTER.
    pub(super) fn stays_backup(self, now: Instant) -> TargetOutcome {
        if self.is_in_fault() {
            TargetOutcome::StaysInFault(self.adverts(now))
        } else {
            TargetOutcome::StaysBackup(self.priority(), self.adverts(now))
        }
    }

    fn settings(self) -> impl Iterator<Item = &'a VrrpInstance> {
        self.slots.iter().map(move |slot| &*self.view.model.instances[*slot])
    }
}
