//! The deadline of the engine as a timer of the kernel: tokio's own wheel is 1 to 2 ms late.

use std::cell::Cell;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use vrrpd_model::units::Instant;

use super::clock;
use super::sys::{Watched, timer_of};

/// One absolute timer on the clock of [`super::now`].
pub struct DeadlineTimer {
    timer: Watched<TimerFd>,
    armed: Option<Instant>,
}

impl DeadlineTimer {
    /// A timer that is not set. Needs the runtime that will wait for it.
    ///
    /// # Errors
    /// The kernel's refusal: no descriptor left.
    pub fn new() -> io::Result<Self> {
        let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
        let timer = Watched::new(TimerFd::new(ClockId::CLOCK_MONOTONIC, flags)?)?;
        Ok(Self { timer, armed: None })
    }

    /// Sets the deadline, or none; one that is past expires at once. The same value again costs nothing.
    ///
    /// # Errors
    /// The kernel's refusal, which it has no reason for.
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

    /// Waits until the deadline has passed. The timer is unset then, and the same deadline can be set again.
    ///
    /// Cancel-safe.
    ///
    /// # Errors
    /// The runtime's when it shuts down.
    pub async fn expired(&mut self) -> io::Result<()> {
        loop {
            self.timer.readable().await?;
            // The clock tells what a read of the timer would, without a call to the kernel; setting it anew forgets
            // that it expired.
            self.timer.drained();
            if self.armed.is_some_and(|deadline| deadline <= clock::now()) {
                self.armed = None;
                return Ok(());
            }
        }
    }
}

/// Waits until then. A timer of the runtime's own would wake nobody who waits beside it, as the worker does. Cancel-safe.
pub async fn rest_until(at: Instant) {
    // A new timer is never ready at the first look, and who is kept busy looks once.
    if at <= clock::now() {
        return;
    }
    let expired = async {
        let mut timer = DeadlineTimer::new()?;
        timer.set(Some(at))?;
        timer.expired().await
    };
    if expired.await.is_err() {
        // No descriptor is left.
        tokio::time::sleep(at.since(clock::now())).await;
    }
}

/// Its descriptor, for [`OthersAlarm`].
impl AsFd for DeadlineTimer {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.timer.get().as_fd()
    }
}

/// The timer of a process that waits for signs of this one: it wakes that process unless it is put off in time.
#[derive(Debug)]
pub struct OthersAlarm {
    timer: TimerFd,
    at: Cell<Instant>,
}

impl OthersAlarm {
    /// Rings earlier by less than this: to put it off each time would cost more than what it is for.
    const STEP: Duration = Duration::from_secs(2);

    /// That of a [`DeadlineTimer`] whose descriptor came from its process.
    pub fn new(timer: OwnedFd) -> Self {
        Self { timer: timer_of(timer), at: Cell::new(Instant::ZERO) }
    }

    /// It need not ring before this.
    #[inline]
    pub fn put_off(&self, until: Instant) {
        if until.since(self.at.get()) >= Self::STEP {
            // One that is not put off wakes somebody for nothing.
            let at = Expiration::OneShot(absolute(until));
            let _ = self.timer.set(at, TimerSetTimeFlags::TFD_TIMER_ABSTIME);
            self.at.set(until);
        }
    }
}

/// The same for who waits without the runtime. It may ring early, but never late.
pub(super) struct Alarm {
    timer: TimerFd,
    armed: Option<Instant>,
}

impl Alarm {
    /// One that is not set.
    pub(super) fn new() -> io::Result<Self> {
        let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
        Ok(Self { timer: TimerFd::new(ClockId::CLOCK_MONOTONIC, flags)?, armed: None })
    }

    /// Becomes readable at the deadline at the latest. One that moves on with each advert costs a system call only when two
    /// thirds of the time to it are gone. That is less than the three intervals for which a backup waits: where adverts come in
    /// time, it never rings for nothing.
    pub(super) fn set(&mut self, now: Instant, deadline: Instant) -> io::Result<()> {
        let left = |at: Instant| at.as_nanos().saturating_sub(now.as_nanos());
        if let Some(armed) = self.armed
            && armed <= deadline
            && left(armed) >= left(deadline) / 3
        {
            return Ok(());
        }
        self.timer.set(Expiration::OneShot(absolute(deadline)), TimerSetTimeFlags::TFD_TIMER_ABSTIME)?;
        self.armed = Some(deadline);
        Ok(())
    }

    /// It has become readable; answers for when it was set.
    pub(super) fn rang(&mut self) -> Option<Instant> {
        self.armed.take()
    }
}

impl AsFd for Alarm {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.timer.as_fd()
    }
}

/// An absolute expiration; zero would mean "unset" to the kernel.
fn absolute(deadline: Instant) -> TimeSpec {
    const SECOND: u64 = 1_000_000_000;
    let at = deadline.as_nanos().max(1);
    TimeSpec::new((at / SECOND).cast_signed(), (at % SECOND).cast_signed())
}

#[cfg(test)]
mod tests {
    use super::super::now;
    use super::*;

    /// Far beyond what a loaded machine needs; a timer that never fires fails here.
    const BOUND: Duration = Duration::from_secs(20);

    fn run<F: Future>(test: F) -> F::Output {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async { tokio::time::timeout(BOUND, test).await.expect("a bounded wait") })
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
    fn a_rest_ends_at_its_time() {
        run(async {
            let end = now() + Duration::from_millis(5);
            rest_until(end).await;
            assert!(now() >= end);
        });
    }

    #[test]
    fn one_look_finds_a_rest_that_is_over() {
        let found = run(async {
            tokio::select! {
                biased;
                () = rest_until(Instant::ZERO) => true,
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
    fn a_deadline_that_another_process_puts_off_does_not_expire_before() {
        run(async {
            let mut timer = DeadlineTimer::new().unwrap();
            let other = OthersAlarm::new(timer.as_fd().try_clone_to_owned().unwrap());
            timer.set(Some(now() + Duration::from_millis(20))).unwrap();
            let later = now() + Duration::from_millis(60);
            other.put_off(later);
            timer.expired().await.unwrap();
            assert!(now() >= later);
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
