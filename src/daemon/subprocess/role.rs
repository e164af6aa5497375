//! The kinds of child process (roles) as which the daemon executes its own binary.
//!
//! A child receives its role on standard input instead of as an argument. It therefore has the same command
//! line as the daemon, and `ps`, `pgrep` and `pidof` show what they show for keepalived.

use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Stdio;

use nix::sys::socket::{MsgFlags, recv};
use serde::{Deserialize, Serialize};
use tokio::process::Command;
use vrrpd_sys::log::LogSettings;
use vrrpd_sys::{os, seccomp};

use crate::daemon::ipc::channel;
use crate::daemon::ipc::check_client::Setup;
use crate::daemon::process::confinement::Confinement;
use crate::daemon::process::signals;

/// Magic bytes on a child process's standard input, followed by the kind of process to run.
const MAGIC: &[u8; 16] = b"\0vrrpd\0your role";

/// The kind of child process to run.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Role {
    Vrrp(LogSettings),
    Checker(LogSettings),
    CheckClient(Setup),
    Bfd(LogSettings),
    Control(LogSettings, Confinement),
    ConfigReader,
    /// A process that rolls back to the old binary if the process `supervisor` dies during its upgrade to
    /// `version`.
    Rollback {
        supervisor: i32,
        version: String,
    },
    Etcd(Confinement),
}

/// Whether this process was started by a running daemon as one of its child processes.
pub fn has_role() -> bool {
    let mut magic = [0; MAGIC.len()];
    let flags = MsgFlags::MSG_PEEK | MsgFlags::MSG_DONTWAIT;
    recv(io::stdin().as_raw_fd(), &mut magic, flags) == Ok(MAGIC.len()) && magic == *MAGIC
}

impl Role {
    /// Reads from standard input which kind of child process to run. Call this only if [`has_role`] is true.
    pub(crate) fn receive() -> io::Result<Self> {
        let mut stream = supervisor()?;
        stream.read_exact(&mut [0; MAGIC.len()])?;
        let role: Self = channel::read(&mut stream)?;
        if role.needs_report_socket()
            && let Some(socket) = os::receive_descriptors(&stream)?.pop()
        {
            seccomp::set_report_socket(socket);
        }
        Ok(role)
    }

    /// Whether this kind of process, or a child of it, may have a seccomp filter whose blocked calls it must report.
    fn needs_report_socket(&self) -> bool {
        !matches!(self, Self::ConfigReader | Self::Rollback { .. })
    }

    /// Starts a child process of this kind. Returns the child and a socket connected to its standard input. The
    /// callback `spawn` runs the prepared command, and may write to the socket first.
    pub(crate) fn start<Child>(
        &self,
        spawn: impl FnOnce(Command, &UnixStream) -> io::Result<Child>,
    ) -> io::Result<(Child, UnixStream)> {
        let (mut ours, theirs) = UnixStream::pair()?;
        ours.write_all(MAGIC)?;
        channel::write(&mut ours, self)?;
        if self.needs_report_socket() {
            os::send_descriptors(&ours, seccomp::report_socket().as_slice())?;
        }
        let mut args = std::env::args_os();
        // This path leads to the running binary even after a package upgrade has replaced the file.
        let mut command = std::process::Command::new("/proc/self/exe");
        if let Some(name) = args.next() {
            command.arg0(name);
        }
        command.args(args).stdin(Stdio::from(OwnedFd::from(theirs)));
        Ok((signals::with_all_blocked(|| spawn(command.into(), &ours))?, ours))
    }
}

/// In a child process, returns the socket to its parent.
pub(crate) fn supervisor() -> io::Result<UnixStream> {
    Ok(UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?))
}
