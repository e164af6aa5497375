//! The process that reads a configuration: a file or a name service may take its time, and the supervisor has to answer
//! signals, to replace a dead worker and to tell systemd that it lives. What takes too long, or too much memory, ends.

use std::fs;
use std::io;
use std::os::unix::net::UnixStream;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::prctl::set_pdeathsig;
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use tokio::process::Child;
use tokio::time::{Instant, timeout, timeout_at};
use vrrpd_host::resources::shortage;
use vrrpd_sys::script::do_without_huge_pages;

use super::configuration::{Findings, Prior, Wanted};
use crate::cli::exit;
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::process::role::{self, Role};
use crate::daemon::systemd;

/// How long a reading may take: files of 50,000 instances take some seconds, name services that do not answer most of
/// a minute.
const PATIENCE: Duration = Duration::from_secs(60);
/// The same at a start: nobody serves meanwhile, and another attempt would take as long.
const PATIENCE_AT_START: Duration = Duration::from_secs(300);
/// What it gets when somebody wants to have the configuration read anew meanwhile.
const PATIENCE_OF_OTHERS: Duration = Duration::from_secs(2);
/// What it may take of memory: many times what 50,000 instances need.
const MOST_MEMORY: u64 = 2 << 30;
/// Time for a process that has said everything to be gone.
const LAST_BREATH: Duration = Duration::from_secs(1);

/// What it says.
#[derive(Debug, Serialize, Deserialize)]
enum Word {
    /// Nobody writes to the file any more, and it is read from now on.
    Reads,
    /// Users and paths of scripts are looked up.
    LooksUp,
    Found(Box<Findings>),
}

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub(in crate::daemon) enum ReadError {
    #[error("cannot start the process that reads the configuration: {}", shortage::describe(.0))]
    NotStarted(#[from] io::Error),
    #[error("{0} takes more than {time} s", time = .1.as_secs())]
    TooLong(&'static str, Duration),
    #[error("{0} took too long, and the next reload waits")]
    GivenUp(&'static str),
    #[error("the process that reads the configuration ended ({0})")]
    Ended(String),
}

/// A configuration that is being read.
pub(in crate::daemon) struct Reader {
    child: Child,
    words: Receiver<Word>,
    /// What it is told of the reading before may be more than a socket holds.
    before: Sender<Prior>,
    patience: Duration,
    until: Instant,
    /// The next reading waits for this one.
    is_old: bool,
    has_begun: bool,
    doing: &'static str,
}

impl Reader {
    /// Needs the runtime. The process is killed when this is dropped.
    pub(in crate::daemon) fn start(mut wanted: Wanted) -> Result<Self, ReadError> {
        let prior = wanted.take_prior();
        let patience = patience_for(&wanted);
        let (child, socket) = Role::Reader(wanted)
            .start(|mut command, _| command.stdout(Stdio::null()).kill_on_drop(true).spawn())?;
        let (words, mut before) = channel::open(socket)?;
        before.send(&prior)?;
        systemd::extend(patience);
        let until = Instant::now() + patience;
        let doing = "reading the configuration";
        Ok(Self { child, words, before, patience, until, is_old: false, has_begun: false, doing })
    }

    /// Whether what changes in the file from now on may escape it.
    pub(in crate::daemon) fn has_begun(&self) -> bool {
        self.has_begun
    }

    /// Somebody waits for the next reading.
    pub(in crate::daemon) fn hurry(&mut self) {
        self.is_old = true;
        self.until = self.until.min(Instant::now() + PATIENCE_OF_OTHERS);
    }

    /// Waits for the answer. Cancel-safe.
    pub(in crate::daemon) async fn answer(&mut self) -> Result<Findings, ReadError> {
        loop {
            let word = async {
                self.before.flush().await?;
                self.words.next().await
            };
            let Ok(word) = timeout_at(self.until, word).await else {
                return Err(if self.is_old {
                    ReadError::GivenUp(self.doing)
                } else {
                    ReadError::TooLong(self.doing, self.patience)
                });
            };
            match word {
                Ok(Some(Word::Reads)) => self.has_begun = true,
                Ok(Some(Word::LooksUp)) => self.doing = "looking up users and paths of scripts",
                // Without a wait for its end: whoever drops this meanwhile would lose them. It is killed with us.
                Ok(Some(Word::Found(findings))) => return Ok(*findings),
                Ok(None) | Err(_) => return Err(ReadError::Ended(self.how_it_ended().await)),
            }
        }
    }

    async fn how_it_ended(&mut self) -> String {
        match timeout(LAST_BREATH, self.child.wait()).await {
            Ok(Ok(status)) => status.to_string(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "without a word".to_owned(),
        }
    }
}

fn patience_for(wanted: &Wanted) -> Duration {
    if wanted.is_for_start() { PATIENCE_AT_START } else { PATIENCE }
}

/// Is a reader.
pub(in crate::daemon) fn run(wanted: Wanted) -> u8 {
    do_without_huge_pages();
    stay_small(patience_for(&wanted));
    match role::supervisor().and_then(|mut supervisor| answer(wanted, &mut supervisor)) {
        Ok(()) => exit::OK,
        // Nobody wants to know any more.
        Err(_) => exit::FATAL,
    }
}

fn answer(wanted: Wanted, supervisor: &mut UnixStream) -> io::Result<()> {
    let wanted = wanted.with_prior(channel::read(supervisor)?);
    wanted.settle();
    channel::write(supervisor, &Word::Reads)?;
    let mut told = Ok(());
    let findings = wanted.read(|| told = channel::write(supervisor, &Word::LooksUp));
    told?;
    channel::write(supervisor, &Word::Found(Box::new(findings)))
}

/// Whatever a file asks for, it is this process that goes, and neither the worker nor others of this host. What the kernel
/// refuses of this leaves the rest.
pub(super) fn stay_small(patience: Duration) {
    let _ = set_pdeathsig(Signal::SIGKILL);
    let _ = setrlimit(Resource::RLIMIT_DATA, MOST_MEMORY, MOST_MEMORY);
    let _ = setrlimit(Resource::RLIMIT_CPU, patience.as_secs(), patience.as_secs());
    let _ = fs::write("/proc/self/oom_score_adj", "1000");
}
