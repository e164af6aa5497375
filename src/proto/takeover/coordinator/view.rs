//! The interface through which `vrrp_takeover` blocks read the VRRP instances and request changes.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::effect::TakeoverEffect;
use crate::vrrp::{Instance, InstanceId, Slot};

/// Read access to the VRRP instances and to the operator commands that affect them.
pub(crate) trait InstanceView {
    /// Returns the number of VRRP instances.
    fn count(&self) -> usize;

    fn instance(&self, slot: Slot) -> &Instance;

    fn id(&self, slot: Slot) -> InstanceId;

    /// Whether the operator has put the instance into maintenance mode.
    fn is_in_maintenance(&self, slot: Slot) -> bool;

    /// Whether a switchover or maintenance command is waiting for the instance's services to stop.
    fn is_moving_away(&self, slot: Slot) -> bool;

    /// Whether a command with `--force` is waiting for the instance's services to stop.
    fn is_forced_away(&self, slot: Slot) -> bool;

    /// Whether `switchover --back` is waiting for the instance to become MASTER.
    fn is_moving_back(&self, slot: Slot) -> bool;

    /// Returns the wall-clock time of the current event, since the Unix epoch.
    fn unix_time(&self) -> Duration;
}

/// The input and output of one update of the `vrrp_takeover` blocks.
pub(crate) struct Context<'a> {
    pub(crate) now: Instant,
    pub(crate) view: &'a dyn InstanceView,
    /// The changes that the VRRP engine must apply, in order.
    pub(crate) effects: Vec<TakeoverEffect>,
}
