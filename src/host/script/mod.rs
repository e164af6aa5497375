//! Diagnoses users' scripts by reading them. No script is run.

mod header;
mod operation;
mod reader;
mod shell;
mod skipped;

pub use self::header::BadHeader;
pub use self::operation::Operation;
pub use self::reader::{Occurrence, ScriptReader};
pub use self::shell::{commands, file_name};
pub use self::skipped::{SkipReason, Skipped};
