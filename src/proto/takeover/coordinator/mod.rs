//! Coordinates the services, etcd lease and fencing of each `vrrp_takeover` block with the VRRP election of
//! its instances.
//!
//! The [`Coordinator`] reads the VRRP instances through an [`InstanceView`] and never changes them. It
//! returns [`TakeoverEffect`]s, which the engine applies in order.

mod alerts;
#[expect(clippy::module_inception, reason = "the module is named after its main type")]
mod coordinator;
mod effect;
mod entry;
mod penalty;
mod permit;
mod preemption;
mod readiness;
mod saved;
mod selection;
mod view;

pub(crate) use coordinator::Coordinator;
pub use effect::EtcdQuery;
pub(crate) use effect::{MemberCommand, TakeoverEffect};
pub(crate) use entry::{TakeoverEntry, TakeoverStep};
pub use penalty::GaveUp;
pub use permit::SavedLease;
pub(crate) use readiness::needs_readiness_announcement;
pub use saved::SavedTakeover;
pub use selection::FailedService;
pub(crate) use selection::Selection;
pub(crate) use view::InstanceView;
