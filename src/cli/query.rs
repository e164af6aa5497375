//! Runs the subcommands that read the daemon's state: `status`, `why`, `watch`, `wait` and `metrics`.

use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use chrono::Utc;
use vrrpd_control::api::{self, Change, Node};
use vrrpd_control::client::{self, ClientError, Reply, Written};
use vrrpd_control::{matches_server_name, text};

use super::{Outcome, Query};
use crate::exit::Exit;

/// How long `watch` waits before it reconnects to a daemon that has stopped.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// Runs `query` against the daemon at `socket`. `watch` and `metrics` print their output directly.
pub fn run_query(query: &Query, socket: &Path) -> Outcome {
    let table = |reply: Reply<Node>, json| {
        if json { reply.json } else { text::table(&reply.value, Utc::now(), text::Style::PLAIN) }
    };
    let outcome = match query {
        Query::Status { names, check: true, expect, .. } => return check(socket, names, expect),
        Query::Status { names, json, .. } => {
            client::status(socket, names).map(|reply| Outcome::output(table(reply, *json)))
        }
        Query::Why { name, json } => client::why(socket, Some(name)).map(|reply| {
            Outcome::output(if *json {
                reply.json
            } else {
                text::explanation(&reply.value, Utc::now(), text::Style::PLAIN)
            })
        }),
        Query::Wait { name, state, timeout, json } => {
            client::wait(socket, name, state, *timeout).map(|reply| {
                let exit = if reply.status == 200 { Exit::Success } else { Exit::Failure };
                Outcome { status: exit, ..Outcome::output(table(reply, *json)) }
            })
        }
        Query::Watch { names, json } => watch(socket, names, *json).map(|()| Outcome::default()),
        Query::Metrics { output } => return metrics(socket, output.as_deref()),
    };
    outcome.unwrap_or_else(|error| match error {
        ClientError::Rejected(404, _) => Outcome::error(Exit::Usage, describe(&error, socket)),
        _ => Outcome::error(Exit::Unreachable, describe(&error, socket)),
    })
}

/// Runs `status --check`. Errors go to stdout too, because a monitoring system reads only the first line of
/// stdout.
fn check(socket: &Path, names: &[String], expected: &[(String, String)]) -> Outcome {
    let (line, status) = match client::status(socket, names) {
        Ok(reply) => text::check(&reply.value, expected),
        Err(error) => (format!("UNKNOWN - {}\n", describe(&error, socket)), Exit::Unreachable.code()),
    };
    Outcome { status: status.into(), ..Outcome::output(line) }
}

fn metrics(socket: &Path, output: Option<&Path>) -> Outcome {
    match client::write_metrics(socket, output, &mut io::stdout()) {
        Ok(Written::DaemonDown) if output.is_none() => {
            Outcome { status: Exit::Unreachable, ..Outcome::default() }
        }
        // Writing a metrics file that reports the daemon as down counts as success.
        Ok(Written::Metrics | Written::DaemonDown) => Outcome::default(),
        Err(error) => Outcome::failure(format!("cannot write what Prometheus reads: {error}")),
    }
}

fn describe(error: &ClientError, socket: &Path) -> String {
    match error {
        ClientError::Io(cause) => {
            let hint = "one does that runs without `control off` in `global_defs`";
            format!("no daemon answers at {}: {cause}; {hint}", socket.display())
        }
        ClientError::Rejected(_, cause) => text::escape(&cause.to_string()),
    }
}

/// Runs `vrrpd watch`, which prints state changes until stdout is closed. Only the first connection to the
/// daemon must succeed; later ones are retried, so that `watch` survives a restart of the daemon.
fn watch(socket: &Path, names: &[String], json: bool) -> Result<(), ClientError> {
    // Reject an unknown name now. Otherwise `watch` would wait forever without printing an event.
    if let Err(error @ ClientError::Rejected(404, _)) = client::status(socket, names) {
        return Err(error);
    }
    let mut stdout = io::stdout().lock();
    let mut events = Some(client::events(socket)?);
    loop {
        for event in events.into_iter().flatten().filter_map(|line| format_event(&line, names, json)) {
            if stdout.write_all(event.as_bytes()).and_then(|()| stdout.flush()).is_err() {
                return Ok(());
            }
        }
        std::thread::sleep(RECONNECT_INTERVAL);
        events = client::events(socket).ok();
    }
}

/// Formats one line of the daemon's event stream for `vrrpd watch`. Returns `None` if the event concerns none of `names`.
fn format_event(line: &str, names: &[String], json: bool) -> Option<String> {
    let is_wanted =
        |name: &String| names.is_empty() || names.iter().any(|wanted| matches_server_name(name, wanted));
    if let Ok(change) = serde_json::from_str::<Change>(line) {
        let format = || if json { line.to_owned() } else { text::change(&change, text::Style::PLAIN) + "\n" };
        return is_wanted(&change.name).then(format);
    }
    let Ok(mut node) = serde_json::from_str::<Node>(line) else { return json.then(|| line.to_owned()) };
    node.instances.retain(|instance| {
        is_wanted(&instance.name) || instance.group.as_ref().is_some_and(|group| names.contains(group))
    });
    node.virtual_servers.retain(|server| is_wanted(&server.name));
    Some(if json { api::json_line(&node) } else { text::table(&node, Utc::now(), text::Style::PLAIN) })
}
