//! Generates and checks the reference pages on what a running daemon reports: metrics, JSON, codes and notifications.

pub(crate) mod codes;
pub(crate) mod json;
pub(crate) mod metrics;
mod notify;
mod schema;
mod source;
mod template;
