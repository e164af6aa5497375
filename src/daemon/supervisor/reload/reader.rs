//! The supervisor's side of the configuration reader process.
//!
//! A file system or a name service may block, while the supervisor must keep handling signals, restarting workers and pinging
//! the watchdog. A reader that takes too long or uses too much memory is killed.

use std::future::pending;
use std::io;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Child;
use tokio::time::{Instant, timeout, timeout_at};
use vrrpd_host::resources::shortage;
use vrrpd_plan::{Plan, RejectionCode};

use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::subprocess::role::Role;
use crate::daemon::systemd;
use crate::daemon::workers::config_reader::{FromReader, ReadRequest, ReadResult, ReadStep, UnusableConfig};

/// Time that a configuration reader process may still take once another reload is waiting for it.
const SUPERSEDED_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the configuration reader process may take to exit after it has closed its socket.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// Why the configuration reader process returned no usable configuration. A `&str` field names what it was doing.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error("cannot start the configuration reader process: {}", shortage::describe(.0))]
    NotStarted(#[from] io::Error),
    #[error("{0} timed out after {time} s", time = .1.as_secs())]
    TimedOut(&'static str, Duration),
    #[error("{0} took too long, and a newer reload is waiting")]
    Superseded(&'static str),
    #[error("the configuration reader process exited unexpectedly ({0})")]
    Exited(String),
    #[error(transparent)]
    Rejected(#[from] UnusableConfig),
}

impl ReadError {
    pub(super) fn to_plan(&self) -> Plan {
        let code = match self {
            Self::Rejected(UnusableConfig::NeedsRestart) => RejectionCode::NeedsRestart,
            Self::Rejected(UnusableConfig::SkipsFiles(_)) => RejectionCode::NeedsForce,
            _ => RejectionCode::Configuration,
        };
        Plan::rejected(code, self.to_string())
    }

    /// Returns why the configuration was rejected or could not be read, or `None` if that has been logged already.
    pub(crate) fn reason(&self) -> Option<String> {
        (!matches!(self, Self::Rejected(UnusableConfig::Invalid))).then(|| self.to_string())
    }
}

/// The first stage of a reload or a preview.
pub(super) enum Reading {
    Child(Box<Reader>),
    /// No process could be started. `None` once the result has been taken.
    Done(Option<Box<Result<ReadResult, ReadError>>>),
}

impl Reading {
    pub(super) fn start(request: ReadRequest) -> Self {
        let result = match Reader::start(&request) {
            Ok(reader) => return Self::Child(Box::new(reader)),
            // Only when PIDs are exhausted: without memory or descriptors the supervisor could not read it either.
            Err(ReadError::NotStarted(error)) if error.raw_os_error() == Some(libc::EAGAIN) => {
                shortage::report("Cannot fork, reading the configuration in the main process", &error);
                request.wait_for_writers();
                Ok(request.read(|| {}))
            }
            Err(error) => Err(error),
        };
        Self::Done(Some(Box::new(result)))
    }

    /// Waits for the result. Cancel-safe.
    pub(super) async fn result(&mut self) -> Box<Result<ReadResult, ReadError>> {
        match self {
            Self::Child(reader) => Box::new(reader.result().await),
            Self::Done(result) => match result.take() {
                Some(result) => result,
                None => pending().await,
            },
        }
    }
}

/// A running configuration reader process, which is killed when this is dropped.
pub(crate) struct Reader {
    request: ReadRequest,
    child: Child,
    receiver: Receiver<FromReader>,
    /// Sends the request to the configuration reader process, buffering what the socket does not accept at once.
    sender: Sender<ReadRequest>,
    deadline: Instant,
    /// Whether another reload is waiting for this configuration reader process to finish.
    is_superseded: bool,
    /// The latest progress report from the process that reads the configuration. `None` while that process still waits
    /// for the configuration file to stop changing.
    progress: Option<ReadStep>,
}

impl Reader {
    /// Starts the configuration reader process. Requires a tokio runtime.
    pub(crate) fn start(request: &ReadRequest) -> Result<Self, ReadError> {
        let (child, socket) = Role::ConfigReader
            .start(|mut command, _| command.stdout(Stdio::null()).kill_on_drop(true).spawn())?;
        let (receiver, mut sender) = channel::open(socket)?;
        sender.send(request)?;
        let time_limit = request.time_limit();
        systemd::extend_timeout(time_limit);
        let deadline = Instant::now() + time_limit;
        let request = request.clone();
        Ok(Self { request, child, receiver, sender, deadline, is_superseded: false, progress: None })
    }

    /// Whether the child process has begun to read the configuration file, and may therefore miss an edit made now.
    pub(super) fn has_begun(&self) -> bool {
        self.progress.is_some()
    }

    /// Shortens the configuration reader's timeout because another reload is waiting.
    pub(super) fn hurry(&mut self) {
        self.is_superseded = true;
        self.deadline = self.deadline.min(Instant::now() + SUPERSEDED_TIMEOUT);
    }

    /// Waits for the result of the configuration reader process. Cancel-safe.
    pub(crate) async fn result(&mut self) -> Result<ReadResult, ReadError> {
        loop {
            let message = async {
                self.sender.flush().await?;
                self.receiver.next().await
            };
            let activity = match self.progress {
                None | Some(ReadStep::Parsing) => "reading the configuration",
                Some(ReadStep::LookingUp) => "looking up users and paths of scripts",
            };
            match timeout_at(self.deadline, message).await {
                Ok(Ok(Some(FromReader::Progress(step)))) => self.progress = Some(step),
                // The exit is not awaited, because a cancellation during that wait would lose the result.
                Ok(Ok(Some(FromReader::Done(result)))) => return Ok(*result),
                Ok(Ok(Some(FromReader::Needs(privileges)))) => {
                    self.request.grant(privileges);
                    let Self { deadline, is_superseded, progress, .. } = *self;
                    *self = Self { deadline, is_superseded, progress, ..Self::start(&self.request)? };
                }
                Ok(Ok(None) | Err(_)) => return Err(ReadError::Exited(self.describe_exit().await)),
                Err(_) if self.is_superseded => return Err(ReadError::Superseded(activity)),
                Err(_) => return Err(ReadError::TimedOut(activity, self.request.time_limit())),
            }
        }
    }

    async fn describe_exit(&mut self) -> String {
        match timeout(EXIT_TIMEOUT, self.child.wait()).await {
            Ok(Ok(status)) => status.to_string(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "exit status unknown".to_owned(),
        }
    }
}
