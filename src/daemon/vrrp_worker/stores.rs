//! The processes that ask stores for leases, one for each takeover that has one: a store that hangs holds up no advert.

use std::collections::VecDeque;
use std::future::pending;
use std::io;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use futures_util::future::select_all;
use tokio::time::{sleep, timeout};
use tracing::{error, warn};

use super::tokens::Tokens;
use crate::config::model::StoreAccess;
use crate::daemon::process::child::{Child, ChildEvent};
use crate::daemon::process::role::Role;
use crate::engine::ToStore;
use crate::kernel;
use crate::lease::{Answer, Finding, Question, QuestionId};
use crate::resources::blocking::{self, Task};
use crate::resources::shortage;
use crate::units::Instant;

/// A process that has not answered for so long is replaced when it is asked again: the address goes after 4 s.
const PATIENCE: Duration = Duration::from_millis(1_900);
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
}

impl Default for Stores {
    fn default() -> Self {
        let (clients, returned, marked) = (Vec::new(), Vec::new(), Vec::new());
        let tokens = Tokens::default();
        Self { clients, returned, marked, unasked: VecDeque::new(), start_at: Instant::ZERO, tokens }
    }
}

/// An answer, with the token of a lease that is ours.
type Said = (Answer, Option<u64>);
type Process = Child<ToStore, Said>;

struct Client {
    takeover: String,
    /// It asks about marks, and no renewal of the lease waits for it.
    is_for_marks: bool,
    /// It has read the files of this one.
    access: StoreAccess,
    /// Beside the adverts: to start a process takes the longer the more this one has in memory.
    starting: Option<Task<io::Result<Process>>>,
    process: Option<Process>,
    /// Questions for one that has not started yet.
    waiting: Vec<ToStore>,
    /// What it has yet to answer.
    open: Vec<(QuestionId, Question, Instant)>,
}

impl Client {
    /// Needs the runtime.
    fn start(question: &ToStore) -> Self {
        let start = || Child::start("store", &Role::Store, Stdio::null());
        Self {
            takeover: question.takeover.clone(),
            is_for_marks: question.question.is_about_marks(),
            access: question.store.access.clone(),
            starting: Some(blocking::spawn_or_run(start)),
            process: None,
            waiting: Vec::new(),
            open: Vec::new(),
        }
    }

    fn ask(&mut self, question: ToStore) {
        self.open.push((question.id, question.question, kernel::now()));
        match &mut self.process {
            Some(process) => process.order(&question),
            None => self.waiting.push(question),
        }
    }

    /// Fails if the process cannot be started. Cancel-safe.
    async fn next(&mut self) -> io::Result<ChildEvent<Said>> {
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
        match self.client(now, &question) {
            Ok(client) => client.ask(question),
            Err(error) => {
                let finding = Finding::Unknown(format!("no process can ask it: {error}"));
                self.unasked.push_back(Answer { to: id, sent: now, finding });
            }
        }
    }

    fn client(&mut self, now: Instant, question: &ToStore) -> io::Result<&mut Client> {
        let (takeover, access) = (&question.takeover, &question.store.access);
        // What it was asked last by other settings will not be answered; it ends by itself.
        self.clients.retain(|client| client.takeover != *takeover || client.access == *access);
        let hangs =
            |client: &Client| client.open.first().is_some_and(|(.., since)| now.since(*since) >= PATIENCE);
        let is_for_marks = question.question.is_about_marks();
        let is_it = |client: &Client| client.takeover == *takeover && client.is_for_marks == is_for_marks;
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
                Ok(ChildEvent::Report((answer, token))) => {
                    token
                        .into_iter()
                        .for_each(|token| self.tokens.note(&self.clients[place].takeover, token));
                    self.clients[place].open.retain(|(id, ..)| *id != answer.to);
                    if answer.finding == Finding::Free {
                        self.marked.retain(|one| one.id != answer.to);
                    }
                    return answer;
                }
                Ok(ChildEvent::Ended(status)) => self.has_ended(place, status),
                Err(error) => self.start_failed(place, &error),
            }
        }
    }

    /// Fails the pending requests. The next request tries to start the process again.
    fn start_failed(&mut self, place: usize, error: &io::Error) {
        let Client { takeover, open, .. } = self.clients.remove(place);
        shortage::report(format_args!("({takeover}) Cannot start the etcd client process, retrying"), error);
        let reason = format!("cannot start the etcd client process: {}", shortage::describe(error));
        let answer = |(to, _, sent)| Answer { to, sent, finding: Finding::Unknown(reason.clone()) };
        self.unasked.extend(open.into_iter().map(answer));
    }

    /// One that nobody has asked for a while ends by itself.
    fn has_ended(&mut self, place: usize, status: ExitStatus) {
        let (now, Client { takeover, open, .. }) = (kernel::now(), self.clients.remove(place));
        if !status.success() {
            warn!("({takeover}) the process that asks the store has died: {status}");
            self.start_at = now + PAUSE;
        }
        let finding = || Finding::Unknown("the process that asks it has died".to_owned());
        self.unasked.extend(open.into_iter().map(|(to, _, sent)| Answer { to, sent, finding: finding() }));
    }

    /// At the end of the daemon: lets stores know what is returned.
    pub(super) async fn finish(&mut self) {
        self.addresses_are_gone();
        let patience = self.marked.iter().map(|one| one.store.ttl).max().unwrap_or(LAST_WORDS);
        let all = async {
            // One that hangs is replaced when it is asked again.
            while timeout(PATIENCE, self.last_answers()).await.is_err() || !self.marked.is_empty() {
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
        while self.clients.iter().flat_map(|client| &client.open).any(|(_, question, _)| matters(question)) {
            self.next().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lease::LeaseId;

    #[tokio::test]
    async fn the_end_of_the_daemon_waits_only_for_answers_that_matter_to_others() {
        for (question, is_awaited) in [(Question::Look, false), (Question::Return(LeaseId(7)), true)] {
            let client = Client {
                takeover: "web".to_owned(),
                is_for_marks: false,
                access: StoreAccess::default(),
                starting: None,
                process: None,
                waiting: Vec::new(),
                open: vec![(QuestionId(1), question, kernel::now())],
            };
            let mut stores = Stores { clients: vec![client], ..Stores::default() };
            assert_eq!(timeout(LAST_WORDS / 2, stores.finish()).await.is_err(), is_awaited, "{question:?}");
        }
    }
}
