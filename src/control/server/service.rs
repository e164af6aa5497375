//! The shared state of the control process. It polls other processes when the cached status is too old, and distributes events.

use std::cell::{Cell, Ref, RefCell};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::{Notify, broadcast, mpsc, watch};
use tokio::time::{Instant, timeout_at};
use vrrpd_proto::balancer::{ServerTransition, StatusPage};
use vrrpd_proto::health::{ObjectKind, Problem, Severity};
use vrrpd_proto::vrrp::Rejection;

use super::limits::ConnectionLimits;
use super::queries::{QueryQueue, StatusQuery};
use crate::api::Change;
use crate::dbus::InstanceEvent;
use crate::snmp::{TrapEvent, group_changed};
use crate::state::{Description, InstanceTransition, PollRound, StateCache, poll_round, server_change};

/// Number of state changes queued for a slow subscriber.
const EVENT_QUEUE_LEN: usize = 1024;
/// Timeout for a status poll of the VRRP process or the checker process.
const POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for a poll of the health problems. It may have to wait for an earlier one, and each for a hung worker.
const PROBLEM_POLL_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for a poll of the other nodes. It may have to wait for an earlier one, and each for a silent node.
const NODES_POLL_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum age of the cached status in a report for other nodes. An old state would look like a split brain.
const MAX_REPORT_AGE: Duration = Duration::from_millis(100);

/// What the latest health problems imply for the cached status.
#[derive(Clone, Copy, Debug, Default)]
struct ProblemDigest {
    /// A hash of the codes and objects, which is 0 without problems.
    hash: u64,
    /// When the poll began that found `hash` changed.
    changed_at: Option<Instant>,
    /// The VRRP process is down or hung, so a status poll would only time out.
    is_vrrp_down: bool,
}

/// The state shared by client connections, D-Bus, SNMP and the task that receives updates from the
/// supervisor.
#[derive(Debug)]
pub struct ControlService {
    cache: RefCell<StateCache>,
    poll_requested: Notify,
    instances_requested: Notify,
    queries: QueryQueue,
    instances_polled: watch::Sender<Option<Instant>>,
    servers_polled: watch::Sender<Option<Instant>>,
    problems_requested: Notify,
    problems_polled: watch::Sender<Option<Instant>>,
    problem_digest: Cell<ProblemDigest>,
    nodes_requested: Notify,
    nodes_polled: watch::Sender<Option<Instant>>,
    /// When the configuration last changed or an operator command last ended. Cached status from before that
    /// time is stale.
    invalidated_at: Cell<Option<Instant>>,
    changes: broadcast::Sender<Change>,
    bus_events: broadcast::Sender<InstanceEvent>,
    /// The queue of events that become SNMP traps, once an SNMP agent exists.
    traps: RefCell<Option<mpsc::Sender<TrapEvent>>>,
    generation: watch::Sender<Option<u32>>,
    connections: Rc<ConnectionLimits>,
}

impl Default for ControlService {
    fn default() -> Self {
        Self {
            cache: RefCell::default(),
            poll_requested: Notify::new(),
            instances_requested: Notify::new(),
            queries: QueryQueue::default(),
            instances_polled: watch::Sender::new(None),
            servers_polled: watch::Sender::new(None),
            problems_requested: Notify::new(),
            problems_polled: watch::Sender::new(None),
            problem_digest: Cell::default(),
            nodes_requested: Notify::new(),
            nodes_polled: watch::Sender::new(None),
            invalidated_at: Cell::default(),
            changes: broadcast::Sender::new(EVENT_QUEUE_LEN),
            bus_events: broadcast::Sender::new(EVENT_QUEUE_LEN),
            traps: RefCell::default(),
            generation: watch::Sender::new(Some(0)),
            connections: Rc::default(),
        }
    }
}

impl ControlService {
    /// Runs `change` with mutable access to the state cache.
    pub fn update<T>(&self, change: impl FnOnce(&mut StateCache) -> T) -> T {
        change(&mut self.cache.borrow_mut())
    }

    /// Switches to another configuration, and reports the instances that it removes or adds.
    pub fn set_description(&self, description: Description) {
        for removed in self.update(|cache| cache.set_description(description)) {
            // There is no receiver without D-Bus.
            let _ = self.bus_events.send(InstanceEvent::removed(&removed));
            self.queue_trap(|_| TrapEvent::Removed(Box::new(removed.clone())));
        }
        for transition in self.update(StateCache::take_deferred) {
            self.publish_change(&transition);
        }
        self.invalidate();
        if self.cache().nodes.is_enabled() {
            self.nodes_requested.notify_one();
        }
        self.generation.send_modify(|number| *number = number.map(|number| number.wrapping_add(1)));
    }

    /// Marks the cached status as stale, so that the next status request shows the effect of an operator
    /// command.
    pub fn invalidate(&self) {
        self.invalidated_at.set(Some(Instant::now()));
    }

    /// Queues the SNMP traps for the virtual servers that were removed at shutdown. `last_status` is their
    /// final status.
    pub fn servers_removed(&self, last_status: StatusPage) {
        self.update(|cache| cache.virtual_servers.add_page(last_status));
        self.queue_trap(|_| TrapEvent::ServersStopped);
    }

    /// Announces the shutdown on D-Bus and by SNMP.
    pub fn shut_down(&self) {
        self.queue_trap(|_| TrapEvent::InstancesStopped);
        // Closing the queue ends the AgentX session after the last trap.
        self.traps.take();
        self.generation.send_replace(None);
        // Wake tasks that wait for a status poll, which will never be answered.
        self.instances_polled.send_modify(|_| {});
        self.servers_polled.send_modify(|_| {});
        self.problems_polled.send_modify(|_| {});
    }

    pub(super) fn is_shut_down(&self) -> bool {
        self.generation.borrow().is_none()
    }

    /// Subscribes to the configuration generation, which increases with each reload and becomes `None` at
    /// shutdown.
    pub(crate) fn generation(&self) -> watch::Receiver<Option<u32>> {
        self.generation.subscribe()
    }

    /// Subscribes to the events that become D-Bus signals.
    pub(crate) fn bus_events(&self) -> broadcast::Receiver<InstanceEvent> {
        self.bus_events.subscribe()
    }

    /// Subscribes to the state changes of instances and virtual servers.
    pub(super) fn subscribe(&self) -> broadcast::Receiver<Change> {
        self.changes.subscribe()
    }

    pub(super) fn connection_limits(&self) -> &Rc<ConnectionLimits> {
        &self.connections
    }

    pub(crate) fn cache(&self) -> Ref<'_, StateCache> {
        self.cache.borrow()
    }

    /// Polls the status of all instances, and returns when it has arrived or the poll has timed out.
    pub(crate) async fn poll_instances(&self) {
        self.await_status(&self.instances_polled, Instant::now()).await;
    }

    /// Records an instance's state change and publishes it to watchers, D-Bus and SNMP.
    pub fn publish_change(&self, transition: &InstanceTransition) {
        if let Some(change) = self.update(|cache| cache.record_change(transition)) {
            // Sending fails if no client is watching.
            let _ = self.changes.send(change);
            if let Some(identity) = transition.identity {
                let _ = self.bus_events.send(InstanceEvent::Entered(identity, transition.state));
            }
            self.queue_trap(|cache| TrapEvent::Changed(transition.clone(), group_changed(cache, transition)));
        }
    }

    /// Publishes a state change of a real server or quorum to watchers and SNMP.
    pub fn publish_server_change(&self, transition: &ServerTransition) {
        // Sending fails if no client is watching.
        let _ = self.changes.send(server_change(transition, self.cache().clock()));
        self.queue_trap(|_| TrapEvent::ServerChanged(transition.clone()));
    }

    /// Queues the SNMP trap for a rejected VRRP packet.
    pub fn publish_rejection(&self, rejection: Rejection) {
        self.queue_trap(|_| TrapEvent::Rejected(rejection.clone()));
    }

    /// Sets the queue that receives events for SNMP traps.
    pub(crate) fn set_trap_queue(&self, queue: mpsc::Sender<TrapEvent>) {
        self.traps.replace(Some(queue));
    }

    fn queue_trap(&self, event: impl Fn(&StateCache) -> TrapEvent) {
        // The queue only fills up if the master agent has been away for a long time. The event is then
        // dropped.
        if let Some(queue) = &*self.traps.borrow() {
            drop(queue.try_send(event(&self.cache.borrow())));
        }
    }

    /// Waits until a client needs the status of all instances to be polled.
    pub async fn poll_requested(&self) {
        self.poll_requested.notified().await;
    }

    /// Waits until no client has been connected for `span`. Cancel-safe.
    pub async fn idle_for(&self, span: Duration) {
        self.connections.idle_for(span).await;
    }

    /// Records that the VRRP process has reported the status of all instances, for a poll that began at
    /// `started`.
    pub fn instances_polled(&self, started: Instant) {
        self.instances_polled.send_replace(Some(started));
    }

    /// Records that the checker process has reported the status of all virtual servers, for a poll that began
    /// at `started`.
    pub fn servers_polled(&self, started: Instant) {
        self.servers_polled.send_replace(Some(started));
    }

    /// Waits until a client needs the health problems to be polled. Cancel-safe.
    pub async fn problems_requested(&self) {
        self.problems_requested.notified().await;
    }

    /// Stores the health problems that the supervisor has collected for a poll that began at `started`.
    pub fn problems_polled(&self, started: Instant, problems: Vec<Problem>) {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        let hashes = problems.iter().map(|problem| hasher.hash_one((problem.code(), &problem.object().name)));
        let (hash, previous) = (hashes.fold(0, u64::wrapping_add), self.problem_digest.get());
        let changed_at = if hash == previous.hash { previous.changed_at } else { Some(started) };
        let is_vrrp_down = problems.iter().any(|problem| {
            let object = problem.object();
            object.kind == ObjectKind::Process
                && object.name == "vrrp"
                && problem.severity() == Severity::Critical
        });
        self.problem_digest.set(ProblemDigest { hash, changed_at, is_vrrp_down });
        self.update(|cache| cache.set_problems(problems));
        self.problems_polled.send_replace(Some(started));
    }

    /// Waits until clients need the status of particular instances. Cancel-safe.
    pub async fn next_queries(&self) -> Vec<StatusQuery> {
        self.queries.next().await
    }

    /// Polls the health problems, and the status like [`Self::refresh_status`]. Returns false if the supervisor or the
    /// VRRP process does not respond. In the latter case the problems are up to date nevertheless.
    pub(crate) async fn refresh(&self, since: Instant) -> bool {
        self.refresh_named(None, since).await
    }

    /// Polls the health problems unless the cached ones are at least as recent as `since`. Returns false if the
    /// supervisor does not respond.
    pub(crate) async fn refresh_problems(&self, since: Instant) -> bool {
        self.await_poll(&self.problems_requested, &self.problems_polled, since, PROBLEM_POLL_TIMEOUT).await
    }

    /// Like [`Self::refresh`], but polls only the instance or sync group `name` if there is one.
    pub(super) async fn refresh_named(&self, name: Option<&str>, since: Instant) -> bool {
        let arrived = Instant::now();
        let problems = async {
            let is_polled = self.refresh_problems(arrived).await;
            if is_polled && !self.problem_digest.get().is_vrrp_down { Ok(()) } else { Err(()) }
        };
        let status = async { Ok(self.refresh_named_status(name, since).await) };
        if tokio::try_join!(problems, status) != Ok(((), true)) {
            return false;
        }
        // A status that was cached before the problems changed could contradict them.
        self.problem_digest.get().changed_at.is_none_or(|changed_at| changed_at < arrived)
            || self.refresh_named_status(name, arrived).await
    }

    /// Polls the status of instances and virtual servers unless the cache is at least as recent as `since`.
    /// Returns false if the VRRP process does not respond. A timeout of the checker process is only recorded
    /// in the cache.
    pub(crate) async fn refresh_status(&self, since: Instant) -> bool {
        let instances = self.await_status(&self.instances_polled, since);
        tokio::join!(instances, self.refresh_servers(since)).0
    }

    /// Refreshes the cached status of the instance or sync group `name`. Polls all instances if there is no
    /// such name.
    async fn refresh_named_status(&self, name: Option<&str>, since: Instant) -> bool {
        let instances = name.and_then(|name| self.cache.borrow().find_instances(name));
        let Some(instances) = instances else { return self.refresh_status(since).await };
        let (responded, ()) =
            tokio::join!(self.queries.query(instances, POLL_TIMEOUT), self.refresh_servers(since));
        match responded {
            Some(responded) => responded,
            None => self.refresh_status(since).await,
        }
    }

    async fn refresh_servers(&self, since: Instant) {
        let has_servers = self.cache().has_virtual_servers();
        if has_servers && !self.await_status(&self.servers_polled, since).await && !self.is_shut_down() {
            self.update(|cache| cache.virtual_servers.set_error("the checker process is not responding"));
        }
    }

    /// Whether the cached status of the instances is valid and at most `span` old.
    pub(crate) fn is_fresher_than(&self, span: Duration) -> bool {
        self.instances_polled
            .borrow()
            .is_some_and(|started| started.elapsed() < span && self.is_current(started))
    }

    fn is_current(&self, time: Instant) -> bool {
        self.invalidated_at.get().is_none_or(|invalidated_at| time >= invalidated_at)
    }

    /// Starts a poll of the instances in the background if their cached status is older than `span`.
    pub(crate) fn poll_if_older_than(&self, span: Duration) {
        if !self.is_fresher_than(span) {
            self.poll_requested.notify_one();
        }
    }

    async fn await_status(&self, polled: &watch::Sender<Option<Instant>>, since: Instant) -> bool {
        self.await_poll(&self.poll_requested, polled, since, POLL_TIMEOUT).await
    }

    /// Requests polls until one that began no earlier than `since` is complete. Returns false after `limit`.
    async fn await_poll(
        &self,
        requested: &Notify,
        polled: &watch::Sender<Option<Instant>>,
        since: Instant,
        limit: Duration,
    ) -> bool {
        let mut polled = polled.subscribe();
        let until = Instant::now() + limit;
        while !polled.borrow_and_update().is_some_and(|started| started >= since && self.is_current(started))
        {
            requested.notify_one();
            if self.is_shut_down() || !matches!(timeout_at(until, polled.changed()).await, Ok(Ok(()))) {
                return false;
            }
        }
        true
    }
}

/// Polling between nodes.
impl ControlService {
    /// Polls the other nodes, and returns when each has answered or timed out. Concurrent callers share one poll. Not
    /// for TCP clients, which must not be able to make this node send requests.
    pub async fn refresh_nodes(&self) {
        if self.cache().nodes.is_enabled() {
            self.await_poll(&self.nodes_requested, &self.nodes_polled, Instant::now(), NODES_POLL_TIMEOUT)
                .await;
        }
    }

    /// Waits until the other nodes must be polled out of turn. Cancel-safe.
    pub async fn nodes_requested(&self) {
        self.nodes_requested.notified().await;
    }

    /// Records the end of a poll of the other nodes that began at `started`.
    pub fn nodes_polled(&self, started: Instant) {
        self.nodes_polled.send_replace(Some(started));
    }

    /// Polls what this node's report needs, which excludes the virtual servers. Returns false if the supervisor or the
    /// VRRP process does not respond.
    pub async fn refresh_report(&self) -> bool {
        let since = Instant::now() - MAX_REPORT_AGE;
        let instances =
            self.await_poll(&self.instances_requested, &self.instances_polled, since, POLL_TIMEOUT);
        tokio::join!(instances, self.refresh_problems(since)) == (true, true)
    }

    /// Waits until the status of all instances must be polled, without that of the virtual servers. Cancel-safe.
    pub async fn instances_requested(&self) {
        self.instances_requested.notified().await;
    }

    /// Returns what the last replies of the other nodes show, for the supervisor.
    pub fn poll_round(&self) -> PollRound {
        poll_round(&self.cache())
    }
}
