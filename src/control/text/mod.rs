//! Formats API replies as text for terminals and monitoring plugins. All untrusted text is escaped.

mod admin;
mod format;
mod instances;
pub(crate) mod services;
mod style;
pub(crate) mod virtual_servers;

pub(crate) use format::duration;
pub use format::{change, escape};
pub use instances::{check, explanation, table};
pub(crate) use instances::{master_address, notes, priority, reason_text};
pub use style::Style;
