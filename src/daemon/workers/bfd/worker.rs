//! The event loop of the BFD process: a plain `ppoll` loop, which avoids the per-packet overhead of tokio.

use std::collections::HashMap;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::Duration;

use caps::Capability;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::signal::SigSet;
use nix::sys::signalfd::{SfdFlags, SignalFd};
use tracing::{info, warn};
use vrrpd_host::random_u64;
use vrrpd_model::config::{GlobalDefs, Model};
use vrrpd_model::units::{Instant, LogLimit};
use vrrpd_proto::bfd::{Action, Session, SessionAction, Sessions};
use vrrpd_proto::engine::Snapshot;
use vrrpd_sys::kernel;
use vrrpd_sys::log::LogSettings;
use vrrpd_sys::seccomp::Profile;
use vrrpd_sys::{os, process_settings};

use super::publisher::Publisher;
use super::reporter::Reporter;
use super::scopes::Scopes;
use super::session_store::{SavedSession, SessionStore, SocketStore};
use super::sockets::Sockets;
use crate::cli::ProgramName;
use crate::daemon::ipc::bfd::{Config, STANDBY_HEARTBEAT, ToBfd};
use crate::daemon::ipc::channel;
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::process::context::Context;
use crate::daemon::process::run::run_child;
use crate::daemon::process::signals::Signalled;
use crate::daemon::process::{heartbeat, wall_clock};
use crate::daemon::subprocess::role;
use crate::dump::{Dump, bfd_data};
use crate::exit::Exit;

/// Maximum number of packets read from a socket before timers are checked, so that a flood cannot stop
/// transmission.
const PACKETS_PER_TURN: usize = 1024;
/// How long queued packets are read before a BFD session is declared timed out. During a flood, the neighbour's packets
/// may be at the end of the queue.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(5);
/// Interval between attempts to bind a port that another program is using.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum interval between log messages about this process not being scheduled.
const STALL_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Number of file descriptors that every BFD process receives. With a log file, the pipe to its relay follows.
const DESCRIPTOR_COUNT: usize = 6;

/// Runs the BFD process until it is stopped or the supervisor exits. Returns the exit status.
pub(crate) fn run(name: ProgramName, log: &LogSettings) -> Exit {
    run_child("BFD process", name, log, async |log| {
        let mut descriptors = os::receive_descriptors(io::stdin())?;
        if descriptors.len() > DESCRIPTOR_COUNT
            && let Some((log, relay)) = log.zip(descriptors.pop())
        {
            log.relay_file(relay);
        }
        let mut socket = role::supervisor()?;
        let Ok(ToBfd::Run(config)) = channel::read(&mut socket) else { return Ok(()) };
        confine(&config)?;
        let [memory, inlet, outlet, vrrp, checkers, buffers]: [OwnedFd; DESCRIPTOR_COUNT] =
            descriptors.try_into().map_err(|_| io::ErrorKind::InvalidData)?;
        let heartbeat_file = StateWriter::map(io::stdout()).context("share memory with the supervisor")?;
        // From here on, this process is a standby that can take over at any time.
        heartbeat_file.heartbeat(STANDBY_HEARTBEAT);
        let (store, saved) = SessionStore::inherit(memory)?;
        let Some((config, dumps)) = latest_config(*config, &mut socket)? else { return Ok(()) };
        let signals = SignalFd::with_flags(&SigSet::all(), SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK);
        let mut worker = Worker {
            publishers: [
                Publisher::new(vrrp, |session| session.for_vrrp)?,
                Publisher::new(checkers, |session| session.for_checkers)?,
            ],
            sessions: Sessions::default(),
            scopes: Scopes::default(),
            sockets: Sockets::new(SocketStore { inlet, outlet }, buffers),
            store,
            reporter: Reporter::default(),
            supervisor: socket,
            signals: signals.map_err(io::Error::from).context("receive signals")?,
            heartbeat: heartbeat_file,
            global: GlobalDefs::default(),
            listen_at: Instant::MAX,
            actions: Vec::new(),
            stall_log: LogLimit::new(STALL_LOG_INTERVAL),
        };
        worker.reload(config, saved);
        for dump in dumps {
            worker.dump(dump);
        }
        worker.run()
    })
}

/// Applies the scheduling settings, which need privileges, and then drops these.
fn confine(config: &Config) -> io::Result<()> {
    let scheduling = config.global.process.of_bfd();
    process_settings::apply_scheduling("bfd", &scheduling);
    let mut keep = kernel::bfd_capabilities();
    // `bfd_no_swap` locks future allocations, which would otherwise fail at `RLIMIT_MEMLOCK`.
    keep.extend(scheduling.no_swap.then_some(Capability::CAP_IPC_LOCK));
    config.confinement.apply(&keep, Profile::Bfd)
}

/// Reads the supervisor's messages that arrived while this BFD process was starting or on standby. Returns the
/// latest configuration and the requested dumps, or `None` if the process must exit.
fn latest_config(mut config: Config, supervisor: &mut UnixStream) -> io::Result<Option<(Config, Vec<Dump>)>> {
    let mut dumps = Vec::new();
    while wait(std::iter::once((supervisor.as_fd(), PollFlags::POLLIN)), Duration::ZERO)?[0] {
        match channel::read(supervisor) {
            Ok(ToBfd::Run(newer)) => config = *newer,
            Ok(ToBfd::Dump(dump)) => dumps.push(dump),
            Ok(ToBfd::Stop | ToBfd::Shutdown) | Err(_) => return Ok(None),
        }
    }
    Ok(Some((config, dumps)))
}

struct Worker {
    sessions: Sessions,
    scopes: Scopes,
    sockets: Sockets,
    store: SessionStore,
    publishers: [Publisher; 2],
    reporter: Reporter,
    supervisor: UnixStream,
    signals: SignalFd,
    /// The shared memory for this process's heartbeat, from which the supervisor detects a hang.
    heartbeat: StateWriter,
    global: GlobalDefs,
    listen_at: Instant,
    actions: Vec<SessionAction>,
    /// Rate limit for log messages about this process not being scheduled.
    stall_log: LogLimit<()>,
}

impl Worker {
    fn run(&mut self) -> io::Result<()> {
        loop {
            let now = kernel::now();
            self.heartbeat.heartbeat(now);
            self.reporter.report(now, &self.supervisor, &self.sessions, &self.scopes);
            let next = self.sessions.deadline().min(self.listen_at).min(self.reporter.deadline());
            let next = next.min(now + heartbeat::INTERVAL);
            let (read, both) = (PollFlags::POLLIN, PollFlags::POLLIN | PollFlags::POLLOUT);
            let others = [(self.supervisor.as_fd(), read), (self.signals.as_fd(), read)];
            let flags = |publisher: &Publisher| if publisher.is_behind { both } else { read };
            let publishers = self.publishers.iter().map(|publisher| (publisher.as_fd(), flags(publisher)));
            let receivers = self.sockets.receivers().map(|socket| (socket, read));
            let reports = self.reporter.is_sending().then(|| (self.supervisor.as_fd(), PollFlags::POLLOUT));
            let ready =
                wait(others.into_iter().chain(publishers).chain(receivers).chain(reports), next.since(now))?;
            self.receive(|index| ready[4 + index]);
            self.turn();
            if self.scopes.refresh(now, &mut self.sessions) {
                self.listen(now);
                self.reporter.invalidate();
            }
            if ready[2] || ready[3] {
                self.resend_states();
            }
            if ready[1] {
                self.handle_signals();
            }
            if ready[0] && !self.handle_message() {
                self.shut_down();
                return Ok(());
            }
        }
    }

    /// Handles the packets on the receive sockets that `is_ready` selects. Returns whether more may be
    /// waiting.
    fn receive(&mut self, is_ready: impl Fn(usize) -> bool) -> bool {
        let Self { sessions, sockets, actions, .. } = self;
        let (count, mut has_more) = (sockets.receivers().count(), false);
        for index in (0..count).filter(|index| is_ready(*index)) {
            let now = kernel::now();
            has_more |= sockets.receive(index, PACKETS_PER_TURN, |arrival, bytes| {
                sessions.handle_packet(now, arrival, bytes, actions);
            });
        }
        has_more
    }

    fn turn(&mut self) {
        let now = kernel::now();
        if self.sessions.has_expired_session(now) {
            // This process may not have been scheduled for a while, so read all queued packets before a
            // session times out.
            while self.receive(|_| true) && kernel::now().since(now) < DRAIN_TIMEOUT {}
        }
        let stall = self.sessions.handle_timeout(now, &mut self.actions);
        // Publish first, because a failover may depend on it. Save before sending, so that the standby never
        // resumes from an older state than the neighbor has seen, which would end the session.
        self.publish_changes(now);
        if self.sessions.take_changed() {
            self.save_sessions();
            self.reporter.invalidate();
        }
        self.send_packets();
        if let Some(time) = stall
            && let Some(suppressed) = self.stall_log.admit(now, &())
        {
            warn!(
                "the BFD process was stalled for {} ms; neighbors may have declared their sessions down{suppressed}",
                time.as_millis()
            );
        }
        if self.sessions.take_drops_changed() {
            self.reporter.invalidate();
        }
        if self.listen_at <= now {
            self.listen(now);
        }
    }

    fn listen(&mut self, now: Instant) {
        self.sockets.listen(&self.sessions);
        self.listen_at = if self.sockets.is_receiver_missing { now + RETRY_INTERVAL } else { Instant::MAX };
    }

    fn publish_changes(&mut self, now: Instant) {
        let sessions = self.sessions.all();
        let changed = self.actions.iter().filter(|(_, action)| matches!(action, Action::Report(_)));
        let changed = changed.map(|(index, _)| &sessions[*index]);
        for publisher in &mut self.publishers {
            publisher.publish(now, changed.clone());
        }
    }

    /// Sends the packets among the pending actions, and discards the other actions.
    fn send_packets(&mut self) {
        for (index, action) in self.actions.drain(..) {
            if let Action::Send(packet) = action
                && let Some(scope) = self.sessions.scope(index)
            {
                self.sockets.send(index, scope, &packet);
            }
        }
    }

    /// Saves the sessions for the standby process.
    fn save_sessions(&mut self) {
        let save = |(index, session)| SavedSession { session, port: self.sockets.port(index) };
        let saved: Vec<_> = self.sessions.all().iter().cloned().enumerate().map(save).collect();
        if let Err(error) = self.store.write(&saved) {
            warn!(
                "cannot save the BFD sessions, so they will not survive a restart of the BFD process: {error}"
            );
        }
    }

    /// Sends all session states to subscribers that are new or have missed an update.
    fn resend_states(&mut self) {
        let (now, sessions) = (kernel::now(), self.sessions.all());
        for publisher in &mut self.publishers {
            if publisher.take_request() | std::mem::take(&mut publisher.is_behind) {
                publisher.publish(now, sessions);
            }
        }
    }

    /// Handles one message from the supervisor. Returns `false` if it has ended the sessions, and the process must exit.
    fn handle_message(&mut self) -> bool {
        match channel::read(&mut self.supervisor) {
            Ok(ToBfd::Run(config)) => self.reload(*config, Vec::new()),
            Ok(ToBfd::Dump(dump)) => self.dump(dump),
            // A read error means that the supervisor has exited.
            Ok(ToBfd::Stop) | Err(_) => {
                let now = kernel::now();
                self.sessions.end_removed(now, &[], &mut self.actions);
                self.publish_changes(now);
                return false;
            }
            Ok(ToBfd::Shutdown) => {
                self.sessions.end_removed(kernel::now(), &[], &mut self.actions);
                return false;
            }
        }
        true
    }

    /// Handles the signals that request a dump. Termination signals are ignored, because the supervisor would take an
    /// exit for a crash when all of the daemon's processes are signalled at once.
    fn handle_signals(&mut self) {
        while let Ok(Some(signal)) = self.signals.read_signal() {
            if let Some(Signalled::Dump(dump)) = Signalled::of(signal.ssi_signo) {
                self.dump(dump);
            }
        }
    }

    /// Applies a BFD configuration. `saved` holds the sessions that the previous BFD process left, if any.
    fn reload(&mut self, config: Config, saved: Vec<SavedSession>) {
        let ports: HashMap<_, _> = saved.iter().map(|one| (one.session.discriminator(), one.port)).collect();
        let Config { sessions, interfaces, global, .. } = config;
        let now = kernel::now();
        self.sessions.end_removed(now, &sessions, &mut self.actions);
        self.publish_changes(now);
        self.send_packets();
        self.sessions.reload(now, sessions, saved.into_iter().map(|one| one.session).collect(), random_u64);
        let port = |session: &Session| {
            ports.get(&session.discriminator()).copied().unwrap_or_else(|| (random_u64() >> 48) as u16)
        };
        self.sockets.arrange(self.sessions.all(), port);
        self.scopes.reload(now, interfaces, &mut self.sessions);
        self.listen(now);
        self.global = global;
        // Send packets to the neighbours before anything else.
        self.turn();
        self.save_sessions();
        for publisher in &mut self.publishers {
            publisher.publish(now, self.sessions.all());
        }
    }

    fn shut_down(&mut self) {
        self.send_packets();
        drop(self.store.write(&[]));
        // An error means that the supervisor has exited or hangs.
        drop(self.reporter.finish(&mut self.supervisor));
    }

    fn dump(&mut self, dump: Dump) {
        if dump != Dump::Data {
            return;
        }
        info!("Printing BFD data for process({}) on signal", std::process::id());
        let snapshot = Snapshot {
            model: Arc::new(Model { global: self.global.clone(), ..Model::default() }),
            unix_at_zero: wall_clock::unix_at_zero(),
            ..Snapshot::default()
        };
        self.reporter.queue_dump(bfd_data(&snapshot, self.sessions.all(), self.sessions.discarded()));
    }
}

/// Waits at most `timeout` for one of the sockets. Returns for each of them whether it is ready.
fn wait<'s>(
    sockets: impl Iterator<Item = (BorrowedFd<'s>, PollFlags)>,
    timeout: Duration,
) -> io::Result<Vec<bool>> {
    let mut watched: Vec<_> = sockets.map(|(socket, flags)| PollFd::new(socket, flags)).collect();
    match ppoll(&mut watched, Some(timeout.into()), None) {
        Ok(_) | Err(Errno::EINTR) => Ok(watched.iter().map(|socket| socket.any().unwrap_or(true)).collect()),
        Err(error) => Err(error.into()),
    }
}
