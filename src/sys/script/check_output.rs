//! Captures the standard error of a health check: a `vrrp_script` or a `MISC_CHECK`.
//!
//! Under keepalived that stream is `/dev/null`, and many checks restart the service that they test, which inherits it.
//! Writes must therefore keep succeeding after the check has exited, even after vrrpd has been upgraded or stopped.

use std::fs::File;
use std::io;
use std::process::Stdio;
use std::sync::LazyLock;
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit};
use tokio::net::unix::pipe::Receiver;
use tokio::process::Command;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;
use vrrpd_host::resources::blocking;

use super::head_and_tail::HeadAndTail;
use super::stderr::{Excerpt, open_pipe, read_available, read_to_end};

/// Limit on the checks whose standard error is captured at once; that of further checks is discarded. Linux shrinks new
/// pipes once a user has 1,024.
const MAX_CAPTURES: usize = 256;
/// How long vrrpd itself discards the output of a check's background processes. Most of them exit within this time.
const LINGER: Duration = Duration::from_secs(2);

/// A capture takes two descriptors, and must not use up those that sockets and process starts need.
static PERMITS: LazyLock<Semaphore> = LazyLock::new(|| {
    let files = getrlimit(Resource::RLIMIT_NOFILE).map_or(0, |(soft, _)| soft);
    Semaphore::new(usize::try_from(files / 16).map_or(MAX_CAPTURES, |share| share.min(MAX_CAPTURES)))
});

/// The read end of a health check's standard error.
#[derive(Debug)]
pub(crate) struct CheckOutput {
    /// `None` if the output is not captured.
    pipe: Option<(Receiver, SemaphorePermit<'static>)>,
    excerpt: HeadAndTail,
}

impl CheckOutput {
    /// Returns the capture and the standard error for the check's process, which is `None` if descriptors are scarce.
    /// Must be called inside a tokio runtime.
    pub(crate) fn open() -> (Self, Option<File>) {
        let opened = PERMITS.try_acquire().ok().and_then(|permit| {
            let (reader, child_end) = open_pipe().ok()?;
            Some(((reader, permit), child_end))
        });
        let (pipe, child_end) = opened.unzip();
        (Self { pipe, excerpt: HeadAndTail::default() }, child_end)
    }

    /// Reads the check's output until `exit` completes, and returns the result of `exit`.
    pub(crate) async fn read_until<T>(&mut self, exit: impl Future<Output = T>) -> T {
        let Some((reader, _)) = &self.pipe else { return exit.await };
        let mut exit = std::pin::pin!(exit);
        tokio::select! {
            biased;
            result = &mut exit => result,
            () = read_to_end(reader, &mut self.excerpt) => exit.await,
        }
    }

    /// Returns the output of a check that has exited as one line, bounded and escaped. Never waits.
    pub(crate) fn finish(mut self) -> Option<String> {
        let (reader, permit) = self.pipe?;
        if !read_available(&reader, &mut self.excerpt) {
            tokio::spawn(discard(reader, permit));
        }
        self.excerpt.into_line()
    }
}

/// Discards what a check's background processes write, until the last of them has closed the pipe.
async fn discard(reader: Receiver, permit: SemaphorePermit<'static>) {
    let mut ignored = HeadAndTail::default();
    if timeout(LINGER, read_to_end(&reader, &mut ignored)).await.is_ok() {
        return;
    }
    let Ok(pipe) = reader.into_blocking_fd() else { return };
    let start_cat = async {
        let stdin = pipe.try_clone()?;
        let mut cat = Command::new("cat");
        cat.stdin(stdin).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        blocking::try_spawn(move || cat.spawn())?.await
    };
    let started: io::Result<_> = start_cat.await;
    if let Ok(mut cat) = started {
        drop((pipe, permit));
        // Only reaps the process, so its status does not matter.
        let _ = cat.wait().await;
    } else if let Ok(reader) = Receiver::from_owned_fd(pipe) {
        read_to_end(&reader, &mut ignored).await;
    }
}
