//! Replaces the running binary with another one in the same process, and passes it file descriptors and a
//! handover file.

use std::ffi::{CString, OsStr, OsString};
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::unistd::{dup, dup2_stdin, execve};

/// Magic bytes at the start of the handover file, which a new binary receives as its standard input.
const MAGIC: &[u8; 16] = b"\0vrrpd\0take over";
/// Suffix that the kernel appends to `/proc/self/exe` when the binary has been deleted or replaced.
const DELETED_SUFFIX: &[u8] = b" (deleted)";
/// Environment variable with the pid that systemd expects watchdog pings from. Any other process sends none.
const WATCHDOG: &str = "WATCHDOG_PID";

/// Returns the path of the installed binary, which a restart of the daemon would execute.
pub(crate) fn installed_binary() -> io::Result<PathBuf> {
    // systemd passes an absolute path. If that is a symlink it may point to a newer version by now, so it
    // takes precedence over `/proc/self/exe`.
    let argv0 = std::env::args_os().next().map(PathBuf::from).filter(|path| path.is_absolute());
    if let Some(path) = argv0.filter(|path| path.exists()) {
        return Ok(path);
    }
    let path = std::fs::read_link("/proc/self/exe")?.into_os_string().into_vec();
    let path = path.strip_suffix(DELETED_SUFFIX).unwrap_or(&path).to_vec();
    Ok(OsString::from_vec(path).into())
}

/// File descriptors that stay open across `execve`. All others are close-on-exec.
#[derive(Debug, Default)]
pub(crate) struct InheritableFds(Vec<OwnedFd>);

impl InheritableFds {
    /// Duplicates `descriptor` without `FD_CLOEXEC` and returns the number of the duplicate.
    pub(crate) fn add(&mut self, descriptor: impl AsFd) -> io::Result<RawFd> {
        let copy = dup(descriptor)?;
        let number = copy.as_raw_fd();
        self.0.push(copy);
        Ok(number)
    }

    /// Takes ownership of the inheritable file descriptor `number`, if there is one.
    pub(crate) fn take(&mut self, number: RawFd) -> Option<OwnedFd> {
        let index = self.0.iter().position(|open| open.as_raw_fd() == number)?;
        Some(self.0.swap_remove(index))
    }
}

/// Sets whether `descriptor` stays open across `execve`.
pub(crate) fn keep_open(descriptor: impl AsFd, inherit: bool) -> io::Result<()> {
    let flags = if inherit { FdFlag::empty() } else { FdFlag::FD_CLOEXEC };
    Ok(fcntl(descriptor, FcntlArg::F_SETFD(flags)).map(drop)?)
}

/// Returns a path that executes an open binary. The descriptor must stay open across `execve`, because the
/// interpreter of a script opens the path again.
pub(crate) fn path_of(program: RawFd) -> String {
    format!("/proc/self/fd/{program}")
}

/// Creates an anonymous in-memory file with this content.
pub(crate) fn memory_file(text: &[u8]) -> io::Result<File> {
    let mut file = File::from(memfd_create(c"vrrpd upgrade", MFdFlags::MFD_CLOEXEC)?);
    file.write_all(text)?;
    Ok(file)
}

/// Creates the handover file for a new binary: the magic bytes followed by `text`.
pub(crate) fn handover_file(text: &[u8]) -> io::Result<File> {
    let file = memory_file(MAGIC)?;
    file.write_all_at(text, MAGIC.len() as u64)?;
    Ok(file)
}

/// Returns the content of `file` after the magic bytes, if `file` is the handover file of an upgrade.
pub(crate) fn read_handover(file: impl AsFd) -> Option<Vec<u8>> {
    let input = File::from(file.as_fd().try_clone_to_owned().ok()?);
    let mut magic = [0; MAGIC.len()];
    // `pread` fails on a terminal or a pipe, so this neither blocks nor consumes input.
    input.read_exact_at(&mut magic, 0).ok().filter(|()| magic == *MAGIC)?;
    let length = usize::try_from(input.metadata().ok()?.len()).ok()?;
    let mut text = vec![0; length.checked_sub(MAGIC.len())?];
    input.read_exact_at(&mut text, MAGIC.len() as u64).ok()?;
    Some(text)
}

/// Replaces the handover file on standard input with `/dev/null`.
pub(crate) fn close_handover_file() -> io::Result<()> {
    Ok(dup2_stdin(File::open("/dev/null")?)?)
}

/// Executes the open binary `program` with this process's command line and the handover file as standard
/// input. Signals must be blocked. Returns only on failure.
pub(crate) fn execute(program: RawFd, handover: &File) -> io::Error {
    let attempt = || {
        let args: Vec<CString> =
            std::env::args_os().map(|arg| CString::new(arg.as_bytes())).collect::<Result<_, _>>()?;
        let environment: Vec<CString> =
            std::env::vars_os().map(environment_entry).collect::<Result<_, _>>()?;
        dup2_stdin(handover)?;
        execve(&CString::new(path_of(program))?, &args, &environment).map_err(io::Error::from)
    };
    let Err(failed) = attempt();
    // Otherwise child processes would inherit the handover file.
    drop(close_handover_file());
    failed
}

fn environment_entry((name, value): (OsString, OsString)) -> Result<CString, std::ffi::NulError> {
    let process = std::process::id().to_string();
    let value = if name == WATCHDOG { OsStr::new(&process) } else { &value };
    CString::new([name.as_bytes(), value.as_bytes()].join(&b'='))
}
