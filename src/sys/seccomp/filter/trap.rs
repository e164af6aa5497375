//! The handler of SIGSYS, which the kernel raises instead of executing a blocked system call.
//!
//! The kernel kills a process that makes a blocked call while SIGSYS is masked, and libc masks all signals around
//! `fork` and while a thread starts or exits. The filter therefore also traps the calls that add to the signal mask,
//! and the handler executes them for every signal except SIGSYS.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use libc::{c_int, c_long, c_void, siginfo_t, ucontext_t};
use nix::errno::Errno;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};

use super::allowed::UNREPORTED;
use crate::seccomp::profile::Profile;
use crate::seccomp::report::Report;

/// The `si_code` of a SIGSYS that a filter has raised.
const SYS_SECCOMP: c_int = 1;

/// The kernel's signal set, with one bit for each signal. It is the first word of libc's `sigset_t`.
type SignalMask = u64;
const SIGSYS_BIT: SignalMask = 1 << (libc::SIGSYS - 1);

/// The profile of this process.
static PROFILE: OnceLock<Profile> = OnceLock::new();
/// Whether this process has reported the call with each number. All higher numbers share the last entry.
static IS_REPORTED: [AtomicBool; 1024] = [const { AtomicBool::new(false) }; 1024];

/// The start of `siginfo_t` for SIGSYS.
#[repr(C)]
struct SigsysInfo {
    _signal: c_int,
    _errno: c_int,
    code: c_int,
    _address: *const c_void,
    call: c_int,
}

/// Installs the handler, and unblocks SIGSYS in the calling thread and in those that it starts.
pub(super) fn install_handler(profile: Profile) -> nix::Result<()> {
    PROFILE.get_or_init(|| profile);
    let action = SigAction::new(SigHandler::SigAction(handle), SaFlags::SA_RESTART, SigSet::all());
    // SAFETY: the handler is async-signal-safe. It neither allocates nor locks, and preserves `errno`.
    unsafe { sigaction(Signal::SIGSYS, &action) }?;
    SigSet::from(Signal::SIGSYS).thread_unblock()
}

extern "C" fn handle(_signal: c_int, info: *mut siginfo_t, context: *mut c_void) {
    // SAFETY: the kernel passes a complete `siginfo_t`, which is larger than `SigsysInfo`.
    let SigsysInfo { code, call, .. } = unsafe { info.cast::<SigsysInfo>().read() };
    if code != SYS_SECCOMP {
        // Another process has sent the signal.
        return;
    }
    let context = Context(context.cast());
    if c_long::from(call) == libc::SYS_rt_sigprocmask {
        context.emulate_sigprocmask();
        context.set_result(0);
    } else {
        report_once(call);
        // Libraries treat this error like an old kernel, and fall back to other calls where they can.
        context.set_result(-c_long::from(libc::ENOSYS));
    }
}

fn report_once(call: c_int) {
    let is_reported = &IS_REPORTED[(call.cast_unsigned() as usize).min(IS_REPORTED.len() - 1)];
    if !is_reported.load(Ordering::Relaxed)
        && !UNREPORTED.contains(&call.into())
        && let Some(&profile) = PROFILE.get()
    {
        let errno = Errno::last_raw();
        is_reported.store(Report::Blocked(profile, call).send(), Ordering::Relaxed);
        Errno::set_raw(errno);
    }
}

/// The registers and the signal mask of the thread that made the call, which the kernel restores after the handler.
///
/// The pointer is valid while the handler runs. It never becomes a reference, because libc's `ucontext_t` is larger
/// than the kernel's.
struct Context(*mut ucontext_t);

impl Context {
    /// Executes `rt_sigprocmask` with `SIG_BLOCK` or `SIG_SETMASK`, but leaves SIGSYS unblocked.
    fn emulate_sigprocmask(&self) {
        let [how, set, old_set] = self.arguments();
        let (set, old_set) = (set as *const SignalMask, old_set as *mut SignalMask);
        // SAFETY: the context is valid. The caller of `rt_sigprocmask` has passed null or valid pointers, which may
        // be equal, so `set` is read first.
        unsafe {
            let mask = (&raw mut (*self.0).uc_sigmask).cast::<SignalMask>();
            let old = mask.read();
            if !set.is_null() {
                let kept = if how as c_int == libc::SIG_BLOCK { old } else { 0 };
                mask.write((kept | set.read_unaligned()) & !SIGSYS_BIT);
            }
            if !old_set.is_null() {
                old_set.write_unaligned(old);
            }
        }
    }

    /// Returns the first three arguments of the call.
    #[cfg(target_arch = "x86_64")]
    fn arguments(&self) -> [usize; 3] {
        // SAFETY: the context is valid.
        let registers = unsafe { (*self.0).uc_mcontext.gregs };
        [libc::REG_RDI, libc::REG_RSI, libc::REG_RDX].map(|index| registers[index as usize] as usize)
    }

    #[cfg(target_arch = "x86_64")]
    fn set_result(&self, result: c_long) {
        // SAFETY: the context is valid.
        unsafe { (*self.0).uc_mcontext.gregs[libc::REG_RAX as usize] = result };
    }

    /// Returns the first three arguments of the call.
    #[cfg(target_arch = "aarch64")]
    fn arguments(&self) -> [usize; 3] {
        // SAFETY: the context is valid.
        let registers = unsafe { (*self.0).uc_mcontext.regs };
        [0, 1, 2].map(|index| registers[index] as usize)
    }

    #[cfg(target_arch = "aarch64")]
    fn set_result(&self, result: c_long) {
        // SAFETY: the context is valid.
        unsafe { (*self.0).uc_mcontext.regs[0] = result.cast_unsigned() };
    }
}
