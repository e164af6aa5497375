//! Helpers for messages that quote user input: escaping, and "did you mean" suggestions.

mod program;
mod suggest;
mod visible;

pub use program::may_contain_arguments;
pub use suggest::nearest;
pub use visible::{visible, visible_path, visible_within};
