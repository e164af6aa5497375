//! Logs to standard error without blocking, since it may be a pipe that is not being read.

use std::io::Write;
use std::os::fd::AsFd;

use nix::poll::PollTimeout;
use nix::sys::stat::fstat;

use super::sink::{Sink, has_room};

/// A log sink that writes to a descriptor only when that would not block.
pub(super) struct Console<W> {
    to: W,
}

impl<W: Write + AsFd> Console<W> {
    /// `PIPE_BUF`: a pipe that polls as writable accepts this many bytes without blocking.
    pub(super) const MAX: usize = 4096;

    pub(super) fn new(to: W) -> Self {
        Self { to }
    }
}

/// Whether `descriptor` is a regular file. Such a file always polls as writable, although a write may wait for the disk.
pub(super) fn is_regular_file(descriptor: impl AsFd) -> bool {
    fstat(descriptor).is_ok_and(|status| status.st_mode & libc::S_IFMT == libc::S_IFREG)
}

impl<W: Write + AsFd> Sink for Console<W> {
    fn offer(&mut self, line: &[u8]) -> bool {
        let line = &line[..line.len().min(Self::MAX)];
        has_room(&self.to, PollTimeout::ZERO) && self.to.write_all(line).is_ok()
    }

    fn wait(&self, timeout: PollTimeout) {
        has_room(&self.to, timeout);
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::{Read, pipe};

    use super::*;

    #[test]
    fn full_pipe_does_not_block() {
        let (mut reader, writer) = pipe().unwrap();
        let mut console = Console::new(writer);
        let line = [b'x'; 1000];
        let taken = (0..10_000).take_while(|_| console.offer(&line)).count();
        assert!((1..10_000).contains(&taken), "{taken} lines");
        let mut buffer = vec![0; taken * line.len()];
        reader.read_exact(&mut buffer).unwrap();
        assert!(console.offer(&line), "and works again once it is emptied");
    }

    #[test]
    fn a_descriptor_that_takes_nothing_is_no_error() {
        let read_only = File::open("/dev/null").unwrap();
        assert!(!Console::new(read_only).offer(b"line"));
    }
}
