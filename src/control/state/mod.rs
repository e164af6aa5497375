//! What the control process knows about the node: the non-secret configuration, the cached status, and recent state changes.

mod cache;
mod description;
mod history;
mod identity;
mod servers;
mod updates;

pub(crate) use cache::Board;
pub(crate) use cache::word;
pub use description::Description;
pub(crate) use description::{DescribedInstance, OnBus};
pub use history::History;
pub use identity::Identity;
pub(crate) use servers::Pools;
pub use servers::is_called;
pub use updates::{AdvertDelays, Changed, CheckStatus, Daemon, Overall, Slice};
