//! Runs the subcommands that read the daemon's state: `status`, `why`, `watch`, `wait` and `metrics`.

use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use chrono::Utc;
use vrrpd_control::api::Node;
use vrrpd_control::client::{self, ClientError, Reply, Written};
use vrrpd_control::text;
use vrrpd_model::text::visible;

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
        Query::Status { names, json, .. } => client::status(socket, names)
            .map(|reply| Outcome { status: exit_status(&reply), ..Outcome::output(table(reply, *json)) }),
        Query::Why { name, json } => client::why(socket, Some(name)).map(|reply| {
            let status = exit_status(&reply);
            let text = if *json {
                reply.json
            } else {
                text::explanation(&reply.value, Utc::now(), text::Style::PLAIN)
            };
            Outcome { status, ..Outcome::output(text) }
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

/// While the VRRP process does not respond, a reply contains the problems but not the requested state.
fn exit_status<T>(reply: &Reply<T>) -> Exit {
    if reply.status == 200 { Exit::Success } else { Exit::Unreachable }
}

/// Runs `status --check`. Errors go to stdout too, because a monitoring system reads only the first line of
/// stdout.
fn check(socket: &Path, names: &[String], expected: &[(String, String)]) -> Outcome {
    let (line, status) = match client::status(socket, names) {
        Ok(reply) => text::check(&reply.value, expected),
        Err(error) => (
            format!("UNKNOWN - {}\n", text::plugin_text(&describe(&error, socket))),
            Exit::Unreachable.code(),
        ),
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
        ClientError::Rejected(_, cause) => visible(&cause.to_string()).into_owned(),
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
    let mut watch = text::Watch::new(names, json, text::Style::PLAIN);
    let mut events = Some(client::events(socket, !json)?);
    loop {
        for event in events.into_iter().flatten().filter_map(|line| watch.format(&line)) {
            if stdout.write_all(event.as_bytes()).and_then(|()| stdout.flush()).is_err() {
                return Ok(());
            }
        }
        std::thread::sleep(RECONNECT_INTERVAL);
        events = client::events(socket, !json).ok();
    }
}
