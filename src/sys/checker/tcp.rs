//! `TCP_CHECK`: passes if a TCP connection can be established.

use std::io;
use std::os::fd::OwnedFd;
use std::time::Duration;

use vrrpd_proto::balancer::{Outcome, Target};

use super::Means;
use super::deadline::Deadline;
use super::error::{Fault, words_of};
use super::socket::{begin, connect};

/// Starts a `TCP_CHECK` for a caller that waits for many connections at once, and returns the connecting
/// socket.
///
/// # Errors
/// The outcome of the check, if it failed immediately.
pub fn begin_connection(target: &Target, context: &Means) -> Result<OwnedFd, Outcome> {
    begin(target).map(OwnedFd::from).map_err(|failure| context.outcome_of(failure, target))
}

/// The outcome of a connect from [`begin_connection`]. `Err(None)` means that `timeout` has passed.
//=> connection_outcome
pub fn judge_connection(timeout: Duration, connected: Result<(), Option<io::Error>>) -> Outcome {
    match connected {
        Ok(()) => Outcome::Passed { weight: None },
        Err(Some(error)) => Fault::Server(words_of(&error)).into(),
        Err(None) => Deadline::after(timeout).passed_without("answer").into(),
    }
}

//=> check
pub(super) async fn look(target: &Target) -> Result<(), Fault> {
    connect(target).await.map(drop)
}

#[cfg(test)]
#[path = "tcp_tests.rs"]
mod tests;
