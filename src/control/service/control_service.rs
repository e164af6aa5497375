//! The shared state of the control process. It polls other processes when the cached status is too old, and distributes events.

use std::cell::{Cell, Ref, RefCell};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::{broadcast, mpsc, watch};
use tokio::time::{Instant, timeout};
use vrrpd_proto::balancer::{ServerTransition, StatusPage};
use vrrpd_proto::health::{ObjectKind, Problem, Severity};
use vrrpd_proto::tickle::ConnectionList;
use vrrpd_proto::vrrp::{NodeAlert, RejectedAdvert};

use super::events::{InstanceEvent, TrapEvent, group_changed};
use super::limits::ConnectionLimits;
use super::poll::{Needs, Poll, Polls, WORKER_TIMEOUT};
use super::queries::{QueryQueue, StatusQuery};
use crate::api::{Change, ErrorBody, Node, VipStatus};
use crate::connection_list::EncodedList;
use crate::state::{
    Description, InstanceRecord, InstanceTransition, PollRound, StateCache, poll_round, server_change,
};

/// Number of state changes queued for a slow subscriber.
const EVENT_QUEUE_LEN: usize = 1024;
/// Maximum age of the cached status in a report for other nodes. An old state would look like a split brain.
pub const MAX_REPORT_AGE: Duration = Duration::from_millis(100);
/// How long a request waits for the other nodes during a possible outage.
const BRIEF_POLL_TIMEOUT: Duration = Duration::from_millis(500);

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
    polls: Polls,
    queries: QueryQueue,
    problem_digest: Cell<ProblemDigest>,
    /// When the configuration last changed or an operator command last ended. Cached status from before that
    /// time is stale.
    invalidated_at: Cell<Option<Instant>>,
    changes: broadcast::Sender<Change>,
    bus_events: broadcast::Sender<InstanceEvent>,
    /// The queue of events that become SNMP traps, once an SNMP agent exists.
    traps: RefCell<Option<mpsc::Sender<TrapEvent>>>,
    generation: watch::Sender<Option<u32>>,
    connections: Rc<ConnectionLimits>,
    /// The connections of this node's clients. They are not in the cache, from which all other output is made.
    connection_list: RefCell<Option<Rc<EncodedList>>>,
}

impl Default for ControlService {
    fn default() -> Self {
        Self {
            cache: RefCell::default(),
            polls: Polls::default(),
            queries: QueryQueue::default(),
            problem_digest: Cell::default(),
            invalidated_at: Cell::default(),
            changes: broadcast::Sender::new(EVENT_QUEUE_LEN),
            bus_events: broadcast::Sender::new(EVENT_QUEUE_LEN),
            traps: RefCell::default(),
            generation: watch::Sender::new(Some(0)),
            connections: Rc::default(),
            connection_list: RefCell::default(),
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
            let event = InstanceEvent::Removed {
                identity: removed.identity,
                reports_deleted: removed.reports_deleted,
            };
            // There is no receiver without D-Bus.
            let _ = self.bus_events.send(event);
            self.queue_trap(|_| TrapEvent::Removed(Box::new(removed)));
        }
        for transition in self.update(StateCache::take_deferred) {
            self.publish_change(&transition);
        }
        self.invalidate();
        if self.listed_vips().is_empty() {
            self.connection_list.take();
        }
        if self.cache().monitors_verdicts() {
            self.polls.nodes.request();
        }
        self.generation.send_modify(|number| *number = number.map(|number| number.wrapping_add(1)));
    }

    /// Returns the VIPs whose connections the nodes fetch from each other.
    pub fn listed_vips(&self) -> Ref<'_, [IpAddr]> {
        Ref::map(self.cache(), |cache| &cache.description().listed_vips[..])
    }

    pub fn set_connection_list(&self, list: &ConnectionList) {
        self.connection_list.replace(EncodedList::new(list).map(Rc::new));
    }

    pub(crate) fn connection_list(&self) -> Option<Rc<EncodedList>> {
        self.connection_list.borrow().clone()
    }

    /// Waits for the next reload, or for the shutdown.
    pub async fn reconfigured(&self) {
        drop(self.generation().changed().await);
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
    }

    pub(crate) fn is_shut_down(&self) -> bool {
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
    pub(crate) fn subscribe(&self) -> broadcast::Receiver<Change> {
        self.changes.subscribe()
    }

    pub(crate) fn connection_limits(&self) -> &Rc<ConnectionLimits> {
        &self.connections
    }

    pub(crate) fn cache(&self) -> Ref<'_, StateCache> {
        self.cache.borrow()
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

    /// Records this node's observations of outages, and has the other nodes fetch them at once.
    pub fn publish_outages(&self, records: &[InstanceRecord]) {
        let mut cache = self.cache.borrow_mut();
        for record in records {
            cache.outages.add(record);
        }
        if cache.nodes.is_enabled() {
            cache.nodes.record_change();
            self.polls.nodes.request();
        }
    }

    /// Publishes a state change of a real server or quorum to watchers and SNMP.
    pub fn publish_server_change(&self, transition: &ServerTransition) {
        // Sending fails if no client is watching.
        let _ = self.changes.send(server_change(transition, self.cache().clock()));
        self.queue_trap(|_| TrapEvent::ServerChanged(transition.clone()));
    }

    /// Queues the SNMP trap for a rejected VRRP packet.
    pub fn publish_rejection(&self, rejection: RejectedAdvert) {
        self.queue_trap(|_| TrapEvent::Rejected(rejection));
    }

    /// Sets the queue that receives events for SNMP traps.
    pub(crate) fn set_trap_queue(&self, queue: mpsc::Sender<TrapEvent>) {
        self.traps.replace(Some(queue));
    }

    fn queue_trap(&self, event: impl FnOnce(&StateCache) -> TrapEvent) {
        // The queue only fills up if the master agent has been away for a long time. The event is then
        // dropped.
        if let Some(queue) = &*self.traps.borrow() {
            drop(queue.try_send(event(&self.cache.borrow())));
        }
    }

    /// Returns the polls, for the tasks that fetch the status.
    pub fn polls(&self) -> &Polls {
        &self.polls
    }

    /// Waits until no client has been connected for `span`. Cancel-safe.
    pub async fn idle_for(&self, span: Duration) {
        self.connections.idle_for(span).await;
    }

    /// Stores the health problems that the supervisor has collected for a poll that began at `started`.
    pub fn problems_polled(&self, started: Instant, mut problems: Vec<Problem>) {
        // The supervisor knows an outage only from the last periodic poll. The current verdict replaces that.
        problems.retain(|problem| NodeAlert::of_outage(problem.code()).is_none());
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
        self.polls.problems.complete(started);
    }

    /// Waits until clients need the status of particular instances. Cancel-safe.
    pub async fn next_queries(&self) -> Vec<StatusQuery> {
        self.queries.next().await
    }

    /// Polls what a client `needs`, unless the cache is at most `max_age` old. Returns false if a poll times out.
    /// A timeout of the checker process is only recorded in the cache.
    pub async fn refresh(&self, needs: Needs<'_>, max_age: Duration) -> bool {
        let since = Instant::now() - max_age;
        let Polls { instances, problems, nodes, .. } = &self.polls;
        match needs {
            Needs::Instances => self.poll(instances, since).await,
            Needs::Status => self.poll_status(None, since).await,
            Needs::Health(name) => self.poll_health(name, since).await,
            Needs::Report => {
                tokio::join!(self.poll_status(None, since), self.poll(problems, since)) == (true, true)
            }
            Needs::Nodes if self.cache().nodes.is_enabled() => self.poll(nodes, since).await,
            Needs::Nodes => true,
        }
    }

    /// Returns the current [`StateCache::node`], or `None` if the VRRP process does not respond. It polls the other nodes
    /// if their last reports show an outage or predict a split brain, which may have ended since. Like [`Needs::Nodes`],
    /// this is not for TCP clients.
    pub(crate) async fn confirmed_status(
        &self,
        name: Option<&str>,
        max_age: Duration,
    ) -> Option<Result<Node, ErrorBody>> {
        let current =
            async || self.refresh(Needs::Health(name), max_age).await.then(|| self.cache().node(name));
        let status = current().await?;
        let is_alarming = |node: &Node| node.vips.iter().any(VipStatus::is_alarming);
        if !self.cache().nodes.is_enabled() || !status.as_ref().is_ok_and(is_alarming) {
            return Some(status);
        }
        self.poll_nodes_briefly().await;
        current().await
    }

    /// Polls the other nodes without waiting for slow or dead ones. Each reply is recorded as it arrives.
    pub(crate) async fn poll_nodes_briefly(&self) {
        drop(timeout(BRIEF_POLL_TIMEOUT, self.refresh(Needs::Nodes, Duration::ZERO)).await);
    }

    /// The health problems are polled whatever their age, and are up to date even if the VRRP process does not respond.
    async fn poll_health(&self, name: Option<&str>, since: Instant) -> bool {
        let arrived = Instant::now();
        let problems = async {
            let is_polled = self.poll(&self.polls.problems, arrived).await;
            if is_polled && !self.problem_digest.get().is_vrrp_down { Ok(()) } else { Err(()) }
        };
        let status = async { Ok(self.poll_status(name, since).await) };
        if tokio::try_join!(problems, status) != Ok(((), true)) {
            return false;
        }
        // A status that was cached before the problems changed could contradict them.
        self.problem_digest.get().changed_at.is_none_or(|changed_at| changed_at < arrived)
            || self.poll_status(name, arrived).await
    }

    async fn poll_status(&self, name: Option<&str>, since: Instant) -> bool {
        tokio::join!(self.poll_instances(name, since), self.poll_servers(since)).0
    }

    /// Polls the instance or sync group `name`, or all instances if there is no such name or a reload has moved it.
    async fn poll_instances(&self, name: Option<&str>, since: Instant) -> bool {
        let named = name.and_then(|name| self.cache().find_instances(name));
        if let Some(named) = named
            && let Some(responded) = self.queries.query(named, WORKER_TIMEOUT).await
        {
            return responded;
        }
        self.poll(&self.polls.instances, since).await
    }

    async fn poll_servers(&self, since: Instant) {
        let has_servers = self.cache().has_virtual_servers();
        if has_servers && !self.poll(&self.polls.servers, since).await && !self.is_shut_down() {
            self.update(|cache| cache.virtual_servers.set_error("the checker process is not responding"));
        }
    }

    /// Whether the cached status of the instances is valid and at most `span` old.
    pub(crate) fn is_fresher_than(&self, span: Duration) -> bool {
        self.polls
            .instances
            .latest()
            .is_some_and(|started| started.elapsed() < span && self.is_current(started))
    }

    fn is_current(&self, time: Instant) -> bool {
        self.invalidated_at.get().is_none_or(|invalidated_at| time >= invalidated_at)
    }

    /// Polls the instances and virtual servers in the background if the cached status is older than `span`.
    pub(crate) fn poll_if_older_than(&self, span: Duration) {
        if !self.is_fresher_than(span) {
            self.polls.instances.request();
            self.polls.servers.request();
        }
    }

    /// Waits for a poll that began no earlier than `since`. Returns false on a timeout or at shutdown.
    async fn poll(&self, poll: &Poll, since: Instant) -> bool {
        let mut generation = self.generation();
        tokio::select! {
            biased;
            is_fresh = poll.repeat_until(|started| started >= since && self.is_current(started)) => is_fresh,
            _ = generation.wait_for(Option::is_none) => false,
        }
    }

    /// Returns what the last replies of the other nodes show, for the supervisor.
    pub fn poll_round(&self) -> PollRound {
        poll_round(&self.cache())
    }
}
