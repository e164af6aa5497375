//! Process-level system calls: fork, signals, pidfds, descriptor passing, shared and locked memory, and local time.
//!
//! They are collected here because they need `unsafe` code that no crate provides.
#![allow(unsafe_code)]

use std::ffi::{c_int, c_void};
use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::num::NonZeroUsize;
use std::ops::{Deref, Range};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::fs::FileExt;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::ptr::NonNull;
use std::sync::atomic::AtomicU64;

use chrono::{DateTime, FixedOffset, Utc};
use nix::errno::Errno;
use nix::fcntl::posix_fallocate;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::mman::{MapFlags, ProtFlags, mmap, munmap};
use nix::sys::signal::{SigHandler, SigSet, Signal, signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::socket::{ControlMessage, ControlMessageOwned, MsgFlags, recvmsg, sendmsg};
use nix::unistd::{ForkResult, Pid, fork};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// Takes ownership of a descriptor that the previous binary left open across `exec`. Must be called before
/// anything else is opened, since descriptor numbers are reused.
pub fn adopt_descriptor(number: RawFd) -> io::Result<OwnedFd> {
    // SAFETY: the call takes integers only, and fails if the descriptor is not open.
    if unsafe { libc::fcntl(number, libc::F_SETFD, libc::FD_CLOEXEC) } < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the descriptor is open, and nothing in this program owns it yet.
    Ok(unsafe { OwnedFd::from_raw_fd(number) })
}

/// The result of a fork, in each of the two processes.
pub enum Forked {
    /// The result of `fork` in the parent process, with the PID of the child.
    Parent(Pid),
    Child,
}

/// Forks. Must be called while the process has only one thread.
pub fn fork_process() -> io::Result<Forked> {
    // SAFETY: only called while this process has one thread, so the child inherits no lock held by another.
    match unsafe { fork() }? {
        ForkResult::Parent { child } => Ok(Forked::Parent(child)),
        ForkResult::Child => Ok(Forked::Child),
    }
}

/// Waits for any signal and returns its raw number, since nix has no real-time signals. All signals must be
/// blocked.
pub fn next_signal() -> i32 {
    let mut signal = 0;
    // SAFETY: both pointers are valid for the call, which cannot fail with a full signal set.
    unsafe { libc::sigwait(SigSet::all().as_ref(), &raw mut signal) };
    signal
}

/// Waits until one of these blocked signals is pending, without consuming it. Needs a tokio runtime.
pub async fn signal_pending(signals: &SigSet) -> io::Result<()> {
    let signals = SignalFd::with_flags(signals, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?;
    // SAFETY: the `SignalFd` owns its descriptor, which stays open for as long as it lives.
    let signals = unsafe { AsyncFd::register_with_interest(signals, Interest::READABLE) }?;
    signals.readable().await.map(drop)
}

/// Reaps the child `pid` if it has exited. nix's `waitpid` loses the status after a real-time signal.
pub(crate) fn try_reap(pid: Pid) -> io::Result<Option<ExitStatus>> {
    let mut status = 0;
    // SAFETY: the kernel writes one integer to `status`.
    let reaped = Errno::result(unsafe { libc::waitpid(pid.as_raw(), &raw mut status, libc::WNOHANG) })?;
    Ok((reaped != 0).then(|| ExitStatus::from_raw(status)))
}

/// A pidfd (Linux 5.3), which refers to a process that need not be our child.
pub struct PidFd(AsyncFd<OwnedFd>);

impl PidFd {
    /// Opens a pidfd for `pid`. Needs a tokio runtime.
    pub fn open(pid: i32) -> io::Result<Self> {
        // SAFETY: the call takes integers only, and returns a new descriptor.
        let pidfd = unsafe { new_descriptor(libc::syscall(libc::SYS_pidfd_open, pid, 0)) }?;
        // SAFETY: the `OwnedFd` stays open for as long as it lives.
        Ok(Self(unsafe { AsyncFd::register_with_interest(pidfd, Interest::READABLE) }?))
    }

    /// Waits until the process has exited.
    pub async fn exited(&self) -> io::Result<()> {
        self.0.readable().await.map(drop)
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

/// Whether no process has this file open for writing; `false` if the file system does not support leases.
/// `file` must be open read-only. Sets `SIGIO` to be ignored.
pub fn has_no_writer(file: &File) -> bool {
    // The kernel grants a read lease only while the file has no writer. It is released at once, since writers
    // would block on it.
    // SAFETY: the calls take integers only.
    let set_lease = |how: c_int| unsafe { libc::fcntl(file.as_raw_fd(), libc::F_SETLEASE, how) } == 0;
    // A process that opens the file during the lease causes a SIGIO, which would terminate us.
    // SAFETY: ignoring a signal installs no handler.
    let is_ignored = unsafe { signal(Signal::SIGIO, SigHandler::SigIgn) }.is_ok();
    is_ignored && set_lease(libc::F_RDLCK) && set_lease(libc::F_UNLCK)
}

/// Sends a signal by its raw number. It is not an error if the process has exited.
pub fn send_signal(signal: i32, process: Pid) {
    // SAFETY: the call takes integers only.
    unsafe { libc::kill(process.as_raw(), signal) };
}

/// The supplementary groups of a Unix socket's peer at the time when it connected (`SO_PEERGROUPS`).
pub fn peer_groups(socket: impl AsFd) -> io::Result<Vec<u32>> {
    let mut groups = vec![0_u32; 64];
    loop {
        let mut bytes = libc::socklen_t::try_from(size_of_val(&groups[..])).map_err(io::Error::other)?;
        // SAFETY: the kernel writes at most `bytes` bytes to `groups`, and stores the size of the full list
        // in `bytes`.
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

/// Detects a pending connection on any of several listening sockets, without accepting it.
pub struct ListenerWatch(AsyncFd<OwnedFd>);

impl ListenerWatch {
    /// Watches these listening sockets. Needs a tokio runtime.
    pub fn new(sockets: &[BorrowedFd<'_>]) -> io::Result<Self> {
        let all = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        sockets.iter().try_for_each(|socket| all.add(socket, EpollEvent::new(EpollFlags::EPOLLIN, 0)))?;
        // SAFETY: the `OwnedFd` stays open for as long as it lives.
        let all = unsafe { AsyncFd::register_with_interest(all.0, Interest::READABLE) }?;
        Ok(Self(all))
    }

    /// Waits until a connection is pending. Cancel-safe.
    pub async fn pending_connection(&self) -> io::Result<()> {
        self.0.readable().await.map(drop)
    }
}

/// Maximum number of descriptors in one message.
const MAX_DESCRIPTORS: usize = 8;

/// Sends copies of these descriptors over a Unix socket, for [`receive_descriptors`]. Never blocks.
pub fn send_descriptors(socket: impl AsFd, descriptors: &[BorrowedFd<'_>]) -> io::Result<()> {
    let raw: Vec<RawFd> = descriptors.iter().map(AsRawFd::as_raw_fd).collect();
    let (parts, enclosed) = ([IoSlice::new(&[0])], [ControlMessage::ScmRights(&raw)]);
    sendmsg::<()>(socket.as_fd().as_raw_fd(), &parts, &enclosed, MsgFlags::MSG_DONTWAIT, None)?;
    Ok(())
}

/// Receives the descriptors of one [`send_descriptors`] call, which must already have happened. Never blocks.
pub fn receive_descriptors(socket: impl AsFd) -> io::Result<Vec<OwnedFd>> {
    let (mut byte, mut control) = ([0], nix::cmsg_space!([RawFd; MAX_DESCRIPTORS]));
    let mut parts = [IoSliceMut::new(&mut byte)];
    let flags = MsgFlags::MSG_CMSG_CLOEXEC | MsgFlags::MSG_DONTWAIT;
    let message = recvmsg::<()>(socket.as_fd().as_raw_fd(), &mut parts, Some(&mut control), flags)?;
    let mut found = Vec::new();
    for enclosed in message.cmsgs()? {
        if let ControlMessageOwned::ScmRights(raw) = enclosed {
            // SAFETY: the kernel has just created these descriptors, so they have no other owner.
            found.extend(raw.into_iter().map(|raw| unsafe { OwnedFd::from_raw_fd(raw) }));
        }
    }
    Ok(found)
}

/// Returns free heap memory to the kernel. glibc would otherwise keep what loading a configuration has used.
pub fn trim_heap() {
    #[cfg(target_env = "gnu")]
    // SAFETY: the call takes an integer only.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// An ELF program header of the running binary or one of its libraries.
pub(crate) struct ProgramHeader {
    /// A constant such as `PT_LOAD`.
    pub(crate) kind: u32,
    pub(crate) addresses: Range<usize>,
    pub(crate) is_writable: bool,
}

/// Returns the program headers of the running binary and of each of its libraries.
pub(crate) fn loaded_objects() -> Vec<Vec<ProgramHeader>> {
    unsafe extern "C" fn collect(object: *mut libc::dl_phdr_info, _size: usize, list: *mut c_void) -> c_int {
        // SAFETY: the C library passes a valid description, and the pointer to `objects`, which is not in use otherwise.
        let (object, list) = unsafe { (&*object, &mut *list.cast::<Vec<Vec<ProgramHeader>>>()) };
        let mut headers = Vec::new();
        for index in 0..usize::from(object.dlpi_phnum) {
            // SAFETY: `dlpi_phdr` is an array of `dlpi_phnum` headers.
            let header = unsafe { &*object.dlpi_phdr.add(index) };
            let start = object.dlpi_addr.wrapping_add(header.p_vaddr) as usize;
            headers.push(ProgramHeader {
                kind: header.p_type,
                addresses: start..start.saturating_add(header.p_memsz as usize),
                is_writable: header.p_flags & libc::PF_W != 0,
            });
        }
        list.push(headers);
        0
    }

    let mut objects: Vec<Vec<ProgramHeader>> = Vec::new();
    // SAFETY: `collect` expects a pointer of this type, and runs only during the call.
    unsafe { libc::dl_iterate_phdr(Some(collect), (&raw mut objects).cast()) };
    objects
}

/// When [`lock_memory`] makes a page resident.
pub(crate) enum Locking {
    Now,
    /// Once this process has mapped the page.
    OnFault,
}

/// Keeps the kernel from evicting the pages that contain `addresses`.
pub(crate) fn lock_memory(addresses: &Range<usize>, locking: Locking) -> io::Result<()> {
    let flags = match locking {
        Locking::Now => 0,
        Locking::OnFault => libc::MLOCK_ONFAULT,
    };
    // SAFETY: the call does not change the memory's contents. Older C libraries have no wrapper for it.
    let result = unsafe { libc::syscall(libc::SYS_mlock2, addresses.start, addresses.len(), flags) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Returns the offset of local time from UTC. The C library reads the time zone only in the first call, whereas
/// `chrono::Local` accesses `/etc/localtime` again every second.
#[allow(clippy::useless_conversion, reason = "`time_t` and `long` have 32 bits on some targets")]
pub(crate) fn local_offset(at: DateTime<Utc>) -> Option<FixedOffset> {
    let seconds = at.timestamp().try_into().ok()?;
    // SAFETY: the fields of `tm` are integers and a pointer, for which zero is valid.
    let mut local: libc::tm = unsafe { std::mem::zeroed() };
    // SAFETY: both arguments outlive the call. It also reads the environment, which vrrpd never changes.
    if unsafe { libc::localtime_r(&raw const seconds, &raw mut local) }.is_null() {
        return None;
    }
    FixedOffset::east_opt(local.tm_gmtoff.try_into().ok()?)
}

/// A file mapped as an array of atomic 64-bit words, shared between processes.
#[derive(Debug)]
pub struct SharedWords {
    first: NonNull<AtomicU64>,
    len: usize,
}

// SAFETY: the mapping is accessed only through atomic operations.
unsafe impl Send for SharedWords {}

impl SharedWords {
    /// Maps the first `len` words of `file`, and extends the file if it is shorter.
    pub fn map(file: &File, len: usize) -> io::Result<Self> {
        let bytes = NonZeroUsize::new(len * size_of::<AtomicU64>()).ok_or(io::ErrorKind::InvalidInput)?;
        if file.metadata()?.len() < bytes.get() as u64 {
            extend(file, bytes.get())?;
        }
        let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
        // SAFETY: the kernel chooses the address, so no other memory is affected. If another process
        // truncates the file, an access raises SIGBUS.
        let first = unsafe { mmap(None, bytes, access, MapFlags::MAP_SHARED, file, 0) }?;
        Ok(Self { first: first.cast(), len })
    }
}

/// Extends `file` to `len` bytes and allocates its blocks, because writing to a mapped page that cannot be backed would
/// raise SIGBUS.
fn extend(file: &File, len: usize) -> io::Result<()> {
    match posix_fallocate(file, 0, len.try_into().map_err(io::Error::other)?) {
        // Unlike glibc, musl does not emulate the call on file systems that lack it, such as ramfs.
        Err(Errno::EOPNOTSUPP) => {
            let end = file.metadata()?.len();
            let missing = usize::try_from(end).map_or(0, |end| len.saturating_sub(end));
            file.write_all_at(&vec![0; missing], end)
        }
        result => Ok(result?),
    }
}

impl Deref for SharedWords {
    type Target = [AtomicU64];
    fn deref(&self) -> &[AtomicU64] {
        // SAFETY: the mapping has this length, is page-aligned, and lives until `self` is dropped.
        unsafe { std::slice::from_raw_parts(self.first.as_ptr(), self.len) }
    }
}

impl Drop for SharedWords {
    fn drop(&mut self) {
        // SAFETY: no borrow of the mapping remains. The call fails only for a wrong address.
        let _ = unsafe { munmap(self.first.cast(), self.len * size_of::<AtomicU64>()) };
    }
}

/// Returns the major and minor version of the running kernel. An unknown version counts as the oldest.
pub(crate) fn kernel_version() -> (u32, u32) {
    let host = nix::sys::utsname::uname().ok();
    host.and_then(|host| parse_kernel_version(host.release().to_str()?)).unwrap_or_default()
}

/// Parses the major and minor version in a kernel release such as `4.18.0-553.el8.x86_64`.
pub(crate) fn parse_kernel_version(release: &str) -> Option<(u32, u32)> {
    let mut numbers = release.split(|character: char| !character.is_ascii_digit());
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

/// Whether this process runs in a user namespace other than the initial one, which maps every ID to itself.
pub fn is_in_user_namespace() -> bool {
    let map = std::fs::read_to_string("/proc/self/uid_map");
    map.is_ok_and(|map| !map.split_whitespace().eq(["0", "0", "4294967295"]))
}
