//! The state that one VRRP process passes to the next.

use std::sync::Arc;

use vrrpd_model::config::{InstanceKey, VrrpScript};

use super::{AdminOverride, InstanceRef, SavedLease, SavedTakeover, Unmanaged};
use crate::drain::{DrainProgress, SavedDrain};
use crate::takeover::services::Condition;
use crate::track::SavedCheck;
use crate::vrrp::{InstanceId, ResumeState, State};

/// Everything from which an engine resumes the work of a previous one. The default is a first start.
///
/// The daemon and [`super::EngineView::save`], which the simulator uses, both list every field, so that
/// neither compiles without a new one.
#[derive(Clone, Debug, Default)]
pub struct Resume {
    pub instances: Vec<ResumeState>,
    /// The state that was last notified for each sync group, by name. A group whose notify scripts had yet to start is
    /// left out, and so is notified again.
    pub groups: Vec<(Arc<str>, State)>,
    /// The instances that are in maintenance, or on hold after a switchover.
    pub admin_states: Vec<(InstanceRef, AdminOverride)>,
    pub unmanaged: Unmanaged,
    /// The states of the checks with probes. Each applies only to a check with the same settings.
    pub checks: Vec<(Arc<VrrpScript>, SavedCheck)>,
    /// The last known state of each service, by name.
    pub services: Vec<(String, Condition)>,
    /// The services that a reload removed but could not stop, each as the name of its `vrrp_takeover` block and a
    /// number.
    pub left_running: Vec<(String, u64)>,
    pub takeovers: Vec<SavedTakeover>,
    pub leases: Vec<SavedLease>,
    /// The drains that the kernel still has. [`super::EngineView::save`] leaves this empty.
    pub drains: Vec<SavedDrain>,
    /// What the kernel does not know about those drains.
    pub drain_progress: Vec<(InstanceKey, DrainProgress)>,
    /// The instances and sync groups whose `notify_drain` was waiting for a client probe. That is all that 2.0.0 has
    /// stored of a drain's progress.
    pub delayed_drain_scripts: Vec<InstanceId>,
    /// The previous VRRP process died during a shutdown, so no service may be started.
    pub is_stopping: bool,
}
