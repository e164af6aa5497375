//! What operators have commanded: the commands in progress, and the lasting states of instances and services.

use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;

use super::commands::{AdminStateTable, Clock, CommandView, Commands, OperatorReply, ServiceCommands};
use super::group::SyncGroups;
use super::instances::InstanceTable;
use crate::takeover::coordinator::{Coordinator, InstanceView};
use crate::vrrp::{AdminState, Instance, InstanceId, Slot};

/// The operator commands of one node, and their results.
#[derive(Debug, Default)]
pub(super) struct Operator {
    commands: Commands,
    admin: AdminStateTable,
    services: ServiceCommands,
}

impl Operator {
    pub(super) fn commands(&self) -> &Commands {
        &self.commands
    }

    pub(super) fn commands_mut(&mut self) -> &mut Commands {
        &mut self.commands
    }

    pub(super) fn admin(&self) -> &AdminStateTable {
        &self.admin
    }

    pub(super) fn admin_mut(&mut self) -> &mut AdminStateTable {
        &mut self.admin
    }

    pub(super) fn services(&self) -> &ServiceCommands {
        &self.services
    }

    pub(super) fn services_mut(&mut self) -> &mut ServiceCommands {
        &mut self.services
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[self.commands.deadline(), self.admin.deadline(), self.services.deadline()])
    }

    /// Whether there are replies to send, or states to save.
    pub(super) fn has_updates(&self) -> bool {
        self.commands.has_replies() || self.admin.has_changed() || self.services.has_changed()
    }

    /// Updates the time limits of commands after a change of the clocks.
    pub(super) fn synchronize(&mut self, clock: Clock) {
        self.admin.synchronize(clock);
        self.services.synchronize(clock);
    }

    pub(super) fn reply(&mut self, id: u32, reply: OperatorReply) {
        self.commands.reply(id, reply);
    }

    /// Replies to the commands for services that have ended.
    pub(super) fn finish_service_commands(&mut self, now: Instant, takeovers: &Coordinator) {
        for (id, reply) in self.services.take_replies(now, takeovers) {
            self.reply(id, OperatorReply::Service(reply));
        }
    }

    pub(super) fn commands_and_view<'a>(
        &'a mut self,
        model: &'a Model,
        instances: &'a InstanceTable,
        groups: &'a SyncGroups,
        takeovers: &'a Coordinator,
    ) -> (&'a mut Commands, CommandView<'a>) {
        (&mut self.commands, CommandView { model, instances, groups, admin: &self.admin, takeovers })
    }
}

/// The instances and the commands that move them, as the coordinator of the `vrrp_takeover` blocks sees them.
pub(super) struct TakeoverView<'a> {
    instances: &'a InstanceTable,
    operator: &'a Operator,
    unix_time: Duration,
}

impl<'a> TakeoverView<'a> {
    pub(super) fn new(instances: &'a InstanceTable, operator: &'a Operator, unix_time: Duration) -> Self {
        Self { instances, operator, unix_time }
    }
}

impl InstanceView for TakeoverView<'_> {
    fn count(&self) -> usize {
        self.instances.len()
    }

    fn instance(&self, slot: Slot) -> &Instance {
        &self.instances[slot]
    }

    fn id(&self, slot: Slot) -> InstanceId {
        self.instances.id(slot)
    }

    fn is_in_maintenance(&self, slot: Slot) -> bool {
        self.operator.admin.state(self.id(slot)) == AdminState::Maintenance
    }

    fn is_moving_away(&self, slot: Slot) -> bool {
        self.operator.commands.switchovers_of(self.id(slot)).any(|switchover| switchover.is_stopping())
    }

    fn is_forced_away(&self, slot: Slot) -> bool {
        self.operator.commands.switchovers_of(self.id(slot)).any(|switchover| switchover.is_forcing_stop())
    }

    fn is_moving_back(&self, slot: Slot) -> bool {
        self.operator.commands.switchovers_of(self.id(slot)).any(|switchover| switchover.is_returning())
    }

    fn unix_time(&self) -> Duration {
        self.unix_time
    }
}
