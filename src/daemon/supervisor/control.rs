//! Answers for who asks how the node is, by a process that is there only while somebody asks, or always where programs hear
//! of the node without asking.
//!
//! A program that takes root alone: its address goes to [`Connections::follow`] below, the process that answers says
//! `Question::Connect` whenever it has no connection, and hears `News::Connection` with the socket, also after a crash.

mod succession;

use std::collections::BTreeSet;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::Stdio;
use std::time::Duration;

use tokio::time::timeout;
use tracing::error;
use vrrpd_control::{BfdProblem, BusOrder, Changed, Daemon, History, Slice};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::Snmp;
use vrrpd_proto::balancer::{Part, Place, Turn};
use vrrpd_proto::vrrp::Rejection;
use vrrpd_sys::kernel;
use vrrpd_sys::log::LogSettings;
use vrrpd_sys::os;

use super::bus_orders::BusOrders;
use super::connections::Connections;
use super::doors::Doors;
use crate::daemon::ipc::control::{News, Peer, Question, Start};
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::child::{Child, ChildEvent};
use crate::daemon::process::respawn::Restarts;
use crate::daemon::process::role::Role;
use crate::daemon::workers::control::EmbeddedServer;

/// Time for the control process to send its shutdown signals and traps.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

/// The doors, who opens them at the moment, and what the next one has to know.
pub(in crate::daemon) struct Control {
    log: LogSettings,
    doors: Doors,
    child: Option<Child<News, Question>>,
    /// Replaces the child while it cannot be forked.
    embedded: Option<EmbeddedServer>,
    /// The other end of its standard output, for descriptors.
    descriptors: Option<UnixStream>,
    /// It is to be there also while nobody asks.
    always: bool,
    connections: Connections,
    orders: BusOrders,
    restarts: Restarts,
    history: History,
    daemon: Daemon,
    bfd_problems: Vec<BfdProblem>,
}

/// What those who ask want of the supervisor.
pub(in crate::daemon) enum Asked {
    /// Nobody answers, and somebody is at a door or may not have to ask: [`Control::start`].
    Somebody,
    /// How the instances are from this place on.
    Instances(usize),
    /// How the virtual servers are.
    Servers(Place),
    /// That these are carried out.
    Orders(BTreeSet<BusOrder>),
}

impl Control {
    /// The doors are closed: [`Self::follow`] opens them.
    pub(in crate::daemon) fn new(log: LogSettings, doors: Doors) -> Self {
        let daemon = Daemon { configured: kernel::now(), ..Daemon::default() };
        Self {
            log,
            doors,
            child: None,
            embedded: None,
            descriptors: None,
            always: false,
            connections: Connections::default(),
            orders: BusOrders::default(),
            restarts: Restarts::default(),
            history: History::default(),
            daemon,
            bfd_problems: Vec::new(),
        }
    }

    /// This configuration runs from now on; `node` is the name of one without `router_id`.
    pub(in crate::daemon) fn follow(&mut self, config: &WorkerConfig, node: &str) {
        let model = &config.model;
        self.history.follow(&model.instances);
        let has_moved = if model.global.control {
            self.doors.open(&model.global.metrics.addresses)
        } else {
            self.doors.close()
        };
        // [`Self::next`] starts it when there is none.
        self.always = model.global.always_answers();
        if self.connections.follow(master_agent(&model.global.snmp), &model.global.message_bus) || has_moved {
            // The next one listens at all of them, and only there.
            self.end_process();
        }
        if self.child.is_some() || self.embedded.is_some() {
            self.tell(&News::Configuration(config.description(node)));
        }
    }

    fn end_process(&mut self) {
        self.child.take().iter_mut().for_each(Child::kill);
        self.embedded = None;
        self.connections.forget();
        self.restarts = Restarts::default();
    }

    /// Lets a process answer for a daemon that runs this.
    pub(in crate::daemon) fn start(&mut self, config: &WorkerConfig, node: &str) {
        let description = config.description(node);
        let (history, daemon, bfd_problems) = (self.history.clone(), self.daemon, self.bfd_problems.clone());
        let start = |is_local| Start { is_local, description, history, daemon, bfd_problems };
        match self.spawn() {
            Ok((mut child, is_local)) => {
                child.order(&News::Start(start(is_local)));
                self.child = Some(child);
            }
            Err(error) => {
                shortage::report("Cannot start the control process, retrying", &error);
                self.restarts.put_off(kernel::now());
                let (is_local, sockets) = self.doors.hand_over();
                if is_local && let Some(local) = sockets.first() {
                    let refusal =
                        format!("vrrpd cannot start its control process: {}", shortage::describe(&error));
                    self.embedded = EmbeddedServer::new(*local, start(true), refusal).ok();
                }
            }
        }
    }

    fn spawn(&mut self) -> io::Result<(Child<News, Question>, bool)> {
        let (is_local, sockets) = self.doors.hand_over();
        let (ours, theirs) = UnixStream::pair()?;
        os::put_descriptors(&ours, &sockets)?;
        self.descriptors = Some(ours);
        let output = Stdio::from(OwnedFd::from(theirs));
        Ok((Child::start("Control", &Role::Control(self.log.clone()), output)?, is_local))
    }

    /// Hands over a connection that was asked for, or says why there is none.
    fn hand_over(&mut self, peer: Peer, made: io::Result<OwnedFd>) {
        let put = |socket: OwnedFd| {
            let descriptors = self.descriptors.as_ref().ok_or(io::ErrorKind::NotConnected)?;
            os::put_descriptors(descriptors, &[socket.as_fd()])
        };
        let result = made.and_then(put).map_err(|error| error.to_string());
        self.tell(&News::Connection(peer, result));
    }

    /// One had lived for so long; answers whether the next one may start at once. Who asks meanwhile waits at the door.
    fn died(&mut self, lived: Duration) -> bool {
        self.restarts.always_after(kernel::now(), lived, "the control process")
    }

    /// Instances changed their states.
    pub(in crate::daemon) fn changed(&mut self, changes: Vec<Changed>) {
        let took_much = self.history.add(&changes);
        self.tell(&News::Changes(changes));
        if took_much {
            os::give_memory_back();
        }
    }

    /// Packets were dropped that managers are told of.
    pub(in crate::daemon) fn rejected(&mut self, rejections: Vec<Rejection>) {
        self.tell(&News::Rejections(rejections));
    }

    /// Replaces the problems of BFD sessions that `vrrpd why` shows.
    pub(in crate::daemon) fn set_bfd_problems(&mut self, problems: Vec<BfdProblem>) {
        self.bfd_problems.clone_from(&problems);
        self.tell(&News::BfdProblems(problems));
    }

    /// A reload has ended; `applied` when the new file runs.
    pub(in crate::daemon) fn reloaded(&mut self, applied: bool) {
        let now = kernel::now();
        self.daemon.reload = Some((now, applied));
        if applied {
            self.daemon.configured = now;
        }
        self.tell(&News::Daemon(self.daemon));
    }

    /// Another worker runs.
    pub(in crate::daemon) fn worker_started(&mut self) {
        self.daemon.workers += 1;
        self.tell(&News::Daemon(self.daemon));
    }

    /// Makes the next status request show the effect of a command that has just ended.
    pub(in crate::daemon) fn invalidate_status(&mut self) {
        self.tell(&News::Invalidate);
    }

    /// The answer to [`Asked::Instances`].
    pub(in crate::daemon) fn answer(&mut self, slice: Slice) {
        self.tell(&News::Instances(slice));
    }

    /// The answer to [`Asked::Servers`].
    pub(in crate::daemon) fn answer_servers(&mut self, part: Part) {
        self.tell(&News::Servers(part));
    }

    /// Real servers and quorums have turned; the process that balances keeps them for who asks why.
    pub(in crate::daemon) fn turned(&mut self, turns: Vec<Turn>) {
        self.tell(&News::Turns(turns));
    }

    /// Forwards the last status of the virtual servers that the shutdown has removed.
    pub(in crate::daemon) fn servers_removed(&mut self, last_status: Part) {
        self.tell(&News::ServersRemoved(last_status));
    }

    /// Lets the control process announce the shutdown on D-Bus and by SNMP.
    pub(in crate::daemon) async fn finish(&mut self) {
        let Some(mut child) = self.child.take().filter(|_| self.always) else { return };
        child.order(&News::End);
        let said = async {
            while !matches!(child.next().await, ChildEvent::Ended(_)) {}
            self.connections.finish().await;
        };
        if timeout(SHUTDOWN_TIMEOUT, said).await.is_err() {
            child.kill();
        }
    }

    fn tell(&mut self, news: &News) {
        self.child.iter_mut().for_each(|child| child.order(news));
        if let Some(embedded) = &mut self.embedded {
            embedded.send(news);
        }
    }

    /// Waits for somebody who asks. Cancel-safe.
    pub(in crate::daemon) async fn next(&mut self) -> Asked {
        while let Some(embedded) = &mut self.embedded {
            match embedded.next().await {
                Some(Question::Instances(first)) => return Asked::Instances(first),
                Some(Question::Servers(from)) => return Asked::Servers(from),
                // SNMP and D-Bus are served only by the unprivileged process.
                Some(Question::Order(_) | Question::Connect(_)) => {}
                None => self.embedded = None,
            }
        }
        loop {
            let event = match (&mut self.child, self.restarts.at()) {
                (Some(child), _) => tokio::select! {
                    event = child.next() => event,
                    (peer, made) = self.connections.made() => {
                        self.hand_over(peer, made);
                        continue;
                    }
                    orders = self.orders.due() => return Asked::Orders(orders),
                },
                (None, Some(at)) => {
                    tokio::time::sleep(at.since(kernel::now())).await;
                    self.restarts.begun();
                    continue;
                }
                (None, None) if self.always => return Asked::Somebody,
                (None, None) if self.doors.are_closed() => return std::future::pending().await,
                (None, None) => match self.doors.knock().await {
                    Ok(()) => return Asked::Somebody,
                    Err(error) => {
                        shortage::report("Cannot wait for status requests, retrying", &error);
                        self.restarts.put_off(kernel::now());
                        continue;
                    }
                },
            };
            match event {
                ChildEvent::Report(Question::Instances(first)) => return Asked::Instances(first),
                ChildEvent::Report(Question::Servers(from)) => return Asked::Servers(from),
                ChildEvent::Report(Question::Order(order)) => self.orders.add(order),
                ChildEvent::Report(Question::Connect(peer)) => self.connections.make(peer),
                ChildEvent::Ended(status) => {
                    self.connections.forget();
                    let lived = self.child.take().map(|child| kernel::now().since(child.started()));
                    if !status.success() {
                        error!("the control process ended unexpectedly: {status}");
                        self.died(lived.unwrap_or_default());
                    }
                }
            }
        }
    }
}

/// Where it is, if it is wanted.
fn master_agent(snmp: &Snmp) -> Option<String> {
    snmp.is_on().then(|| snmp.socket.clone().unwrap_or_else(|| Snmp::SOCKET.to_owned()))
}

/// Nobody answers any more.
impl Drop for Control {
    fn drop(&mut self) {
        self.end_process();
        self.doors.close();
    }
}
