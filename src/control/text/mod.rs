//! Formats API replies as text for terminals and monitoring plugins. All untrusted text is escaped.

mod admin;
mod format;
mod instances;
pub(crate) mod services;
pub(crate) mod virtual_servers;

pub use format::{change, plain};
pub(crate) use format::{clock, span};
#[cfg(test)]
pub(crate) use instances::why;
pub(crate) use instances::{address_of, priority, remark, sentence};
pub use instances::{check, explained, table};
