//! Maps HTTP requests on the read-only socket and the metrics port to routes.

use std::time::Duration;

use vrrpd_model::config::MetricNames;

use super::http::{Request, Response, error_response};
use crate::api::{MAX_WAIT_SECONDS, WaitCondition};

/// A route of the read-only HTTP API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// `/v1/status` and `/v1/status/NAME`: the status of the node, or of one instance, sync group or virtual
    /// server.
    Status(Option<String>),
    /// `/v1/why/NAME`: the status and recent state changes of an instance or virtual server.
    Why(String),
    /// A route that is also served over the network.
    Public(PublicRoute),
    /// `/v1/events`: the current status, then one line for each state change.
    Events,
    /// `/v1/wait/NAME/STATE?timeout=SECONDS`: the status, once a condition holds.
    Wait(String, WaitCondition, Duration),
}

/// A route that is served on both the Unix socket and the `metrics` TCP port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PublicRoute {
    /// `/metrics`, `/metrics?names=vrrpd,mehdy`: the Prometheus metrics.
    Metrics(Option<Vec<MetricNames>>),
    /// `/`: the HTML status page.
    Page,
}

/// Timeout of `/v1/wait` if the request sets none, in seconds.
const DEFAULT_WAIT_SECONDS: f64 = 30.0;

/// Routes a request from the network, where only the metrics and the status page are served.
pub(crate) fn route_public(request: &Request) -> Result<PublicRoute, Response> {
    match route(request) {
        Ok(Route::Public(open)) => Ok(open),
        Err(answer) if answer.status != 404 => Err(answer),
        _ => Err(error_response(404, "unknown_path", "there are / and /metrics")),
    }
}

/// Routes a request from the Unix socket.
pub(crate) fn route(request: &Request) -> Result<Route, Response> {
    if !["GET", "HEAD"].contains(&request.method.as_str()) {
        return Err(error_response(405, "method", "there are only GET and HEAD here"));
    }
    let path: Vec<&str> = request.path.iter().map(String::as_str).collect();
    match path[..] {
        ["v1", "status"] => Ok(Route::Status(None)),
        ["v1", "status", name] => Ok(Route::Status(Some(name.to_owned()))),
        ["v1", "why", name] => Ok(Route::Why(name.to_owned())),
        [] => Ok(Route::Public(PublicRoute::Page)),
        ["metrics"] => metrics(request).map(|names| Route::Public(PublicRoute::Metrics(names))),
        ["v1", "events"] => Ok(Route::Events),
        ["v1", "wait", name, what] => {
            let Some(condition) = WaitCondition::from_name(what) else {
                let words = WaitCondition::NAMES.join(", ");
                return Err(error_response(400, "unknown_state", &format!("one can wait for {words}")));
            };
            let given =
                request.query.iter().find(|(name, _)| name == "timeout").map(|(_, value)| value.parse());
            match given.unwrap_or(Ok(DEFAULT_WAIT_SECONDS)) {
                Ok(seconds) if (0.0..=MAX_WAIT_SECONDS).contains(&seconds) => {
                    Ok(Route::Wait(name.to_owned(), condition, Duration::from_secs_f64(seconds)))
                }
                _ => Err(error_response(400, "timeout", "the timeout is a number of seconds, at most a day")),
            }
        }
        _ => {
            let there = "there are /, /metrics, /v1/status, /v1/why, /v1/events and /v1/wait";
            Err(error_response(404, "unknown_path", there))
        }
    }
}

/// Parses the `names` query parameter. Returns `None` if it is absent or empty.
fn metrics(request: &Request) -> Result<Option<Vec<MetricNames>>, Response> {
    let given = request.query.iter().filter(|(name, _)| name == "names");
    let words = given.flat_map(|(_, value)| value.split([',', ' ', '+'])).filter(|word| !word.is_empty());
    let names: Option<Vec<MetricNames>> = words.map(MetricNames::named).collect();
    let known = MetricNames::WORDS.map(|(word, _)| word).join(", ");
    let names =
        names.ok_or_else(|| error_response(400, "unknown_names", &format!("there are the names {known}")))?;
    Ok(Some(names).filter(|names| !names.is_empty()))
}
