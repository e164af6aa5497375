//! The definition of keepalived's options and vrrpd's additions. `getopt`, the help and the manual all read it.
//!
//! Doc comments on the fields are user-visible help texts.

use std::ffi::OsString;

use clap::{ArgAction, Parser, ValueHint};

/// keepalived's options that vrrpd accepts and ignores. None of them affects packets, traffic or elections.
pub(super) const IGNORED_OPTIONS: [&str; 5] =
    ["address-monitoring", "core-dump", "core-dump-pattern", "config-fd", "ignore-sigint"];

// The headings of the help.
const DAEMON: &str = "Daemon options";
const LOGGING: &str = "Logging options";
const MODES: &str = "Other modes";
const COMPATIBILITY: &str = "Options accepted for compatibility";

// A doc comment here would become the first line of `--help`. Values are validated later, because keepalived continues
// after an invalid one and clap would not.
#[derive(Debug, Default, Parser)]
#[command(about = "VRRP failover daemon that reads keepalived.conf")]
#[command(name = "vrrpd", no_binary_name = true, args_override_self = true)]
#[command(disable_help_flag = true, disable_version_flag = true)]
#[command(override_usage = "vrrpd SUBCOMMAND [ARGUMENTS]\n       vrrpd [OPTIONS]  (starts the daemon)")]
pub(super) struct Flags {
    /// Configuration file or glob pattern [default: /etc/keepalived/keepalived.conf]
    #[arg(help_heading = DAEMON, short = 'f', long = "use-file", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(super) file: Option<OsString>,
    /// Stay in the foreground
    #[arg(help_heading = DAEMON, short = 'n', long)]
    pub(super) dont_fork: bool,
    /// Node name that selects the @ID lines [default: the host name up to its first dot]
    #[arg(help_heading = DAEMON, short = 'i', long, value_name = "ID")]
    pub(super) config_id: Option<OsString>,
    /// Treat a missing include file as an error
    #[arg(help_heading = DAEMON, short = 'e', long)]
    pub(super) all_config: bool,
    /// Run in this network namespace; overrides net_namespace
    #[arg(help_heading = DAEMON, short = 's', long, value_name = "NAME")]
    pub(super) namespace: Option<OsString>,
    /// Run VRRP only, and ignore virtual servers
    #[arg(help_heading = DAEMON, short = 'P', long = "vrrp", overrides_with = "all")]
    pub(super) vrrp_only: bool,
    /// Do not run VRRP
    #[arg(help_heading = DAEMON, short = 'C', long = "check", overrides_with = "all")]
    pub(super) check_only: bool,
    /// Do not run BFD
    #[arg(help_heading = DAEMON, short = 'B', long = "no_bfd", overrides_with = "all")]
    pub(super) no_bfd: bool,
    /// Start all child processes, even those that the configuration does not need; cancels an earlier -P, -C or -B
    #[arg(help_heading = DAEMON, long)]
    pub(super) all: bool,
    /// At shutdown, keep VIPs, routes and rules even if a backup takes over, and send no priority 0 advert
    #[arg(help_heading = DAEMON, short = 'V', long)]
    pub(super) dont_release_vrrp: bool,
    /// At shutdown, keep the IPVS table
    #[arg(help_heading = DAEMON, short = 'I', long)]
    pub(super) dont_release_ipvs: bool,
    /// Exit if a child process dies, instead of restarting it
    #[arg(help_heading = DAEMON, short = 'R', long)]
    pub(super) dont_respawn: bool,
    /// File creation mask, such as 022
    #[arg(help_heading = DAEMON, short = 'u', long, value_name = "MASK")]
    pub(super) umask: Option<OsString>,
    /// PID file of the main process
    #[arg(help_heading = DAEMON, short = 'p', long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(super) pid: Option<OsString>,
    /// PID file of the VRRP process; the control sockets are in FILE.d
    #[arg(help_heading = DAEMON, short = 'r', long = "vrrp_pid", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(super) vrrp_pid: Option<OsString>,
    /// PID file of the checker process
    #[arg(help_heading = DAEMON, short = 'c', long = "checkers_pid", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(super) checkers_pid: Option<OsString>,
    /// PID file of the BFD process
    #[arg(help_heading = DAEMON, short = 'b', long = "bfd_pid", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub(super) bfd_pid: Option<OsString>,
    /// Enable all SNMP MIBs, regardless of the configuration
    #[arg(help_heading = DAEMON, short = 'x', long)]
    pub(super) snmp: bool,
    /// AgentX socket of the SNMP master agent; overrides snmp_socket
    #[arg(help_heading = DAEMON, short = 'A', long, value_name = "SOCKET")]
    pub(super) snmp_agent_socket: Option<OsString>,
    /// Also log to stderr (with -n)
    #[arg(help_heading = LOGGING, short = 'l', long)]
    pub(super) log_console: bool,
    /// Log more detail; may be given twice
    #[arg(help_heading = LOGGING, short = 'D', long, action = ArgAction::Count)]
    pub(super) log_detail: u8,
    /// Syslog facility: 0-7, local0-local7, user or daemon [default: daemon]
    #[arg(help_heading = LOGGING, short = 'S', long, value_name = "FACILITY")]
    pub(super) log_facility: Option<OsString>,
    /// Also log to a file; the VRRP process adds `_vrrp` to the name [default: /tmp/keepalived.log]
    #[arg(help_heading = LOGGING, short = 'g', long, value_name = "FILE", num_args = 0..=1, require_equals = true, value_hint = ValueHint::FilePath)]
    pub(super) log_file: Option<Option<OsString>>,
    /// Do not log to syslog
    #[arg(help_heading = LOGGING, short = 'G', long)]
    pub(super) no_syslog: bool,
    /// Log the configuration after reading it
    #[arg(help_heading = LOGGING, short = 'd', long)]
    pub(super) dump_conf: bool,
    /// Check the configuration against this host; report to stderr or FILE
    #[arg(help_heading = MODES, short = 't', long, value_name = "FILE", num_args = 0..=1, require_equals = true, value_hint = ValueHint::FilePath)]
    pub(super) config_test: Option<Option<OsString>>,
    /// Check the given files, like `vrrpd check`
    #[arg(help_heading = MODES, long)]
    pub(super) check_config: bool,
    /// With --check-config: also check the files against each other
    #[arg(help_heading = MODES, long)]
    pub(super) cluster: bool,
    /// With --check-config: exit with status 5 if a problem with this code is found. The value `failover` matches the
    /// warnings that predict an outage. The value `warnings` matches every warning except `include-without-match`
    #[arg(help_heading = MODES, long, value_name = "CODE")]
    pub(super) deny: Vec<OsString>,
    /// With --check-config: suppress the warnings and errors with this code, unless they prevent the daemon from
    /// starting
    #[arg(help_heading = MODES, long, value_name = "CODE")]
    pub(super) allow: Vec<OsString>,
    /// With --check-config: resolve absolute includes and the default file below DIR
    #[arg(help_heading = MODES, long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub(super) root: Option<OsString>,
    /// Output format of -t and --check-config: human, short, json, log, sarif, github or gitlab [default: log with -t, else human
    /// on a terminal and short elsewhere]
    #[arg(help_heading = MODES, long, value_name = "FORMAT")]
    pub(super) message_format: Option<OsString>,
    /// Format the files that follow, like `vrrpd fmt`
    #[arg(help_heading = MODES, long)]
    pub(super) format_config: bool,
    /// Simulate the scenario that follows, like `vrrpd simulate`
    #[arg(help_heading = MODES, long)]
    pub(super) simulate: bool,
    /// Explain a code, like `vrrpd explain`
    #[arg(help_heading = MODES, long, value_name = "CODE")]
    pub(super) explain: Option<OsString>,
    /// Confirm that a node has been fenced, like `vrrpd fenced`
    #[arg(help_heading = MODES, long, value_name = "NODE")]
    pub(super) fenced: Option<OsString>,
    /// Exit with status 0 if the daemon selected by -s, -p and -r is running, else with 1; for liveness probes
    #[arg(help_heading = MODES, long)]
    pub(super) alive: bool,
    /// Stop the services and remove the VIPs that a killed daemon left behind. Pass that daemon's options too
    #[arg(help_heading = MODES, long)]
    pub(super) clean_up: bool,
    /// Print the MD5 digest of a web page; `vrrpd -T -h` lists its options
    #[arg(help_heading = MODES, short = 'T', long)]
    pub(super) genhash: bool,
    /// Print the number of a signal: STOP, RELOAD, DATA, STATS, STATS_CLEAR or JSON
    #[arg(help_heading = MODES, long, value_name = "NAME")]
    pub(super) signum: Option<OsString>,
    /// List all configuration keywords; FORMAT must be json
    #[arg(help_heading = MODES, long, value_name = "FORMAT")]
    pub(super) list_keywords: Option<OsString>,
    /// Print the version
    #[arg(help_heading = MODES, short = 'v', long)]
    pub(super) version: bool,
    /// Print help
    #[arg(help_heading = MODES, short = 'h', long)]
    pub(super) help: bool,
    /// Flush the log file after each line (always on)
    #[arg(help_heading = COMPATIBILITY, long)]
    pub(super) flush_log_file: bool,
    /// Remove the VIPs on every transition from MASTER (always on)
    #[arg(help_heading = COMPATIBILITY, short = 'X', long)]
    pub(super) release_vips: bool,
    /// Log all address changes (no effect)
    #[arg(help_heading = COMPATIBILITY, short = 'a', long)]
    pub(super) address_monitoring: bool,
    /// Allow core dumps (no effect)
    #[arg(help_heading = COMPATIBILITY, short = 'm', long)]
    pub(super) core_dump: bool,
    /// Set the kernel's core pattern (no effect)
    #[arg(help_heading = COMPATIBILITY, short = 'M', long, value_name = "PATTERN", num_args = 0..=1, require_equals = true)]
    pub(super) core_dump_pattern: Option<Option<OsString>>,
    /// Internal option of keepalived (no effect)
    #[arg(help_heading = COMPATIBILITY, long, value_name = "N")]
    pub(super) config_fd: Option<OsString>,
    /// Ignore SIGINT (no effect)
    #[arg(help_heading = COMPATIBILITY, long)]
    pub(super) ignore_sigint: bool,
    /// The files of --check-config
    #[arg(hide = true, value_hint = ValueHint::FilePath)]
    pub(super) operands: Vec<OsString>,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_help_marks_options_without_effect() {
        for arg in Flags::command().get_arguments().filter(|arg| !arg.is_hide_set()) {
            let (long, help) = (arg.get_long().unwrap(), arg.get_help().unwrap().to_string());
            if IGNORED_OPTIONS.contains(&long) {
                assert!(help.contains("(no effect"), "{long}: {help}");
            } else {
                assert!(!help.contains("(refused)"), "{long}: {help}");
            }
        }
    }
}
