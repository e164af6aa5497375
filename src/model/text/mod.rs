//! Helpers for messages that quote user input: escaping, durations and "did you mean" suggestions.

mod program;
mod seconds;
mod suggest;
mod visible;

pub use program::may_contain_arguments;
pub use seconds::seconds;
pub use suggest::nearest;
pub use visible::{visible, visible_path, visible_within};
