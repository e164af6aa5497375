//! Captures the standard error of a script or an agent, and keeps one line to explain a failure.
//!
//! Both may start a service, which inherits that stream. Writes must therefore keep succeeding after the child has exited,
//! and after vrrpd has been killed, upgraded or stopped: every pipe that still has a writer passes to a [`Drain`].

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::pin::pin;
use std::sync::{LazyLock, mpsc};
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit};
use nix::sys::signal::{Signal, kill};
use nix::sys::stat::{Mode, fchmod};
use nix::unistd::read;
use tokio::net::unix::pipe::Receiver;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::sleep;
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_model::text::Secret;

use super::drain::{Drain, open_reader};
use super::excerpt::Excerpt;
use super::exit_reason::ExitReason;
use super::head_and_tail::HeadAndTail;
use super::pipe_ends::{MARKED_MODE, STANDBY_DELAY, drains_of};

/// Limit on the checks whose standard error is captured at once; that of further checks is discarded. Linux shrinks new
/// pipes once a user has 1,024.
const MAX_CAPTURES: usize = 256;
/// The capacity of a pipe in bytes.
const PIPE: usize = 65_536;
/// Pause after a full pipe was read, so that a flood of output cannot use up the CPU and delay adverts.
const PAUSE: Duration = Duration::from_millis(1);

/// A capture takes several descriptors, and checks must not use up those that sockets and process starts need.
static PERMITS: LazyLock<Semaphore> = LazyLock::new(|| {
    let files = getrlimit(Resource::RLIMIT_NOFILE).map_or(0, |(soft, _)| soft);
    Semaphore::new(usize::try_from(files / 16).map_or(MAX_CAPTURES, |share| share.min(MAX_CAPTURES)))
});

/// The standard error of one child. All functions must be called inside a tokio runtime.
#[derive(Debug)]
pub(crate) struct StderrCapture<E> {
    /// `None` if the output is discarded, because resources are scarce.
    pipe: Option<Pipe>,
    excerpt: E,
}

impl StderrCapture<HeadAndTail> {
    /// Returns the capture and the standard error for a `vrrp_script`, a `MISC_CHECK` or a notify script.
    pub(crate) fn for_script() -> (Self, Option<File>) {
        let (pipe, child_end) =
            PERMITS.try_acquire().ok().and_then(|permit| Pipe::open(Some(permit)).ok()).unzip();
        (Self { pipe, excerpt: HeadAndTail::default() }, child_end)
    }
}

impl StderrCapture<ExitReason> {
    /// Returns the capture and the standard error for an agent. Its drain stands by from the beginning.
    pub(super) async fn for_agent() -> (Self, Option<File>) {
        let (mut pipe, child_end) = Pipe::open(None).ok().unzip();
        if let Some(pipe) = &mut pipe {
            pipe.drain = start_drain(&pipe.reader).await.ok();
        }
        (Self { pipe, excerpt: ExitReason::default() }, child_end)
    }

    /// Resumes reading the standard error of an agent that a previous worker process started.
    pub(super) fn adopt(pipe: Option<File>) -> Self {
        Self { pipe: pipe.and_then(|pipe| Pipe::adopt(&pipe).ok()), excerpt: ExitReason::default() }
    }
}

impl<E: Excerpt> StderrCapture<E> {
    /// Reads the child's standard error until `exit` completes. Returns the result of `exit` and the line selected for
    /// the log. Does not wait for processes that the child has left behind.
    pub(crate) async fn read_until<T>(self, exit: impl Future<Output = T>) -> (T, Option<Secret>) {
        let Self { pipe: Some(mut pipe), mut excerpt } = self else { return (exit.await, None) };
        let Pipe { reader, drain, .. } = &mut pipe;
        let read = async {
            tokio::join!(read_to_end(reader, &mut excerpt), ensure_drain(reader, drain, STANDBY_DELAY))
        };
        let mut exit = pin!(exit);
        let result = tokio::select! {
            biased;
            result = &mut exit => result,
            _ = read => exit.await,
        };
        pipe.is_closed = read_available(&pipe.reader, &mut excerpt);
        if !pipe.is_closed && pipe.drain.is_none() {
            tokio::spawn(pipe.hand_over());
        }
        (result, excerpt.into_line().map(Secret::new))
    }
}

/// The read end of a standard error pipe. Dropping it leaves the pipe to a drain.
#[derive(Debug)]
struct Pipe {
    reader: Receiver,
    drain: Option<Drain>,
    /// All write ends are known to be closed.
    is_closed: bool,
    _permit: Option<SemaphorePermit<'static>>,
}

impl Pipe {
    /// Creates a pipe, and also returns the child's end. The child can open `/dev/stderr` as any user, and never gets
    /// SIGPIPE, because its end is open for reading too.
    fn open(permit: Option<SemaphorePermit<'static>>) -> io::Result<(Self, File)> {
        let (reader, writer) = io::pipe()?;
        fchmod(writer.as_fd(), Mode::from_bits_truncate(MARKED_MODE))?;
        let child_end = File::options().read(true).write(true).open(path_of(&writer))?;
        let reader = Receiver::from_owned_fd(OwnedFd::from(reader))?;
        Ok((Self { reader, drain: None, is_closed: false, _permit: permit }, child_end))
    }

    /// Replaces the active drain of `pipe`, which would discard the agent's exit reason, with one that stands by.
    fn adopt(pipe: &File) -> io::Result<Self> {
        let previous = drains_of(pipe.metadata()?.ino());
        let reader = Receiver::from_file(open_reader(path_of(pipe))?)?;
        let drain = start_drain_blocking(&reader).ok();
        for process in previous {
            // It cannot have exited while `pipe` is open for writing.
            let _ = kill(process, Signal::SIGKILL);
        }
        Ok(Self { reader, drain, is_closed: false, _permit: None })
    }

    /// Discards the output until a drain has started or the pipe is closed.
    async fn hand_over(mut self) {
        let mut discarded = HeadAndTail::default();
        tokio::select! {
            () = read_to_end(&self.reader, &mut discarded) => {}
            () = ensure_drain(&self.reader, &mut self.drain, Duration::ZERO) => {}
        }
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        let is_closed = self.is_closed || read_available(&self.reader, &mut HeadAndTail::default());
        match self.drain.take() {
            Some(drain) if is_closed => drain.cancel(),
            // The check was cancelled. This process may be exiting, so the start cannot be left to a task.
            None if !is_closed => drop(start_drain_blocking(&self.reader)),
            _ => {}
        }
    }
}

fn path_of(descriptor: &impl AsRawFd) -> String {
    format!("/proc/self/fd/{}", descriptor.as_raw_fd())
}

async fn start_drain(reader: &Receiver) -> io::Result<Drain> {
    let pipe = open_reader(path_of(reader))?;
    blocking::try_spawn(move || Drain::start(pipe))?.await
}

/// Like [`start_drain`]. It also uses a pool thread, so that the drain does not inherit the event loop's priority.
fn start_drain_blocking(reader: &Receiver) -> io::Result<Drain> {
    let (pipe, (sender, started)) = (open_reader(path_of(reader))?, mpsc::channel());
    let _task = blocking::try_spawn(move || drop(sender.send(Drain::start(pipe))))?;
    started.recv().map_err(io::Error::other)?
}

/// Starts a drain after `delay` unless there is one, and retries until that succeeds.
async fn ensure_drain(reader: &Receiver, drain: &mut Option<Drain>, mut delay: Duration) {
    while drain.is_none() {
        sleep(delay).await;
        *drain = start_drain(reader).await.ok();
        delay = shortage::RETRY_INTERVAL;
    }
}

/// Reads a pipe into `excerpt` until all its write ends are closed. Cancel-safe.
async fn read_to_end(reader: &Receiver, excerpt: &mut impl Excerpt) {
    while reader.readable().await.is_ok() {
        match read_burst(excerpt, |buffer| reader.try_read(buffer)) {
            PipeState::Closed => break,
            PipeState::Empty => {}
            PipeState::More => sleep(PAUSE).await,
        }
    }
}

/// Reads what is in a pipe into `excerpt`, without waiting. Returns whether all its write ends are closed.
fn read_available(reader: &Receiver, excerpt: &mut impl Excerpt) -> bool {
    // Not `try_read`: the runtime may not have noticed the last write yet.
    read_burst(excerpt, |buffer| Ok(read(reader, buffer)?)) == PipeState::Closed
}

/// The state of a pipe after [`read_burst`].
#[derive(PartialEq, Eq)]
enum PipeState {
    Closed,
    Empty,
    More,
}

/// Reads a child's output into `excerpt`, up to the capacity of a pipe.
fn read_burst(excerpt: &mut impl Excerpt, mut read: impl FnMut(&mut [u8]) -> io::Result<usize>) -> PipeState {
    let mut buffer = [0; 4096];
    for _ in 0..PIPE / buffer.len() {
        match read(&mut buffer) {
            Ok(0) => return PipeState::Closed,
            Ok(length) => excerpt.push(&buffer[..length]),
            Err(_) => return PipeState::Empty,
        }
    }
    PipeState::More
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use tempfile::TempDir;
    use tokio::time::timeout;
    use vrrpd_model::config::Command;

    use super::*;
    use crate::script::starter::Starter;
    use crate::script::{Group, Launch};
    use crate::script::{ScriptPermissions, write_executable};

    const LIMIT: Duration = Duration::from_secs(10);

    /// Runs the script `text` with `directory` as its argument. Returns its exit status and the selected line of
    /// its standard error.
    async fn run(directory: &Path, text: &str) -> (Option<i32>, Option<String>) {
        let script = directory.join("check.sh");
        write_executable(&script, text);
        let argv = vec![script.to_str().unwrap().to_owned()];
        let mut permissions = ScriptPermissions::default();
        let permission = permissions.get(&Command { argv, account: None }).unwrap().clone();
        let args = vec![directory.to_str().unwrap().to_owned()];
        let (stderr, child_end) = StderrCapture::for_agent().await;
        let launch = Launch { stderr: child_end, ..Launch::new(permission, args) };
        let leader = Starter::default().start(Group::default(), launch).await;
        let mut leader = leader.unwrap();
        let ended = timeout(LIMIT, stderr.read_until(leader.ended())).await;
        let (status, line) = ended.expect("it ends in time");
        (status.unwrap().code(), line.map(|line| line.reveal().to_owned()))
    }

    #[tokio::test]
    async fn large_output_does_not_block_and_the_reason_is_kept() {
        let directory = TempDir::new().unwrap();
        let text = "#!/bin/sh\necho ERROR: no such process >&2\nhead -c 5000000 /dev/zero >&2 && exit 3\n";
        let expected = Some("ERROR: no such process".to_owned());
        assert_eq!(run(directory.path(), text).await, (Some(3), expected));
    }

    #[tokio::test]
    async fn background_process_neither_blocks_nor_fails() {
        let directory = TempDir::new().unwrap();
        // With one FIFO for both directions, this test could read its own line back.
        let [gate, reply] = ["gate", "reply"].map(|name| directory.path().join(name));
        for fifo in [&gate, &reply] {
            nix::unistd::mkfifo(fifo, Mode::S_IRWXU).unwrap();
        }
        let text = "#!/bin/sh\n(read x <$1/gate; head -c 200000 /dev/zero >&2; echo $? >$1/reply) &\n\
                    echo left >&2\nexit 1\n";
        assert_eq!(run(directory.path(), text).await, (Some(1), Some("left".to_owned())));
        let rest = tokio::task::spawn_blocking(move || {
            fs::write(&gate, "go\n").unwrap();
            fs::read_to_string(&reply).unwrap()
        });
        assert_eq!(timeout(LIMIT, rest).await.expect("it does not wait").unwrap(), "0\n");
    }
}
