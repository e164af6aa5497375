//! `TCP_CHECK`: passes if a TCP connection can be established.

use std::io;
use std::time::Duration;

use vrrpd_proto::balancer::{Outcome, Target};

use super::deadline::Deadline;
use super::error::{ProbeError, describe};
use super::socket::connect;

/// Converts the result of a TCP connect to a health check result. `Err(None)` means that `timeout` has passed.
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
mod tests;
