//! The view of the whole cluster: what each node reports about itself, and what follows from all reports together.
//!
//! Nothing here does I/O, and nothing here affects an election.

mod assessment;
mod cluster;
mod drift;
mod finding;
mod handover;
mod holder;
mod missing_servers;
mod overview;
mod overview_cache;
mod reload;
mod report;
mod router;
mod succession;
#[cfg(test)]
mod tests;
mod verdict;
mod view;

pub use assessment::Assessment;
pub use finding::{Finding, FindingKind};
pub use handover::{HandoverAnswer, HandoverQuery, PeerNames, Progress};
pub(crate) use overview_cache::OverviewCache;
pub use reload::ReloadQuery;
pub(crate) use report::escape;
pub use report::{CheckReport, InstanceReport, NodeReport, ServiceReport};
pub use router::VirtualRouter;
pub(crate) use succession::SPLIT_BRAIN_REMEDY;
pub(crate) use verdict::local_verdicts;
pub use view::{Contact, NodeView};
