//! The subcommands that read the daemon's state. Any local user may run them.
//!
//! Doc comments on variants and fields in this file are user-visible help texts.

use std::path::PathBuf;
use std::time::Duration;

use clap::ValueHint;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use vrrpd_control::api::WaitCondition;

use crate::cli::duration;

#[derive(Clone, Debug, PartialEq, Eq, clap::Subcommand)]
pub enum Query {
    /// Show the health and state of this node
    ///
    /// Shows the node's health problems, each VRRP instance with its state and master, the health checks, BFD sessions and
    /// services, and each virtual server with its real servers. `vrrpd explain CODE` describes a problem.
    Status {
        /// Instances, sync groups, VIPs or virtual servers (10.0.0.100:80/tcp, fwmark:3, group:NAME) [default: all]
        #[arg(value_name = "NAME")]
        names: Vec<String>,
        /// Act as a monitoring plugin: print one line and exit with 0 (OK), 1 (WARNING), 2 (CRITICAL) or 3 (UNKNOWN). A daemon
        /// that is not running is CRITICAL. Overrides --json
        #[arg(long)]
        check: bool,
        /// With --check: report CRITICAL unless the instance NAME is in STATE. May be repeated
        #[arg(long, value_name = "NAME=STATE", requires = "check", allow_hyphen_values = true)]
        #[arg(value_parser = parse_expectation)]
        expect: Vec<(String, String)>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Explain the current state, recent outages and state changes
    ///
    /// Prints the reason for the state of an instance or virtual server, its health problems, and its recent outages and state changes with
    /// their causes.
    Why {
        /// An instance, sync group, VIP or virtual server [default: the only instance, or else the whole node]
        name: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Show all nodes of the cluster and whether each VIP has a standby
    ///
    /// Polls the nodes in the `nodes` line of `global_defs`, and shows the state and priority of each instance on each
    /// node. The command then reports split brain, instances without a master or a standby, differences between the
    /// running configurations, and nodes that are in maintenance or do not reply.
    ///
    /// The exit status is 0 if nothing is wrong, 1 if there is a warning, and 2 if a VIP is on two nodes, on no node or
    /// on a failing node. The exit status is 3 for a usage error, or if the daemon is unreachable or has no `nodes`
    /// line.
    Nodes {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print state changes as they happen
    ///
    /// Prints the current status, then one line for each state change. Reconnects if the daemon restarts.
    Watch {
        /// Instances, sync groups, VIPs or virtual servers [default: all]
        #[arg(value_name = "NAME")]
        names: Vec<String>,
        /// Print one JSON object on each line
        #[arg(long)]
        json: bool,
    },
    /// Wait until an instance reaches a state
    ///
    /// Exits with status 0 as soon as the condition holds, and with status 1 after the timeout. The command also waits for
    /// vrrpd to start, and exits with status 3 if vrrpd does not start.
    ///
    /// The condition `held` means that this node is MASTER or receives adverts from a MASTER, even an unhealthy one.
    /// `served` also requires that no `client_probe` fails, unless the fault is on the node that runs the probe.
    /// `verified` requires that a client probe succeeds. Both consider the probes of this node and of the `nodes` line.
    ///
    /// `settled` means that the condition `held` is met and all notify scripts have finished. An instance is not
    /// settled in maintenance, in FAULT, or while a switchover suspends its preemption. However, an instance can be
    /// settled in a FAULT that a check with `selects_role` causes.
    Wait {
        /// An instance or a sync group
        name: String,
        /// The condition to wait for
        #[arg(ignore_case = true)]
        #[arg(value_parser = PossibleValuesParser::new(WaitCondition::NAMES).map(|state| state.to_ascii_lowercase()))]
        state: String,
        /// Give up after this time, such as 10s, 500ms or 1m30s
        #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = duration::parse_timeout)]
        timeout: Duration,
        /// Print the final status as JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the Prometheus metrics
    ///
    /// If the daemon is not running, the output has only `vrrpd_up` and `keepalived_up`, both set to 0.
    Metrics {
        /// Replace FILE atomically instead of printing, for the textfile collector of node_exporter
        #[arg(long, value_name = "FILE", allow_hyphen_values = true, value_hint = ValueHint::FilePath)]
        output: Option<PathBuf>,
    },
}

fn parse_expectation(arg: &str) -> Result<(String, String), &'static str> {
    let (name, state) = arg.split_once('=').ok_or("expected NAME=STATE, such as web=master")?;
    Ok((name.to_owned(), state.to_ascii_lowercase()))
}
