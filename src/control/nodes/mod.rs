//! The view of the whole cluster: what each node reports about itself, and what follows from all reports together.
//!
//! `topology` matches the instances of the nodes. `readiness` lists the obstacles to moving VIPs to a node, and
//! `purpose` has the table of those that each view and command tolerates.
//!
//! Nothing here does I/O.

mod assessment;
mod backups;
mod cluster;
mod comparison;
mod drained_servers;
mod drift;
mod evidence;
mod failover_observation;
mod forecast;
mod holder;
mod missing_servers;
mod node_config;
mod observation;
mod observers;
mod obstacle;
mod outage_record;
mod overview;
mod overview_cache;
mod own_member;
mod progress;
mod purpose;
mod readiness;
mod rejoin;
mod reload;
mod report;
mod rivals;
mod router;
mod router_table;
mod split_brain;
mod succession;
mod switchover;
#[cfg(test)]
mod tests;
mod topology;
mod unresolved_outage;
mod verdict;
mod view;

pub use assessment::Assessment;
pub(crate) use assessment::local_verdicts;
pub(crate) use comparison::Comparison;
pub(crate) use evidence::Evidence;
pub(crate) use failover_observation::{FailoverObservation, Outage};
pub use observation::GroupObservation;
#[cfg(test)]
pub(crate) use observation::InstanceObservation;
pub(crate) use observation::{Role, observe};
pub(crate) use observers::probe_remedy;
pub(crate) use obstacle::shorten;
pub(crate) use outage_record::RecordKind;
pub use outage_record::{OutageRecord, SharedRecord};
pub(crate) use overview_cache::OverviewCache;
pub(crate) use own_member::{OwnInstance, OwnProbe};
pub use progress::Progress;
pub use reload::ReloadQuery;
pub(crate) use report::escape;
pub use report::{
    CheckReport, ClientProbeReport, DrainedServer, FailedSuccessor, InstanceReport, NodeReport, OutageReport,
    OwnTestReport, PausedProbe, ServiceReport, SilentLink,
};
pub(crate) use succession::SPLIT_BRAIN_REMEDY;
pub use switchover::{PeerNames, SwitchoverAnswer, SwitchoverQuery};
pub use view::{Contact, NodeView};
