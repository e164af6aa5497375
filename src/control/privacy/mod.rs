//! Keeps the output of scripts and agents, and the queries of URLs, from unprivileged clients. Both can contain passwords.

mod audience;
mod redact;
#[cfg(test)]
mod tests;

pub(crate) use audience::{Audience, Client, OutputPolicy};
pub(crate) use redact::Redact;
pub use redact::redacted;
