//! Recognizes and logs errors that are caused by a temporary shortage of local resources.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::Display;
use std::io;
use std::iter::successors;
use std::panic::Location;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use tracing::warn;

/// Delay before retrying an operation that failed for lack of PIDs, threads, memory or file descriptors.
pub const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// Minimum time between two log lines from the same call site.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

/// Whether creating a process, a thread or a file descriptor failed for lack of resources.
///
/// Not for errors of non-blocking reads and writes, where `EAGAIN` has another meaning.
pub fn is_shortage(error: &io::Error) -> bool {
    cause(error).is_some()
}

/// Returns the exhausted resource and the limits to check, if `error` or one of its sources indicates
/// resource exhaustion.
pub fn cause(error: &io::Error) -> Option<&'static str> {
    let mut chain = successors(Some(error as &(dyn Error + 'static)), |&error| error.source());
    match chain.find_map(|error| error.downcast_ref::<io::Error>()?.raw_os_error())? {
        libc::EAGAIN => Some("out of PIDs or threads (check TasksMax, ulimit -u and kernel.pid_max)"),
        libc::ENOMEM => Some("out of memory"),
        libc::EMFILE => Some("out of file descriptors (check LimitNOFILE or ulimit -n)"),
        libc::ENFILE => Some("out of file descriptors (check fs.file-max)"),
        _ => None,
    }
}

/// Formats `error`, followed by its [`cause`] if it indicates resource exhaustion.
pub fn describe(error: &io::Error) -> String {
    cause(error).map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

/// Logs `message` with the cause of `error`, at most once per `LOG_INTERVAL` for each call site.
#[track_caller]
pub fn report(message: impl Display, error: &io::Error) {
    static LOGGED: Mutex<BTreeMap<&Location<'_>, Instant>> = Mutex::new(BTreeMap::new());
    let mut logged = LOGGED.lock().unwrap_or_else(PoisonError::into_inner);
    if logged.get(Location::caller()).is_none_or(|last| last.elapsed() >= LOG_INTERVAL) {
        logged.insert(Location::caller(), Instant::now());
        warn!("{message}: {}", describe(error));
    }
}

thread_local!(static RECORDED: Cell<Option<&'static str>> = const { Cell::new(None) });

/// Records a resource exhaustion error for the enclosing [`detect`] call. Use it in lookups whose return type
/// cannot express a temporary failure.
pub fn record(error: &io::Error) {
    RECORDED.set(cause(error).or(RECORDED.get()));
}

/// Runs `work` and returns its result. If `work` passed a resource exhaustion error to [`record`], also
/// returns the cause, and the result is unreliable.
pub fn detect<T>(work: impl FnOnce() -> T) -> (T, Option<&'static str>) {
    RECORDED.set(None);
    (work(), RECORDED.take())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exhausted_resources_are_shortages() {
        for number in [libc::EAGAIN, libc::ENOMEM, libc::EMFILE, libc::ENFILE] {
            assert!(describe(&io::Error::from_raw_os_error(number)).contains(": out of "), "{number}");
        }
        for number in [libc::ENOENT, libc::EACCES, libc::ENOEXEC, libc::E2BIG] {
            assert!(!is_shortage(&io::Error::from_raw_os_error(number)), "{number}");
        }
    }
}
