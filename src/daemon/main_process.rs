//! Implements `vrrpd reload --main-pid`, with which a service manager reloads the daemon that it has started.
//!
//! The path of the command socket depends on the daemon's options and on its configuration (`instance`, `net_namespace`,
//! `use_pid_dir`), which may be broken or have changed. It is therefore taken from the daemon's open descriptors.

use std::collections::HashSet;
use std::fs;
use std::io;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use vrrpd_control::{COMMAND_SOCKET, ControlCommand};

use crate::cli::{self, Outcome};
use crate::exit::Exit;

/// Sends the reload `command` to the daemon with the PID `pid`, or SIGHUP if it has no usable command socket.
pub fn reload_main_process(pid: i32, command: &ControlCommand, json: bool) -> Exit {
    let socket = match command_socket(pid) {
        Ok(socket) => socket,
        Err(error) => {
            return Outcome::failure(format!("cannot find the control socket of PID {pid}: {error}")).print();
        }
    };
    // SIGHUP also makes the daemon recreate a socket whose file has been removed or replaced.
    let is_lost = |error: io::Error| error.kind() != io::ErrorKind::PermissionDenied;
    if let Some(socket) = socket.filter(|socket| !UnixStream::connect(socket).is_err_and(is_lost)) {
        return cli::run_command(command, json, &socket);
    }
    let outcome = match kill(Pid::from_raw(pid), Signal::SIGHUP) {
        Ok(()) => Outcome {
            err: format!(
                "PID {pid} has no control socket, so it was sent SIGHUP. See its log for the result.\n"
            ),
            ..Outcome::default()
        },
        Err(error) => Outcome::failure(format!("cannot send SIGHUP to PID {pid}: {error}")),
    };
    outcome.print()
}

/// Returns the path at which the process `pid` has bound a command socket, if it has one.
fn command_socket(pid: i32) -> io::Result<Option<PathBuf>> {
    let mut open = HashSet::new();
    for entry in fs::read_dir(format!("/proc/{pid}/fd"))? {
        match fs::read_link(entry?.path()) {
            Ok(target) => drop(open.insert(target)),
            // The descriptor has been closed meanwhile.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    let sockets = fs::read(format!("/proc/{pid}/net/unix"))?;
    let path = |line: &str| {
        // The inode is the seventh column, and the path is the rest of the line.
        let inode = line.split_whitespace().nth(6)?;
        let (_, path) = line.split_once(&format!(" {inode} "))?;
        let is_open = open.contains(&PathBuf::from(format!("socket:[{inode}]")));
        Some(PathBuf::from(path)).filter(|path| is_open && path.ends_with(COMMAND_SOCKET))
    };
    Ok(String::from_utf8_lossy(&sockets).lines().find_map(path))
}
