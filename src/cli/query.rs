//! Runs the subcommands that read the daemon's state: `status`, `why`, `nodes`, `watch`, `wait` and `metrics`.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::{Duration, Instant};

use chrono::Utc;
use nix::unistd::geteuid;
use vrrpd_control::api::{ClusterStatus, Node, Verdict};
use vrrpd_control::client::{self, ClientError, Reply, Written};
use vrrpd_control::text;

use super::denial::Denial;
use super::stream::Stream;
use super::{Outcome, Query, keepalived, progress};
use crate::exit::Exit;

/// How long `watch` waits before it reconnects to a daemon that has stopped.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);
/// Pause between the attempts of `wait` to reach a daemon that is starting.
const STARTUP_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Runs `query` against the daemon at `socket`, and prints the result. `may_be_running` examines the pid files.
pub fn run_query(query: &Query, socket: &Path, may_be_running: impl FnOnce() -> bool) -> Exit {
    let outcome = match query {
        Query::Status { names, check: true, expect, .. } => {
            return check(socket, names, expect, may_be_running);
        }
        Query::Status { names, json, .. } => client::status(socket, names).map(|reply| Outcome {
            status: exit_status(&reply),
            ..Outcome::output(table(reply, names, *json))
        }),
        Query::Why { name, json } => client::why(socket, name.as_deref()).map(|reply| {
            let (status, style) = (exit_status(&reply), Stream::Stdout.style());
            let text = if *json { reply.json } else { text::explanation(&reply.value, Utc::now(), style) };
            Outcome { status, ..Outcome::output(text) }
        }),
        Query::Nodes { json } => return nodes(socket, *json),
        Query::Wait { name, state, timeout, json } => wait(socket, name, state, *timeout, *json),
        Query::Watch { names, json } => {
            watch(socket, names, *json).map(|status| Outcome { status, ..Outcome::default() })
        }
        Query::Metrics { output } => Ok(metrics(socket, output.as_deref())),
    };
    let outcome = outcome.unwrap_or_else(|error| match error {
        ClientError::Rejected(404, _) => Outcome::error(Exit::Usage, describe(&error, socket)),
        _ => Outcome::error(Exit::Unreachable, describe(&error, socket)),
    });
    outcome.print_reply()
}

fn table(reply: Reply<Node>, names: &[String], json: bool) -> String {
    if json {
        return reply.json;
    }
    let format = if names.is_empty() { text::table } else { text::selection };
    format(&reply.value, Utc::now(), Stream::Stdout.style())
}

/// While the VRRP process does not respond, a reply contains the problems but not the requested state.
fn exit_status<T>(reply: &Reply<T>) -> Exit {
    if reply.status == 200 { Exit::Success } else { Exit::Unreachable }
}

/// Runs `status --check`. Errors go to stdout too, because a monitoring system reads only the first line of
/// stdout.
fn check(
    socket: &Path,
    names: &[String],
    expected: &[(String, String)],
    may_be_running: impl FnOnce() -> bool,
) -> Exit {
    let (line, status) = match client::status(socket, names) {
        Ok(reply) => text::check(&reply.value, expected),
        Err(error) => {
            let message = text::plugin_text(&describe(&error, socket));
            if is_daemon_down(&error, may_be_running) {
                (format!("CRITICAL - {message}\n"), Verdict::Critical.exit_status())
            } else {
                (format!("UNKNOWN - {message}\n"), Exit::Unreachable.code())
            }
        }
    };
    print_plugin_output(line, status)
}

/// Whether a request has failed because vrrpd is not running.
fn is_daemon_down(error: &ClientError, may_be_running: impl FnOnce() -> bool) -> bool {
    // keepalived locks the same pid files. Only root can tell it from a vrrpd that is installed under its name.
    has_no_listener(error) && (!may_be_running() || (geteuid().is_root() && keepalived::is_running()))
}

fn has_no_listener(error: &ClientError) -> bool {
    matches!(error, ClientError::Io(cause) if matches!(cause.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused))
}

/// Runs `vrrpd nodes`, which has the exit statuses of a monitoring plugin.
fn nodes(socket: &Path, json: bool) -> Exit {
    let reply = match client::nodes(socket) {
        Ok(reply) => reply,
        Err(error) => return Outcome::error(Exit::Unreachable, describe(&error, socket)).print_reply(),
    };
    let text = if json { reply.json } else { nodes_text(socket, &reply.value) };
    print_plugin_output(text, reply.value.verdict.exit_status())
}

fn nodes_text(socket: &Path, cluster: &ClusterStatus) -> String {
    // Only this node's problems show a cause such as a different password, which the nodes do not compare.
    let mut own_problems = Vec::new();
    if cluster.verdict == Verdict::Critical
        && let Ok(status) = client::status(socket, &[])
    {
        own_problems = status.value.health.problems;
    }
    text::nodes(cluster, &own_problems, Utc::now(), Stream::Stdout.style())
}

/// Prints `text` and returns `status`. A failed write is UNKNOWN, because status 1 would mean WARNING.
fn print_plugin_output(text: String, status: u8) -> Exit {
    match Outcome::output(text).print_reply() {
        Exit::Success => status.into(),
        _ => Exit::Unreachable,
    }
}

fn wait(
    socket: &Path,
    name: &str,
    state: &str,
    timeout: Duration,
    json: bool,
) -> Result<Outcome, ClientError> {
    let goal = match state {
        "held" => format!("{name} to have a MASTER"),
        "served" => format!("{name} to have a MASTER and no failing client probe"),
        "verified" => format!("a client probe of {name} to succeed"),
        "settled" => format!("{name} to settle"),
        _ => format!("{name} to become {}", state.to_ascii_uppercase()),
    };
    let seconds = timeout.as_secs_f64();
    let started = Instant::now();
    let remaining = || timeout.saturating_sub(started.elapsed());
    let request = || loop {
        match client::wait(socket, name, state, remaining()) {
            Err(error) if may_be_starting(&error) && !remaining().is_zero() => {
                std::thread::sleep(STARTUP_RETRY_INTERVAL.min(remaining()));
            }
            result => return result,
        }
    };
    let reply = if json {
        request()
    } else {
        progress::show_while(
            &format!("Waiting for {goal}, at most {seconds}s ..."),
            socket,
            &[name.to_owned()],
            request,
        )
    }?;
    let outcome = match reply.status {
        200 => Outcome::default(),
        _ => Outcome::failure(format!(
            "timed out after {seconds}s waiting for {goal}: {}",
            progress::describe(&reply.value)
        )),
    };
    Ok(Outcome { out: table(reply, &[], json), ..outcome })
}

/// Whether a request fails like this until the daemon has opened its socket and started its VRRP process.
fn may_be_starting(error: &ClientError) -> bool {
    has_no_listener(error) || matches!(error, ClientError::Rejected(503, _))
}

fn metrics(socket: &Path, output: Option<&Path>) -> Outcome {
    let mut text = Vec::new();
    let status = match (client::write_metrics(socket, output, &mut text), output) {
        (Ok(Written::DaemonDown), None) => Exit::Unreachable,
        // Writing a metrics file that reports the daemon as down counts as success.
        (Ok(Written::Metrics | Written::DaemonDown), _) => Exit::Success,
        (Err(error), file) => {
            let file = file.unwrap_or(Path::new("standard output")).display();
            return Outcome::failure(format!("cannot write the metrics to {file}: {error}"));
        }
    };
    Outcome { status, ..Outcome::output(String::from_utf8_lossy(&text).into_owned()) }
}

fn describe(error: &ClientError, socket: &Path) -> String {
    match error {
        ClientError::Io(cause) => describe_unreachable(cause, socket),
        ClientError::Rejected(_, cause) => cause.to_string(),
    }
}

/// Explains why a request to the daemon at `socket` failed, and what to do.
pub(super) fn describe_unreachable(cause: &io::Error, socket: &Path) -> String {
    let socket = socket.display();
    match cause.kind() {
        ErrorKind::NotFound | ErrorKind::ConnectionRefused => {
            let state = if keepalived::is_running() {
                "vrrpd is not running; keepalived is running instead, and has no control socket"
            } else {
                "vrrpd is not running. If it failed to start, `vrrpd -t` or `journalctl -u vrrpd` shows why. A running \
                 vrrpd does not answer with `control off`"
            };
            format!(
                "{state}. If vrrpd was started with -r or -s, pass the same option. No process listens on {socket}"
            )
        }
        ErrorKind::PermissionDenied => {
            let advice =
                Denial::of_this_process().advice("Run this command as root or as the user of the daemon");
            format!("cannot connect to {socket}: {cause}. {advice}")
        }
        ErrorKind::WouldBlock | ErrorKind::TimedOut => {
            format!(
                "vrrpd did not respond in time at {socket}; check its log and whether its processes are stopped"
            )
        }
        _ => format!("no valid reply from vrrpd at {socket}: {cause}; check its log"),
    }
}

/// Runs `vrrpd watch`, which prints state changes until stdout is closed. Only the first connection to the
/// daemon must succeed; later ones are retried, so that `watch` survives a restart of the daemon.
fn watch(socket: &Path, names: &[String], json: bool) -> Result<Exit, ClientError> {
    // Reject an unknown name now. Otherwise `watch` would wait forever without printing an event.
    if let Err(error @ ClientError::Rejected(404, _)) = client::status(socket, names) {
        return Err(error);
    }
    let mut watch = text::Watch::new(names, json, Stream::Stdout.style());
    let mut events = client::events(socket, !json)?;
    loop {
        for event in events.filter_map(|line| watch.format(&line)) {
            if let written @ Err(_) = Stream::Stdout.write(event.as_bytes()) {
                return Ok(Stream::Stdout.status_after(written, Exit::Success));
            }
        }
        if Stream::Stderr.is_terminal() {
            drop(
                Stream::Stderr
                    .write(b"Connection closed. Waiting for vrrpd to accept connections again ...\n"),
            );
        }
        events = loop {
            std::thread::sleep(RECONNECT_INTERVAL);
            if let Ok(events) = client::events(socket, !json) {
                break events;
            }
        };
    }
}
