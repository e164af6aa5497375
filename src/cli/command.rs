//! Sends an operator command to the running daemon and prints the result.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::unistd::{Gid, Group};
use vrrpd_control::client::{self, ClientError};
use vrrpd_control::{COMMAND_SOCKET, ControlCommand};
use vrrpd_model::text::visible;

use super::denial::Denial;
use super::outcome::visible_lines;
use super::query::describe_unreachable;
use super::{Outcome, drain_wait, progress};
use crate::exit::Exit;

/// The largest number of instances and sync groups that an error lists.
const MAX_LISTED_NAMES: usize = 20;

/// Sends `command` to the daemon whose read-only socket is `read_socket`, and prints the reply.
pub fn run_command(command: &ControlCommand, json: bool, read_socket: &Path) -> Exit {
    let socket = read_socket.with_file_name(COMMAND_SOCKET);
    let send = || client::send(&socket, command);
    let reply = match command.progress().filter(|_| !json) {
        Some(message) => progress::show_while(&message, read_socket, instances_of(command), send),
        None => send(),
    };
    let is_preview = matches!(command, ControlCommand::Reload { dry_run: true, .. });
    let outcome = match reply {
        Ok(reply) if json || is_preview || reply.value.done => {
            let status = if reply.value.done { Exit::Success } else { Exit::Failure };
            let text = if json { reply.json } else { visible_lines(&reply.value.message) };
            Outcome { status, ..Outcome::output(text) }
        }
        Ok(reply) => Outcome::failure(reply.value.message),
        // With any other status, the packages would restart the daemon.
        Err(ClientError::Rejected(400, _)) if matches!(command, ControlCommand::Upgrade {}) => {
            Outcome::failure(
                "the running daemon does not support upgrades; restart it to run the installed binary",
            )
        }
        Err(ClientError::Rejected(404, error)) if !instances_of(command).is_empty() => {
            Outcome::error(Exit::Usage, format!("{error}\n{}", describe_valid_names(command, read_socket)))
        }
        Err(error) => outcome_of(&error, &socket),
    };
    let status = outcome.print_reply();
    match command {
        ControlCommand::Maintenance { on: true, names, .. } if status == Exit::Success => {
            wait_for_drains(names, json, read_socket)
        }
        _ => status,
    }
}

fn wait_for_drains(names: &[String], json: bool, read_socket: &Path) -> Exit {
    match drain_wait::wait(read_socket, names, !json) {
        Ok(Some(ending)) if !json => Outcome::output(ending).print_reply(),
        Ok(_) => Exit::Success,
        Err(error) => Outcome::failure(error.to_string()).print_reply(),
    }
}

/// Returns the instances and sync groups that `command` moves between nodes.
fn instances_of(command: &ControlCommand) -> &[String] {
    match command {
        ControlCommand::Switchover { names, .. } | ControlCommand::Maintenance { names, .. } => names,
        _ => &[],
    }
}

/// Explains which names `command` accepts. Operators often name a node instead.
fn describe_valid_names(command: &ControlCommand, read_socket: &Path) -> String {
    let instances = client::status(read_socket, &[]).map(|reply| reply.value.instances).unwrap_or_default();
    let mut names = BTreeSet::new();
    for instance in &instances {
        names.insert(visible(&instance.name));
        names.extend(instance.group.as_deref().map(visible));
    }

    let mut text = match names.len() {
        1..=MAX_LISTED_NAMES => format!("Valid names: {}.", Vec::from_iter(names).join(", ")),
        _ => "`vrrpd status` lists the valid names.".to_owned(),
    };
    text += " `--all` selects all instances. The command acts on the node on which it runs";
    if matches!(command, ControlCommand::Switchover { .. }) {
        text += ", and `--to` names the next master";
    }
    text + "."
}

fn outcome_of(error: &ClientError, socket: &Path) -> Outcome {
    match error {
        ClientError::Io(cause) if cause.kind() == ErrorKind::PermissionDenied => {
            let permitted = format!("only {} may send commands to this daemon", permitted_users(socket));
            let advice = Denial::of_this_process().advice(&permitted);
            Outcome::error(Exit::Permission, format!("permission denied: {advice}"))
        }
        ClientError::Io(cause)
            if matches!(cause.kind(), ErrorKind::InvalidData | ErrorKind::ConnectionReset) =>
        {
            let message = format!(
                "vrrpd closed the connection at {} without a valid reply; run `vrrpd status` to see whether the command took \
                 effect",
                socket.display()
            );
            Outcome::error(Exit::Unreachable, message)
        }
        ClientError::Io(cause) => Outcome::error(Exit::Unreachable, describe_unreachable(cause, socket)),
        ClientError::Rejected(403, cause) => Outcome::error(Exit::Permission, cause),
        ClientError::Rejected(409, cause) => Outcome::error(Exit::Failure, cause),
        ClientError::Rejected(503, cause) => Outcome::error(Exit::Unreachable, cause),
        ClientError::Rejected(_, cause) => Outcome::error(Exit::Usage, cause),
    }
}

/// Names the users allowed to connect to `socket`: root, and the socket's group if it has access.
fn permitted_users(socket: &Path) -> String {
    let metadata = fs::metadata(socket).ok().filter(|metadata| metadata.mode() & 0o060 != 0);
    let group = metadata.and_then(|metadata| Group::from_gid(Gid::from_raw(metadata.gid())).ok().flatten());
    group.map_or("root".to_owned(), |group| format!("root and members of the group {}", group.name))
}
