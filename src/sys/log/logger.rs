//! The daemon's log: writes tracing events as lines to syslog, stderr and a file.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt::Write;
use std::fs::File;
use std::io::{self, stderr};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, TryLockError};
use std::time::Duration;
use std::{panic, process};

use chrono::{DateTime, Utc};
use nix::poll::PollTimeout;
use nix::sys::prctl::set_dumpable;
use serde::{Deserialize, Serialize};
use tracing::span::{Attributes, Id};
use tracing::subscriber::{SetGlobalDefaultError, set_global_default};
use tracing::{Event, Level, Metadata, Subscriber, error};
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::registry::{LookupSpan, Registry};
use vrrpd_host::resources::shortage;

use super::Facility;
use super::console::Console;
use super::line::{InstanceField, Line};
use super::log_file::LogFile;
use super::sink::{Lossy, Sink};
use super::stamp::Stamp;
use super::syslog::Syslog;
use super::threaded::ThreadedSink;

/// The destinations and verbosity of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogSettings {
    /// The syslog tag of the process, such as `vrrpd_vrrp`.
    pub ident: String,
    pub facility: Facility,
    /// Log to `/dev/log`.
    pub syslog: bool,
    /// Log to stderr.
    pub stderr: bool,
    /// Log to this file.
    pub file: Option<PathBuf>,
    /// The verbosity: 0 for INFO and above, 1 for DEBUG (`-D`), more for TRACE.
    pub detail: u8,
}

/// Installs the log as this process's tracing subscriber and panic hook.
///
/// The instance name in a line comes from the `instance` field of the event, or of a span of level INFO or
/// above.
///
/// # Errors
/// The process already has a subscriber.
pub fn start_log(settings: &LogSettings) -> Result<LogHandle, SetGlobalDefaultError> {
    let log = Log::new(settings, Path::new(Syslog::PATH), Box::new(Console::new(stderr())));
    let handle = log.handle.clone();
    set_global_default(Registry::default().with(log))?;
    let hook_handle = handle.clone();
    panic::set_hook(Box::new(move |panic| hook_handle.log_panic(&panic.to_string(), &Backtrace::capture())));
    Ok(handle)
}

/// The tracing layer that formats events as log lines.
struct Log {
    level: LevelFilter,
    handle: LogHandle,
}

impl Log {
    fn new(settings: &LogSettings, syslog: &Path, console: Box<dyn Sink + Send>) -> Self {
        let level = match settings.detail {
            0 => LevelFilter::INFO,
            1 => LevelFilter::DEBUG,
            _ => LevelFilter::TRACE,
        };
        let outlets = Sinks {
            ident: settings.ident.clone(),
            facility: settings.facility,
            syslog: settings.syslog.then(|| Lossy::new(Syslog::new(syslog))),
            console: settings.stderr.then(|| Lossy::new(console)),
            caller: None,
            file: settings.file.as_deref().map(|path| Lossy::new(LogFile::new(path))),
            threaded_file: None,
            stamp: Stamp::default(),
            line: Line::default(),
            deferred: None,
            overflow: 0,
            has_deferred: Arc::default(),
        };
        Self { level, handle: LogHandle(Arc::new(Mutex::new(outlets))) }
    }
}

/// The instance name stored with a span.
struct SpanInstance(String);

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Log {
    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        *metadata.level() <= self.level
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.level)
    }

    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let mut found = InstanceField::default();
        attributes.record(&mut found);
        if let (Some(name), Some(span)) = (found.0, context.span(id)) {
            span.extensions_mut().insert(SpanInstance(name));
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let named = |span: &tracing_subscriber::registry::SpanRef<'_, S>| {
            span.extensions().get::<SpanInstance>().map(|instance| instance.0.clone())
        };
        let instance = context.event_scope(event).and_then(|mut scope| scope.find_map(|span| named(&span)));
        self.handle.sinks().log(event, instance.as_deref());
    }
}

/// The log's destinations and formatting buffers.
struct Sinks {
    ident: String,
    facility: Facility,
    syslog: Option<Lossy<Syslog>>,
    console: Option<Lossy<Box<dyn Sink + Send>>>,
    /// The console of the command that started the daemon and waits for the result, with the prefix for its
    /// lines.
    caller: Option<(String, Lossy<Box<dyn Sink + Send>>)>,
    file: Option<Lossy<LogFile>>,
    /// The sink that replaces `file` while a dedicated thread writes the log file.
    threaded_file: Option<Lossy<ThreadedSink<LogFile>>>,
    stamp: Stamp,
    line: Line,
    /// The buffered log records, while output is deferred.
    deferred: Option<Vec<Record>>,
    overflow: u64,
    /// Whether log records are buffered; readable without the lock.
    has_deferred: Arc<AtomicBool>,
}

impl Sinks {
    /// Maximum line length in bytes: longer than any of our messages, and below the limit of syslog daemons.
    const MAX: usize = 4000;
    /// Maximum number of buffered log records.
    const MAX_DEFERRED: usize = 1000;

    fn log(&mut self, event: &Event<'_>, instance: Option<&str>) {
        self.line.clear();
        event.record(&mut self.line);
        let mut text = String::new();
        self.line.write(instance, &mut text);
        let record = Record { at: Utc::now(), level: *event.metadata().level(), text };
        let Some(held) = &mut self.deferred else { return self.write(&record) };
        if held.len() < Self::MAX_DEFERRED {
            held.push(record);
        } else {
            self.overflow += 1;
        }
        self.has_deferred.store(true, Ordering::Release);
    }

    /// Formats a record and writes it to each sink. Conversion to local time happens only here, because it
    /// may read the disk.
    fn write(&mut self, record: &Record) {
        if record.level == Level::ERROR {
            self.write_to_caller(&record.text);
        }
        self.stamp.set(record.at);
        let tag = Tag { facility: self.facility, ident: &self.ident, stamp: &self.stamp };
        if let Some(syslog) = &mut self.syslog {
            let mut line = String::new();
            tag.write(record.level, &mut line);
            line.push_str(&record.text);
            truncate(&mut line);
            syslog.write(line.as_bytes(), |lost| tag.notice(lost));
        }
        if self.console.is_none() && self.file.is_none() && self.threaded_file.is_none() {
            return;
        }
        let time = self.stamp.console();
        let notice = |lost| format!("{time}: {lost} log lines lost\n");
        let mut line = format!("{time}: {}", record.text);
        truncate(&mut line);
        line.push('\n');
        if let Some(console) = &mut self.console {
            console.write(line.as_bytes(), notice);
        }
        if let Some(file) = &mut self.file {
            file.write(line.as_bytes(), notice);
        }
        if let Some(file) = &mut self.threaded_file {
            file.write(line.as_bytes(), notice);
        }
    }

    fn write_to_caller(&mut self, text: &str) {
        if let Some((name, caller)) = &mut self.caller {
            let mut line = format!("{name}: {text}");
            truncate(&mut line);
            line.push('\n');
            caller.write(line.as_bytes(), |lost| format!("{name}: {lost} lines lost\n"));
        }
    }

    /// Writes up to `limit` buffered records. Returns whether the buffer is now empty.
    fn flush(&mut self, limit: usize) -> bool {
        let Some(held) = &mut self.deferred else { return true };
        let mut lines = std::mem::take(held);
        let some = limit.min(lines.len());
        lines.drain(..some).for_each(|record| self.write(&record));
        let rest = lines.len();
        self.deferred = Some(lines);
        if rest > 0 {
            return false;
        }
        self.has_deferred.store(false, Ordering::Release);
        let lost = std::mem::take(&mut self.overflow);
        if let Some(sink) = &mut self.syslog {
            sink.lose(lost);
        }
        if let Some(sink) = &mut self.console {
            sink.lose(lost);
        }
        if let Some(sink) = &mut self.file {
            sink.lose(lost);
        }
        if let Some(sink) = &mut self.threaded_file {
            sink.lose(lost);
        }
        true
    }
}

/// A log message before its timestamp and tag are formatted.
struct Record {
    at: DateTime<Utc>,
    level: Level,
    text: String,
}

/// A handle to the log of this process.
#[derive(Clone)]
pub struct LogHandle(Arc<Mutex<Sinks>>);

impl LogHandle {
    /// Defers output until [`DeferredLog::write_some`], for as long as the guard lives, so that writing a
    /// line cannot delay urgent work.
    pub fn defer(self) -> DeferredLog {
        let mut outlets = self.sinks();
        outlets.deferred.get_or_insert_default();
        let has_lines = Arc::clone(&outlets.has_deferred);
        drop(outlets);
        DeferredLog { log: self, has_lines }
    }

    /// Blocks for at most `timeout` until the sinks can take another line. For callers that log many lines
    /// and are not time-critical.
    pub fn wait_for_room(&self, timeout: Duration) {
        let timeout = PollTimeout::try_from(timeout).unwrap_or(PollTimeout::MAX);
        let outlets = self.sinks();
        if let Some(sink) = &outlets.syslog {
            sink.wait(timeout);
        }
        if let Some(sink) = &outlets.console {
            sink.wait(timeout);
        }
    }

    /// Writes the log file, if any, from a dedicated thread for as long as the guard lives. The thread keeps
    /// the current privileges, and the process must not fork afterwards.
    pub fn spawn_file_thread(&self) -> LogThread {
        let file = self.sinks().file.take();
        match file.map(|file| ThreadedSink::new(file.into_inner())).transpose() {
            Ok(aside) => self.sinks().threaded_file = aside.map(Lossy::new),
            Err((file, error)) => {
                self.sinks().file = Some(Lossy::new(file));
                shortage::report("Cannot create a thread, writing the log file directly", &error);
            }
        }
        LogThread(self.clone())
    }

    /// Copies errors to `console`, prefixed by `name`, until [`Self::detach_caller`]. `console` belongs to
    /// the command that started the daemon.
    pub fn attach_caller(&self, name: &str, console: OwnedFd) {
        let console: Box<dyn Sink + Send> = Box::new(Console::new(File::from(console)));
        self.sinks().caller = Some((name.to_owned(), Lossy::new(console)));
    }

    /// Writes a line only to the console of the command that started the daemon.
    pub fn write_to_caller(&self, text: &str) {
        self.sinks().write_to_caller(text);
    }

    /// Stops copying errors to the console of the command that started the daemon.
    pub fn detach_caller(&self) {
        self.sinks().caller = None;
    }

    /// Logs a panic and flushes the buffered records, since the process may exit before the next flush. A
    /// captured `backtrace` follows line by line, because the length of a log line is limited.
    fn log_panic(&self, panic: &str, backtrace: &Backtrace) {
        let is_captured = backtrace.status() == BacktraceStatus::Captured;
        let frames = if is_captured { backtrace.to_string() } else { String::new() };
        // A panic that occurred while logging would deadlock on the lock.
        if !matches!(self.0.try_lock(), Err(TryLockError::WouldBlock)) {
            error!("this is a fault of vrrpd, please report it: {panic}");
            frames.lines().for_each(|line| error!("{line}"));
            self.sinks().flush(usize::MAX);
            // Wait for the log thread, which would die with the process.
            drop(LogThread(self.clone()));
        } else {
            let _ = io::Write::write_all(&mut stderr(), format!("{panic}\n{frames}").as_bytes());
        }
        // A core dump would delay the restart while no adverts are sent, and would contain passwords.
        let _ = set_dumpable(false);
    }

    /// Changes the syslog tag of the process.
    pub fn rename(&self, ident: String) {
        self.sinks().ident = ident;
    }

    fn sinks(&self) -> MutexGuard<'_, Sinks> {
        // Poisoning is harmless: the next line clears any half-formatted state.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A guard that defers log output while it lives.
pub struct DeferredLog {
    log: LogHandle,
    has_lines: Arc<AtomicBool>,
}

impl DeferredLog {
    /// Writes a few buffered records, at about 15 µs each. Returns whether more remain.
    pub fn write_some(&self) -> bool {
        const SOME: usize = 64;
        self.has_lines.load(Ordering::Acquire) && !self.log.sinks().flush(SOME)
    }

    /// Writes the log file from a dedicated thread; see [`LogHandle::spawn_file_thread`].
    pub fn spawn_file_thread(&self) -> LogThread {
        self.log.spawn_file_thread()
    }
}

/// Writes the buffered log records and stops deferring output.
impl Drop for DeferredLog {
    fn drop(&mut self) {
        let mut outlets = self.log.sinks();
        outlets.flush(usize::MAX);
        outlets.deferred = None;
    }
}

/// A guard that keeps the log file on a dedicated thread while it lives.
pub struct LogThread(LogHandle);

impl LogThread {
    /// How long to wait for the thread to write the remaining lines.
    const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
}

/// Waits until the log thread has written the remaining lines. Later lines are written directly.
impl Drop for LogThread {
    fn drop(&mut self) {
        let aside = self.0.sinks().threaded_file.take();
        let file = aside.and_then(|aside| aside.into_inner().end(Self::FLUSH_TIMEOUT));
        if let Some(file) = file {
            self.0.sinks().file = Some(Lossy::new(file));
        }
    }
}

fn truncate(text: &mut String) {
    let boundary = |at: &usize| text.is_char_boundary(*at);
    let end = (0..=Sinks::MAX.min(text.len())).rev().find(boundary);
    text.truncate(end.unwrap_or(0));
}

/// The header of a syslog message (RFC 3164 §4.1).
struct Tag<'a> {
    facility: Facility,
    ident: &'a str,
    stamp: &'a Stamp,
}

impl Tag<'_> {
    fn write(&self, level: Level, out: &mut String) {
        let priority = self.facility.number() * 8 + severity(level);
        // The PID is read each time, since the process may have forked after the log was started.
        let _ = write!(out, "<{priority}>{} {}[{}]: ", self.stamp.syslog(), self.ident, process::id());
    }

    fn notice(&self, lost: u64) -> String {
        let mut text = String::new();
        self.write(Level::WARN, &mut text);
        let _ = write!(text, "{lost} log lines lost");
        text
    }
}

fn severity(level: Level) -> u8 {
    match level {
        Level::ERROR => 3,
        Level::WARN => 4,
        Level::INFO => 6,
        Level::DEBUG | Level::TRACE => 7,
    }
}

#[cfg(test)]
#[path = "logger_tests.rs"]
mod tests;
