//! Starts a program in a child that shares this process's memory until `execve`, as `posix_spawn` does.
//!
//! `posix_spawn` cannot change the user or the limits, and `fork` copies the page tables while adverts are due. The child
//! may be killed at any moment, so it must neither allocate nor lock: it only makes system calls on prepared data.
#![allow(unsafe_code)]

use std::cell::Cell;
use std::convert::Infallible;
use std::ffi::{CString, OsString, c_char};
use std::os::fd::BorrowedFd;
use std::os::unix::ffi::OsStringExt;
use std::{io, mem, ptr};

#[cfg(not(any(target_arch = "arm", target_arch = "x86")))]
use libc::{SYS_setgid, SYS_setgroups, SYS_setuid};
#[cfg(any(target_arch = "arm", target_arch = "x86"))]
use libc::{SYS_setgid32 as SYS_setgid, SYS_setgroups32 as SYS_setgroups, SYS_setuid32 as SYS_setuid};
use nix::errno::Errno;
use nix::sched::{CloneFlags, clone};
use nix::sys::signal::{SigSet, SigmaskHow};
use nix::unistd::{Pid, dup2_stderr, dup2_stdin, dup2_stdout, getpid, setpgid};

use super::Identity;
use super::child::Child;
use super::group::Group;
use super::inherited::{Inherited, SharedAddressSpace};

/// Exit status when the program cannot be executed, as in a shell.
pub(super) const CANNOT_EXECUTE: u8 = 126;
/// Size of the child's stack in bytes. An unoptimized build uses a tenth of it.
const STACK_SIZE: usize = 32 * 1024;

/// Strings in the form that `execve` takes for arguments and environment variables.
pub(super) struct StringArray {
    /// The memory that `pointers` refers to.
    _strings: Vec<CString>,
    /// Ends with a null pointer.
    pointers: Vec<*const c_char>,
}

impl StringArray {
    /// # Errors
    /// A string contains a null byte.
    pub(super) fn new(strings: impl IntoIterator<Item = OsString>) -> io::Result<Self> {
        let strings = strings.into_iter().map(|string| CString::new(string.into_vec()));
        let strings: Vec<CString> = strings.collect::<Result<_, _>>()?;
        let pointers = strings.iter().map(|string| string.as_ptr()).chain([ptr::null()]).collect();
        Ok(Self { _strings: strings, pointers })
    }
}

/// The path of a program and its arguments, beginning with `argv[0]`.
pub(super) struct CommandLine {
    path: CString,
    args: StringArray,
}

impl CommandLine {
    /// # Errors
    /// The path or an argument contains a null byte.
    pub(super) fn new(
        path: impl Into<OsString>,
        args: impl IntoIterator<Item = OsString>,
    ) -> io::Result<Self> {
        Ok(Self { path: CString::new(path.into().into_vec())?, args: StringArray::new(args)? })
    }

    /// Replaces the calling process, or returns why that failed.
    fn execute(&self, environment: &StringArray) -> Errno {
        // SAFETY: the path and the strings end with a null byte, and both arrays with a null pointer.
        unsafe {
            libc::execve(self.path.as_ptr(), self.args.pointers.as_ptr(), environment.pointers.as_ptr())
        };
        Errno::last()
    }
}

/// Everything that a child sets up before it executes its program.
pub(super) struct Exec<'a> {
    pub(super) command: CommandLine,
    /// Commands to execute instead, each with the error of `command` that selects it.
    pub(super) fallbacks: Vec<(Errno, CommandLine)>,
    pub(super) environment: StringArray,
    /// Standard input, output and error.
    pub(super) streams: [BorrowedFd<'a>; 3],
    pub(super) identity: &'a Identity,
}

impl Exec<'_> {
    /// Starts the child as the leader of `group`, and blocks until it has executed a program or has exited. If it could
    /// not execute one, the reason is returned with it, and its exit status is [`CANNOT_EXECUTE`].
    ///
    /// # Errors
    /// The process cannot be created.
    pub(super) fn spawn(&self, group: &Group) -> io::Result<(Child, Option<Errno>)> {
        let (inherited, switches_user) = (Inherited::of_children(), !self.identity.is_own());
        let failure = Cell::new(None);
        let run = Box::new(|| {
            let Err(error) = self.run_child(group, inherited, switches_user);
            failure.set(Some(error));
            CANNOT_EXECUTE.into()
        });
        let _shared = SharedAddressSpace::begin();
        // A signal handler of this process must not run in the child.
        let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
        let flags = CloneFlags::CLONE_VM | CloneFlags::CLONE_VFORK;
        // SAFETY: `CLONE_VFORK` suspends this thread until the child no longer uses the stack and the borrowed data.
        // `run_child` neither allocates, locks nor panics.
        let cloned = unsafe { clone(run, &mut [0; STACK_SIZE], flags, Some(libc::SIGCHLD)) };
        let child = cloned.map(Child::new);
        mask.thread_set_mask()?;
        Ok((child?, failure.get()))
    }

    fn run_child(&self, group: &Group, inherited: Inherited, switches_user: bool) -> nix::Result<Infallible> {
        reset_signal_handlers();
        setpgid(Pid::from_raw(0), Pid::from_raw(0))?;
        // From here on a timeout can kill the child, even if `execve` hangs on a dead file server.
        group.begin(getpid());
        let [stdin, stdout, stderr] = self.streams;
        dup2_stdin(stdin)?;
        dup2_stdout(stdout)?;
        dup2_stderr(stderr)?;
        inherited.apply();
        // An unprivileged daemon cannot change its supplementary groups, but it can still run scripts as its own user.
        if switches_user
            && let Err(error) = switch_user(self.identity)
            && !self.identity.has_own_ids()
        {
            return Err(error);
        }
        SigSet::empty().thread_set_mask()?;
        let error = self.command.execute(&self.environment);
        let fallback = self.fallbacks.iter().find(|(selector, _)| *selector == error);
        Err(fallback.map_or(error, |(_, command)| command.execute(&self.environment)))
    }
}

/// Restores the default action of all signals that have a handler, and of SIGPIPE, which Rust programs ignore.
fn reset_signal_handlers() {
    for signal in 1..=libc::SIGRTMAX() {
        // SAFETY: all zeros are a valid `sigaction`, namely the default action, which runs no code of this process.
        unsafe {
            let (default, mut current): (libc::sigaction, libc::sigaction) = mem::zeroed();
            libc::sigaction(signal, ptr::null(), &raw mut current);
            if signal == libc::SIGPIPE || ![libc::SIG_DFL, libc::SIG_IGN].contains(&current.sa_sigaction) {
                libc::sigaction(signal, &raw const default, ptr::null_mut());
            }
        }
    }
}

/// Switches the calling process to the user and groups of `identity`. libc's functions would also try to switch all
/// threads that they find in the shared memory, which are the parent's.
fn switch_user(identity: &Identity) -> nix::Result<()> {
    // SAFETY: the kernel reads as many IDs as `groups` has. The other calls take only an integer.
    unsafe {
        Errno::result(libc::syscall(SYS_setgroups, identity.groups.len(), identity.groups.as_ptr()))?;
        Errno::result(libc::syscall(SYS_setgid, identity.gid))?;
        Errno::result(libc::syscall(SYS_setuid, identity.uid)).map(drop)
    }
}
