//! What a process that the supervisor starts is to be. It hears that on its standard input before anything else, so that
//! it can have the command line of the daemon itself: `ps`, `pgrep` and `pidof` show what they show of keepalived.

use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Stdio;

use nix::sys::socket::{MsgFlags, recv};
use serde::{Deserialize, Serialize};
use tokio::process::Command;
use vrrpd_sys::log::LogSettings;

use super::signals;
use crate::cli::{ProgramName, exit};
use crate::daemon::ipc::channel;
use crate::daemon::supervisor::configuration::Wanted;
use crate::daemon::supervisor::fallback::{self, Successor};
use crate::daemon::supervisor::reader;
use crate::daemon::workers::{bfd, checker, control, etcd, vrrp};

/// Stands before it: nobody says that on a standard input by chance.
const MARK: &[u8; 16] = b"\0vrrpd\0your role";

/// The processes beside the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) enum Role {
    /// Runs the engine, and logs like this.
    Worker(LogSettings),
    /// Looks at real servers and balances, and logs like this.
    Checkers(LogSettings),
    /// Speaks BFD, and logs like this.
    Bfd(LogSettings),
    /// Answers who asks, and logs like this.
    Control(LogSettings),
    /// Reads this configuration and ends.
    Reader(Wanted),
    /// Goes on as the supervisor if this program does not.
    Fallback(Successor),
    /// Asks a store what the worker wants to know.
    Store,
}

/// Whether the supervisor has started this process, to be something else than a daemon of its own.
pub fn has_role() -> bool {
    let mut seen = [0; MARK.len()];
    let look = MsgFlags::MSG_PEEK | MsgFlags::MSG_DONTWAIT;
    recv(io::stdin().as_raw_fd(), &mut seen, look) == Ok(MARK.len()) && seen == *MARK
}

/// Does what the supervisor started this process for; `name` is that of its command line.
pub fn run_role(name: ProgramName) -> u8 {
    match Role::hear() {
        Ok(Role::Worker(log)) => vrrp::run(name, &log),
        Ok(Role::Checkers(log)) => checker::run(name, &log),
        Ok(Role::Bfd(log)) => bfd::run(name, &log),
        Ok(Role::Control(log)) => control::run(name, &log),
        Ok(Role::Store) => etcd::run(),
        Ok(Role::Reader(wanted)) => reader::run(wanted),
        Ok(Role::Fallback(successor)) => fallback::run(&successor),
        // The supervisor is gone.
        Err(_) => exit::FATAL,
    }
}

impl Role {
    /// That of this process, which [has one](has_role).
    pub(in crate::daemon) fn hear() -> io::Result<Self> {
        let mut stream = supervisor()?;
        stream.read_exact(&mut [0; MARK.len()])?;
        channel::read(&mut stream)
    }

    /// Starts ourselves in this role, by `spawn`; answers the child and the socket that is its standard input, which `spawn`
    /// may say more to before.
    pub(in crate::daemon) fn start<Child>(
        &self,
        spawn: impl FnOnce(Command, &UnixStream) -> io::Result<Child>,
    ) -> io::Result<(Child, UnixStream)> {
        let (mut ours, theirs) = UnixStream::pair()?;
        ours.write_all(MARK)?;
        channel::write(&mut ours, self)?;
        let mut words = std::env::args_os();
        // Also after the file was replaced by an upgrade.
        let mut command = std::process::Command::new("/proc/self/exe");
        if let Some(name) = words.next() {
            command.arg0(name);
        }
        command.args(words).stdin(Stdio::from(OwnedFd::from(theirs)));
        Ok((signals::held_back_for(|| spawn(command.into(), &ours))?, ours))
    }
}

/// The socket to the supervisor, in a process with a role.
pub(in crate::daemon) fn supervisor() -> io::Result<UnixStream> {
    Ok(UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?))
}
