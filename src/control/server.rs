//! Serves the read-only HTTP API. Slow or misbehaving clients cannot block others.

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

/// Number of state changes queued for a slow subscriber.
//=> EVENT_QUEUE_LEN
const CHANGES: usize = 1024;
/// Time limit for a whole exchange with a network client, however slowly it reads. A response can have
/// several megabytes.
//=> REMOTE_TIMEOUT
const WHOLE: Duration = Duration::from_secs(60);
/// Cached status older than this is polled again before a request is answered.
//=> MAX_STATUS_AGE
const FRESH: Duration = Duration::from_millis(250);
/// Timeout for a status poll of the VRRP process.
//=> POLL_TIMEOUT
const PATIENCE: Duration = Duration::from_secs(2);
/// Timeout for a status poll of the checker process.
//=> SERVER_POLL_TIMEOUT
const PATIENCE_WITH_POOLS: Duration = Duration::from_secs(1);

/// The state shared by client connections, D-Bus, SNMP and the task that receives updates from the
/// supervisor.
#[derive(Debug)]
//=> ControlService
pub struct Service {
    //=> cache
    known: RefCell<board::Board>,
    //=> poll_requested
    wanted: Notify,
    //=> queries
    seeking: Seeking,
    //=> instances_polled
    looked: watch::Sender<Option<Instant>>,
    //=> servers_polled
    looked_at_pools: watch::Sender<Option<Instant>>,
    /// When the configuration last changed or a command last ended. Status polled before that is out of date.
    invalidated_at: Cell<Option<Instant>>,
    changes: broadcast::Sender<Change>,
    bus_events: broadcast::Sender<InstanceEvent>,
    /// The queue of events that become SNMP traps, once an SNMP agent exists.
    //=> traps
    told: RefCell<Option<mpsc::Sender<Told>>>,
    //=> generation
    runs: watch::Sender<Option<u32>>,
    //=> connections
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
    /// Runs `change` with mutable access to the state cache.
    pub fn update<T>(&self, change: impl FnOnce(&mut board::Board) -> T) -> T {
        change(&mut self.known.borrow_mut())
    }

    /// Switches to another configuration, and reports the instances that it removes or adds.
    //=> set_description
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
    //=> shut_down
    pub fn end(&self) {
        self.tell(|_| Told::InstancesStopped);
        // Closing the queue ends the AgentX session after the last trap.
        self.told.take();
        self.runs.send_replace(None);
        // Wake tasks that wait for a status poll, which will never be answered.
        self.looked.send_modify(|_| {});
        self.looked_at_pools.send_modify(|_| {});
    }

    //=> is_shut_down
    fn has_ended(&self) -> bool {
        self.runs.borrow().is_none()
    }

    /// Subscribes to the configuration generation, which increases with each reload and becomes `None` at
    /// shutdown.
    //=> generation
    pub(super) fn runs(&self) -> watch::Receiver<Option<u32>> {
        self.runs.subscribe()
    }

    /// Subscribes to the events that become D-Bus signals.
    pub(super) fn bus_events(&self) -> broadcast::Receiver<InstanceEvent> {
        self.bus_events.subscribe()
    }

    /// Borrows the state cache.
    //=> cache
    pub(super) fn known(&self) -> Ref<'_, board::Board> {
        self.known.borrow()
    }

    /// Polls the status of all instances, and returns when it has arrived or the poll has timed out.
    //=> poll_instances
    pub(super) async fn look(&self) {
        self.has_looked(&self.looked, Instant::now(), PATIENCE).await;
    }

    /// Records an instance's state change and publishes it to watchers, D-Bus and SNMP.
    //=> publish_change
    pub fn changed(&self, changed: &Changed) {
        if let Some(change) = self.update(|known| known.change(changed)) {
            // Sending fails if no client is watching.
            let _ = self.changes.send(change);
            if let Some(identity) = changed.identity {
                let _ = self.bus_events.send(InstanceEvent::Entered(identity, changed.state));
            }
            self.tell(|known| Told::Changed(changed.clone(), group_changed(known, changed)));
        }
    }

    /// Publishes a state change of a real server or quorum to watchers and SNMP.
    //=> publish_server_change
    pub fn turned(&self, turn: &Turn) {
        // Sending fails if no client is watching.
        let _ = self.changes.send(self.update(|known| known.turned(turn)));
        self.tell(|_| Told::Turned(turn.clone()));
    }

    /// Queues the SNMP trap for a rejected VRRP packet.
    //=> publish_rejection
    pub fn rejected(&self, rejection: Rejection) {
        self.tell(|_| Told::Rejected(rejection.clone()));
    }

    /// Sets the queue that receives events for SNMP traps.
    //=> set_trap_queue
    pub(super) fn tell_of_changes(&self, to: mpsc::Sender<Told>) {
        self.told.replace(Some(to));
    }

    //=> queue_trap
    fn tell(&self, event: impl Fn(&board::Board) -> Told) {
        // The queue only fills up if the master agent has been away for a long time. The event is then
        // dropped.
        if let Some(queue) = &*self.told.borrow() { drop(queue.try_send(event(&self.known.borrow()))); }
    }

    /// Waits until a client needs the status of all instances to be polled.
    //=> poll_requested
    pub async fn wanted(&self) {
        self.wanted.notified().await;
    }

    /// Waits until no client has been connected for `span`. Cancel-safe.
    //=> idle_for
    pub async fn unused_for(&self, span: Duration) {
        self.visitors.are_away_for(span).await;
    }

    /// Records that the poll of all instances that started at `began` is complete.
    //=> instances_polled
    pub fn looked(&self, began: Instant) {
        self.looked.send_replace(Some(began));
    }

    /// Records that the poll of all virtual servers that started at `began` is complete.
    //=> servers_polled
    pub fn looked_at_pools(&self, began: Instant) {
        self.looked_at_pools.send_replace(Some(began));
    }

    /// Waits until clients need the status of particular instances. Cancel-safe.
    //=> next_queries
    pub async fn sought(&self) -> Vec<Sought> {
        self.seeking.next().await
    }

    /// Polls instances and virtual servers unless their cached status is from `since` or later. Returns
    /// whether the instances' status is now that recent. A failed poll of virtual servers does not affect the
    /// result.
    //=> refresh
    pub(super) async fn is_fresh(&self, since: Instant) -> bool {
        tokio::join!(self.has_looked(&self.looked, since, PATIENCE), self.look_at_pools(since)).0
    }

    /// Like `refresh`, but polls only the instance or sync group `name` where possible.
    //=> refresh_named
    async fn knows_of(&self, name: Option<&str>, since: Instant) -> bool {
        let instances = name.and_then(|name| self.known.borrow().places(name));
        let Some(instances) = instances else { return self.knows(since).await };
        let (responded, ()) = tokio::join!(self.seeking.ask(instances, PATIENCE), self.look_at_pools(since));
        match responded {
            Some(responded) => responded,
            None => self.knows(since).await,
        }
    }

    //=> refresh_servers
    async fn look_at_pools(&self, since: Instant) {
        if self.update(|known| known.balances())
            && !self.has_looked(&self.looked_at_pools, since, PATIENCE_WITH_POOLS).await
            && !self.has_ended()
        {
            self.update(|known| known.pools.lose("the process that balances does not answer"));
        }
    }

    /// Whether the cached status of the instances is valid and at most `span` old.
    //=> is_fresher_than
    pub(super) fn has_known_for(&self, span: Duration) -> bool {
        self.looked.borrow().is_some_and(|began| began.elapsed() < span && self.is_current(began))
    }

    fn is_current(&self, time: Instant) -> bool {
        self.invalidated_at.get().is_none_or(|invalidated_at| time >= invalidated_at)
    }

    /// Starts a poll of the instances in the background if their cached status is older than `span`.
    //=> poll_if_older_than
    pub(super) fn look_unless_known_for(&self, span: Duration) {
        if !self.has_known_for(span) {
            self.wanted.notify_one();
        }
    }

    //=> await_poll
    async fn has_looked(
        &self,
        looked: &watch::Sender<Option<Instant>>,
        since: Instant,
        limit: Duration,
    ) -> bool {
        let mut looked = looked.subscribe();
        let until = Instant::now() + limit;
        while !looked.borrow_and_update().is_some_and(|began| began >= since && self.is_current(began)) {
            self.wanted.notify_one();
            if self.has_ended() || !matches!(timeout_at(until, looked.changed()).await, Ok(Ok(()))) {
                return false;
            }
        }
        true
    }
}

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
                    let answer = pages::refusal(503, "busy", refusal);
                    spawn_local(async move { http::write(&mut stream, &answer).await });
                    continue;
                }
                // Count the connection before spawning its task, so that the process cannot exit as idle in
                // between.
                let permit = service.visitors.admit(Visitor::User(user));
                let service = service.clone();
                spawn_local(async move { service.connected(stream, permit).await });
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
                let permit = service.visitors.admit(Visitor::Host(from.ip()));
                let service = service.clone();
                spawn_local(async move {
                    // An error only means that the client has disconnected.
                    drop(match permit {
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

//=> handle_accept_error
async fn not_accepted(error: &io::Error) {
    shortage::report("Cannot accept a status request, retrying", error);
    sleep(Duration::from_secs(1)).await;
}

fn busy() -> Answer {
    pages::refusal(429, "busy", "too many connections")
}

impl Service {
    async fn connected(&self, mut stream: UnixStream, permit: Option<Visit>) {
        // An error only means that the client has disconnected.
        drop(match permit {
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
                Some(_slot) => return self.watch(stream).await,
                None => busy(),
            },
            Ok(Asked::Wait(name, condition, limit)) => match self.visitors.let_stay() {
                Some(_slot) => {
                    let (mut reader, _) = stream.split();
                    tokio::select! {
                        answer = self.wait(&name, condition, limit) => answer,
                        // The client has disconnected.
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

    async fn open(&self, route: Open) -> Answer {
        match route {
            Open::Metrics(names) => self.metrics(names).await,
            Open::Page => self.page().await,
        }
    }

    /// Renders the metrics. Always returns status 200, because Prometheus could not otherwise distinguish a
    /// hung daemon from a stopped one.
    async fn metrics(&self, names: Option<Vec<MetricNames>>) -> Answer {
        let is_fresh = self.knows(Instant::now() - FRESH).await;
        let known = self.known.borrow();
        let names = names.as_deref().unwrap_or(known.metric_names());
        let body = if is_fresh { metrics::text(&known, names) } else { metrics::silence(names) };
        Answer { status: 200, kind: metrics::KIND, policy: "", body }
    }

    /// Renders the status page, which also reports an unresponsive VRRP process.
    async fn page(&self) -> Answer {
        let is_fresh = self.knows(Instant::now() - FRESH).await;
        let body = page::document(&self.known.borrow(), is_fresh, Utc::now());
        Answer { status: 200, kind: page::KIND, policy: &page::POLICY, body }
    }

    async fn answer<T: serde::Serialize>(
        &self,
        name: Option<&str>,
        build: impl FnOnce(&board::Board) -> Result<T, super::view::Refusal>,
    ) -> Answer {
        if !self.knows_of(name, Instant::now() - FRESH).await {
            return silent();
        }
        match build(&self.known.borrow()) {
            Ok(found) => pages::json(200, &found),
            Err(refusal) => pages::json(404, &refusal),
        }
    }

    /// Streams the current status and then one line for each change. A client that falls behind gets the
    /// number of lost changes and the status again.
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

    async fn wait(&self, name: &str, condition: Awaited, limit: Duration) -> Answer {
        let until = Instant::now() + limit;
        let mut changes = self.changes.subscribe();
        loop {
            if !self.knows_of(Some(name), Instant::now()).await {
                return silent();
            }
            let node = match self.known.borrow().node(Some(name)) {
                Ok(node) => node,
                Err(refusal) => return pages::json(404, &refusal),
            };
            let (satisfied, now) = (holds(&node, condition), Instant::now());
            if satisfied || now >= until {
                return pages::json(if satisfied { 200 } else { 408 }, &node);
            }
            // Poll periodically too, because no event is sent when a backup learns of a new master.
            drop(timeout((until - now).min(FRESH), changes.recv()).await);
        }
    }
}

//=> no_response
fn silent() -> Answer {
    pages::refusal(503, "worker_silent", "the worker does not answer")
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
