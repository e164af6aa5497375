//! Accepts connections to the read-only HTTP API and answers their requests. Slow or misbehaving clients cannot block others.

use std::collections::HashSet;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use chrono::Utc;
use nix::unistd::geteuid;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::broadcast::error::RecvError;
use tokio::task::spawn_local;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::MetricNames;
use vrrpd_proto::health::Code;

use super::http::{self, Response};
use super::routes::{self, Route};
use crate::api::{self, ErrorBody, ErrorCode, HealthEvent, InstanceState, Node, Verification, WaitCondition};
use crate::privacy::{Anonymize, Client, Reveal};
use crate::service::Needs;
use crate::service::limits::{ConnectionGuard, Peer};
use crate::service::{ControlService, MAX_REPORT_AGE};
use crate::{metrics, web};

/// Time limit for a whole exchange with a network client, however slowly it reads. A response can have
/// several megabytes.
const REMOTE_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum age of the cached status for an HTTP response. Older status is first polled again.
const MAX_STATUS_AGE: Duration = Duration::from_millis(250);

/// How often the problems are polled for a `vrrpd watch` client. Unlike state changes, they are not pushed.
const HEALTH_POLL_INTERVAL: Duration = Duration::from_secs(2);

const BINARY: &str = "application/octet-stream";

/// Returns the supplementary groups of a socket's peer. That takes unsafe code, which this crate does not have.
type PeerGroups = fn(&UnixStream) -> io::Result<Vec<u32>>;

/// Accepts and serves connections on the Unix socket forever. Must run in a `LocalSet`.
pub async fn serve(service: Rc<ControlService>, listener: UnixListener, peer_groups: PeerGroups) {
    accept_local(service, listener, peer_groups, None).await;
}

/// Like [`serve`], but reads requests only from root and from the user of this process. Other users get the
/// error message `refusal`.
pub async fn serve_privileged(service: Rc<ControlService>, listener: UnixListener, refusal: String) {
    accept_local(service, listener, |_| Ok(Vec::new()), Some(refusal)).await;
}

async fn accept_local(
    service: Rc<ControlService>,
    listener: UnixListener,
    peer_groups: PeerGroups,
    refusal: Option<String>,
) {
    loop {
        let (mut stream, _) = retry_accept(async || listener.accept().await).await;
        let credentials = stream.peer_cred().ok();
        let user = credentials.map_or(u32::MAX, |peer| peer.uid());
        if let Some(refusal) = refusal.as_ref().filter(|_| user != 0 && user != geteuid().as_raw()) {
            let response = http::error_response(503, ErrorCode::Busy, refusal);
            spawn_local(async move { http::write(&mut stream, &response).await });
            continue;
        }
        // Count the connection before spawning its task, so that the process cannot exit as idle in between.
        let guard = service.connection_limits().admit(Peer::User(user));
        let service = service.clone();
        // The task's result is dropped, because an error only means that the client has disconnected.
        spawn_local(async move {
            let Some(guard) = guard else { return http::write(&mut stream, &busy()).await };
            let mut groups = peer_groups(&stream).unwrap_or_default();
            groups.extend(credentials.map(|peer| peer.gid()));
            serve_local_request(&service, &Client::User { uid: user, groups }, &guard, &mut stream).await
        });
    }
}

/// Accepts and serves connections on a `metrics` TCP port forever. Only the metrics, the status page and the
/// reports about nodes are available there.
pub async fn serve_remote(service: Rc<ControlService>, listener: TcpListener) {
    loop {
        let (mut stream, from) = retry_accept(async || listener.accept().await).await;
        let guard = service.connection_limits().admit(Peer::Host(from.ip()));
        let service = service.clone();
        // The task's result is dropped, because an error only means that the client has disconnected.
        spawn_local(async move {
            let Some(_guard) = guard else { return http::write(&mut stream, &busy()).await };
            timeout(REMOTE_TIMEOUT, serve_remote_request(&service, &Client::Host(from.ip()), &mut stream))
                .await?
        });
    }
}

/// Calls `accept` until it returns a connection, and pauses for a second after each error.
async fn retry_accept<T>(accept: impl AsyncFn() -> io::Result<T>) -> T {
    loop {
        match accept().await {
            Ok(connection) => return connection,
            Err(error) => shortage::report("Cannot accept a status request, retrying", &error),
        }
        sleep(Duration::from_secs(1)).await;
    }
}

fn only_for_nodes() -> Response {
    http::error_response(
        403,
        ErrorCode::NotPermitted,
        "only the addresses in `nodes` get the list of connections",
    )
}

fn busy() -> Response {
    http::error_response(429, ErrorCode::Busy, "too many connections to vrrpd; try again later")
}

/// Serves one connection as [`serve`] does for an unprivileged user. This is the entry point for `tests/fuzz`.
#[doc(hidden)]
pub async fn serve_connection(service: &ControlService, stream: &mut UnixStream) -> io::Result<()> {
    let guard = service.connection_limits().admit(Peer::User(0)).ok_or(io::ErrorKind::ResourceBusy)?;
    serve_local_request(service, &Client::Anonymous, &guard, stream).await
}

async fn serve_local_request(
    service: &ControlService,
    client: &Client,
    guard: &ConnectionGuard,
    stream: &mut UnixStream,
) -> io::Result<()> {
    let request = match http::read(stream, http::REQUEST_TIMEOUT).await {
        Ok(request) => request,
        Err(response) => return http::write(stream, &response).await,
    };
    let is_head = request.method == "HEAD";
    let response = match routes::route(&request) {
        Err(response) => response,
        Ok(Route::Events { with_health }) if !is_head => match guard.admit_long_lived() {
            Some(_slot) => return stream_events(service, client, stream, with_health).await,
            None => busy(),
        },
        Ok(Route::Wait(name, condition, limit)) => match guard.admit_long_lived() {
            Some(_slot) => {
                let (mut reader, _) = stream.split();
                tokio::select! {
                    response = wait(service, client, &name, condition, limit) => response,
                    // The client has disconnected.
                    _ = reader.read_u8() => return Ok(()),
                }
            }
            None => busy(),
        },
        Ok(Route::Status(name)) => status_response(service, client, name.as_deref()).await,
        Ok(Route::Events { .. }) => status_response(service, client, None).await,
        Ok(Route::Why(name)) => {
            let name = name.as_deref();
            json_response(service, client, name, |node| service.cache().explain(name, node)).await
        }
        Ok(Route::Metrics { names, is_public }) => {
            metrics_response(service, if is_public { &Client::Anonymous } else { client }, names).await
        }
        Ok(Route::Page) => page_response(service, client).await,
        Ok(Route::Node { .. }) => report_response(service).await,
        Ok(Route::Connections { .. }) => only_for_nodes(),
        Ok(Route::Nodes) => {
            service.refresh(Needs::Nodes, Duration::ZERO).await;
            nodes_response(service).await
        }
    };
    // The other processes have stopped answering on purpose, so the response would be a false alarm.
    if service.is_shut_down() {
        return Ok(());
    }
    if is_head { http::write_head(stream, &response).await } else { http::write(stream, &response).await }
}

async fn serve_remote_request(
    service: &ControlService,
    client: &Client,
    stream: &mut TcpStream,
) -> io::Result<()> {
    let request = match http::read(stream, http::REQUEST_TIMEOUT).await {
        Ok(request) => request,
        Err(response) => return http::write(stream, &response).await,
    };
    let response = match routes::route(&request) {
        _ if !service.cache().description().admits(client) => http::error_response(
            403,
            ErrorCode::NotPermitted,
            "this port answers only the addresses in `nodes`; a `metrics` line opens it to other hosts",
        ),
        Ok(Route::Metrics { names, .. }) => metrics_response(service, client, names).await,
        Ok(Route::Page) => page_response(service, client).await,
        Ok(Route::Node { has_changed }) => {
            if has_changed && service.cache().description().is_node(client) {
                service.poll_nodes_briefly().await;
            }
            report_response(service).await
        }
        Ok(Route::Nodes) => nodes_response(service).await,
        Ok(Route::Connections { .. }) if !service.cache().description().is_node(client) => only_for_nodes(),
        Ok(Route::Connections { .. }) if service.listed_vips().is_empty() => {
            http::error_response(404, ErrorCode::UnknownPath, "no instance has `reset_connections`")
        }
        Ok(Route::Connections { except }) => match service.connection_list() {
            Some(list) if Some(list.id()) != except && request.method != "HEAD" => {
                http::start_stream(stream, BINARY).await?;
                return http::send(stream, list.bytes()).await;
            }
            _ => Response { status: 304, content_type: BINARY, extra_headers: "", body: String::new() },
        },
        Err(response) if response.status != 404 => response,
        _ => http::error_response(
            404,
            ErrorCode::UnknownPath,
            "unknown path; this port serves only /, /metrics, /v1/node and /v1/nodes",
        ),
    };
    if service.is_shut_down() {
        return Ok(());
    }
    if request.method == "HEAD" {
        return http::write_head(stream, &response).await;
    }
    http::write(stream, &response).await
}

/// Renders the metrics. Always returns status 200, because Prometheus could not otherwise distinguish a
/// hung daemon from a stopped one.
async fn metrics_response(
    service: &ControlService,
    client: &Client,
    names: Option<Vec<MetricNames>>,
) -> Response {
    let is_fresh = service.refresh(Needs::Health(None), MAX_STATUS_AGE).await;
    let cache = service.cache();
    let names = names.as_deref().unwrap_or(&cache.description().metric_names);
    let body = if is_fresh {
        metrics::render(&cache, cache.audience(client), names)
    } else {
        metrics::render_down(names, Some(&cache.unavailable().health))
    };
    Response { status: 200, content_type: metrics::CONTENT_TYPE, extra_headers: "", body }
}

/// Renders the HTML status page. If the VRRP process does not respond, the page reports that.
async fn page_response(service: &ControlService, client: &Client) -> Response {
    let is_fresh = service.refresh(Needs::Health(None), MAX_STATUS_AGE).await;
    let cache = service.cache();
    let body = web::document(&cache, cache.audience(client), is_fresh, Utc::now());
    Response { status: 200, content_type: web::CONTENT_TYPE, extra_headers: &web::SECURITY_HEADERS, body }
}

async fn report_response(service: &ControlService) -> Response {
    if service.refresh(Needs::Report, MAX_REPORT_AGE).await {
        http::json(200, &service.cache().report_with_outages())
    } else {
        http::json(503, &ErrorBody::vrrp_unresponsive())
    }
}

/// Compares this node's current state with the last replies of the other nodes.
async fn nodes_response(service: &ControlService) -> Response {
    if service.cache().nodes.is_enabled() && !service.refresh(Needs::Report, MAX_REPORT_AGE).await {
        return http::json(503, &ErrorBody::vrrp_unresponsive());
    }
    let Some(cluster) = service.cache().cluster() else {
        let message = "the running configuration has no `nodes` line; on every node, add `@vrrpd nodes ADDRESS:9165 \
                       ADDRESS:9165 ...` with the addresses of all nodes to `global_defs`, then run `vrrpd reload`";
        return http::error_response(404, ErrorCode::NoNodes, message);
    };
    http::json(200, &*cluster)
}

/// Adds the secrets to `reply` if `client` may see them. A reload can change that during a long-lived request.
fn view<T: Anonymize + Reveal>(service: &ControlService, client: &Client, reply: T) -> T {
    service.cache().audience(client).view(reply)
}

async fn json_response<T: serde::Serialize + Anonymize + Reveal>(
    service: &ControlService,
    client: &Client,
    name: Option<&str>,
    reply: impl FnOnce(Node) -> T,
) -> Response {
    match service.confirmed_status(name, MAX_STATUS_AGE).await {
        Some(Ok(node)) => http::json(200, &view(service, client, reply(node))),
        Some(Err(error)) => http::json(404, &error),
        None => http::json(503, &view(service, client, service.cache().unavailable())),
    }
}

/// Streams the current status to a `vrrpd watch` client, and then one line for each state change. A client
/// that falls behind gets the number of lost changes and the status again.
async fn stream_events(
    service: &ControlService,
    client: &Client,
    stream: &mut UnixStream,
    with_health: bool,
) -> io::Result<()> {
    let mut changes = service.subscribe();
    let (mut reader, mut writer) = stream.split();
    http::start_stream(&mut writer, "application/x-ndjson").await?;
    http::send(&mut writer, status_response(service, client, None).await.body.as_bytes()).await?;
    let mut health_poll = interval_at(Instant::now() + HEALTH_POLL_INTERVAL, HEALTH_POLL_INTERVAL);
    health_poll.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut sent_health = None;
    loop {
        let line = tokio::select! {
            _ = health_poll.tick(), if with_health => {
                let is_fresh = service.refresh(Needs::Health(None), MAX_STATUS_AGE).await;
                let vips = if is_fresh { service.cache().vips() } else { Vec::new() };
                let health = view(service, client, service.cache().health(&vips));
                if sent_health.replace(health.clone()).is_some_and(|sent| sent == health) {
                    continue;
                }
                api::json_line(&HealthEvent { health })
            }
            change = changes.recv() => match change {
                Ok(change) => api::json_line(&view(service, client, change)),
                Err(RecvError::Lagged(lost)) => {
                    format!("{{\"lost\":{lost}}}\n{}", status_response(service, client, None).await.body)
                }
                Err(RecvError::Closed) => return Ok(()),
            },
            _ = reader.read_u8() => return Ok(()),
        };
        http::send(&mut writer, line.as_bytes()).await?;
    }
}

async fn status_response(service: &ControlService, client: &Client, name: Option<&str>) -> Response {
    json_response(service, client, name, |node| node).await
}

async fn wait(
    service: &ControlService,
    client: &Client,
    name: &str,
    condition: WaitCondition,
    limit: Duration,
) -> Response {
    let until = Instant::now() + limit;
    let mut changes = service.subscribe();
    loop {
        if !service.refresh(Needs::Health(Some(name)), Duration::ZERO).await {
            return http::json(503, &ErrorBody::vrrp_unresponsive());
        }
        let node = match service.cache().node(Some(name)) {
            // Every condition holds for an empty list of instances.
            Ok(node) if node.instances.is_empty() => {
                let message = format!("{name} is a virtual server; `wait` needs an instance or a sync group");
                return http::error_response(404, ErrorCode::UnknownName, &message);
            }
            Ok(node) => node,
            Err(error) => return http::json(404, &error),
        };
        let satisfied = is_met(&node, &condition, &service.cache().role_faults());
        let now = Instant::now();
        if satisfied || now >= until {
            return http::json(if satisfied { 200 } else { 408 }, &view(service, client, node));
        }
        // Poll periodically too, because no event is sent when a backup learns of a new master.
        drop(timeout((until - now).min(MAX_STATUS_AGE), changes.recv()).await);
    }
}

fn is_met(node: &Node, condition: &WaitCondition, role_faults: &HashSet<&str>) -> bool {
    // A hold that has no effect is no problem, and never ends.
    let mut problems = node.health.problems.iter();
    let is_held = problems.any(|problem| problem.code.is(Code::SwitchoverHold));
    // In a sync group, one member may have the only client probe.
    let mut verifications = node.vips.iter().map(|vip| &vip.verification);
    let is_verified = verifications.clone().any(|one| *one == Verification::Verified)
        && verifications.all(|one| matches!(one, Verification::Verified | Verification::Unverified));
    let is_unanswered = node.vips.iter().any(|vip| vip.is_unanswered);
    node.instances.iter().all(|instance| match condition {
        WaitCondition::State(state) => instance.state == *state,
        WaitCondition::Held => instance.master.is_some(),
        WaitCondition::Served => instance.master.is_some() && !is_unanswered,
        WaitCondition::Verified => is_verified,
        WaitCondition::Settled => {
            let is_faulty =
                instance.state == InstanceState::Fault && !role_faults.contains(instance.name.as_str());
            let is_ordinary = !is_held && instance.maintenance.is_none() && !is_faulty;
            instance.master.is_some() && is_ordinary && !instance.has_notify_scripts
        }
    })
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::Priority;
    use vrrpd_proto::engine::{AdminOverride, InstanceStatus};
    use vrrpd_proto::health::{ObjectKind, Problem};
    use vrrpd_proto::vrrp::{AdminState, AdvertStatus, State};

    use super::*;
    use crate::test_support::{at, cache_for, instance_status};

    /// Scripts run `vrrpd wait NAME settled` before they take the next node out of service.
    #[test]
    fn a_held_instance_is_settled_only_without_fault_maintenance_hold_and_notify_scripts() {
        let held_and_settled = |status, problems| {
            let mut cache = cache_for("vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\n}\n");
            cache.set_statuses(vec![("web".into(), status, Vec::new())]);
            cache.set_problems(problems);
            let node = cache.node(Some("web")).unwrap();
            ["held", "settled"]
                .map(|name| is_met(&node, &WaitCondition::from_name(name).unwrap(), &cache.role_faults()))
        };

        let (peer, priority) = ([192, 0, 2, 2].into(), Priority::DEFAULT);
        let backup = || InstanceStatus { master: Some((peer, priority)), ..instance_status(State::Backup) };
        assert_eq!(held_and_settled(backup(), Vec::new()), [true, true]);
        assert_eq!(held_and_settled(instance_status(State::Backup), Vec::new()), [false, false]);
        let hold = Problem::new(Code::SwitchoverHold, ObjectKind::Instance, "web", at(1), "held");
        assert_eq!(held_and_settled(backup(), vec![hold.affecting(["web"])]), [true, false]);
        let maintenance = AdminOverride { state: AdminState::Maintenance, ..AdminOverride::default() };
        for status in [
            InstanceStatus { is_notifying: true, ..backup() },
            InstanceStatus { admin_override: Some(maintenance), ..backup() },
            InstanceStatus { adverts: AdvertStatus::From(peer, priority), ..instance_status(State::Fault) },
        ] {
            assert_eq!(held_and_settled(status, Vec::new()), [true, false]);
        }
    }
}
