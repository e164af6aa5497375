//! Distinguishes a late event from all other failures of a test, because only lateness can be the machine's fault.

use std::ops::Range;
use std::panic::panic_any;
use std::time::Duration;

use crate::harness::pair::{assert_due, describe_if_late};

/// The payload of the panic for an event that happened, but too late.
pub(crate) struct Lateness {
    message: String,
    /// From when the event was due until it happened, in Unix time.
    overdue: Range<Duration>,
}

impl Lateness {
    pub(crate) fn message(&self) -> &str {
        &self.message
    }

    pub(crate) fn overdue(&self) -> Range<Duration> {
        self.overdue.clone()
    }

    pub(crate) fn is_explained_by(&self, stall: Duration) -> bool {
        stall_explains(stall, self.overdue.end - self.overdue.start)
    }
}

/// Whether a stall of the machine accounts for a delay. Half of the delay suffices, because stalls add up.
pub(crate) fn stall_explains(stall: Duration, delay: Duration) -> bool {
    stall * 2 >= delay
}

/// Fails the test with a [`Lateness`].
#[track_caller]
pub(crate) fn fail_as_late(message: String, overdue: Range<Duration>) -> ! {
    // The panic hook prints only payloads that are strings.
    eprintln!("{message}");
    panic_any(Lateness { message, overdue })
}

/// Like [`assert_due`] for the length of `period`, which is given in Unix time. A late event is a [`Lateness`].
#[track_caller]
pub(crate) fn assert_on_time(period: Range<Duration>, due: Duration, what: &str) {
    let took = period.end - period.start;
    if let Some(message) = describe_if_late(took, due, what) {
        fail_as_late(message, period.start + due..period.end);
    }
    assert_due(took, due, what);
}

#[test]
fn only_a_late_event_is_explained_by_a_stall_and_only_by_a_long_one() {
    let seconds = Duration::from_secs;
    let event_at = |time| {
        std::panic::catch_unwind(|| assert_on_time(seconds(10)..seconds(time), seconds(3), "the advert"))
    };

    assert!(event_at(13).is_ok());
    assert!(!event_at(12).unwrap_err().is::<Lateness>());

    let late = event_at(14).unwrap_err().downcast::<Lateness>().unwrap();
    assert_eq!(late.overdue(), seconds(13)..seconds(14));
    assert!(late.is_explained_by(Duration::from_millis(900)));
    assert!(!late.is_explained_by(Duration::from_millis(80)));
}
