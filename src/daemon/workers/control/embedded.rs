//! Serves status requests inside the supervisor while the control process cannot be forked.
//!
//! The supervisor is privileged, so this server reads only requests from root and from the daemon's own user, on the local
//! socket. It exits as soon as it is idle, and the next request tries to fork the control process again.

use std::io;
use std::os::fd::BorrowedFd;
use std::os::unix::net::UnixStream;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use tokio::net::UnixListener;
use tokio::task::{LocalSet, spawn_local};
use tokio::time::sleep;
use vrrpd_control as control;
use vrrpd_control::ControlService;

use super::worker::{load_initial_state, serve};
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::ipc::control::{FromControl, Start, ToControl};

/// The status server inside the supervisor exits after this time without a connection.
const IDLE_TIMEOUT: Duration = Duration::from_millis(250);
/// How long the supervisor may serve status requests in place of the control process. Meanwhile other users, metrics,
/// SNMP and D-Bus are not served, so a `vrrpd watch` client must not prolong this indefinitely.
const MAX_LIFETIME: Duration = Duration::from_secs(30);

/// A status server that runs inside the supervisor in place of the control process, and is sent the same messages.
pub(crate) struct EmbeddedServer {
    sender: Sender<ToControl>,
    receiver: Receiver<FromControl>,
    server: Pin<Box<dyn Future<Output = ()>>>,
}

impl EmbeddedServer {
    /// Creates a status server on `listener` that runs inside the supervisor while [`Self::next`] is awaited.
    /// Unprivileged clients get the error message `refusal`.
    pub(crate) fn new(listener: BorrowedFd<'_>, start: Start, refusal: String) -> io::Result<Self> {
        let listener = UnixListener::from_std(listener.try_clone_to_owned()?.into())?;
        let (ours, theirs) = UnixStream::pair()?;
        let (receiver, sender) = channel::open(ours)?;
        let (mut incoming, mut outgoing) = channel::open(theirs)?;
        let serve = async move {
            let service = Rc::new(ControlService::default());
            load_initial_state(&service, start);
            spawn_local(control::serve_privileged(service.clone(), listener, refusal));
            tokio::select! {
                _ = serve(&service, None, None, &mut incoming, &mut outgoing) => {}
                () = service.idle_for(IDLE_TIMEOUT) => {}
                () = sleep(MAX_LIFETIME) => {}
            }
        };
        Ok(Self { sender, receiver, server: Box::pin(async { LocalSet::new().run_until(serve).await }) })
    }

    pub(crate) fn send(&mut self, message: &ToControl) {
        // The channel fails only when the server has exited, which `next` reports.
        drop(self.sender.send(message));
    }

    /// Runs the server until it needs data from a worker. `None` means that it has exited and must be dropped. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Option<FromControl> {
        loop {
            tokio::select! {
                () = &mut self.server => return None,
                request = self.receiver.next() => return request.ok().flatten(),
                flushed = self.sender.flush(), if self.sender.is_waiting() => flushed.ok()?,
            }
        }
    }
}
