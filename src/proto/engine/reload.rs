//! The steps of a reload, in order. Unchanged instances are not disturbed, and everything that is removed is released
//! before anything new is added, because it may be the same address or route.

use std::collections::VecDeque;
use std::sync::Arc;

use vrrpd_model::config::{Model, OwnInterface};

use super::instances::{InstanceTable, PendingChange, Removed};
use crate::vrrp::Slot;

/// One step of a reload. The slots are those of the new configuration.
#[derive(Debug)]
pub(super) enum ReloadStep {
    /// Stop an instance that is no longer configured.
    Stop(Box<Removed>),
    /// Create or repair the VMAC and ipvlan interfaces.
    EnsureInterfaces,
    /// Remove the VIPs, routes and rules that a changed instance no longer has.
    Retire(Slot),
    /// Add the new static addresses, routes and rules.
    AddStatics,
    /// Recompute the priority and faults of an instance whose settings are unchanged.
    Keep(Slot),
    Reconfigure(Slot),
    Start(Slot),
    NotifyGroups,
    RemoveInterface(Arc<OwnInterface>),
}

/// The remaining steps of a reload. They run in batches, so that adverts are not delayed by thousands of instances.
#[derive(Debug, Default)]
pub(super) struct ReloadPlan {
    steps: VecDeque<ReloadStep>,
}

impl ReloadPlan {
    /// Maximum number of steps in one batch. A step takes about 10 µs.
    const BATCH: usize = 128;

    pub(super) fn new(
        model: &Model,
        instances: &InstanceTable,
        removed: Vec<Removed>,
        removed_interfaces: Vec<Arc<OwnInterface>>,
    ) -> Self {
        let slots = instances.slots();
        let mut steps: VecDeque<_> = removed.into_iter().map(Box::new).map(ReloadStep::Stop).collect();
        steps.push_back(ReloadStep::EnsureInterfaces);
        let changed =
            slots.clone().filter(|slot| instances.pending(*slot) == Some(PendingChange::Reconfigure));
        steps.extend(changed.map(ReloadStep::Retire));
        steps.push_back(ReloadStep::AddStatics);
        let step = |slot| match instances.pending(slot) {
            Some(PendingChange::Start) => ReloadStep::Start(slot),
            Some(PendingChange::Reconfigure) => ReloadStep::Reconfigure(slot),
            None => ReloadStep::Keep(slot),
        };
        let mut updates: Vec<ReloadStep> = slots.map(step).collect();
        // Changes go first, because the operator waits for them. States written to a FIFO keep the configuration order.
        if !model.global.fifo_states_on_reload {
            updates.sort_by_key(|step| matches!(step, ReloadStep::Keep(_)));
        }
        steps.extend(updates);
        steps.push_back(ReloadStep::NotifyGroups);
        steps.extend(removed_interfaces.into_iter().map(ReloadStep::RemoveInterface));
        Self { steps }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Removes and returns the next batch of steps of a configuration reload.
    pub(super) fn next_batch(&mut self) -> Vec<ReloadStep> {
        let mut has_change = false;
        let batch = self.steps.iter().take(Self::BATCH).take_while(|step| {
            has_change |= matches!(step, ReloadStep::Reconfigure(_) | ReloadStep::Start(_));
            // A change takes effect before the unchanged instances are reassessed.
            !(has_change && matches!(step, ReloadStep::Keep(_)))
        });
        let length = batch.count();
        let batch = self.steps.drain(..length).collect();
        if self.steps.is_empty() {
            self.steps.shrink_to_fit();
        }
        batch
    }
}
