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
use crate::daemon::ipc::etcd::{Report, Request};
use crate::daemon::process::child::Child;
use crate::daemon::process::pid_files::ChildPidFile;
use crate::daemon::process::role::Role;
use crate::daemon::process::supervised::{Event, Supervised, WorkerKind};
use crate::daemon::workers::etcd::cache::StoreCache;

/// Delay before a client process is started after one has crashed.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// How long a shutdown waits for etcd to confirm that a lease is revoked. If a fencing record must be deleted
/// with the lease, the shutdown waits for the lease TTL instead.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Delay between attempts to revoke a lease during shutdown.
const SHUTDOWN_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The running etcd client processes and their pending queries.
pub(super) struct EtcdClients {
    clients: Vec<Client>,
    /// Lease revocations that wait until the VIPs have been removed.
    held_revocations: Vec<EtcdQuery>,
    /// Unconfirmed revocations that also delete this node's fencing record. Peers would fence this node if
    /// the record remained.
    record_deletions: Vec<EtcdQuery>,
    /// Failure responses for queries that no client process could send.
    failed: VecDeque<QueryReply>,
    /// No client process is started before this time.
    start_at: Instant,
    tokens: Tokens,
    cache: StoreCache,
}

impl Default for EtcdClients {
    fn default() -> Self {
        Self {
            clients: Vec::new(),
            held_revocations: Vec::new(),
            record_deletions: Vec::new(),
            failed: VecDeque::new(),
            start_at: Instant::ZERO,
            tokens: Tokens::default(),
            cache: StoreCache::default(),
        }
    }
}

/// The etcd client process. It starts on demand and sends no heartbeats: a hang shows as an overdue query.
struct EtcdClient;

impl WorkerKind for EtcdClient {
    type ToWorker = Request;
    type FromWorker = Report;
    const NAME: &'static str = "the etcd client process";

    fn spawn(&mut self) -> io::Result<Child<Request, Report>> {
        Child::spawn("store", &Role::Etcd, Stdio::null(), &[])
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
    fn of(question: Query) -> Self {
        match question {
            Query::Probe(_) => Self::Probe,
            _ if question.is_about_records() => Self::FencingRecords,
            _ => Self::Lease,
        }
    }
}

struct Client {
    takeover: String,
    purpose: Purpose,
    /// The lease settings of the latest query. The client process has read the credential files named in
    /// their `access` field.
    store: Arc<LeaseStore>,
    /// The process has answered at least one query.
    has_answered: bool,
    /// The task that spawns the client process. It runs on a pool thread, because spawning takes longer the
    /// more memory this process has.
    starting: Option<Task<io::Result<Process>>>,
    process: Option<Process>,
    /// Requests that wait for the process to start.
    waiting: Vec<Request>,
    /// The unanswered queries, with the times at which they were sent.
    unanswered: Vec<(EtcdQuery, Instant)>,
}

impl Client {
    /// Starts a client process for `question`. Must be called within the tokio runtime.
    fn start(question: &EtcdQuery) -> Self {
        let start = || {
            let mut process = Supervised::new(EtcdClient, ChildPidFile::default());
            process.try_start().map(|()| process)
        };
        Self {
            takeover: question.takeover.clone(),
            purpose: Purpose::of(question.question),
            store: question.store.clone(),
            has_answered: false,
            starting: Some(blocking::spawn_or_run(start)),
            process: None,
            waiting: Vec::new(),
            unanswered: Vec::new(),
        }
    }

    fn send(&mut self, request: Request) {
        self.store = request.query.store.clone();
        self.unanswered.push((request.query.clone(), kernel::now()));
        match &mut self.process {
            Some(process) => process.send(&request),
            None => self.waiting.push(request),
        }
    }

    /// Waits for the next message or the exit of the client process. Fails if it cannot be started.
    /// Cancel-safe.
    async fn next(&mut self) -> io::Result<Event<Report>> {
        if let Some(starting) = &mut self.starting {
            let started = starting.await;
            self.starting = None;
            let process = self.process.insert(started?);
            self.waiting.drain(..).for_each(|question| process.send(&question));
        }
        match &mut self.process {
            Some(process) => Ok(process.next().await),
            None => pending().await,
        }
    }
}

impl EtcdClients {
    pub(super) fn tokens(&mut self) -> &mut Tokens {
        &mut self.tokens
    }

    pub(super) fn cache(&mut self) -> &mut StoreCache {
        &mut self.cache
    }

    /// Sends a query to etcd. A lease revocation is held back until [`Self::send_revocations`]. Must be
    /// called within the tokio runtime.
    pub(super) fn query(&mut self, question: EtcdQuery) {
        if matches!(question.question, Query::Release(_)) {
            // The engine repeats the revocation for as long as a VIP remains.
            self.held_revocations.retain(|one| one.question != question.question);
            self.held_revocations.push(question);
        } else {
            self.send(question);
        }
    }

    /// Sends the held-back lease revocations. To be called once all queued address removals are complete and
    /// verified.
    pub(super) fn send_revocations(&mut self) {
        std::mem::take(&mut self.held_revocations).into_iter().for_each(|question| self.send(question));
    }

    fn send(&mut self, question: EtcdQuery) {
        let (now, id) = (kernel::now(), question.id);
        if matches!(question.question, Query::Release(_)) {
            self.record_deletions.retain(|one| one.question != question.question);
            self.record_deletions.extend(question.mark.is_some().then(|| question.clone()));
        }
        let request = self.cache.request(question);
        match self.client(now, &request.query) {
            Ok(client) => client.send(request),
            Err(error) => {
                let finding = Response::Failed(format!("no process can ask it: {error}"));
                self.failed.push_back(QueryReply { query_id: id, sent: now, response: finding });
            }
        }
    }

    fn client(&mut self, now: Instant, question: &EtcdQuery) -> io::Result<&mut Client> {
        let (takeover, access) = (&question.takeover, &question.store.access);
        // Drop the clients with outdated access settings. Their pending queries stay unanswered, and they
        // exit by themselves.
        self.clients.retain(|client| client.takeover != *takeover || client.store.access == *access);
        let is_overdue = |(query, sent): &(EtcdQuery, Instant)| now.since(*sent) >= query.timeouts.hang();
        let hangs = |client: &Client| client.unanswered.first().is_some_and(is_overdue);
        let purpose = Purpose::of(question.question);
        let is_match = |client: &Client| client.takeover == *takeover && client.purpose == purpose;
        if let Some(index) = self.clients.iter().position(is_match) {
            if !hangs(&self.clients[index]) {
                return Ok(&mut self.clients[index]);
            }
            warn!("({takeover}) the etcd client process hangs; killing it");
            // If the kill is not permitted, the process exits when it finds its socket closed.
            if let Some(mut process) = self.clients.remove(index).process {
                process.kill();
            }
        }
        if now < self.start_at {
            return Err(io::Error::other("the last one has just died"));
        }
        self.clients.push(Client::start(question));
        self.clients.last_mut().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    /// Waits for the next response; never completes while no query is pending. Cancel-safe.
    pub(super) async fn next(&mut self) -> QueryReply {
        loop {
            if let Some(answer) = self.failed.pop_front() {
                return answer;
            }
            if self.clients.is_empty() {
                return pending().await;
            }
            let next = self.clients.iter_mut().map(|client| Box::pin(client.next()));
            let (event, index, _) = select_all(next).await;
            match event {
                Ok(Event::Message(report)) => {
                    if let Some(answer) = self.handle_report(index, report) {
                        return answer;
                    }
                }
                Ok(Event::Exited(exit)) => self.handle_exit(index, exit.status),
                Ok(Event::Hung | Event::RestartDue) => {}
                Err(error) => self.start_failed(index, &error),
            }
        }
    }

    /// Handles a message from an etcd client process. Returns the reply to a query if the message contains
    /// one.
    fn handle_report(&mut self, index: usize, report: Report) -> Option<QueryReply> {
        let Client { takeover, store, unanswered: open, has_answered, .. } = &mut self.clients[index];
        match report {
            Report::Answer(answer, token) => {
                if let Some(token) = token {
                    self.tokens.record(takeover, token);
                }
                *has_answered = true;
                open.retain(|(query, _)| query.id != answer.query_id);
                if answer.response == Response::Free {
                    self.record_deletions.retain(|one| one.id != answer.query_id);
                }
                return Some(answer);
            }
            Report::Resolved(name, addresses) => self.cache.record_addresses(takeover, name, addresses),
            Report::LoggedIn(password) => self.cache.record_password(takeover, store, password),
            Report::Warning(text) => self.cache.warn(kernel::now(), takeover, &text),
        }
        None
    }

    /// Fails the pending requests. The next request tries to start the process again.
    fn start_failed(&mut self, index: usize, error: &io::Error) {
        let Client { takeover, unanswered: open, .. } = self.clients.remove(index);
        shortage::report(format_args!("({takeover}) Cannot start the etcd client process, retrying"), error);
        let reason = format!("cannot start the etcd client process: {}", shortage::describe(error));
        self.fail(open, &reason);
    }

    /// Handles the exit of an etcd client process, which exits by itself when it is idle or its credential
    /// files have changed.
    fn handle_exit(&mut self, index: usize, status: ExitStatus) {
        let Client { takeover, unanswered: open, has_answered, .. } = self.clients.remove(index);
        if !status.success() {
            warn!("({takeover}) the etcd client process has died: {status}");
            self.start_at = kernel::now() + RESTART_DELAY;
        } else if has_answered {
            // These queries were sent while it was exiting, so it never read them.
            return open.into_iter().for_each(|(query, _)| self.send(query));
        }
        self.fail(open, "the etcd client process has died");
    }

    fn fail(&mut self, queries: Vec<(EtcdQuery, Instant)>, reason: &str) {
        for (query, sent) in queries {
            self.failed.push_back(QueryReply {
                query_id: query.id,
                sent,
                response: Response::Failed(reason.to_owned()),
            });
        }
    }

    /// Revokes the leases at shutdown, and waits a limited time for etcd to confirm that.
    pub(super) async fn finish(&mut self) {
        self.send_revocations();
        let limit = self.record_deletions.iter().map(|one| one.store.ttl).max().unwrap_or(SHUTDOWN_TIMEOUT);
        let hang_timeout =
            self.record_deletions.iter().map(|one| one.timeouts.hang()).max().unwrap_or(Duration::MAX);
        let all = async {
            // Sending a query again replaces a client process that hangs.
            while timeout(hang_timeout, self.await_lease_responses()).await.is_err()
                || !self.record_deletions.is_empty()
            {
                sleep(SHUTDOWN_RETRY_INTERVAL).await;
                std::mem::take(&mut self.record_deletions)
                    .into_iter()
                    .for_each(|question| self.send(question));
            }
        };
        if timeout(limit, all).await.is_err() {
            warn!("the store does not answer: others can take over when the lease has ended by itself");
        }
        for EtcdQuery { takeover, mark, .. } in &self.record_deletions {
            error!(
                "({takeover}) the store does not hear that nothing runs here any more: {} will be switched off when another \
                 node takes over",
                mark.as_deref().unwrap_or_default()
            );
        }
    }

    /// Waits for the responses that decide when a peer can take over: revocations, and acquisitions that may
    /// yet be granted.
    async fn await_lease_responses(&mut self) {
        let matters = |question: &Query| matches!(question, Query::Acquire(_) | Query::Release(_));
        while self
            .clients
            .iter()
            .flat_map(|client| &client.unanswered)
            .any(|(query, _)| matters(&query.question))
        {
            self.next().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::{StoreAccess, StoreLoss};
    use vrrpd_proto::takeover::lease::{LeaseId, QueryId, Timeouts};

    use super::*;

    #[tokio::test]
    async fn shutdown_waits_only_for_responses_that_affect_peers() {
        for (question, is_awaited) in [(Query::ReadHolder, false), (Query::Release(LeaseId(7)), true)] {
            let (ttl, on_loss, access) = (Duration::from_secs(6), StoreLoss::Release, StoreAccess::default());
            let store = Arc::new(LeaseStore { servers: Vec::new(), hosts: Vec::new(), ttl, on_loss, access });
            let query = EtcdQuery {
                takeover: "web".to_owned(),
                store: store.clone(),
                node: "192.0.2.1".to_owned(),
                id: QueryId(1),
                question,
                mark: None,
                timeouts: Timeouts::for_ttl(ttl),
            };
            let client = Client {
                takeover: "web".to_owned(),
                purpose: Purpose::Lease,
                store,
                has_answered: false,
                starting: None,
                process: None,
                waiting: Vec::new(),
                unanswered: vec![(query, kernel::now())],
            };
            let mut stores = EtcdClients { clients: vec![client], ..EtcdClients::default() };
            assert_eq!(
                timeout(SHUTDOWN_TIMEOUT / 2, stores.finish()).await.is_err(),
                is_awaited,
                "{question:?}"
            );
        }
    }
}
