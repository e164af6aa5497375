//! The state that the supervisor keeps on behalf of the VRRP process, so that it survives a crash or an upgrade.

use std::io;
use std::path::Path;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use tracing::warn;
use vrrpd_model::config::{InstanceKey, Model, Test, VrrpInstance};
use vrrpd_proto::vrrp::{ReplayState, ResumeState, State};
use vrrpd_sys::kernel::{self, ChangedSetting, LocalIgmp};

use super::cleanup::{KernelEntries, remove_drains, remove_interfaces};
use super::inventory::Inventory;
use super::predecessor::{Predecessor, may_withhold, resume_state};
use crate::daemon::ipc::split_model::SplitModel;
use crate::daemon::ipc::state_file::{Records, StateFile, build_hash};
use crate::daemon::ipc::vrrp::{FromVrrp, PackedConfig};
use crate::daemon::process::run_files::RunFile;
use crate::daemon::supervisor::upgrade::{SavedInstance, UpgradeHandover};

/// Everything that is needed to resume the work of a VRRP process, or to undo it.
pub(crate) struct Recovery {
    /// Shared memory in which the VRRP process records the states of its instances.
    states: Arc<StateFile>,
    /// The file that lists what the daemon may have added to the kernel.
    inventory: Option<RunFile>,
    /// The replay protection state of each instance, as last reported by the VRRP process.
    replay_states: FxHashMap<InstanceKey, ReplayState>,
    /// The sysctls that have been changed and must be restored.
    settings: Vec<ChangedSetting>,
    /// Track scripts that were ignored until their first success and have succeeded. A restart or a reload
    /// must not ignore them again.
    proven: Vec<Test>,
    /// The original value of the sysctl that `disable_local_igmp` changes.
    local_igmp: LocalIgmp,
    /// The instance states and the list of kernel objects that a killed earlier daemon has left on disk.
    /// [`Self::clean_up_predecessor`] consumes them.
    predecessor: Option<Predecessor>,
    /// The instances that a killed daemon left in MASTER recently enough to be resumed.
    resumed: Vec<ResumeState>,
    was_interrupted: bool,
}

impl Recovery {
    /// Creates the crash recovery state file next to the VRRP pid file. Except in an upgrade (`handover`), first waits
    /// for the VRRP process of a killed daemon to exit and reads its state.
    ///
    /// `has_vrrp` is false with `-C`. Such a daemon keeps no list of kernel objects to clean up, since that would name
    /// a firewall table it does not own.
    pub(crate) fn new(
        pid_file: &Path,
        has_vrrp: bool,
        model: &Model,
        handover: Option<&UpgradeHandover>,
    ) -> io::Result<Self> {
        let states = RunFile::beside(pid_file, "state");
        let inventory = RunFile::beside(pid_file, "inventory").filter(|_| has_vrrp);
        // In an upgrade the previous VRRP process is still running; `inherit` takes over its states later.
        let predecessor = handover.is_none().then(|| Predecessor::find(states.as_ref(), inventory.as_ref()));
        let (resumed, records) =
            predecessor.as_ref().map(|found| found.resumable(model, kernel::now())).unwrap_or_default();
        Ok(Self {
            states: Arc::new(StateFile::create(states, &records)?),
            inventory,
            replay_states: FxHashMap::default(),
            settings: Vec::new(),
            proven: Vec::new(),
            local_igmp: handover.map(|handover| handover.local_igmp.clone()).unwrap_or_default(),
            was_interrupted: predecessor.as_ref().is_some_and(Predecessor::was_interrupted),
            predecessor,
            resumed,
        })
    }

    /// Removes the kernel state that a killed earlier daemon has left, except that of the instances being resumed.
    pub(crate) fn clean_up_predecessor(&mut self, model: &Model) {
        if let Some(predecessor) = self.predecessor.take() {
            self.settings = predecessor.clean_up(model, &self.resumed);
        }
    }

    /// Whether a killed earlier daemon has left instances or services that it had not stopped.
    pub(crate) fn was_interrupted(&self) -> bool {
        self.was_interrupted
    }

    /// Returns the VRRP instances that a killed daemon left in MASTER and that the first VRRP process
    /// resumes.
    pub(crate) fn take_resumed(&mut self) -> Vec<ResumeState> {
        std::mem::take(&mut self.resumed)
    }

    /// Returns the instance states to resume after an upgrade, from the `records` that the old VRRP process left at
    /// exit. If the configuration `is_changed`, also removes from the kernel what `model` no longer has.
    pub(crate) fn inherit(
        &mut self,
        model: &Model,
        handover: &UpgradeHandover,
        records: &Records,
        is_changed: bool,
    ) -> Vec<ResumeState> {
        self.replay_states =
            handover.instances.iter().map(|saved| (saved.instance.clone(), saved.memory.clone())).collect();
        self.settings.clone_from(&handover.settings);
        self.proven.clone_from(&handover.proven);
        if let Err(error) = self.states.fill(records) {
            warn!("cannot write the state file: {error}");
        }
        if is_changed {
            self.remove_difference(&handover.model, model);
        }
        self.resume_states(model)
    }

    /// Adds the state of the instances of `model`, and the changed sysctls, to an upgrade handover.
    pub(crate) fn save(&self, model: &Model, handover: &mut UpgradeHandover) {
        let save = |instance: &Arc<VrrpInstance>| {
            let instance = instance.key();
            SavedInstance { number: build_hash(&instance), memory: self.replay_state(&instance), instance }
        };
        handover.instances = model.instances.iter().map(save).collect();
        handover.local_igmp = self.local_igmp.clone();
        handover.settings.clone_from(&self.settings);
        handover.proven.clone_from(&self.proven);
    }

    fn replay_state(&self, instance: &InstanceKey) -> ReplayState {
        self.replay_states.get(instance).cloned().unwrap_or_default()
    }

    pub(crate) fn states(&self) -> &Arc<StateFile> {
        &self.states
    }

    pub(crate) fn changed_settings(&self) -> Vec<ChangedSetting> {
        self.settings.clone()
    }

    pub(crate) fn proven_checks(&self) -> Vec<Test> {
        self.proven.clone()
    }

    /// Stores a message from the VRRP process if it carries state that must survive a restart of that process. Any
    /// other message is returned to the caller.
    pub(crate) fn record(&mut self, message: FromVrrp) -> Option<FromVrrp> {
        match message {
            FromVrrp::ReplayStates(replay_states) => self.replay_states.extend(replay_states),
            FromVrrp::Settings(changed) => self.settings = changed,
            FromVrrp::Proven(proven) => self.proven.extend(proven),
            other => return Some(other),
        }
        None
    }

    /// Marks the health checks of a reloaded `model` that have succeeded before, so that their results are
    /// not ignored. Forgets the checks that `model` no longer has.
    pub(crate) fn apply_proven_checks(&mut self, model: &mut SplitModel) {
        let checks: FxHashSet<&Test> = model.tests().collect();
        self.proven.retain(|test| checks.contains(test));
        model.trust(&self.proven);
    }

    /// Drops the saved replay protection state of the VRRP instances that are not in `model`.
    pub(crate) fn retain_instances(&mut self, model: &Model) {
        let keys: FxHashSet<_> = model.instances.iter().map(|instance| instance.key()).collect();
        self.replay_states.retain(|key, _| keys.contains(key));
    }

    /// Returns the last recorded state of each instance of `model`, for a new VRRP process to resume.
    pub(crate) fn resume_states(&self, model: &Model) -> Vec<ResumeState> {
        let records = self.states.records();
        let resume = |instance: &Arc<VrrpInstance>| {
            let key = instance.key();
            let record = records.instance(&key)?;
            let has_started = record.state != State::Init || may_withhold(model, instance, record);
            has_started.then(|| resume_state(instance, record, self.replay_state(&key)))
        };
        model.instances.iter().filter_map(resume).collect()
    }

    /// Returns the number of instances in each state as a line for `systemctl status`.
    pub(crate) fn summary(&self) -> String {
        let records = self.states.records();
        let counts =
            [State::Master, State::Backup, State::Fault, State::Init].map(|one| (records.count(one), one));
        let parts = counts.iter().filter(|(count, _)| *count > 0);
        parts.map(|(count, state)| format!("{count} {state}")).collect::<Vec<_>>().join(", ")
    }

    /// Replaces the crash recovery inventory with what these configurations may add to the kernel.
    pub(crate) fn write_inventory(&self, models: Vec<Model>) {
        if let Some(file) = &self.inventory {
            Inventory::write(file, models, &self.settings);
        }
    }

    /// Appends to the crash recovery inventory what a reload from `old` to `new` may add to the kernel.
    pub(crate) fn extend_inventory(&self, old: &PackedConfig, new: &PackedConfig) {
        if let Some(file) = &self.inventory {
            Inventory::append(file, new.differences(old), &self.settings);
        }
    }

    /// Removes the addresses, routes, rules and interfaces of `models` from the kernel, and resets the recorded states.
    pub(crate) fn remove_all(&mut self, models: &[Model]) {
        for model in models {
            KernelEntries::all_of(model).remove();
            remove_drains(model);
            self.settings = remove_interfaces(model, None, &self.settings);
        }
        self.states.clear_instances();
    }

    /// Removes the addresses, routes, rules and interfaces from the kernel that `old` has and `new` does not.
    pub(crate) fn remove_difference(&mut self, old: &Model, new: &Model) {
        KernelEntries::all_of(old).except(&KernelEntries::all_of(new)).remove();
        self.settings = remove_interfaces(old, Some(new), &self.settings);
    }

    /// Applies `disable_local_igmp`; [`Self::finish`] undoes it.
    pub(crate) fn disable_local_igmp(&mut self) {
        self.local_igmp.disable();
    }

    /// Restores the IGMP sysctl and removes the runtime files at shutdown. `keep_inventory` is set if VIPs stay in the kernel.
    pub(crate) fn finish(&mut self, keep_inventory: bool) {
        self.local_igmp.restore();
        self.states.remove();
        if let Some(inventory) = self.inventory.as_ref().filter(|_| !keep_inventory) {
            inventory.remove();
        }
    }
}
