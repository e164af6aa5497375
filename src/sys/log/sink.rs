//! Log sinks that never block. They may drop lines, but always report how many.

use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// A log destination that accepts or rejects a whole line without blocking.
pub(super) trait Sink {
    /// Writes a log line without blocking. Returns whether the destination accepted it.
    fn offer(&mut self, line: &[u8]) -> bool;

    /// Blocks for at most `timeout` until the log destination would accept a line.
    fn wait(&self, _timeout: PollTimeout) {}

    /// The number of log lines that were accepted but then lost, since the last call.
    fn take_refused(&mut self) -> u64 {
        0
    }
}

/// A log sink with a count of the lines that it has lost.
pub(super) struct Lossy<O: ?Sized> {
    lost: u64,
    sink: O,
}

impl<O: Sink> Lossy<O> {
    pub(super) fn new(sink: O) -> Self {
        Self { sink, lost: 0 }
    }

    pub(super) fn inner(&self) -> &O {
        &self.sink
    }

    pub(super) fn into_inner(self) -> O {
        self.sink
    }
}

impl<O: Sink + ?Sized> Lossy<O> {
    pub(super) fn wait(&self, timeout: PollTimeout) {
        self.sink.wait(timeout);
    }

    /// Counts `lines` log lines as lost that were dropped before they reached this sink.
    pub(super) fn lose(&mut self, lines: u64) {
        self.lost += lines;
    }

    /// Writes a log line, or counts it as lost. If earlier lines were lost, first writes a message with their
    /// number, which `notice` formats.
    pub(super) fn write(&mut self, line: &[u8], notice: impl FnOnce(u64) -> String) {
        self.lost += self.sink.take_refused();
        if self.lost > 0 && self.sink.offer(notice(self.lost).as_bytes()) {
            self.lost = 0;
        }
        if self.lost > 0 || !self.sink.offer(line) {
            self.lost += 1;
        }
    }
}

/// Whether a descriptor becomes writable within `timeout`.
pub(super) fn has_room(descriptor: impl AsFd, timeout: PollTimeout) -> bool {
    let mut fds = [PollFd::new(descriptor.as_fd(), PollFlags::POLLOUT)];
    let is_polled = poll(&mut fds, timeout).is_ok();
    is_polled && fds[0].revents().is_some_and(|events| events.contains(PollFlags::POLLOUT))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A sink that accepts a limited number of lines.
    struct LimitedSink {
        room: usize,
        lines: Vec<String>,
    }

    impl Sink for LimitedSink {
        fn offer(&mut self, line: &[u8]) -> bool {
            let fits = self.lines.len() < self.room;
            if fits {
                self.lines.push(String::from_utf8(line.to_vec()).unwrap());
            }
            fits
        }
    }

    #[test]
    fn lost_lines_are_counted_and_reported_before_the_next_line() {
        let mut lossy = Lossy::new(LimitedSink { room: 1, lines: vec![] });
        for line in ["a", "b", "c"] {
            lossy.write(line.as_bytes(), |lost| format!("{lost} lost"));
        }
        lossy.sink.room = 4;
        for line in ["d", "e"] {
            lossy.write(line.as_bytes(), |lost| format!("{lost} lost"));
        }
        assert_eq!(lossy.sink.lines, ["a", "2 lost", "d", "e"]);
    }
}
