//! Detects stalls of the test machine, independently of the daemons under test.
//!
//! A test may repeat a measurement only if an event was late, and a [`StallProbe`] saw a stall at that time.
//! Any other failure is final.

use std::io::Write as _;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::ifaddrs::getifaddrs;
use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;

use crate::harness::summary;

/// Threads that sleep in a loop and record when they wake up late.
///
/// One thread is pinned to each CPU, to detect CPU contention and pauses of a virtual machine. Another one lists
/// the network interfaces, to detect contention for the RTNL lock, which all network namespaces share.
pub(crate) struct StallProbe {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

struct Shared {
    threshold: Duration,
    /// Start and end of each stall, since the Unix epoch.
    stalls: Mutex<Vec<Range<Duration>>>,
    is_stopped: AtomicBool,
}

impl StallProbe {
    /// Starts to record the stalls that last at least `threshold`.
    pub(crate) fn start(threshold: Duration) -> Self {
        let shared = Arc::new(Shared { threshold, stalls: Mutex::default(), is_stopped: false.into() });
        let this_thread = Pid::from_raw(0);
        let allowed = sched_getaffinity(this_thread).unwrap();
        let mut threads = Vec::new();
        for cpu in (0..CpuSet::count()).filter(|cpu| allowed.is_set(*cpu).unwrap()) {
            let shared = Arc::clone(&shared);
            threads.push(thread::spawn(move || {
                let mut only = CpuSet::new();
                only.set(cpu).unwrap();
                sched_setaffinity(this_thread, &only).unwrap();
                shared.sample(|| {});
            }));
        }
        let rtnl = Arc::clone(&shared);
        threads.push(thread::spawn(move || rtnl.sample(|| drop(getifaddrs()))));
        Self { shared, threads }
    }

    /// Returns the length of the longest stall that overlaps `period`, which is given in Unix time.
    pub(crate) fn longest(&self, period: Range<Duration>) -> Option<Duration> {
        let stalls = self.shared.stalls.lock().unwrap();
        let overlapping = stalls.iter().filter(|stall| stall.start < period.end && period.start < stall.end);
        overlapping.map(|stall| stall.end - stall.start).max()
    }
}

impl Drop for StallProbe {
    fn drop(&mut self) {
        self.shared.is_stopped.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            let _already_reported = thread.join();
        }
    }
}

impl Shared {
    /// Sleeps and calls `operation` in a loop until stopped, and records each late iteration as a stall.
    fn sample(&self, operation: impl Fn()) {
        let interval = (self.threshold / 4).max(Duration::from_millis(2));
        let mut previous = unix_time();
        while !self.is_stopped.load(Ordering::Relaxed) {
            thread::sleep(interval);
            operation();
            let (due, now) = (previous + interval, unix_time());
            if now >= due + self.threshold {
                self.stalls.lock().unwrap().push(due..now);
            }
            previous = now;
        }
    }
}

/// Returns the time since the Unix epoch, which is the clock of packet captures.
pub(crate) fn unix_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap()
}

/// Prints that a failed measurement is discarded, and records that in the summary. Bypasses libtest's output capture,
/// so that the line also appears if the test passes.
pub(crate) fn report_discarded(stall: Duration, failure: &str) {
    let line = format!("measurement discarded because the machine stalled for {stall:.1?}: {failure}\n");
    std::io::stderr().write_all(line.as_bytes()).unwrap();
    summary::list_test_under("Repeated a measurement that was late while the machine stalled");
}
