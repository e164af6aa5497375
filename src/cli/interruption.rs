//! Tells an operator who presses Ctrl-C that the daemon completes the command.

use std::thread;

use nix::sys::signal::{SigSet, Signal, raise};

use super::stream::Stream;

/// Prints `message` when SIGINT arrives, and then lets the signal end the process as usual. Call it before any other
/// thread is started.
pub(super) fn explain(message: &'static str) {
    let sigint = SigSet::from(Signal::SIGINT);
    // The new thread inherits the mask, as `sigwait` requires.
    if sigint.thread_block().is_err() {
        return;
    }
    let waiter = thread::Builder::new().spawn(move || {
        if sigint.wait().is_ok() {
            drop(Stream::Stderr.write(format!("\n{message}\n").as_bytes()));
            // If either call fails, the command merely continues.
            let _ = sigint.thread_unblock().and_then(|()| raise(Signal::SIGINT));
        }
    });
    if waiter.is_err() {
        let _ = sigint.thread_unblock();
    }
}
