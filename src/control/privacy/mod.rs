//! Keeps the output of scripts and agents, and the queries of URLs, from unprivileged clients. Both can contain passwords.
//! Also keeps the names and reasons of operators from remote clients.

mod anonymize;
mod audience;
mod reveal;

pub(crate) use anonymize::{Anonymize, REQUESTED_BY};
pub(crate) use audience::{Audience, Client, OutputPolicy};
pub(crate) use reveal::Reveal;
