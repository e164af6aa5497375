//! `global_defs` and root level: where the daemon runs, and how its processes are run.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Command;

/// Where the daemon runs and what tells it from others on this host. A reload cannot change it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// `net_namespace`, or `-s`: the network namespace, as `ip netns` names it.
    pub net_namespace: Option<String>,
    /// `net_namespace_ipvs`: that of virtual servers; an empty name is the default one.
    pub net_namespace_ipvs: Option<String>,
    /// `instance`.
    pub instance: Option<String>,
    /// `disable_local_igmp`: membership in groups of the link is not reported.
    pub disable_local_igmp: bool,
}

impl Place {
    /// What is appended to the names by which a process is known: `_NAMESPACE_INSTANCE`, as far as there are such.
    pub fn suffix(&self) -> String {
        self.net_namespace.iter().chain(&self.instance).map(|name| format!("_{name}")).collect()
    }
}

/// How the processes are run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessOptions {
    /// `process_name`: name of the supervisor, at most 15 bytes; the worker has it too where it has none of its own.
    pub name: Option<String>,
    /// `vrrp_process_name` or `process_names`: name of the worker, at most 15 bytes.
    pub worker_name: Option<String>,
    /// `vrrp_rt_priority`: SCHED_RR priority of the worker, 1 to 99.
    pub rt_priority: Option<u8>,
    /// `vrrp_rlimit_rttime`: microseconds that a real-time worker may run without waiting, at least 2.
    pub rlimit_rttime: Option<u32>,
    /// `vrrp_priority`: nice level of the worker, -20 to 19; it does not count in real time.
    pub nice: i8,
    /// `vrrp_no_swap`: lock the worker's memory.
    pub no_swap: bool,
    /// `vrrp_cpu_affinity`: processors that the worker may use; empty for all.
    pub cpus: Vec<u32>,
    /// `max_auto_priority`: SCHED_RR priority up to which a late worker is raised, 1 to 99; `None` for never.
    pub max_auto_priority: Option<u8>,
    /// `min_auto_priority_delay`: lateness that raises it, 1 µs to 10 s; default 1 s.
    pub min_auto_priority_delay: Option<Duration>,
    /// `checker_process_name`, `checker_priority` and their like.
    pub checkers: Scheduling,
    /// `bfd_process_name`, `bfd_priority` and their like.
    #[serde(default)]
    pub bfd: Scheduling,
    /// `umask`: 0 to 0777; `-u` overrides it.
    pub umask: Option<u16>,
    /// `-V`: what the worker holds stays at its end.
    pub keep_at_stop: bool,
    /// `-I`: the kernel goes on balancing when the daemon ends.
    pub keep_table: bool,
    /// `-C`: another daemon may run VRRP on this host, so its firewall table must not be removed.
    #[serde(default)]
    pub without_vrrp: bool,
    /// The file has a `virtual_server` block, usable or not, or `--all` is given. The checker process then runs even if
    /// it has nothing to check, because monitoring tools expect its pid file.
    #[serde(default)]
    pub runs_checker: bool,
    /// `startup_script`: runs before the worker does.
    pub startup: Option<TimedCommand>,
    /// `shutdown_script`: runs after the worker.
    pub shutdown: Option<TimedCommand>,
}

impl ProcessOptions {
    /// Default of `min_auto_priority_delay`.
    pub const MIN_AUTO_PRIORITY_DELAY: Duration = Duration::from_secs(1);

    /// How the worker is run.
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

    /// How the process that balances is run.
    pub fn of_checkers(&self) -> Scheduling {
        self.named_like_all(&self.checkers)
    }

    /// How the process that speaks BFD is run.
    pub fn of_bfd(&self) -> Scheduling {
        self.named_like_all(&self.bfd)
    }

    fn named_like_all(&self, own: &Scheduling) -> Scheduling {
        Scheduling { name: own.name.clone().or_else(|| self.name.clone()), ..own.clone() }
    }
}

/// How a process beside the VRRP worker is run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scheduling {
    /// Its name, at most 15 bytes; `None` for that of the supervisor.
    pub name: Option<String>,
    /// SCHED_RR priority, 1 to 99.
    pub rt_priority: Option<u8>,
    /// Microseconds that it may run in real time without waiting, at least 2.
    pub rlimit_rttime: Option<u32>,
    /// Nice level, -20 to 19; it does not count in real time.
    pub nice: i8,
    /// Lock its memory.
    pub no_swap: bool,
    /// Processors that it may use; empty for all.
    pub cpus: Vec<u32>,
}

/// A command that may not take for ever.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimedCommand {
    /// The command.
    pub command: Command,
    /// 1 s to 1000 s.
    pub timeout: Duration,
}

impl TimedCommand {
    /// Default of `startup_script_timeout` and `shutdown_script_timeout`.
    pub const TIMEOUT: Duration = Duration::from_secs(10);
}
