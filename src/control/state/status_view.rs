//! Converts the parts of an instance's status to their API form.

use vrrpd_model::units::{Instant, master_down};
use vrrpd_proto::engine::{Contribution, InstanceStatus};
use vrrpd_proto::takeover::fence::FenceProblem;
use vrrpd_proto::vrrp::{AdminState, AdvertStatus, State};

use super::description::InstanceDescription;
use crate::api::{
    Address, AdminStatus, Conflict, FenceStatus, Master, NoLease, PendingService, WallClock, Weight,
};

/// An instance with the status that the VRRP process has reported.
pub(super) struct StatusView<'a> {
    described: &'a InstanceDescription,
    status: &'a InstanceStatus,
    clock: WallClock,
}

impl<'a> StatusView<'a> {
    pub(super) fn new(
        described: &'a InstanceDescription,
        status: &'a InstanceStatus,
        clock: WallClock,
    ) -> Self {
        Self { described, status, clock }
    }

    fn is_master(&self) -> bool {
        self.status.state == State::Master
    }

    pub(super) fn master(&self) -> Option<Master> {
        let status = self.status;
        let (address, priority) = match (status.state, status.adverts) {
            (State::Master, _) => (status.source, status.priority),
            (State::Backup, _) => {
                let (address, priority) = status.master?;
                (Some(address), priority)
            }
            (State::Init | State::Fault, AdvertStatus::From(address, priority)) => (Some(address), priority),
            (State::Init | State::Fault, _) => return None,
        };
        Some(Master { address, priority: priority.get(), is_self: self.is_master() })
    }

    /// Returns the seconds without adverts after which the instance becomes MASTER, if nothing else is required.
    pub(super) fn takes_over_after(&self) -> Option<f64> {
        let status = self.status;
        let is_in_maintenance = self.admin_status(AdminState::Maintenance).is_some();
        if status.state != State::Backup || is_in_maintenance || status.abstains() || status.needs_lease {
            return None;
        }

        Some(
            master_down(status.priority, status.master_interval, self.described.down_timer_adverts)
                .as_secs_f64(),
        )
    }

    /// `is_unanswered` is set if a client probe gets no answer from the VIPs.
    pub(super) fn addresses(&self, is_unanswered: bool) -> Vec<Address> {
        let mut addresses = Vec::with_capacity(self.described.addresses.len());
        for (address, interface) in &self.described.addresses {
            addresses.push(Address {
                address: address.clone(),
                interface: interface.clone(),
                is_held: self.is_master(),
                is_served: self.is_master() && !is_unanswered,
            });
        }
        addresses
    }

    /// Returns who put the instance into the administrative state `kind`, and when. Returns `None` if the
    /// instance is not in that state.
    pub(super) fn admin_status(&self, kind: AdminState) -> Option<Box<AdminStatus>> {
        let active = self.status.admin_override.as_ref().filter(|active| active.state == kind)?;
        let mut admin = AdminStatus::from(&*active.info);
        // A switchover hold always ends with a reboot.
        admin.until_boot |= kind == AdminState::Hold;
        Some(Box::new(admin))
    }

    pub(super) fn conflicts(&self) -> Vec<Conflict> {
        let mut conflicts = Vec::new();
        for (since, conflict) in &self.status.conflicts {
            conflicts.push(Conflict {
                kind: conflict.code().to_owned().into(),
                with: conflict.peer(),
                since: self.clock.at(*since),
                detail: conflict.to_string(),
            });
        }
        conflicts
    }

    pub(super) fn pending_service(&self) -> Option<Box<PendingService>> {
        let pending = self.status.pending.as_ref()?;
        Some(Box::new(PendingService {
            service: pending.service.clone(),
            task: pending.task.to_string(),
            since: self.clock.at(pending.since),
            until: self.clock.at(pending.until),
        }))
    }

    pub(super) fn missing_lease(&self) -> Option<Box<NoLease>> {
        let (since, blocker) = self.status.lease_blocker.as_ref()?;
        Some(Box::new(self.no_lease(*since, blocker.to_string())))
    }

    pub(super) fn etcd_error(&self) -> Option<Box<NoLease>> {
        let (since, error) = self.status.etcd_error.clone()?;
        Some(Box::new(self.no_lease(since, error)))
    }

    fn no_lease(&self, since: Instant, detail: String) -> NoLease {
        let no_master =
            self.status.lease_blocker.is_some() && !self.is_master() && !self.status.is_preempting;
        NoLease { detail, since: self.clock.at(since), no_master }
    }

    pub(super) fn fence(&self, problem: Option<&FenceProblem>) -> Option<Box<FenceStatus>> {
        let FenceProblem { since, node, detail } = problem?.clone();
        Some(Box::new(FenceStatus { node, detail, since: self.clock.at(since) }))
    }
}

pub(super) fn weight(contribution: &Contribution) -> Weight {
    Weight { tracked: contribution.tracked.clone(), weight: contribution.weight }
}
