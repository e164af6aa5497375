//! `global_defs`: daemon-wide settings, and the instance defaults that are still needed after validation.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{
    Account, Balancing, DumpOptions, Fifo, Mail, Metrics, NetlinkBuffers, Place, ProcessOptions, Snmp,
};

/// Whether configured interfaces may be missing or change (`dynamic_interfaces`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DynamicInterfaces {
    /// Every configured interface must exist at startup.
    #[default]
    Off,
    /// Interfaces may be missing. An affected instance waits in FAULT.
    Allowed,
    /// `allow_if_changes`: a missing interface may also reappear with a different type or parent.
    AllowChanges,
}

/// The merged `global_defs` blocks.
///
/// Missing fields deserialize to their defaults, because an older version may have written the data.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct GlobalDefs {
    /// `router_id`: the name of this node. `None` means the host name.
    pub router_id: Option<String>,
    /// `dynamic_interfaces`: whether configured interfaces may be missing.
    pub dynamic_interfaces: DynamicInterfaces,
    /// `script_user`: default account of scripts.
    pub script_user: Option<Account>,
    /// `set_supplementary_groups`: every script gets its user's supplementary groups.
    pub supplementary_groups: bool,
    /// `strict_script_exec`: a health check fails if its script can no longer be executed.
    pub strict_script_exec: bool,
    /// `enable_script_security`: refuse to run a script as root if another user can modify its path.
    pub script_security: bool,
    /// `use_symlink_paths`: run scripts by their configured path instead of resolving symbolic links.
    pub symlink_paths: bool,
    /// `vrrp_startup_delay`: time after startup during which instances neither process adverts nor become
    /// MASTER.
    pub startup_delay: Duration,
    /// `log_unknown_vrids`: log adverts for VRIDs that are not configured.
    pub log_unknown_vrids: bool,
    /// The notify FIFOs: `notify_fifo`, `vrrp_notify_fifo` and `lvs_notify_fifo`, in that order. Paths are
    /// unique.
    pub fifos: Vec<Fifo>,
    /// `fifo_write_vrrp_states_on_reload`: write the current states to the FIFOs after a reload.
    pub fifo_states_on_reload: bool,
    /// SMTP settings for `smtp_alert`.
    pub mail: Mail,
    /// `child_wait_time` (top level): how long child processes may take to stop. The default is 5 s.
    pub child_wait_time: Duration,
    /// The network namespace and the daemon's `instance` name.
    pub place: Place,
    /// `use_pid_dir`: keep pid files in a dedicated directory.
    pub use_pid_dir: bool,
    /// The argument of `use_pid_dir`, which is an absolute path.
    pub pid_directory: Option<String>,
    /// Process names, scheduling and limits, and the startup and shutdown scripts.
    pub process: ProcessOptions,
    /// Location and format of the dump files.
    pub dumps: DumpOptions,
    /// The nftables table that drops packets to VIPs when accept mode is off.
    pub firewall: FirewallTable,
    /// Netlink receive buffer sizes.
    pub netlink: NetlinkBuffers,
    /// Options for reloading the configuration.
    pub reload: ReloadOptions,
    /// Global settings for IPVS and health checks.
    pub balancing: Balancing,
    /// `control`: serve status requests on the control socket. On by default.
    pub control: bool,
    /// `control_group`: the group that may send commands to the daemon, in addition to root.
    pub control_group: Option<ControlGroup>,
    /// `publish_script_output`: show script output and URL queries to every client, not only to operators.
    pub publish_script_output: bool,
    /// `notify_wait`: how long a notify script of an instance or sync group may wait for earlier ones. Zero also
    /// disables the repetition of scripts. The default is 1 s.
    pub notify_wait: Duration,
    /// Whether any instance has `fast_handover`, for the processes that do not decode the instances.
    pub has_fast_handover: bool,
    /// Whether any instance has `drain_connections`, for the same processes.
    pub has_drain_connections: bool,
    /// `warn_on_notify_failure`: a failed notify script is a health problem. On by default.
    pub warn_on_notify_failure: bool,
    /// `seccomp`: restrict the system calls of the processes that parse network input. On by default.
    pub seccomp: bool,
    /// Settings of the Prometheus endpoint.
    pub metrics: Metrics,
    /// `nodes`: the metrics listeners of all nodes of the cluster, including this one. There are at most
    /// [`Self::MAX_NODES`], without duplicates.
    pub nodes: Vec<SocketAddr>,
    /// SNMP settings.
    pub snmp: Snmp,
    /// D-Bus settings.
    pub message_bus: MessageBus,
}

/// The Unix group whose members may send commands to the daemon.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlGroup {
    /// Group name.
    pub name: String,
    /// Group ID on this host. `None` if it has not been looked up or the group does not exist.
    pub gid: Option<u32>,
}

impl GlobalDefs {
    /// Default of `child_wait_time`.
    pub const CHILD_WAIT_TIME: Duration = Duration::from_secs(5);
    /// Default of `notify_wait`.
    pub const NOTIFY_WAIT: Duration = Duration::from_secs(1);
    /// Limit on the addresses in `nodes`.
    pub const MAX_NODES: usize = 16;
    /// Limit on the time by which `fast_handover` delays a shutdown.
    pub const MAX_HANDOVER_AT_STOP: Duration = Duration::from_secs(2);
    /// Limit on the time for which a shutdown keeps the VMACs of its masters. keepalived always keeps them this long.
    pub const MAX_VMAC_WAIT_AT_STOP: Duration = Duration::from_secs(1);

    /// Returns for how long a shutdown may keep the VIPs while it waits for successors.
    pub fn longest_handover_at_stop(&self) -> Duration {
        if self.has_fast_handover { Self::MAX_HANDOVER_AT_STOP } else { Duration::ZERO }
    }

    /// Whether the rules that drop packets to the VIPs without accept mode also drop those for virtual servers.
    pub fn filters_before_ipvs(&self) -> bool {
        /// The lowest priority of the hooks that IPVS has in the input path.
        const IPVS_PRIORITY: i32 = 98;
        self.firewall.priority < IPVS_PRIORITY && self.place.net_namespace_ipvs.is_none()
    }

    /// Whether the process that serves status requests must run permanently, because D-Bus or SNMP is enabled
    /// and their clients expect unsolicited events, or because it polls the other nodes.
    pub fn always_answers(&self) -> bool {
        self.message_bus.enabled || self.snmp.is_on() || !self.nodes.is_empty()
    }
}

impl Default for GlobalDefs {
    fn default() -> Self {
        Self {
            router_id: None,
            dynamic_interfaces: DynamicInterfaces::Off,
            script_user: None,
            supplementary_groups: false,
            strict_script_exec: false,
            script_security: false,
            symlink_paths: false,
            startup_delay: Duration::ZERO,
            log_unknown_vrids: false,
            fifos: Vec::new(),
            fifo_states_on_reload: false,
            mail: Mail::default(),
            child_wait_time: Self::CHILD_WAIT_TIME,
            place: Place::default(),
            use_pid_dir: false,
            pid_directory: None,
            process: ProcessOptions::default(),
            dumps: DumpOptions::default(),
            firewall: FirewallTable::default(),
            netlink: NetlinkBuffers::default(),
            reload: ReloadOptions::default(),
            balancing: Balancing::default(),
            control: true,
            control_group: None,
            publish_script_output: false,
            notify_wait: Self::NOTIFY_WAIT,
            has_fast_handover: false,
            has_drain_connections: false,
            warn_on_notify_failure: true,
            seccomp: true,
            metrics: Metrics::default(),
            nodes: Vec::new(),
            snmp: Snmp::default(),
            message_bus: MessageBus::default(),
        }
    }
}

/// Name and chain settings of the nftables table (`nftables`, `nftables_priority`, `nftables_counters`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirewallTable {
    /// Table name, 1 to 254 bytes. It is used in both the `ip` and the `ip6` family.
    pub name: String,
    /// Chain priority. Chains with a lower value run first on the same hook.
    pub priority: i32,
    /// Add a packet counter to each rule.
    pub counters: bool,
}

impl FirewallTable {
    /// Default name of the nftables table.
    pub const NAME: &str = "keepalived";
    /// Default of `nftables_priority`: just before the standard `filter` priority.
    pub const PRIORITY: i32 = -1;
}

impl Default for FirewallTable {
    fn default() -> Self {
        Self { name: Self::NAME.to_owned(), priority: Self::PRIORITY, counters: false }
    }
}

/// The D-Bus keywords: `enable_dbus`, `dbus_service_name` and `dbus_no_interface_name`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageBus {
    /// Whether the D-Bus interface is enabled.
    pub enabled: bool,
    /// The bus name that the daemon requests.
    pub service_name: String,
    /// Replaces the interface name in the object path of an instance that has no interface.
    pub no_interface: String,
}

impl MessageBus {
    /// Default bus name, the same as keepalived's.
    pub const SERVICE_NAME: &str = "org.keepalived.Vrrp1";
}

impl Default for MessageBus {
    fn default() -> Self {
        Self { enabled: false, service_name: Self::SERVICE_NAME.to_owned(), no_interface: "none".to_owned() }
    }
}

/// Options for reloading the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReloadOptions {
    /// `reload_check_config`: reject a reload if `-t` would report any problem. Problems are written to this
    /// file, which defaults to `/dev/null`.
    pub report: Option<PathBuf>,
    /// `reload_time_file`: holds the time of the next reload.
    pub time_file: Option<PathBuf>,
    /// `reload_repeat`: a time without a date in `reload_time_file` triggers a reload every day.
    pub repeat: bool,
    /// `reload_file`: a file that exists while a reload is in progress. An empty path means the default, next
    /// to the pid file.
    pub marker: Option<PathBuf>,
    /// `config_save_dir`: directory that receives a copy of every configuration that is read.
    pub copies: Option<PathBuf>,
}
