//! The stable codes of health problems, each with its title, usual severity and remedy.

use std::fmt;

use serde::{Deserialize, Serialize};
use strum::VariantArray;

/// How serious a health problem is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// Traffic still flows, but with less redundancy or capacity than is configured.
    Warning,
    /// Traffic is lost or misdirected, or an instance on this node is in FAULT.
    Critical,
}

impl Severity {
    /// Returns the name used in JSON and in metric labels.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

/// The kind of a health problem. [`Code::title`] describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, VariantArray)]
pub enum Code {
    InterfaceDown,
    InstanceFault,
    CheckFailed,
    CheckDisabled,
    TrackFileFailed,
    TrackProcessFailed,
    BfdDown,
    SplitBrain,
    AdvertsBlocked,
    AdvertSendFailed,
    DuplicateAddress,
    VridMismatch,
    ConfigMismatch,
    VipMissing,
    ResetUnavailable,
    DrainUnavailable,
    Maintenance,
    SwitchoverHold,
    EtcdUnavailable,
    LeaseMissing,
    FencingPending,
    FencingUnavailable,
    ServiceFailed,
    ServiceStopFailed,
    ServiceUnmanaged,
    RealServerDown,
    RealServerDrained,
    QuorumLost,
    IpvsRejected,
    SyncDaemonFailed,
    ConfigError,
    ReloadRejected,
    ProcessRestarting,
    ProcessUnresponsive,
    HistoryUnavailable,
    StateNotSaved,
    NoStandby,
    ConfigDrift,
    SyscallBlocked,
    SysctlFailed,
    NotifyFailed,
    VipBlocked,
    NoMaster,
    MasterFailing,
    ClientProbeFailed,
    MasterUnreachable,
    AdvertsMissing,
    MetricsUnavailable,
    MailFailed,
    DefaultRouteLost,
    Flapping,
    MoveFailed,
    FailoverSuspended,
    MasterNotInPeers,
    BriefTakeover,
    MovesPaused,
}

/// The fixed properties of a [`Code`].
struct Definition {
    name: &'static str,
    severity: Severity,
    title: &'static str,
    remedy: &'static str,
}

impl Code {
    pub const ALL: &[Self] = Self::VARIANTS;

    /// Returns the name used in JSON, metric labels and alert rules. It never changes.
    pub fn as_str(self) -> &'static str {
        self.definition().name
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.as_str() == name)
    }

    /// Returns the usual severity. A single problem may have another, depending on its effect.
    pub fn severity(self) -> Severity {
        self.definition().severity
    }

    /// Returns a few words that name the kind of problem.
    pub fn title(self) -> &'static str {
        self.definition().title
    }

    /// Returns what the operator should do, in full sentences.
    pub fn remedy(self) -> &'static str {
        self.definition().remedy
    }

    fn definition(self) -> Definition {
        use Severity::{Critical, Warning};
        let (name, severity, title, remedy) = match self {
            Self::NoMaster => (
                "no_master",
                Critical,
                "VIP on no node",
                "Run `vrrpd status` on each node to see why it is not MASTER. Repairing one node is enough.",
            ),
            Self::MasterFailing => (
                "master_failing",
                Critical,
                "Lasting failure on the MASTER",
                "Repair what `vrrpd status` reports on the MASTER. If another node is healthy, run \
                 `vrrpd switchover --release NAME` on the MASTER first.",
            ),
            Self::ClientProbeFailed => (
                "client_probe_failed",
                Critical,
                "Client probe failing",
                "The next step depends on the probe's error. If the connection is refused or times out, check on the MASTER that the \
                 service listens on the VIP and that the firewall accepts its port. If the response is wrong or late, \
                 check the service's backends. If a DNS reply has the wrong source address, bind the server to the VIP. \
                 If real clients get answers, check the backup's firewall and routes.",
            ),
            Self::AdvertsMissing => (
                "adverts_missing",
                Warning,
                "No adverts for a member of a sync group",
                "If the instance is new, add it on the MASTER too. Otherwise check this node's link and switch port, \
                 and run `vrrpd doctor`.",
            ),
            Self::MasterNotInPeers => (
                "master_not_in_peers",
                Warning,
                "MASTER missing from unicast_peer",
                "Add the MASTER's address to `unicast_peer` on this node, and run `vrrpd reload`. If the MASTER is listed \
                 under another of its addresses, add the comment `# vrrpd: allow peers-one-sided` above `unicast_peer` \
                 instead.",
            ),
            Self::BriefTakeover => (
                "brief_takeover",
                Warning,
                "Cloud address may be on another node",
                "If a notify script moves the VIP through a cloud API, run it on this node now. To automate that, set \
                 `notify_master_rx_lower_pri` to such a script, and add `higher_prio_send_advert`, on all nodes. The \
                 warning ends after 15 minutes.",
            ),
            Self::VipBlocked => (
                "vip_blocked",
                Critical,
                "Packets to the VIPs are dropped",
                "Remove `vrrp_strict`, `strict_mode` and `no_accept` on all nodes, then run `vrrpd reload`. If this \
                 node is meant to be a gateway, enable IP forwarding instead.",
            ),
            Self::MasterUnreachable => (
                "master_unreachable",
                Warning,
                "MASTER does not answer polls",
                "Run `vrrpd status` on the MASTER, and check its firewall and its `nodes` line. The firewall may be \
                 dropping clients too. If the MASTER now runs keepalived, remove it from the `nodes` line.",
            ),
            Self::InterfaceDown => (
                "interface_down",
                Critical,
                "Interface down",
                "Check with `ip link` that the interface exists and is up, then check the cable and the switch port.",
            ),
            Self::InstanceFault => (
                "instance_fault",
                Critical,
                "VRRP instance in FAULT",
                "Correct the cause on this host or in the `vrrp_instance` block. The instance then rejoins the election by itself.",
            ),
            Self::CheckFailed => (
                "check_failed",
                Warning,
                "Health check failing",
                "Repair the service that the `vrrp_script` checks. Run the script by hand to see its full \
                 output.",
            ),
            Self::CheckDisabled => (
                "check_disabled",
                Warning,
                "Health check not in effect",
                "Correct the script's path, permissions, user or first line, or its line in `track_script`, then run \
                 `vrrpd reload`. Until then, this check detects no failure.",
            ),
            Self::TrackFileFailed => (
                "track_file_failed",
                Warning,
                "Tracked file reports a failure",
                "Find the program that wrote the value to the `track_file`, and repair what it monitors.",
            ),
            Self::TrackProcessFailed => (
                "track_process_failed",
                Warning,
                "Tracked process without quorum",
                "Start the process, or correct `process`, `quorum` or `quorum_max` in its `vrrp_track_process` block.",
            ),
            Self::BfdDown => (
                "bfd_down",
                Warning,
                "BFD session down",
                "Check the path to the BFD neighbor, and that both sides have the same BFD settings.",
            ),
            Self::Flapping => (
                "flapping",
                Warning,
                "VIP keeps moving",
                "Run `vrrpd why` on each node to see the cause of each move, and repair it. If a check fails only briefly, \
                 raise its `fall` and `rise`. The warning ends at most 15 minutes after the last move.",
            ),
            Self::SplitBrain => (
                "split_brain",
                Critical,
                "Split brain",
                "Run `vrrpd doctor` on each node to find the cause. The usual one is a firewall that drops VRRP (IP \
                 protocol 112, or 51 with `auth_type AH`).",
            ),
            Self::AdvertsBlocked => (
                "adverts_blocked",
                Critical,
                "Adverts dropped by this host",
                "Allow VRRP (IP protocol 112, or 51 with `auth_type AH`) in this host's firewall, and check the \
                 `rp_filter` sysctl. `vrrpd doctor` examines both.",
            ),
            Self::AdvertSendFailed => (
                "advert_send_failed",
                Critical,
                "Cannot send adverts",
                "Run `vrrpd doctor`. Allow outgoing VRRP (IP protocol 112, or 51 with `auth_type AH`) in this \
                 host's firewall, and check the route to each `unicast_peer`.",
            ),
            Self::DuplicateAddress => (
                "duplicate_address",
                Critical,
                "Duplicate address",
                "Find the other host by its MAC address. If it is a peer whose daemon was killed, start the daemon, which \
                 removes the leftover VIPs. If the daemon is running there, run `vrrpd doctor` on both nodes. Otherwise \
                 remove the VIP from that host.",
            ),
            Self::VridMismatch => (
                "vrid_mismatch",
                Critical,
                "VRID mismatch",
                "Use the same `virtual_router_id` on all nodes that share the VIP, then run `vrrpd reload`.",
            ),
            Self::ConfigMismatch => (
                "config_mismatch",
                Critical,
                "Configuration mismatch",
                "Correct the difference that `vrrpd status` names. `vrrpd check --cluster` compares the nodes' \
                 configurations.",
            ),
            Self::VipMissing => (
                "vip_missing",
                Critical,
                "VIP or route missing on the MASTER",
                "Correct the address, route or rule that the kernel rejects, then run `vrrpd reload`.",
            ),
            Self::DefaultRouteLost => (
                "default_route_lost",
                Critical,
                "Default route lost",
                "Make sure that the host's network configuration restores the default route when its interface comes up. \
                 If the route was removed on purpose, run `vrrpd upgrade`, which clears this problem without a failover.",
            ),
            Self::SysctlFailed => (
                "sysctl_failed",
                Critical,
                "Required sysctl cannot be set",
                "Set the sysctl with `sysctl -w` outside of vrrpd's container or sandbox, and save it in \
                 `/etc/sysctl.d`.",
            ),
            Self::ResetUnavailable => (
                "reset_unavailable",
                Warning,
                "TCP connections cannot be reset",
                "Use a kernel with `CONFIG_INET_DIAG_DESTROY`, or remove `reset_connections` and \
                 `drain_connections`. Failover is not affected.",
            ),
            Self::DrainUnavailable => (
                "drain_unavailable",
                Warning,
                "TCP connections cannot be drained",
                "Run vrrpd outside a user namespace, on a kernel with `CONFIG_NFT_FWD_NETDEV` and \
                 `CONFIG_NFT_DUP_NETDEV`, or remove `drain_connections` on all nodes. Failover is not affected.",
            ),
            Self::NotifyFailed => (
                "notify_failed",
                Warning,
                "Notify script failed",
                "Repair the script and run it by hand, because vrrpd does not repeat it; `vrrpd reload` then clears this \
                 warning. If its exit status is meaningless, set `warn_on_notify_failure off` in `global_defs`.",
            ),
            Self::MailFailed => (
                "mail_failed",
                Warning,
                "Alert mail not delivered",
                "Correct the mail server, or `smtp_server` and the addresses in `global_defs`. The next mail that is \
                 delivered, or `vrrpd reload`, clears this warning. If you need no mails, remove `smtp_alert`.",
            ),
            Self::Maintenance => (
                "maintenance",
                Warning,
                "In maintenance",
                "Run `vrrpd maintenance off NAME` when the work is done. Until then this node does not take \
                 over.",
            ),
            Self::SwitchoverHold => (
                "switchover_hold",
                Warning,
                "Not preempting after a switchover, or unserving",
                "When this node is healthy, run `vrrpd switchover --back NAME` to let it take the VIP again.",
            ),
            Self::MovesPaused => (
                "moves_paused",
                Warning,
                "Automatic moves paused",
                "Run `vrrpd maintenance off NAME` on each node when the incident is over. Until then a failing service \
                 does not move the VIP.",
            ),
            Self::MoveFailed => (
                "move_failed",
                Warning,
                "A node served no clients as MASTER",
                "Repair the service or the firewall on that node, and then repeat the command. The warning ends when a client \
                 probe has verified that node as MASTER, or when vrrpd is restarted.",
            ),
            Self::FailoverSuspended => (
                "failover_suspended",
                Warning,
                "Trial moves postponed",
                "Find out with `vrrpd why` on each node why the client probe has failed. The warning ends when the probe has \
                 passed for a minute.",
            ),
            Self::EtcdUnavailable => (
                "etcd_unavailable",
                Warning,
                "etcd unavailable",
                "Check etcd with `etcdctl --endpoints URL endpoint health`, then the `lease` block's endpoints and \
                 credentials. If etcd was rebuilt, reload every node, the master first. Without etcd a node takes over \
                 only with `on_store_loss vrrp`.",
            ),
            Self::LeaseMissing => (
                "lease_missing",
                Warning,
                "Lease missing",
                "Check that the lease holder's adverts reach this node, and that all nodes have the same \
                 `lease` block. If the holder belongs to another cluster, both clusters use the same etcd key. Put one \
                 cluster into maintenance, and rename its `vrrp_takeover` block and its instance or sync group. If etcd \
                 was rebuilt, reload the master.",
            ),
            Self::FencingPending => (
                "fencing_pending",
                Critical,
                "Waiting for fencing",
                "Check the fence agent and the BMC. If you have verified that the node is powered off, \
                 run `vrrpd fenced NODE`.",
            ),
            Self::FencingUnavailable => (
                "fencing_unavailable",
                Warning,
                "Fencing unavailable",
                "Check the BMC and the parameters in the `fence` block. vrrpd tests its own fence device again \
                 every minute.",
            ),
            Self::ServiceFailed => (
                "service_failed",
                Warning,
                "Service failed",
                "Repair the service, then run `vrrpd service NAME cleanup`.",
            ),
            Self::ServiceStopFailed => (
                "service_stop_failed",
                Critical,
                "Service failed to stop",
                "Stop the service by hand, then run `vrrpd service NAME cleanup`. Until then it may run \
                 on two nodes.",
            ),
            Self::ServiceUnmanaged => (
                "service_unmanaged",
                Warning,
                "Service unmanaged",
                "Run `vrrpd service NAME manage` when the work is done.",
            ),
            Self::RealServerDown => (
                "real_server_down",
                Warning,
                "Real server down",
                "Repair the real server. It receives traffic again when its health checks pass.",
            ),
            Self::RealServerDrained => (
                "real_server_drained",
                Warning,
                "Real server drained",
                "Run `vrrpd server VIRTUAL REAL ready` when the work is done.",
            ),
            Self::QuorumLost => (
                "quorum_lost",
                Critical,
                "Virtual server without quorum",
                "Repair enough real servers to reach `quorum` plus any `hysteresis`.",
            ),
            Self::IpvsRejected => (
                "ipvs_rejected",
                Warning,
                "IPVS service rejected or missing",
                "Check that the `ip_vs` module and the scheduler's module can be loaded, then run `vrrpd \
                 reload`.",
            ),
            Self::SyncDaemonFailed => (
                "sync_daemon_failed",
                Warning,
                "IPVS sync daemon not running",
                "Check the interface and the settings in `lvs_sync_daemon`, then run `vrrpd reload`. Until then a \
                 failover drops established connections.",
            ),
            Self::ConfigError => (
                "config_error",
                Warning,
                "Error in the running configuration",
                "Correct the errors that `vrrpd -t` lists, then run `vrrpd reload`.",
            ),
            Self::ReloadRejected => (
                "reload_rejected",
                Warning,
                "Reload rejected",
                "Correct the cause or undo the edit. Check the result with `vrrpd reload --dry-run`, and then run \
                 `vrrpd reload`.",
            ),
            Self::ProcessRestarting => (
                "process_restarting",
                Warning,
                "vrrpd process restarting",
                "Look for the cause of the exit in the daemon's log and in the kernel log.",
            ),
            Self::ProcessUnresponsive => (
                "process_unresponsive",
                Critical,
                "vrrpd process not responding",
                "Check the host for overload, swapping or a stopped process. vrrpd replaces a process \
                 that stays unresponsive.",
            ),
            Self::HistoryUnavailable => (
                "history_unavailable",
                Warning,
                "History not saved",
                "Free disk space or correct the permissions of the history file. Failover is not \
                 affected.",
            ),
            Self::StateNotSaved => (
                "state_not_saved",
                Warning,
                "Maintenance state not saved",
                "Free disk space or make the file system writable. vrrpd then saves the state by itself.",
            ),
            Self::MetricsUnavailable => (
                "metrics_unavailable",
                Warning,
                "Metrics listener unavailable",
                "If another program uses the port, which `ss -lntp` shows, stop it; vrrpd then opens the listener by itself. \
                 Otherwise, set `metrics` to this node's own address and a free port, and run `vrrpd reload`.",
            ),
            Self::NoStandby => (
                "no_standby",
                Warning,
                "No standby node",
                "Run `vrrpd status` on the node that cannot take over. If that node does not answer, check that it is \
                 powered on and that vrrpd runs there.",
            ),
            Self::ConfigDrift => (
                "config_drift",
                Warning,
                "Configurations differ between nodes",
                "Run `vrrpd nodes` to see the difference, correct the configuration, then run `vrrpd reload` on that node.",
            ),
            Self::SyscallBlocked => (
                "syscall_blocked",
                Warning,
                "System call blocked",
                "The usual cause is a system library or NSS module that is newer than vrrpd, so report the call number as \
                 a bug. If the blocked call breaks a feature, set `seccomp off` in `global_defs` and run `vrrpd reload`. Do not disable the \
                 filter if the blocked call is `execve` or `ptrace`, because no library needs those calls.",
            ),
        };
        Definition { name, severity, title, remedy }
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
