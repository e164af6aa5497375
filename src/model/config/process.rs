//! Process settings from `global_defs` and the top level: namespaces, names, scheduling and global scripts.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Command;

/// The network namespaces and the instance name that distinguish this daemon from others on the host. A
/// reload cannot change them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// `net_namespace`, or `-s`: the network namespace, as `ip netns` names it.
    pub net_namespace: Option<String>,
    /// `net_namespace_ipvs`: the network namespace for IPVS. An empty name means the default namespace.
    pub net_namespace_ipvs: Option<String>,
    /// `instance`: a name that distinguishes several daemons in one namespace.
    pub instance: Option<String>,
    /// `disable_local_igmp`: send no IGMP reports for link-local multicast groups.
    pub disable_local_igmp: bool,
}

impl Place {
    /// Returns the suffix for pid file names and syslog identifiers: `_NAMESPACE_INSTANCE`, omitting unset
    /// parts.
    pub fn suffix(&self) -> String {
        self.net_namespace.iter().chain(&self.instance).map(|name| format!("_{name}")).collect()
    }
}

/// Names, scheduling and shutdown behaviour of the daemon's processes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessOptions {
    /// `process_name`: name of the supervisor, at most 15 bytes. Workers without a name of their own use it
    /// too.
    pub name: Option<String>,
    /// `vrrp_process_name` or `process_names`: name of the VRRP worker, at most 15 bytes.
    pub worker_name: Option<String>,
    /// `vrrp_rt_priority`: `SCHED_RR` priority of the VRRP worker, 1 to 99.
    pub rt_priority: Option<u8>,
    /// `vrrp_rlimit_rttime`: `RLIMIT_RTTIME` of the VRRP worker in microseconds, at least 2.
    pub rlimit_rttime: Option<u32>,
    /// `vrrp_priority`: nice value of the VRRP worker, -20 to 19. It has no effect under real-time
    /// scheduling.
    pub nice: i8,
    /// `vrrp_no_swap`: lock the VRRP worker's memory.
    pub no_swap: bool,
    /// `vrrp_cpu_affinity`: CPUs that the VRRP worker may run on. Empty means all.
    pub cpus: Vec<u32>,
    /// `max_auto_priority`: highest `SCHED_RR` priority, 1 to 99, that the VRRP worker is raised to when its
    /// timers fire late. `None` disables this.
    pub max_auto_priority: Option<u8>,
    /// `min_auto_priority_delay`: timer lateness that raises the VRRP worker's priority, 1 µs to 10 s. The
    /// default is 1 s.
    pub min_auto_priority_delay: Option<Duration>,
    /// Settings of the checker process: `checker_process_name`, `checker_priority` and so on.
    pub checkers: Scheduling,
    /// Settings of the BFD process: `bfd_process_name`, `bfd_priority` and so on.
    #[serde(default)]
    pub bfd: Scheduling,
    /// `umask`: the file creation mask, 0 to 0777. The `-u` option overrides it.
    pub umask: Option<u16>,
    /// `-V`: leave VIPs and routes in place at shutdown.
    pub keep_at_stop: bool,
    /// `-I`: leave the IPVS table in place at shutdown.
    pub keep_table: bool,
    /// `-C`: run without VRRP. Any VRRP firewall table is left alone, because it may belong to another daemon.
    #[serde(default)]
    pub without_vrrp: bool,
    /// Whether the checker process runs: there is a `virtual_server` block, even an invalid one, or `--all` is given.
    /// It runs even with nothing to check, because monitoring tools expect its pid file.
    #[serde(default)]
    pub runs_checker: bool,
    /// `startup_script`: runs before the workers start.
    pub startup: Option<TimedCommand>,
    /// `shutdown_script`: runs after the workers have stopped.
    pub shutdown: Option<TimedCommand>,
}

impl ProcessOptions {
    /// Default of `min_auto_priority_delay`.
    pub const MIN_AUTO_PRIORITY_DELAY: Duration = Duration::from_secs(1);

    /// Returns the name and scheduling settings of the VRRP worker.
    pub fn of_worker(&self) -> Scheduling {
        Scheduling {
            name: self.worker_name.clone().or_else(|| self.name.clone()),
            rt_priority: self.rt_priority,
            rlimit_rttime: self.rlimit_rttime,
            nice: self.nice,
            no_swap: self.no_swap,
            cpus: self.cpus.clone(),
        }
    }

    /// Returns the name and scheduling settings of the checker process.
    pub fn of_checkers(&self) -> Scheduling {
        self.with_default_name(&self.checkers)
    }

    /// Returns the name and scheduling settings of the BFD process.
    pub fn of_bfd(&self) -> Scheduling {
        self.with_default_name(&self.bfd)
    }

    fn with_default_name(&self, own: &Scheduling) -> Scheduling {
        Scheduling { name: own.name.clone().or_else(|| self.name.clone()), ..own.clone() }
    }
}

/// Name and scheduling settings of one worker process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scheduling {
    /// Process name, at most 15 bytes. `None` means the supervisor's name.
    pub name: Option<String>,
    /// SCHED_RR priority, 1 to 99.
    pub rt_priority: Option<u8>,
    /// `RLIMIT_RTTIME` in microseconds, at least 2.
    pub rlimit_rttime: Option<u32>,
    /// Nice value, -20 to 19. It has no effect under real-time scheduling.
    pub nice: i8,
    /// Lock the process's memory so that it is not swapped out.
    pub no_swap: bool,
    /// CPUs that the process may run on. Empty means all.
    pub cpus: Vec<u32>,
}

/// A startup or shutdown script with its timeout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimedCommand {
    /// The script's command line and account.
    pub command: Command,
    /// Time after which the script is killed, 1 s to 1000 s.
    pub timeout: Duration,
}

impl TimedCommand {
    /// Default of `startup_script_timeout` and `shutdown_script_timeout`.
    pub const TIMEOUT: Duration = Duration::from_secs(10);
}
