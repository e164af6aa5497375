//! The SMTP server to which a mail goes.

use std::time::Duration;

use vrrpd_model::config::MailServer;

/// Time that the server gets to confirm the end of a mail's text (RFC 5321 §4.5.3.2.6).
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(600);

/// An SMTP server, and how long to wait for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Relay {
    pub(super) server: MailServer,
    pub(super) timeouts: Timeouts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timeouts {
    /// For connecting, for sending a command, and for each reply except the confirmation.
    pub(super) step: Duration,
    /// For the reply to the mail's text, which a server may first scan.
    pub(super) confirmation: Duration,
}

impl Timeouts {
    pub(super) fn new(step: Duration) -> Self {
        Self { step, confirmation: step.max(CONFIRMATION_TIMEOUT) }
    }
}
