//! Sends an operator command to the running daemon and formats the result.

use std::fs;
use std::io::{self, IsTerminal};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::unistd::{Gid, Group};
use vrrpd_control::client::{self, ClientError};
use vrrpd_control::{COMMAND_SOCKET, ControlCommand};
use vrrpd_model::text::visible;

use super::Outcome;
use super::outcome::print;
use crate::exit::Exit;

/// Sends `command` to the daemon whose read-only socket is `read_socket`, and returns the text to print.
pub fn run_command(command: &ControlCommand, json: bool, read_socket: &Path) -> Outcome {
    let socket = read_socket.with_file_name(COMMAND_SOCKET);
    if command.waits_for_peer() && !json && io::stderr().is_terminal() {
        // Show an interactive user that the command has not hung.
        print(&mut io::stderr(), "another node is to take over, which takes a few seconds ...\n");
    }
    let (message, exit) = match client::send(&socket, command) {
        Ok(reply) => {
            let exit = if reply.value.done { Exit::Success } else { Exit::Failure };
            if json {
                return Outcome { status: exit, ..Outcome::output(reply.json) };
            }
            (reply.value.message, exit)
        }
        Err(ClientError::Rejected(400, _)) if matches!(command, ControlCommand::Upgrade {}) => {
            let message = "the daemon that runs is older than `vrrpd upgrade`: start it again, this once";
            (message.to_owned(), Exit::Usage)
        }
        Err(error) => describe(&error, &socket),
    };
    let text: String = message.lines().map(|line| format!("{}\n", visible(line))).collect();
    match exit {
        Exit::Success => Outcome::output(text),
        status => Outcome { err: text, status, ..Outcome::default() },
    }
}

fn describe(error: &ClientError, socket: &Path) -> (String, Exit) {
    match error {
        ClientError::Io(cause) if cause.kind() == io::ErrorKind::PermissionDenied => {
            (format!("only {} may steer this daemon", permitted_users(socket)), Exit::Permission)
        }
        ClientError::Io(cause) => {
            (format!("no daemon takes orders at {}: {cause}", socket.display()), Exit::Unreachable)
        }
        ClientError::Rejected(403, cause) => (cause.to_string(), Exit::Permission),
        ClientError::Rejected(409, cause) => (cause.to_string(), Exit::Failure),
        ClientError::Rejected(503, cause) => (cause.to_string(), Exit::Unreachable),
        ClientError::Rejected(_, cause) => (cause.to_string(), Exit::Usage),
    }
}

/// Names the users allowed to connect to `socket`: root, and the socket's group if it has access.
fn permitted_users(socket: &Path) -> String {
    let metadata = fs::metadata(socket).ok().filter(|metadata| metadata.mode() & 0o060 != 0);
    let group = metadata.and_then(|metadata| Group::from_gid(Gid::from_raw(metadata.gid())).ok().flatten());
    group.map_or("root".to_owned(), |group| format!("root and members of the group {}", group.name))
}
