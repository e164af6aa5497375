//! Starts and supervises the etcd client processes of each takeover. They are separate processes so that a
//! hanging etcd delays no advert.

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
use vrrpd_proto::engine::ToStore;
use vrrpd_proto::takeover::lease::{Answer, Finding, Question};
use vrrpd_sys::kernel;

use super::tokens::Tokens;
use crate::daemon::ipc::etcd::{Report, Request};
use crate::daemon::process::child::Child;
use crate::daemon::process::pid_files::ChildPidFile;
use crate::daemon::process::role::Role;
use crate::daemon::process::supervised::{Event, Supervised, WorkerKind};
use crate::daemon::workers::etcd::cache::StoreCache;

/// Delay before a client process is started after one has crashed.
//=> RESTART_DELAY
const PAUSE: Duration = Duration::from_secs(1);
/// How long a shutdown waits for etcd to confirm that a lease is revoked. If a fencing record must be deleted
/// with the lease, the shutdown waits for the lease TTL instead.
//=> SHUTDOWN_TIMEOUT
const LAST_WORDS: Duration = Duration::from_secs(1);
/// Delay between attempts to revoke a lease during shutdown.
//=> SHUTDOWN_RETRY_INTERVAL
const AGAIN: Duration = Duration::from_millis(100);

/// The running etcd client processes and their pending queries.
//=> EtcdClients
pub(super) struct Stores {
    clients: Vec<Client>,
    /// Lease revocations that wait until the VIPs have been removed.
    //=> held_revocations
    returned: Vec<ToStore>,
    /// Unconfirmed revocations that also delete this node's fencing record. Peers would fence this node if
    /// the record remained.
    //=> record_deletions
    marked: Vec<ToStore>,
    /// Failure responses for queries that no client process could send.
    //=> failed
    unasked: VecDeque<Answer>,
    /// No client process is started before this time.
    start_at: Instant,
    tokens: Tokens,
    cache: StoreCache,
}

impl Default for Stores {
    fn default() -> Self {
        Self {
            clients: Vec::new(),
            returned: Vec::new(),
            marked: Vec::new(),
            unasked: VecDeque::new(),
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

/// The queries that one client process handles. Each kind has its own process, so that a renewal never waits for the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    Lease,
    FencingRecords,
    Probe,
}

impl Purpose {
    fn of(question: Question) -> Self {
        match question {
            Question::Probe(_) => Self::Probe,
            _ if question.is_about_marks() => Self::FencingRecords,
            _ => Self::Lease,
        }
    }
}

struct Client {
    takeover: String,
    purpose: Purpose,
    /// The settings of the latest query. The process has read the files named in `access`.
    store: Arc<LeaseStore>,
    /// The process has answered at least one query.
    has_answered: bool,
    /// The process is spawned on a pool thread, because spawning takes longer the more memory this process
    /// has.
    starting: Option<Task<io::Result<Process>>>,
    process: Option<Process>,
    /// Requests that wait for the process to start.
    waiting: Vec<Request>,
    /// The unanswered queries, with the times at which they were sent.
    //=> unanswered
    open: Vec<(ToStore, Instant)>,
}

impl Client {
    /// Starts a client process for `question`. Must be called within the tokio runtime.
    fn start(question: &ToStore) -> Self {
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
            open: Vec::new(),
        }
    }

    //=> send
    fn ask(&mut self, request: Request) {
        self.store = request.query.store.clone();
        self.open.push((request.query.clone(), kernel::now()));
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

impl Stores {
    pub(super) fn tokens(&mut self) -> &mut Tokens {
        &mut self.tokens
    }

    pub(super) fn cache(&mut self) -> &mut StoreCache {
        &mut self.cache
    }

    /// Sends a query to etcd. A lease revocation is held back until [`Self::addresses_are_gone`]. Must be
    /// called within the tokio runtime.
    //=> query
    pub(super) fn ask(&mut self, question: ToStore) {
        if matches!(question.question, Question::Return(_)) {
            // The engine repeats the revocation for as long as a VIP remains.
            self.returned.retain(|one| one.question != question.question);
            self.returned.push(question);
        } else {
            self.send(question);
        }
    }

    /// Sends the held-back lease revocations. To be called once all queued address removals are complete and
    /// verified.
    //=> send_revocations
    pub(super) fn addresses_are_gone(&mut self) {
        std::mem::take(&mut self.returned).into_iter().for_each(|question| self.send(question));
    }

    fn send(&mut self, question: ToStore) {
        let (now, id) = (kernel::now(), question.id);
        if matches!(question.question, Question::Return(_)) {
            self.marked.retain(|one| one.question != question.question);
            self.marked.extend(question.mark.is_some().then(|| question.clone()));
        }
        let request = self.cache.request(question);
        match self.client(now, &request.query) {
            Ok(client) => client.ask(request),
            Err(error) => {
                let finding = Finding::Unknown(format!("no process can ask it: {error}"));
                self.unasked.push_back(Answer { to: id, sent: now, finding });
            }
        }
    }

    fn client(&mut self, now: Instant, question: &ToStore) -> io::Result<&mut Client> {
        let (takeover, access) = (&question.takeover, &question.store.access);
        // Drop the clients with outdated access settings. Their pending queries stay unanswered, and they
        // exit by themselves.
        self.clients.retain(|client| client.takeover != *takeover || client.store.access == *access);
        let is_overdue = |(query, sent): &(ToStore, Instant)| now.since(*sent) >= query.timeouts.hang();
        let hangs = |client: &Client| client.open.first().is_some_and(is_overdue);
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
    pub(super) async fn next(&mut self) -> Answer {
        loop {
            if let Some(answer) = self.unasked.pop_front() {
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
                Ok(Event::Exited(exit)) => self.has_ended(index, exit.status),
                Ok(Event::Hung | Event::RestartDue) => {}
                Err(error) => self.start_failed(index, &error),
            }
        }
    }

    /// Returns the answer to a query, if the report is one.
    fn handle_report(&mut self, index: usize, report: Report) -> Option<Answer> {
        let Client { takeover, store, open, has_answered, .. } = &mut self.clients[index];
        match report {
            Report::Answer(answer, token) => {
                if let Some(token) = token {
                    self.tokens.note(takeover, token);
                }
                *has_answered = true;
                open.retain(|(query, _)| query.id != answer.to);
                if answer.finding == Finding::Free {
                    self.marked.retain(|one| one.id != answer.to);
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
        let Client { takeover, open, .. } = self.clients.remove(index);
        shortage::report(format_args!("({takeover}) Cannot start the etcd client process, retrying"), error);
        let reason = format!("cannot start the etcd client process: {}", shortage::describe(error));
        self.fail(open, &reason);
    }

    /// Handles the exit of a process. It exits by itself when it is idle or its files have changed.
    //=> handle_exit
    fn has_ended(&mut self, index: usize, status: ExitStatus) {
        let Client { takeover, open, has_answered, .. } = self.clients.remove(index);
        if !status.success() {
            warn!("({takeover}) the etcd client process has died: {status}");
            self.start_at = kernel::now() + PAUSE;
        } else if has_answered {
            // These queries were sent while it was exiting, so it never read them.
            return open.into_iter().for_each(|(query, _)| self.send(query));
        }
        self.fail(open, "the etcd client process has died");
    }

    fn fail(&mut self, queries: Vec<(ToStore, Instant)>, reason: &str) {
        for (query, sent) in queries {
            self.unasked.push_back(Answer {
                to: query.id,
                sent,
                finding: Finding::Unknown(reason.to_owned()),
            });
        }
    }

    /// Revokes the leases at shutdown, and waits a limited time for etcd to confirm that.
    pub(super) async fn finish(&mut self) {
        self.addresses_are_gone();
        let limit = self.marked.iter().map(|one| one.store.ttl).max().unwrap_or(LAST_WORDS);
        let hang_timeout = self.marked.iter().map(|one| one.timeouts.hang()).max().unwrap_or(Duration::MAX);
        let all = async {
            // Sending a query again replaces a client process that hangs.
            while timeout(hang_timeout, self.last_answers()).await.is_err() || !self.marked.is_empty() {
                sleep(AGAIN).await;
                std::mem::take(&mut self.marked).into_iter().for_each(|question| self.send(question));
            }
        };
        if timeout(limit, all).await.is_err() {
            warn!("the store does not answer: others can take over when the lease has ended by itself");
        }
        for ToStore { takeover, mark, .. } in &self.marked {
            error!(
                "({takeover}) the store does not hear that nothing runs here any more: {} will be switched off when another \
                 node takes over",
                mark.as_deref().unwrap_or_default()
            );
        }
    }

    /// Waits for the responses that decide when a peer can take over: revocations, and acquisitions that may
    /// yet be granted.
    //=> await_lease_responses
    async fn last_answers(&mut self) {
        let matters = |question: &Question| matches!(question, Question::Take(_) | Question::Return(_));
        while self.clients.iter().flat_map(|client| &client.open).any(|(query, _)| matters(&query.question)) {
            self.next().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::{StoreAccess, StoreLoss};
    use vrrpd_proto::takeover::lease::{LeaseId, QuestionId, Timeouts};

    use super::*;

    #[tokio::test]
    //=> shutdown_waits_only_for_responses_that_affect_peers
    async fn the_end_of_the_daemon_waits_only_for_answers_that_matter_to_others() {
        for (question, is_awaited) in [(Question::Look, false), (Question::Return(LeaseId(7)), true)] {
            let (ttl, on_loss, access) = (Duration::from_secs(6), StoreLoss::Release, StoreAccess::default());
            let store = Arc::new(LeaseStore { servers: Vec::new(), hosts: Vec::new(), ttl, on_loss, access });
            let query = ToStore {
                takeover: "web".to_owned(),
                store: store.clone(),
                node: "192.0.2.1".to_owned(),
                id: QuestionId(1),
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
                open: vec![(query, kernel::now())],
            };
            let mut stores = Stores { clients: vec![client], ..Stores::default() };
            assert_eq!(timeout(LAST_WORDS / 2, stores.finish()).await.is_err(), is_awaited, "{question:?}");
        }
    }
}
