//! What the records of all instances share.

use vrrpd_model::units::Instant;

use super::action::{KernelSupport, RequestId};
use super::mac_table::MacTable;
use super::probes::ProbeTable;

/// The facts about this node that a drain or a forwarding needs.
#[derive(Debug, Default)]
pub(super) struct NodeContext {
    pub(super) support: KernelSupport,
    pub(super) macs: MacTable,
    pub(super) probes: ProbeTable,
    /// When a shutdown ends the remaining drains.
    pub(super) stop_deadline: Option<Instant>,
    last_request: RequestId,
}

impl NodeContext {
    pub(super) fn is_supported(&self) -> bool {
        self.support != KernelSupport::None
    }

    pub(super) fn has_egress_hook(&self) -> bool {
        self.support == KernelSupport::Full
    }

    pub(super) fn new_request(&mut self) -> RequestId {
        self.last_request = self.last_request.next();
        self.last_request
    }
}
