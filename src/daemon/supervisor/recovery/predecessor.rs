//! Startup after all processes of a daemon were killed. An instance that was MASTER resumes if its peers
//! cannot have noticed yet; everything else is removed from the kernel before any instance starts.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tracing::{error, info, warn};
use vrrpd_model::config::{GlobalDefs, Model, VrrpInstance};
use vrrpd_model::units::Instant;
use vrrpd_proto::takeover::services::Condition;
use vrrpd_proto::vrrp::{ReplayState, ResumeState, State};
use vrrpd_sys::kernel::{self, ChangedSetting};

use super::cleanup::{KernelEntries, remove_interfaces};
use super::inventory::Inventory;
use crate::daemon::ipc::state_file::{Records, StateRecord, last_heartbeat};
use crate::daemon::process::heartbeat::Heartbeat;
use crate::daemon::process::procfs::Stat;
use crate::daemon::process::run_files::RunFile;
use crate::daemon::systemd;

/// Time for a worker without a supervisor to remove its VIPs, unless it has services to stop. Its notify scripts may take longer.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The VRRP states and the list of added kernel entries that a killed daemon has left; empty if there was
/// none.
#[derive(Debug, Default)]
pub(crate) struct Predecessor {
    records: Records,
    inventory: Inventory,
}

impl Predecessor {
    /// Waits for the exit of the previous daemon's VRRP process, then reads its runtime files.
    pub(crate) fn find(states: Option<&RunFile>, inventory: Option<&RunFile>) -> Self {
        let inventory = Inventory::load(inventory);
        if let Some(states) = states {
            wait_for_worker(states, &inventory);
        }
        Self { records: Records::read_leftover(states), inventory }
    }

    /// Whether the VRRP process ended before it had stopped its instances and services. It stops them if only the
    /// supervisor is killed.
    pub(crate) fn was_interrupted(&self) -> bool {
        self.records.instances.values().any(|record| record.state != State::Init)
            || self.records.services.values().any(|condition| *condition != Condition::Stopped)
    }

    /// Returns the instances of `model` that can resume as MASTER at `now`, and the initial content of the
    /// state file.
    pub(crate) fn resumable(&self, model: &Model, now: Instant) -> (Vec<ResumeState>, Records) {
        let resumed = |instance: &Arc<VrrpInstance>| {
            let key = instance.key();
            let record = self.records.instance(&key)?;
            // The VIPs were unattended meanwhile, so this limit is stricter than the peers'
            // Master_Down_Interval.
            let is_recent = now.since(record.last_advert) < instance.advert_interval.duration() * 2;
            // A master whose VIPs wait for services is recorded in another state. The worker decides whether it resumes.
            let may_be_master = record.state == State::Master || may_withhold(model, instance, record);
            (may_be_master && is_recent)
                .then(|| resume_state(instance, record, self.records.replay_state(&key)))
        };
        let resumed: Vec<_> = model.instances.iter().filter_map(resumed).collect();
        let records = self.records.resumed(&resumed);
        (resumed, records)
    }

    /// Removes the kernel entries that a killed daemon left, except those of the masters in `resumed` and the static
    /// entries of `model`. Returns the sysctls that remain changed.
    pub(crate) fn clean_up(&self, model: &Model, resumed: &[ResumeState]) -> Vec<ChangedSetting> {
        let stays = |instance: &&Arc<VrrpInstance>| {
            resumed.iter().any(|state| state.key == instance.key() && state.state == State::Master)
        };
        let stays = KernelEntries::all_of(&Model {
            instances: model.instances.iter().filter(stays).cloned().collect(),
            statics: model.statics.clone(),
            global: model.global.clone(),
            ..Model::default()
        });
        // There may be no inventory, for example after keepalived.
        KernelEntries::virtual_of(model).except(&stays).remove();
        let mut settings = self.inventory.settings.clone();
        for old in &self.inventory.models {
            KernelEntries::all_of(old).except(&stays).remove();
            settings = remove_interfaces(old, Some(model), &settings);
        }
        settings
    }
}

/// Waits for the exit of a VRRP process whose supervisor was killed. It sends adverts and runs resource
/// agents until its services have stopped, so no other VRRP process may run meanwhile.
fn wait_for_worker(states: &RunFile, inventory: &Inventory) {
    let mut timeout = EXIT_TIMEOUT;
    let mut instances = inventory.models.iter().flat_map(|model| &model.instances);
    if instances.any(|instance| instance.fast_handover || instance.has_vmac()) {
        timeout += GlobalDefs::MAX_HANDOVER_AT_STOP;
    }
    let Some(file) = states.still_held_after(timeout) else { return };
    if Records::read_leftover(Some(states)).has_takeovers() {
        info!("Waiting for the VRRP process of the previous daemon to stop its services");
        let mut heartbeat = Heartbeat::new(kernel::now());
        while !heartbeat.is_hung(kernel::now(), last_heartbeat(&file)) {
            let next_check = heartbeat.next().since(kernel::now());
            systemd::extend_timeout(next_check + EXIT_TIMEOUT);
            if states.still_held_after(next_check).is_none() {
                return;
            }
        }
        error!("The VRRP process of the previous daemon is not responding; killing it");
        kill_worker(&file);
        if states.still_held_after(EXIT_TIMEOUT).is_none() {
            return;
        }
    }
    warn!("{states} is still in use by the VRRP process of the previous daemon");
}

/// Kills the VRRP process that writes this state file. The process is found by having the file as its
/// standard output.
fn kill_worker(states: &File) {
    let inode = |file: fs::Metadata| (file.dev(), file.ino());
    let Ok(wanted) = states.metadata().map(inode) else { return };
    for pid in Stat::all_running().map(|stat| stat.id.pid) {
        if fs::metadata(format!("/proc/{pid}/fd/1")).is_ok_and(|output| inode(output) == wanted) {
            // The process may have exited by now.
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
    }
}

/// Whether `instance` may have been sending adverts while its VIPs were withheld until services had started.
pub(super) fn may_withhold(model: &Model, instance: &VrrpInstance, record: &StateRecord) -> bool {
    record.last_advert != Instant::ZERO
        && model.takeovers.iter().any(|one| one.members.contains(&instance.name))
}

/// Converts a record of the state file into the state from which `instance` resumes.
pub(crate) fn resume_state(
    instance: &VrrpInstance,
    record: &StateRecord,
    replay: ReplayState,
) -> ResumeState {
    let StateRecord { state, last_advert, notify_pending } = *record;
    ResumeState { key: instance.key(), state, last_advert, is_notify_pending: notify_pending, replay }
}
