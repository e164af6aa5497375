//! What the control process knows about the node: the non-secret configuration, the cached status, and recent state changes.

mod cache;
mod description;
mod history;
mod identity;
mod servers;
mod updates;

pub(crate) use cache::StateCache;
pub(crate) use cache::state_name;
pub use description::Description;
pub(crate) use description::{BusSettings, InstanceDescription};
pub use history::History;
pub use identity::Identity;
pub(crate) use servers::ServerCache;
pub use servers::matches_server_name;
pub use updates::{AdvertDelays, CheckStatus, DaemonStatus, GlobalStatus, InstanceTransition, StatusBatch};
