//! The signals that both processes know; none of the others ends or stops a daemon that holds addresses.

use std::io;
use std::time::Duration;

use nix::poll::ppoll;
use nix::sys::signal::{SigSet, SigmaskHow, Signal as Number, raise};
use nix::unistd::Pid;
use tokio::signal::unix::{Signal, SignalKind, signal};
use vrrpd_sys::os;

use crate::dump::Dump;

/// A signal that asks for something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::daemon) enum Signalled {
    /// SIGTERM.
    Terminate,
    /// SIGINT.
    Interrupt,
    /// SIGHUP.
    Hangup,
    /// A signal that asks for a dump.
    Dump(Dump),
}

impl Signalled {
    /// What the signal of this number asks for, if anything.
    pub(in crate::daemon) fn of(number: u32) -> Option<Self> {
        let dumps = [Dump::Data, Dump::Stats, Dump::StatsThenClear, Dump::Json].map(Self::Dump);
        let mut all = [Self::Terminate, Self::Interrupt, Self::Hangup].into_iter().chain(dumps);
        all.find(|signalled| u32::try_from(signalled.number()) == Ok(number))
    }

    fn number(self) -> i32 {
        match self {
            Self::Terminate => libc::SIGTERM,
            Self::Interrupt => libc::SIGINT,
            Self::Hangup => libc::SIGHUP,
            Self::Dump(dump) => dump.signal(),
        }
    }
}

/// Time in which the runtime tells of those that have come.
const LAST_ONES: Duration = Duration::from_millis(5);

/// Keeps signals waiting until [`Signals::new`] lets them through: what is asked for too early must not end the process,
/// for a predecessor may have left addresses that somebody has to take away.
pub fn hold_back() {
    // The only failure is a wrong argument.
    let _ = SigSet::all().thread_block();
}

/// Starts a child for which they wait until it lets them through, or one could end it before it has run. It inherits that from this
/// thread: to say so between fork and exec would take a fork, which copies the page tables of this process.
pub(in crate::daemon) fn held_back_for<T>(start: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let before = SigSet::all().thread_swap_mask(SigmaskHow::SIG_BLOCK)?;
    let started = start();
    // The only failure is a wrong argument.
    let _ = before.thread_set_mask();
    started
}

/// Lets all of them do what they do to any program.
pub fn let_through() {
    let _ = SigSet::all().thread_unblock();
}

/// Those that wait while a process has nothing to put in order.
pub(in crate::daemon) fn all_but_ends() -> SigSet {
    let mut others = SigSet::all();
    ends().iter().for_each(|signal| others.remove(signal));
    others
}

/// Waits for so long while there is nothing to put in order: one that asks for an end ends us.
pub(in crate::daemon) fn rest(pause: Duration) {
    // An error is a signal that ended nothing.
    let _ = ppoll(&mut [], Some(pause.into()), Some(all_but_ends()));
}

/// While signals are held back: waits for one that asks for an end, and leaves it to [`Signals`]. Needs the runtime.
pub(in crate::daemon) async fn end_is_wanted() -> io::Result<()> {
    os::one_waits(&ends()).await
}

/// The end that an operator would order.
pub(in crate::daemon) fn end_ourselves() {
    // The only failure is a wrong number.
    let _ = raise(Number::SIGTERM);
}

/// The reload that an operator would order, for whoever is this process when signals are let through.
pub(in crate::daemon) fn ask_for_reload() {
    os::pass_on(libc::SIGHUP, Pid::this());
}

fn ends() -> SigSet {
    [Number::SIGTERM, Number::SIGINT].into_iter().collect()
}

/// What arrives from now on.
pub(in crate::daemon) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Signal,
    data: Signal,
    stats: Signal,
    stats_then_clear: Signal,
    json: Signal,
    _ignored: Vec<Signal>,
}

impl Signals {
    /// Needs the runtime that will wait for them.
    pub(in crate::daemon) fn new() -> io::Result<Self> {
        let asking = |dump: Dump| signal(SignalKind::from_raw(dump.signal()));
        let signals = Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup: signal(SignalKind::hangup())?,
            data: asking(Dump::Data)?,
            stats: asking(Dump::Stats)?,
            stats_then_clear: asking(Dump::StatsThenClear)?,
            json: asking(Dump::Json)?,
            _ignored: ignored()
                .map(|number| signal(SignalKind::from_raw(number)))
                .collect::<io::Result<_>>()?,
        };
        SigSet::all().thread_unblock()?;
        Ok(signals)
    }

    pub(in crate::daemon) async fn next(&mut self) -> Signalled {
        tokio::select! {
            _ = self.terminate.recv() => Signalled::Terminate,
            _ = self.interrupt.recv() => Signalled::Interrupt,
            _ = self.hangup.recv() => Signalled::Hangup,
            _ = self.data.recv() => Signalled::Dump(Dump::Data),
            _ = self.stats.recv() => Signalled::Dump(Dump::Stats),
            _ = self.stats_then_clear.recv() => Signalled::Dump(Dump::StatsThenClear),
            _ = self.json.recv() => Signalled::Dump(Dump::Json),
        }
    }

    /// For a program that is executed in the place of this one: whatever has come and is not answered waits for it.
    pub(in crate::daemon) async fn leave_to_next(&mut self) {
        hold_back();
        let ourselves = Pid::this();
        while let Ok(signalled) = tokio::time::timeout(LAST_ONES, self.next()).await {
            os::pass_on(signalled.number(), ourselves);
        }
    }
}

/// Signals whose default action would end or stop us: keepalived ignores all but those of a fault of its own. They
/// are caught instead, because children would inherit that they are ignored.
fn ignored() -> impl Iterator<Item = i32> {
    let named = [
        libc::SIGQUIT,
        libc::SIGALRM,
        libc::SIGVTALRM,
        libc::SIGPROF,
        libc::SIGIO,
        libc::SIGPWR,
        libc::SIGXCPU,
        libc::SIGXFSZ,
        // A daemon that is stopped is a master that does not speak.
        libc::SIGTSTP,
        libc::SIGTTIN,
        libc::SIGTTOU,
    ];
    named.into_iter().chain(libc::SIGRTMIN()..=libc::SIGRTMAX())
}
