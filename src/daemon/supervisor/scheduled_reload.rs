//! `reload_time_file`: a reload at the time that a file names.

use std::fs::{self, OpenOptions};
use std::io::Read;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, Days, Local, NaiveDate, NaiveDateTime, NaiveTime, TimeZone, Utc};
use tokio::time::Instant;
use tracing::{info, warn};
use vrrpd_model::config::ReloadOptions;

/// How often the file is looked at: it may come with a folder that does not exist yet, or by a mount that tells nothing
/// of changes. It also bounds how late a reload may be when somebody sets the clock.
const LOOK: Duration = Duration::from_secs(1);
/// No time is longer.
const MOST_BYTES: u64 = 64;

/// When the next reload is due.
pub(in crate::daemon) struct ScheduledReload {
    options: ReloadOptions,
    /// What the file held when it was last looked at.
    text: String,
    at: Option<DateTime<Local>>,
    next_look: Instant,
}

/// A time of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wanted {
    /// The next time that clocks show it.
    Daily(DateTime<Local>),
    Once(DateTime<Local>),
}

impl ScheduledReload {
    pub(in crate::daemon) fn new(options: &ReloadOptions) -> Self {
        Self { options: options.clone(), text: String::new(), at: None, next_look: Instant::now() }
    }

    /// Follows what a new configuration says.
    pub(in crate::daemon) fn follow(&mut self, options: &ReloadOptions) {
        if self.options != *options {
            *self = Self::new(options);
        }
    }

    /// Waits until a reload is due; for ever without a file. Cancel-safe.
    pub(in crate::daemon) async fn due(&mut self) {
        let Some(file) = self.options.time_file.clone() else { return std::future::pending().await };
        loop {
            tokio::time::sleep_until(self.next_look).await;
            self.next_look = Instant::now() + LOOK;
            if self.look(&file, Local::now()) {
                return;
            }
        }
    }

    /// Whether a reload is due at `now`. A time that does not come again goes with its file.
    fn look(&mut self, file: &Path, now: DateTime<Local>) -> bool {
        let text = read(file);
        if text != self.text {
            self.text = text;
            self.plan(now);
        }
        if self.at.is_none_or(|at| at > now) {
            return false;
        }
        self.at = None;
        if self.options.repeat && matches!(wanted(&self.text, now), Some(Wanted::Daily(_))) {
            self.plan(now);
        } else if let Err(error) = fs::remove_file(file) {
            warn!("{} cannot be removed: {error}", file.display());
        } else {
            self.text.clear();
        }
        true
    }

    /// What the text asks for, said as keepalived says it.
    fn plan(&mut self, now: DateTime<Local>) {
        let shown = |at: DateTime<Local>| at.format("%Y-%m-%d %H:%M:%S");
        if let Some(at) = self.at.take() {
            info!("Cancelling reload scheduled for {}", shown(at));
        }
        match wanted(&self.text, now) {
            _ if self.text.is_empty() => {}
            None => warn!("Invalid reload time '{}' specified - ignoring", self.text),
            Some(Wanted::Once(at)) if at <= now => {
                warn!("Reload time {} is in the past - ignoring", shown(at));
            }
            Some(Wanted::Daily(at) | Wanted::Once(at)) => {
                info!("Scheduling reload for {}", shown(at));
                self.at = Some(at);
            }
        }
    }
}

/// The first line; empty without a file. Does not wait, whatever stands at that path.
fn read(file: &Path) -> String {
    let mut text = Vec::new();
    let opened = OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(file);
    let _unreadable_is_empty = opened.and_then(|open| open.take(MOST_BYTES).read_to_end(&mut text));
    String::from_utf8_lossy(&text).lines().next().unwrap_or_default().trim().to_owned()
}

/// `HH:MM:SS`, `YY-MM-DD HH:MM:SS` or `YYYY-MM-DD HH:MM:SS`, in local time or, with a `Z` behind it, in UTC.
fn wanted(text: &str, now: DateTime<Local>) -> Option<Wanted> {
    match text.strip_suffix('Z') {
        Some(text) => wanted_in(&Utc, text, now),
        None => wanted_in(&Local, text, now),
    }
}

fn wanted_in<Z: TimeZone>(zone: &Z, text: &str, now: DateTime<Local>) -> Option<Wanted> {
    // An hour that clocks skip has no time, one that they repeat has two.
    let at = |naive: NaiveDateTime| Some(zone.from_local_datetime(&naive).earliest()?.with_timezone(&Local));
    if let Ok(time) = NaiveTime::parse_from_str(text, "%H:%M:%S") {
        let today: NaiveDate = now.with_timezone(zone).date_naive();
        let mut days = (0..=2).filter_map(|days| at(today.checked_add_days(Days::new(days))?.and_time(time)));
        return days.find(|at| *at > now).map(Wanted::Daily);
    }
    let form = if text.find('-') == Some(2) { "%y-%m-%d %H:%M:%S" } else { "%Y-%m-%d %H:%M:%S" };
    NaiveDateTime::parse_from_str(text, form).ok().and_then(at).map(Wanted::Once)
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
            ("12:00:01", Some(Wanted::Daily(local("2026-06-10 12:00:01")))),
            ("12:00:00", Some(Wanted::Daily(local("2026-06-11 12:00:00")))),
            ("26-06-10 13:00:00", Some(Wanted::Once(local("2026-06-10 13:00:00")))),
            ("2026-06-09 13:00:00", Some(Wanted::Once(local("2026-06-09 13:00:00")))),
            ("2027-01-01 00:00:00Z", Some(Wanted::Once(utc("2027-01-01 00:00:00")))),
            ("25:00:00", None),
            ("soon", None),
            ("", None),
        ];
        for (text, want) in cases {
            assert_eq!(wanted(text, now), want, "{text}");
        }
    }

    #[test]
    fn a_reload_takes_its_file_along_unless_it_is_repeated() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("time");
        let day = |day: u32, time: &str| local(&format!("2026-06-{day} {time}"));
        for repeat in [false, true] {
            let options = ReloadOptions { repeat, ..ReloadOptions::default() };
            let mut appointment = ScheduledReload::new(&options);
            assert!(!appointment.look(&file, day(10, "11:00:00")), "no file");
            fs::write(&file, "12:00:00\n").unwrap();
            assert!(!appointment.look(&file, day(10, "11:59:59")));
            assert!(appointment.look(&file, day(10, "12:00:00")));
            assert!(!appointment.look(&file, day(10, "12:00:01")), "only once");
            assert_eq!((file.exists(), appointment.look(&file, day(11, "12:00:00"))), (repeat, repeat));
        }
        fs::write(&file, "2026-06-12 12:00:00").unwrap();
        let mut appointment = ScheduledReload::new(&ReloadOptions::default());
        assert!(!appointment.look(&file, day(12, "11:00:00")));
        fs::remove_file(&file).unwrap();
        assert!(!appointment.look(&file, day(12, "13:00:00")), "called off");
    }
}
