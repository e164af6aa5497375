//! The event loop of the BFD process: a plain `ppoll` loop, which avoids the per-packet overhead of tokio.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::Duration;

use nix::poll::PollFlags;
use nix::sys::signal::SigSet;
use nix::sys::signalfd::{SfdFlags, SignalFd};
use tracing::{info, warn};
use vrrpd_model::config::{GlobalDefs, Model};
use vrrpd_model::units::{Instant, LogLimit};
use vrrpd_proto::bfd::{Action, Ordered, Session, Sessions};
use vrrpd_proto::engine::Snapshot;
use vrrpd_sys::kernel;
use vrrpd_sys::log::{LogHandle, LogSettings};
use vrrpd_sys::os;

use super::poll::wait;
use super::publisher::Teller;
use super::reporter::Reporter;
use super::scopes::Scopes;
use super::session_store::{Deposit, Left, Memory};
use super::sockets::Sockets;
use crate::cli::ProgramName;
use crate::daemon::ipc::bfd::{Config, ENCLOSED, Order, WAITS};
use crate::daemon::ipc::channel;
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::process::doing::Doing;
use crate::daemon::process::run::run_child;
use crate::daemon::process::signals::Signalled;
use crate::daemon::process::{heartbeat, role};
use crate::dump::{Dump, DumpFile, DumpWriter, Subject};

/// Maximum number of packets read from a socket before timers are checked, so that a flood cannot stop
/// transmission.
//=> PACKETS_PER_TURN
const PACKETS_A_TURN: usize = 1024;
/// How long to keep draining a flood before a session times out. The neighbour's packets may be queued behind
/// the flood.
//=> DRAIN_TIMEOUT
const LAST_LOOK: Duration = Duration::from_millis(5);
/// Interval between attempts to bind a port that another program is using.
//=> RETRY_INTERVAL
const RETRY: Duration = Duration::from_secs(1);
/// Minimum interval between log messages about this process not being scheduled.
//=> STALL_LOG_INTERVAL
const REMINDER: Duration = Duration::from_secs(60);
/// How long a shutdown waits for dumps that are being written.
//=> DUMP_TIMEOUT
const LAST_WORDS: Duration = Duration::from_secs(1);

/// Runs the BFD process until it is stopped or the supervisor exits. Returns the exit status.
pub(in crate::daemon) fn run(name: ProgramName, log: &LogSettings) -> u8 {
    run_child("BFD process", name, log, async |log| {
        let enclosed = os::take_descriptors(io::stdin())?;
        let mut socket = role::supervisor()?;
        let Ok(Order::Run(config)) = channel::read(&mut socket) else { return Ok(()) };
        os::apply("bfd", &config.global.process.of_bfd());
        // Write the log file on another thread, so that a hanging disk does not delay packets.
        let _log_aside = log.as_ref().map(LogHandle::write_aside);
        let enclosed: [OwnedFd; ENCLOSED] = enclosed.try_into().map_err(|_| io::ErrorKind::InvalidData)?;
        let [memory, inlet, outlet, vrrp, checkers] = enclosed;
        let sign = StateWriter::of(io::stdout()).doing("share memory with the supervisor")?;
        // From here on, this process is a standby that can take over at any time.
        sign.alive(WAITS);
        let (memory, saved) = Memory::inherit(memory)?;
        let Some(config) = newest(*config, &mut socket)? else { return Ok(()) };
        let tellers = [
            Teller::new(vrrp, |session| session.for_vrrp)?,
            Teller::new(checkers, |session| session.for_checkers)?,
        ];
        let inherited = Inherited { store: memory, saved, sockets: Deposit { inlet, outlet } };
        Worker::start(config, socket, sign, inherited, tellers)?.run()
    })
}

/// Reads the messages that arrived during standby and returns the latest configuration, or `None` if the
/// process must exit.
fn newest(mut config: Config, orders: &mut UnixStream) -> io::Result<Option<Config>> {
    while wait(std::iter::once((orders.as_fd(), PollFlags::POLLIN)), Duration::ZERO)?[0] {
        match channel::read(orders) {
            Ok(Order::Run(newer)) => config = *newer,
            Ok(Order::Dump(_)) => {}
            Ok(Order::Stop) | Err(_) => return Ok(None),
        }
    }
    Ok(Some(config))
}

/// What a BFD process takes over from the previous one.
struct Inherited {
    store: Memory,
    saved: Vec<Left>,
    sockets: Deposit,
}

struct Worker {
    sessions: Sessions,
    scopes: Scopes,
    sockets: Sockets,
    //=> store
    memory: Memory,
    //=> publishers
    tellers: [Teller; 2],
    reporter: Reporter,
    orders: UnixStream,
    signals: SignalFd,
    /// Carries the heartbeat, from which the supervisor detects a hang.
    //=> heartbeat
    sign: StateWriter,
    global: GlobalDefs,
    dumps: DumpWriter,
    listen_at: Instant,
    //=> actions
    ordered: Vec<Ordered>,
    /// Rate limit for log messages about this process not being scheduled.
    //=> stall_log
    pauses: LogLimit<()>,
}

impl Worker {
    fn start(
        config: Config,
        orders: UnixStream,
        sign: StateWriter,
        inherited: Inherited,
        tellers: [Teller; 2],
    ) -> io::Result<Self> {
        let Inherited { store: memory, saved: left, sockets: deposit } = inherited;
        let ports: HashMap<u32, u16> =
            left.iter().map(|left| (left.session.discriminator(), left.port)).collect();
        let signals = SignalFd::with_flags(&SigSet::all(), SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK);
        let mut worker = Self {
            sessions: Sessions::default(),
            scopes: Scopes::default(),
            sockets: Sockets::new(deposit),
            memory,
            tellers,
            reporter: Reporter::default(),
            orders,
            signals: signals.map_err(io::Error::from).doing("receive signals")?,
            sign,
            global: GlobalDefs::default(),
            dumps: DumpWriter::default(),
            listen_at: Instant::MAX,
            ordered: Vec::new(),
            pauses: LogLimit::new(REMINDER),
        };
        let port = |session: &Session| ports.get(&session.discriminator()).copied();
        worker.reload(config, left.into_iter().map(|left| left.session).collect(), port);
        Ok(worker)
    }

    fn run(&mut self) -> io::Result<()> {
        loop {
            let now = kernel::now();
            self.sign.alive(now);
            self.reporter.report(now, &self.orders, &self.sessions, &self.scopes);
            let next = self.sessions.deadline().min(self.listen_at).min(self.reporter.deadline());
            let next = next.min(now + heartbeat::INTERVAL);
            let (read, both) = (PollFlags::POLLIN, PollFlags::POLLIN | PollFlags::POLLOUT);
            let others = [(self.orders.as_fd(), read), (self.signals.as_fd(), read)];
            let tellers = self
                .tellers
                .iter()
                .map(|publisher| (publisher.as_fd(), if publisher.is_behind { both } else { read }));
            let receivers = self.sockets.receivers().map(|socket| (socket, read));
            let ready = wait(others.into_iter().chain(tellers).chain(receivers), next.since(now))?;
            self.hear(|nth| ready[4 + nth]);
            self.turn();
            if self.scopes.refresh(now, &mut self.sessions) {
                self.listen(now);
                self.reporter.invalidate();
            }
            if ready[2] || ready[3] {
                self.answer_trackers();
            }
            if ready[1] {
                self.hear_signals();
            }
            if ready[0] && !self.obey() {
                self.take_leave();
                return Ok(());
            }
        }
    }

    /// Handles the packets on the receive sockets that `is_ready` selects. Returns whether more may be
    /// waiting.
    //=> receive
    fn hear(&mut self, is_ready: impl Fn(usize) -> bool) -> bool {
        let Self { sessions, sockets, ordered, .. } = self;
        let (count, mut has_more) = (sockets.receivers().count(), false);
        for nth in (0..count).filter(|nth| is_ready(*nth)) {
            let now = kernel::now();
            has_more |= sockets.receive(nth, PACKETS_A_TURN, |arrival, bytes| {
                sessions.hear(now, arrival, bytes, ordered);
            });
        }
        has_more
    }

    fn turn(&mut self) {
        let now = kernel::now();
        if self.sessions.loses_some(now) {
            // This process may not have been scheduled for a while, so read all queued packets before a
            // session times out.
            while self.hear(|_| true) && kernel::now().since(now) < LAST_LOOK {}
        }
        let stall = self.sessions.due(now, &mut self.ordered);
        self.perform(now);
        if let Some(time) = stall
            && let Some(left_out) = self.pauses.admit(now, &())
        {
            warn!("could not run for {} ms: neighbours may have missed us{left_out}", time.as_millis());
        }
        if self.sessions.take_changed() {
            self.remember();
            self.reporter.invalidate();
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
        self.listen_at = if self.sockets.is_deaf { now + RETRY } else { Instant::MAX };
    }

    fn perform(&mut self, now: Instant) {
        // Publish state changes first, because a failover may depend on them.
        let sessions = self.sessions.all();
        let changed = self.ordered.iter().filter(|(_, action)| matches!(action, Action::Tell(_)));
        let changed = changed.map(|(index, _)| &sessions[*index]);
        self.tellers.iter_mut().for_each(|publisher| publisher.tell(now, changed.clone()));
        for (index, action) in self.ordered.drain(..) {
            if let Action::Send(packet) = action
                && let Some(scope) = self.sessions.scope(index)
            {
                self.sockets.send(index, scope, &packet);
            }
        }
    }

    /// Saves the sessions for the standby process.
    //=> save_sessions
    fn remember(&mut self) {
        let sessions = self.sessions.all().iter().enumerate();
        let left = |(index, session): (usize, &Session)| Left {
            session: session.clone(),
            port: self.sockets.port(index),
        };
        if let Err(error) = self.memory.write(&sessions.map(left).collect::<Vec<_>>()) {
            warn!("sessions end with this process: {error}");
        }
    }

    /// Sends all session states to subscribers that are new or have missed an update.
    //=> resend_states
    fn answer_trackers(&mut self) {
        let (now, sessions) = (kernel::now(), self.sessions.all());
        for publisher in &mut self.tellers {
            if publisher.is_asked() | std::mem::take(&mut publisher.is_behind) {
                publisher.tell(now, sessions);
            }
        }
    }

    /// Handles one message from the supervisor. Returns `false` if the process must exit.
    //=> handle_message
    fn obey(&mut self) -> bool {
        match channel::read(&mut self.orders) {
            Ok(Order::Run(config)) => self.reload(*config, Vec::new(), |_| None),
            Ok(Order::Dump(dump)) => self.dump(dump),
            // A read error means that the supervisor has exited.
            Ok(Order::Stop) | Err(_) => return false,
        }
        true
    }

    /// Handles dump signals. Termination signals are ignored: one sent to all processes at once must not look
    /// like a crash of this one.
    //=> handle_signals
    fn hear_signals(&mut self) {
        while let Ok(Some(signal)) = self.signals.read_signal() {
            if let Some(Signalled::Dump(dump)) = Signalled::of(signal.ssi_signo) {
                self.dump(dump);
            }
        }
    }

    fn reload(&mut self, config: Config, past: Vec<Session>, port: impl Fn(&Session) -> Option<u16>) {
        let Config { sessions, interfaces, global } = config;
        let now = kernel::now();
        self.sessions.end_others(now, &sessions, &mut self.ordered);
        self.perform(now);
        self.sessions.reload(now, sessions, past, chance);
        let any = |session: &Session| port(session).unwrap_or_else(|| (chance() >> 48) as u16);
        self.sockets.arrange(self.sessions.all(), any);
        self.scopes.reload(now, interfaces, &mut self.sessions);
        self.listen(now);
        self.global = global;
        // Send packets to the neighbours before anything else.
        self.turn();
        self.remember();
        self.tellers.iter_mut().for_each(|publisher| publisher.tell(now, self.sessions.all()));
    }

    //=> shut_down
    fn take_leave(&mut self) {
        let now = kernel::now();
        self.sessions.end_others(now, &[], &mut self.ordered);
        self.perform(now);
        drop(self.memory.write(&[]));
        self.dumps.finish(LAST_WORDS);
    }

    fn dump(&self, dump: Dump) {
        if dump != Dump::Data {
            return;
        }
        info!("Printing BFD data for process({}) on signal", std::process::id());
        let snapshot = Snapshot {
            model: Arc::new(Model { global: self.global.clone(), ..Model::default() }),
            unix_at_zero: kernel::unix_time().saturating_sub(kernel::now().since(Instant::ZERO)),
            ..Snapshot::default()
        };
        let (sessions, discarded) = (self.sessions.all().to_vec(), self.sessions.discarded().clone());
        self.dumps.write(DumpFile::BfdData, Subject { sessions, discarded, ..snapshot.into() });
    }
}

//=> random
fn chance() -> u64 {
    // The standard library seeds `RandomState` from the kernel's random number generator.
    RandomState::new().build_hasher().finish()
}
