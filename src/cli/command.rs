//! Sends an operator command to the running daemon and prints the result.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::unistd::{Gid, Group};
use vrrpd_control::api::{Report, json_line};
use vrrpd_control::client::{self, ClientError, Reply};
use vrrpd_control::moves::MoveKind;
use vrrpd_control::{COMMAND_SOCKET, ControlCommand};
use vrrpd_model::text::visible;

use super::denial::Denial;
use super::outcome::visible_lines;
use super::query::describe_unreachable;
use super::{Outcome, drain_wait, interruption, progress};
use crate::exit::Exit;

/// The largest number of instances and sync groups that an error lists.
const MAX_LISTED_NAMES: usize = 20;
const INTERRUPTED: &str = "Interrupted. vrrpd continues the command: it verifies the move, and undoes it if necessary. \
    `vrrpd why` shows the result.";

/// Sends `command` to the daemon whose read-only socket is `read_socket`, and prints the reply.
pub fn run_command(command: &ControlCommand, json: bool, read_socket: &Path) -> Exit {
    let socket = read_socket.with_file_name(COMMAND_SOCKET);
    if MoveKind::of(command).is_some() {
        interruption::explain(INTERRUPTED);
    }
    let send = || client::send(&socket, command);
    let reply = match command.progress().filter(|_| !json) {
        Some(message) => progress::show_while(&message, read_socket, instances_of(command), send),
        None => send(),
    };
    match (command, reply) {
        (ControlCommand::Maintenance { on: true, names, .. }, Ok(reply)) if reply.value.done => {
            wait_for_drains(names, MoveKind::of(command).is_some(), json, reply, read_socket)
        }
        (ControlCommand::Switchover { back: false, names, .. }, Ok(reply)) if reply.value.done => {
            let status = describe_reply(command, json, Ok(reply), read_socket).print_reply();
            drain_wait::report_start(read_socket, names);
            status
        }
        (_, reply) => describe_reply(command, json, reply, read_socket).print_reply(),
    }
}

fn describe_reply(
    command: &ControlCommand,
    json: bool,
    reply: Result<Reply<Report>, ClientError>,
    read_socket: &Path,
) -> Outcome {
    let is_preview = matches!(command, ControlCommand::Reload { dry_run: true, .. });
    match reply {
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
        Err(error) => outcome_of(&error, &read_socket.with_file_name(COMMAND_SOCKET)),
    }
}

/// Completes a `maintenance on` that has succeeded so far. Its JSON is printed last, because the move can still fail.
fn wait_for_drains(
    names: &[String],
    is_verified: bool,
    json: bool,
    reply: Reply<Report>,
    read_socket: &Path,
) -> Exit {
    if !json {
        let status = Outcome::output(visible_lines(&reply.value.message)).print_reply();
        if status != Exit::Success {
            return status;
        }
    }

    let outcome = match drain_wait::wait(read_socket, names, is_verified, !json) {
        Ok(_) if json => Outcome::output(reply.json),
        Ok(ending) => Outcome::output(ending.unwrap_or_default()),
        Err(error) if json => {
            let report = Report::of_move(error.state(), error.to_string());
            Outcome { status: Exit::Failure, ..Outcome::output(json_line(&report)) }
        }
        Err(error) => Outcome::failure(error),
    };
    outcome.print_reply()
}

/// Returns the instances and sync groups that `command` moves between nodes.
fn instances_of(command: &ControlCommand) -> &[String] {
    match command {
        ControlCommand::Switchover { names, .. }
        | ControlCommand::Maintenance { names, .. }
        | ControlCommand::Pause { names, .. } => names,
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
