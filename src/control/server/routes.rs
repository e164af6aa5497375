//! Maps HTTP requests on the read-only socket and the metrics port to routes.

use std::time::Duration;

use vrrpd_model::config::MetricNames;

use super::http::{Request, Response, error_response};
use crate::api::{ErrorCode, MAX_WAIT_SECONDS, WaitCondition};

/// A route of the read-only HTTP API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// `/v1/status` and `/v1/status/NAME`: the status of the node, or of an instance, sync group, virtual
    /// server or VIP.
    Status(Option<String>),
    /// `/v1/why` and `/v1/why/NAME`: the status with recent state changes.
    Why(Option<String>),
    /// `/metrics`, `/metrics?names=vrrpd,mehdy`: the Prometheus metrics. Also served over TCP. With `?public=1`, even
    /// root gets only what a TCP client gets.
    Metrics { names: Option<Vec<MetricNames>>, is_public: bool },
    /// `/`: the HTML status page. Also served over TCP.
    Page,
    /// `/v1/node`: the report that other nodes poll. Also served over TCP. With `?changed=1`, a listed node asks to be
    /// polled first.
    Node { has_changed: bool },
    /// `/v1/nodes`: the state of all nodes. Also served over TCP, there from the last periodic poll.
    Nodes,
    /// `/v1/connections?except=ID`: this node's connections, unless that is the ID of their list. Served only over TCP,
    /// and only to the listed nodes.
    Connections { except: Option<u64> },
    /// `/v1/events`: the current status, then one line for each state change. With `?health=1`, also one for each
    /// change of the problems.
    Events { with_health: bool },
    /// `/v1/wait/NAME/STATE?timeout=SECONDS`: responds with the status when the instance reaches that state,
    /// or on timeout.
    Wait(String, WaitCondition, Duration),
}

/// Timeout of `/v1/wait` if the request sets none, in seconds.
const DEFAULT_WAIT_SECONDS: f64 = 30.0;

/// Returns the route for an HTTP request, or the error response to send.
pub(crate) fn route(request: &Request) -> Result<Route, Response> {
    if !["GET", "HEAD"].contains(&request.method.as_str()) {
        let response = error_response(405, ErrorCode::Method, "method not allowed; use GET or HEAD");
        return Err(Response { extra_headers: "Allow: GET, HEAD\r\n", ..response });
    }
    let path: Vec<&str> = request.path.iter().map(String::as_str).collect();
    let has_flag = |flag: &str| request.query.iter().any(|(name, value)| name == flag && value == "1");
    match path[..] {
        ["v1", "status"] => Ok(Route::Status(None)),
        ["v1", "status", name] => Ok(Route::Status(Some(name.to_owned()))),
        ["v1", "why"] => Ok(Route::Why(None)),
        ["v1", "why", name] => Ok(Route::Why(Some(name.to_owned()))),
        ["v1", "node"] => Ok(Route::Node { has_changed: has_flag("changed") }),
        ["v1", "nodes"] => Ok(Route::Nodes),
        ["v1", "connections"] => {
            let except = request.query.iter().find(|(name, _)| name == "except");
            Ok(Route::Connections { except: except.and_then(|(_, id)| id.parse().ok()) })
        }
        [] => Ok(Route::Page),
        ["metrics"] => Ok(Route::Metrics { names: metrics(request)?, is_public: has_flag("public") }),
        ["v1", "events"] => Ok(Route::Events { with_health: has_flag("health") }),
        ["v1", "wait", name, condition] => {
            let Some(condition) = WaitCondition::from_name(condition) else {
                let names = WaitCondition::NAMES.join(", ");
                return Err(error_response(
                    400,
                    ErrorCode::UnknownState,
                    &format!("unknown state; expected one of {names}"),
                ));
            };
            let timeout =
                request.query.iter().find(|(name, _)| name == "timeout").map(|(_, value)| value.parse());
            match timeout.unwrap_or(Ok(DEFAULT_WAIT_SECONDS)) {
                Ok(seconds) if (0.0..=MAX_WAIT_SECONDS).contains(&seconds) => {
                    Ok(Route::Wait(name.to_owned(), condition, Duration::from_secs_f64(seconds)))
                }
                _ => Err(error_response(
                    400,
                    ErrorCode::Timeout,
                    "invalid timeout; expected 0 to 86400 seconds",
                )),
            }
        }
        _ => {
            let message = "unknown path; use /, /metrics, /v1/status, /v1/why, /v1/node, /v1/nodes, /v1/events or /v1/wait";
            Err(error_response(404, ErrorCode::UnknownPath, message))
        }
    }
}

/// Parses the `names` query parameter of `/metrics`, which selects vrrpd's own metric names or those of a
/// keepalived exporter. Returns `None` if it is absent or empty.
fn metrics(request: &Request) -> Result<Option<Vec<MetricNames>>, Response> {
    let values = request.query.iter().filter(|(name, _)| name == "names");
    let names = values.flat_map(|(_, value)| value.split([',', ' ', '+'])).filter(|name| !name.is_empty());
    let names: Option<Vec<MetricNames>> = names.map(MetricNames::named).collect();
    let known = MetricNames::WORDS.map(|(name, _)| name).join(", ");
    let names = names.ok_or_else(|| {
        error_response(
            400,
            ErrorCode::UnknownNames,
            &format!("invalid `names` parameter; expected any of {known}"),
        )
    })?;
    Ok(Some(names).filter(|names| !names.is_empty()))
}
