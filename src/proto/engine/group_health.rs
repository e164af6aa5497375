//! Judges for the drains whether the members of an election group can serve their connections.

use vrrpd_model::units::Instant;

use super::assessor::Assessor;
use super::environment::Environment;
use super::group::SyncGroups;
use super::impairments::ImpairmentTable;
use super::instances::InstanceTable;
use crate::drain::{GroupCondition, Health};
use crate::vrrp::{HiccupCause, Slot};

/// The members of one election group, at one moment.
pub(super) struct GroupHealth<'a> {
    members: Vec<Slot>,
    instances: &'a InstanceTable,
    impairments: &'a ImpairmentTable,
}

impl<'a> GroupHealth<'a> {
    pub(super) fn of(
        slot: Slot,
        instances: &'a InstanceTable,
        groups: &SyncGroups,
        impairments: &'a ImpairmentTable,
    ) -> Self {
        Self { members: groups.election_group(slot), instances, impairments }
    }

    /// Returns the health of the worst member.
    pub(super) fn health(&self, assessor: &Assessor<'_>, cx: &Environment<'_>) -> Health {
        let mut health = Health::Healthy;
        for &member in &self.members {
            let (id, family) = (self.instances.id(member), self.instances[member].settings().family);
            let host = assessor.host_view(member);
            health = health.worse(self.impairments.health(cx.now, id, family, &cx.model.role_checks, &host));
        }
        health
    }

    pub(super) fn condition(&self, assessor: &Assessor<'_>, cx: &Environment<'_>) -> GroupCondition {
        let mut condition = GroupCondition::new(self.health(assessor, cx));
        for &member in &self.members {
            let has_penalty = self.impairments.penalties(self.instances.id(member)).next().is_some();
            condition.add_member(self.instances[member].election(), has_penalty);
        }
        condition
    }

    /// Returns the newest failure of a member's check or link, with its start time.
    pub(super) fn possible_hiccup(&self) -> Option<(Instant, HiccupCause)> {
        let failures = self
            .members
            .iter()
            .filter_map(|member| self.impairments.possible_hiccup(self.instances.id(*member)));
        failures.max_by_key(|(since, _)| *since)
    }
}
