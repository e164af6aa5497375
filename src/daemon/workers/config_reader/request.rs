//! Reads the configuration for a start or a reload: parses and validates it, and writes any configured copy or report.

use std::ffi::OsString;
use std::fs::{self, DirBuilder, Metadata, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::os::unix::process::parent_id;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use caps::Capability::{CAP_DAC_OVERRIDE, CAP_DAC_READ_SEARCH, CAP_KILL, CAP_SYS_ADMIN};
use nix::unistd::Group;
use serde::{Deserialize, Serialize};
use vrrpd_config::{FileSource, Fingerprint, ModelUpdate, Problem, Reading, Severity, read_update};
use vrrpd_host::Access;
use vrrpd_host::resources::shortage;
use vrrpd_model::config::{GlobalDefs, Model};
use vrrpd_model::units::IfName;
use vrrpd_model::units::any_bytes::bytes_of;
use vrrpd_sys::{kernel, os};

use super::command_line::CommandLine;
use super::result::{Message, ReadResult, Refusal, UnusableConfig};
use crate::cli::{AllowComments, MessageFormat, Options, render_problems};
use crate::daemon::ipc::config_errors::{ConfigErrors, ErrorBaseline};
use crate::daemon::ipc::vrrp::StoredConfig;
use crate::daemon::process::privileges::Privileges;
use crate::exit::Exit;

/// Timeout for reading the configuration in a reload. 50,000 instances take a few seconds, an unresponsive
/// name service most of a minute.
const RELOAD_TIME_LIMIT: Duration = Duration::from_secs(60);
/// Timeout for reading the configuration at startup. It is long because no old configuration is running, and a retry
/// would be no faster.
const START_TIME_LIMIT: Duration = Duration::from_secs(300);
/// How long the configuration file must have been unmodified before a reload reads it.
const SETTLE_TIME: Duration = Duration::from_millis(100);
/// Shorter [`SETTLE_TIME`] for a configuration file that no process has open for writing. It only has to cover the gap
/// between two appends by a script.
const SETTLE_TIME_CLOSED: Duration = Duration::from_millis(30);
/// After this time a reload reads the configuration file even if it is still changing.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(1);

/// The parameters for the child process that reads the configuration at startup or for a reload.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReadRequest {
    command_line: CommandLine,
    /// The number of the reload, which names its copy in `config_save_dir`; `None` at startup.
    reload: Option<u32>,
    /// The report file that `reload_check_config` names in the running configuration.
    report: Option<OsString>,
    /// Hashes of the running virtual servers' configuration text, in file order. A reload skips the unchanged blocks.
    fingerprints: Vec<Option<Fingerprint>>,
    /// The errors of the running configuration.
    known_errors: Option<ErrorBaseline>,
    /// Interfaces that the configuration may name even if they have been deleted.
    interfaces: Vec<IfName>,
    /// What the reader process keeps. It asks for more if the configuration turns out to need them.
    privileges: Privileges,
    /// Whether to write neither the copy nor the report.
    is_preview: bool,
}

/// The parsed configuration, and the resource shortage that may have falsified it.
type Parsed = (Reading<ModelUpdate>, Option<&'static str>);

impl ReadRequest {
    pub(crate) fn for_start(options: &Options) -> Self {
        Self {
            command_line: CommandLine::of(options),
            reload: None,
            report: None,
            fingerprints: Vec::new(),
            known_errors: None,
            interfaces: Vec::new(),
            privileges: needs(&CommandLine::global_defs(options), Access::default()),
            is_preview: false,
        }
    }

    /// Creates the request to read the configuration for a reload. Virtual servers whose text is unchanged from
    /// `current` are not parsed again. The names in `interfaces` are accepted even if those interfaces no longer exist.
    pub(crate) fn for_reload(
        options: &Options,
        current: Option<&StoredConfig>,
        number: u32,
        interfaces: Vec<IfName>,
    ) -> Self {
        let report = current.and_then(|current| current.global.reload.report.clone()).map(Into::into);
        // A copy for `config_save_dir` must be complete.
        let running = current.filter(|current| current.global.reload.copies.is_none());
        let fingerprints =
            running.iter().flat_map(|running| running.servers()).map(|one| one.fingerprint).collect();
        let start = Self::for_start(options);
        // The new configuration most likely needs what the running one does.
        let privileges = current.map_or(start.privileges, |current| {
            needs(&current.global, Access { agents: !current.longest_stop.is_zero(), namespaces: false })
        });
        let known_errors = current.map(|current| current.errors.baseline());
        Self { reload: Some(number), report, fingerprints, known_errors, interfaces, privileges, ..start }
    }

    /// Sets the errors of a running configuration that another version has read.
    pub(crate) fn with_known_errors(self, known_errors: Option<ErrorBaseline>) -> Self {
        Self { known_errors, ..self }
    }

    /// Creates the request for a preview of a reload, which writes no file.
    pub(crate) fn for_preview(options: &Options, current: &StoredConfig, interfaces: Vec<IfName>) -> Self {
        Self { is_preview: true, ..Self::for_reload(options, Some(current), 0, interfaces) }
    }

    /// Adds the privileges that [`Self::read_restricted`] has asked for.
    pub(crate) fn grant(&mut self, privileges: Privileges) {
        self.privileges = self.privileges.union(privileges);
    }

    /// Returns how long reading the configuration may take.
    pub(crate) fn time_limit(&self) -> Duration {
        if self.is_reload() { RELOAD_TIME_LIMIT } else { START_TIME_LIMIT }
    }

    fn is_reload(&self) -> bool {
        self.reload.is_some()
    }

    /// Before a reload, waits until the main configuration file has stopped changing. A partly written file can look
    /// complete, and the reload would then stop the instances that are missing from it.
    pub(crate) fn wait_for_writers(&self) {
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        let remaining = || deadline.saturating_duration_since(Instant::now());
        while self.is_reload()
            && let Some(delay) = settle_delay(self.command_line.file(), SystemTime::now, remaining())
        {
            thread::sleep(delay);
        }
    }

    /// Reads the configuration. Calls `before_lookups` after parsing it and before looking up its users and paths.
    pub(crate) fn read(self, before_lookups: impl FnOnce()) -> ReadResult {
        let parsed = self.parse();
        self.evaluate(parsed, before_lookups)
    }

    /// Drops this process's privileges, then reads the configuration like [`Self::read`].
    ///
    /// # Errors
    /// The configuration needs these privileges, so another process must read it.
    pub(super) fn read_restricted(self, before_lookups: impl FnOnce()) -> Result<ReadResult, Privileges> {
        if self.command_line.file().starts_with("/proc") {
            // Reading through another process's `root`, `cwd` or `fd` takes all of that process's capabilities.
            return Ok(self.read(before_lookups));
        }
        let granted = self.privileges;
        granted.apply();
        let allowed = Access { agents: granted.starts_scripts(), namespaces: granted.has(CAP_SYS_ADMIN) };
        let (parsed, requested) = allowed.restrict(|| self.parse());
        let needed = match &parsed.0.model {
            Some(update) => needs(update.base.global(), requested),
            None => needs(&GlobalDefs::default(), requested),
        };
        if granted.covers(needed) { Ok(self.evaluate(parsed, before_lookups)) } else { Err(needed) }
    }

    fn parse(&self) -> Parsed {
        let (mut reading, shortage) = shortage::detect(|| {
            read_update(&self.command_line.request(), &self.fingerprints, &self.interfaces)
        });
        if self.command_line.is_named_keepalived() {
            reading.assume_keepalived_name();
        }
        if let Some(known) = &self.known_errors {
            known.allow_reload(&mut reading);
        }
        (reading, shortage)
    }

    fn evaluate(self, (reading, shortage): Parsed, before_lookups: impl FnOnce()) -> ReadResult {
        let global = reading.model.as_ref().map(|update| update.base.global().clone()).unwrap_or_default();
        let sources = reading.sources().clone();
        let mut errors = ConfigErrors::of(&reading, kernel::now());
        let files = FileSource::default();
        let mut comments = AllowComments::new(&files);
        errors.add_lints(&reading.problems, &mut comments);
        let mut messages = self.messages(&reading, &errors);
        let mut result = self.validate(reading, &mut messages);
        if let Some(cause) = shortage {
            // An agent or an interface that could not be queried would be treated as missing.
            result = Err((UnusableConfig::Shortage(cause.to_string()), Exit::Failure.code()));
        }
        before_lookups();
        let (model, servers, refusal) = match result {
            Ok(update) => (update.base.into_without_servers(), update.virtual_servers, None),
            Err(refusal) => (Model { global, ..Model::default() }, Vec::new(), Some(refusal)),
        };
        let mut model = self.command_line.apply_overrides(model);
        if refusal.is_none() {
            model.allowed_lints = comments.allowed_lints(&self.command_line.request(), &sources);
        }
        messages.extend(resolve_control_group(&mut model.global).map(Message::warning));
        ReadResult::new(model, servers, refusal, messages, errors, sources)
    }

    /// Returns one message for each problem. In a reload, a problem that `vrrpd check` only warns about is a warning too,
    /// unless it can be a reason to reject the reload.
    fn messages(&self, reading: &Reading<ModelUpdate>, errors: &ConfigErrors) -> Vec<Message> {
        let has_new_errors =
            self.known_errors.as_ref().is_some_and(|known| errors.added_by_edit(known).is_some());

        let mut messages = Vec::new();
        for diagnostic in reading.diagnostics() {
            let problem = diagnostic.problem();
            let may_reject = reading.is_fatal(problem) || (has_new_errors && diagnostic.rejects_reload());
            let is_warning = self.is_reload() && !diagnostic.fails_check() && !may_reject;
            messages
                .push(Message::of(diagnostic, if is_warning { Severity::Warning } else { problem.severity }));
        }
        messages
    }

    /// Decides whether a parsed configuration is usable, and writes the `config_save_dir` copy and the
    /// `reload_check_config` report if configured. `messages` must have one line for each problem in `reading`.
    fn validate(
        &self,
        reading: Reading<ModelUpdate>,
        messages: &mut Vec<Message>,
    ) -> Result<ModelUpdate, Refusal> {
        let (report, number) = (self.report.as_ref().map(Path::new), self.reload.unwrap_or(0));
        if !self.is_preview {
            let warnings =
                [save_copy(&reading, number), report.and_then(|report| write_report(&reading, report))];
            messages.extend(warnings.into_iter().flatten().map(Message::warning));
        }
        if let Some(report) = report.filter(|_| reading.exit_status() != 0) {
            return Err((UnusableConfig::ValidationFailed(report.display().to_string()), 0));
        }
        let problems = reading.problems.clone();
        let may_be_truncated = self.is_reload() && !reading.has_block();
        let result = if self.is_reload() {
            reading.for_reload().map_err(|refusal| (refusal.problems, 0))
        } else {
            reading.for_start().map_err(|refusal| (refusal.problems, refusal.status))
        };
        match result {
            // Most likely an editor has truncated the file and not written it yet.
            Ok(update) if may_be_truncated && update == ModelUpdate::default() => {
                Err((UnusableConfig::Empty, 0))
            }
            Ok(update) => Ok(update),
            Err((reasons, status)) => {
                mark_reasons(messages, &problems, &reasons);
                Err((UnusableConfig::Invalid, status))
            }
        }
    }
}

/// Returns what the reader process needs for a configuration with these global settings and queries.
fn needs(global: &GlobalDefs, queries: Access) -> Privileges {
    Privileges::default()
        // The configuration, its keys and its scripts may belong to other users.
        .with(true, [CAP_DAC_READ_SEARCH])
        .with(global.reload.copies.is_some() || global.reload.report.is_some(), [CAP_DAC_OVERRIDE])
        .with(queries.namespaces || global.place.net_namespace.is_some(), [CAP_SYS_ADMIN])
        .with_scripts(queries.agents)
        .with(queries.agents, [CAP_KILL])
}

/// Looks up the gid of `control_group`, which the supervisor cannot do because a name service may block. Returns a warning if
/// the group does not exist.
fn resolve_control_group(global: &mut GlobalDefs) -> Option<String> {
    let group = global.control_group.as_mut()?;
    group.gid = Group::from_name(&group.name).ok().flatten().map(|found| found.gid.as_raw());
    let name = &group.name;
    group
        .gid
        .is_none()
        .then(|| format!("control_group `{name}` does not exist, so only root can run control commands"))
}

/// Sets the flag of each entry in `messages` whose problem caused the configuration to be rejected. `messages` has one
/// entry for each of `problems`, and `reasons` is a subsequence of `problems`.
fn mark_reasons(messages: &mut [Message], problems: &[Problem], reasons: &[Problem]) {
    let mut reasons = reasons.iter().peekable();
    for (message, problem) in messages.iter_mut().zip(problems) {
        message.is_reason = reasons.next_if_eq(&problem).is_some();
    }
}

/// Returns how much longer to wait for a recently modified file to settle, at most `limit`.
fn settle_delay(file: &Path, clock: impl Fn() -> SystemTime, limit: Duration) -> Option<Duration> {
    let metadata = fs::metadata(file).ok().filter(Metadata::is_file)?;
    let age = clock().duration_since(metadata.modified().ok()?).ok()?;
    let is_closed = age < SETTLE_TIME && fs::File::open(file).is_ok_and(|file| os::has_no_writer(&file));
    let required = if is_closed { SETTLE_TIME_CLOSED } else { SETTLE_TIME };
    required.checked_sub(age).map(|delay| delay.min(limit)).filter(|delay| !delay.is_zero())
}

/// Implements `reload_check_config`: writes what `-t` would report. Returns a warning if that fails.
fn write_report(reading: &Reading<ModelUpdate>, path: &Path) -> Option<String> {
    let text = render_problems(&reading.problems, MessageFormat::Log, false);
    write_warning(path, write_private(path, text.as_bytes()))
}

/// Implements `config_save_dir`: saves a copy of the text that was read. Returns a warning if that fails.
fn save_copy(reading: &Reading<ModelUpdate>, number: u32) -> Option<String> {
    let directory = reading.model.as_ref()?.base.global().reload.copies.as_ref()?;
    let text = reading.copy.as_ref()?;
    // The file name has the supervisor's pid.
    let path = directory.join(format!("keepalived.conf.{}.{number}", parent_id()));
    let result = match DirBuilder::new().mode(0o700).create(directory) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => write_private(&path, &bytes_of(text)),
    };
    write_warning(&path, result)
}

fn write_warning(path: &Path, result: io::Result<()>) -> Option<String> {
    result.err().map(|error| format!("cannot write {}: {error}", path.display()))
}

/// Writes a file that only its owner may read, because the content may include passwords.
fn write_private(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut options = OpenOptions::new();
    let options = options.write(true).create(true).truncate(true).mode(0o600);
    options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path)?.write_all(content)
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::cli::{ProgramName, parse};

    /// Returns the messages of a reload that changes a `global_defs` block from `old` to `new`.
    fn reply(old: &str, new: &str) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        let options = parse(ProgramName::Vrrpd, ["-f".into(), OsString::from(file.path())]).unwrap().options;
        let read = |lines: &str, request: ReadRequest| {
            fs::write(file.path(), format!("global_defs {{\n{lines}\n}}\n")).unwrap();
            request.read(|| {})
        };

        let running = read(old, ReadRequest::for_start(&options)).errors().baseline();
        let reload = ReadRequest::for_reload(&options, None, 1, Vec::new()).with_known_errors(Some(running));
        read(new, reload).reply_text()
    }

    #[test]
    fn a_reload_calls_a_warning_of_the_check_an_error_only_if_it_rejects_the_reload() {
        for (old, new, severity) in [
            ("", "vrrp_garp_interval 0", ": warning: "),
            ("vrrp_garp_master_repeat 0", "vrrp_garp_master_repeat 0\nrouter_id a", ": warning: "),
            ("", "vrrp_garp_master_repeat 0", ": error: "),
            ("vrrp_version 9", "vrrp_version 9", ": error: "),
        ] {
            let text = reply(old, new);
            assert!(text.lines().count() == 1 && text.contains(severity), "{new}: {text}");
        }
    }

    #[test]
    fn only_a_file_that_was_written_just_now_is_waited_for() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("daemon.conf");
        let now = SystemTime::now();
        let waits = |limit| settle_delay(&path, || now, limit).is_some();
        assert!(!waits(SETTLE_TIMEOUT), "the file does not exist");
        let file = fs::File::create(&path).unwrap();
        for (age, expected) in [(SETTLE_TIME * 2, false), (Duration::ZERO, true)] {
            file.set_modified(now - age).unwrap();
            assert_eq!(waits(SETTLE_TIMEOUT), expected, "{age:?}");
        }
        assert!(!waits(Duration::ZERO), "the timeout has passed");
        file.set_modified(now - SETTLE_TIME_CLOSED * 2).unwrap();
        assert!(waits(SETTLE_TIMEOUT), "the file is still open for writing");
        drop(file);
        // A child process of a concurrent test holds the descriptor from its fork until its exec.
        let deadline = Instant::now() + Duration::from_secs(30);
        while waits(SETTLE_TIMEOUT) {
            assert!(Instant::now() < deadline, "the file is closed");
            thread::yield_now();
        }
    }
}
