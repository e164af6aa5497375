//! Sets a process's name, scheduling, CPU affinity, memory locking and umask, as `global_defs` configures them.
#![allow(unsafe_code)]

use std::ffi::CString;
use std::io;
use std::sync::OnceLock;

use caps::{CapSet, Capability, has_cap};
use nix::errno::Errno;
use nix::sched::{CpuSet, sched_setaffinity};
use nix::sys::mman::{MlockAllFlags, mlockall};
use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, setrlimit};
use nix::sys::stat::Mode;
use nix::unistd::Pid;
use tracing::{debug, info, warn};
use vrrpd_model::config::{ProcessOptions, Scheduling};

/// keepalived's default umask, which restricts the files of the daemon and its scripts to their owner.
const UMASK: u32 = 0o177;
/// The time slice of the VRRP process in nanoseconds: below the kernel's shortest default, and enough for a takeover.
const SHORT_SLICE: u64 = 500_000;

/// The time slice before [`shorten_time_slice`], in nanoseconds.
static ORIGINAL_SLICE: OnceLock<u64> = OnceLock::new();

/// Applies the process scheduling settings whose configuration keywords begin with `prefix`, such as
/// `vrrp_rt_priority`. A failure is only logged as a warning.
pub fn apply_scheduling(prefix: &str, wanted: &Scheduling) {
    let warn_on_error = |keyword: &str, result| warn_on_error(&format!("{prefix}_{keyword}"), result);
    if let Some(name) = &wanted.name {
        set_name(name);
    }
    match (wanted.rt_priority, wanted.nice) {
        (Some(priority), _) => {
            warn_on_error("rt_priority", real_time(priority));
            if let Some(limit) = wanted.rlimit_rttime {
                warn_on_error("rlimit_rttime", limit_real_time(limit));
            }
        }
        (None, 0) => {}
        (None, level) => warn_on_error("priority", nice(level.into())),
    }
    if !wanted.cpus.is_empty() {
        warn_on_error("cpu_affinity", set_affinity(&wanted.cpus));
    }
    if wanted.no_swap {
        warn_on_error("no_swap", lock_memory(prefix));
    }
}

/// Sets the supervisor's process name and umask. `umask` is from the command line and overrides the
/// configuration.
pub fn prepare_supervisor(options: &ProcessOptions, umask: Option<u16>) {
    if let Some(name) = &options.name {
        set_name(name);
    }
    let mask = umask.or(options.umask).map_or(UMASK, u32::from);
    nix::sys::stat::umask(Mode::from_bits_truncate(mask));
}

/// Raises the real-time priority after the worker was scheduled late (`max_auto_priority`).
pub fn raise_priority(priority: u8) {
    match real_time(priority) {
        Ok(()) => info!("Set realtime priority {priority}"),
        Err(error) => warn!("cannot raise the realtime priority (`max_auto_priority`): {error}"),
    }
}

/// Requests a short time slice for the calling thread. On a busy CPU, Linux 6.12 and later then run it sooner after a
/// wake-up, without giving it more CPU time. This needs no privilege.
pub fn shorten_time_slice() {
    match replace_time_slice(SHORT_SLICE) {
        Ok(Some(original)) => drop(ORIGINAL_SLICE.set(original)),
        Ok(None) => {}
        Err(error) => debug!("cannot request a short time slice: {error}"),
    }
}

/// Gives the calling thread, and the scripts that it starts, the nice `level` and the time slice with which the daemon
/// was started.
pub fn restore_scheduling(level: i32) {
    if niceness() != level {
        // Without the privilege to lower it, the thread keeps the worker's level.
        let _ = nice(level);
    }
    if let Some(original) = ORIGINAL_SLICE.get() {
        let _ = replace_time_slice(*original);
    }
}

/// Sets the calling thread's time slice and returns the previous one. Returns `None` if the kernel or the thread's
/// scheduling policy has no such setting.
fn replace_time_slice(nanoseconds: u64) -> io::Result<Option<u64>> {
    // SAFETY: all fields of `sched_attr` are integers, for which zero is valid.
    let mut attributes: libc::sched_attr = unsafe { std::mem::zeroed() };
    let size = size_of_val(&attributes);
    // SAFETY: the call writes at most `size` bytes.
    Errno::result(unsafe { libc::syscall(libc::SYS_sched_getattr, 0, &raw mut attributes, size, 0) })?;
    if attributes.sched_policy != libc::SCHED_OTHER.cast_unsigned() || attributes.sched_runtime == 0 {
        return Ok(None);
    }
    let previous = std::mem::replace(&mut attributes.sched_runtime, nanoseconds);
    // SAFETY: `sched_setattr` reads as many bytes as `sched_getattr` has written.
    Errno::result(unsafe { libc::syscall(libc::SYS_sched_setattr, 0, &raw const attributes, 0) })?;
    Ok(Some(previous))
}

fn warn_on_error(keyword: &str, result: io::Result<()>) {
    if let Err(error) = result {
        warn!("cannot apply {keyword}: {error}");
    }
}

/// Sets the process name shown by `ps`. A name from the configuration cannot contain a NUL byte.
fn set_name(name: &str) {
    let named = CString::new(name).map_err(io::Error::from);
    let result = named.and_then(|name| nix::sys::prctl::set_name(&name).map_err(io::Error::from));
    warn_on_error("process_name", result);
}

/// Sets `RLIMIT_RTTIME`. The soft limit, which raises a SIGXCPU that is caught, is half of the hard limit,
/// which kills the process.
fn limit_real_time(microseconds: u32) -> io::Result<()> {
    let hard = u64::from(microseconds);
    setrlimit(Resource::RLIMIT_RTTIME, hard / 2, hard).map_err(io::Error::from)
}

fn set_affinity(cpus: &[u32]) -> io::Result<()> {
    let mut set = CpuSet::new();
    for cpu in cpus {
        let cpu = usize::try_from(*cpu).map_err(io::Error::other)?;
        set.set(cpu)?;
    }
    sched_setaffinity(Pid::from_raw(0), &set).map_err(io::Error::from)
}

/// Switches to SCHED_RR with SCHED_RESET_ON_FORK, so that scripts do not inherit it.
fn real_time(priority: u8) -> io::Result<()> {
    // SAFETY: all fields of `sched_param` are integers, for which zero is valid.
    let mut param: libc::sched_param = unsafe { std::mem::zeroed() };
    param.sched_priority = i32::from(priority);
    let policy = libc::SCHED_RR | libc::SCHED_RESET_ON_FORK;
    // SAFETY: the call reads `param`, which outlives it. The raw system call is used because musl's wrapper
    // always fails.
    let result = unsafe { libc::syscall(libc::SYS_sched_setscheduler, 0, policy, &raw const param) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// The nice level of the calling thread.
pub fn niceness() -> i32 {
    // SAFETY: the call takes integers only. It cannot fail for the caller.
    unsafe { libc::getpriority(libc::PRIO_PROCESS, 0) }
}

fn nice(level: i32) -> io::Result<()> {
    // SAFETY: the call takes integers only.
    let result = unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, level) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Locks the process's memory. Pages are locked when first touched, so that the whole 2 MB stack does not
/// become resident.
fn lock_memory(prefix: &str) -> io::Result<()> {
    let on_fault = MlockAllFlags::from_bits_retain(libc::MCL_ONFAULT);
    let (most, _) = getrlimit(Resource::RLIMIT_MEMLOCK)?;
    let has_no_limit =
        most == RLIM_INFINITY || has_cap(None, CapSet::Effective, Capability::CAP_IPC_LOCK).unwrap_or(false);
    if has_no_limit {
        return Ok(mlockall(MlockAllFlags::MCL_CURRENT | MlockAllFlags::MCL_FUTURE | on_fault)?);
    }
    // With MCL_FUTURE, any later allocation beyond the limit would fail and abort the process.
    warn!(
        "{prefix}_no_swap: memory that is allocated later is not locked; set LimitMEMLOCK=infinity or grant \
         CAP_IPC_LOCK"
    );
    Ok(mlockall(MlockAllFlags::MCL_CURRENT | on_fault)?)
}
