//! What a drain or a forwarding needs to know about its instance.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::{AdvertInterval, master_down};

use super::action::{DrainAction, DrainEffect};
use super::endpoint::Endpoint;
use super::target::DrainTarget;
use super::timing::MIN_LEASE;
use crate::vrrp::{Election, InstanceId};

/// The settings of an instance at the time of a move. A reload does not change a drain that has begun.
#[derive(Clone, Debug)]
pub(crate) struct DrainSettings {
    id: InstanceId,
    name: Arc<str>,
    endpoint: Endpoint,
    target: Arc<DrainTarget>,
    time: Duration,
    has_reset_connections: bool,
    master_down_interval: Duration,
}

impl DrainSettings {
    /// Returns `None` if the instance does not have `drain_connections`.
    pub(crate) fn new(
        id: InstanceId,
        election: &Election,
        endpoint: Endpoint,
        target: DrainTarget,
    ) -> Option<Self> {
        let instance = election.settings();
        Some(Self {
            id,
            name: instance.name.as_str().into(),
            endpoint,
            target: Arc::new(target),
            time: instance.drain_connections?,
            has_reset_connections: instance.reset_connections,
            master_down_interval: Self::current_master_down_interval(election),
        })
    }

    /// Returns the master down interval of the settings that would be built for `election` now.
    pub(crate) fn current_master_down_interval(election: &Election) -> Duration {
        Self::master_down_interval_of(election, election.known_master().interval())
    }

    /// Returns how long `election` would wait as a backup for the next advert of a master with `interval`.
    pub(crate) fn master_down_interval_of(election: &Election, interval: AdvertInterval) -> Duration {
        let instance = election.settings();
        master_down(instance.priority, interval, instance.down_timer_adverts)
    }

    pub(super) fn id(&self) -> InstanceId {
        self.id
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn shared_name(&self) -> Arc<str> {
        self.name.clone()
    }

    pub(crate) fn target(&self) -> &Arc<DrainTarget> {
        &self.target
    }

    /// Returns the argument of `drain_connections`.
    pub(super) fn time(&self) -> Duration {
        self.time
    }

    /// Returns for how long the kernel keeps a drain or a forwarding that has no time limit, unless it is renewed.
    pub(super) fn lease(&self) -> Duration {
        self.time.max(MIN_LEASE)
    }

    pub(super) fn has_reset_connections(&self) -> bool {
        self.has_reset_connections
    }

    pub(crate) fn master_down_interval(&self) -> Duration {
        self.master_down_interval
    }

    pub(super) fn endpoint(&self) -> Endpoint {
        self.endpoint
    }

    pub(super) fn action(&self, action: DrainAction) -> DrainEffect {
        DrainEffect::Perform(self.id, action)
    }
}
