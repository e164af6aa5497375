//! The only owner of the rules: events in, actions out.
//!
//! In: [`Event`]s with the time they happened. Out: [`Action`]s in the order to do them, and a [`Snapshot`] to read.
//! Never here: sockets, clocks, files, tasks, random numbers, `async`.

mod absence;
mod action;
mod assess;
mod check_turns;
mod contribution;
mod due;
#[expect(clippy::module_inception, reason = "the room is named after its one owner")]
mod engine;
mod event;
mod fences;
mod giving_way;
mod group;
mod index;
mod leases;
mod listening;
mod lost;
mod own_interfaces;
mod pacing;
mod peer_watch;
mod readiness;
mod reassess;
mod reload;
mod removals;
mod schedule;
mod service_commands;
mod service_move;
mod snapshot;
mod start;
mod statics;
mod steering;
mod store_probes;
mod strangers;
mod succession;
mod switchover;
mod takeover_status;
mod takeovers;
mod tracked;
mod troubles;

pub use action::{Action, InstanceId, Listen, ListenTo, ScriptId};
pub use contribution::{Contribution, Tracked};
pub use engine::Engine;
pub use event::{Balanced, Event, Unserved};
pub use leases::{KnownLease, ToStore};
pub use own_interfaces::Make;
pub use service_commands::{ServiceAction, ServiceAnswer, ServiceOutcome, Unmanaged};
pub use service_move::{Abort, FailedService};
pub use snapshot::{InstanceSnapshot, InstanceStatus, Snapshot};
pub use steering::{Ending, Heard, Ordered, Remark, Steer, Steered, Task, WayBack};
pub use succession::SavedTakeover;
pub use takeover_status::{GaveUp, TakeoverStatus};
