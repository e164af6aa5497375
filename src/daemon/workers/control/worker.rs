//! The event loop of the control process: caches the supervisor's updates, requests fresh status for clients,
//! and exits when idle.

use std::future::pending;
use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;
use std::time::Duration;

use nix::unistd::{Gid, Uid, User};
use tokio::net::{TcpListener, UnixListener};
use tokio::task::{LocalSet, spawn_local};
use tracing::warn;
use vrrpd_control as control;
use vrrpd_control::ControlService;
use vrrpd_sys::kernel;
use vrrpd_sys::log::LogSettings;
use vrrpd_sys::os;

use super::bus::Bus;
use super::instance_queries::InstanceQueries;
use super::master_agent::MasterAgent;
use super::pool_query::PoolQuery;
use crate::cli::ProgramName;
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::ipc::control::{FromControl, Peer, Start, ToControl};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::process::context::Context;
use crate::daemon::process::heartbeat;
use crate::daemon::process::role;
use crate::daemon::process::run::run_child;
use crate::daemon::process::unprivileged::{drop_privileges, fallback_user};
use crate::exit::Exit;

/// The process exits after this time without a client. It is slightly longer than Prometheus's default scrape
/// interval.
const IDLE_TIMEOUT: Duration = Duration::from_secs(70);

/// The users to run as, in order of preference.
const USERS: [&str; 2] = ["vrrpd", "nobody"];

/// Runs the control process until it is idle, and returns the exit status. Its listening sockets are passed
/// over standard output.
pub(in crate::daemon) fn run(name: ProgramName, log: &LogSettings) -> Exit {
    run_child("control process", name, log, async |_log| {
        drop_privileges(control_user)?;
        LocalSet::new().run_until(work()).await
    })
}

fn control_user() -> (Uid, Gid) {
    let user = USERS.into_iter().find_map(|name| User::from_name(name).ok().flatten());
    user.map_or_else(fallback_user, |user| (user.uid, user.gid))
}

async fn work() -> io::Result<()> {
    let heartbeat = os::receive_descriptors(io::stdin())?.pop().ok_or(io::ErrorKind::InvalidData)?;
    let heartbeat = StateWriter::map(heartbeat).context("share memory with the supervisor")?;
    let (mut news, mut questions) = channel::open::<ToControl, FromControl>(role::supervisor()?)?;
    let Some(ToControl::Start(start)) = news.next().await.context("hear the supervisor")? else {
        return Ok(());
    };
    spawn_local(send_heartbeats(heartbeat));
    let service = Rc::new(ControlService::default());
    let mut sockets = os::receive_descriptors(io::stdout())?.into_iter();
    if start.is_local {
        let listener = UnixListener::from_std(sockets.next().ok_or(io::ErrorKind::InvalidData)?.into())?;
        spawn_local(control::serve(service.clone(), listener));
    }
    for socket in sockets {
        let listener = TcpListener::from_std(socket.into())?;
        spawn_local(control::serve_remote(service.clone(), listener));
    }
    // Load the initial state before the first request is served.
    load_initial_state(&service, start);
    let agent = service.update(|board| board.has_snmp()).then(|| MasterAgent::spawn(service.clone()));
    serve(&service, agent, &mut news, &mut questions).await
}

/// Shows the supervisor that the event loop is running.
async fn send_heartbeats(writer: StateWriter) {
    loop {
        writer.heartbeat(kernel::now());
        tokio::time::sleep(heartbeat::INTERVAL).await;
    }
}

pub(super) fn load_initial_state(service: &ControlService, start: Start) {
    let Start { description, history, daemon, bfd_problems, .. } = start;
    set_clock(service);
    service.set_description(description);
    service.update(|board| {
        history.dropped().for_each(|(change, times)| board.count_changes(&change, times));
        history.changes().for_each(|change| drop(board.record_change(&change)));
        board.set_daemon_status(daemon);
        board.set_bfd_problems(bfd_problems);
    });
    drop(history);
    os::trim_heap();
}

pub(super) async fn serve(
    service: &Rc<ControlService>,
    agent: Option<MasterAgent>,
    news: &mut Receiver<ToControl>,
    questions: &mut Sender<FromControl>,
) -> io::Result<()> {
    let mut queries = InstanceQueries::default();
    let mut pools = PoolQuery::default();
    let mut bus = Bus::serve(service);
    loop {
        let always_answers = service.update(|board| board.is_always_needed());
        let news = tokio::select! {
            biased;
            news = news.next() => news.context("hear the supervisor")?,
            () = service.poll_requested() => {
                let count = service.update(|board| board.instance_count());
                queries.query_all(count).iter().for_each(|question| send(questions, question));
                if service.update(|board| board.has_virtual_servers()) && let Some(question) = pools.begin() {
                    send(questions, &question);
                }
                continue;
            }
            sought = service.next_queries() => {
                queries.query(sought).iter().for_each(|question| send(questions, question));
                continue;
            }
            () = wants_connection(agent.as_ref()) => {
                send(questions, &FromControl::Connect(Peer::MasterAgent));
                continue;
            }
            question = bus.next_request() => {
                send(questions, &question);
                continue;
            }
            _ = questions.flush(), if questions.is_waiting() => continue,
            // The supervisor starts a new control process for the next client.
            () = service.idle_for(IDLE_TIMEOUT), if !always_answers => return Ok(()),
        };
        set_clock(service);
        match news {
            None => return Ok(()),
            Some(ToControl::Start(_)) => warn!("told to start while running"),
            Some(ToControl::Configuration(description)) => {
                service.set_description(description);
                os::trim_heap();
            }
            Some(ToControl::Daemon(daemon)) => service.update(|board| board.set_daemon_status(daemon)),
            Some(ToControl::Changes(changes)) => {
                changes.iter().for_each(|changed| service.publish_change(changed))
            }
            Some(ToControl::Rejections(rejections)) => {
                rejections.into_iter().for_each(|rejection| service.publish_rejection(rejection));
            }
            Some(ToControl::Servers(part)) => {
                if let Some(question) = pools.record(part, service) {
                    send(questions, &question);
                }
            }
            Some(ToControl::BfdProblems(problems)) => {
                service.update(|board| board.set_bfd_problems(problems))
            }
            Some(ToControl::Turns(turns)) => {
                turns.iter().for_each(|turn| service.publish_server_change(turn))
            }
            Some(ToControl::Connection(peer, made)) => {
                let socket = made.map_err(io::Error::other).and_then(|()| socket_from_supervisor());
                match (peer, &agent) {
                    (Peer::MessageBus, _) => bus.connected(socket),
                    (Peer::MasterAgent, Some(agent)) => agent.connected(socket.map(Into::into)),
                    (Peer::MasterAgent, None) => {
                        warn!("unexpected connection to the AgentX master agent");
                    }
                }
            }
            Some(ToControl::ServersRemoved(last_status)) => service.servers_removed(last_status),
            Some(ToControl::Invalidate) => service.invalidate(),
            Some(ToControl::End) => {
                service.shut_down();
                tokio::join!(bus.finish(), async {
                    if let Some(agent) = agent {
                        agent.finish().await;
                    }
                });
                return Ok(());
            }
            Some(ToControl::Instances(slice)) => {
                if let Some(question) = queries.record(slice, service) {
                    send(questions, &question);
                }
            }
        }
    }
}

async fn wants_connection(agent: Option<&MasterAgent>) {
    match agent {
        Some(agent) => agent.wants_connection().await,
        None => pending().await,
    }
}

fn socket_from_supervisor() -> io::Result<OwnedFd> {
    let socket = os::receive_descriptors(io::stdout())?.pop();
    socket.ok_or_else(|| io::ErrorKind::NotConnected.into())
}

/// Updates the cached wall clock offset, in case the system time was changed.
fn set_clock(service: &ControlService) {
    let since_boot = kernel::now().since(vrrpd_model::units::Instant::ZERO);
    service.update(|board| board.set_clock(kernel::unix_time().saturating_sub(since_boot)));
}

fn send(questions: &mut Sender<FromControl>, question: &FromControl) {
    if let Err(error) = questions.send(question) {
        warn!("the supervisor does not hear us: {error}");
    }
}
