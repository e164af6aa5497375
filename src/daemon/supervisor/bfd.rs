//! The process that speaks BFD, as the supervisor keeps it: there only while the configuration has sessions.
//!
//! Neighbours wait for 30 ms at most, and to start a process takes as long on a busy host. So there is a second one, which
//! waits for the end of the first and knows of it from the kernel. Here lies what one leaves to the next, and the ends of
//! the sockets by which those who track sessions are told: these outlive all of them.

use std::future::pending;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::waitpid;
use nix::unistd::Pid;
use tracing::error;
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_model::config::Model;
use vrrpd_sys::kernel;
use vrrpd_sys::log::LogSettings;

use super::handover::OpenBfd;
use super::heritage::has_hung_up;
use crate::daemon::ipc::bfd::{Config, ENCLOSED, Order, Problems, WAITS};
use crate::daemon::ipc::state_file::{Records, StateFile};
use crate::daemon::process::child::{Child, ChildEvent};
use crate::daemon::process::exec::{self, LeftOpen};
use crate::daemon::process::respawn::Restarts;
use crate::daemon::process::role::Role;
use crate::dump::Dump;

/// How long both may take to end.
const PATIENCE: Duration = Duration::from_secs(2);
/// Between two looks whether another one can take over.
const RELIEF: Duration = Duration::from_millis(5);

/// A process, and by what it shows that it does not hang.
struct Member {
    child: Child<Order, Problems>,
    sign: StateFile,
}

/// The processes of the moment, if there are any, and what they are to do.
pub(in crate::daemon) struct Bfd {
    log: LogSettings,
    /// `-B`.
    is_off: bool,
    speaker: Option<Member>,
    /// It takes over when that one ends.
    successor: Option<Member>,
    /// Of both.
    restarts: Restarts,
    config: Option<Config>,
    /// What they have from each other, and the ways to those who track sessions.
    enclosed: [OwnedFd; ENCLOSED],
    /// That of the program before this one, until ours waits for its turn.
    before: Option<(Pid, OwnedFd)>,
    /// The process that speaks, as [`Self::next`] has told.
    told: Option<u32>,
}

/// What the two processes that track sessions hear of them by.
pub(in crate::daemon) struct Listeners {
    pub(in crate::daemon) vrrp: OwnedFd,
    pub(in crate::daemon) checkers: OwnedFd,
}

/// What the program before this one has left.
pub(in crate::daemon) struct Before {
    pub(super) keepsakes: [OwnedFd; 3],
    /// It serves on.
    pub(super) speaker: Option<(Pid, OwnedFd)>,
}

/// What the supervisor has to act on.
pub(in crate::daemon) enum BfdEvent {
    /// Another BFD process is active, or none.
    Replaced,
    /// The active process reported the problems of its sessions.
    Problems(Problems),
}

/// Why [`Bfd::wake`] returned.
enum Wake {
    Speaker(ChildEvent<Problems>),
    SuccessorEnded(ExitStatus),
    /// A timer expired.
    Timer,
}

impl Bfd {
    /// None runs yet; [`Self::start`] lets them run this.
    pub(in crate::daemon) fn new(
        log: LogSettings,
        model: &Model,
        is_off: bool,
        before: Option<Before>,
    ) -> io::Result<(Self, Listeners)> {
        let ([memory, inlet, outlet], before) = match before {
            Some(Before { keepsakes, speaker }) => (keepsakes, speaker),
            None => {
                let (inlet, outlet) = UnixStream::pair()?;
                ([exec::memory(&[])?.into(), inlet.into(), outlet.into()], None)
            }
        };
        let (to_vrrp, vrrp) = UnixDatagram::pair()?;
        let (to_checkers, checkers) = UnixDatagram::pair()?;
        let enclosed = [memory, inlet, outlet, to_vrrp.into(), to_checkers.into()];
        let (speaker, successor, restarts, config) = (None, None, Restarts::default(), None);
        let mut bfd =
            Self { log, is_off, speaker, successor, restarts, config, enclosed, before, told: None };
        bfd.set(model);
        Ok((bfd, Listeners { vrrp: vrrp.into(), checkers: checkers.into() }))
    }

    fn set(&mut self, model: &Model) {
        self.config = Config::of(model).filter(|_| !self.is_off);
    }

    /// Runs this from now on.
    pub(in crate::daemon) fn run(&mut self, model: &Model) {
        self.set(model);
        // Also when nothing is different: whoever tracks sessions may have to know more of them.
        let order = self.config.clone().map_or(Order::Stop, |config| Order::Run(config.into()));
        self.speaker.iter_mut().for_each(|member| member.child.order(&order));
        // It reads nothing while it waits; another one begins with this.
        self.successor.take().iter_mut().for_each(|member| member.child.kill());
        if self.restarts.at().is_none() {
            self.start();
        }
    }

    /// Lets one speak if there is something to do; the next one follows as soon as it does.
    pub(in crate::daemon) fn start(&mut self) {
        self.restarts.begun();
        if self.speaker.is_none() {
            self.speaker = self.begin();
        }
    }

    fn begin(&mut self) -> Option<Member> {
        let config = self.config.clone()?;
        match self.spawn() {
            Ok(mut member) => {
                member.child.order(&Order::Run(config.into()));
                Some(member)
            }
            Err(error) => {
                shortage::report("Cannot start the BFD process, retrying", &error);
                self.restarts.put_off(kernel::now());
                None
            }
        }
    }

    /// Whether there should be another one that waits for its turn.
    fn lacks_successor(&self) -> bool {
        let is_needed = self.config.is_some() && self.speaker.is_some() && self.restarts.at().is_none();
        is_needed && self.successor.is_none()
    }

    fn spawn(&self) -> io::Result<Member> {
        let sign = StateFile::create(None, &Records::default())?;
        let (role, output) = (Role::Bfd(self.log.clone()), Stdio::from(sign.share()?));
        let enclosed = self.enclosed.each_ref().map(AsFd::as_fd);
        Ok(Member { child: Child::start_with("BFD", &role, output, &enclosed)?, sign })
    }

    /// The process that speaks.
    pub(in crate::daemon) fn pid(&self) -> Option<u32> {
        self.speaker.as_ref().and_then(|member| member.child.pid())
    }

    /// Waits until the active process is replaced or sends a report. Cancel-safe.
    pub(in crate::daemon) async fn next(&mut self) -> BfdEvent {
        while self.told == self.pid() {
            match self.wake().await {
                Wake::Timer => {}
                Wake::Speaker(ChildEvent::Report(problems)) => return BfdEvent::Problems(problems),
                Wake::SuccessorEnded(status) => {
                    let lived = lived(self.successor.take());
                    self.died(&status, lived);
                }
                Wake::Speaker(ChildEvent::Ended(status)) => {
                    let lived = lived(self.speaker.take());
                    self.speaker = self.successor.take();
                    self.died(&status, lived);
                }
            }
        }
        self.told = self.pid();
        BfdEvent::Replaced
    }

    fn died(&mut self, status: &ExitStatus, lived: Duration) {
        if self.config.is_none() {
            return;
        }
        error!("the BFD process ended unexpectedly: {status}");
        if self.restarts.always_after(kernel::now(), lived, "the BFD process") {
            self.start();
        }
    }

    async fn wake(&mut self) -> Wake {
        let now = kernel::now();
        if let Some(at) = self.restarts.at()
            && at <= now
        {
            self.start();
            return Wake::Timer;
        }
        self.relieve();
        let speaks = self.speaker.as_ref().and_then(|member| member.sign.last_sign()) > Some(WAITS);
        if speaks && self.lacks_successor() {
            self.successor = self.begin();
        }
        let heartbeat = self.speaker.as_ref().map(|member| member.child.heartbeat.next());
        let relief = (self.before.is_some() || self.lacks_successor()).then(|| now + RELIEF);
        let look = [heartbeat, self.restarts.at(), relief].into_iter().flatten().min();
        tokio::select! {
            biased;
            event = event_of(&mut self.speaker) => return Wake::Speaker(event),
            status = end_of(&mut self.successor) => return Wake::SuccessorEnded(status),
            () = tokio::time::sleep(look.map_or(Duration::ZERO, |at| at.since(now))), if look.is_some() => {}
        }
        if let Some(Member { child, sign }) = &mut self.speaker
            && child.heartbeat.next() <= kernel::now()
            && child.heartbeat.hangs(kernel::now(), sign.last_sign())
        {
            error!("the BFD process hangs; killing it");
            child.kill();
        }
        Wake::Timer
    }

    /// Ends the process of the program before this one when ours waits for that: neighbours notice nothing. Without
    /// sessions it takes leave of them when nobody holds its socket any more.
    fn relieve(&mut self) {
        let waits = self.speaker.as_ref().map(|member| member.sign.last_sign().is_some());
        if waits == Some(false) {
            return;
        }
        let Some((pid, socket)) = self.before.take() else { return };
        // The number of one that is dead may be that of a stranger.
        if waits.is_some() && !has_hung_up(&socket, Duration::ZERO) {
            let _ = kill(pid, Signal::SIGKILL);
        }
        drop(socket);
        tokio::spawn(blocking::run(move || waitpid(pid, None)));
    }

    /// Leaves everything to another program, while the process speaks on.
    pub(super) fn leave(&self, left: &mut LeftOpen) -> io::Result<OpenBfd> {
        let [memory, inlet, outlet, ..] = &self.enclosed;
        let mut speaker = None;
        if let Some(Member { child, .. }) = &self.speaker
            && let Some(pid) = child.pid()
        {
            speaker = Some((pid.cast_signed(), left.leave(child.socket())?));
        }
        let keepsakes = [left.leave(memory)?, left.leave(inlet)?, left.leave(outlet)?];
        Ok(OpenBfd { speaker, keepsakes })
    }

    /// Only one speaks, and nobody waits for its end.
    pub(in crate::daemon) async fn end_successor(&mut self) {
        if let Some(member) = self.successor.take() {
            member.child.end().await;
        }
    }

    /// Has what it knows written.
    pub(in crate::daemon) fn dump(&mut self, dump: Dump) {
        self.speaker.iter_mut().for_each(|member| member.child.order(&Order::Dump(dump)));
    }

    /// Lets it take leave of all neighbours, and waits for its end.
    pub(in crate::daemon) async fn end(&mut self) {
        self.config = None;
        self.end_successor().await;
        self.speaker.iter_mut().for_each(|member| member.child.order(&Order::Stop));
        let end = async {
            while self.speaker.is_some() {
                self.next().await;
            }
        };
        if tokio::time::timeout(PATIENCE, end).await.is_err() {
            error!("the BFD process does not stop; killing it");
            self.speaker.iter_mut().for_each(|member| member.child.kill());
        }
    }

    /// Ends both without a word to anybody: another program goes on, or [`Self::start`] does.
    pub(in crate::daemon) async fn pause(&mut self) {
        for member in [self.successor.take(), self.speaker.take()].into_iter().flatten() {
            member.child.end().await;
        }
    }
}

async fn event_of(member: &mut Option<Member>) -> ChildEvent<Problems> {
    let Some(member) = member else { return pending().await };
    member.child.next().await
}

async fn end_of(member: &mut Option<Member>) -> ExitStatus {
    loop {
        if let ChildEvent::Ended(status) = event_of(member).await {
            return status;
        }
    }
}

fn lived(member: Option<Member>) -> Duration {
    member.map_or(Duration::ZERO, |member| kernel::now().since(member.child.started()))
}
