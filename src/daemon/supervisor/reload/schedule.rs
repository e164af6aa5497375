//! Implements `reload_time_file`: a reload at the time that is written in a file.

use std::fs::{self, OpenOptions};
use std::io::Read;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, Days, Local, NaiveDate, NaiveDateTime, NaiveTime, TimeZone, Utc};
use tokio::time::Instant;
use tracing::{info, warn};
use vrrpd_model::config::ReloadOptions;

/// Interval at which `reload_time_file` is polled, and so the longest delay of a reload after a clock step. inotify is
/// not used, because it misses directories that do not exist yet and some file systems.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of bytes read from `reload_time_file`.
const MAX_LENGTH: u64 = 64;

/// A reload that is scheduled through `reload_time_file`, and the state for polling that file.
pub(crate) struct ScheduledReload {
    options: ReloadOptions,
    /// The content of `reload_time_file` when it was last polled.
    text: String,
    at: Option<DateTime<Local>>,
    next_poll: Instant,
}

/// A parsed reload time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReloadTime {
    /// A time of day without a date, resolved to its next occurrence.
    Daily(DateTime<Local>),
    Once(DateTime<Local>),
}

impl ScheduledReload {
    pub(crate) fn new(options: &ReloadOptions) -> Self {
        Self { options: options.clone(), text: String::new(), at: None, next_poll: Instant::now() }
    }

    /// Applies the `reload_time_file` settings of a new configuration. If they differ, the scheduled reload is reset.
    pub(crate) fn configure(&mut self, options: &ReloadOptions) {
        if self.options != *options {
            *self = Self::new(options);
        }
    }

    /// Waits until a reload is due; forever without `reload_time_file`. Cancel-safe.
    pub(crate) async fn due(&mut self) {
        let Some(file) = self.options.time_file.clone() else { return std::future::pending().await };
        loop {
            tokio::time::sleep_until(self.next_poll).await;
            self.next_poll = Instant::now() + POLL_INTERVAL;
            if self.poll(&file, Local::now()) {
                return;
            }
        }
    }

    /// Reads `reload_time_file` and returns whether a reload is due at `now`. If so, removes the file unless the reload
    /// repeats daily.
    fn poll(&mut self, file: &Path, now: DateTime<Local>) -> bool {
        let text = read(file);
        if text != self.text {
            self.text = text;
            self.plan(now);
        }
        if self.at.is_none_or(|at| at > now) {
            return false;
        }
        self.at = None;
        if self.options.repeat && matches!(parse_time(&self.text, now), Some(ReloadTime::Daily(_))) {
            self.plan(now);
        } else if let Err(error) = fs::remove_file(file) {
            warn!("cannot remove reload_time_file {}: {error}", file.display());
        } else {
            self.text.clear();
        }
        true
    }

    /// Schedules a reload at the time that was read from `reload_time_file`. Logs the same messages as keepalived.
    fn plan(&mut self, now: DateTime<Local>) {
        let shown = |at: DateTime<Local>| at.format("%Y-%m-%d %H:%M:%S");
        if let Some(at) = self.at.take() {
            info!("Cancelling reload scheduled for {}", shown(at));
        }
        match parse_time(&self.text, now) {
            _ if self.text.is_empty() => {}
            None => warn!("Invalid reload time '{}' specified - ignoring", self.text),
            Some(ReloadTime::Once(at)) if at <= now => {
                warn!("Reload time {} is in the past - ignoring", shown(at));
            }
            Some(ReloadTime::Daily(at) | ReloadTime::Once(at)) => {
                info!("Scheduling reload for {}", shown(at));
                self.at = Some(at);
            }
        }
    }
}

/// Returns the first line of the file, or nothing if it cannot be read. Does not block, even on a FIFO.
fn read(file: &Path) -> String {
    let mut text = Vec::new();
    let opened = OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(file);
    let _unreadable_is_empty = opened.and_then(|open| open.take(MAX_LENGTH).read_to_end(&mut text));
    String::from_utf8_lossy(&text).lines().next().unwrap_or_default().trim().to_owned()
}

/// Parses `HH:MM:SS`, `YY-MM-DD HH:MM:SS` or `YYYY-MM-DD HH:MM:SS`, in local time or, with a trailing `Z`, in
/// UTC.
fn parse_time(text: &str, now: DateTime<Local>) -> Option<ReloadTime> {
    match text.strip_suffix('Z') {
        Some(text) => parse_time_in(&Utc, text, now),
        None => parse_time_in(&Local, text, now),
    }
}

fn parse_time_in<Z: TimeZone>(zone: &Z, text: &str, now: DateTime<Local>) -> Option<ReloadTime> {
    // At a daylight saving change, a skipped time does not exist and a repeated one is ambiguous.
    let at = |naive: NaiveDateTime| Some(zone.from_local_datetime(&naive).earliest()?.with_timezone(&Local));
    if let Ok(time) = NaiveTime::parse_from_str(text, "%H:%M:%S") {
        let today: NaiveDate = now.with_timezone(zone).date_naive();
        let mut days = (0..=2).filter_map(|days| at(today.checked_add_days(Days::new(days))?.and_time(time)));
        return days.find(|at| *at > now).map(ReloadTime::Daily);
    }
    let pattern = if text.find('-') == Some(2) { "%y-%m-%d %H:%M:%S" } else { "%Y-%m-%d %H:%M:%S" };
    NaiveDateTime::parse_from_str(text, pattern).ok().and_then(at).map(ReloadTime::Once)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn local(text: &str) -> DateTime<Local> {
        let naive = NaiveDateTime::parse_from_str(text, "%Y-%m-%d %H:%M:%S").unwrap();
        Local.from_local_datetime(&naive).unwrap()
    }

    #[test]
    fn a_time_has_one_of_three_forms() {
        let now = local("2026-06-10 12:00:00");
        let utc = |text: &str| {
            let naive = NaiveDateTime::parse_from_str(text, "%Y-%m-%d %H:%M:%S").unwrap();
            naive.and_utc().with_timezone(&Local)
        };
        let cases = [
            ("12:00:01", Some(ReloadTime::Daily(local("2026-06-10 12:00:01")))),
            ("12:00:00", Some(ReloadTime::Daily(local("2026-06-11 12:00:00")))),
            ("26-06-10 13:00:00", Some(ReloadTime::Once(local("2026-06-10 13:00:00")))),
            ("2026-06-09 13:00:00", Some(ReloadTime::Once(local("2026-06-09 13:00:00")))),
            ("2027-01-01 00:00:00Z", Some(ReloadTime::Once(utc("2027-01-01 00:00:00")))),
            ("25:00:00", None),
            ("soon", None),
            ("", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse_time(text, now), expected, "{text}");
        }
    }

    #[test]
    fn the_time_file_is_removed_unless_the_reload_repeats() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("time");
        let day = |day: u32, time: &str| local(&format!("2026-06-{day} {time}"));
        for repeat in [false, true] {
            let options = ReloadOptions { repeat, ..ReloadOptions::default() };
            let mut schedule = ScheduledReload::new(&options);
            assert!(!schedule.poll(&file, day(10, "11:00:00")), "no file");
            fs::write(&file, "12:00:00\n").unwrap();
            assert!(!schedule.poll(&file, day(10, "11:59:59")));
            assert!(schedule.poll(&file, day(10, "12:00:00")));
            assert!(!schedule.poll(&file, day(10, "12:00:01")), "only once");
            assert_eq!((file.exists(), schedule.poll(&file, day(11, "12:00:00"))), (repeat, repeat));
        }
        fs::write(&file, "2026-06-12 12:00:00").unwrap();
        let mut schedule = ScheduledReload::new(&ReloadOptions::default());
        assert!(!schedule.poll(&file, day(12, "11:00:00")));
        fs::remove_file(&file).unwrap();
        assert!(!schedule.poll(&file, day(12, "13:00:00")), "cancelled");
    }
}
