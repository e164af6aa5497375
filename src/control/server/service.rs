//! The shared state of the control process. It polls other processes when the cached status is too old, and distributes events.

use std::cell::{Cell, Ref, RefCell};
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::{Notify, broadcast, mpsc, watch};
use tokio::time::{Instant, timeout_at};
use vrrpd_proto::balancer::{Part, Turn};
use vrrpd_proto::vrrp::Rejection;

use super::limits::Visitors;
use super::queries::{Seeking, Sought};
use crate::api::Change;
use crate::dbus::InstanceEvent;
use crate::snmp::{Told, group_changed};
use crate::state::{Board, Changed, Description};

/// Number of state changes queued for a slow subscriber.
//=> EVENT_QUEUE_LEN
const CHANGES: usize = 1024;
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
    known: RefCell<Board>,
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
    pub fn update<T>(&self, change: impl FnOnce(&mut Board) -> T) -> T {
        change(&mut self.known.borrow_mut())
    }

    /// Switches to another configuration, and reports the instances that it removes or adds.
    //=> set_description
    pub fn describe(&self, description: Description) {
        for removed in self.update(|cache| cache.describe(description)) {
            // There is no receiver without D-Bus.
            let _ = self.bus_events.send(InstanceEvent::removed(&removed));
            self.tell(|_| Told::Removed(Box::new(removed.clone())));
        }
        for changed in self.update(Board::take_deferred) {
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
        self.update(|cache| cache.pools.note(last_status));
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
    pub(crate) fn runs(&self) -> watch::Receiver<Option<u32>> {
        self.runs.subscribe()
    }

    /// Subscribes to the events that become D-Bus signals.
    pub(crate) fn bus_events(&self) -> broadcast::Receiver<InstanceEvent> {
        self.bus_events.subscribe()
    }

    /// Subscribes to the state changes of instances and virtual servers.
    pub(super) fn subscribe(&self) -> broadcast::Receiver<Change> {
        self.changes.subscribe()
    }

    pub(super) fn connection_limits(&self) -> &Rc<Visitors> {
        &self.visitors
    }

    /// Borrows the state cache.
    //=> cache
    pub(crate) fn known(&self) -> Ref<'_, Board> {
        self.known.borrow()
    }

    /// Polls the status of all instances, and returns when it has arrived or the poll has timed out.
    //=> poll_instances
    pub(crate) async fn look(&self) {
        self.has_looked(&self.looked, Instant::now(), PATIENCE).await;
    }

    /// Records an instance's state change and publishes it to watchers, D-Bus and SNMP.
    //=> publish_change
    pub fn changed(&self, changed: &Changed) {
        if let Some(change) = self.update(|cache| cache.change(changed)) {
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
        let _ = self.changes.send(self.update(|cache| cache.turned(turn)));
        self.tell(|_| Told::Turned(turn.clone()));
    }

    /// Queues the SNMP trap for a rejected VRRP packet.
    //=> publish_rejection
    pub fn rejected(&self, rejection: Rejection) {
        self.tell(|_| Told::Rejected(rejection.clone()));
    }

    /// Sets the queue that receives events for SNMP traps.
    //=> set_trap_queue
    pub(crate) fn tell_of_changes(&self, to: mpsc::Sender<Told>) {
        self.told.replace(Some(to));
    }

    //=> queue_trap
    fn tell(&self, event: impl Fn(&Board) -> Told) {
        // The queue only fills up if the master agent has been away for a long time. The event is then
        // dropped.
        if let Some(queue) = &*self.told.borrow() {
            drop(queue.try_send(event(&self.known.borrow())));
        }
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
    pub(crate) async fn knows(&self, since: Instant) -> bool {
        tokio::join!(self.has_looked(&self.looked, since, PATIENCE), self.look_at_pools(since)).0
    }

    /// Like `refresh`, but polls only the instance or sync group `name` where possible.
    //=> refresh_named
    pub(super) async fn knows_of(&self, name: Option<&str>, since: Instant) -> bool {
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
        if self.update(|cache| cache.balances())
            && !self.has_looked(&self.looked_at_pools, since, PATIENCE_WITH_POOLS).await
            && !self.has_ended()
        {
            self.update(|cache| cache.pools.lose("the checker process does not answer"));
        }
    }

    /// Whether the cached status of the instances is valid and at most `span` old.
    //=> is_fresher_than
    pub(crate) fn has_known_for(&self, span: Duration) -> bool {
        self.looked.borrow().is_some_and(|began| began.elapsed() < span && self.is_current(began))
    }

    fn is_current(&self, time: Instant) -> bool {
        self.invalidated_at.get().is_none_or(|invalidated_at| time >= invalidated_at)
    }

    /// Starts a poll of the instances in the background if their cached status is older than `span`.
    //=> poll_if_older_than
    pub(crate) fn look_unless_known_for(&self, span: Duration) {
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
