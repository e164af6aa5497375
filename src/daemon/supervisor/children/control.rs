//! Supervision of the control process, which serves status requests, metrics, SNMP and D-Bus without privileges.
//!
//! The process starts when a client connects and exits when it is idle. With SNMP, D-Bus or `nodes` it runs all the time. It
//! cannot connect to SNMP or D-Bus itself: it asks for a connection, and the supervisor passes it the socket.

use std::collections::BTreeSet;
use std::future::pending;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;
use vrrpd_control::moves::MoveStatus;
use vrrpd_control::nodes::{ReloadQuery, SwitchoverQuery};
use vrrpd_control::{BusCommand, DaemonStatus, InstanceRecord, InstanceTransition};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::{GlobalDefs, Snmp};
use vrrpd_model::units::Instant;
use vrrpd_plan::ClusterFacts;
use vrrpd_proto::bfd::SessionStatus;
use vrrpd_proto::health::Problem;
use vrrpd_sys::log::LogSettings;
use vrrpd_sys::{kernel, os};

use super::bus_commands::BusCommands;
use super::connections::Connections;
use super::listeners::Listeners;
use crate::daemon::ipc::control::{FromControl, Peer, Start, ToControl};
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::confinement::Confinement;
use crate::daemon::process::pid_files::ChildPidFile;
use crate::daemon::subprocess::child::{Child, heartbeat_file};
use crate::daemon::subprocess::role::Role;
use crate::daemon::subprocess::supervised::{Condition, Event, Supervised, WorkerKind, sleep_until};
use crate::daemon::supervisor::history::HistoryStore;
use crate::daemon::workers::control::EmbeddedServer;

/// Time for the control process to send its shutdown signals and traps.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

/// The log settings and sockets with which the supervisor starts each control process.
struct Kind {
    log: LogSettings,
    confinement: Confinement,
    listeners: Listeners,
    /// The Unix socket over which the supervisor passes descriptors to the control process, which has the
    /// other end as its standard output.
    fd_channel: Option<UnixStream>,
}

impl WorkerKind for Kind {
    type ToWorker = ToControl;
    type FromWorker = FromControl;
    const NAME: &'static str = "the control process";

    fn spawn(&mut self) -> io::Result<Child<ToControl, FromControl>> {
        let listeners = self.listeners.sockets();
        let (ours, theirs) = UnixStream::pair()?;
        os::send_descriptors(&ours, &listeners)?;
        self.fd_channel = Some(ours);
        let heartbeat = heartbeat_file()?;
        let (role, stdout) =
            (Role::Control(self.log.clone(), self.confinement), Stdio::from(OwnedFd::from(theirs)));
        Ok(Child::spawn("Control", &role, stdout, &[heartbeat.share()?.as_fd()])?
            .untrusted()
            .with_heartbeat(heartbeat))
    }
}

/// The supervised control process, its listening sockets, and the state that each new process starts with.
pub(crate) struct ControlProcess {
    process: Supervised<Kind>,
    /// The server that handles status requests inside the supervisor while the control process cannot be
    /// forked.
    embedded: Option<EmbeddedServer>,
    /// The control process must run even without clients, because it serves SNMP or D-Bus, or polls the other nodes.
    is_permanent: bool,
    connections: Connections,
    bus_commands: BusCommands,
    history: HistoryStore,
    /// When the VRRP process has stopped its instances in a shutdown.
    stopped_at: Option<Instant>,
    daemon: DaemonStatus,
    /// The unanswered queries for plans of reloads, each with its number.
    reload_queries: Vec<(u32, oneshot::Sender<ClusterFacts>)>,
    bfd_sessions: Vec<SessionStatus>,
}

/// What the control process needs from the supervisor.
pub(super) enum ControlEvent {
    /// No control process is running, but one is needed: call [`ControlProcess::start`].
    StartNeeded,
    /// A message that concerns another process or another part of the supervisor.
    Message(FromControl),
    /// Commands received over D-Bus.
    BusCommands(BTreeSet<BusCommand>),
}

impl ControlProcess {
    /// Creates the supervisor's state for a control process that will listen at `path`. [`Self::configure`] opens the
    /// sockets. After an upgrade, `sockets` are the inherited listeners.
    pub(crate) fn new(
        log: LogSettings,
        confinement: Confinement,
        path: PathBuf,
        sockets: Vec<OwnedFd>,
        history: HistoryStore,
    ) -> Self {
        let kind = Kind { log, confinement, listeners: Listeners::new(path, sockets), fd_channel: None };
        Self {
            process: Supervised::new(kind, ChildPidFile::default()),
            embedded: None,
            is_permanent: false,
            connections: Connections::default(),
            bus_commands: BusCommands::default(),
            history,
            stopped_at: None,
            daemon: DaemonStatus { configured: kernel::now(), ..DaemonStatus::default() },
            bfd_sessions: Vec::new(),
            reload_queries: Vec::new(),
        }
    }

    /// Applies a configuration and opens or closes sockets accordingly. `node` is the node's name if it has no `router_id`.
    pub(crate) fn configure(&mut self, config: &WorkerConfig, node: &str) {
        let global = config.model.global();
        let model = config.model.without_servers();
        self.is_permanent = model.always_needs_control_process();
        self.history.configure(&model.instances, global.control || self.is_permanent);
        if self.listeners().configure(model) {
            // It would otherwise fail to accept on the socket that is closed.
            self.discard_process();
        }
        self.open_sockets(global);
        let confinement = std::mem::replace(&mut self.process.kind_mut().confinement, config.confinement);
        if self.connections.configure(master_agent(&global.snmp), &global.message_bus)
            || confinement != config.confinement
        {
            self.discard_process();
        }
        if self.process.is_running() || self.embedded.is_some() {
            self.send(&ToControl::Configuration(Box::new(config.description(node))));
        }
    }

    /// Opens the listening sockets that `global` configures, including lost ones, and closes the others.
    pub(crate) fn open_sockets(&mut self, global: &GlobalDefs) {
        let has_changed = if global.control { self.listeners().open() } else { self.listeners().close() };
        if has_changed {
            // A process receives its listening sockets only at its start.
            self.discard_process();
        }
    }

    fn listeners(&mut self) -> &mut Listeners {
        &mut self.process.kind_mut().listeners
    }

    fn discard_process(&mut self) {
        self.process.reset();
        self.embedded = None;
        self.connections.cancel();
    }

    /// Starts the control process, or the embedded server if that fails. `node` is the node's name if it has no `router_id`.
    pub(crate) fn start(&mut self, config: &WorkerConfig, node: &str) {
        let start = Start {
            is_local: self.listeners().local().is_some(),
            description: config.description(node),
            history: self.history.snapshot(),
            server_history: self.history.servers(),
            outages: self.history.outages(),
            daemon: self.daemon,
            bfd_sessions: self.bfd_sessions.clone(),
        };
        let Err(error) = self.process.start() else {
            return self.process.send(&ToControl::Start(Box::new(start)));
        };
        if let Some(local) = self.listeners().local() {
            let refusal = format!("vrrpd cannot start its control process: {}", shortage::describe(&error));
            self.embedded = EmbeddedServer::new(local, start, refusal).ok();
        }
    }

    /// Passes a requested AgentX or D-Bus connection to the control process, or the reason why it could not
    /// be made.
    fn pass_connection(&mut self, peer: Peer, connection: io::Result<OwnedFd>) {
        let result = connection.and_then(|socket| {
            let channel = self.process.kind().fd_channel.as_ref().ok_or(io::ErrorKind::NotConnected)?;
            os::send_descriptors(channel, &[socket.as_fd()])
        });
        self.send(&ToControl::Connection(peer, result.map_err(Into::into)));
    }

    /// Adds state changes of instances to the history and forwards them to the control process.
    pub(super) fn record_changes(&mut self, changes: Vec<InstanceTransition>) {
        self.history.add(&changes);
        self.send(&ToControl::Changes(changes));
    }

    /// Adds this node's records of outages to the history, and forwards them to the control process.
    pub(super) fn record_outages(&mut self, records: Vec<InstanceRecord>) {
        self.history.add_outages(records.iter().cloned());
        self.send(&ToControl::Outages(records));
    }

    /// Adds records from the control process to the history. That process is not trusted to have escaped them.
    pub(super) fn save_outages_of_others(&mut self, records: Vec<InstanceRecord>) {
        let of_others = records.into_iter().filter(|one| !one.record.is_own());
        self.history.add_outages(of_others.map(|one| InstanceRecord { record: one.record.escaped(), ..one }));
    }

    /// Records that the instances have stopped, so that the history does not date that after their drains.
    pub(super) fn record_instances_stopped(&mut self) {
        self.stopped_at.get_or_insert_with(kernel::now);
    }

    /// Forwards a message from the checker process, and adds any state changes in it to the history.
    pub(super) fn forward(&mut self, message: &ToControl) {
        if let ToControl::ServerChanges(changes) = message {
            self.history.add_server_changes(changes);
        }
        self.send(message);
    }

    /// Returns the recent state changes of all instances in the current run.
    pub(super) fn changes(&self) -> impl Iterator<Item = InstanceTransition> {
        self.history.current_run().into_iter()
    }

    /// Records the status of the BFD sessions and forwards it to the control process.
    pub(super) fn set_bfd_sessions(&mut self, sessions: Vec<SessionStatus>) {
        self.bfd_sessions.clone_from(&sessions);
        self.send(&ToControl::BfdSessions(sessions));
    }

    pub(crate) fn condition(&self) -> Condition<'_> {
        self.process.condition()
    }

    /// Returns the health problems of the BFD sessions, the history file and the metrics listeners.
    pub(crate) fn problems(&self, now: Instant) -> impl Iterator<Item = Problem> {
        let of_sessions = self.bfd_sessions.iter().filter_map(move |session| session.problem(now));
        of_sessions.chain(self.history.problem()).chain(self.process.kind().listeners.metrics().problem())
    }

    /// Answers the request for the health problems that was made at `requested_at`.
    pub(crate) fn send_problems(&mut self, requested_at: Instant, problems: Vec<Problem>) {
        self.send(&ToControl::Problems { requested_at, problems });
    }

    /// Whether no control process is running, and one may be started now.
    pub(crate) fn is_idle(&self) -> bool {
        !self.process.is_running() && !self.process.is_restart_pending() && self.embedded.is_none()
    }

    pub(crate) fn set_moves(&mut self, moves: Vec<MoveStatus>) {
        self.send(&ToControl::Moves(moves));
    }

    /// Asks the control process to poll the other nodes for the command `id`. Returns false if it is not running.
    pub(crate) fn query_handover(&mut self, id: u32, query: SwitchoverQuery) -> bool {
        self.process.send(&ToControl::SwitchoverQuery(id, query));
        self.process.is_running()
    }

    /// Asks the control process to observe the VIPs of `names`. Returns false if it is not running.
    pub(crate) fn observe_vips(&mut self, number: u32, names: Vec<String>) -> bool {
        self.process.send(&ToControl::ObserveVips(number, names));
        self.process.is_running()
    }

    /// Asks the control process to poll the other nodes for the plan of a reload. The answer may never come.
    pub(crate) fn query_reload(&mut self, query: ReloadQuery) -> oneshot::Receiver<ClusterFacts> {
        let (sender, receiver) = oneshot::channel();
        let number = self.reload_queries.last().map_or(0, |(last, _)| last.wrapping_add(1));
        self.reload_queries.retain(|(_, sender)| !sender.is_closed());
        self.reload_queries.push((number, sender));
        self.process.send(&ToControl::ReloadQuery(number, query));
        receiver
    }

    /// Records whether the configuration files have been edited since they were loaded.
    pub(crate) fn set_config_edited(&mut self, is_edited: bool) {
        if std::mem::replace(&mut self.daemon.is_config_edited, is_edited) != is_edited {
            self.send(&ToControl::Daemon(self.daemon));
        }
    }

    /// Records the end of a reload, and whether the new configuration was applied.
    pub(crate) fn record_reload(&mut self, is_applied: bool) {
        let now = kernel::now();
        self.daemon.reload = Some((now, is_applied));
        if is_applied {
            self.daemon.configured = now;
            self.daemon.is_config_edited = false;
        }
        self.send(&ToControl::Daemon(self.daemon));
    }

    /// Counts a restart of the VRRP process.
    pub(super) fn record_vrrp_restart(&mut self) {
        self.daemon.worker_starts += 1;
        self.send(&ToControl::Daemon(self.daemon));
    }

    /// Sends a message to the control process or the embedded server, or discards it if neither is running.
    pub(super) fn send(&mut self, message: &ToControl) {
        self.process.send(message);
        if let Some(embedded) = &mut self.embedded {
            embedded.send(message);
        }
    }

    /// Returns the next event that the supervisor must handle for the control process, such as a request. Cancel-safe.
    pub(super) async fn next(&mut self) -> ControlEvent {
        loop {
            let retry_at = self.listeners().metrics().retry_at();
            tokio::select! {
                event = self.next_of_process() => return event,
                () = sleep_until(retry_at) => {}
            }
            if self.listeners().open() {
                self.discard_process();
            }
        }
    }

    async fn next_of_process(&mut self) -> ControlEvent {
        while let Some(embedded) = &mut self.embedded {
            match embedded.next().await {
                Some(
                    query @ (FromControl::Instances(_) | FromControl::Problems(_) | FromControl::Servers(_)),
                ) => return ControlEvent::Message(query),
                // Only the unprivileged process serves SNMP and D-Bus, and polls other nodes.
                Some(_) => {}
                None => self.embedded = None,
            }
        }
        loop {
            let is_running = self.process.is_running();
            // During a restart delay, clients wait in the listen backlog.
            if !is_running && !self.process.is_restart_pending() {
                match self.wait_until_needed().await {
                    Ok(()) => return ControlEvent::StartNeeded,
                    Err(error) => shortage::report("Cannot wait for status requests, retrying", &error),
                }
                self.process.retry_later();
            }
            let event = tokio::select! {
                event = self.process.next() => event,
                (peer, connection) = self.connections.next_connection(), if is_running => {
                    self.pass_connection(peer, connection);
                    continue;
                }
                commands = self.bus_commands.due(), if is_running => return ControlEvent::BusCommands(commands),
            };
            match event {
                Event::Message(FromControl::ReloadAnswer(number, facts)) => {
                    if let Some(index) = self.reload_queries.iter().position(|(one, _)| *one == number) {
                        drop(self.reload_queries.remove(index).1.send(facts));
                    }
                }
                Event::Message(FromControl::BusCommand(command)) => self.bus_commands.add(command),
                Event::Message(FromControl::Connect(peer)) => self.connections.connect(peer),
                Event::Message(message) => return ControlEvent::Message(message),
                Event::Exited(exit) => {
                    self.connections.cancel();
                    if !exit.status.success() {
                        Supervised::<Kind>::log_unexpected_exit(exit.status);
                        self.process.schedule_restart(exit.lifetime);
                    }
                }
                Event::Hung | Event::RestartDue => {}
            }
        }
    }

    async fn wait_until_needed(&mut self) -> io::Result<()> {
        if self.is_permanent {
            Ok(())
        } else if self.listeners().are_closed() {
            pending().await
        } else {
            self.listeners().wait_for_client().await
        }
    }

    /// Kills the control process for an upgrade. The listening sockets stay open, so clients wait for the
    /// next process.
    pub(super) async fn kill(&mut self) {
        self.connections.cancel();
        self.process.kill_and_wait(drop).await;
    }

    /// Returns the listening sockets, so that an upgrade can hand them over.
    pub(super) fn sockets(&mut self) -> Vec<BorrowedFd<'_>> {
        self.listeners().sockets()
    }

    /// Lets the control process announce the shutdown on D-Bus and by SNMP, and exit. Records the stop in the history.
    pub(crate) async fn stop(&mut self) {
        if self.is_permanent && self.process.is_running() {
            self.process.send(&ToControl::End);
            let announced = async {
                if self.process.wait_for_exit(SHUTDOWN_TIMEOUT, drop).await.is_some() {
                    self.connections.finish().await;
                }
            };
            drop(timeout(SHUTDOWN_TIMEOUT, announced).await);
            self.process.kill();
        }
        self.process.disconnect();
        self.history.stop(self.stopped_at.unwrap_or_else(kernel::now)).await;
    }
}

impl Drop for ControlProcess {
    fn drop(&mut self) {
        self.discard_process();
        self.listeners().close();
    }
}

/// Returns the address of the AgentX master agent if SNMP is enabled.
fn master_agent(snmp: &Snmp) -> Option<String> {
    snmp.is_on().then(|| snmp.socket.clone().unwrap_or_else(|| Snmp::SOCKET.to_owned()))
}
