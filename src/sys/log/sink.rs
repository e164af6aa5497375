//! Log sinks that never block. They may drop lines, but always report how many.

use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// A log destination that accepts or rejects a whole line without blocking.
//=> Sink
pub(super) trait Outlet {
    /// Writes a line. Returns whether it was accepted.
    fn offer(&mut self, line: &[u8]) -> bool;

    /// Blocks for at most `timeout` until a line would be accepted.
    fn wait(&self, _timeout: PollTimeout) {}

    /// The number of accepted lines that were lost later, since the last call.
    fn take_refused(&mut self) -> u64 {
        0
    }
}

impl Outlet for Box<dyn Outlet + Send> {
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
    //=> sink
    outlet: O,
    lost: u64,
}

impl<O: Outlet> Lossy<O> {
    pub(super) fn new(outlet: O) -> Self {
        Self { outlet, lost: 0 }
    }

    /// Blocks for at most `timeout` until the sink would accept a line.
    pub(super) fn wait(&self, timeout: PollTimeout) {
        self.outlet.wait(timeout);
    }

    pub(super) fn into_inner(self) -> O {
        self.outlet
    }

    /// Adds lines that were dropped before they reached this sink to the count.
    pub(super) fn lose(&mut self, lines: u64) {
        self.lost += lines;
    }

    /// Writes a line. If earlier lines were lost, first writes the message that `notice` formats from their
    /// number.
    //=> write
    pub(super) fn say(&mut self, line: &[u8], notice: impl FnOnce(u64) -> String) {
        self.lost += self.outlet.take_refused();
        if self.lost > 0 && self.outlet.offer(notice(self.lost).as_bytes()) {
            self.lost = 0;
        }
        if self.lost > 0 || !self.outlet.offer(line) {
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
    //=> LimitedSink
    struct Shelf {
        room: usize,
        lines: Vec<String>,
    }

    impl Outlet for Shelf {
        fn offer(&mut self, line: &[u8]) -> bool {
            let fits = self.lines.len() < self.room;
            if fits {
                self.lines.push(String::from_utf8(line.to_vec()).unwrap());
            }
            fits
        }
    }

    #[test]
    //=> lost_lines_are_counted_and_reported_before_the_next_line
    fn lost_lines_are_counted_and_told_before_the_next_line() {
        let mut outlet = Lossy::new(Shelf { room: 1, lines: vec![] });
        for line in ["a", "b", "c"] {
            outlet.say(line.as_bytes(), |lost| format!("{lost} lost"));
        }
        outlet.outlet.room = 4;
        for line in ["d", "e"] {
            outlet.say(line.as_bytes(), |lost| format!("{lost} lost"));
        }
        assert_eq!(outlet.outlet.lines, ["a", "2 lost", "d", "e"]);
    }
}
