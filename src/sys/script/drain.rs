//! The process that discards what is written to a standard error pipe once vrrpd no longer reads it.
//!
//! It is a `cat` and not a role of vrrpd, so that it outlives every process of the daemon. It exits when the last writer
//! closes the pipe.

use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::process::Stdio;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use tokio::process::{Child, Command};
use tokio::runtime::Handle;

use super::permission::SHELL;

/// The pipe is descriptor 2 before and after the `exec`. A service that gets SIGTERM together with its drain may still
/// write while it stops.
const PROGRAM: &str = "trap '' HUP TERM; read -r line; exec cat <&2";

/// A drain process that stands by. It begins to read when this handle is dropped or this process dies, either of which
/// closes its standard input.
#[derive(Debug)]
pub(super) struct Drain(Child);

impl Drain {
    /// Starts a drain for a pipe from [`open_reader`], and blocks until the shell has been executed.
    pub(super) fn start(pipe: File) -> io::Result<Self> {
        // tokio would panic without a runtime, and this is also called from a destructor.
        Handle::try_current().map_err(io::Error::other)?;
        fcntl(&pipe, FcntlArg::F_SETFL(OFlag::empty()))?;
        let mut shell = Command::new(SHELL);
        shell.args(["-c", PROGRAM]).process_group(0).current_dir("/");
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(pipe).spawn().map(Self)
    }

    /// Ends the drain of a pipe that has no writer left.
    pub(super) fn cancel(mut self) {
        // Without the signal, the process exits at the end of the pipe.
        drop(self.0.start_kill());
    }
}

/// Opens a new, non-blocking read end of the pipe that `descriptor` in `/proc` refers to.
pub(super) fn open_reader(descriptor: impl AsRef<Path>) -> io::Result<File> {
    File::options().read(true).custom_flags(libc::O_NONBLOCK | libc::O_NOCTTY).open(descriptor)
}
