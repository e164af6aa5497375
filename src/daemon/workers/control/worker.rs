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
use vrrpd_control::Service;
use vrrpd_sys::kernel;
use vrrpd_sys::log::LogSettings;
use vrrpd_sys::os;

use super::bus::Bus;
use super::instance_queries::InstanceLooks;
use super::master_agent::MasterAgent;
use super::pool_query::PoolLook;
use crate::cli::ProgramName;
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::ipc::control::{News, Peer, Question, Start};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::process::doing::Doing;
use crate::daemon::process::heartbeat;
use crate::daemon::process::role;
use crate::daemon::process::run::run_child;
use crate::daemon::process::unprivileged::{drop_privileges, fallback_user};

/// The process exits after this time without a client. It is slightly longer than Prometheus's default scrape
/// interval.
//=> IDLE_TIMEOUT
const IDLE: Duration = Duration::from_secs(70);

/// The users to run as, in order of preference.
const USERS: [&str; 2] = ["vrrpd", "nobody"];

/// Runs the control process until it is idle, and returns the exit status. Its listening sockets are passed
/// over standard output.
pub(in crate::daemon) fn run(name: ProgramName, log: &LogSettings) -> u8 {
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
    let heartbeat = os::take_descriptors(io::stdin())?.pop().ok_or(io::ErrorKind::InvalidData)?;
    let heartbeat = StateWriter::of(heartbeat).doing("share memory with the supervisor")?;
    let (mut news, mut questions) = channel::open::<News, Question>(role::supervisor()?)?;
    let Some(News::Start(start)) = news.next().await.doing("hear the supervisor")? else { return Ok(()) };
    spawn_local(send_heartbeats(heartbeat));
    let service = Rc::new(Service::default());
    let mut sockets = os::take_descriptors(io::stdout())?.into_iter();
    if start.is_local {
        let listener = UnixListener::from_std(sockets.next().ok_or(io::ErrorKind::InvalidData)?.into())?;
        spawn_local(control::serve(service.clone(), listener));
    }
    for socket in sockets {
        let listener = TcpListener::from_std(socket.into())?;
        spawn_local(control::serve_remote(service.clone(), listener));
    }
    // Load the initial state before the first request is served.
    begin(&service, start);
    let agent = service.update(|board| board.has_objects()).then(|| MasterAgent::begin(service.clone()));
    follow(&service, agent, &mut news, &mut questions).await
}

/// Shows the supervisor that the event loop is running.
async fn send_heartbeats(writer: StateWriter) {
    loop {
        writer.alive(kernel::now());
        tokio::time::sleep(heartbeat::INTERVAL).await;
    }
}

//=> load_initial_state
pub(super) fn begin(service: &Service, start: Start) {
    let Start { description, history, daemon, bfd_problems, .. } = start;
    set_clock(service);
    service.describe(description);
    service.update(|board| {
        history.forgotten().for_each(|(change, times)| board.count(&change, times));
        history.changes().for_each(|change| drop(board.change(&change)));
        board.note_daemon(daemon);
        board.set_bfd_problems(bfd_problems);
    });
    drop(history);
    os::give_memory_back();
}

//=> serve
pub(super) async fn follow(
    service: &Rc<Service>,
    agent: Option<MasterAgent>,
    news: &mut Receiver<News>,
    questions: &mut Sender<Question>,
) -> io::Result<()> {
    let mut queries = InstanceLooks::default();
    let mut pools = PoolLook::default();
    let mut bus = Bus::serve(service);
    loop {
        let always_answers = service.update(|board| board.always_answers());
        let news = tokio::select! {
            biased;
            news = news.next() => news.doing("hear the supervisor")?,
            () = service.wanted() => {
                let count = service.update(|board| board.instances_described());
                queries.begin(count).iter().for_each(|question| ask(questions, question));
                if service.update(|board| board.balances()) && let Some(question) = pools.begin() {
                    ask(questions, &question);
                }
                continue;
            }
            sought = service.sought() => {
                queries.seek(sought).iter().for_each(|question| ask(questions, question));
                continue;
            }
            () = wants_connection(agent.as_ref()) => {
                ask(questions, &Question::Connect(Peer::MasterAgent));
                continue;
            }
            question = bus.asks() => {
                ask(questions, &question);
                continue;
            }
            _ = questions.flush(), if questions.is_waiting() => continue,
            // The supervisor starts a new control process for the next client.
            () = service.unused_for(IDLE), if !always_answers => return Ok(()),
        };
        set_clock(service);
        match news {
            None => return Ok(()),
            Some(News::Start(_)) => warn!("told to start while running"),
            Some(News::Configuration(description)) => {
                service.describe(description);
                os::give_memory_back();
            }
            Some(News::Daemon(daemon)) => service.update(|board| board.note_daemon(daemon)),
            Some(News::Changes(changes)) => changes.iter().for_each(|changed| service.changed(changed)),
            Some(News::Rejections(rejections)) => {
                rejections.into_iter().for_each(|rejection| service.rejected(rejection));
            }
            Some(News::Servers(part)) => {
                if let Some(question) = pools.note(part, service) {
                    ask(questions, &question);
                }
            }
            Some(News::BfdProblems(problems)) => service.update(|board| board.set_bfd_problems(problems)),
            Some(News::Turns(turns)) => turns.iter().for_each(|turn| service.turned(turn)),
            Some(News::Connection(peer, made)) => {
                let socket = made.map_err(io::Error::other).and_then(|()| socket_from_supervisor());
                match (peer, &agent) {
                    (Peer::MessageBus, _) => bus.connected(socket),
                    (Peer::MasterAgent, Some(agent)) => agent.connected(socket.map(Into::into)),
                    (Peer::MasterAgent, None) => {
                        warn!("unexpected connection to the AgentX master agent");
                    }
                }
            }
            Some(News::ServersRemoved(last_status)) => service.servers_removed(last_status),
            Some(News::Invalidate) => service.invalidate(),
            Some(News::End) => {
                service.end();
                tokio::join!(bus.finish(), async {
                    if let Some(agent) = agent {
                        agent.finish().await;
                    }
                });
                return Ok(());
            }
            Some(News::Instances(slice)) => {
                if let Some(question) = queries.note(slice, service) {
                    ask(questions, &question);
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
    let socket = os::take_descriptors(io::stdout())?.pop();
    socket.ok_or_else(|| io::ErrorKind::NotConnected.into())
}

/// Updates the cached wall clock offset, in case the system time was changed.
fn set_clock(service: &Service) {
    let since_boot = kernel::now().since(vrrpd_model::units::Instant::ZERO);
    service.update(|board| board.set_clock(kernel::unix_time().saturating_sub(since_boot)));
}

//=> send
fn ask(questions: &mut Sender<Question>, question: &Question) {
    if let Err(error) = questions.send(question) {
        warn!("the supervisor does not hear us: {error}");
    }
}
