//! The entry point of the child process that reads a configuration for the supervisor.

use std::fs;
use std::io;
use std::time::Duration;

use nix::sys::prctl::set_pdeathsig;
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use vrrpd_sys::script::disable_huge_pages;

use super::request::ReadRequest;
use super::result::ReadResult;
use crate::daemon::ipc::channel;
use crate::daemon::process::privileges::Privileges;
use crate::daemon::subprocess::role;
use crate::exit::Exit;

/// Memory limit of the process that reads a configuration: many times what 50,000 VRRP instances need.
const MAX_MEMORY: u64 = 2 << 30;

/// A message from the reader process to the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum FromReader {
    Progress(ReadStep),
    Done(Box<ReadResult>),
    /// The configuration needs these privileges, some of which the process has dropped.
    Needs(Privileges),
}

/// How far the child process that reads a configuration has progressed.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum ReadStep {
    /// The configuration file has stopped changing, and is being read.
    Parsing,
    /// The users and executables of the configured scripts are being looked up on this host.
    LookingUp,
}

/// Runs the process that reads a configuration for the supervisor, and returns its exit status.
pub(crate) fn run() -> Exit {
    disable_huge_pages();
    // An error means that the supervisor no longer waits for the result.
    if serve().is_ok() { Exit::Success } else { Exit::Failure }
}

fn serve() -> io::Result<()> {
    let mut supervisor = role::supervisor()?;
    let request: ReadRequest = channel::read(&mut supervisor)?;
    limit_resources(request.time_limit());
    request.wait_for_writers();
    channel::write(&mut supervisor, &FromReader::Progress(ReadStep::Parsing))?;
    let mut sent = Ok(());
    let result = request.read_restricted(|| {
        sent = channel::write(&mut supervisor, &FromReader::Progress(ReadStep::LookingUp))
    });
    sent?;
    channel::write(
        &mut supervisor,
        &result.map_or_else(FromReader::Needs, |read| FromReader::Done(Box::new(read))),
    )
}

/// Limits the memory and CPU time of this process and ties it to its parent, so that a huge configuration kills only the
/// process that reads it. A limit that the kernel rejects is skipped.
pub(crate) fn limit_resources(cpu_time: Duration) {
    let _ = set_pdeathsig(Signal::SIGKILL);
    let _ = setrlimit(Resource::RLIMIT_DATA, MAX_MEMORY, MAX_MEMORY);
    let _ = setrlimit(Resource::RLIMIT_CPU, cpu_time.as_secs(), cpu_time.as_secs());
    let _ = fs::write("/proc/self/oom_score_adj", "1000");
}
