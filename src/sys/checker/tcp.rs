//! `TCP_CHECK`: a connection that opens.

use std::io;
use std::os::fd::OwnedFd;
use std::time::Duration;

use vrrpd_proto::balancer::{Outcome, Target};

use super::Means;
use super::deadline::Deadline;
use super::fault::{Fault, words_of};
use super::socket::{begin, connect};

/// Begins a look for somebody who waits for many: the socket of a connection that is being opened.
///
/// # Errors
/// What was found at once.
pub fn begin_connection(target: &Target, means: &Means) -> Result<OwnedFd, Outcome> {
    begin(target).map(OwnedFd::from).map_err(|fault| means.outcome_of(fault, target))
}

/// What the end of that says: it is open, or there was an error, or time was up after `timeout`.
pub fn judge_connection(timeout: Duration, connected: Result<(), Option<io::Error>>) -> Outcome {
    match connected {
        Ok(()) => Outcome::Passed { weight: None },
        Err(Some(error)) => Fault::Server(words_of(&error)).into(),
        Err(None) => Deadline::after(timeout).passed_without("answer").into(),
    }
}

pub(super) async fn look(target: &Target) -> Result<(), Fault> {
    connect(target).await.map(drop)
}

#[cfg(test)]
#[path = "tcp_tests.rs"]
mod tests;
