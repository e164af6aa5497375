//! Parses the privileges in a `/proc/PID/status` file.

use std::collections::BTreeSet;
use std::fs;

use caps::Capability;
use nix::unistd::Pid;

/// The text of one thread's status file.
pub(crate) struct Status(pub(crate) String);

impl Status {
    /// Reads the status of a process's main thread. It is empty if the process has exited.
    pub(crate) fn of(pid: Pid) -> Self {
        Self(fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default())
    }

    /// Reads the status of each thread of a process.
    pub(crate) fn of_threads(pid: Pid) -> Vec<Self> {
        let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("status")).ok()).map(Self).collect()
    }

    pub(crate) fn field(&self, name: &str) -> &str {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).unwrap_or_default().trim()
    }

    /// Returns the distinct values among the real, effective, saved and file system IDs in `Uid` or `Gid`.
    pub(crate) fn ids(&self, name: &str) -> BTreeSet<u32> {
        self.field(name).split_whitespace().map(|id| id.parse().unwrap()).collect()
    }

    /// Returns the names of the capabilities in a field such as `CapEff`.
    pub(crate) fn capabilities(&self, name: &str) -> BTreeSet<String> {
        let mask = u64::from_str_radix(self.field(name), 16).unwrap_or_default();
        caps::all().iter().filter(|one| mask & one.bitmask() != 0).map(Capability::to_string).collect()
    }

    /// Returns the number of seccomp filters. A container may have installed some for all its processes.
    pub(crate) fn seccomp_filters(&self) -> u32 {
        // Before Linux 5.9 there is only the mode.
        self.field("Seccomp_filters").parse().unwrap_or(u32::from(self.field("Seccomp") == "2"))
    }
}
