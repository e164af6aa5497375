//! Writes the log file of an unprivileged child process, which could not reopen that file after log rotation.

use std::io::{self, BufRead, BufReader, PipeReader, PipeWriter, Read};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};

use super::log_file::LogFile;
use super::sink::Sink;

/// Maximum length of a line, which is what a pipe accepts atomically. A longer one is split.
const MAX_LINE: u64 = 4096;
/// Capacity of the pipe in bytes. The kernel allocates it only for lines that wait.
const CAPACITY: i32 = 1 << 20;
/// How long to wait for the relay thread to write the remaining lines.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// A pipe whose lines a dedicated thread appends to a log file. Any number of child processes may write to the
/// descriptor of this value; see [`LogHandle::relay_file`](super::LogHandle::relay_file).
///
/// Dropping it waits briefly until the children have closed the pipe and their lines are written.
pub struct LogRelay {
    /// Declared first, because the thread ends only once this is closed.
    pipe: PipeWriter,
    _thread: RelayThread,
}

/// A channel that is closed when the relay thread ends.
struct RelayThread(Receiver<()>);

impl LogRelay {
    /// Starts the thread that writes the log file `path`. It inherits the signal mask of the caller.
    pub fn start(path: &Path) -> io::Result<Self> {
        let (reader, pipe) = io::pipe()?;
        // Two children may compete for the last free space.
        fcntl(&pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        // With the default capacity, a burst of lines is more likely to overflow.
        let _ = fcntl(&pipe, FcntlArg::F_SETPIPE_SZ(CAPACITY));
        let (running, ended) = sync_channel(0);
        let path = path.to_owned();
        thread::Builder::new()
            .name("log relay".to_owned())
            .spawn(move || copy_lines(reader, path, running))?;
        Ok(Self { pipe, _thread: RelayThread(ended) })
    }
}

impl AsFd for LogRelay {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.pipe.as_fd()
    }
}

impl Drop for RelayThread {
    fn drop(&mut self) {
        let _ = self.0.recv_timeout(FLUSH_TIMEOUT);
    }
}

fn copy_lines(pipe: PipeReader, path: PathBuf, _running: SyncSender<()>) {
    let (mut pipe, mut file, mut bytes) = (BufReader::new(pipe), LogFile::new(&path), Vec::new());
    while pipe.by_ref().take(MAX_LINE).read_until(b'\n', &mut bytes).is_ok_and(|length| length > 0) {
        // The child is not trusted to have removed control characters.
        let text = String::from_utf8_lossy(bytes.strip_suffix(b"\n").unwrap_or(&bytes));
        file.offer((text.replace(char::is_control, " ") + "\n").as_bytes());
        bytes.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn lines_are_bounded_and_lose_their_control_characters() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        let (reader, mut writer) = io::pipe().unwrap();
        let long = "x".repeat(MAX_LINE as usize);
        write!(writer, "one\n\x1b[2Jtwo\r\n{long}rest").unwrap();
        drop(writer);
        copy_lines(reader, path.clone(), sync_channel(0).0);
        assert_eq!(std::fs::read_to_string(path).unwrap(), format!("one\n [2Jtwo \n{long}\nrest\n"));
    }
}
