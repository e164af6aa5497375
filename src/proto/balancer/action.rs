//! What the rules order.

use std::sync::Arc;

use super::{Change, CheckId, Hook, Probe, Turn};

/// An order. What came of it returns as an [`super::Event`].
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Change the kernel's table.
    Change(Change),
    /// Look at a real server.
    Check(CheckId, Arc<Probe>),
    /// Never mind what that finds.
    Cancel(CheckId),
    /// Run a script when it is its turn ([`super::HookQueue`]), and do not wait for it.
    Run(Hook),
    /// Start no UP script until the DOWN scripts so far have exited ([`super::HookQueue::await_down_scripts`]).
    AwaitDownScripts,
    /// Write a line, which has its end, into `lvs_notify_fifo` and `notify_fifo`.
    Tell(String),
    /// Something is up or down since now: for people who watch.
    Turned(Turn),
    /// Send a mail.
    Mail {
        /// Its subject, without the `router_id` before it.
        subject: String,
        /// The body: one line, unless it is about many.
        body: String,
    },
}
