//! Captures the standard error of a health check: a `vrrp_script` or a `MISC_CHECK`.
//!
//! Under keepalived that stream is `/dev/null`, and many checks restart the service that they test, which inherits it.
//! Writes must therefore keep succeeding after the check has exited, even after vrrpd has been upgraded or stopped.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::process::Stdio;
use std::sync::LazyLock;
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit};
use tokio::net::unix::pipe::Receiver;
use tokio::process::{Child, Command};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::sleep;
use vrrpd_host::resources::blocking;

use super::head_and_tail::HeadAndTail;
use super::permission::SHELL;
use super::stderr::{Excerpt, open_pipe, read_available, read_to_end};

/// Limit on the checks whose standard error is captured at once; that of further checks is discarded. Linux shrinks new
/// pipes once a user has 1,024.
const MAX_CAPTURES: usize = 256;
/// Run time after which a check gets a drain process that stands by in case this process dies. Most checks exit sooner,
/// and so cost no second process.
const STANDBY_DELAY: Duration = Duration::from_millis(250);

/// A capture takes up to three descriptors, and must not use up those that sockets and process starts need.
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
    /// The process that takes over the pipe when this value is dropped.
    drain: Option<Child>,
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
        (Self { pipe, excerpt: HeadAndTail::default(), drain: None }, child_end)
    }

    /// Reads the check's output until `exit` completes, and returns the result of `exit`.
    pub(crate) async fn read_until<T>(&mut self, exit: impl Future<Output = T>) -> T {
        let Self { pipe: Some((reader, _)), excerpt, drain } = self else { return exit.await };
        let start_standby = async {
            sleep(STANDBY_DELAY).await;
            *drain = start_drain(reader).await.ok();
        };
        let read = async { tokio::join!(read_to_end(reader, excerpt), start_standby) };
        let mut exit = std::pin::pin!(exit);
        tokio::select! {
            biased;
            result = &mut exit => result,
            _ = read => exit.await,
        }
    }

    /// Returns the output of a check that has exited as one line, bounded and escaped. Never waits.
    pub(crate) fn finish(mut self) -> Option<String> {
        let (reader, permit) = self.pipe?;
        if !read_available(&reader, &mut self.excerpt) && self.drain.is_none() {
            tokio::spawn(async move {
                if start_drain(&reader).await.is_err() {
                    read_to_end(&reader, &mut HeadAndTail::default()).await;
                }
                drop(permit);
            });
        }
        self.excerpt.into_line()
    }
}

/// Starts a process that discards the content of a pipe until all its write ends are closed. It begins when the returned
/// handle is dropped or this process dies, either of which closes its standard input.
async fn start_drain(reader: &Receiver) -> io::Result<Child> {
    // A separate open file description, because `cat` needs one that blocks.
    let path = format!("/proc/self/fd/{}", reader.as_raw_fd());
    let pipe = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path)?;
    let pipe = Receiver::from_file(pipe)?.into_blocking_fd()?;
    let mut shell = Command::new(SHELL);
    shell.args(["-c", "read -r line; exec cat <&1 >/dev/null"]).process_group(0);
    shell.stdin(Stdio::piped()).stdout(pipe).stderr(Stdio::null());
    blocking::try_spawn(move || shell.spawn())?.await
}
