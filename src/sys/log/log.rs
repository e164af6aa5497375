//! The daemon's log: tracing events as lines to syslog, stderr and a file.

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
use super::aside::Aside;
use super::console::Console;
use super::line::{InstanceField, Line};
use super::log_file::LogFile;
use super::lossy::{Lossy, Outlet};
use super::stamp::Stamp;
use super::syslog::Syslog;

/// What is logged, and where to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogSettings {
    /// Tag of the process in syslog, such as `vrrpd_vrrp`.
    pub ident: String,
    /// Facility in syslog.
    pub facility: Facility,
    /// Log to `/dev/log`.
    pub syslog: bool,
    /// Log to stderr.
    pub stderr: bool,
    /// Log to this file.
    pub file: Option<PathBuf>,
    /// 0 for INFO and above, 1 for DEBUG (`-D`), more for TRACE.
    pub detail: u8,
}

/// Sends the events of this process to the log from now on.
///
/// The name of an instance is the field `instance` of an event or of a span of level INFO or above.
///
/// # Errors
/// When the process has a log already.
pub fn start_log(settings: &LogSettings) -> Result<LogHandle, SetGlobalDefaultError> {
    let log = Log::new(settings, Path::new(Syslog::PATH), Box::new(Console::new(stderr())));
    let handle = log.handle.clone();
    set_global_default(Registry::default().with(log))?;
    let told = handle.clone();
    panic::set_hook(Box::new(move |panic| told.last_words(&panic.to_string())));
    Ok(handle)
}

/// The layer that makes lines of events.
struct Log {
    level: LevelFilter,
    handle: LogHandle,
}

impl Log {
    fn new(settings: &LogSettings, syslog: &Path, console: Box<dyn Outlet + Send>) -> Self {
        let level = match settings.detail {
            0 => LevelFilter::INFO,
            1 => LevelFilter::DEBUG,
            _ => LevelFilter::TRACE,
        };
        let outlets = Outlets {
            ident: settings.ident.clone(),
            facility: settings.facility,
            syslog: settings.syslog.then(|| Lossy::new(Syslog::new(syslog))),
            console: settings.stderr.then(|| Lossy::new(console)),
            caller: None,
            file: settings.file.as_deref().map(|path| Lossy::new(LogFile::new(path))),
            aside: None,
            stamp: Stamp::default(),
            line: Line::default(),
            held: None,
            not_held: 0,
            has_held: Arc::default(),
        };
        Self { level, handle: LogHandle(Arc::new(Mutex::new(outlets))) }
    }
}

/// The instance that a span is about.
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
        self.handle.outlets().say(event, instance.as_deref());
    }
}

/// Where lines go, with the memory that they are made in.
struct Outlets {
    ident: String,
    facility: Facility,
    syslog: Option<Lossy<Syslog>>,
    console: Option<Lossy<Box<dyn Outlet + Send>>>,
    /// Who started the daemon and waits to see how that goes, and what its lines begin with.
    caller: Option<(String, Lossy<Box<dyn Outlet + Send>>)>,
    file: Option<Lossy<LogFile>>,
    /// The same when a thread writes to it.
    aside: Option<Lossy<Aside<LogFile>>>,
    stamp: Stamp,
    line: Line,
    /// Lines that wait, when lines are to wait.
    held: Option<Vec<Said>>,
    not_held: u64,
    /// Whether there are any, for who asks often.
    has_held: Arc<AtomicBool>,
}

impl Outlets {
    /// Longest line in bytes: more than any of ours, less than what system logs cut off.
    const MAX: usize = 4000;
    /// Lines that may wait.
    const MOST_HELD: usize = 1000;

    fn say(&mut self, event: &Event<'_>, instance: Option<&str>) {
        self.line.clear();
        event.record(&mut self.line);
        let mut text = String::new();
        self.line.write(instance, &mut text);
        let said = Said { at: Utc::now(), level: *event.metadata().level(), text };
        let Some(held) = &mut self.held else { return self.write(&said) };
        if held.len() < Self::MOST_HELD {
            held.push(said);
        } else {
            self.not_held += 1;
        }
        self.has_held.store(true, Ordering::Release);
    }

    /// Makes the line of each outlet. The local time is asked for here: it may take a look at the disk.
    fn write(&mut self, said: &Said) {
        if said.level == Level::ERROR {
            self.tell_caller(&said.text);
        }
        self.stamp.set(said.at);
        let tag = Tag { facility: self.facility, ident: &self.ident, stamp: &self.stamp };
        if let Some(syslog) = &mut self.syslog {
            let mut line = String::new();
            tag.write(said.level, &mut line);
            line.push_str(&said.text);
            truncate(&mut line);
            syslog.say(line.as_bytes(), |lost| tag.notice(lost));
        }
        if self.console.is_none() && self.file.is_none() && self.aside.is_none() {
            return;
        }
        let time = self.stamp.console();
        let notice = |lost| format!("{time}: {lost} log lines lost\n");
        let mut line = format!("{time}: {}", said.text);
        truncate(&mut line);
        line.push('\n');
        self.console.iter_mut().for_each(|console| console.say(line.as_bytes(), notice));
        self.file.iter_mut().for_each(|file| file.say(line.as_bytes(), notice));
        self.aside.iter_mut().for_each(|file| file.say(line.as_bytes(), notice));
    }

    fn tell_caller(&mut self, text: &str) {
        if let Some((name, caller)) = &mut self.caller {
            let mut line = format!("{name}: {text}");
            truncate(&mut line);
            line.push('\n');
            caller.say(line.as_bytes(), |lost| format!("{name}: {lost} lines lost\n"));
        }
    }

    /// Writes the first lines of what was held back; answers whether that was all.
    fn flush(&mut self, most: usize) -> bool {
        let Some(held) = &mut self.held else { return true };
        let mut lines = std::mem::take(held);
        let some = most.min(lines.len());
        lines.drain(..some).for_each(|said| self.write(&said));
        let rest = lines.len();
        self.held = Some(lines);
        if rest > 0 {
            return false;
        }
        self.has_held.store(false, Ordering::Release);
        let lost = std::mem::take(&mut self.not_held);
        self.syslog.iter_mut().for_each(|outlet| outlet.lose(lost));
        self.console.iter_mut().for_each(|outlet| outlet.lose(lost));
        self.file.iter_mut().for_each(|outlet| outlet.lose(lost));
        self.aside.iter_mut().for_each(|outlet| outlet.lose(lost));
        true
    }
}

/// A line without what stands before its text.
struct Said {
    at: DateTime<Utc>,
    level: Level,
    text: String,
}

/// The log of this process.
#[derive(Clone)]
pub struct LogHandle(Arc<Mutex<Outlets>>);

impl LogHandle {
    /// Lines wait for [`HeldLog::write_some`] as long as the answer lives: writing one may take longer than what must happen
    /// first.
    pub fn hold(self) -> HeldLog {
        let mut outlets = self.outlets();
        outlets.held.get_or_insert_default();
        let has_lines = Arc::clone(&outlets.has_held);
        drop(outlets);
        HeldLog { log: self, has_lines }
    }

    /// Waits until another line would not be lost, but no longer than `patience`: for a writer of many lines who has
    /// time.
    pub fn wait_for_room(&self, patience: Duration) {
        let patience = PollTimeout::try_from(patience).unwrap_or(PollTimeout::MAX);
        let outlets = self.outlets();
        outlets.syslog.iter().for_each(|outlet| outlet.wait(patience));
        outlets.console.iter().for_each(|outlet| outlet.wait(patience));
    }

    /// As long as the answer lives a thread writes to the file, if there is one. It has the privileges that this one has
    /// now, and this process must not split any more.
    pub fn write_aside(&self) -> LogAside {
        let file = self.outlets().file.take();
        match file.map(|file| Aside::new(file.into_inner())).transpose() {
            Ok(aside) => self.outlets().aside = aside.map(Lossy::new),
            Err((file, error)) => {
                self.outlets().file = Some(Lossy::new(file));
                shortage::report("Cannot create a thread, writing the log file directly", &error);
            }
        }
        LogAside(self.clone())
    }

    /// Whoever waits at `console` reads errors too, behind `name`, until [`Self::leave_caller`].
    pub fn keep_caller(&self, name: &str, console: OwnedFd) {
        let console: Box<dyn Outlet + Send> = Box::new(Console::new(File::from(console)));
        self.outlets().caller = Some((name.to_owned(), Lossy::new(console)));
    }

    /// Tells only them.
    pub fn tell_caller(&self, text: &str) {
        self.outlets().tell_caller(text);
    }

    /// They wait no more.
    pub fn leave_caller(&self) {
        self.outlets().caller = None;
    }

    /// This process has panicked, and may end before anybody writes the lines that wait.
    fn last_words(&self, panic: &str) {
        // Who did that while it wrote to the log would wait for itself.
        if !matches!(self.0.try_lock(), Err(TryLockError::WouldBlock)) {
            error!("this is a fault of vrrpd, please report it: {panic}");
            self.outlets().flush(usize::MAX);
            // The thread that writes to the file ends with this process.
            drop(LogAside(self.clone()));
        } else {
            let _ = io::Write::write_all(&mut stderr(), format!("{panic}\n").as_bytes());
        }
        // To write down what it had in memory takes time in which nobody advertises, and there are passwords in it.
        let _ = set_dumpable(false);
    }

    /// The process is called `ident` from now on.
    pub fn rename(&self, ident: String) {
        self.outlets().ident = ident;
    }

    fn outlets(&self) -> MutexGuard<'_, Outlets> {
        // A panic while the log was held left nothing half done that the next line would not clear.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A log whose lines wait.
pub struct HeldLog {
    log: LogHandle,
    has_lines: Arc<AtomicBool>,
}

impl HeldLog {
    /// Writes some of the lines that wait; answers whether there are more. Each takes some 15 us.
    pub fn write_some(&self) -> bool {
        const SOME: usize = 64;
        self.has_lines.load(Ordering::Acquire) && !self.log.outlets().flush(SOME)
    }

    /// As [`LogHandle::write_aside`].
    pub fn write_aside(&self) -> LogAside {
        self.log.write_aside()
    }
}

/// Writes the lines that wait; later ones wait no more.
impl Drop for HeldLog {
    fn drop(&mut self) {
        let mut outlets = self.log.outlets();
        outlets.flush(usize::MAX);
        outlets.held = None;
    }
}

/// A log whose file has a thread of its own.
pub struct LogAside(LogHandle);

impl LogAside {
    /// Time for a disk to take the last lines.
    const PATIENCE: Duration = Duration::from_secs(1);
}

/// Waits for the last lines; later ones are written at once.
impl Drop for LogAside {
    fn drop(&mut self) {
        let aside = self.0.outlets().aside.take();
        let file = aside.and_then(|aside| aside.into_inner().end(Self::PATIENCE));
        if let Some(file) = file {
            self.0.outlets().file = Some(Lossy::new(file));
        }
    }
}

fn truncate(text: &mut String) {
    let boundary = |at: &usize| text.is_char_boundary(*at);
    let end = (0..=Outlets::MAX.min(text.len())).rev().find(boundary);
    text.truncate(end.unwrap_or(0));
}

/// What stands before the text of a syslog message (RFC 3164 §4.1).
struct Tag<'a> {
    facility: Facility,
    ident: &'a str,
    stamp: &'a Stamp,
}

impl Tag<'_> {
    fn write(&self, level: Level, out: &mut String) {
        let priority = self.facility.number() * 8 + severity(level);
        // The process may have forked since the log was started, so its number is asked for each time.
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
#[path = "log_tests.rs"]
mod tests;
