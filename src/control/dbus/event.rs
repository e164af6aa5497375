//! The instance events that are announced on D-Bus.

use vrrpd_proto::vrrp::State;

use super::dispatch::state;
use crate::state::{Identity, InstanceDescription};

/// keepalived's D-Bus status number for an instance with `notify_deleted` that a reload removed.
const DELETED: u32 = 97;

/// An event that is announced by a `VrrpStatusChange` signal.
#[derive(Clone, Copy, Debug)]
pub(crate) enum InstanceEvent {
    /// The instance entered this state.
    Entered(Identity, State),
    /// A reload removed the instance. The number is the state code to send in its last D-Bus signal.
    Removed(Identity, u32),
}

impl InstanceEvent {
    pub(crate) fn removed(instance: &InstanceDescription) -> Self {
        let status = if instance.reports_deleted { DELETED } else { state(State::Fault).0 };
        Self::Removed(instance.identity, status)
    }
}
