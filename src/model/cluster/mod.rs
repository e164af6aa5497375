//! Compares the configurations of the nodes of a cluster. `vrrpd check --cluster` applies these rules to files, and
//! `vrrpd nodes` to the settings that running daemons report.

mod allowed;
mod checks;
mod comparison;
mod election;
mod groups;
mod inconsistency;
mod leases;
mod node_wide;
mod priority_range;
mod routers;
mod servers;
mod settings;
mod split_brain;
mod takeovers;
mod tolerated;

pub use comparison::Comparison;
pub use inconsistency::{Block, Effect, Inconsistency};
pub use priority_range::PriorityRange;
pub use routers::{ContestedVip, NodeInstance, Router};
pub use servers::ServerSettings;
pub use settings::{
    AuthSettings, GroupSettings, HmacSettings, InstanceSettings, LeaseSettings, Node, NodeSettings,
    SyncSettings,
};
pub use split_brain::incompatible_keyword;
pub use takeovers::TakeoverSettings;
