//! How this process is run: under what name, in the background, by what scheduler, on which processors, in what memory
//! (`process_names`, `vrrp_rt_priority`, `vrrp_priority`, `vrrp_cpu_affinity`, `vrrp_rlimit_rttime`, `vrrp_no_swap`, those
//! that begin with `checker`, `umask`).
//!
//! The only file of this room with unsafe code: system calls that no crate wraps, and memory that processes share.
#![allow(unsafe_code)]

use std::ffi::CString;
use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::num::NonZeroUsize;
use std::ops::Deref;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::ptr::NonNull;
use std::sync::atomic::AtomicU64;

use caps::{CapSet, Capability, has_cap};
use nix::fcntl::posix_fallocate;
use nix::sched::{CpuSet, sched_setaffinity};
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::mman::{MapFlags, MlockAllFlags, ProtFlags, mlockall, mmap, munmap};
use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, setrlimit};
use nix::sys::signal::{SigHandler, SigSet, Signal, signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::socket::{ControlMessage, ControlMessageOwned, MsgFlags, recvmsg, sendmsg};
use nix::sys::stat::Mode;
use nix::unistd::{ForkResult, Pid, fork};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tracing::{info, warn};
use vrrpd_model::config::{ProcessOptions, Scheduling};

/// keepalived's: what the daemon and its scripts make is for its owner.
const UMASK: u32 = 0o177;

/// Applies what `global_defs` asks of this process, by keywords that begin with `whose`; what the kernel refuses is a warning,
/// the daemon works all the same.
pub fn apply(whose: &str, wanted: &Scheduling) {
    let complain = |keyword: &str, result| complain(&format!("{whose}_{keyword}"), result);
    wanted.name.iter().for_each(|name| set_name(name));
    match (wanted.rt_priority, wanted.nice) {
        (Some(priority), _) => {
            complain("rt_priority", real_time(priority));
            if let Some(limit) = wanted.rlimit_rttime {
                complain("rlimit_rttime", limit_real_time(limit));
            }
        }
        (None, 0) => {}
        (None, level) => complain("priority", nice(level.into())),
    }
    if !wanted.cpus.is_empty() {
        complain("cpu_affinity", keep_to(&wanted.cpus));
    }
    if wanted.no_swap {
        complain("no_swap", lock_memory(whose));
    }
}

/// What the supervisor is told of how it is run; `umask` is that of the command line.
pub fn prepare_supervisor(options: &ProcessOptions, umask: Option<u16>) {
    options.name.iter().for_each(|name| set_name(name));
    let mask = umask.or(options.umask).map_or(UMASK, u32::from);
    nix::sys::stat::umask(Mode::from_bits_truncate(mask));
}

/// `max_auto_priority`: the worker was late.
pub fn raise(priority: u8) {
    match real_time(priority) {
        Ok(()) => info!("Set realtime priority {priority}"),
        Err(error) => warn!("max_auto_priority: {error}"),
    }
}

/// A descriptor that the program before this one left open for it. Before anything is opened: numbers come again.
pub fn left_open(number: RawFd) -> io::Result<OwnedFd> {
    // SAFETY: the call takes integers only, and fails for a number that nothing is open under.
    if unsafe { libc::fcntl(number, libc::F_SETFD, libc::FD_CLOEXEC) } < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: it is open, and nothing of this program has it yet.
    Ok(unsafe { OwnedFd::from_raw_fd(number) })
}

/// Which of two processes this one is.
pub enum Forked {
    /// The one that was there before, and its child.
    Parent(Pid),
    /// The new one.
    Child,
}

/// Goes on as two processes.
pub fn split() -> io::Result<Forked> {
    // SAFETY: only called while this process has one thread, so the child finds no lock that another one holds.
    match unsafe { fork() }? {
        ForkResult::Parent { child } => Ok(Forked::Parent(child)),
        ForkResult::Child => Ok(Forked::Child),
    }
}

/// Waits for a signal; all of them are blocked. Its number, since nix has none of real time.
pub fn next_signal() -> i32 {
    let mut signal = 0;
    // SAFETY: both arguments are ours and outlive the call, which writes the number. It cannot fail with a whole set.
    unsafe { libc::sigwait(SigSet::all().as_ref(), &raw mut signal) };
    signal
}

/// Until one of these, which are blocked, waits to be answered. Needs the runtime.
pub async fn one_waits(signals: &SigSet) -> io::Result<()> {
    let signals = SignalFd::with_flags(signals, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?;
    // SAFETY: it holds one private descriptor, which stays open for as long as it lives.
    let signals = unsafe { AsyncFd::register_with_interest(signals, Interest::READABLE) }?;
    signals.readable().await.map(drop)
}

/// A pidfd (Linux 5.3), which refers to a process that need not be our child.
pub struct PidFd(AsyncFd<OwnedFd>);

impl PidFd {
    /// Needs the runtime.
    pub fn open(pid: i32) -> io::Result<Self> {
        // SAFETY: the call takes integers only, and returns a new descriptor.
        let pidfd = unsafe { new_descriptor(libc::syscall(libc::SYS_pidfd_open, pid, 0)) }?;
        // SAFETY: it holds one private descriptor, which stays open for as long as it lives.
        Ok(Self(unsafe { AsyncFd::register_with_interest(pidfd, Interest::READABLE) }?))
    }

    /// Waits until the process has exited.
    pub async fn exited(&self) -> io::Result<()> {
        self.0.readable().await.map(drop)
    }

    /// Duplicates a descriptor of the process (Linux 5.6).
    pub fn duplicate(&self, descriptor: RawFd) -> io::Result<OwnedFd> {
        // SAFETY: the call takes integers only, and returns a new descriptor.
        unsafe { new_descriptor(libc::syscall(libc::SYS_pidfd_getfd, self.0.as_raw_fd(), descriptor, 0)) }
    }

    /// The exit status of the process after it has been reaped (Linux 6.15).
    pub fn exit_status(&self) -> Option<ExitStatus> {
        let wanted = u64::from(libc::PIDFD_INFO_EXIT);
        // SAFETY: the structure consists of integers.
        let mut info: libc::pidfd_info = unsafe { std::mem::zeroed() };
        info.mask = wanted;
        // SAFETY: the request encodes the size of `info`, and the kernel writes no more than that.
        let result = unsafe { libc::ioctl(self.0.as_raw_fd(), libc::PIDFD_GET_INFO, &raw mut info) };
        (result == 0 && info.mask & wanted != 0).then(|| ExitStatus::from_raw(info.exit_code))
    }
}

/// Takes ownership of the descriptor that a system call has returned.
///
/// # Safety
/// `result` is negative, or a descriptor without another owner.
unsafe fn new_descriptor(result: libc::c_long) -> io::Result<OwnedFd> {
    match RawFd::try_from(result) {
        // SAFETY: guaranteed by the caller.
        Ok(descriptor @ 0..) => Ok(unsafe { OwnedFd::from_raw_fd(descriptor) }),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Whether nobody has this file open to write to it, which is open to be read here; also false when its file system cannot
/// tell. This process must have no other use for `SIGIO`.
pub fn nobody_writes(file: &File) -> bool {
    // The kernel lends a file to readers only while it has no writer. It is given back at once, since writers would wait.
    // SAFETY: the calls take integers only.
    let lend = |how: libc::c_int| unsafe { libc::fcntl(file.as_raw_fd(), libc::F_SETLEASE, how) } == 0;
    // Who opens it at this moment causes one, which would end the process.
    // SAFETY: nothing runs when the signal comes.
    let is_ignored = unsafe { signal(Signal::SIGIO, SigHandler::SigIgn) }.is_ok();
    is_ignored && lend(libc::F_RDLCK) && lend(libc::F_UNLCK)
}

/// Sends a signal on; one for a process that has ended is lost.
pub fn pass_on(signal: i32, process: Pid) {
    // SAFETY: the call takes integers only.
    unsafe { libc::kill(process.as_raw(), signal) };
}

/// The supplementary groups of who made this connection, when he did.
pub fn peer_groups(socket: impl AsFd) -> io::Result<Vec<u32>> {
    let mut groups = vec![0_u32; 64];
    loop {
        let mut bytes = libc::socklen_t::try_from(size_of_val(&groups[..])).map_err(io::Error::other)?;
        // SAFETY: the kernel writes at most `bytes` bytes to the list, and how many there are to `bytes`.
        let result = unsafe {
            libc::getsockopt(
                socket.as_fd().as_raw_fd(),
                libc::SOL_SOCKET,
                libc::SO_PEERGROUPS,
                groups.as_mut_ptr().cast(),
                &raw mut bytes,
            )
        };
        let count = bytes as usize / size_of::<u32>();
        if result == 0 {
            groups.truncate(count);
            return Ok(groups);
        }
        let error = io::Error::last_os_error();
        if error.raw_os_error() != Some(libc::ERANGE) || count <= groups.len() {
            return Err(error);
        }
        groups.resize(count, 0);
    }
}

/// Tells when somebody connects to one of some listening sockets, and leaves the connection to who accepts.
pub struct Doorbell(AsyncFd<OwnedFd>);

impl Doorbell {
    /// One at these sockets. Needs the runtime.
    pub fn at(sockets: &[BorrowedFd<'_>]) -> io::Result<Self> {
        let all = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        sockets.iter().try_for_each(|socket| all.add(socket, EpollEvent::new(EpollFlags::EPOLLIN, 0)))?;
        // SAFETY: it holds one private descriptor, which stays open for as long as it lives.
        let all = unsafe { AsyncFd::register_with_interest(all.0, Interest::READABLE) }?;
        Ok(Self(all))
    }

    /// Until somebody waits to be accepted. Cancel-safe.
    pub async fn rings(&self) -> io::Result<()> {
        self.0.readable().await.map(drop)
    }
}

/// Descriptors that may go with one message.
const ENCLOSED: usize = 8;

/// Puts copies of these descriptors into a socket, for who takes them out at its other end by [`take_descriptors`]. Never
/// waits.
pub fn put_descriptors(socket: impl AsFd, descriptors: &[BorrowedFd<'_>]) -> io::Result<()> {
    let raw: Vec<RawFd> = descriptors.iter().map(AsRawFd::as_raw_fd).collect();
    let (parts, enclosed) = ([IoSlice::new(&[0])], [ControlMessage::ScmRights(&raw)]);
    sendmsg::<()>(socket.as_fd().as_raw_fd(), &parts, &enclosed, MsgFlags::MSG_DONTWAIT, None)?;
    Ok(())
}

/// Takes out what was put into the other end at one time, which must have been done. Never waits.
pub fn take_descriptors(socket: impl AsFd) -> io::Result<Vec<OwnedFd>> {
    let (mut byte, mut room) = ([0], nix::cmsg_space!([RawFd; ENCLOSED]));
    let mut parts = [IoSliceMut::new(&mut byte)];
    let flags = MsgFlags::MSG_CMSG_CLOEXEC | MsgFlags::MSG_DONTWAIT;
    let message = recvmsg::<()>(socket.as_fd().as_raw_fd(), &mut parts, Some(&mut room), flags)?;
    let mut found = Vec::new();
    for enclosed in message.cmsgs()? {
        if let ControlMessageOwned::ScmRights(raw) = enclosed {
            // SAFETY: the kernel has just made them for us, and nobody else knows their numbers.
            found.extend(raw.into_iter().map(|raw| unsafe { OwnedFd::from_raw_fd(raw) }));
        }
    }
    Ok(found)
}

/// Returns free heap memory to the kernel. glibc would otherwise keep what loading a configuration has used.
//=> trim_heap
pub fn give_memory_back() {
    #[cfg(target_env = "gnu")]
    // SAFETY: the call takes an integer only.
    unsafe {
        libc::malloc_trim(0);
    }
}

fn complain(keyword: &str, result: io::Result<()>) {
    if let Err(error) = result {
        warn!("{keyword}: {error}");
    }
}

/// A name that holds a zero byte cannot come from a file.
fn set_name(name: &str) {
    let named = CString::new(name).map_err(io::Error::from);
    let result = named.and_then(|name| nix::sys::prctl::set_name(&name).map_err(io::Error::from));
    complain("process_name", result);
}

/// RLIMIT_RTTIME: SIGXCPU, which is caught, comes at half of what ends the process.
fn limit_real_time(microseconds: u32) -> io::Result<()> {
    let hard = u64::from(microseconds);
    setrlimit(Resource::RLIMIT_RTTIME, hard / 2, hard).map_err(io::Error::from)
}

fn keep_to(cpus: &[u32]) -> io::Result<()> {
    let mut set = CpuSet::new();
    for cpu in cpus {
        let cpu = usize::try_from(*cpu).map_err(io::Error::other)?;
        set.set(cpu)?;
    }
    sched_setaffinity(Pid::from_raw(0), &set).map_err(io::Error::from)
}

/// SCHED_RR with SCHED_RESET_ON_FORK, so that scripts do not inherit it.
fn real_time(priority: u8) -> io::Result<()> {
    // SAFETY: all fields of sched_param are integers, for which zero is a value.
    let mut param: libc::sched_param = unsafe { std::mem::zeroed() };
    param.sched_priority = i32::from(priority);
    let policy = libc::SCHED_RR | libc::SCHED_RESET_ON_FORK;
    // SAFETY: the call reads `param`, which outlives it. By number, since musl's wrapper always fails.
    let result = unsafe { libc::syscall(libc::SYS_sched_setscheduler, 0, policy, &raw const param) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Nice level of the calling thread.
pub fn niceness() -> i32 {
    // SAFETY: the call takes integers only. It cannot fail for the caller.
    unsafe { libc::getpriority(libc::PRIO_PROCESS, 0) }
}

/// Gives the calling thread, and with it the children that it starts, this nice level: `vrrp_priority` is for the worker.
pub fn renice(level: i32) {
    if niceness() != level {
        // One that may not go back is as nice as the worker.
        let _ = nice(level);
    }
}

fn nice(level: i32) -> io::Result<()> {
    // SAFETY: the call takes integers only.
    let result = unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, level) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Locks pages as they are touched, instead of the whole stack of 2 MB at once.
fn lock_memory(whose: &str) -> io::Result<()> {
    let on_fault = MlockAllFlags::from_bits_retain(libc::MCL_ONFAULT);
    let (most, _) = getrlimit(Resource::RLIMIT_MEMLOCK)?;
    let has_no_limit =
        most == RLIM_INFINITY || has_cap(None, CapSet::Effective, Capability::CAP_IPC_LOCK).unwrap_or(false);
    if has_no_limit {
        return Ok(mlockall(MlockAllFlags::MCL_CURRENT | MlockAllFlags::MCL_FUTURE | on_fault)?);
    }
    // What goes beyond the limit later would not be had at all, and nobody can run without memory.
    warn!("{whose}_no_swap: only the memory of this moment is locked; see LimitMEMLOCK= and CAP_IPC_LOCK");
    Ok(mlockall(MlockAllFlags::MCL_CURRENT | on_fault)?)
}

/// Words of a file that processes share.
#[derive(Debug)]
pub struct SharedWords {
    first: NonNull<AtomicU64>,
    len: usize,
}

// SAFETY: it is memory of the process that only atomic operations touch.
unsafe impl Send for SharedWords {}

impl SharedWords {
    /// Maps the first `len` words of `file`, which is made as long as that.
    pub fn map(file: &File, len: usize) -> io::Result<Self> {
        let bytes = NonZeroUsize::new(len * size_of::<AtomicU64>()).ok_or(io::ErrorKind::InvalidInput)?;
        if file.metadata()?.len() < bytes.get() as u64 {
            // Memory that is not there when it is written to would end the process by a signal.
            let len = i64::try_from(bytes.get()).map_err(io::Error::other)?;
            posix_fallocate(file, 0, len)?;
        }
        let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
        // SAFETY: the kernel chooses the place, so no other memory is touched; a file that somebody cuts off meanwhile
        // ends the process by a signal.
        let first = unsafe { mmap(None, bytes, access, MapFlags::MAP_SHARED, file, 0) }?;
        Ok(Self { first: first.cast(), len })
    }
}

impl Deref for SharedWords {
    type Target = [AtomicU64];
    fn deref(&self) -> &[AtomicU64] {
        // SAFETY: the mapping is that long, aligned to a page, and there until `self` is dropped.
        unsafe { std::slice::from_raw_parts(self.first.as_ptr(), self.len) }
    }
}

impl Drop for SharedWords {
    fn drop(&mut self) {
        // SAFETY: nobody borrows it any more. The only error is a wrong address.
        let _ = unsafe { munmap(self.first.cast(), self.len * size_of::<AtomicU64>()) };
    }
}
