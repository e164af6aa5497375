//! One function for each request of the HTTP API.

use std::collections::HashSet;
use std::hash::Hash;
use std::path::Path;
use std::time::Duration;

use super::connection::{ClientError, Reply, get, post};
use crate::api::{
    self, CheckState, ClusterStatus, ControlCommand, Explanation, Health, Monitors, Node, Problem, Report,
};
use crate::server::percent_encode;

/// Returns the status of the whole node, or of the instances, sync groups and virtual servers that `names` select.
/// While the VRRP process does not respond, the reply has status 503 and contains only the health.
pub fn status(socket: &Path, names: &[String]) -> Result<Reply<Node>, ClientError> {
    let fetch = |path: &str| get(socket, path, Duration::ZERO)?.parse::<Node>();
    let fetch_named = |name: &str| fetch(&format!("/v1/status/{}", percent_encode(name)));
    let [first, others @ ..] = names else { return fetch("/v1/status") };
    let mut reply = fetch_named(first)?;
    for name in others {
        let other = fetch_named(name)?;
        // The VRRP process has stopped responding. A partial result must not look complete.
        if other.value.error.is_some() {
            return Ok(other);
        }
        merge(&mut reply.value, other.value);
        reply.json = api::json_line(&reply.value);
    }
    Ok(reply)
}

/// Adds the objects and problems of `other` that `node` does not have yet.
fn merge(node: &mut Node, other: Node) {
    add_missing(&mut node.instances, other.instances, |instance| instance.name.clone());
    add_missing(&mut node.vips, other.vips, |vip| vip.name.clone());
    add_missing(&mut node.virtual_servers, other.virtual_servers, |server| server.name.clone());
    merge_monitors(&mut node.monitors, other.monitors);

    let mut problems = std::mem::take(&mut node.health.problems);
    add_missing(&mut problems, other.health.problems, Problem::key);
    node.health = Health::new(problems);
}

fn merge_monitors(monitors: &mut Monitors, other: Monitors) {
    add_missing(&mut monitors.checks, other.checks, |check| {
        (check.name.clone(), check.state == CheckState::Disabled)
    });
    add_missing(&mut monitors.track_files, other.track_files, |file| file.name.clone());
    add_missing(&mut monitors.track_processes, other.track_processes, |process| process.name.clone());
    add_missing(&mut monitors.bfd_sessions, other.bfd_sessions, |session| session.name.clone());
    add_missing(&mut monitors.client_probes, other.client_probes, |probe| probe.name.clone());
}

/// Appends the `candidates` whose key did not occur in `list` before the call.
fn add_missing<T, K: Hash + Eq>(list: &mut Vec<T>, candidates: Vec<T>, key: impl Fn(&T) -> K) {
    let known: HashSet<K> = list.iter().map(&key).collect();
    for candidate in candidates {
        if !known.contains(&key(&candidate)) {
            list.push(candidate);
        }
    }
}

/// Returns the status and recent state changes of what `name` selects. Without a name, that is the only instance, or
/// else the whole node.
pub fn why(socket: &Path, name: Option<&str>) -> Result<Reply<Explanation>, ClientError> {
    let path = format!("/v1/why/{}", percent_encode(name.unwrap_or_default()));
    get(socket, &path, Duration::ZERO)?.parse()
}

/// Returns the state of all nodes in the `nodes` line, which the daemon polls first.
pub fn nodes(socket: &Path) -> Result<Reply<ClusterStatus>, ClientError> {
    get(socket, "/v1/nodes", Duration::ZERO)?.parse()
}

/// Waits until the instance or sync group `name` meets `condition`. The reply has status 200 if it does, and 408 on timeout.
pub fn wait(
    socket: &Path,
    name: &str,
    condition: &str,
    timeout: Duration,
) -> Result<Reply<Node>, ClientError> {
    let path = format!("/v1/wait/{}/{condition}?timeout={}", percent_encode(name), timeout.as_secs_f64());
    get(socket, &path, timeout)?.parse()
}

/// Subscribes to the event stream, which yields lines of JSON until the daemon closes the connection.
/// With `with_health`, it also reports changes of the problems.
pub fn events(socket: &Path, with_health: bool) -> Result<impl Iterator<Item = String> + use<>, ClientError> {
    get(socket, if with_health { "/v1/events?health=1" } else { "/v1/events" }, Duration::ZERO)?.into_lines()
}

/// Sends a command to the command socket and waits for its result.
pub fn send(socket: &Path, command: &ControlCommand) -> Result<Reply<Report>, ClientError> {
    let (path, body) = command.to_request();
    post(socket, &path, &body)?.parse()
}
