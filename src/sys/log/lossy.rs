//! Outlets that may lose lines, but never make anyone wait and never lose one in silence.

use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// Something that takes whole lines or refuses them at once.
pub(super) trait Outlet {
    /// Whether the line was taken.
    fn offer(&mut self, line: &[u8]) -> bool;

    /// Waits until it would take a line, but no longer than `patience`, where it can be slow.
    fn wait(&self, _patience: PollTimeout) {}

    /// How many lines that were taken have been lost after all, since the last call.
    fn take_refused(&mut self) -> u64 {
        0
    }
}

impl Outlet for Box<dyn Outlet + Send> {
    fn offer(&mut self, line: &[u8]) -> bool {
        (**self).offer(line)
    }

    fn wait(&self, patience: PollTimeout) {
        (**self).wait(patience);
    }

    fn take_refused(&mut self) -> u64 {
        (**self).take_refused()
    }
}

/// An outlet with a count of the lines that it refused.
pub(super) struct Lossy<O> {
    outlet: O,
    lost: u64,
}

impl<O: Outlet> Lossy<O> {
    pub(super) fn new(outlet: O) -> Self {
        Self { outlet, lost: 0 }
    }

    /// For a writer who has time.
    pub(super) fn wait(&self, patience: PollTimeout) {
        self.outlet.wait(patience);
    }

    /// The outlet alone.
    pub(super) fn into_inner(self) -> O {
        self.outlet
    }

    /// Counts lines that were lost before they came here.
    pub(super) fn lose(&mut self, lines: u64) {
        self.lost += lines;
    }

    /// Offers a line; when lines were lost before it, `notice` makes the line that tells how many.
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

/// Whether a descriptor can be written to within `patience`.
pub(super) fn has_room(descriptor: impl AsFd, patience: PollTimeout) -> bool {
    let mut asked = [PollFd::new(descriptor.as_fd(), PollFlags::POLLOUT)];
    let answered = poll(&mut asked, patience).is_ok();
    answered && asked[0].revents().is_some_and(|events| events.contains(PollFlags::POLLOUT))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes lines while it has room.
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
