//! What the control process knows about the node: the non-secret configuration, the cached status, and recent state changes.

mod cache;
mod description;
mod earlier_runs;
mod flapping;
mod history;
mod history_owners;
mod identity;
mod monitors;
mod node_alerts;
mod node_report;
mod nodes;
mod outages;
mod own_instances;
mod poll_round;
mod replies;
mod resolved_outages;
mod role_failures;
mod server_failures;
mod server_history;
mod servers;
mod status_view;
mod updates;
mod verdict_problems;

pub use cache::state_number;
pub(crate) use cache::{STATES, StateCache, family_name};
pub use description::Description;
pub(crate) use description::{BusSettings, InstanceDescription};
pub use history::History;
pub use identity::Identity;
pub use node_alerts::{NodeCondition, PollRound, RaisedAlert};
pub use outages::{InstanceRecord, OutageLog};
pub(crate) use poll_round::poll_round;
pub use server_history::{ServerHistory, ServerRecord};
pub(crate) use servers::{ServerCache, server_change};
pub use updates::{
    AdvertDelays, DaemonStatus, GlobalStatus, InstanceTransition, StatusBatch, TrackScriptStatus,
};
