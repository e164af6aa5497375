//! The arguments of notify scripts and the lines of notify FIFOs for each state change.

mod calls;
mod words;

pub use calls::{Call, calls, command_lines};
pub use words::{fifo_line, of_state};
