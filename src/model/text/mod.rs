//! Helpers for messages that quote user input: escaping, secrets, durations and "did you mean" suggestions.

mod program;
mod redacted;
mod seconds;
mod secret;
mod shell;
mod suggest;
mod unmarked;
mod visible;

pub(crate) use program::arguments_start;
pub use program::may_contain_arguments;
pub use redacted::Redacted;
pub use seconds::seconds;
pub use secret::Secret;
pub use shell::{name_argument, quote};
pub use suggest::nearest;
pub use visible::{visible, visible_path, visible_within};
