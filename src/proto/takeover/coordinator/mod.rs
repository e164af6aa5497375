//! Coordinates the services, etcd lease and fencing of each `vrrp_takeover` block with the VRRP election of
//! its instances.
//!
//! The [`Coordinator`] reads the VRRP instances through an [`InstanceView`] and never changes them. It
//! returns [`TakeoverEffect`]s, which the engine applies in order.

mod advert_preemption;
mod alerts;
#[expect(clippy::module_inception, reason = "the module is named after its main type")]
mod coordinator;
mod effect;
mod entry;
mod lease_preemption;
mod problems;
mod readiness;
mod removed;
mod saved;
mod selection;
mod session;
mod start_gate;
mod view;

pub(crate) use coordinator::Coordinator;
pub use effect::EtcdQuery;
pub(crate) use effect::{MemberCommand, TakeoverEffect};
pub(crate) use entry::{TakeoverEntry, TakeoverStep};
pub(crate) use problems::lease_problems;
pub use saved::SavedTakeover;
pub(crate) use selection::Selection;
pub use selection::{FailedService, FailurePenalty};
pub use session::SavedLease;
pub(crate) use view::{Context, InstanceView};
