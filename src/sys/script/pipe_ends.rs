//! Finds the standard error pipes that earlier processes of vrrpd have left behind, by searching `/proc`.

use std::collections::HashMap;
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::PathBuf;
use std::time::Duration;

use nix::unistd::{Pid, geteuid};
use tokio::time::sleep;
use tracing::warn;

use super::drain::{Drain, open_reader};

/// Environment variable with the pid of the worker that started an agent.
pub const WORKER_VARIABLE: &str = "VRRPD_WORKER";
/// File mode that marks a child's standard error pipe; ordinary pipes have 0600. A restarted worker process finds the
/// pipe by this mode among the descriptors of a running agent.
pub const STDERR_MODE: u32 = 0o666;
/// The complete mode of the pipe. The sticky bit distinguishes it from a pipe that another program has made public.
pub(super) const MARKED_MODE: u32 = STDERR_MODE | 0o1000;
/// Run time after which a check gets a drain that stands by in case this process is killed. Most checks exit sooner, and
/// so cost no second process. [`drain_abandoned_pipes`] covers the time before.
pub(super) const STANDBY_DELAY: Duration = Duration::from_millis(250);
/// Standard error, standard output, and the descriptors in which shells save them during a redirection.
const DESCRIPTORS: [u8; 4] = [2, 1, 10, 11];

/// A descriptor of a standard error pipe in some process.
struct PipeEnd {
    process: Pid,
    path: PathBuf,
    inode: u64,
    access: Access,
}

#[derive(PartialEq, Eq)]
enum Access {
    /// The process is the pipe's [`Drain`].
    Drains,
    Writes,
}

impl PipeEnd {
    fn read(process: Pid, number: u8) -> Option<Self> {
        let path = PathBuf::from(format!("/proc/{process}/fd/{number}"));
        // The metadata of another kind of file could be on a dead file server.
        fs::read_link(&path).ok().filter(|target| target.as_os_str().as_bytes().starts_with(b"pipe:"))?;
        let pipe = fs::metadata(&path).ok().filter(|pipe| pipe.uid() == geteuid().as_raw())?;
        // The permissions of the link show how the descriptor was opened.
        let opened = fs::symlink_metadata(&path).ok()?.mode() & 0o600;
        let access = match (pipe.mode() & 0o7777, opened) {
            (MARKED_MODE | STDERR_MODE, 0o400) if number == 2 => Access::Drains,
            (MARKED_MODE, 0o200 | 0o600) => Access::Writes,
            _ => return None,
        };
        Some(Self { process, path, inode: pipe.ino(), access })
    }

    /// Returns the ends of standard error pipes in the processes of this network namespace.
    fn all() -> impl Iterator<Item = Self> {
        let own = fs::read_link("/proc/self/ns/net").ok();
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        entries
            .filter_map(|entry| entry.file_name().to_str()?.parse().ok().map(Pid::from_raw))
            .filter(move |process| fs::read_link(format!("/proc/{process}/ns/net")).ok() == own)
            .flat_map(|process| DESCRIPTORS.into_iter().filter_map(move |number| Self::read(process, number)))
    }

    /// Opens the pipe for reading, unless the process has closed or reused the descriptor.
    fn open(&self) -> Option<File> {
        let file = open_reader(&self.path).ok()?;
        file.metadata()
            .is_ok_and(|pipe| pipe.file_type().is_fifo() && pipe.ino() == self.inode)
            .then_some(file)
    }
}

/// Returns the drain processes of the pipe with this inode.
pub(super) fn drains_of(inode: u64) -> Vec<Pid> {
    PipeEnd::all()
        .filter(|end| end.inode == inode && end.access == Access::Drains)
        .map(|end| end.process)
        .collect()
}

/// Returns the write ends of each pipe that has no drain, by inode.
fn undrained() -> HashMap<u64, Vec<PipeEnd>> {
    let mut pipes: HashMap<u64, Vec<PipeEnd>> = HashMap::new();
    for end in PipeEnd::all() {
        pipes.entry(end.inode).or_default().push(end);
    }
    pipes.retain(|_, ends| ends.iter().all(|end| end.access == Access::Writes));
    pipes
}

/// Starts a drain for each standard error pipe whose worker process was killed before it had started one.
pub async fn drain_abandoned_pipes() {
    let suspects = undrained();
    if suspects.is_empty() {
        return;
    }
    // By then, a pipe that a worker process is still reading is closed or has a drain.
    sleep(2 * STANDBY_DELAY).await;
    let abandoned = undrained().into_iter().filter(|(inode, _)| suspects.contains_key(inode));
    for pipe in abandoned.filter_map(|(_, ends)| ends.iter().find_map(PipeEnd::open)) {
        if let Err(error) = Drain::start(pipe) {
            warn!("Cannot start a process to discard the standard error of a script or service: {error}");
        }
    }
}
