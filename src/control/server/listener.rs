//! Accepts connections to the read-only HTTP API and answers their requests. Slow or misbehaving clients cannot block others.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use chrono::Utc;
use nix::unistd::geteuid;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::broadcast::error::RecvError;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, timeout};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::MetricNames;

use super::http::{self, Answer};
use super::limits::{Visit, Visitor};
use super::routes::{self, Asked, Open};
use super::service::Service;
use crate::api::{self, Awaited, Node, Refusal};
use crate::state::Board;
use crate::{metrics, web};

/// Time limit for a whole exchange with a network client, however slowly it reads. A response can have
/// several megabytes.
//=> REMOTE_TIMEOUT
const WHOLE: Duration = Duration::from_secs(60);

/// Cached status older than this is polled again before a request is answered.
//=> MAX_STATUS_AGE
const FRESH: Duration = Duration::from_millis(250);

/// Accepts and serves connections on the Unix socket forever. Must run in a `LocalSet`.
pub async fn serve(service: Rc<Service>, listener: UnixListener) {
    accept_local(service, listener, None).await;
}

/// Like [`serve`], but reads requests only from root and from the user of this process. Other users get `refusal`.
pub async fn serve_privileged(service: Rc<Service>, listener: UnixListener, refusal: String) {
    accept_local(service, listener, Some(refusal)).await;
}

async fn accept_local(service: Rc<Service>, listener: UnixListener, refusal: Option<String>) {
    loop {
        match listener.accept().await {
            Ok((mut stream, _)) => {
                let user = stream.peer_cred().map_or(u32::MAX, |peer| peer.uid());
                if let Some(refusal) = refusal.as_ref().filter(|_| user != 0 && user != geteuid().as_raw()) {
                    let answer = http::refusal(503, "busy", refusal);
                    spawn_local(async move { http::write(&mut stream, &answer).await });
                    continue;
                }
                // Count the connection before spawning its task, so that the process cannot exit as idle in
                // between.
                let permit = service.connection_limits().admit(Visitor::User(user));
                let service = service.clone();
                spawn_local(async move { serve_connection(&service, stream, permit).await });
            }
            Err(error) => not_accepted(&error).await,
        }
    }
}

/// Accepts and serves connections on a `metrics` TCP port forever. Only the public routes are available
/// there.
pub async fn serve_remote(service: Rc<Service>, listener: TcpListener) {
    loop {
        match listener.accept().await {
            Ok((mut stream, from)) => {
                let permit = service.connection_limits().admit(Visitor::Host(from.ip()));
                let service = service.clone();
                spawn_local(async move {
                    // An error only means that the client has disconnected.
                    drop(match permit {
                        Some(_) => timeout(WHOLE, serve_remote_request(&service, &mut stream))
                            .await
                            .unwrap_or(Ok(())),
                        None => http::write(&mut stream, &busy()).await,
                    });
                });
            }
            Err(error) => not_accepted(&error).await,
        }
    }
}

//=> handle_accept_error
async fn not_accepted(error: &io::Error) {
    shortage::report("Cannot accept a status request, retrying", error);
    sleep(Duration::from_secs(1)).await;
}

fn busy() -> Answer {
    http::refusal(429, "busy", "too many connections")
}

async fn serve_connection(service: &Service, mut stream: UnixStream, permit: Option<Visit>) {
    // An error only means that the client has disconnected.
    drop(match permit {
        Some(_) => serve_local_request(service, &mut stream).await,
        None => http::write(&mut stream, &busy()).await,
    });
}

async fn serve_local_request(service: &Service, stream: &mut UnixStream) -> io::Result<()> {
    let request = match http::read(stream, http::REQUEST).await {
        Ok(request) => request,
        Err(answer) => return http::write(stream, &answer).await,
    };
    let is_head = request.method == "HEAD";
    let answer = match routes::asked(&request) {
        Err(answer) => answer,
        Ok(Asked::Events) if !is_head => match service.connection_limits().let_stay() {
            Some(_slot) => return stream_events(service, stream).await,
            None => busy(),
        },
        Ok(Asked::Wait(name, condition, limit)) => match service.connection_limits().let_stay() {
            Some(_slot) => {
                let (mut reader, _) = stream.split();
                tokio::select! {
                    answer = wait(service, &name, condition, limit) => answer,
                    // The client has disconnected.
                    _ = reader.read_u8() => return Ok(()),
                }
            }
            None => busy(),
        },
        Ok(Asked::Status(name)) => {
            json_response(service, name.as_deref(), |cache| cache.node(name.as_deref())).await
        }
        Ok(Asked::Events) => json_response(service, None, |cache| cache.node(None)).await,
        Ok(Asked::Why(name)) => json_response(service, Some(&name), |cache| cache.explained(&name)).await,
        Ok(Asked::Open(open)) => public_response(service, open).await,
    };
    if is_head { http::write_head(stream, &answer).await } else { http::write(stream, &answer).await }
}

async fn serve_remote_request(service: &Service, stream: &mut TcpStream) -> io::Result<()> {
    let request = match http::read(stream, http::REQUEST).await {
        Ok(request) => request,
        Err(answer) => return http::write(stream, &answer).await,
    };
    let answer = match routes::asked_remotely(&request) {
        Ok(open) => public_response(service, open).await,
        Err(answer) => answer,
    };
    if request.method == "HEAD" {
        return http::write_head(stream, &answer).await;
    }
    http::write(stream, &answer).await
}

async fn public_response(service: &Service, route: Open) -> Answer {
    match route {
        Open::Metrics(names) => metrics_response(service, names).await,
        Open::Page => page_response(service).await,
    }
}

/// Renders the metrics. Always returns status 200, because Prometheus could not otherwise distinguish a
/// hung daemon from a stopped one.
async fn metrics_response(service: &Service, names: Option<Vec<MetricNames>>) -> Answer {
    let is_fresh = service.knows(Instant::now() - FRESH).await;
    let cache = service.known();
    let names = names.as_deref().unwrap_or(cache.metric_names());
    let body = if is_fresh { metrics::text(&cache, names) } else { metrics::silence(names) };
    Answer { status: 200, kind: metrics::KIND, policy: "", body }
}

/// Renders the status page, which also reports an unresponsive VRRP process.
async fn page_response(service: &Service) -> Answer {
    let is_fresh = service.knows(Instant::now() - FRESH).await;
    let body = web::document(&service.known(), is_fresh, Utc::now());
    Answer { status: 200, kind: web::KIND, policy: &web::POLICY, body }
}

async fn json_response<T: serde::Serialize>(
    service: &Service,
    name: Option<&str>,
    build: impl FnOnce(&Board) -> Result<T, Refusal>,
) -> Answer {
    if !service.knows_of(name, Instant::now() - FRESH).await {
        return silent();
    }
    match build(&service.known()) {
        Ok(found) => http::json(200, &found),
        Err(refusal) => http::json(404, &refusal),
    }
}

/// Streams the current status and then one line for each change. A client that falls behind gets the
/// number of lost changes and the status again.
async fn stream_events(service: &Service, stream: &mut UnixStream) -> io::Result<()> {
    let mut changes = service.subscribe();
    let (mut reader, mut writer) = stream.split();
    http::begin(&mut writer, "application/x-ndjson").await?;
    http::send(&mut writer, status_line(service).await.as_bytes()).await?;
    loop {
        let line = tokio::select! {
            change = changes.recv() => match change {
                Ok(change) => api::json_line(&change),
                Err(RecvError::Lagged(lost)) => {
                    format!("{{\"lost\":{lost}}}\n{}", status_line(service).await)
                }
                Err(RecvError::Closed) => return Ok(()),
            },
            _ = reader.read_u8() => return Ok(()),
        };
        http::send(&mut writer, line.as_bytes()).await?;
    }
}

async fn status_line(service: &Service) -> String {
    json_response(service, None, |cache| cache.node(None)).await.body
}

async fn wait(service: &Service, name: &str, condition: Awaited, limit: Duration) -> Answer {
    let until = Instant::now() + limit;
    let mut changes = service.subscribe();
    loop {
        if !service.knows_of(Some(name), Instant::now()).await {
            return silent();
        }
        let node = match service.known().node(Some(name)) {
            Ok(node) => node,
            Err(refusal) => return http::json(404, &refusal),
        };
        let (satisfied, now) = (holds(&node, condition), Instant::now());
        if satisfied || now >= until {
            return http::json(if satisfied { 200 } else { 408 }, &node);
        }
        // Poll periodically too, because no event is sent when a backup learns of a new master.
        drop(timeout((until - now).min(FRESH), changes.recv()).await);
    }
}

//=> no_response
fn silent() -> Answer {
    http::refusal(503, "worker_silent", "the worker does not answer")
}

//=> is_met
fn holds(node: &Node, condition: Awaited) -> bool {
    node.instances.iter().all(|instance| match condition {
        Awaited::State(state) => instance.state == state,
        Awaited::Served => instance.master.is_some(),
        Awaited::Settled => {
            let is_ordinary = instance.hold.is_none() && instance.maintenance.is_none();
            instance.master.is_some() && is_ordinary && !instance.has_hooks
        }
    })
}
