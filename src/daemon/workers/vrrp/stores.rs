//! The processes that ask stores for leases, one for each takeover that has one: a store that hangs holds up no advert.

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
use crate::daemon::process::child::{Child, ChildEvent};
use crate::daemon::process::role::Role;
use crate::daemon::workers::etcd::cache::StoreCache;

/// Between two starts.
const PAUSE: Duration = Duration::from_secs(1);
/// How long the end of the daemon waits for a store to hear that a lease is returned. A mark that goes with it is worth the time
/// of the lease.
const LAST_WORDS: Duration = Duration::from_secs(1);
/// From an answer that does not help to the next try then.
const AGAIN: Duration = Duration::from_millis(100);

/// Those of the moment.
pub(super) struct Stores {
    clients: Vec<Client>,
    /// Leases that are returned when their addresses are gone.
    returned: Vec<ToStore>,
    /// Leases of which the store has yet to hear that they are returned with the mark of this node, for which others would
    /// switch it off.
    marked: Vec<ToStore>,
    /// For want of a process.
    unasked: VecDeque<Answer>,
    /// No process is started before.
    start_at: Instant,
    pub(super) tokens: Tokens,
    pub(super) cache: StoreCache,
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

type Process = Child<Request, Report>;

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
    /// Beside the adverts: to start a process takes the longer the more this one has in memory.
    starting: Option<Task<io::Result<Process>>>,
    process: Option<Process>,
    /// Questions for one that has not started yet.
    waiting: Vec<Request>,
    /// What it has yet to answer.
    open: Vec<(ToStore, Instant)>,
}

impl Client {
    /// Needs the runtime.
    fn start(question: &ToStore) -> Self {
        let start = || Child::start("store", &Role::Store, Stdio::null());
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

    fn ask(&mut self, request: Request) {
        self.store = request.query.store.clone();
        self.open.push((request.query.clone(), kernel::now()));
        match &mut self.process {
            Some(process) => process.order(&request),
            None => self.waiting.push(request),
        }
    }

    /// Fails if the process cannot be started. Cancel-safe.
    async fn next(&mut self) -> io::Result<ChildEvent<Report>> {
        if let Some(starting) = &mut self.starting {
            let started = starting.await;
            self.starting = None;
            let process = self.process.insert(started?);
            self.waiting.drain(..).for_each(|question| process.order(&question));
        }
        match &mut self.process {
            Some(process) => Ok(process.next().await),
            None => pending().await,
        }
    }
}

impl Stores {
    /// Asks; that a lease is returned is said by [`Self::addresses_are_gone`]. Needs the runtime.
    pub(super) fn ask(&mut self, question: ToStore) {
        if matches!(question.question, Question::Return(_)) {
            // It is asked again and again for as long as an address stays.
            self.returned.retain(|one| one.question != question.question);
            self.returned.push(question);
        } else {
            self.send(question);
        }
    }

    /// Everything that was ordered of addresses is done.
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
        // What it was asked last by other settings will not be answered; it ends by itself.
        self.clients.retain(|client| client.takeover != *takeover || client.store.access == *access);
        let is_overdue = |(query, sent): &(ToStore, Instant)| now.since(*sent) >= query.timeouts.hang();
        let hangs = |client: &Client| client.open.first().is_some_and(is_overdue);
        let purpose = Purpose::of(question.question);
        let is_it = |client: &Client| client.takeover == *takeover && client.purpose == purpose;
        if let Some(place) = self.clients.iter().position(is_it) {
            if !hangs(&self.clients[place]) {
                return Ok(&mut self.clients[place]);
            }
            warn!("({takeover}) the process that asks the store hangs; killing it");
            // Without the right to kill it: it ends when it finds its socket closed.
            self.clients.remove(place).process.iter_mut().for_each(Child::kill);
        }
        if now < self.start_at {
            return Err(io::Error::other("the last one has just died"));
        }
        self.clients.push(Client::start(question));
        self.clients.last_mut().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    /// Waits for an answer; for ever while nothing was asked. Cancel-safe.
    pub(super) async fn next(&mut self) -> Answer {
        loop {
            if let Some(answer) = self.unasked.pop_front() {
                return answer;
            }
            if self.clients.is_empty() {
                return pending().await;
            }
            let next = self.clients.iter_mut().map(|client| Box::pin(client.next()));
            let (event, place, _) = select_all(next).await;
            match event {
                Ok(ChildEvent::Report(report)) => {
                    if let Some(answer) = self.handle_report(place, report) {
                        return answer;
                    }
                }
                Ok(ChildEvent::Ended(status)) => self.has_ended(place, status),
                Err(error) => self.start_failed(place, &error),
            }
        }
    }

    /// Returns the answer to a query, if the report is one.
    fn handle_report(&mut self, place: usize, report: Report) -> Option<Answer> {
        let Client { takeover, store, open, has_answered, .. } = &mut self.clients[place];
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
    fn start_failed(&mut self, place: usize, error: &io::Error) {
        let Client { takeover, open, .. } = self.clients.remove(place);
        shortage::report(format_args!("({takeover}) Cannot start the etcd client process, retrying"), error);
        let reason = format!("cannot start the etcd client process: {}", shortage::describe(error));
        self.fail(open, &reason);
    }

    /// Handles the exit of a process. It exits by itself when it is idle or its files have changed.
    fn has_ended(&mut self, place: usize, status: ExitStatus) {
        let Client { takeover, open, has_answered, .. } = self.clients.remove(place);
        if !status.success() {
            warn!("({takeover}) the process that asks the store has died: {status}");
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

    /// At the end of the daemon: lets stores know what is returned.
    pub(super) async fn finish(&mut self) {
        self.addresses_are_gone();
        let patience = self.marked.iter().map(|one| one.store.ttl).max().unwrap_or(LAST_WORDS);
        let hang_timeout = self.marked.iter().map(|one| one.timeouts.hang()).max().unwrap_or(Duration::MAX);
        let all = async {
            // One that hangs is replaced when it is asked again.
            while timeout(hang_timeout, self.last_answers()).await.is_err() || !self.marked.is_empty() {
                sleep(AGAIN).await;
                std::mem::take(&mut self.marked).into_iter().for_each(|question| self.send(question));
            }
        };
        if timeout(patience, all).await.is_err() {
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

    /// Those on which it depends when others can take over: a lease may have been granted that nobody wants any more.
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
