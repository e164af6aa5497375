//! The codes for the differences from keepalived that `vrrpd doctor` recognizes in a node's files.

use strum::VariantArray;

use super::definition::Definition;

/// A difference that can affect a migration; see `docs/differences.md`. The most important come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, VariantArray)]
pub enum Difference {
    ForeignSource,
    ScriptNamesKeepalived,
    BothUnitsEnabled,
    UnitSetting,
    StrictModeOff,
    ScriptStartsToRun,
    ScriptCannotRun,
    ShortScriptTime,
    StricterServerCheck,
    ConfigurationError,
    IptablesUnused,
    NotifyWaits,
    FifoAlerts,
    ProcessReplaced,
    ChangeReverted,
    InitFail,
    SnmpReadOnly,
}

impl Difference {
    pub const ALL: &[Self] = Self::VARIANTS;

    /// Whether this is still a fault on a node that already runs vrrpd.
    pub fn outlasts_migration(self) -> bool {
        matches!(
            self,
            Self::ForeignSource
                | Self::ScriptNamesKeepalived
                | Self::BothUnitsEnabled
                | Self::ScriptCannotRun
        )
    }

    pub(super) fn definition(self) -> Definition {
        match self {
            Self::ForeignSource => Definition {
                name: "foreign-source",
                title: "unicast_src_ip is not an address of this host",
                explanation: "The node receives no unicast adverts at an address that it does not have. keepalived \
                              2.2 keeps such an instance in FAULT, so the site works, but without a standby. vrrpd \
                              and keepalived 2.4 become MASTER beside the other node.",
                remedy: "If the address belongs to this node, add it to the interface. Otherwise set `unicast_src_ip` to this \
                         node's own address, and list the other nodes in `unicast_peer`.",
            },
            Self::ScriptNamesKeepalived => Definition {
                name: "script-names-keepalived",
                title: "a script stops or queries keepalived by name",
                explanation: "Many health checks fail over with `systemctl stop keepalived` or `killall keepalived`. \
                              That does not reach a daemon named vrrpd, so the VIP stays on the node whose service \
                              is down.",
                remedy: "Install the vrrpd-keepalived package, or use vrrpd's name, as in `systemctl stop vrrpd`.",
            },
            Self::BothUnitsEnabled => Definition {
                name: "both-units-enabled",
                title: "keepalived.service and vrrpd.service are both enabled",
                explanation: "Starting either unit stops the other. A boot or an update of the keepalived package \
                              can therefore replace vrrpd with keepalived, which ignores maintenance mode.",
                remedy: "Disable the unit that you do not use, as in `systemctl disable keepalived`.",
            },
            Self::UnitSetting => Definition {
                name: "unit-setting",
                title: "a systemd setting concerns only keepalived.service",
                explanation: "vrrpd.service does not read the drop-in files of keepalived.service. A unit that \
                              depends on keepalived.service starts it, which stops vrrpd.service.",
                remedy: "Install the vrrpd-keepalived package. Or, when you switch, copy the directories keepalived.service.* \
                         to vrrpd.service.*, and replace the unit's and the program's name with vrrpd's in all such lines. \
                         Then run `systemctl daemon-reload`, and `systemctl reenable` for each enabled unit whose \
                         [Install] section you changed.",
            },
            Self::StrictModeOff => Definition {
                name: "strict-mode-off",
                title: "keepalived 2.2 turns strict mode on despite the argument",
                explanation: "keepalived 2.2 ignores the argument of `vrrp_strict`, and in strict mode it ignores \
                              `authentication`. vrrpd uses the password, so a mixed pair has two masters.",
                remedy: "With keepalived 2.2, remove the `authentication` blocks on all nodes before you migrate. They \
                         have no effect there.",
            },
            Self::ScriptStartsToRun => Definition {
                name: "script-starts-to-run",
                title: "vrrpd runs a script that keepalived skips",
                explanation: "Some or all versions of keepalived do not run this script, so it may never have \
                              worked. vrrpd runs it, and it can then cause a failover.",
                remedy: "Test the script by hand as its user, then correct the line or remove it.",
            },
            Self::ScriptCannotRun => Definition {
                name: "script-cannot-run",
                title: "a script has no usable interpreter",
                explanation: "keepalived counts a health check that it cannot execute as passed. vrrpd gives it no \
                              effect, so a positive weight is not added. With either, the VIP stays on a node whose \
                              service is down. Neither runs a command line in a shell, so a pipe has no effect.",
                remedy: "Correct the script's first line or its line ends, or install the interpreter. Move a command \
                         line with shell operators into a script.",
            },
            Self::ShortScriptTime => Definition {
                name: "short-script-time",
                title: "a check has less than a second to finish",
                explanation: "keepalived 2.2 gives a check at least one second. vrrpd, like keepalived 2.4, applies a \
                              shorter `timeout`, or `interval` if there is no `timeout`, so a slow check fails.",
                remedy: "Set `timeout 1` in the `vrrp_script`, unless the check always finishes sooner.",
            },
            Self::StricterServerCheck => Definition {
                name: "stricter-server-check",
                title: "a real server check can fail where it passed",
                explanation: "vrrpd applies socket options that keepalived ignores, fails a check that it cannot \
                              bind, and searches the whole response for a pattern.",
                remedy: "Check the real servers in `vrrpd status` on the backup before you fail over.",
            },
            Self::ConfigurationError => Definition {
                name: "configuration-error",
                title: "the configuration has an error",
                explanation: "vrrpd may treat an invalid line differently from keepalived, and its `-t` finds more \
                              errors. `systemctl reload` rejects errors that the running configuration does not \
                              have.",
                remedy: "Correct the line; `vrrpd -t` has the details.",
            },
            Self::IptablesUnused => Definition {
                name: "iptables-unused",
                title: "vrrpd adds no iptables rules",
                explanation: "vrrpd puts its rules in an nftables table, and does not fill iptables chains or \
                              create ipsets. iptables rejects a rule that names a missing set.",
                remedy: "Update any firewall rules that refer to keepalived's chains or ipsets.",
            },
            Self::NotifyWaits => Definition {
                name: "notify-waits",
                title: "a slow notify script can delay or repeat the next one",
                explanation: "A notify script waits up to `notify_wait` (1 s by default) for those of earlier states. If \
                              one of those finishes last, the scripts of the current state run once more. keepalived \
                              starts each script at once and never repeats it.",
                remedy: "If a script must not run twice, as with `systemctl restart`, add `@vrrpd notify_wait 0` to \
                         `global_defs`.",
            },
            Self::FifoAlerts => Definition {
                name: "fifo-alerts",
                title: "the notify FIFO also gets ALERT lines",
                explanation: "vrrpd reports conflicts such as a split brain in lines that keepalived does not write.",
                remedy: "Make sure that the FIFO's reader skips or handles lines that start with `ALERT`.",
            },
            Self::ProcessReplaced => Definition {
                name: "process-replaced",
                title: "killing a process causes no failover",
                explanation: "vrrpd replaces a killed VRRP process before the backup notices, and vrrpd.service \
                              restarts a killed main process.",
                remedy: "Stop the service, or run `vrrpd switchover`.",
            },
            Self::ChangeReverted => Definition {
                name: "change-reverted",
                title: "vrrpd may undo what a script changes",
                explanation: "vrrpd restores its static routes, firewall rules and IPVS entries when another program \
                              removes them.",
                remedy: "Mark routes that the script manages with `no_track`, and use `vrrpd server` for real \
                         servers.",
            },
            Self::InitFail => Definition {
                name: "init-fail",
                title: "init_fail takes effect",
                explanation: "keepalived ignores `init_fail`. In vrrpd, a check with a weight counts as failed until it \
                              first succeeds, so another node can become MASTER meanwhile.",
                remedy: "Remove `init_fail` if you do not want that.",
            },
            Self::SnmpReadOnly => Definition {
                name: "snmp-read-only",
                title: "SNMP is read-only",
                explanation: "vrrpd rejects SNMP requests that set the priority or preemption, and has no BFD \
                              tables.",
                remedy: "Replace SNMP SET requests with `vrrpd switchover` or `vrrpd maintenance`.",
            },
        }
    }
}
