//! Reads the state of other processes from `/proc`.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use nix::time::{ClockId, clock_gettime};
use nix::unistd::{SysconfVar, sysconf};
use serde::{Deserialize, Serialize};

/// A pid together with the process's start time, which distinguishes it from a later process with the same pid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProcessId {
    pub(crate) pid: i32,
    /// Start time in clock ticks since boot.
    started: u64,
}

impl ProcessId {
    /// Linux limits a pid to this many bits (`PID_MAX_LIMIT`).
    const PID_BITS: u32 = 22;

    /// Packs the ID into one word, which shared memory can store atomically. A later process has a greater word.
    pub(crate) fn to_word(self) -> u64 {
        (self.started << Self::PID_BITS) | u64::from(self.pid.cast_unsigned())
    }

    pub(crate) fn from_word(word: u64) -> Self {
        let pid = i32::try_from(word % (1 << Self::PID_BITS)).unwrap_or_default();
        Self { pid, started: word >> Self::PID_BITS }
    }

    /// Reads this process's `/proc/PID/stat`. Returns `None` if the process has been reaped.
    fn stat(self) -> Option<Stat> {
        Stat::read(self.pid).filter(|stat| stat.id == self)
    }

    /// Whether the process has not exited yet.
    pub(crate) fn is_running(self) -> bool {
        self.stat().is_some_and(|stat| !stat.is_zombie)
    }

    /// The exit status of a process that has exited but has not been reaped.
    pub(crate) fn zombie_status(self) -> Option<ExitStatus> {
        let status = self.stat().filter(|stat| stat.is_zombie)?.exit_code?;
        // Without ptrace access the kernel reports 0 instead of the status. This file needs the same access.
        fs::read(format!("/proc/{}/io", self.pid)).is_ok().then(|| ExitStatus::from_raw(status))
    }

    /// Time since the process started.
    pub(crate) fn age(self) -> Option<Duration> {
        let ticks_per_second = u32::try_from(sysconf(SysconfVar::CLK_TCK).ok()??).ok()?;
        let started = Duration::from_secs(self.started).checked_div(ticks_per_second)?;
        let uptime = Duration::from(clock_gettime(ClockId::CLOCK_BOOTTIME).ok()?);
        Some(uptime.saturating_sub(started))
    }

    /// The effective user ID. The owner of `/proc/PID` would not do, because any process can make its files root's.
    pub(crate) fn uid(self) -> Option<u32> {
        let status = fs::read(format!("/proc/{}/status", self.pid)).ok()?;
        let status = String::from_utf8_lossy(&status);
        status.lines().find_map(|line| line.strip_prefix("Uid:"))?.split_whitespace().nth(1)?.parse().ok()
    }

    /// The command line, including the program name.
    pub(crate) fn arguments(self) -> Vec<OsString> {
        self.strings("cmdline")
    }

    /// The value that an environment variable had when the program was executed.
    pub(crate) fn variable(self, name: &str) -> Option<String> {
        self.strings("environ").iter().find_map(|entry| {
            let value = entry.as_bytes().strip_prefix(name.as_bytes())?.strip_prefix(b"=")?;
            Some(String::from_utf8_lossy(value).into_owned())
        })
    }

    fn strings(self, file: &str) -> Vec<OsString> {
        let text = fs::read(format!("/proc/{}/{file}", self.pid)).unwrap_or_default();
        let text = text.strip_suffix(b"\0").unwrap_or(&text);
        text.split(|byte| *byte == 0).map(|string| OsString::from_vec(string.to_vec())).collect()
    }
}

/// Fields of proc_pid_stat(5).
pub(crate) struct Stat {
    pub(crate) id: ProcessId,
    pub(crate) name: String,
    pub(crate) parent: i32,
    pub(crate) group: i32,
    pub(crate) session: i32,
    is_zombie: bool,
    threads: u32,
    exit_code: Option<i32>,
}

impl Stat {
    /// Reads the status of the process with this pid. Returns `None` if it has exited.
    pub(crate) fn running(pid: i32) -> Option<Self> {
        Self::read(pid).filter(|stat| !stat.is_zombie)
    }

    /// All processes that have not exited.
    pub(crate) fn all_running() -> impl Iterator<Item = Self> {
        Self::all().filter(|stat| !stat.is_zombie)
    }

    /// All processes that have not been reaped.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        entries.filter_map(|entry| Self::read(entry.file_name().to_str()?.parse().ok()?))
    }

    fn read(pid: i32) -> Option<Self> {
        Self::parse(pid, &fs::read(format!("/proc/{pid}/stat")).ok()?)
    }

    fn parse(pid: i32, text: &[u8]) -> Option<Self> {
        let text = String::from_utf8_lossy(text);
        // The name is enclosed in parentheses and may contain some itself.
        let (name, rest) = text.split_once('(')?.1.rsplit_once(')')?;
        let fields: Vec<&str> = rest.split_ascii_whitespace().collect();
        // Fields are numbered as in the manual page, where the name is field 2.
        let field = |number: usize| fields.get(number - 3).copied();
        Some(Self {
            id: ProcessId { pid, started: field(22)?.parse().ok()? },
            name: name.to_owned(),
            parent: field(4)?.parse().ok()?,
            group: field(5)?.parse().ok()?,
            session: field(6)?.parse().ok()?,
            is_zombie: matches!(field(3)?, "Z" | "X" | "x"),
            threads: field(20)?.parse().ok()?,
            exit_code: field(52).and_then(|code| code.parse().ok()),
        })
    }
}

/// The number of threads of this process.
pub(crate) fn own_thread_count() -> Option<u32> {
    // `/proc` may belong to an outer PID namespace, in which this process has another pid.
    let text = fs::read("/proc/self/stat").ok()?;
    Stat::parse(std::process::id().cast_signed(), &text).map(|stat| stat.threads)
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use nix::sys::wait::{Id, WaitPidFlag, waitid};
    use nix::unistd::Pid;

    use super::*;

    #[test]
    fn a_process_is_followed_to_its_exit_and_not_confused_with_another() {
        let mut child =
            Command::new("/bin/sh").args(["-c", "read x; exit 5"]).stdin(Stdio::piped()).spawn().unwrap();
        let id = Stat::running(child.id().cast_signed()).unwrap().id;
        assert!(id.is_running() && id.zombie_status().is_none());
        assert!(!ProcessId { started: id.started + 1, ..id }.is_running(), "the pid was reused");
        drop(child.stdin.take());
        waitid(Id::Pid(Pid::from_raw(id.pid)), WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT).unwrap();
        assert!(!id.is_running());
        assert_eq!(id.zombie_status().and_then(|status| status.code()), Some(5));
        child.wait().unwrap();
        assert_eq!(id.zombie_status(), None);
    }
}
