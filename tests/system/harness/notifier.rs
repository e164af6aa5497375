//! Waiting for a condition, with a wake-up whenever a child process writes a log line or reports an address
//! change.

use std::io::{BufRead, BufReader, Read};
use std::sync::{Arc, Condvar, Mutex};
use std::thread;
use std::time::{Duration, Instant};

/// Polling interval for conditions that cause no wake-up, such as a file that a script writes.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Wakes waiting tests. It counts notifications, so that none is lost between checking a condition and going
/// to sleep.
#[derive(Clone, Default)]
pub(crate) struct Notifier(Arc<(Mutex<u64>, Condvar)>);

impl Notifier {
    fn notify(&self) {
        *self.0.0.lock().unwrap() += 1;
        self.0.1.notify_all();
    }

    /// Polls until `condition` is true and returns the time that took, or `None` after `limit`.
    pub(crate) fn wait(&self, limit: Duration, mut condition: impl FnMut() -> bool) -> Option<Duration> {
        let started_at = Instant::now();
        loop {
            let count = *self.0.0.lock().unwrap();
            // Read the clock first: a result from before a stall of this thread must not decide the timeout.
            let is_last_attempt = started_at.elapsed() > limit;
            if condition() {
                return Some(started_at.elapsed());
            }
            if is_last_attempt {
                return None;
            }
            let unchanged = self.0.0.lock().unwrap();
            drop(self.0.1.wait_timeout_while(unchanged, POLL_INTERVAL, |now| *now == count).unwrap());
        }
    }
}

/// The output lines of a child process so far, each with the time at which it was read.
#[derive(Clone, Default)]
pub(crate) struct Lines(Arc<Mutex<Vec<(Instant, String)>>>);

impl Lines {
    /// Reads `source` to its end on a new thread, and wakes waiting tests at every line.
    pub(crate) fn follow(
        &self,
        source: impl Read + Send + 'static,
        notifier: &Notifier,
    ) -> thread::JoinHandle<()> {
        let (lines, notifier) = (self.clone(), notifier.clone());
        thread::spawn(move || {
            for line in BufReader::new(source).split(b'\n').map_while(Result::ok) {
                let text = String::from_utf8_lossy(&line).into_owned();
                lines.0.lock().unwrap().push((Instant::now(), text));
                notifier.notify();
            }
        })
    }

    pub(crate) fn count(&self, mut wanted: impl FnMut(&str) -> bool) -> usize {
        self.0.lock().unwrap().iter().filter(|(_, line)| wanted(line)).count()
    }

    pub(crate) fn since(&self, since: Instant) -> Vec<String> {
        self.0.lock().unwrap().iter().filter(|(at, _)| *at >= since).map(|(_, line)| line.clone()).collect()
    }

    pub(crate) fn text(&self) -> String {
        self.0.lock().unwrap().iter().map(|(_, line)| format!("    {line}\n")).collect()
    }
}
