//! The actions that the load balancer requests: IPVS changes, health check probes and notifications.

use std::sync::Arc;

use super::{Change, CheckId, NotifiedUpdate, NotifyScript, ServerProbe, ServerTransition};

/// Work that the balancer requests from the checker process. Results come back as an [`super::Event`].
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Change the kernel's IPVS table.
    Change(Change),
    Check(CheckId, Arc<ServerProbe>),
    /// Abort the running probe of this health check and discard its result.
    Cancel(CheckId),
    /// Queue a notify script in the [`super::NotifyQueue`], without waiting for it to exit.
    Run(NotifyScript),
    /// Delay `notify_up` and `quorum_up` scripts until the `notify_down` and `quorum_down` scripts queued so
    /// far have exited ([`super::NotifyQueue::await_down_scripts`]).
    AwaitDownScripts,
    /// Write a newline-terminated line to `lvs_notify_fifo` and `notify_fifo`.
    FifoLine(String),
    /// Update the [`super::Notified`] from which the next checker process resumes.
    Record(NotifiedUpdate),
    /// Publish a state change of a real server or a quorum to event subscribers.
    Transition(ServerTransition),
    Mail {
        /// The email subject, without the `router_id` prefix.
        subject: String,
        /// The email body: one line, or one line per server in a digest.
        body: String,
        /// The change that the email reports; `None` for a digest.
        change: Option<MailedChange>,
    },
}

/// The new state of a real or virtual server, as an email reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MailedChange {
    /// The server as the subject names it.
    server: String,
    is_up: bool,
}

impl MailedChange {
    pub(super) fn new(server: String, is_up: bool) -> Self {
        Self { server, is_up }
    }

    pub(super) fn server(&self) -> &str {
        &self.server
    }

    pub(super) fn is_up(&self) -> bool {
        self.is_up
    }

    pub(super) fn subject(&self) -> String {
        format!("{} - {}", self.server, if self.is_up { "UP" } else { "DOWN" })
    }

    pub(super) fn into_mail(self, body: String) -> Action {
        Action::Mail { subject: self.subject(), body, change: Some(self) }
    }
}
