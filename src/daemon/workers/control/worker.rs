//! The event loop of the control process: caches the supervisor's updates, requests fresh status for clients,
//! and exits when idle.

use std::io;
use std::ops::ControlFlow;
use std::os::fd::OwnedFd;
use std::rc::Rc;
use std::time::Duration;

use caps::CapsHashSet;
use futures_util::future::OptionFuture;
use tokio::net::{TcpListener, UnixListener};
use tokio::task::{JoinSet, LocalSet, spawn_local};
use tracing::warn;
use vrrpd_control as control;
use vrrpd_control::ControlService;
use vrrpd_sys::kernel;
use vrrpd_sys::log::LogSettings;
use vrrpd_sys::os;
use vrrpd_sys::seccomp::Profile;

use super::bus::Bus;
use super::master_agent::MasterAgent;
use super::poller::Poller;
use super::queries::{InstanceQueries, ProblemQuery, ServerQuery};
use crate::cli::ProgramName;
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::ipc::control::{ConnectError, FromControl, Peer, Start, ToControl};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::process::confinement::Confinement;
use crate::daemon::process::context::Context;
use crate::daemon::process::run::run_child;
use crate::daemon::process::{heartbeat, wall_clock};
use crate::daemon::subprocess::role;
use crate::exit::Exit;

/// Time without a client after which the control process exits; a little over Prometheus's default scrape interval.
const IDLE_TIMEOUT: Duration = Duration::from_secs(70);
/// Time without a client after which the control process exits once a reload has removed `nodes`.
const IDLE_TIMEOUT_AFTER_NODES: Duration = Duration::from_secs(1);

/// Runs the control process until it is idle, and returns the exit status. Its listening sockets are passed
/// over standard output.
pub(crate) fn run(name: ProgramName, log: &LogSettings, confinement: Confinement) -> Exit {
    run_child("control process", name, log, async |_log| {
        confinement.apply(&CapsHashSet::new(), Profile::Control)?;
        LocalSet::new().run_until(work()).await
    })
}

async fn work() -> io::Result<()> {
    let heartbeat = os::receive_descriptors(io::stdin())?.pop().ok_or(io::ErrorKind::InvalidData)?;
    let heartbeat = StateWriter::map(heartbeat).context("share memory with the supervisor")?;
    let (mut receiver, mut sender) = channel::open::<ToControl, FromControl>(role::supervisor()?)?;
    let Some(ToControl::Start(start)) = receiver.next().await.context("read from the supervisor")? else {
        return Ok(());
    };
    spawn_local(send_heartbeats(heartbeat));
    let service = Rc::new(ControlService::default());
    let mut sockets = os::receive_descriptors(io::stdout())?.into_iter();
    if start.is_local {
        let listener = UnixListener::from_std(sockets.next().ok_or(io::ErrorKind::InvalidData)?.into())?;
        spawn_local(control::serve(service.clone(), listener, |stream| os::peer_groups(stream)));
    }
    for socket in sockets {
        let listener = TcpListener::from_std(socket.into())?;
        spawn_local(control::serve_remote(service.clone(), listener));
    }
    // Load the initial state before the first request is served.
    load_initial_state(&service, *start);
    let agent = service.update(|cache| cache.has_snmp()).then(|| MasterAgent::spawn(service.clone()));
    serve(&service, agent, Some(Poller::spawn(service.clone())), &mut receiver, &mut sender).await
}

/// Sends periodic heartbeats, from which the supervisor knows that the control process is not hung.
async fn send_heartbeats(writer: StateWriter) {
    loop {
        writer.heartbeat(kernel::now());
        tokio::time::sleep(heartbeat::INTERVAL).await;
    }
}

pub(super) fn load_initial_state(service: &ControlService, start: Start) {
    let Start { description, history, server_history, outages, daemon, bfd_sessions, .. } = start;
    set_clock(service);
    service.set_description(description);
    service.update(|cache| {
        for (change, times) in history.dropped() {
            cache.count_changes(&change, times);
        }
        for change in history.changes() {
            cache.record_change(&change);
        }
        cache.virtual_servers.set_history(server_history);
        cache.outages = outages;
        cache.set_daemon_status(daemon);
        cache.set_bfd_sessions(bfd_sessions);
    });
    drop(history);
    os::trim_heap();
}

pub(super) async fn serve(
    service: &Rc<ControlService>,
    agent: Option<MasterAgent>,
    poller: Option<Poller>,
    receiver: &mut Receiver<ToControl>,
    sender: &mut Sender<FromControl>,
) -> io::Result<()> {
    let event_loop = EventLoop {
        service,
        peer_queries: JoinSet::new(),
        bus: Bus::serve(service),
        poller,
        agent,
        instance_queries: InstanceQueries::default(),
        server_query: ServerQuery::default(),
        problem_query: ProblemQuery::default(),
        outbox: Vec::new(),
    };
    event_loop.run(receiver, sender).await
}

/// Connects the control service and its background tasks to the supervisor.
struct EventLoop<'a> {
    service: &'a Rc<ControlService>,
    /// The running polls of other nodes, each of which answers a query from the supervisor.
    peer_queries: JoinSet<FromControl>,
    bus: Bus,
    poller: Option<Poller>,
    agent: Option<MasterAgent>,
    instance_queries: InstanceQueries,
    server_query: ServerQuery,
    problem_query: ProblemQuery,
    /// The messages to send to the supervisor before waiting for the next event.
    outbox: Vec<FromControl>,
}

impl EventLoop<'_> {
    /// Runs until the service is idle, the channel closes or the daemon shuts down.
    async fn run(
        mut self,
        receiver: &mut Receiver<ToControl>,
        sender: &mut Sender<FromControl>,
    ) -> io::Result<()> {
        let service = self.service;
        let mut idle_timeout = IDLE_TIMEOUT;
        loop {
            let unsaved = service.update(|cache| cache.take_unsaved_outages());
            if !unsaved.is_empty() {
                self.outbox.push(FromControl::Outages(unsaved));
            }
            for message in self.outbox.drain(..) {
                sender.report(&message);
            }

            let is_permanent = service.update(|cache| cache.is_always_needed());
            if service.update(|cache| cache.nodes.is_enabled()) {
                idle_timeout = IDLE_TIMEOUT_AFTER_NODES;
            }

            tokio::select! {
                biased;
                received = receiver.next() => {
                    let Some(message) = received.context("read from the supervisor")? else { return Ok(()) };
                    if self.handle(message).is_break() {
                        break;
                    }
                }
                () = service.polls().instances.requested() => {
                    self.outbox.extend(self.instance_queries.query_all(self.instance_count()));
                }
                () = service.polls().servers.requested() => {
                    if service.update(|cache| cache.has_virtual_servers()) {
                        self.outbox.extend(self.server_query.begin());
                    }
                }
                Some(result) = OptionFuture::from(self.poller.as_mut().map(Poller::next)) => self.outbox.push(result),
                Some(Ok(answer)) = self.peer_queries.join_next() => self.outbox.push(answer),
                () = service.polls().problems.requested() => self.outbox.extend(self.problem_query.begin()),
                () = self.problem_query.report_timeout(service) => {}
                named = service.next_queries() => {
                    self.outbox.extend(self.instance_queries.query(named, self.instance_count()));
                }
                Some(()) = OptionFuture::from(self.agent.as_ref().map(MasterAgent::wants_connection)) => {
                    self.outbox.push(FromControl::Connect(Peer::MasterAgent));
                }
                request = self.bus.next_request() => self.outbox.push(request),
                _ = sender.flush(), if sender.is_waiting() => {}
                // The supervisor starts a new control process for the next client.
                () = service.idle_for(idle_timeout), if !is_permanent => return Ok(()),
            }
        }

        service.shut_down();
        tokio::join!(self.bus.finish(), OptionFuture::from(self.agent.map(MasterAgent::finish)));
        Ok(())
    }

    fn instance_count(&self) -> usize {
        self.service.update(|cache| cache.instance_count())
    }

    /// Applies a message from the supervisor. Returns `Break` if the daemon is shutting down.
    fn handle(&mut self, message: ToControl) -> ControlFlow<()> {
        let service = self.service;
        set_clock(service);

        match message {
            ToControl::Start(_) => warn!("ignoring a second start message from the supervisor"),
            ToControl::Configuration(description) => {
                service.set_description(*description);
                os::trim_heap();
            }
            ToControl::Daemon(daemon) => service.update(|cache| cache.set_daemon_status(daemon)),
            ToControl::Instances(batch) => {
                self.outbox.extend(self.instance_queries.record(batch.unpack(), service))
            }
            ToControl::Servers(page) => self.outbox.extend(self.server_query.record(page, service)),
            ToControl::Problems { requested_at, problems } => {
                self.problem_query.record(requested_at, problems, service)
            }
            ToControl::NodeAlerts(alerts) => service.update(|cache| cache.node_alerts.set(alerts)),
            ToControl::Changes(changes) => {
                for change in &changes {
                    service.publish_change(change);
                }
            }
            ToControl::Outages(records) => service.publish_outages(&records),
            ToControl::ServerChanges(changes) => {
                for change in &changes {
                    service.publish_server_change(change);
                }
            }
            ToControl::Rejections(rejections) => {
                for rejection in rejections {
                    service.publish_rejection(rejection);
                }
            }
            ToControl::BfdSessions(sessions) => service.update(|cache| cache.set_bfd_sessions(sessions)),
            ToControl::Connection(peer, result) => self.forward_connection(peer, result),
            ToControl::ServersRemoved(last_status) => service.servers_removed(last_status),
            ToControl::SwitchoverQuery(id, query) => {
                let service = service.clone();
                self.peer_queries.spawn_local(async move {
                    FromControl::SwitchoverAnswer(
                        id,
                        control::answer_switchover_query(&service, &query).await,
                    )
                });
            }
            ToControl::ReloadQuery(id, query) => {
                let service = service.clone();
                self.peer_queries.spawn_local(async move {
                    FromControl::ReloadAnswer(id, control::answer_reload_query(&service, &query).await)
                });
            }
            ToControl::ObserveVips(number, names) => {
                let service = service.clone();
                self.peer_queries.spawn_local(async move {
                    FromControl::VipsObserved(number, control::observe_vips(&service, &names).await)
                });
            }
            ToControl::Connections(list) => service.set_connection_list(&list),
            ToControl::Moves(moves) => service.update(|cache| cache.set_moves(moves)),
            ToControl::Invalidate => {
                service.invalidate();
                service.update(|cache| cache.nodes.record_change());
            }
            ToControl::End => return ControlFlow::Break(()),
        }
        ControlFlow::Continue(())
    }

    /// Passes the socket that the supervisor has connected, or its error, to the D-Bus or SNMP task.
    fn forward_connection(&self, peer: Peer, result: Result<(), ConnectError>) {
        let socket = match result {
            Ok(()) => socket_from_supervisor(),
            Err(error) => Err(io::Error::other(error)),
        };
        match (peer, &self.agent) {
            (Peer::MessageBus, _) => self.bus.connected(socket),
            (Peer::MasterAgent, Some(agent)) => agent.connected(socket.map(Into::into)),
            (Peer::MasterAgent, None) => warn!("unexpected connection to the AgentX master agent"),
        }
    }
}

fn socket_from_supervisor() -> io::Result<OwnedFd> {
    let socket = os::receive_descriptors(io::stdout())?.pop();
    socket.ok_or_else(|| io::ErrorKind::NotConnected.into())
}

/// Updates the cached wall clock offset, in case the system time was changed.
fn set_clock(service: &ControlService) {
    service.update(|cache| cache.set_clock(wall_clock::unix_at_zero()));
}
