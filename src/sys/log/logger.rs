//! The daemon's log: writes tracing events as lines to syslog, stderr and a file.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fs::File;
use std::io::{self, Stderr, stderr};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, TryLockError};
use std::time::{Duration, Instant};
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
use super::console::{Console, is_regular_file};
use super::line::Line;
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
    pub stderr: bool,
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
    let log = Log::new(settings, Path::new(Syslog::PATH), Console::new(stderr()));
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
    fn new(settings: &LogSettings, syslog: &Path, console: impl Sink + Send + 'static) -> Self {
        let level = match settings.detail {
            0 => LevelFilter::INFO,
            1 => LevelFilter::DEBUG,
            _ => LevelFilter::TRACE,
        };
        let sinks = Sinks {
            ident: settings.ident.clone(),
            facility: settings.facility,
            syslog: settings.syslog.then(|| Lossy::new(Syslog::new(syslog))),
            console: if settings.stderr { Some(Box::new(Lossy::new(console))) } else { None },
            file: settings.file.as_deref().map(|path| Lossy::new(LogFile::new(path))),
            stamp: Stamp::new(),
            ..Sinks::default()
        };
        Self { level, handle: LogHandle(Arc::new(Mutex::new(sinks))) }
    }
}

/// The name of a VRRP instance, stored in a `tracing` span so that log lines within the span can show it.
struct SpanInstance(String);

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Log {
    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        *metadata.level() <= self.level
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.level)
    }

    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let mut fields = Line::default();
        attributes.record(&mut fields);
        if let (Some(name), Some(span)) = (fields.into_instance(), context.span(id)) {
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

type AnySink = Lossy<dyn Sink + Send>;

/// The log's destinations and buffered records.
#[derive(Default)]
struct Sinks {
    ident: String,
    facility: Facility,
    syslog: Option<Lossy<Syslog>>,
    console: Option<Box<AnySink>>,
    /// The sink that replaces `console` while a dedicated thread writes to standard error.
    threaded_console: Option<Lossy<ThreadedSink<Console<Stderr>>>>,
    /// While the daemon starts in the background: the standard error of the command that started it, and the
    /// prefix for lines written there.
    caller: Option<(String, Lossy<Console<File>>)>,
    file: Option<Lossy<LogFile>>,
    /// The sink that replaces `file` while a dedicated thread writes the log file.
    threaded_file: Option<Lossy<ThreadedSink<LogFile>>>,
    /// The sink that replaces `file` if the parent process writes the log file.
    relayed_file: Option<Lossy<Console<File>>>,
    stamp: Stamp,
    /// The log records that wait to be written; `None` unless output is deferred until adverts have been
    /// sent.
    deferred: Option<Vec<Record>>,
    overflow: u64,
    /// Whether log records are buffered; readable without the lock.
    has_deferred: Arc<AtomicBool>,
}

impl Sinks {
    /// Maximum length of a log line in bytes: longer than any of vrrpd's messages, and below the limit of
    /// syslog daemons.
    const MAX: usize = 4000;
    /// Maximum number of buffered log records.
    const MAX_DEFERRED: usize = 1000;

    fn log(&mut self, event: &Event<'_>, instance: Option<&str>) {
        let mut line = Line::default();
        event.record(&mut line);
        let record = Record { at: Utc::now(), level: *event.metadata().level(), text: line.text(instance) };
        let Some(held) = &mut self.deferred else { return self.write(&record) };
        if held.len() < Self::MAX_DEFERRED {
            held.push(record);
        } else {
            self.overflow += 1;
        }
        self.has_deferred.store(true, Ordering::Release);
    }

    /// Formats a record and writes it to each sink.
    fn write(&mut self, record: &Record) {
        if record.level == Level::ERROR {
            self.write_to_caller(&record.text);
        }
        self.stamp.set(record.at);
        if let Some(syslog) = &mut self.syslog {
            // The header follows RFC 3164 §4.1. The PID is read each time, since the process may have forked.
            let message = |level, text: &str| {
                let priority = self.facility.number() * 8 + severity(level);
                format!("<{priority}>{} {}[{}]: {text}", self.stamp.syslog(), self.ident, process::id())
            };
            let notice = |lost| message(Level::WARN, &format!("{lost} log lines lost"));
            syslog.write(truncated(message(record.level, &record.text)).as_bytes(), notice);
        }
        if self.text_sinks().next().is_none() {
            return;
        }
        let time = self.stamp.console().to_owned();
        let line = truncated(format!("{time}: {}", record.text)) + "\n";
        for sink in self.text_sinks() {
            sink.write(line.as_bytes(), |lost| format!("{time}: {lost} log lines lost\n"));
        }
    }

    /// The log sinks that take lines in console format: standard error and the log file.
    fn text_sinks(&mut self) -> impl Iterator<Item = &mut AnySink> {
        let file = self.file.as_mut().map(|sink| sink as &mut AnySink);
        let threaded_file = self.threaded_file.as_mut().map(|sink| sink as &mut AnySink);
        let relayed_file = self.relayed_file.as_mut().map(|sink| sink as &mut AnySink);
        let threaded_console = self.threaded_console.as_mut().map(|sink| sink as &mut AnySink);
        [self.console.as_deref_mut(), threaded_console, file, threaded_file, relayed_file]
            .into_iter()
            .flatten()
    }

    fn write_to_caller(&mut self, text: &str) {
        if let Some((name, caller)) = &mut self.caller {
            let line = truncated(format!("{name}: {text}")) + "\n";
            caller.write(line.as_bytes(), |lost| format!("{name}: {lost} lines lost\n"));
        }
    }

    /// Writes up to `limit` buffered log records. Returns whether the buffer is now empty.
    fn flush(&mut self, limit: usize) -> bool {
        let Some(held) = &mut self.deferred else { return true };
        let mut lines = std::mem::take(held);
        let some = limit.min(lines.len());
        for record in lines.drain(..some) {
            self.write(&record);
        }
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
        for sink in self.text_sinks() {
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

#[derive(Clone)]
pub struct LogHandle(Arc<Mutex<Sinks>>);

impl LogHandle {
    /// Defers output until [`DeferredLog::write_some`], for as long as the guard lives, so that writing a
    /// line cannot delay urgent work.
    pub fn defer(self) -> DeferredLog {
        let mut sinks = self.sinks();
        sinks.deferred.get_or_insert_default();
        let has_lines = Arc::clone(&sinks.has_deferred);
        drop(sinks);
        DeferredLog { log: self, has_lines }
    }

    /// Blocks for at most `timeout` until the sinks can take another line. For callers that log many lines
    /// and are not time-critical.
    pub fn wait_for_room(&self, timeout: Duration) {
        let timeout = PollTimeout::try_from(timeout).unwrap_or(PollTimeout::MAX);
        let sinks = self.sinks();
        if let Some(sink) = &sinks.syslog {
            sink.wait(timeout);
        }
        if let Some(sink) = &sinks.console {
            sink.wait(timeout);
        }
    }

    /// Writes the log file, if any, from a dedicated thread for as long as the guard lives. The thread keeps
    /// the current privileges, and the process must not fork afterwards.
    pub fn spawn_file_thread(&self) -> LogThread {
        let file = self.sinks().file.take();
        match file.map(|file| ThreadedSink::new(file.into_inner())).transpose() {
            Ok(threaded) => self.sinks().threaded_file = threaded.map(Lossy::new),
            Err((file, error)) => {
                self.sinks().file = Some(Lossy::new(file));
                shortage::report("Cannot create a thread, writing the log file directly", &error);
            }
        }
        LogThread(self.clone())
    }

    /// Writes to standard error from a dedicated thread if it is a regular file, until a [`LogThread`] ends.
    fn spawn_console_thread(&self) {
        if self.sinks().console.is_none() || !is_regular_file(stderr()) {
            return;
        }
        match ThreadedSink::new(Console::new(stderr())) {
            Ok(threaded) => {
                let mut sinks = self.sinks();
                sinks.console = None;
                sinks.threaded_console = Some(Lossy::new(threaded));
            }
            Err((_, error)) => {
                shortage::report("Cannot create a thread, writing to standard error directly", &error)
            }
        }
    }

    /// Closes the log file, and writes its lines to the parent's [`LogRelay`](super::LogRelay) instead. This never blocks,
    /// so [`Self::spawn_file_thread`] then has no effect.
    pub fn relay_file(&self, relay: OwnedFd) {
        let mut sinks = self.sinks();
        sinks.file = None;
        sinks.relayed_file = Some(Lossy::new(Console::new(File::from(relay))));
    }

    /// Copies errors to `console`, prefixed by `name`, until [`Self::detach_caller`]. `console` belongs to
    /// the command that started the daemon.
    pub fn attach_caller(&self, name: &str, console: OwnedFd) {
        self.sinks().caller = Some((name.to_owned(), Lossy::new(Console::new(File::from(console)))));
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
            error!("internal error in vrrpd; please report this bug: {panic}");
            for line in frames.lines() {
                error!("{line}");
            }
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
        // Poisoning is harmless: no half-formatted line is kept.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A guard that defers log output while it lives.
pub struct DeferredLog {
    log: LogHandle,
    has_lines: Arc<AtomicBool>,
}

impl DeferredLog {
    /// Writes a few buffered log records, at about 15 µs each. Returns whether more remain.
    pub fn write_some(&self) -> bool {
        const SOME: usize = 64;
        self.has_lines.load(Ordering::Acquire) && !self.log.sinks().flush(SOME)
    }

    /// Like [`LogHandle::spawn_file_thread`], with a second thread if standard error is a regular file.
    pub fn spawn_threads(&self) -> LogThread {
        self.log.spawn_console_thread();
        self.log.spawn_file_thread()
    }
}

/// Writes the buffered log records and stops deferring output.
impl Drop for DeferredLog {
    fn drop(&mut self) {
        let mut sinks = self.log.sinks();
        sinks.flush(usize::MAX);
        sinks.deferred = None;
    }
}

/// A guard that keeps the log's writes to files on dedicated threads while it lives.
pub struct LogThread(LogHandle);

/// How long to wait for the log file thread to write the remaining lines.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

impl LogThread {
    /// Blocks for at most `timeout` until the queued lines have been written to standard error.
    pub fn wait_for_console(&self, timeout: Duration) {
        if let Some(console) = &self.0.sinks().threaded_console {
            console.inner().flush(timeout);
        }
    }

    /// Ends the threads, and waits at most `timeout` for them to write the remaining lines.
    pub fn end(&mut self, timeout: Duration) {
        let started = Instant::now();
        let threaded = self.0.sinks().threaded_console.take();
        if let Some(console) = threaded.and_then(|threaded| threaded.into_inner().end(timeout)) {
            self.0.sinks().console = Some(Box::new(Lossy::new(console)));
        }

        let timeout = timeout.saturating_sub(started.elapsed());
        let threaded = self.0.sinks().threaded_file.take();
        if let Some(file) = threaded.and_then(|threaded| threaded.into_inner().end(timeout)) {
            self.0.sinks().file = Some(Lossy::new(file));
        }
    }
}

/// Waits until the log thread has written the remaining lines. Later lines are written directly.
impl Drop for LogThread {
    fn drop(&mut self) {
        self.end(FLUSH_TIMEOUT);
    }
}

fn truncated(mut text: String) -> String {
    let end = (0..=Sinks::MAX.min(text.len())).rfind(|at| text.is_char_boundary(*at));
    text.truncate(end.unwrap_or(0));
    text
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
mod tests;
