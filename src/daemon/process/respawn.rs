//! Whether and when a dead worker gets a successor.

use std::collections::VecDeque;
use std::time::Duration;

use tracing::error;
use vrrpd_model::units::{Backoff, Instant};

/// Deaths within [`WINDOW`] that are answered at once.
const AT_ONCE: usize = 5;
/// Time that workers have run, in which their deaths count together.
const WINDOW: Duration = Duration::from_secs(60);
/// Before each attempt for a process that is never given up, when it has died that often.
const LAST_PAUSE: Duration = Duration::from_secs(60);
/// Pauses of 1, 2, 4, 8, 16 and 32 s before the last attempts.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(32));

/// What becomes of a daemon whose worker died.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::daemon) enum Next {
    /// Another one takes over what is there; nobody need notice.
    AtOnce,
    /// Another one begins anew after this pause.
    After(Duration),
    /// No restart helps; whoever started the daemon has to hear of it.
    Never,
}

/// The deaths that still count.
#[derive(Debug)]
struct Deaths {
    /// How long workers have run in all: time between them heals nothing.
    ran: Duration,
    /// The value of `ran` at each death.
    at: VecDeque<Duration>,
    pauses: Backoff,
}

impl Default for Deaths {
    fn default() -> Self {
        Self { ran: Duration::ZERO, at: VecDeque::new(), pauses: PAUSES }
    }
}

impl Deaths {
    /// Takes note of the death of a worker that had lived for so long.
    fn after(&mut self, lived: Duration) -> Next {
        self.ran += lived;
        self.at.push_back(self.ran);
        self.at.retain(|death| self.ran - *death < WINDOW);
        if self.at.len() <= AT_ONCE {
            self.pauses.reset();
            return Next::AtOnce;
        }
        if self.pauses.is_longest() { Next::Never } else { Next::After(self.pauses.next_pause()) }
    }
}

/// The deaths of the processes of one kind, and when the next one is to be started while there is none.
#[derive(Debug, Default)]
pub(in crate::daemon) struct Restarts {
    deaths: Deaths,
    at: Option<Instant>,
}

impl Restarts {
    /// One that the log calls `name` had lived for so long.
    pub(in crate::daemon) fn after(&mut self, now: Instant, lived: Duration, name: &str) -> Next {
        let next = self.deaths.after(lived);
        if let Next::After(pause) = next {
            error!("{name} dies again and again; the next one starts in {} s", pause.as_secs());
        }
        self.at = match next {
            Next::After(pause) => Some(now + pause),
            Next::AtOnce | Next::Never => None,
        };
        next
    }

    /// The same for one that is never given up; answers whether to start the next one at once.
    pub(in crate::daemon) fn always_after(&mut self, now: Instant, lived: Duration, name: &str) -> bool {
        let next = self.after(now, lived, name);
        if next == Next::Never {
            error!("{name} dies again and again; the next one starts in {} s", LAST_PAUSE.as_secs());
            self.at = Some(now + LAST_PAUSE);
        }
        next == Next::AtOnce
    }

    /// The next one starts in a second, since none can be started now.
    pub(in crate::daemon) fn put_off(&mut self, now: Instant) {
        self.at = Some(now + Duration::from_secs(1));
    }

    /// When to start the next one, while there is none.
    pub(in crate::daemon) fn at(&self) -> Option<Instant> {
        self.at
    }

    /// It is there.
    pub(in crate::daemon) fn begun(&mut self) {
        self.at = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answers(lived: Duration, deaths: usize) -> Vec<Next> {
        let mut seen = Deaths::default();
        (0..deaths).map(|_| seen.after(lived)).collect()
    }

    #[test]
    fn a_crash_loop_gets_slower_and_ends() {
        let pause = |seconds| Next::After(Duration::from_secs(seconds));
        let mut expected = vec![Next::AtOnce; 5];
        expected.extend([1, 2, 4, 8, 16, 32].map(pause));
        expected.push(Next::Never);
        assert_eq!(answers(Duration::from_millis(20), 12), expected);
        // The same for one that takes a while to die.
        assert_eq!(answers(Duration::from_secs(4), 12), expected);
    }

    #[test]
    fn who_is_always_needed_always_gets_a_successor() {
        let (mut restarts, mut now) = (Restarts::default(), Instant::ZERO);
        for _ in 0..100 {
            let at_once = restarts.always_after(now, Duration::ZERO, "it");
            assert!(at_once || restarts.at().is_some_and(|at| at > now && at <= now + LAST_PAUSE));
            now = restarts.at().unwrap_or(now);
            restarts.begun();
        }
    }

    #[test]
    fn deaths_that_are_rare_are_answered_at_once_for_ever() {
        assert_eq!(answers(Duration::from_secs(13), 100), [Next::AtOnce; 100]);
    }
}
