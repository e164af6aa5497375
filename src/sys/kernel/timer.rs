//! Timers based on timerfd. tokio's timer wheel fires 1 to 2 ms late, which is too much for adverts.

use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use vrrpd_model::units::Instant;

use super::clock;
use super::sys::{Watched, timer_of};

/// A one-shot timer with an absolute deadline on the monotonic clock.
pub struct DeadlineTimer {
    timer: Watched<TimerFd>,
    armed: Option<Instant>,
}

impl DeadlineTimer {
    /// Creates a disarmed timer. Must be called within the tokio runtime.
    ///
    /// # Errors
    /// The process is out of file descriptors.
    pub fn new() -> io::Result<Self> {
        let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
        let timer = Watched::new(TimerFd::new(ClockId::CLOCK_MONOTONIC, flags)?)?;
        Ok(Self { timer, armed: None })
    }

    /// Sets or clears the deadline. A past deadline expires at once, and an unchanged one costs no system
    /// call.
    ///
    /// # Errors
    /// `timerfd_settime` failed.
    pub fn set(&mut self, deadline: Option<Instant>) -> io::Result<()> {
        if self.armed == deadline {
            return Ok(());
        }

        match deadline {
            Some(deadline) => {
                let at = Expiration::OneShot(absolute(deadline));
                self.timer.get().set(at, TimerSetTimeFlags::TFD_TIMER_ABSTIME)?;
            }
            None => self.timer.get().unset()?,
        }
        self.armed = deadline;
        Ok(())
    }

    /// Sets the timer like [`Self::set`], but may leave it at an earlier deadline. It is rearmed only once
    /// its remaining time falls below three fifths of the time to `deadline`.
    ///
    /// This saves system calls for a deadline that each advert postpones. By default a BACKUP sleeps for two
    /// advert intervals or more, so the timer still never expires early while adverts arrive on time.
    ///
    /// # Errors
    /// `timerfd_settime` failed.
    pub fn set_no_later_than(&mut self, now: Instant, deadline: Instant) -> io::Result<()> {
        let Some(armed) = self.armed else { return self.set(Some(deadline)) };

        let nanos_to_armed = armed.as_nanos().saturating_sub(now.as_nanos());
        let nanos_to_deadline = deadline.as_nanos().saturating_sub(now.as_nanos());
        if armed <= deadline && nanos_to_armed >= nanos_to_deadline / 5 * 3 {
            return Ok(());
        }
        self.set(Some(deadline))
    }

    /// Waits until the deadline has passed, and disarms the timer. Cancel-safe.
    ///
    /// # Errors
    /// The runtime is shutting down.
    pub async fn expired(&mut self) -> io::Result<()> {
        loop {
            poll_fn(|context| self.timer.poll_readable(context)).await?;
            // Checking the clock saves the system call of reading the timerfd. Its expiry count is reset when
            // it is set again.
            self.timer.drained();
            if self.armed.is_some_and(|deadline| deadline <= clock::now()) {
                self.armed = None;
                return Ok(());
            }
        }
    }
}

/// Sleeps until `at`, without the delay of tokio's timer wheel. Cancel-safe.
pub async fn sleep_until(at: Instant) {
    // A new timer is never ready at the first poll, and a busy caller may poll only once.
    if at <= clock::now() {
        return;
    }

    let expired = async {
        let mut timer = DeadlineTimer::new()?;
        timer.set(Some(at))?;
        timer.expired().await
    };
    if expired.await.is_err() {
        // The process is out of file descriptors.
        tokio::time::sleep(at.since(clock::now())).await;
    }
}

/// Awaits `future`, or waits forever if there is none. For optional branches of `select!`.
pub(crate) async fn or_pending<F: Future>(future: Option<F>) -> F::Output {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}

/// Exposes the timerfd, so that another process can postpone it through [`HangTimer`].
impl AsFd for DeadlineTimer {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.timer.get().as_fd()
    }
}

/// A worker process's handle to a timer that wakes the supervisor to check for a hang. A healthy worker keeps
/// postponing the timer.
#[derive(Debug)]
pub struct HangTimer {
    timer: TimerFd,
    at: Cell<Instant>,
}

impl HangTimer {
    /// Smallest postponement for which the hang detection timer is rearmed. Skipping smaller ones saves system calls,
    /// but the timer may fire this much early.
    const STEP: Duration = Duration::from_secs(2);

    /// Wraps the descriptor of another process's [`DeadlineTimer`].
    pub fn new(timer: OwnedFd) -> Self {
        Self { timer: timer_of(timer), at: Cell::new(Instant::ZERO) }
    }

    #[inline]
    pub fn postpone(&self, until: Instant) {
        if until.since(self.at.get()) >= Self::STEP {
            // A failure only causes a needless wake-up of the supervisor.
            let at = Expiration::OneShot(absolute(until));
            let _ = self.timer.set(at, TimerSetTimeFlags::TFD_TIMER_ABSTIME);
            self.at.set(until);
        }
    }
}

/// Converts a deadline to an absolute expiry time. Zero is avoided, because it would disarm the timer.
fn absolute(deadline: Instant) -> TimeSpec {
    /// 68 years after boot, the most that a 32-bit `time_t` holds.
    const LATEST_NANOS: u64 = i32::MAX as u64 * 1_000_000_000;
    TimeSpec::from_duration(Duration::from_nanos(deadline.as_nanos().clamp(1, LATEST_NANOS)))
}

#[cfg(test)]
mod tests {
    use super::super::now;
    use super::*;

    /// Timeout of each test, far longer than a loaded machine needs.
    const BOUND: Duration = Duration::from_secs(20);

    fn run<F: Future>(test: F) -> F::Output {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async { tokio::time::timeout(BOUND, test).await.expect("a bounded wait") })
    }

    #[test]
    fn an_expiry_time_is_never_zero_and_fits_a_32_bit_time_t() {
        assert_eq!(absolute(Instant::ZERO), TimeSpec::new(0, 1));
        assert_eq!(absolute(Instant::from_nanos(5_000_000_007)), TimeSpec::new(5, 7));
        assert_eq!(absolute(Instant::MAX), TimeSpec::new(0x7fff_ffff, 0));
    }

    #[test]
    fn a_deadline_expires_and_not_before_its_time() {
        run(async {
            let mut timer = DeadlineTimer::new().unwrap();
            let deadline = now() + Duration::from_millis(5);
            timer.set(Some(deadline)).unwrap();
            timer.expired().await.unwrap();
            assert!(now() >= deadline);
        });
    }

    #[test]
    fn a_sleep_ends_at_its_deadline() {
        run(async {
            let end = now() + Duration::from_millis(5);
            sleep_until(end).await;
            assert!(now() >= end);
        });
    }

    #[test]
    fn a_sleep_until_a_past_time_is_ready_at_the_first_poll() {
        let found = run(async {
            tokio::select! {
                biased;
                () = sleep_until(Instant::ZERO) => true,
                () = std::future::ready(()) => false,
            }
        });
        assert!(found);
    }

    #[test]
    fn a_past_deadline_expires_at_once_and_again_when_set_again() {
        run(async {
            let mut timer = DeadlineTimer::new().unwrap();
            for deadline in [Instant::ZERO, Instant::ZERO, Instant::from_nanos(1)] {
                timer.set(Some(deadline)).unwrap();
                timer.expired().await.unwrap();
            }
        });
    }

    #[test]
    fn another_process_can_postpone_the_deadline() {
        run(async {
            let mut timer = DeadlineTimer::new().unwrap();
            let other = HangTimer::new(timer.as_fd().try_clone_to_owned().unwrap());
            timer.set(Some(now() + Duration::from_millis(20))).unwrap();
            let later = now() + Duration::from_millis(60);
            other.postpone(later);
            timer.expired().await.unwrap();
            assert!(now() >= later);
        });
    }

    #[test]
    fn a_lazily_set_timer_may_expire_early_but_never_late() {
        run(async {
            let mut timer = DeadlineTimer::new().unwrap();
            let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
            for (now, deadline, armed) in [(0, 30, 30), (10, 40, 30), (13, 43, 43), (22, 25, 25)] {
                timer.set_no_later_than(at(now), at(deadline)).unwrap();
                assert_eq!(timer.armed, Some(at(armed)), "at {now} s");
            }
        });
    }

    #[test]
    fn a_later_or_withdrawn_deadline_does_not_expire() {
        run(async {
            let mut timer = DeadlineTimer::new().unwrap();
            for second in [None, Some(Instant::MAX)] {
                let soon = now() + Duration::from_millis(1);
                timer.set(Some(soon)).unwrap();
                timer.set(second).unwrap();
                let wait = tokio::time::timeout(Duration::from_millis(30), timer.expired());
                assert!(wait.await.is_err(), "{second:?}");
            }
        });
    }
}
