//! The system calls that the filters allow. They cover glibc with its common NSS modules, musl, OpenSSL, PCRE2 and tokio.

// The tables consist of libc's constants.
use libc::*;

use self::Argument::{Is, IsNot, Masked};
use crate::seccomp::profile::Profile;

/// A condition on the argument of a system call with the given index.
#[derive(Clone, Copy, Debug)]
pub(super) enum Argument {
    Is(u8, c_int),
    IsNot(u8, c_int),
    Masked { index: u8, mask: c_int, value: c_int },
}

/// Calls that every profile allows with any arguments.
#[rustfmt::skip]
const COMMON: &[c_long] = &[
    // Memory. It may be executable, for loading NSS modules and OpenSSL providers.
    SYS_brk, SYS_mmap, SYS_mremap, SYS_munmap, SYS_mprotect, SYS_madvise, SYS_membarrier, SYS_memfd_create,
    // Threads.
    SYS_futex, SYS_rseq, SYS_set_robust_list, SYS_sched_yield, SYS_exit, SYS_exit_group,
    // Receiving signals.
    SYS_sigaltstack, SYS_signalfd4, SYS_rt_sigpending, SYS_rt_sigtimedwait, SYS_rt_sigreturn, SYS_restart_syscall,
    // Clocks, timers and waiting for events.
    SYS_clock_gettime, SYS_clock_getres, SYS_gettimeofday, SYS_nanosleep, SYS_clock_nanosleep, SYS_timerfd_create,
    SYS_timerfd_settime, SYS_timerfd_gettime, SYS_epoll_create1, SYS_epoll_ctl, SYS_epoll_pwait, SYS_epoll_pwait2,
    SYS_ppoll, SYS_pselect6, SYS_eventfd2,
    // Open descriptors.
    SYS_read, SYS_readv, SYS_pread64, SYS_write, SYS_writev, SYS_pwrite64, SYS_lseek, SYS_ftruncate, SYS_fallocate,
    SYS_fsync, SYS_fdatasync, SYS_flock, SYS_dup, SYS_dup3, SYS_pipe2, SYS_close, SYS_close_range,
    // Files: resolver settings, certificates, time zones, the log file, and debug information for backtraces.
    SYS_openat, SYS_fstat, SYS_newfstatat, SYS_statx, SYS_statfs, SYS_fstatfs, SYS_faccessat, SYS_faccessat2,
    SYS_readlinkat, SYS_getdents64, SYS_getcwd,
    // Sockets, including those to syslog and name services.
    SYS_socketpair, SYS_bind, SYS_connect, SYS_shutdown, SYS_getsockopt, SYS_setsockopt, SYS_getsockname,
    SYS_getpeername, SYS_sendto, SYS_sendmsg, SYS_sendmmsg, SYS_recvfrom, SYS_recvmsg, SYS_recvmmsg,
    // Facts about this process and the host, and random numbers.
    SYS_getpid, SYS_getppid, SYS_gettid, SYS_getuid, SYS_geteuid, SYS_getresuid, SYS_getgid, SYS_getegid,
    SYS_getresgid, SYS_getgroups, SYS_capget, SYS_getpriority, SYS_sched_getaffinity, SYS_sched_getparam,
    SYS_sched_getscheduler, SYS_getcpu, SYS_getrusage, SYS_times, SYS_uname, SYS_sysinfo, SYS_getrandom,
];

/// Older forms of the calls in [`COMMON`], which newer architectures lack.
#[cfg(target_arch = "x86_64")]
#[rustfmt::skip]
const LEGACY: &[c_long] = &[
    SYS_time, SYS_epoll_wait, SYS_poll, SYS_select, SYS_dup2, SYS_pipe, SYS_open, SYS_stat, SYS_lstat, SYS_access,
    SYS_readlink, SYS_getdents, SYS_getrlimit,
];
#[cfg(not(target_arch = "x86_64"))]
const LEGACY: &[c_long] = &[];

/// Blocked calls that are not reported, because libraries try them in normal operation and then fall back to others.
/// `clone3` cannot be allowed: its flags are in memory, which a filter cannot read.
#[rustfmt::skip]
pub(super) const UNREPORTED: &[c_long] = &[
    SYS_clone3, SYS_openat2, SYS_name_to_handle_at, SYS_pidfd_open, SYS_get_mempolicy, SYS_mseal,
    // nss-resolve of systemd 262 tries to use extended attributes.
    SYS_fgetxattr, SYS_fsetxattr,
];

/// Descriptor flags, duplicates, locks and seals. `F_SETOWN` is missing because it directs signals to other processes.
#[rustfmt::skip]
const FCNTL_COMMANDS: &[c_int] = &[
    F_GETFD, F_SETFD, F_GETFL, F_SETFL, F_DUPFD, F_DUPFD_CLOEXEC, F_GETLK, F_SETLK, F_SETLKW, F_OFD_GETLK,
    F_OFD_SETLK, F_OFD_SETLKW, F_GET_SEALS, F_ADD_SEALS,
];

/// Descriptor flags, `isatty`, and the conversion between interface names and indexes.
#[allow(clippy::unnecessary_cast, reason = "the type of these constants differs between glibc and musl")]
#[rustfmt::skip]
const IOCTL_REQUESTS: &[c_int] = &[
    FIONBIO as c_int, FIONREAD as c_int, FIOCLEX as c_int, TCGETS as c_int, TCGETS2 as c_int, TIOCGWINSZ as c_int,
    SIOCGIFINDEX as c_int, SIOCGIFNAME as c_int,
];

/// Names of threads and mappings, the parent-death signal, and the queries that libcap makes when an NSS module loads it.
#[rustfmt::skip]
const PRCTL_OPTIONS: &[c_int] = &[
    PR_SET_NAME, PR_GET_NAME, PR_SET_VMA, PR_SET_PDEATHSIG, PR_GET_DUMPABLE, PR_GET_NO_NEW_PRIVS, PR_CAPBSET_READ,
    PR_GET_SECUREBITS,
];

/// The bits of `socket`'s second argument that are not flags.
const SOCKET_TYPE_MASK: c_int = 0xf;

/// Returns the calls that `profile` allows with any arguments.
pub(super) fn unconditional(profile: Profile) -> impl Iterator<Item = c_long> {
    let server: &[c_long] = if profile == Profile::Control { &[SYS_accept4] } else { &[] };
    [COMMON, LEGACY, server].into_iter().flatten().copied()
}

/// Returns the calls that `profile` allows only with certain arguments. A call is allowed if it meets all conditions
/// of any of its entries.
pub(super) fn conditional(profile: Profile) -> Vec<(c_long, Vec<Argument>)> {
    let own_pid = std::process::id().cast_signed();
    let mut calls = vec![
        // Threads, but no processes. The kernel refuses most new namespaces for a thread, and the others need root.
        (SYS_clone, vec![Masked { index: 0, mask: CLONE_THREAD, value: CLONE_THREAD }]),
        // Signals to this process only, for `raise` and `abort`.
        (SYS_kill, vec![Is(0, own_pid)]),
        (SYS_tgkill, vec![Is(0, own_pid)]),
        (SYS_tkill, vec![Is(0, own_pid)]),
        // A blocked call would kill the process if SIGSYS lost its handler or were masked. The handler emulates the
        // two operations that add to the signal mask.
        (SYS_rt_sigaction, vec![IsNot(0, SIGSYS)]),
        (SYS_rt_sigprocmask, vec![IsNot(0, SIG_BLOCK), IsNot(0, SIG_SETMASK)]),
        // A panic disables core dumps.
        (SYS_prctl, vec![Is(0, PR_SET_DUMPABLE), Is(1, 0)]),
        // The limits of this process, and the nice level that each pool thread sets for itself.
        (SYS_prlimit64, vec![Is(0, 0)]),
        (SYS_setpriority, vec![Is(0, 0), Is(1, 0)]),
        // Syslog and name services. `getaddrinfo` reads the host's addresses over netlink.
        (SYS_socket, vec![Is(0, AF_UNIX)]),
        (SYS_socket, vec![Is(0, AF_NETLINK), Is(2, NETLINK_ROUTE)]),
    ];
    // The types are listed because `SOCK_PACKET` opens a packet socket in an IP family.
    let socket_types: &[c_int] = match profile {
        Profile::Control | Profile::Bfd | Profile::Etcd => &[SOCK_STREAM, SOCK_DGRAM],
        // Pings use a raw socket where `ping_group_range` forbids ICMP datagram sockets.
        Profile::CheckClient | Profile::Probes => &[SOCK_STREAM, SOCK_DGRAM, SOCK_RAW],
    };
    for &value in socket_types {
        let has_type = Masked { index: 1, mask: SOCKET_TYPE_MASK, value };
        calls.extend([AF_INET, AF_INET6].map(|family| (SYS_socket, vec![Is(0, family), has_type])));
    }
    for (call, index, values) in
        [(SYS_fcntl, 1, FCNTL_COMMANDS), (SYS_ioctl, 1, IOCTL_REQUESTS), (SYS_prctl, 0, PRCTL_OPTIONS)]
    {
        calls.extend(values.iter().map(|&value| (call, vec![Is(index, value)])));
    }
    calls
}
