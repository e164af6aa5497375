//! Starts and supervises the etcd client processes of each `vrrp_takeover` block. They are separate processes
//! so that a hanging etcd delays no advert.

use std::collections::VecDeque;
use std::future::pending;
use std::io;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use tokio::time::{sleep, timeout};
use tracing::{error, warn};
use vrrpd_host::resources::blocking::{self, Task};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::LeaseStore;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::EtcdQuery;
use vrrpd_proto::takeover::lease::{Query, QueryReply, Response};
use vrrpd_sys::kernel;

use super::tokens::Tokens;
use crate::daemon::ipc::etcd::{FromClient, Request};
use crate::daemon::process::confinement::Confinement;
use crate::daemon::process::pid_files::ChildPidFile;
use crate::daemon::subprocess::child::Child;
use crate::daemon::subprocess::role::Role;
use crate::daemon::subprocess::supervised::{Event, Supervised, WorkerKind};
use crate::daemon::workers::etcd::cache::EtcdCache;

/// Delay before a client process is started after one has crashed.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// How long a shutdown waits for etcd to confirm that a lease is revoked. If a fencing record must be deleted
/// with the lease, the shutdown waits for the lease TTL instead.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Delay between attempts to revoke a lease during shutdown.
const SHUTDOWN_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The running etcd client processes and their pending queries.
pub(super) struct EtcdClients {
    confinement: Confinement,
    clients: Vec<Client>,
    /// Lease revocations that wait until the VIPs have been removed.
    held_revocations: Vec<EtcdQuery>,
    /// Unconfirmed revocations that also delete this node's fencing record. Peers would fence this node if
    /// the record remained.
    record_deletions: Vec<EtcdQuery>,
    /// Replies to etcd queries that [`Self::next`] has not returned yet.
    replies: VecDeque<QueryReply>,
    /// No client process is started before this time.
    start_at: Instant,
    tokens: Tokens,
    cache: EtcdCache,
}

/// The etcd client process, which is started on demand. It sends no heartbeats; a query timeout detects a hang.
struct EtcdClient(Confinement);

impl WorkerKind for EtcdClient {
    type ToWorker = Request;
    type FromWorker = FromClient;
    const NAME: &'static str = "the etcd client process";

    fn spawn(&mut self) -> io::Result<Child<Request, FromClient>> {
        Child::spawn("store", &Role::Etcd(self.0), Stdio::null(), &[]).map(Child::untrusted)
    }
}

type Process = Supervised<EtcdClient>;

/// The kind of query that an etcd client process handles. Each kind has its own process, so that a lease
/// renewal never waits for other queries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    Lease,
    FencingRecords,
    Probe,
}

impl Purpose {
    fn of(query: &EtcdQuery) -> Self {
        match query.query {
            Query::Probe(_) => Self::Probe,
            other if other.is_about_records() => Self::FencingRecords,
            _ => Self::Lease,
        }
    }
}

struct Client {
    takeover: String,
    purpose: Purpose,
    confinement: Confinement,
    /// The lease settings of the latest etcd query. Their `access` field names the credential files that the client
    /// process has read.
    store: Arc<LeaseStore>,
    /// The etcd client process has answered at least one query.
    has_answered: bool,
    /// The task that spawns the etcd client process. It runs on a pool thread, because spawning is slow when the parent
    /// has much memory.
    starting: Option<Task<io::Result<Process>>>,
    process: Option<Process>,
    /// Requests that are queued until the etcd client process has started.
    waiting: Vec<Request>,
    /// The unanswered queries, with the times at which they were sent.
    unanswered: Vec<(EtcdQuery, Instant)>,
}

impl Client {
    /// Starts an etcd client process for `query`. Must be called within the tokio runtime.
    fn start(query: &EtcdQuery, confinement: Confinement) -> Self {
        let start = move || {
            let mut process = Supervised::new(EtcdClient(confinement), ChildPidFile::default());
            process.try_start().map(|()| process)
        };
        Self {
            takeover: query.takeover.clone(),
            purpose: Purpose::of(query),
            confinement,
            store: query.etcd.clone(),
            has_answered: false,
            starting: Some(blocking::spawn_or_run(start)),
            process: None,
            waiting: Vec::new(),
            unanswered: Vec::new(),
        }
    }

    fn send(&mut self, mut request: Request) {
        if self.has_answered {
            // Only a new process uses the files, and a CA bundle is large.
            request.previous_tls_files = None;
        }
        self.store = request.query.etcd.clone();
        self.unanswered.push((request.query.clone(), kernel::now()));
        match &mut self.process {
            Some(process) => process.send(&request),
            None => self.waiting.push(request),
        }
    }

    /// Waits for a message from the etcd client process, or for its exit. Fails if the process cannot be started.
    /// Cancel-safe.
    async fn next(&mut self) -> io::Result<Event<FromClient>> {
        if let Some(starting) = &mut self.starting {
            let started = starting.await;
            self.starting = None;
            let process = self.process.insert(started?);
            for request in self.waiting.drain(..) {
                process.send(&request);
            }
        }
        match &mut self.process {
            Some(process) => Ok(process.next().await),
            None => pending().await,
        }
    }
}

impl EtcdClients {
    pub(super) fn new(confinement: Confinement) -> Self {
        Self {
            confinement,
            clients: Vec::new(),
            held_revocations: Vec::new(),
            record_deletions: Vec::new(),
            replies: VecDeque::new(),
            start_at: Instant::default(),
            tokens: Tokens::default(),
            cache: EtcdCache::default(),
        }
    }

    /// Sets the confinement of the client processes. A running one is replaced at its next query.
    pub(super) fn set_confinement(&mut self, confinement: Confinement) {
        self.confinement = confinement;
    }

    pub(super) fn tokens(&mut self) -> &mut Tokens {
        &mut self.tokens
    }

    pub(super) fn cache(&mut self) -> &mut EtcdCache {
        &mut self.cache
    }

    /// Sends a query to etcd. A lease revocation is held back until [`Self::send_revocations`]. Must be
    /// called within the tokio runtime.
    pub(super) fn query(&mut self, query: EtcdQuery) {
        if matches!(query.query, Query::Release(_)) {
            // The engine repeats the revocation for as long as a VIP remains.
            self.held_revocations.retain(|one| one.query != query.query);
            self.held_revocations.push(query);
        } else {
            self.send(query);
        }
    }

    /// Sends the held-back lease revocations. To be called once all queued address removals are complete and
    /// verified.
    pub(super) fn send_revocations(&mut self) {
        for query in std::mem::take(&mut self.held_revocations) {
            self.send(query);
        }
    }

    fn send(&mut self, query: EtcdQuery) {
        let now = kernel::now();
        if matches!(query.query, Query::Release(_)) {
            self.record_deletions.retain(|one| one.query != query.query);
            self.record_deletions.extend(query.fencing_name.is_some().then(|| query.clone()));
        }
        let request = self.cache.request(query);
        match self.client(now, &request.query) {
            Ok(client) => client.send(request),
            Err(error) => self
                .fail(vec![(request.query, now)], &format!("no etcd client process is available: {error}")),
        }
    }

    fn client(&mut self, now: Instant, query: &EtcdQuery) -> io::Result<&mut Client> {
        let (takeover, access) = (&query.takeover, &query.etcd.access);
        // Drop the clients with outdated access settings. Their pending queries stay unanswered, and they
        // exit by themselves.
        self.clients.retain(|client| client.takeover != *takeover || client.store.access == *access);
        self.clients.retain(|client| client.confinement == self.confinement || !client.unanswered.is_empty());
        let is_overdue = |(query, sent): &(EtcdQuery, Instant)| now.since(*sent) >= query.timeouts.hang();
        let hangs = |client: &Client| client.unanswered.first().is_some_and(is_overdue);
        let purpose = Purpose::of(query);
        let is_match = |client: &Client| client.takeover == *takeover && client.purpose == purpose;
        if let Some(index) = self.clients.iter().position(is_match) {
            if !hangs(&self.clients[index]) {
                return Ok(&mut self.clients[index]);
            }
            warn!("({takeover}) the etcd client process is not responding; killing it");
            // If the kill is not permitted, the process exits when it finds its socket closed.
            if let Some(mut process) = self.clients.remove(index).process {
                process.kill();
            }
        }
        if now < self.start_at {
            return Err(io::Error::other("the previous etcd client process has just exited"));
        }
        self.clients.push(Client::start(query, self.confinement));
        self.clients.last_mut().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    /// Waits for the next etcd response; never completes while no query is pending. Cancel-safe.
    pub(super) async fn next(&mut self) -> QueryReply {
        loop {
            if let Some(reply) = self.replies.pop_front() {
                return reply;
            }
            if self.clients.is_empty() {
                return pending().await;
            }
            let next = self.clients.iter_mut().map(|client| Box::pin(client.next()));
            let (event, index, _) = select_all(next).await;
            match event {
                Ok(Event::Message(report)) => self.handle_report(index, report),
                Ok(Event::Exited(exit)) => self.handle_exit(index, exit.status),
                Ok(Event::Hung | Event::RestartDue) => {}
                Err(error) => self.start_failed(index, &error),
            }
        }
    }

    fn handle_report(&mut self, index: usize, report: FromClient) {
        let Client { takeover, store, unanswered, has_answered, .. } = &mut self.clients[index];
        match report {
            FromClient::Reply { reply, token, used_fallback } => {
                if !matches!(reply.response, Response::Failed(_)) {
                    self.cache.record_fallback(takeover, used_fallback);
                }
                if let Some(token) = token {
                    self.tokens.record(takeover, token);
                }
                *has_answered = true;
                unanswered.retain(|(query, _)| query.id != reply.query_id);
                if reply.response == Response::Free {
                    self.record_deletions.retain(|one| one.id != reply.query_id);
                }
                self.replies.push_back(reply);
            }
            FromClient::Resolved(name, addresses) => self.cache.record_addresses(takeover, name, addresses),
            FromClient::Cluster(id) => {
                // Not `store`: a reload may have changed the endpoints while this query was running.
                if let Some((query, _)) = unanswered.first() {
                    self.cache.record_cluster(&query.etcd, id);
                }
            }
            FromClient::Member(member) => self.cache.record_member(store, member),
            FromClient::LoggedIn(password) => self.cache.record_password(takeover, store, password),
            FromClient::TlsAccepted(files) => self.cache.record_tls_files(takeover, store, files),
            FromClient::Warning(text) => self.cache.warn(kernel::now(), takeover, &text),
        }
    }

    /// Fails the pending queries of an etcd client process that could not be started. The next query tries to
    /// start the process again.
    fn start_failed(&mut self, index: usize, error: &io::Error) {
        let Client { takeover, unanswered, .. } = self.clients.remove(index);
        shortage::report(format_args!("({takeover}) Cannot start the etcd client process, retrying"), error);
        let reason = format!("cannot start the etcd client process: {}", shortage::describe(error));
        self.fail(unanswered, &reason);
    }

    /// Handles the exit of an etcd client process, which exits by itself when it is idle or its credential
    /// files have changed.
    fn handle_exit(&mut self, index: usize, status: ExitStatus) {
        let Client { takeover, purpose, unanswered, has_answered, .. } = self.clients.remove(index);
        if !status.success() {
            warn!("({takeover}) the etcd client process has died: {status}");
            // Probes have their own interval, and must not delay the acquisition of a lease.
            if purpose != Purpose::Probe {
                self.start_at = kernel::now() + RESTART_DELAY;
            }
        } else if has_answered {
            // These queries were sent while it was exiting, so it never read them.
            return unanswered.into_iter().for_each(|(query, _)| self.send(query));
        }
        self.fail(unanswered, "the etcd client process has died");
    }

    fn fail(&mut self, queries: Vec<(EtcdQuery, Instant)>, reason: &str) {
        for (query, sent) in queries {
            let response = Response::Failed(reason.to_owned());
            self.replies.push_back(QueryReply { query_id: query.id, sent, response });
        }
    }

    /// Revokes the leases at shutdown, and waits a limited time for etcd to confirm that.
    pub(super) async fn finish(&mut self) {
        self.send_revocations();
        let limit = self.record_deletions.iter().map(|one| one.etcd.ttl).max().unwrap_or(SHUTDOWN_TIMEOUT);
        let hang_timeout =
            self.record_deletions.iter().map(|one| one.timeouts.hang()).max().unwrap_or(Duration::MAX);
        let all = async {
            // Sending a query again replaces a client process that hangs.
            while timeout(hang_timeout, self.await_lease_responses()).await.is_err()
                || !self.record_deletions.is_empty()
            {
                sleep(SHUTDOWN_RETRY_INTERVAL).await;
                for query in std::mem::take(&mut self.record_deletions) {
                    self.send(query);
                }
            }
        };
        if timeout(limit, all).await.is_err() {
            warn!(
                "cannot revoke the lease, because etcd does not respond; another node can take over when the \
                 lease expires"
            );
        }
        for EtcdQuery { takeover, fencing_name: mark, .. } in &self.record_deletions {
            error!(
                "({takeover}) cannot delete the fencing record in etcd, so node {} will be fenced when another \
                 node takes over",
                mark.as_deref().unwrap_or_default()
            );
        }
    }

    /// Waits for etcd to answer the pending lease revocations and acquisitions, which decide when a peer can take over.
    async fn await_lease_responses(&mut self) {
        let matters =
            |(query, _): &(EtcdQuery, _)| matches!(query.query, Query::Acquire(_) | Query::Release(_));
        while self.clients.iter().any(|client| client.unanswered.iter().any(matters)) {
            self.next().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use vrrpd_model::config::{StoreAccess, StoreLoss};
    use vrrpd_proto::takeover::lease::{LeaseId, QueryId, Timeouts};

    use super::*;

    #[tokio::test]
    async fn shutdown_waits_only_for_responses_that_affect_peers() {
        for (kind, is_awaited) in [(Query::ReadHolder, false), (Query::Release(LeaseId(7)), true)] {
            let (ttl, on_loss, access) = (Duration::from_secs(6), StoreLoss::Release, StoreAccess::default());
            let store = Arc::new(LeaseStore { servers: Vec::new(), hosts: Vec::new(), ttl, on_loss, access });
            let query = EtcdQuery {
                takeover: "web".to_owned(),
                etcd: store.clone(),
                node: "192.0.2.1".to_owned(),
                id: QueryId(1),
                query: kind,
                fencing_name: None,
                timeouts: Timeouts::for_ttl(ttl),
            };
            let client = Client {
                takeover: "web".to_owned(),
                purpose: Purpose::Lease,
                confinement: Confinement::default(),
                store,
                has_answered: false,
                starting: None,
                process: None,
                waiting: Vec::new(),
                unanswered: vec![(query, kernel::now())],
            };
            let mut clients =
                EtcdClients { clients: vec![client], ..EtcdClients::new(Confinement::default()) };
            let (started, mut finish) = (kernel::now(), Box::pin(clients.finish()));
            assert_eq!(finish.as_mut().now_or_never().is_none(), is_awaited, "{kind:?}");
            if is_awaited {
                finish.await;
                assert!(kernel::now().since(started) >= SHUTDOWN_TIMEOUT / 2);
            }
        }
    }
}
