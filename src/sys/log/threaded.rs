//! Writes to a log sink from a dedicated thread, so that a slow or hanging disk blocks no other thread.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use vrrpd_host::resources::blocking;

use super::sink::Sink;

/// Number of lines that may wait for the log thread, at most 4 MB in total. Further lines are dropped.
const QUEUE_CAPACITY: usize = 1000;
/// Stack size of the log thread, which needs very little.
const STACK: usize = 128 * 1024;
/// How often a flush checks the queue. A condition variable would need a lock, which a preempted log thread could hold.
const FLUSH_POLL_INTERVAL: Duration = Duration::from_micros(100);

/// A log sink that forwards lines to another sink on a dedicated thread.
pub(super) struct ThreadedSink<O> {
    /// [`Counts::unwritten`] limits this channel, because a bounded one would allocate all its slots in advance.
    lines: Sender<Vec<u8>>,
    counts: Arc<Counts>,
    /// The channel on which the log thread returns its sink once all lines have been written.
    finished: Receiver<O>,
}

/// The counters that a [`ThreadedSink`] shares with its thread.
#[derive(Default)]
struct Counts {
    /// Number of log lines that are queued or being written.
    unwritten: AtomicUsize,
    /// Number of queued log lines that the log thread could not write.
    refused: AtomicU64,
}

impl<O: Sink + Send + 'static> ThreadedSink<O> {
    /// Starts the log thread.
    ///
    /// # Errors
    /// The thread cannot be created. `sink` is returned with the error.
    pub(super) fn new(sink: O) -> Result<Self, (O, io::Error)> {
        let (lines, waiting) = channel::<Vec<u8>>();
        let (end, finished) = sync_channel(1);
        let counts = Arc::<Counts>::default();
        let shared = counts.clone();
        let work = move |mut sink: O| {
            for line in waiting {
                if !sink.offer(&line) {
                    shared.refused.fetch_add(1, Ordering::Relaxed);
                }
                shared.unwritten.fetch_sub(1, Ordering::Release);
            }
            // The receiver is gone if the wait has timed out.
            drop(end.send(sink));
        };
        let builder = thread::Builder::new().name("log".to_owned()).stack_size(STACK);
        blocking::spawn_dedicated(builder, sink, work)?;
        Ok(Self { lines, counts, finished })
    }

    /// Blocks for at most `timeout` until all queued lines are written.
    pub(super) fn flush(&self, timeout: Duration) {
        let started = Instant::now();
        while self.counts.unwritten.load(Ordering::Acquire) > 0 && started.elapsed() < timeout {
            thread::sleep(FLUSH_POLL_INTERVAL);
        }
    }

    /// Ends the log thread and returns its sink, if all queued lines are written within `timeout`.
    pub(super) fn end(self, timeout: Duration) -> Option<O> {
        drop(self.lines);
        self.finished.recv_timeout(timeout).ok()
    }
}

impl<O> Sink for ThreadedSink<O> {
    fn offer(&mut self, line: &[u8]) -> bool {
        if self.counts.unwritten.load(Ordering::Relaxed) >= QUEUE_CAPACITY {
            return false;
        }
        self.counts.unwritten.fetch_add(1, Ordering::Relaxed);
        self.lines.send(line.to_vec()).is_ok()
    }

    fn take_refused(&mut self) -> u64 {
        self.counts.refused.swap(0, Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Mutex, PoisonError};

    use super::super::sink::Lossy;
    use super::*;

    /// A mock log sink that blocks while its mutex is locked, and fails to write a line whose text is `no`.
    #[derive(Debug)]
    struct Disk(Arc<Mutex<Vec<String>>>);

    impl Sink for Disk {
        fn offer(&mut self, line: &[u8]) -> bool {
            let line = String::from_utf8(line.to_vec()).unwrap();
            let mut written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let takes = line != "no";
            written.extend(takes.then_some(line));
            takes
        }
    }

    #[test]
    fn hanging_disk_does_not_block_and_lost_lines_are_counted() {
        let written = Arc::new(Mutex::new(Vec::new()));
        let mut log = Lossy::new(ThreadedSink::new(Disk(written.clone())).unwrap());
        let notice = |lost| format!("{lost} lost");
        let hangs = written.lock().unwrap();
        for number in 0..QUEUE_CAPACITY + 10 {
            log.write(number.to_string().as_bytes(), notice);
        }
        drop(hangs);
        let until = Instant::now() + Duration::from_secs(10);
        while written.lock().unwrap().len() < QUEUE_CAPACITY {
            assert!(Instant::now() < until);
            thread::yield_now();
        }
        log.write(b"later", notice);
        assert!(log.into_inner().end(Duration::from_secs(10)).is_some());
        let written = written.lock().unwrap();
        let lost = QUEUE_CAPACITY + 10 - (written.len() - 2);
        assert_eq!(lost, 10);
        assert_eq!(written[written.len() - 2..], [format!("{lost} lost"), "later".to_owned()]);
        assert!(
            written[..QUEUE_CAPACITY].iter().enumerate().all(|(number, line)| *line == number.to_string())
        );
    }

    #[test]
    fn rejected_line_is_reported_with_the_next() {
        let written = Arc::new(Mutex::new(Vec::new()));
        let mut threaded = ThreadedSink::new(Disk(written.clone())).unwrap();
        assert!(threaded.offer(b"no"));
        let until = Instant::now() + Duration::from_secs(10);
        while threaded.counts.refused.load(Ordering::Relaxed) == 0 {
            assert!(Instant::now() < until);
            thread::yield_now();
        }
        let mut log = Lossy::new(threaded);
        log.write(b"yes", |lost| format!("{lost} lost"));
        assert!(log.into_inner().end(Duration::from_secs(10)).is_some());
        assert_eq!(*written.lock().unwrap(), ["1 lost", "yes"]);
    }
}
