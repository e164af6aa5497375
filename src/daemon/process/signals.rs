//! Signal handling shared by the daemon's processes. Unused signals are caught too, so that they cannot
//! terminate or suspend a daemon that holds VIPs.

use std::future::poll_fn;
use std::io;
use std::task::Poll;
use std::time::Duration;

use nix::poll::ppoll;
use nix::sys::signal::{SigSet, SigmaskHow, Signal as Number, raise};
use nix::unistd::Pid;
use tokio::signal::unix::{Signal, SignalKind, signal};
use vrrpd_sys::os;

use crate::dump::Dump;

/// A signal that the daemon acts on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Signalled {
    Terminate,
    Interrupt,
    Hangup,
    /// A signal that requests a dump file.
    Dump(Dump),
}

impl Signalled {
    /// Converts a signal number. Returns `None` if the daemon does not act on the signal.
    pub(crate) fn of(number: u32) -> Option<Self> {
        Self::all().find(|signalled| u32::try_from(signalled.number()) == Ok(number))
    }

    fn all() -> impl Iterator<Item = Self> {
        let dumps = [Dump::Data, Dump::Stats, Dump::StatsThenClear, Dump::Json].map(Self::Dump);
        [Self::Terminate, Self::Interrupt, Self::Hangup].into_iter().chain(dumps)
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

/// Time allowed for tokio to deliver signals that have already been caught.
const DELIVERY_TIMEOUT: Duration = Duration::from_millis(5);

/// Blocks all signals until the daemon has installed its handlers. An early signal must not terminate the
/// process, because a previous daemon may have left VIPs that have to be removed.
pub fn block_all() {
    // This fails only for an invalid argument.
    let _ = SigSet::all().thread_block();
}

/// Calls `start` with all signals blocked, so that no signal kills the new child before it has installed its
/// handlers.
///
/// The child inherits the mask of this thread. Setting it in `pre_exec` would force a real `fork`, which
/// copies the page tables.
pub(crate) fn with_all_blocked<T>(start: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let mut blocked = SigSet::all();
    // A preloaded library may start a thread before the child installs its seccomp filter, which needs this signal.
    blocked.remove(Number::SIGSYS);
    let before = blocked.thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
    let started = start();
    // This fails only for an invalid argument.
    let _ = before.thread_set_mask();
    started
}

/// Unblocks all signals in the calling thread.
pub fn unblock_all() {
    let _ = SigSet::all().thread_unblock();
}

/// Returns a mask that blocks all signals except SIGTERM and SIGINT, for waits during which the daemon may be
/// terminated without any cleanup.
pub(crate) fn all_but_termination() -> SigSet {
    let mut others = SigSet::all();
    others.remove(Number::SIGTERM);
    others.remove(Number::SIGINT);
    others
}

/// Sleeps for `pause`. SIGTERM and SIGINT are unblocked meanwhile, so either one terminates the process.
pub(crate) fn interruptible_sleep(pause: Duration) {
    // An error means that a signal interrupted the sleep.
    let _ = ppoll(&mut [], Some(pause.into()), Some(all_but_termination()));
}

/// Waits until a blocked SIGTERM or SIGINT is pending, and leaves it pending for [`Signals`]. Requires a
/// tokio runtime.
pub(crate) async fn termination_pending() -> io::Result<()> {
    os::signal_pending(&(Number::SIGTERM | Number::SIGINT)).await
}

/// Raises SIGTERM, which starts an orderly shutdown.
pub(crate) fn raise_sigterm() {
    // This fails only for an invalid signal number.
    let _ = raise(Number::SIGTERM);
}

/// Kills this process.
pub(crate) fn raise_sigkill() {
    os::send_signal(libc::SIGKILL, Pid::this());
}

/// Sends SIGHUP to this process. While signals are blocked it stays pending, even across `execve`.
pub(crate) fn raise_sighup() {
    os::send_signal(libc::SIGHUP, Pid::this());
}

/// The streams of all signals that the daemon handles.
pub(crate) struct Signals {
    handled: Vec<(Signalled, Signal)>,
    _ignored: Vec<Signal>,
}

impl Signals {
    /// Installs the daemon's signal handlers and unblocks all signals. Requires a tokio runtime.
    pub(crate) fn new() -> io::Result<Self> {
        let listen = |number| signal(SignalKind::from_raw(number));
        let handled = Signalled::all().map(|signalled| Ok((signalled, listen(signalled.number())?)));
        let handled = handled.collect::<io::Result<_>>()?;
        let _ignored = ignored().map(listen).collect::<io::Result<_>>()?;
        SigSet::all().thread_unblock()?;
        Ok(Self { handled, _ignored })
    }

    /// Waits for the next signal that the daemon acts on. SIGTERM precedes other pending signals. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Signalled {
        poll_fn(|context| {
            let ready = self.handled.iter_mut().position(|(_, stream)| stream.poll_recv(context).is_ready());
            let Some(index) = ready else { return Poll::Pending };
            let signalled = self.handled[index].0;
            if !matches!(signalled, Signalled::Terminate | Signalled::Interrupt) {
                // Poll this signal last from now on, so that a flood of it cannot delay the others.
                self.handled[index..].rotate_left(1);
            }
            Poll::Ready(signalled)
        })
        .await
    }

    /// Blocks signals and raises again those that were caught but not handled, so that they stay pending for
    /// the binary that is executed next.
    pub(crate) async fn requeue_for_exec(&mut self) {
        block_all();
        let own_pid = Pid::this();
        while let Ok(signalled) = tokio::time::timeout(DELIVERY_TIMEOUT, self.next()).await {
            os::send_signal(signalled.number(), own_pid);
        }
    }
}

/// Returns the signals whose default action would terminate or suspend the process. keepalived ignores all
/// except those that indicate a crash. They are caught instead of ignored here, because children would
/// inherit `SIG_IGN`.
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
        // A suspended MASTER would keep its VIPs without sending adverts.
        libc::SIGTSTP,
        libc::SIGTTIN,
        libc::SIGTTOU,
    ];
    named.into_iter().chain(libc::SIGRTMIN()..=libc::SIGRTMAX())
}
