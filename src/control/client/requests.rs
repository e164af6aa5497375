//! One function for each request of the HTTP API.

use std::path::Path;
use std::time::Duration;

use super::connection::{ClientError, Reply, get, post};
use crate::api::{self, ControlCommand, Explanation, Node, Report};
use crate::server::percent_encode;

/// Returns the status of the whole node, or of the instances, sync groups and virtual servers in `names`.
pub fn status(socket: &Path, names: &[String]) -> Result<Reply<Node>, ClientError> {
    let fetch = |path: &str| get(socket, path, Duration::ZERO)?.parse::<Node>();
    let fetch_named = |name: &str| fetch(&format!("/v1/status/{}", percent_encode(name)));
    let [first, others @ ..] = names else { return fetch("/v1/status") };
    let mut reply = fetch_named(first)?;
    for name in others {
        let other = fetch_named(name)?.value;
        reply.value.instances.extend(other.instances);
        reply.value.virtual_servers.extend(other.virtual_servers);
        reply.json = api::json_line(&reply.value);
    }
    Ok(reply)
}

/// Returns the status and recent state changes of an instance or virtual server.
pub fn why(socket: &Path, name: Option<&str>) -> Result<Reply<Explanation>, ClientError> {
    get(socket, &format!("/v1/why/{}", percent_encode(name.unwrap_or_default())), Duration::ZERO)?.parse()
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
pub fn events(socket: &Path) -> Result<impl Iterator<Item = String> + use<>, ClientError> {
    get(socket, "/v1/events", Duration::ZERO)?.into_lines()
}

/// Sends a command to the command socket and waits for its result.
pub fn send(socket: &Path, command: &ControlCommand) -> Result<Reply<Report>, ClientError> {
    let (path, body) = command.to_request();
    post(socket, &path, &body)?.parse()
}
