//! Helpers for messages that quote user input: escaping, and "did you mean" suggestions.

mod suggest;
mod visible;

pub use suggest::nearest;
pub use visible::{visible, visible_path, visible_within};
