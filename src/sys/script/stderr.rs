//! Captures the standard error of an agent, and keeps one line to explain a failure. Health checks use the same pipes.
//!
//! The child gets no SIGPIPE if the worker exits, and can open `/dev/stderr` as any user.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::stat::{Mode, fchmod};
use nix::unistd::read;
use tokio::net::unix::pipe::Receiver;
use tokio::time::sleep;

/// File mode that marks a child's standard error pipe; ordinary pipes have 0600. A restarted worker process finds the
/// pipe by this mode among the descriptors of a running agent.
pub const STDERR_MODE: u32 = 0o666;
/// Maximum number of characters that are logged from a line of a child's standard error.
const SHOWN: usize = 200;
/// The capacity of a pipe in bytes.
const PIPE: usize = 65_536;
/// Pause after a full pipe was read, so that a flood of output cannot use up the CPU and delay adverts.
const PAUSE: Duration = Duration::from_millis(1);

/// Selects one line for the log from a child's standard error of any length.
pub(super) trait Excerpt: Default {
    /// Feeds in the next bytes of the child's output.
    fn push(&mut self, bytes: &[u8]);
    /// Returns the line of the child's output that was kept for the log, truncated and with control characters escaped.
    fn into_line(self) -> Option<String>;
}

/// A pipe for a child's standard error, which is read while the child runs.
#[derive(Debug)]
pub(super) struct StderrCapture<E> {
    reader: Receiver,
    /// The write end of the child's standard error pipe. It is also open for reading, so the child never gets SIGPIPE.
    child_end: File,
    excerpt: E,
}

impl<E: Excerpt> StderrCapture<E> {
    /// Creates the standard error pipe for a new child process. Must be called inside a tokio runtime.
    pub(super) fn open() -> io::Result<Self> {
        let (reader, child_end) = open_pipe()?;
        Ok(Self { reader, child_end, excerpt: E::default() })
    }

    /// Resumes reading a child's standard error pipe after a worker process was restarted. `child_end` is the pipe's
    /// write end. Must be called inside a tokio runtime.
    pub(super) fn adopt(child_end: File) -> io::Result<Self> {
        // A separate open file description, because the child's end must keep blocking.
        let path = format!("/proc/self/fd/{}", child_end.as_raw_fd());
        let reader = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path)?;
        Ok(Self { reader: Receiver::from_file(reader)?, child_end, excerpt: E::default() })
    }

    /// Duplicates the write end of the standard error pipe, for a child process to use.
    pub(super) fn writer(&self) -> Option<File> {
        self.child_end.try_clone().ok()
    }

    /// Reads a child's standard error until `exit` completes. Returns the result of `exit` and the line
    /// selected for the log.
    pub(super) async fn read_until<T>(mut self, exit: impl Future<Output = T>) -> (T, Option<String>) {
        let mut exit = std::pin::pin!(exit);
        let result = tokio::select! {
            biased;
            result = &mut exit => result,
            () = read_to_end(&self.reader, &mut self.excerpt) => exit.await,
        };
        (result, self.finish())
    }

    /// Reads the remaining output after the child has exited, and returns the selected line. Processes that
    /// the child left behind may go on writing.
    fn finish(mut self) -> Option<String> {
        read_available(&self.reader, &mut self.excerpt);
        // Those processes would otherwise block for ever once the pipe is full.
        let flags = fcntl(&self.child_end, FcntlArg::F_GETFL).map(OFlag::from_bits_retain);
        let flags = flags.map(|flags| FcntlArg::F_SETFL(flags | OFlag::O_NONBLOCK));
        // `fcntl` cannot fail for a pipe.
        let _ = flags.and_then(|flags| fcntl(&self.child_end, flags));
        self.excerpt.into_line()
    }
}

/// Waits for `exit` while reading the process's standard error, if captured. Returns the result and one line to log.
pub(super) async fn wait_capturing<T>(
    exit: impl Future<Output = T>,
    stderr: Option<StderrCapture<impl Excerpt>>,
) -> (T, Option<String>) {
    match stderr {
        Some(stderr) => stderr.read_until(exit).await,
        None => (exit.await, None),
    }
}

/// Creates a pipe for a child's standard error, and returns the read end and the child's end. Must be called inside a
/// tokio runtime.
pub(super) fn open_pipe() -> io::Result<(Receiver, File)> {
    let (reader, writer) = io::pipe()?;
    fchmod(writer.as_fd(), Mode::from_bits_truncate(STDERR_MODE))?;
    let child_end = format!("/proc/self/fd/{}", writer.as_raw_fd());
    let child_end = File::options().read(true).write(true).open(child_end)?;
    Ok((Receiver::from_owned_fd(OwnedFd::from(reader))?, child_end))
}

/// Reads a pipe into `excerpt` until all its write ends are closed. Cancel-safe.
pub(super) async fn read_to_end(reader: &Receiver, excerpt: &mut impl Excerpt) {
    while reader.readable().await.is_ok() {
        match drain(excerpt, |buffer| reader.try_read(buffer)) {
            Drained::Closed => break,
            Drained::Empty => {}
            Drained::More => sleep(PAUSE).await,
        }
    }
}

/// Reads what is in a pipe into `excerpt`, without waiting. Returns whether all its write ends are closed.
pub(super) fn read_available(reader: &Receiver, excerpt: &mut impl Excerpt) -> bool {
    // Not `try_read`: the runtime may not have noticed the last write yet.
    drain(excerpt, |buffer| Ok(read(reader, buffer)?)) == Drained::Closed
}

/// The state of a pipe after [`drain`].
#[derive(PartialEq, Eq)]
enum Drained {
    Closed,
    Empty,
    More,
}

/// Reads a child's output into `excerpt`, up to the capacity of a pipe.
fn drain(excerpt: &mut impl Excerpt, mut read: impl FnMut(&mut [u8]) -> io::Result<usize>) -> Drained {
    let mut buffer = [0; 4096];
    for _ in 0..PIPE / buffer.len() {
        match read(&mut buffer) {
            Ok(0) => return Drained::Closed,
            Ok(length) => excerpt.push(&buffer[..length]),
            Err(_) => return Drained::Empty,
        }
    }
    Drained::More
}

/// Truncates a long line, and escapes control characters, line separators and bidirectional overrides.
pub(super) fn printable(line: &str) -> String {
    let mut shown = String::new();
    for c in line.chars().take(SHOWN) {
        let needs_escape = c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        if needs_escape { shown.extend(c.escape_default()) } else { shown.push(c) }
    }
    if line.chars().nth(SHOWN).is_some() {
        shown.push_str("...");
    }
    shown
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use tempfile::TempDir;
    use tokio::time::timeout;
    use vrrpd_model::config::Command;

    use super::*;
    use crate::script::exit_reason::ExitReason;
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
        let stderr = StderrCapture::<ExitReason>::open().unwrap();
        let launch = Launch { stderr: stderr.writer(), ..Launch::new(permission, args) };
        let leader = Starter::default().start(Group::default(), launch).await;
        let mut leader = leader.unwrap();
        let ended = timeout(LIMIT, stderr.read_until(leader.ended())).await;
        let (status, line) = ended.expect("it ends in time");
        (status.unwrap().code(), line)
    }

    #[tokio::test]
    async fn large_output_does_not_block_and_the_reason_is_kept() {
        let directory = TempDir::new().unwrap();
        let text = "#!/bin/sh\necho ERROR: no such process >&2\nhead -c 5000000 /dev/zero >&2 && exit 3\n";
        let expected = Some("ERROR: no such process".to_owned());
        assert_eq!(run(directory.path(), text).await, (Some(3), expected));
    }

    #[tokio::test]
    async fn background_process_neither_blocks_nor_gets_sigpipe() {
        let directory = TempDir::new().unwrap();
        // With one FIFO for both directions, this test could read its own line back.
        let [gate, reply] = ["gate", "reply"].map(|name| directory.path().join(name));
        for fifo in [&gate, &reply] {
            nix::unistd::mkfifo(fifo, Mode::S_IRWXU).unwrap();
        }
        let text = "#!/bin/sh\n(read x <$1/gate; head -c 200000 /dev/zero >&2; echo x >&2; echo lives >$1/reply) &\n\
                    echo left >&2\nexit 1\n";
        assert_eq!(run(directory.path(), text).await, (Some(1), Some("left".to_owned())));
        let rest = tokio::task::spawn_blocking(move || {
            fs::write(&gate, "go\n").unwrap();
            fs::read_to_string(&reply).unwrap()
        });
        assert_eq!(timeout(LIMIT, rest).await.expect("it does not wait").unwrap(), "lives\n");
    }
}
