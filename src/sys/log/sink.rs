//! Log sinks that never block. They may drop lines, but always report how many.

use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// A log destination that accepts or rejects a whole line without blocking.
pub(super) trait Sink {
    /// Writes a line. Returns whether it was accepted.
    fn offer(&mut self, line: &[u8]) -> bool;

    /// Blocks for at most `timeout` until a line would be accepted.
    fn wait(&self, _timeout: PollTimeout) {}

    /// The number of log lines that were accepted but then lost, since the last call.
    fn take_refused(&mut self) -> u64 {
        0
    }
}

impl Sink for Box<dyn Sink + Send> {
    fn offer(&mut self, line: &[u8]) -> bool {
        (**self).offer(line)
    }

    fn wait(&self, timeout: PollTimeout) {
        (**self).wait(timeout);
    }

    fn take_refused(&mut self) -> u64 {
        (**self).take_refused()
    }
}

/// A log sink with a count of the lines that it has lost.
pub(super) struct Lossy<O> {
    sink: O,
    lost: u64,
}

impl<O: Sink> Lossy<O> {
    pub(super) fn new(outlet: O) -> Self {
        Self { sink: outlet, lost: 0 }
    }

    /// Blocks for at most `timeout` until the sink would accept a line.
    pub(super) fn wait(&self, timeout: PollTimeout) {
        self.sink.wait(timeout);
    }

    pub(super) fn into_inner(self) -> O {
        self.sink
    }

    /// Adds lines that were dropped before they reached this sink to the count.
    pub(super) fn lose(&mut self, lines: u64) {
        self.lost += lines;
    }

    /// Writes a line. If earlier lines were lost, first writes the message that `notice` formats from their
    /// number.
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
        let mut outlet = Lossy::new(LimitedSink { room: 1, lines: vec![] });
        for line in ["a", "b", "c"] {
            outlet.write(line.as_bytes(), |lost| format!("{lost} lost"));
        }
        outlet.sink.room = 4;
        for line in ["d", "e"] {
            outlet.write(line.as_bytes(), |lost| format!("{lost} lost"));
        }
        assert_eq!(outlet.sink.lines, ["a", "2 lost", "d", "e"]);
    }
}
