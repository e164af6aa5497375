//! Awaits and reaps a child process. tokio's `Child` can only be created by its own `spawn`.

use std::io;
use std::process::ExitStatus;

use nix::unistd::Pid;
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};

use crate::os::{PidFd, try_reap};

/// A child process. If it is dropped before it has exited, it is reaped in the background.
#[derive(Debug)]
pub(super) struct Child {
    pid: Pid,
    /// Set once the child has been reaped, after which its PID may belong to another process.
    status: Option<ExitStatus>,
}

impl Child {
    pub(super) fn new(pid: Pid) -> Self {
        Self { pid, status: None }
    }

    pub(super) fn pid(&self) -> Pid {
        self.pid
    }

    /// Returns the exit status of a child that has been reaped and was not killed.
    pub(super) fn exit_code(&self) -> Option<i32> {
        self.status?.code()
    }

    /// Waits for the child to exit. Cancel-safe.
    pub(super) async fn wait(&mut self) -> io::Result<ExitStatus> {
        let status = match self.status {
            Some(status) => status,
            None => reap(self.pid).await?,
        };
        Ok(*self.status.insert(status))
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        if self.status.is_none() {
            reap_in_background(self.pid);
        }
    }
}

/// Reaps the child `pid` whenever it exits. Does nothing outside a tokio runtime.
pub fn reap_in_background(pid: Pid) {
    if let Ok(runtime) = Handle::try_current() {
        runtime.spawn(reap(pid));
    }
}

async fn reap(pid: Pid) -> io::Result<ExitStatus> {
    if let Ok(pidfd) = PidFd::open(pid.as_raw()) {
        pidfd.exited().await?;
        if let Some(status) = try_reap(pid)? {
            return Ok(status);
        }
    }
    // The kernel is older than 5.3, descriptors are exhausted, or a debugger has yet to release the child.
    reap_on_signal(pid).await
}

async fn reap_on_signal(pid: Pid) -> io::Result<ExitStatus> {
    let mut exits = signal(SignalKind::child())?;
    loop {
        if let Some(status) = try_reap(pid)? {
            return Ok(status);
        }
        exits.recv().await;
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::process::{Command, Stdio};
    use std::time::Duration;

    use tokio::time::{sleep, timeout};

    use super::*;

    const LIMIT: Duration = Duration::from_secs(10);

    /// Starts a shell that exits with status 3 once the returned handle is dropped.
    fn start() -> (Pid, std::process::Child) {
        let shell =
            Command::new("sh").args(["-c", "read line; exit 3"]).stdin(Stdio::piped()).spawn().unwrap();
        (Pid::from_raw(shell.id().cast_signed()), shell)
    }

    #[tokio::test]
    async fn a_child_is_reaped_without_a_pidfd() {
        let (pid, shell) = start();
        let (status, ()) = tokio::join!(timeout(LIMIT, reap_on_signal(pid)), async { drop(shell) });
        assert_eq!(status.unwrap().unwrap().code(), Some(3));
    }

    #[tokio::test]
    async fn a_dropped_child_leaves_no_zombie() {
        let (pid, shell) = start();
        drop((Child::new(pid), shell));
        let is_gone = async {
            while Path::new(&format!("/proc/{pid}")).exists() {
                sleep(Duration::from_millis(1)).await;
            }
        };
        timeout(LIMIT, is_gone).await.unwrap();
    }
}
