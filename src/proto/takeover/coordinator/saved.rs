//! The state of a `vrrp_takeover` block that survives a restart of the VRRP worker, and how the new worker
//! resumes it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{VrrpInstance, VrrpService, VrrpTakeover};
use vrrpd_model::units::Instant;

use crate::takeover::services::{Condition, FailureRecord, RunningCall, Takeover};
use crate::vrrp::{ResumeState, State};

/// The state of one `vrrp_takeover` block, saved for the next VRRP worker. Stored as JSON, so new fields need
/// a default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedTakeover {
    name: String,
    /// The services that start before the VIPs are added, as configured when the state was saved. A restarted VRRP
    /// process may have a configuration that lists others.
    above: Vec<Arc<VrrpService>>,
    below: Vec<Arc<VrrpService>>,
    /// Services that a reload removed and that have not stopped yet, each with whether it starts before the
    /// VIPs are added.
    former: Vec<(Arc<VrrpService>, bool)>,
    call: Option<RunningCall>,
    failures: FailureRecord,
    /// Whether the block's VRRP instances were advertising as MASTER. This is saved here because an instance is not
    /// recorded as MASTER while its VIPs wait for services to start.
    is_master: bool,
}

impl SavedTakeover {
    pub(super) fn of(takeover: &Takeover, is_master: bool) -> Self {
        let former = takeover.former_services().map(|(service, is_above)| (service.clone(), is_above));
        Self {
            former: former.collect(),
            call: takeover.running_call(),
            failures: takeover.failure_record(),
            is_master,
            ..Self::blank(takeover.settings())
        }
    }

    /// Returns the initial state of a `vrrp_takeover` block that no earlier VRRP worker has run.
    pub(super) fn blank(settings: &VrrpTakeover) -> Self {
        Self {
            name: settings.name.clone(),
            above: settings.above.clone(),
            below: settings.below.clone(),
            former: Vec::new(),
            call: None,
            failures: FailureRecord::default(),
            is_master: false,
        }
    }

    /// Reconstructs the state of a previous VRRP worker that saved none, but was starting or stopping a
    /// service.
    ///
    /// That worker is assumed to have been MASTER if it advertised recently. Wrongly assuming BACKUP would
    /// let a peer start the service too.
    pub fn inferred(settings: &VrrpTakeover, call: RunningCall) -> Self {
        Self { call: Some(call), is_master: true, ..Self::blank(settings) }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the service start or stop that was in progress. The next VRRP worker expects its result under
    /// the same ID.
    pub fn call(&self) -> Option<&RunningCall> {
        self.call.as_ref()
    }

    /// Forgets the service start or stop in progress, because its agent exited while no VRRP worker ran. The
    /// service is probed instead.
    pub fn forget_call(&mut self) {
        self.call = None;
    }

    /// Returns all services whose resource agents the previous VRRP worker may have called.
    pub fn services(&self) -> impl Iterator<Item = &Arc<VrrpService>> {
        self.above.iter().chain(&self.below).chain(self.former.iter().map(|(service, _)| service))
    }

    /// Whether the VRRP instance `member` was advertising but withholding its VIPs when the VRRP process died. Its
    /// last advert must be more recent than the master down interval, so that its peers still regard it as MASTER.
    pub(super) fn was_withheld(&self, now: Instant, member: &VrrpInstance, saved: &ResumeState) -> bool {
        let master_down = member.advert_interval.duration() * u32::from(member.down_timer_adverts.max(2));
        self.is_master
            && matches!(saved.state, State::Init | State::Backup)
            && now.since(saved.last_advert) < master_down
    }

    /// Rebuilds the services of a `vrrp_takeover` block from the saved state, then applies `settings` as a reload
    /// would. `left_running` becomes [`Takeover::left_running`].
    pub(super) fn resume(
        self,
        settings: &VrrpTakeover,
        permits_vips: bool,
        condition: impl Fn(&str) -> Condition,
        mut left_running: Vec<u64>,
    ) -> Takeover {
        let before = VrrpTakeover { above: self.above, below: self.below, ..settings.clone() };
        let mut takeover = Takeover::new(before, permits_vips, condition);

        for (service, is_above) in self.former {
            left_running.retain(|number| *number != service.number());
            takeover.add_former(service, is_above);
        }
        takeover.assume_left_running(left_running);

        takeover.restore(self.failures);
        if let Some(call) = self.call {
            takeover.adopt(call);
        }

        takeover.reconfigure(settings.clone());
        takeover
    }
}
