//! The view of the whole cluster: what each node reports about itself, and what follows from all reports together.
//!
//! Nothing here does I/O, and nothing here affects an election.

mod assessment;
mod cluster;
mod drift;
mod finding;
mod handover;
mod overview;
mod overview_cache;
mod reload;
mod report;
mod router;
#[cfg(test)]
mod tests;
mod view;

pub use assessment::Assessment;
pub use finding::{Finding, FindingKind};
pub use handover::{HandoverAnswer, HandoverQuery, Progress};
pub(crate) use overview_cache::OverviewCache;
pub use reload::ReloadQuery;
pub use report::{CheckReport, InstanceReport, NodeReport, ServiceReport};
pub use router::VirtualRouter;
pub use view::{Contact, NodeView};
