//! The preflight check of an upgrade, on both sides.
//!
//! The supervisor runs the installed binary as a child process, with the handover on standard input. The child parses the
//! handover, the command line and the configuration. It writes two lines of JSON, [`Hello`] and [`CheckResult`], followed by the
//! serialized configuration. The two sides may be different versions, so this protocol must stay compatible.

use std::collections::HashSet;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdout, Command};
use tokio::time::error::Elapsed;
use tokio::time::timeout;
use vrrpd_model::config::Model;

use super::handover::{HandoverError, UpgradeHandover, VERSION, is_too_old};
use super::renamed_host::{self, RenamedHost};
use crate::cli::{self, Action, Options, ProgramName};
use crate::daemon::process::exec;
use crate::daemon::workers::config_reader::{self, LoadedConfig, ReadRequest, UnusableConfig};
use crate::daemon::workers::etcd;
use crate::exit::Exit;

/// The arguments that make a binary run the preflight check of an upgrade. A binary that does not know
/// `__upgrade` exits because of `--version`, instead of starting a daemon.
pub const PREFLIGHT_ARGUMENTS: [&str; 2] = ["__upgrade", "--version"];
/// Timeout for the new binary's first line of output in the preflight check of an upgrade.
const HELLO_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for the new binary to read the configuration.
const READ_TIMEOUT: Duration = Duration::from_secs(70);
/// Time that the new binary gets to exit after closing its output in the preflight check of an upgrade.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum length in bytes of an output line from the new binary in the preflight check of an upgrade.
const MAX_LINE: u64 = 65_536;
/// Maximum size of the serialized configuration.
const MAX_CONFIG: u64 = 1 << 30;

/// The first line that the new binary prints in the preflight check. It shows that the binary supports
/// upgrades.
#[derive(Debug, Serialize, Deserialize)]
struct Hello {
    version: String,
    /// Always true. Version 2.0.0 refuses to upgrade to a binary without this field.
    #[serde(default)]
    dismisses: bool,
    /// Always true. Version 2.0.0 requires this field too.
    #[serde(default)]
    resumes_scripts: bool,
}

/// The second line that the new binary prints in the preflight check, with the result.
#[derive(Debug, Serialize, Deserialize)]
struct CheckResult {
    /// Why the new binary cannot replace the running daemon in an upgrade; `None` if it can.
    refusal: Option<String>,
    /// Whether the configuration, as read by the new binary for an upgrade, lacks some of the running instances.
    #[serde(default)]
    drops_instances: bool,
}

/// A configuration that is passed across `execve`. Only the binary that has serialized it can deserialize it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct PreparedConfig {
    pub(crate) config: LoadedConfig,
    /// Warnings about the configuration, which the new binary logs.
    pub(crate) warnings: Vec<String>,
}

/// A binary that has passed the preflight check.
#[derive(Debug)]
pub(crate) struct NewBinary {
    /// The new executable, opened for the preflight check of an upgrade. It is executed by descriptor, because the file
    /// at its path may be replaced after the check.
    pub(super) file: File,
    pub(crate) version: String,
    /// The file with the [`PreparedConfig`] that the new binary serialized in the preflight check of an upgrade.
    pub(super) config: File,
    /// Whether the configuration, as read by the new binary for an upgrade, lacks some of the running instances.
    pub(super) drops_instances: bool,
}

/// Why the installed binary has failed the preflight check. `details` is empty, or has its exit status and error output.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PreflightError {
    #[error("cannot find the installed binary: {0}")]
    NotFound(io::Error),
    #[error("cannot read the installed binary {}: {}", .0.display(), .1)]
    Unreadable(PathBuf, io::Error),
    #[error("cannot execute the installed binary {}: {}", .0.display(), .1)]
    NotStarted(PathBuf, io::Error),
    #[error("the installed binary {} did not respond within {} s", .0.display(), HELLO_TIMEOUT.as_secs())]
    HelloTimeout(PathBuf),
    #[error("{} is not a vrrpd binary that supports upgrades{details}", .path.display())]
    NoHello { path: PathBuf, details: String },
    #[error("{version} is too old to take over from this daemon; restart the daemon to run it")]
    TooOld { version: String },
    #[error("{version} did not finish reading the configuration within {} s", READ_TIMEOUT.as_secs())]
    ResultTimeout { version: String },
    #[error("{version} exited while reading the configuration{details}")]
    NoResult { version: String, details: String },
    #[error("cannot upgrade to {version}: {reason}")]
    Refused { version: String, reason: String },
    #[error("{version} exited before completing the preflight check")]
    Truncated { version: String },
    #[error("cannot store the configuration for the new binary: {0}")]
    NoMemory(io::Error),
}

/// Checks whether the installed binary could take over with this handover. It runs in `directory`, against which relative
/// paths on the command line are resolved.
pub(super) async fn check(
    handover: Vec<u8>,
    directory: Option<PathBuf>,
) -> Result<NewBinary, PreflightError> {
    let path = exec::installed_binary().map_err(PreflightError::NotFound)?;
    let file = File::open(&path).map_err(|error| PreflightError::Unreadable(path.clone(), error))?;
    let (mut child, stdout, stderr) = spawn(&file, &handover, directory.as_deref())
        .map_err(|error| PreflightError::NotStarted(path.clone(), error))?;
    let error_output = tokio::spawn(first_line(stderr));
    let mut stdout = BufReader::new(stdout);
    let Hello { version, .. } = match read_json(&mut stdout, HELLO_TIMEOUT).await {
        Ok(Some(hello)) => hello,
        Ok(None) => {
            let status = describe_exit(&mut child).await;
            let output =
                timeout(EXIT_TIMEOUT, error_output).await.ok().and_then(Result::ok).unwrap_or_default();
            return Err(PreflightError::NoHello { path, details: status + &output });
        }
        Err(_) => return Err(PreflightError::HelloTimeout(path)),
    };
    if is_too_old(&version) {
        return Err(PreflightError::TooOld { version });
    }
    let CheckResult { refusal, drops_instances } = match read_json(&mut stdout, READ_TIMEOUT).await {
        Ok(Some(result)) => result,
        Ok(None) => {
            return Err(PreflightError::NoResult { version, details: describe_exit(&mut child).await });
        }
        Err(_) => return Err(PreflightError::ResultTimeout { version }),
    };
    if let Some(reason) = refusal {
        return Err(PreflightError::Refused { version, reason });
    }
    let mut bytes = Vec::new();
    let is_complete =
        matches!(timeout(READ_TIMEOUT, stdout.take(MAX_CONFIG).read_to_end(&mut bytes)).await, Ok(Ok(_)))
            && matches!(timeout(EXIT_TIMEOUT, child.wait()).await, Ok(Ok(status)) if status.success());
    if !is_complete {
        return Err(PreflightError::Truncated { version });
    }
    let config = exec::memory_file(&bytes).map_err(PreflightError::NoMemory)?;
    Ok(NewBinary { file, version, config, drops_instances })
}

fn spawn(
    binary: &File,
    handover: &[u8],
    directory: Option<&Path>,
) -> io::Result<(Child, ChildStdout, ChildStderr)> {
    let mut descriptors = exec::InheritableFds::default();
    let mut command = std::process::Command::new(exec::path_of(descriptors.add(binary)?));
    let mut args = std::env::args_os();
    if let Some(name) = args.next() {
        command.arg0(name);
    }
    command.args(PREFLIGHT_ARGUMENTS).args(args).stdin(exec::handover_file(handover)?);
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    if let Some(directory) = directory {
        command.current_dir(directory);
    }
    let mut child = Command::from(command).kill_on_drop(true).spawn()?;
    let (stdout, stderr) = child.stdout.take().zip(child.stderr.take()).ok_or(io::ErrorKind::BrokenPipe)?;
    Ok((child, stdout, stderr))
}

/// Reads one line of JSON. Returns `None` if the output has ended or is not a `T`.
async fn read_json<T: DeserializeOwned>(
    stdout: &mut BufReader<ChildStdout>,
    limit: Duration,
) -> Result<Option<T>, Elapsed> {
    let mut line = Vec::new();
    let read = timeout(limit, stdout.take(MAX_LINE).read_until(b'\n', &mut line)).await?;
    Ok(read.ok().and_then(|_| serde_json::from_slice(&line).ok()))
}

/// Returns a child's first line of `stderr` with the prefix `": "`, or an empty string if there is none. Later lines
/// are read and discarded, so that the child never blocks.
async fn first_line(stderr: ChildStderr) -> String {
    let mut stderr = BufReader::new(stderr);
    let mut line = Vec::new();
    if (&mut stderr).take(MAX_LINE).read_until(b'\n', &mut line).await.is_ok() {
        drop(tokio::io::copy(&mut stderr, &mut tokio::io::sink()).await);
    }
    let text = String::from_utf8_lossy(&line).trim().to_owned();
    if text.is_empty() { text } else { format!(": {text}") }
}

/// Waits for `child` and formats its exit status in parentheses. The text is empty if it does not exit in time.
async fn describe_exit(child: &mut Child) -> String {
    let status = timeout(EXIT_TIMEOUT, child.wait()).await.ok().and_then(Result::ok);
    status.map_or(String::new(), |status| format!(" ({status})"))
}

/// Why this binary cannot replace the running daemon in an upgrade.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("it received no upgrade state from the running daemon")]
    NoHandover,
    #[error(transparent)]
    Handover(#[from] HandoverError),
    #[error("it rejects the daemon's command line: {0}")]
    CommandLine(String),
    #[error("the daemon's command line would not start a daemon in that version")]
    NotADaemon,
    #[error(transparent)]
    RenamedHost(#[from] RenamedHost),
    #[error("the configuration is invalid\n{}", .0.join("\n"))]
    Configuration(Vec<String>),
    #[error(
        "the configuration has changed and has new errors: {0}. Correct them, or apply it with `vrrpd reload --force` \
         first"
    )]
    NewErrors(String),
}

/// Runs the new binary's side of the preflight check and returns the exit status. `args` is the daemon's command line.
pub fn run_preflight(name: ProgramName, args: impl IntoIterator<Item = OsString>) -> Exit {
    config_reader::limit_resources(READ_TIMEOUT);
    // A write error means that the supervisor no longer waits for the result.
    if report(name, args).is_ok() { Exit::Success } else { Exit::Failure }
}

fn report(name: ProgramName, args: impl IntoIterator<Item = OsString>) -> io::Result<()> {
    write_json(&Hello { version: VERSION.to_owned(), dismisses: true, resumes_scripts: true })?;
    match prepare(name, args) {
        Ok(Rehearsal { prepared, drops_instances }) => {
            write_json(&CheckResult { refusal: None, drops_instances })?;
            io::stdout().write_all(&postcard::to_stdvec(&prepared).map_err(io::Error::other)?)?;
            io::stdout().flush()
        }
        Err(error) => write_json(&CheckResult { refusal: Some(error.to_string()), drops_instances: false }),
    }
}

fn write_json(value: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    io::stdout().write_all(&line)?;
    io::stdout().flush()
}

/// The result of a preflight check that this binary has passed.
struct Rehearsal {
    prepared: PreparedConfig,
    /// Whether the configuration lacks any of the running instances.
    drops_instances: bool,
}

/// Rehearses an upgrade in the new binary, without side effects: parses the inherited state, the command line and the
/// configuration.
fn prepare(name: ProgramName, args: impl IntoIterator<Item = OsString>) -> Result<Rehearsal, Refusal> {
    let handover = UpgradeHandover::read(&exec::read_handover(io::stdin()).ok_or(Refusal::NoHandover)?)?;
    let options = daemon_options(name, args)?.with_default_file(handover.default_file.unwrap_or_default());
    renamed_host::check(&options, &handover)?;
    let prepared = read_config(&options, &handover)?;

    let unpacked = prepared.config.model.unpack();
    let model = unpacked.without_servers();
    let drops_instances = drops_instances(&handover, model);

    // An upgrade must not apply an edit that `vrrpd reload` would reject. Errors that only this version finds in an
    // unchanged configuration do not prevent it.
    let errors = &prepared.config.errors;
    if let Some(baseline) = &handover.error_baseline
        && let Some(added) = errors.added_by_edit(baseline)
    {
        return Err(Refusal::NewErrors(added));
    }

    // The running daemon refuses an upgrade that would lose a lease, but only once it has tried the current files.
    for lease in model.takeovers.iter().filter_map(|takeover| takeover.lease.as_ref()) {
        std::thread::sleep(etcd::time_until_tried(&lease.access));
    }
    Ok(Rehearsal { prepared, drops_instances })
}

/// Parses the running daemon's command line, which must start a daemon in this version too.
fn daemon_options(name: ProgramName, args: impl IntoIterator<Item = OsString>) -> Result<Options, Refusal> {
    match cli::parse(name, args) {
        Ok(invocation) if invocation.action == Action::Run => Ok(invocation.options),
        Ok(_) => Err(Refusal::NotADaemon),
        Err(outcome) => {
            let reason = outcome.err.lines().next().unwrap_or("it does not start a daemon");
            Err(Refusal::CommandLine(reason.to_owned()))
        }
    }
}

/// Reads the configuration by the rules of a reload.
fn read_config(options: &Options, handover: &UpgradeHandover) -> Result<PreparedConfig, Refusal> {
    let request = ReadRequest::for_reload(options, None, handover.reloads + 1, handover.interfaces.clone())
        .with_known_errors(handover.error_baseline.clone());
    request.wait_for_writers();
    let result = request.read(|| {});

    let mut messages = result.lines();
    match result.for_reload(&handover.place, &[], || handover.model.instances.clone()) {
        Ok(config) => Ok(PreparedConfig { config, warnings: messages }),
        Err(UnusableConfig::Invalid) => Err(Refusal::Configuration(messages)),
        Err(rejection) => {
            messages.insert(0, rejection.to_string());
            Err(Refusal::Configuration(messages))
        }
    }
}

/// Whether `model` lacks some of the running instances.
fn drops_instances(handover: &UpgradeHandover, model: &Model) -> bool {
    let keys: HashSet<_> = model.instances.iter().map(|instance| instance.key()).collect();
    handover.instances.iter().any(|saved| !keys.contains(&saved.instance))
}
