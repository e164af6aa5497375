//! Formats API replies as text for terminals and monitoring plugins. All untrusted text is escaped.

mod admin;
mod format;
mod instances;
pub(crate) mod services;
pub(crate) mod virtual_servers;

pub use format::{change, escape};
pub(crate) use format::{duration, local_time};
#[cfg(test)]
pub(crate) use instances::why;
pub use instances::{check, explained, table};
pub(crate) use instances::{master_address, priority, remark, sentence};
