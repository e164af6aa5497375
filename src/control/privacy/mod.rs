//! Keeps the output of scripts and agents, and the queries of URLs, from unprivileged clients. Both can contain passwords.

mod audience;
mod reveal;

pub(crate) use audience::{Audience, Client, OutputPolicy};
pub(crate) use reveal::Reveal;
