//! Buffers the lines that do not fit into a full FIFO.

use std::collections::VecDeque;

/// A bounded queue of lines for one FIFO. When it is full, the oldest line is dropped.
#[derive(Debug, Default)]
pub(super) struct Pending {
    lines: VecDeque<Vec<u8>>,
    /// Number of bytes of the first queued line that have been written to the FIFO.
    written: usize,
    bytes: usize,
    lost: u64,
}

impl Pending {
    /// Size limit in bytes of a notify FIFO's queue, on top of the kernel's 64 KiB: two state changes of 10,000
    /// instances.
    pub(super) const MAX_BYTES: usize = 1 << 20;

    /// Queues a line for a full FIFO, and drops the oldest lines if the queue overflows. Returns whether
    /// these are the first dropped lines since [`Self::take_lost`].
    pub(super) fn push(&mut self, line: Vec<u8>) -> bool {
        let before = self.lost;
        self.bytes += line.len();
        self.lines.push_back(line);
        while self.bytes > Self::MAX_BYTES && self.drop_oldest() {}
        before == 0 && self.lost > 0
    }

    /// Drops the oldest line that has not been partly written.
    fn drop_oldest(&mut self) -> bool {
        let whole = usize::from(self.written > 0);
        let Some(line) = self.lines.remove(whole) else { return false };
        self.bytes -= line.len();
        self.lost += 1;
        true
    }

    /// The unwritten part of the first line that is queued for the FIFO.
    pub(super) fn first(&self) -> Option<&[u8]> {
        self.lines.front().and_then(|line| line.get(self.written..))
    }

    /// Records that `count` bytes of the first queued line have been written to the FIFO.
    pub(super) fn wrote(&mut self, count: usize) {
        self.written += count;
        if let Some(line) = self.lines.front().filter(|line| self.written >= line.len()) {
            self.bytes -= line.len();
            self.lines.pop_front();
            self.written = 0;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.lines.len()
    }

    /// Returns and resets the number of lines dropped from the FIFO's queue. `None` until that queue is empty.
    pub(super) fn take_lost(&mut self) -> Option<u64> {
        (self.is_empty() && self.lost > 0).then(|| std::mem::take(&mut self.lost))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_leave_whole_and_in_order_however_little_fits() {
        let mut pending = Pending::default();
        for line in ["one\n", "two\n"] {
            assert!(!pending.push(line.into()));
        }
        let mut output = Vec::new();
        while let Some(first) = pending.first() {
            let count = first.len().min(3);
            output.extend_from_slice(&first[..count]);
            pending.wrote(count);
        }
        assert_eq!(output, b"one\ntwo\n");
        assert_eq!((pending.len(), pending.bytes, pending.take_lost()), (0, 0, None));
    }

    #[test]
    fn the_oldest_lines_are_lost_and_counted_but_none_is_torn() {
        let line = |n: u8| vec![n; Pending::MAX_BYTES / 4];
        let mut pending = Pending::default();
        for n in 0..4 {
            assert!(!pending.push(line(n)));
        }
        pending.wrote(1);
        assert!(pending.push(line(4)), "the first loss is reported");
        assert!(!pending.push(line(5)), "and only the first");
        assert_eq!(pending.take_lost(), None, "not before all was read");
        let mut order = Vec::new();
        while let Some(first) = pending.first() {
            order.push((first[0], first.len() == Pending::MAX_BYTES / 4));
            pending.wrote(first.len());
        }
        assert_eq!(order, [(0, false), (3, true), (4, true), (5, true)]);
        assert_eq!(pending.take_lost(), Some(2));
        assert_eq!(pending.take_lost(), None);
    }
}
