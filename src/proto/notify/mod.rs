//! The arguments of notify scripts and the lines of notify FIFOs for each state change.

mod calls;
mod failure;
mod format;
mod node_alerts;

pub use calls::{Call, calls, command_lines};
pub use failure::ScriptFailure;
pub use format::{fifo_line, state_name};
pub use node_alerts::{AlertEvent, NodeAlertFilter};
