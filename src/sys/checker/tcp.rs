//! `TCP_CHECK`: passes if a TCP connection can be established.

use std::io;
use std::os::fd::OwnedFd;
use std::time::Duration;

use vrrpd_proto::balancer::{Outcome, Target};

use super::ProbeContext;
use super::deadline::Deadline;
use super::error::{ProbeError, describe};
use super::socket::{begin, connect};

/// Starts a `TCP_CHECK` for a caller that waits for many connections at once, and returns the connecting
/// socket.
///
/// # Errors
/// The outcome of the check, if it failed immediately.
pub fn begin_connection(target: &Target, context: &ProbeContext) -> Result<OwnedFd, Outcome> {
    begin(target).map(OwnedFd::from).map_err(|failure| context.outcome_of(failure, target))
}

/// The outcome of a connect from [`begin_connection`]. `Err(None)` means that `timeout` has passed.
pub fn connection_outcome(timeout: Duration, connected: Result<(), Option<io::Error>>) -> Outcome {
    match connected {
        Ok(()) => Outcome::Passed { weight: None },
        Err(Some(error)) => ProbeError::Server(describe(&error)).into(),
        Err(None) => Deadline::after(timeout).timeout_error("answer").into(),
    }
}

pub(super) async fn check(target: &Target) -> Result<(), ProbeError> {
    connect(target).await.map(drop)
}

#[cfg(test)]
#[path = "tcp_tests.rs"]
mod tests;
