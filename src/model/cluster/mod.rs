//! Compares the configurations of the nodes of a cluster. `vrrpd check --cluster` applies these rules to files, and
//! `vrrpd nodes` to the settings that running daemons report.

mod allowed;
mod authentication;
mod checks;
mod comparison;
mod conflicts;
mod contested;
mod drains;
mod election;
mod groups;
mod inconsistency;
mod leases;
mod matching;
mod mismatch;
mod node_instance;
mod node_wide;
mod priority_range;
mod routers;
mod servers;
mod settings;
mod split_brain;
mod takeover_settings;
mod takeovers;
mod tolerated;

pub use comparison::Comparison;
pub use contested::ContestedVip;
pub use election::stop_exception;
pub use inconsistency::{Block, Effect, Inconsistency};
pub use node_instance::NodeInstance;
pub use priority_range::PriorityRange;
pub use routers::Router;
pub use servers::ServerSettings;
pub use settings::{
    AuthSettings, GroupSettings, HmacSettings, InstanceSettings, LeaseSettings, Node, NodeSettings,
    SyncSettings,
};
pub use split_brain::incompatible_keyword;
pub use takeover_settings::TakeoverSettings;
