//! Answers who connects, however slow or odd they are.

use std::cell::{Cell, Ref, RefCell};
use std::io;
use std::rc::Rc;
use std::time::Duration;

use chrono::Utc;
use nix::unistd::geteuid;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{Notify, broadcast, mpsc, watch};
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::MetricNames;
use vrrpd_proto::balancer::{Part, Turn};
use vrrpd_proto::vrrp::Rejection;

use super::dbus::InstanceEvent;
use super::http::{self, Answer};
use super::pages::{self, Asked, Awaited, Open};
use super::snmp::{Told, group_changed};
use super::sought::{Seeking, Sought};
use super::view::{Change, Node};
use super::visitors::{Visit, Visitor, Visitors};
use super::{Changed, Description, board, metrics, page};

/// Changes that wait for somebody who reads slowly.
const CHANGES: usize = 1024;
/// Time for a whole answer to the network, however slowly it is read: it may have megabytes.
const WHOLE: Duration = Duration::from_secs(60);
/// How old a look at the instances may be.
const FRESH: Duration = Duration::from_millis(250);
/// How long the worker may take to tell how they are.
const PATIENCE: Duration = Duration::from_secs(2);
/// The same for the process that balances.
const PATIENCE_WITH_POOLS: Duration = Duration::from_secs(1);

/// What the connections share with who hears the supervisor.
#[derive(Debug)]
pub struct Service {
    known: RefCell<board::Board>,
    wanted: Notify,
    seeking: Seeking,
    looked: watch::Sender<Option<Instant>>,
    looked_at_pools: watch::Sender<Option<Instant>>,
    /// When the configuration last changed or a command last ended. Status polled before that is out of date.
    invalidated_at: Cell<Option<Instant>>,
    changes: broadcast::Sender<Change>,
    bus_events: broadcast::Sender<InstanceEvent>,
    /// For SNMP.
    told: RefCell<Option<mpsc::Sender<Told>>>,
    runs: watch::Sender<Option<u32>>,
    visitors: Rc<Visitors>,
}

impl Default for Service {
    fn default() -> Self {
        Self {
            known: RefCell::default(),
            wanted: Notify::new(),
            seeking: Seeking::default(),
            looked: watch::Sender::new(None),
            looked_at_pools: watch::Sender::new(None),
            invalidated_at: Cell::default(),
            changes: broadcast::Sender::new(CHANGES),
            bus_events: broadcast::Sender::new(CHANGES),
            told: RefCell::default(),
            runs: watch::Sender::new(Some(0)),
            visitors: Rc::default(),
        }
    }
}

impl Service {
    /// Changes what is known.
    pub fn update<T>(&self, change: impl FnOnce(&mut board::Board) -> T) -> T {
        change(&mut self.known.borrow_mut())
    }

    /// Switches to another configuration, and reports the instances that it removes or adds.
    pub fn describe(&self, description: Description) {
        for removed in self.update(|known| known.describe(description)) {
            // There is no receiver without D-Bus.
            let _ = self.bus_events.send(InstanceEvent::removed(&removed));
            self.tell(|_| Told::Removed(Box::new(removed.clone())));
        }
        for changed in self.update(board::Board::take_deferred) {
            self.changed(&changed);
        }
        self.invalidate();
        self.runs.send_modify(|number| *number = number.map(|number| number.wrapping_add(1)));
    }

    /// Discards the cached status, so that the next request shows the effect of a command.
    pub fn invalidate(&self) {
        self.invalidated_at.set(Some(Instant::now()));
    }

    /// Sends the traps for virtual servers that the shutdown has removed; `last_status` covers all of them.
    pub fn servers_removed(&self, last_status: Part) {
        self.update(|known| known.pools.note(last_status));
        self.tell(|_| Told::ServersStopped);
    }

    /// Announces the shutdown on D-Bus and by SNMP.
    pub fn end(&self) {
        self.tell(|_| Told::InstancesStopped);
        // Closing the queue ends the AgentX session after the last trap.
        self.told.take();
        self.runs.send_replace(None);
        // Wake tasks that wait for a status poll, which will never be answered.
        self.looked.send_modify(|_| {});
        self.looked_at_pools.send_modify(|_| {});
    }

    fn has_ended(&self) -> bool {
        self.runs.borrow().is_none()
    }

    /// The number of the configuration that runs, `None` once the daemon ends.
    pub(super) fn runs(&self) -> watch::Receiver<Option<u32>> {
        self.runs.subscribe()
    }

    /// Subscribes to the events that become D-Bus signals.
    pub(super) fn bus_events(&self) -> broadcast::Receiver<InstanceEvent> {
        self.bus_events.subscribe()
    }

    /// What is known.
    pub(super) fn known(&self) -> Ref<'_, board::Board> {
        self.known.borrow()
    }

    /// Has the worker tell how all instances are; it may not answer.
    pub(super) async fn look(&self) {
        self.has_looked(&self.looked, Instant::now(), PATIENCE).await;
    }

    /// Takes a change down and tells who watches.
    pub fn changed(&self, changed: &Changed) {
        if let Some(change) = self.update(|known| known.change(changed)) {
            // Nobody may be watching.
            let _ = self.changes.send(change);
            if let Some(identity) = changed.identity {
                let _ = self.bus_events.send(InstanceEvent::Entered(identity, changed.state));
            }
            self.tell(|known| Told::Changed(changed.clone(), group_changed(known, changed)));
        }
    }

    /// Tells who watches that a real server or a quorum has turned.
    pub fn turned(&self, turn: &Turn) {
        // Nobody may be watching.
        let _ = self.changes.send(self.update(|known| known.turned(turn)));
        self.tell(|_| Told::Turned(turn.clone()));
    }

    /// Tells managers that a packet was dropped.
    pub fn rejected(&self, rejection: Rejection) {
        self.tell(|_| Told::Rejected(rejection.clone()));
    }

    /// Changes are told here from now on, beside those who watch.
    pub(super) fn tell_of_changes(&self, to: mpsc::Sender<Told>) {
        self.told.replace(Some(to));
    }

    fn tell(&self, told: impl Fn(&board::Board) -> Told) {
        // When there is no room for more, somebody has not listened for long.
        self.told.borrow().iter().for_each(|to| drop(to.try_send(told(&self.known.borrow()))));
    }

    /// Waits until somebody wants to know how instances are.
    pub async fn wanted(&self) {
        self.wanted.notified().await;
    }

    /// Waits until nobody has been connected for so long. Cancel-safe.
    pub async fn unused_for(&self, span: Duration) {
        self.visitors.are_away_for(span).await;
    }

    /// All instances have been told of by a look that began then.
    pub fn looked(&self, began: Instant) {
        self.looked.send_replace(Some(began));
    }

    /// All virtual servers have been told of by a look that began then.
    pub fn looked_at_pools(&self, began: Instant) {
        self.looked_at_pools.send_replace(Some(began));
    }

    /// Waits until somebody wants to know how some instances are. Cancel-safe.
    pub async fn sought(&self) -> Vec<Sought> {
        self.seeking.next().await
    }

    /// Whether how instances are is known, and not older than `since`; it may have to be asked for. Virtual servers that
    /// nobody tells of keep nobody from hearing of instances.
    pub(super) async fn knows(&self, since: Instant) -> bool {
        tokio::join!(self.has_looked(&self.looked, since, PATIENCE), self.look_at_pools(since)).0
    }

    /// The same of what has this name.
    async fn knows_of(&self, name: Option<&str>, since: Instant) -> bool {
        let instances = name.and_then(|name| self.known.borrow().places(name));
        let Some(instances) = instances else { return self.knows(since).await };
        let (told, ()) = tokio::join!(self.seeking.ask(instances, PATIENCE), self.look_at_pools(since));
        match told {
            Some(told) => told,
            None => self.knows(since).await,
        }
    }

    async fn look_at_pools(&self, since: Instant) {
        if self.update(|known| known.balances())
            && !self.has_looked(&self.looked_at_pools, since, PATIENCE_WITH_POOLS).await
            && !self.has_ended()
        {
            self.update(|known| known.pools.lose("the process that balances does not answer"));
        }
    }

    /// Whether there was a look at the instances that began within this span.
    pub(super) fn has_known_for(&self, span: Duration) -> bool {
        self.looked.borrow().is_some_and(|began| began.elapsed() < span && self.is_current(began))
    }

    fn is_current(&self, time: Instant) -> bool {
        self.invalidated_at.get().is_none_or(|invalidated_at| time >= invalidated_at)
    }

    /// Has the instances looked at, without waiting for it, unless that is fresh.
    pub(super) fn look_unless_known_for(&self, span: Duration) {
        if !self.has_known_for(span) {
            self.wanted.notify_one();
        }
    }

    async fn has_looked(
        &self,
        looked: &watch::Sender<Option<Instant>>,
        since: Instant,
        patience: Duration,
    ) -> bool {
        let mut looked = looked.subscribe();
        let until = Instant::now() + patience;
        while !looked.borrow_and_update().is_some_and(|began| began >= since && self.is_current(began)) {
            self.wanted.notify_one();
            if self.has_ended() || !matches!(timeout_at(until, looked.changed()).await, Ok(Ok(()))) {
                return false;
            }
        }
        true
    }
}

/// Answers whoever connects, for ever. Needs a `LocalSet`.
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
                let user = stream.peer_cred().map_or(u32::MAX, |who| who.uid());
                if let Some(refusal) = refusal.as_ref().filter(|_| user != 0 && user != geteuid().as_raw()) {
                    let answer = pages::refusal(503, "busy", refusal);
                    spawn_local(async move { http::write(&mut stream, &answer).await });
                    continue;
                }
                // At once: nobody may think that there is no visitor.
                let visit = service.visitors.admit(Visitor::User(user));
                let service = service.clone();
                spawn_local(async move { service.connected(stream, visit).await });
            }
            Err(error) => not_accepted(&error).await,
        }
    }
}

/// The same for those who come from the network, who are told less.
pub async fn serve_remote(service: Rc<Service>, listener: TcpListener) {
    loop {
        match listener.accept().await {
            Ok((mut stream, from)) => {
                let visit = service.visitors.admit(Visitor::Host(from.ip()));
                let service = service.clone();
                spawn_local(async move {
                    // Who leaves before the answer has no harm from it.
                    drop(match visit {
                        Some(_) => {
                            timeout(WHOLE, service.serve_remotely(&mut stream)).await.unwrap_or(Ok(()))
                        }
                        None => http::write(&mut stream, &busy()).await,
                    });
                });
            }
            Err(error) => not_accepted(&error).await,
        }
    }
}

async fn not_accepted(error: &io::Error) {
    shortage::report("Cannot accept a status request, retrying", error);
    sleep(Duration::from_secs(1)).await;
}

fn busy() -> Answer {
    pages::refusal(429, "busy", "too many connections")
}

impl Service {
    async fn connected(&self, mut stream: UnixStream, visit: Option<Visit>) {
        // Who leaves before the answer has no harm from it.
        drop(match visit {
            Some(_) => self.serve_one(&mut stream).await,
            None => http::write(&mut stream, &busy()).await,
        });
    }

    async fn serve_one(&self, stream: &mut UnixStream) -> io::Result<()> {
        let request = match http::read(stream, http::REQUEST).await {
            Ok(request) => request,
            Err(answer) => return http::write(stream, &answer).await,
        };
        let is_head = request.method == "HEAD";
        let answer = match pages::asked(&request) {
            Err(answer) => answer,
            Ok(Asked::Events) if !is_head => match self.visitors.let_stay() {
                Some(_stays) => return self.watch(stream).await,
                None => busy(),
            },
            Ok(Asked::Wait(name, awaited, patience)) => match self.visitors.let_stay() {
                Some(_stays) => {
                    let (mut reader, _) = stream.split();
                    tokio::select! {
                        answer = self.wait(&name, awaited, patience) => answer,
                        // Who asked is gone.
                        _ = reader.read_u8() => return Ok(()),
                    }
                }
                None => busy(),
            },
            Ok(Asked::Status(name)) => {
                self.answer(name.as_deref(), |known| known.node(name.as_deref())).await
            }
            Ok(Asked::Events) => self.answer(None, |known| known.node(None)).await,
            Ok(Asked::Why(name)) => self.answer(Some(&name), |known| known.explained(&name)).await,
            Ok(Asked::Open(open)) => self.open(open).await,
        };
        if is_head { http::write_head(stream, &answer).await } else { http::write(stream, &answer).await }
    }

    async fn serve_remotely(&self, stream: &mut TcpStream) -> io::Result<()> {
        let request = match http::read(stream, http::REQUEST).await {
            Ok(request) => request,
            Err(answer) => return http::write(stream, &answer).await,
        };
        let answer = match pages::asked_remotely(&request) {
            Ok(open) => self.open(open).await,
            Err(answer) => answer,
        };
        if request.method == "HEAD" {
            return http::write_head(stream, &answer).await;
        }
        http::write(stream, &answer).await
    }

    async fn open(&self, asked: Open) -> Answer {
        match asked {
            Open::Metrics(names) => self.metrics(names).await,
            Open::Page => self.page().await,
        }
    }

    /// Prometheus wants an answer in any case: by its absence it would take a daemon that hangs for one that is gone.
    async fn metrics(&self, names: Option<Vec<MetricNames>>) -> Answer {
        let knows = self.knows(Instant::now() - FRESH).await;
        let known = self.known.borrow();
        let names = names.as_deref().unwrap_or(known.metric_names());
        let body = if knows { metrics::text(&known, names) } else { metrics::silence(names) };
        Answer { status: 200, kind: metrics::KIND, policy: "", body }
    }

    /// People too want to see that nobody answers.
    async fn page(&self) -> Answer {
        let knows = self.knows(Instant::now() - FRESH).await;
        let body = page::document(&self.known.borrow(), knows, Utc::now());
        Answer { status: 200, kind: page::KIND, policy: &page::POLICY, body }
    }

    async fn answer<T: serde::Serialize>(
        &self,
        name: Option<&str>,
        look: impl FnOnce(&board::Board) -> Result<T, super::view::Refusal>,
    ) -> Answer {
        if !self.knows_of(name, Instant::now() - FRESH).await {
            return silent();
        }
        match look(&self.known.borrow()) {
            Ok(found) => pages::json(200, &found),
            Err(refusal) => pages::json(404, &refusal),
        }
    }

    /// The states, then each change in a line. Who was too slow hears how many were lost, and the states again.
    async fn watch(&self, stream: &mut UnixStream) -> io::Result<()> {
        let mut changes = self.changes.subscribe();
        let (mut reader, mut writer) = stream.split();
        http::begin(&mut writer, "application/x-ndjson").await?;
        http::send(&mut writer, self.states().await.as_bytes()).await?;
        loop {
            let line = tokio::select! {
                change = changes.recv() => match change {
                    Ok(change) => pages::line(&change),
                    Err(RecvError::Lagged(lost)) => {
                        format!("{{\"lost\":{lost}}}\n{}", self.states().await)
                    }
                    Err(RecvError::Closed) => return Ok(()),
                },
                _ = reader.read_u8() => return Ok(()),
            };
            http::send(&mut writer, line.as_bytes()).await?;
        }
    }

    async fn states(&self) -> String {
        self.answer(None, |known| known.node(None)).await.body
    }

    async fn wait(&self, name: &str, awaited: Awaited, patience: Duration) -> Answer {
        let until = Instant::now() + patience;
        let mut changes = self.changes.subscribe();
        loop {
            if !self.knows_of(Some(name), Instant::now()).await {
                return silent();
            }
            let node = match self.known.borrow().node(Some(name)) {
                Ok(node) => node,
                Err(refusal) => return pages::json(404, &refusal),
            };
            let (is_so, now) = (holds(&node, awaited), Instant::now());
            if is_so || now >= until {
                return pages::json(if is_so { 200 } else { 408 }, &node);
            }
            // Whom a backup follows is no change that is told.
            drop(timeout((until - now).min(FRESH), changes.recv()).await);
        }
    }
}

fn silent() -> Answer {
    pages::refusal(503, "worker_silent", "the worker does not answer")
}

fn holds(node: &Node, awaited: Awaited) -> bool {
    node.instances.iter().all(|instance| match awaited {
        Awaited::State(state) => instance.state == state,
        Awaited::Served => instance.master.is_some(),
        Awaited::Settled => {
            let is_ordinary = instance.hold.is_none() && instance.maintenance.is_none();
            instance.master.is_some() && is_ordinary && !instance.has_hooks
        }
    })
}
