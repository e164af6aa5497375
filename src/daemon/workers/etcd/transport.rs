//! Sends HTTP requests to etcd, trying one endpoint after another until one of them responds.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use vrrpd_model::config::{HostPort, LeaseStore};
use vrrpd_model::units::Instant;
use vrrpd_proto::takeover::lease::Timeouts;
use vrrpd_proto::takeover::lease::etcd::{self, Reply, login};
use vrrpd_sys::checker::{TlsError, VerifyingClient, parse_http_response};
use vrrpd_sys::kernel;

use super::resolver::Resolver;
use crate::daemon::ipc::etcd::{FromClient, HostAddresses};

/// Connect timeout for the first attempt at each endpoint, so that a dead host costs little.
const FAST_CONNECT_TIMEOUT: Duration = Duration::from_millis(100);
/// Longest wait for a DNS lookup after all known etcd addresses have failed. It is short, because those may recover.
const LOOKUP_GRACE: Duration = Duration::from_millis(100);
/// Maximum size of an etcd response in bytes. Normal responses have a few hundred.
const MAX_RESPONSE: usize = 64 * 1024;

/// One address of an etcd member.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Endpoint {
    address: SocketAddr,
    /// The etcd endpoint's configured host name, if any, without a trailing dot.
    name: Option<String>,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(f, "{name} ({})", self.address),
            None => self.address.fmt(f),
        }
    }
}

/// Why an attempt at one endpoint failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error(transparent)]
    Connection(#[from] io::Error),
    /// One side did not accept the other's certificate or TLS version.
    #[error(transparent)]
    Tls(TlsError),
    #[error("the response is not HTTP")]
    NotHttp,
    #[error(transparent)]
    Response(etcd::Error),
}

/// The error when no etcd endpoint responded to a request.
#[derive(Debug, thiserror::Error)]
struct Unreachable {
    /// The etcd endpoint with the most informative failure, and that failure; `None` if no endpoint was tried.
    attempt: Option<(Endpoint, Failure)>,
    /// Why a host name has no address.
    lookup: Option<String>,
}

impl fmt::Display for Unreachable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.attempt, &self.lookup) {
            (Some((endpoint, failure)), Some(lookup)) => write!(f, "{endpoint}: {failure}; {lookup}"),
            (Some((endpoint, failure)), None) => write!(f, "{endpoint}: {failure}"),
            (None, Some(lookup)) => f.write_str(lookup),
            (None, None) => f.write_str("timed out"),
        }
    }
}

/// The endpoints of one etcd cluster.
pub(super) struct Transport {
    store: Arc<LeaseStore>,
    tls: Option<VerifyingClient>,
    /// The TLS files that worked last. They are the fallback until a request has succeeded with the current ones.
    previous_tls: Option<VerifyingClient>,
    /// Why the latest response needed `previous_tls`, if it did.
    tls_mismatch: Option<Failure>,
    resolver: Resolver,
    /// The etcd endpoints in the order in which they are tried. An endpoint that fails moves to the back.
    endpoints: VecDeque<Endpoint>,
    /// The member that answered last, in this process or an earlier one.
    last_member: Option<SocketAddr>,
    /// The cluster ID that responses must have. If the query names none, its first response sets it.
    cluster: Option<u64>,
    timeouts: Timeouts,
    /// When the current query times out.
    deadline: Instant,
    /// Whether the current etcd query renews a lease, and therefore must not wait for a DNS lookup.
    is_renewal: bool,
    /// The latest request failed, and TLS was the cause at one endpoint or more.
    has_tls_error: bool,
}

impl Transport {
    pub(super) fn new(store: Arc<LeaseStore>, tls: Option<VerifyingClient>, resolver: Resolver) -> Self {
        Self {
            timeouts: Timeouts::for_ttl(store.ttl),
            store,
            tls,
            previous_tls: None,
            tls_mismatch: None,
            resolver,
            endpoints: VecDeque::new(),
            last_member: None,
            cluster: None,
            deadline: Instant::ZERO,
            is_renewal: false,
            has_tls_error: false,
        }
    }

    /// Sets the TLS files to use while the current ones do not match etcd's, as during the rotation of a CA.
    pub(super) fn with_previous_tls(self, previous_tls: Option<VerifyingClient>) -> Self {
        Self { previous_tls, ..self }
    }

    /// Sets the member to try first. An address that is not configured is ignored.
    pub(super) fn with_last_member(self, last_member: Option<SocketAddr>) -> Self {
        Self { last_member, ..self }
    }

    pub(super) fn last_member(&self) -> Option<SocketAddr> {
        self.last_member
    }

    /// Returns why the current TLS files failed, if the latest response was received with the previous ones.
    pub(super) fn tls_mismatch(&self) -> Option<&Failure> {
        self.tls_mismatch.as_ref()
    }

    /// Starts an etcd query, whose HTTP requests share one deadline.
    pub(super) fn begin(
        &mut self,
        store: &Arc<LeaseStore>,
        cached: &HostAddresses,
        cluster: Option<u64>,
        timeouts: Timeouts,
        is_renewal: bool,
    ) {
        self.cluster = cluster;
        self.store = store.clone();
        self.timeouts = timeouts;
        self.deadline = kernel::now() + timeouts.total();
        self.is_renewal = is_renewal;
        self.resolver.configure(&store.hosts, cached);
        self.resolver.refresh();
    }

    /// Returns the ID of the etcd cluster, if the current query named it or has received a response.
    pub(super) fn cluster(&self) -> Option<u64> {
        self.cluster
    }

    /// Whether the latest request failed because of TLS.
    pub(super) fn has_tls_error(&self) -> bool {
        self.has_tls_error
    }

    /// Whether a host name lookup is in progress.
    pub(super) fn is_resolving(&self) -> bool {
        self.resolver.is_busy()
    }

    /// Takes the results of host name lookups that have not been sent to the VRRP process yet.
    pub(super) fn take_reports(&mut self) -> Vec<FromClient> {
        self.resolver.collect(Duration::ZERO);
        self.resolver.take_reports()
    }

    /// Sends a request and returns the first valid response. Each endpoint gets two attempts, if the deadline allows.
    pub(super) fn post(&mut self, path: &str, body: &str, token: Option<&str>) -> Result<Reply, etcd::Error> {
        self.has_tls_error = false;
        self.resolver.collect(Duration::ZERO);
        self.update_endpoints();
        let mut error: Option<(Endpoint, Failure)> = None;
        let mut attempts = 0;
        while let Some(endpoint) = self.next_endpoint(&mut attempts) {
            let is_first_round = attempts <= self.endpoints.len();
            let failure = match self.attempt(&endpoint, is_first_round, path, body, token) {
                Ok(reply) => {
                    self.has_tls_error = false;
                    self.last_member = Some(endpoint.address);
                    return Ok(reply);
                }
                Err(failure) => failure,
            };
            self.has_tls_error |= matches!(failure, Failure::Tls(_));
            // The error of a member that responded says more than that of one that is down.
            let is_down = |failure: &Failure| matches!(failure, Failure::Connection(_));
            if !is_down(&failure) || error.as_ref().is_none_or(|(_, earlier)| is_down(earlier)) {
                error = Some((endpoint, failure));
            }
            self.endpoints.rotate_left(1);
            self.resolver.retry(false);
            if self.resolver.collect(Duration::ZERO) {
                self.update_endpoints();
                attempts = 0;
            }
        }
        Err(etcd::Error::Transport(Box::new(Unreachable { attempt: error, lookup: self.resolver.error() })))
    }

    /// Returns the etcd endpoint to try next, and increments `attempts`. When all endpoints have failed,
    /// waits for a DNS lookup to find others.
    fn next_endpoint(&mut self, attempts: &mut usize) -> Option<Endpoint> {
        let remaining = self.deadline.since(kernel::now());
        if remaining.is_zero() {
            return None;
        }
        if *attempts >= 2 * self.endpoints.len() {
            self.resolver.retry(!self.is_renewal || self.endpoints.is_empty());
            let wait = if self.endpoints.is_empty() { remaining } else { remaining.min(LOOKUP_GRACE) };
            if !self.resolver.collect(wait) {
                return None;
            }
            self.update_endpoints();
            *attempts = 0;
        }
        *attempts += 1;
        self.endpoints.front().cloned()
    }

    /// Updates the endpoint list from the configuration and the resolved addresses. Endpoints that remain
    /// keep their order, so the current endpoint stays first.
    fn update_endpoints(&mut self) {
        let mut current: Vec<_> =
            self.store.servers.iter().map(|address| Endpoint { address: *address, name: None }).collect();
        for HostPort { name, port } in &self.store.hosts {
            current.extend(self.resolver.addresses(name).iter().map(|ip| Endpoint {
                address: SocketAddr::new(*ip, *port),
                name: Some(name.trim_end_matches('.').to_owned()),
            }));
        }
        self.endpoints.retain(|endpoint| current.contains(endpoint));
        for endpoint in current {
            if self.endpoints.contains(&endpoint) {
                continue;
            }
            if self.last_member == Some(endpoint.address) {
                self.endpoints.push_front(endpoint);
            } else {
                self.endpoints.push_back(endpoint);
            }
        }
    }

    /// Sends the request to one endpoint. It uses HTTP/1.0, so the response ends with the connection.
    fn attempt(
        &mut self,
        Endpoint { address, name }: &Endpoint,
        is_first_round: bool,
        path: &str,
        body: &str,
        token: Option<&str>,
    ) -> Result<Reply, Failure> {
        let timeout = match path {
            // Verifying a password is expensive, and a retry would only add to etcd's load.
            login::PATH => self.timeouts.total(),
            _ if etcd::is_write(path) => self.timeouts.write(),
            _ => self.timeouts.read(),
        };
        let connect_timeout = if is_first_round { FAST_CONNECT_TIMEOUT } else { self.timeouts.read() };
        let deadline = self.deadline;
        let connect = || Connection::open(*address, connect_timeout, deadline.min(kernel::now() + timeout));
        let host =
            name.as_ref().map_or_else(|| address.to_string(), |name| format!("{name}:{}", address.port()));
        let token = token.map(|token| format!("Authorization: {token}\r\n")).unwrap_or_default();
        // Without `Accept`, etcd 3.4 attributes the request to the CommonName of its own certificate.
        let request = format!(
            "POST {path} HTTP/1.0\r\nHost: {host}\r\nAccept: application/json\r\nContent-Type: application/json\r\n\
             {token}Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let Some(tls) = &self.tls else {
            return parse_response(&connect()?.request(request.as_bytes())?, &mut self.cluster);
        };
        let server = name.clone().unwrap_or_else(|| address.ip().to_string());
        let mut send = |tls| {
            parse_response(&connect()?.request_over_tls(tls, &server, request.as_bytes())?, &mut self.cluster)
        };
        match (send(tls), &self.previous_tls) {
            (Ok(reply), _) => {
                self.previous_tls = None;
                self.tls_mismatch = None;
                Ok(reply)
            }
            (Err(failure @ Failure::Connection(_)), _) | (Err(failure), None) => Err(failure),
            // etcd may also reject a client certificate by closing the connection, or with an HTTP error.
            (Err(failure), Some(previous)) => {
                // If the previous certificates fail too, report the error of the current ones, which are on disk.
                let Ok(reply) = send(previous) else { return Err(failure) };
                self.tls_mismatch = Some(failure);
                Ok(reply)
            }
        }
    }
}

/// Parses an HTTP response, which must come from the etcd cluster with the ID `cluster`.
pub(crate) fn parse_response(response: &[u8], cluster: &mut Option<u64>) -> Result<Reply, Failure> {
    let (status, page) = parse_http_response(response).ok_or(Failure::NotHttp)?;
    // A streaming response can contain several JSON values. The first one answers the request.
    let first = serde_json::Deserializer::from_slice(page).into_iter().next().and_then(Result::ok);
    let text = || Value::String(String::from_utf8_lossy(page).into_owned());
    let body = first.filter(Value::is_object).unwrap_or_else(text);
    etcd::check_response((status, body), cluster).map_err(Failure::Response)
}

/// A TCP connection with a deadline and a limit on the bytes received.
struct Connection {
    stream: TcpStream,
    deadline: Instant,
    received: usize,
}

impl Connection {
    fn open(address: SocketAddr, connect_timeout: Duration, deadline: Instant) -> io::Result<Self> {
        let remaining = remaining(deadline)?;
        let stream = TcpStream::connect_timeout(&address, connect_timeout.min(remaining))?;
        stream.set_nodelay(true)?;
        stream.set_write_timeout(Some(remaining))?;
        Ok(Self { stream, deadline, received: 0 })
    }

    fn request(&mut self, request: &[u8]) -> io::Result<Vec<u8>> {
        let mut response = self.exchange(request)?;
        loop {
            let more = self.exchange(&[])?;
            if more.is_empty() {
                return Ok(response);
            }
            response.extend(more);
        }
    }

    fn request_over_tls(
        &mut self,
        tls: &VerifyingClient,
        server: &str,
        request: &[u8],
    ) -> Result<Vec<u8>, Failure> {
        let mut is_broken = false;
        let response =
            tls.request(server, request, &mut |bytes| self.exchange(bytes).inspect_err(|_| is_broken = true));
        response.map_err(|error| if is_broken { io::Error::other(error).into() } else { Failure::Tls(error) })
    }

    /// Sends `bytes` and returns the next bytes received, or none if the server has closed the connection.
    fn exchange(&mut self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        self.stream.write_all(bytes)?;
        if self.received > MAX_RESPONSE {
            return Err(io::Error::other("the response is too long"));
        }
        self.stream.set_read_timeout(Some(remaining(self.deadline)?))?;
        let mut part = vec![0; 4096];
        let count = self.stream.read(&mut part).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => io::ErrorKind::TimedOut.into(),
            _ => error,
        })?;
        part.truncate(count);
        self.received += count;
        Ok(part)
    }
}

fn remaining(deadline: Instant) -> io::Result<Duration> {
    let time = deadline.since(kernel::now());
    if time.is_zero() { Err(io::ErrorKind::TimedOut.into()) } else { Ok(time) }
}

#[cfg(test)]
pub(super) mod tests;
