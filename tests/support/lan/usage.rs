//! Reads the resource usage of hosts and processes.

use std::fs;
use std::io;
use std::time::Duration;

use nix::time::ClockId;
use nix::unistd::Pid;

use super::host::Host;

impl Host {
    /// Returns the CPU time used by all processes on this host.
    pub fn cpu_time(&self) -> Duration {
        self.processes().into_iter().map(cpu_time).sum()
    }

    /// Returns the CPU time of the processes on this host, and of the children that they have reaped.
    pub fn cpu_time_with_children(&self) -> Duration {
        /// The unit of the times in `/proc/PID/stat` (`USER_HZ`).
        const TICK: Duration = Duration::from_millis(10);
        let reaped = |pid| {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
            // `cutime` and `cstime` are fields 16 and 17, and the command name is field 2.
            let ticks = stat.rsplit_once(')')?.1.split_whitespace().skip(13).take(2);
            Some(TICK * ticks.filter_map(|field| field.parse::<u32>().ok()).sum::<u32>())
        };
        self.cpu_time() + self.processes().into_iter().filter_map(reaped).sum::<Duration>()
    }

    /// Counts the voluntary context switches of all threads on this host.
    pub fn sleeps(&self) -> f64 {
        let threads = self.processes().into_iter().flat_map(|pid| fs::read_dir(format!("/proc/{pid}/task")));
        let statuses =
            threads.flatten().flatten().filter_map(|it| fs::read_to_string(it.path().join("status")).ok());
        statuses.map(|text| number(&text, "voluntary_ctxt_switches:")).sum()
    }

    /// Returns the numbers of packets received and sent on all interfaces.
    pub fn packets(&self) -> io::Result<[u64; 2]> {
        /// Columns of /proc/net/dev, counted after the interface name.
        const COLUMNS: [usize; 2] = [1, 9];
        let links = self.inside(|| fs::read_to_string("/proc/thread-self/net/dev"))?;
        Ok(COLUMNS.map(|column| {
            let counts =
                links.lines().filter_map(|line| line.split_once(':')?.1.split_whitespace().nth(column));
            counts.filter_map(|count| count.parse::<u64>().ok()).sum()
        }))
    }

    /// Sums the `smaps_rollup` field `kind` over all processes on this host, in megabytes.
    pub fn memory(&self, kind: &str) -> f64 {
        self.processes().into_iter().map(|process| process_memory(process, kind)).sum()
    }
}

/// Returns the megabytes in the line `kind` of a process's `smaps_rollup`. That is zero if the process has exited.
pub fn process_memory(process: Pid, kind: &str) -> f64 {
    number(&fs::read_to_string(format!("/proc/{process}/smaps_rollup")).unwrap_or_default(), kind) / 1000.0
}

/// Returns the CPU time used by all threads of a process, including those that have exited. It is zero if the process
/// has exited.
pub fn cpu_time(process: Pid) -> Duration {
    ClockId::pid_cpu_clock_id(process).and_then(ClockId::now).map_or(Duration::ZERO, Duration::from)
}

/// Returns the CPU time used by the calling thread.
pub fn own_cpu_time() -> io::Result<Duration> {
    Ok(ClockId::CLOCK_THREAD_CPUTIME_ID.now()?.into())
}

/// Parses the number that follows `name` in a /proc file.
fn number(text: &str, name: &str) -> f64 {
    let rest = text.lines().find_map(|line| line.strip_prefix(name));
    rest.and_then(|rest| rest.split_whitespace().next()?.parse().ok()).unwrap_or_default()
}
