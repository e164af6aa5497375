//! A child as its supervisor sees it: a process that runs ourselves in a role, and a socket pair.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::process;
use tokio::time::timeout;
use tracing::{debug, info, warn};
use vrrpd_model::units::Instant;
use vrrpd_sys::kernel;
use vrrpd_sys::os;

use super::heartbeat::Heartbeat;
use super::role::Role;
use crate::daemon::ipc::channel::{self, Receiver, Sender};

/// A running child that takes orders of one type and sends reports of another.
pub(in crate::daemon) struct Child<Order, Report> {
    process: process::Child,
    started: Instant,
    pub(in crate::daemon) heartbeat: Heartbeat,
    orders: Sender<Order>,
    reports: Receiver<Report>,
    /// It is dead.
    ended: Option<ExitStatus>,
}

/// Time to read the last reports of a dead child: they are there, unless something else holds its socket.
const LAST_WORDS: Duration = Duration::from_millis(100);
/// Time for the kernel to end a process.
const LAST_BREATH: Duration = Duration::from_secs(1);

/// What a child does that its supervisor did not ask for.
pub(in crate::daemon) enum ChildEvent<Report> {
    /// It said something.
    Report(Report),
    /// It is dead.
    Ended(ExitStatus),
}

impl<Order: Serialize, Report: DeserializeOwned> Child<Order, Report> {
    /// Starts one; `name` is what the log calls it. The socket is its standard input and `output` its standard output: it
    /// needs no others, and no descriptors have to be agreed on.
    pub(in crate::daemon) fn start(name: &str, role: &Role, output: Stdio) -> io::Result<Self> {
        Self::start_with(name, role, output, &[])
    }

    /// The same for one that is to have copies of these descriptors: they lie in its standard input before any order.
    pub(in crate::daemon) fn start_with(
        name: &str,
        role: &Role,
        output: Stdio,
        enclosed: &[BorrowedFd<'_>],
    ) -> io::Result<Self> {
        let (process, socket) = role.start(|mut command, socket| {
            if !enclosed.is_empty() {
                os::put_descriptors(socket, enclosed)?;
            }
            command.stdout(output).spawn()
        })?;
        let pid = process.id().unwrap_or_default();
        match role {
            // As often as somebody asks, or a store is tried.
            Role::Control(_) | Role::Store => debug!("Starting {name} child process, pid={pid}"),
            _ => info!("Starting {name} child process, pid={pid}"),
        }
        let (reports, orders) = channel::open(socket)?;
        let started = kernel::now();
        Ok(Self { process, started, heartbeat: Heartbeat::new(started), orders, reports, ended: None })
    }

    /// Its process number, until its end has been told.
    pub(in crate::daemon) fn pid(&self) -> Option<u32> {
        self.process.id()
    }

    /// Its socket: while that is open the child has a supervisor.
    pub(in crate::daemon) fn socket(&self) -> BorrowedFd<'_> {
        self.orders.as_fd()
    }

    /// When it was started.
    pub(in crate::daemon) fn started(&self) -> Instant {
        self.started
    }

    /// Tells it something, however busy it is; one that is dead is noticed where its end is waited for.
    pub(in crate::daemon) fn order(&mut self, order: &Order) {
        if let Err(error) = self.orders.send(order) {
            warn!("a child does not listen: {error}");
        }
    }

    /// Waits for something to happen. Cancel-safe.
    pub(in crate::daemon) async fn next(&mut self) -> ChildEvent<Report> {
        loop {
            if let Some(status) = self.ended {
                // What it said before may not have been read yet.
                return match timeout(LAST_WORDS, self.reports.next()).await {
                    Ok(Ok(Some(report))) => ChildEvent::Report(report),
                    _ => ChildEvent::Ended(status),
                };
            }
            tokio::select! {
                biased;
                report = self.reports.next() => match report {
                    Ok(Some(report)) => return ChildEvent::Report(report),
                    // It closed its end or broke it: only its death is of interest now.
                    Ok(None) | Err(_) => return ChildEvent::Ended(ended(self.process.wait().await)),
                },
                status = self.process.wait() => self.ended = Some(ended(status)),
                // An error says that it is dead.
                _ = self.orders.flush(), if self.orders.is_waiting() => {}
            }
        }
    }

    /// Ends it whatever it does.
    pub(in crate::daemon) fn kill(&mut self) {
        // An error says that it is dead already.
        drop(self.process.start_kill());
    }

    /// Ends it and waits for that.
    pub(in crate::daemon) async fn end(mut self) {
        self.kill();
        let end = async { while !matches!(self.next().await, ChildEvent::Ended(_)) {} };
        // One that the kernel does not let go cannot be waited for.
        drop(timeout(LAST_BREATH, end).await);
    }
}

/// Whoever cannot be waited for is not there.
fn ended(status: io::Result<ExitStatus>) -> ExitStatus {
    status.unwrap_or_else(|_| ExitStatus::from_raw(libc::SIGKILL))
}
