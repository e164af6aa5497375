//! The subcommands. clap parses them, and the help, the manual page and the shell completions are generated from them.
//!
//! Doc comments on variants and fields in this file are user-visible help texts.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, Resettable, TypedValueParser};
use clap::error::{ContextKind, ContextValue};
use clap::{Arg, ArgAction, Args, CommandFactory, FromArgMatches, Subcommand as _, ValueEnum, ValueHint};
use vrrpd_control::api::WaitCondition;
use vrrpd_control::{ControlCommand, RealServerAction, RealServerCommand};
use vrrpd_model::text::{nearest, visible};
use vrrpd_proto::engine::ServiceAction;

use super::flags::Flags;
use super::{Outcome, ProgramName, duration};
use crate::exit::Exit;

/// Subcommands that exist only under the name `vrrpd`. keepalived ignores these arguments and starts.
const BUILTINS: [&str; 2] = ["help", "version"];

// A doc comment on this enum, or on those flattened into it, would replace the first line of the help.
#[derive(Debug, clap::Subcommand)]
pub(super) enum Subcommand {
    #[command(flatten)]
    Query(Query),
    #[command(flatten)]
    Command(CommandArgs),
    /// Print the version
    Version,
}

// The subcommands that read the daemon's state. Any local user may run them.
#[derive(Clone, Debug, PartialEq, Eq, clap::Subcommand)]
pub enum Query {
    /// Show the state of instances, services and virtual servers
    ///
    /// Lists each VRRP instance with its state, master and problems, each vrrp_service with its state, failure count and last
    /// exit reason, and each real server with its health check results.
    Status {
        /// Instances, sync groups or virtual servers (10.0.0.100:80/tcp, fwmark:3, group:NAME) [default: all]
        #[arg(value_name = "NAME")]
        names: Vec<String>,
        /// Act as a monitoring plugin: print one line and exit with 0 (OK), 1 (WARNING), 2 (CRITICAL) or 3 (UNKNOWN). Overrides
        /// --json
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
    /// Explain the state of an instance or virtual server
    ///
    /// Prints the reason for the current state, and the last 32 state changes.
    Why {
        /// An instance or a virtual server
        name: String,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print state changes as they happen
    ///
    /// Prints the current status, then one line for each state change. Reconnects if the daemon restarts.
    Watch {
        /// Instances, sync groups or virtual servers [default: all]
        #[arg(value_name = "NAME")]
        names: Vec<String>,
        /// Print one JSON object on each line
        #[arg(long)]
        json: bool,
    },
    /// Wait until an instance reaches a state
    ///
    /// Exits with status 0 as soon as the condition holds, and with status 1 after the timeout. `served` means that this node is
    /// MASTER or receives adverts from one. `settled` also requires that there is no maintenance or switchover hold, and that
    /// all notify scripts have finished.
    Wait {
        /// An instance or a sync group
        name: String,
        /// The condition to wait for
        #[arg(ignore_case = true)]
        #[arg(value_parser = PossibleValuesParser::new(WaitCondition::NAMES).map(|state| state.to_ascii_lowercase()))]
        state: String,
        /// Give up after this many seconds
        #[arg(long, value_name = "SECONDS", default_value = "30", value_parser = duration::parse_timeout)]
        timeout: Duration,
        /// Print the final status as JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the Prometheus metrics
    ///
    /// If the daemon is not running, the output has only the `up` gauges, set to 0.
    Metrics {
        /// Replace FILE atomically instead of printing, for the textfile collector of node_exporter
        #[arg(long, value_name = "FILE", allow_hyphen_values = true, value_hint = ValueHint::FilePath)]
        output: Option<PathBuf>,
    },
}

// The subcommands that change the daemon's state. They need root or membership of `control_group`.
#[derive(Debug, clap::Subcommand)]
pub(super) enum CommandArgs {
    /// Move the VIPs to another node, or back to this one
    ///
    /// Hands the VIPs over without a gap. They stay on the other node until it stops advertising or resigns, the time given with
    /// --for has passed, or this host reboots. If no node takes over, this node stays MASTER and the exit status is 1. With
    /// services, the command returns when the other node has started them; if a service fails to stop here or to start there,
    /// the switchover is undone and the exit status is 1.
    Switchover {
        #[command(flatten)]
        instances: Instances,
        /// Bring the VIPs back to this node. With nopreempt, run switchover on the other node instead
        #[arg(long, conflicts_with_all = ["release", "force", "lasts"])]
        back: bool,
        /// Release the VIPs immediately, which is faster but leaves a gap. Implied with nopreempt and for the address owner
        #[arg(long)]
        release: bool,
        /// Continue even if a service fails to stop
        #[arg(long)]
        force: bool,
        /// Allow the VIPs to return after this time, such as 90s, 30m, 2h or 1d
        #[arg(long = "for", value_name = "TIME", value_parser = duration::parse_seconds)]
        lasts: Option<u32>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Take instances out of service on this node, or put them back
    ///
    /// `on` hands the VIPs to another node and keeps them off this one, even if all other nodes fail. Maintenance survives
    /// reloads, restarts and reboots. If no node takes over, or a service fails to stop here or to start there, the command is
    /// undone and the exit status is 1. `off` lets the instances take part in elections again.
    Maintenance {
        /// Whether to enter or leave maintenance
        #[arg(value_name = "MODE")]
        mode: MaintenanceMode,
        #[command(flatten)]
        instances: Instances,
        /// Text to show in `status` and `why`
        #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
        reason: Option<String>,
        /// Leave maintenance after this time, such as 90s, 30m, 2h or 1d
        #[arg(long = "for", value_name = "TIME", value_parser = duration::parse_seconds)]
        lasts: Option<u32>,
        /// Leave maintenance at the next reboot
        #[arg(long, conflicts_with = "lasts")]
        until_boot: bool,
        /// Release the VIPs immediately, which is faster but leaves a gap
        #[arg(long)]
        release: bool,
        /// Enter maintenance even if no node takes over or a service fails
        #[arg(long)]
        force: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Reload the configuration and report the result
    ///
    /// Prints the problems in the configuration, and waits until it has been applied (exit status 0) or rejected (1). A
    /// configuration with errors that the running one does not have is rejected, and nothing changes.
    Reload {
        /// Apply the configuration even if it has new errors, ignoring the invalid lines as SIGHUP does
        #[arg(long)]
        force: bool,
        /// For service managers: reload the daemon with this PID, by SIGHUP if its control socket is disabled
        #[arg(long, value_name = "PID", value_parser = clap::value_parser!(i32).range(1..))]
        main_pid: Option<i32>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Switch to the installed binary without a failover
    ///
    /// The daemon keeps its PID and its VIPs, misses no advert and runs no notify script. The new binary reads the configuration
    /// again. The exit status is 0 if it is running; 1 if it cannot run, in which case the old one continues; and 2 if the
    /// running daemon is too old to support upgrades and must be restarted. Only root may run this.
    Upgrade {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Send gratuitous ARP or neighbour advertisements for the VIPs
    ///
    /// Works only on the MASTER, and at most once a second.
    Announce {
        #[command(flatten)]
        instances: Instances,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Confirm manually that nodes have been fenced
    ///
    /// Use this when a fence agent fails, on any of the other nodes. The services start elsewhere immediately, so make sure that
    /// the machines really are powered off.
    Fenced {
        /// Node names, as in the `fence` blocks
        #[arg(value_name = "NODE", required = true)]
        names: Vec<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Clean up, restart, unmanage or manage a service
    ///
    /// `cleanup` clears the failure count and backoff, restores the priority that the failures lowered, and probes the service
    /// again. It exits with status 1 if the probe, or a stop that had failed, fails again.
    ///
    /// `restart` stops and starts the service and those listed after it, without counting a failure. The VIP is down meanwhile if
    /// the service is listed before `address`. It exits with status 1 if an agent fails or the service is not active on this
    /// node.
    ///
    /// `unmanage` suspends the monitoring, starting and recovery of the service on this node, for manual work. This survives
    /// reloads, crashes, upgrades and reboots, and is a WARNING in `status --check`. The service is still stopped when the VIP
    /// leaves the node, and a backup with an unmanaged service does not take over.
    ///
    /// `manage` probes an unmanaged service and resumes its monitoring.
    Service {
        /// A vrrp_service
        name: String,
        /// What to do with the service
        #[arg(value_parser = service_action_parser())]
        action: ServiceAction,
        /// With unmanage: manage the service again after this time, such as 90s, 30m, 2h or 1d
        #[arg(long = "for", value_name = "TIME", value_parser = duration::parse_seconds)]
        lasts: Option<u32>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Drain a real server or override its weight
    ///
    /// `drain` sends the real server no new connections, while existing ones continue. `weight N` overrides its configured
    /// weight. `ready` removes the override, so that the configuration and the health checks apply again. An override survives a
    /// reload and a restart of the daemon, but not a reboot.
    Server {
        /// The virtual server: 10.0.0.100:80/tcp, fwmark:3 or group:NAME
        virtual_server: String,
        /// The real server, such as 10.0.0.5:80
        real_server: String,
        /// What to do with the real server
        action: ServerAction,
        /// With weight: the new weight, from 0 to 65535
        #[arg(value_name = "N", required_if_eq("action", "weight"))]
        weight: Option<u32>,
        /// Remove the override after this time, such as 90s, 30m, 2h or 1d
        #[arg(long = "for", value_name = "TIME", value_parser = duration::parse_seconds)]
        seconds: Option<u32>,
        /// Text to show in `status` and `why`
        #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
        reason: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct Instances {
    /// Instances or sync groups
    #[arg(value_name = "NAME", required_unless_present = "all")]
    names: Vec<String>,
    /// Apply to all instances
    #[arg(long, conflicts_with = "names")]
    all: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum MaintenanceMode {
    On,
    Off,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum ServerAction {
    Drain,
    Ready,
    Weight,
}

impl CommandArgs {
    /// Returns the value of `reload --main-pid`.
    pub(super) fn main_pid(&self) -> Option<i32> {
        if let Self::Reload { main_pid, .. } = self { *main_pid } else { None }
    }

    /// Returns the command to send, and whether to print the reply as JSON.
    ///
    /// # Errors
    /// A usage error that clap cannot detect, because it depends on the value of an argument.
    pub(super) fn into_command(self) -> Result<(ControlCommand, bool), Outcome> {
        let (command, json) = match self {
            Self::Reload { force, json, .. } => (ControlCommand::Reload { force }, json),
            Self::Upgrade { json } => (ControlCommand::Upgrade {}, json),
            Self::Announce { instances: Instances { names, all }, json } => {
                (ControlCommand::Announce { names, all }, json)
            }
            Self::Fenced { names, json } => (ControlCommand::Fenced { names }, json),
            Self::Service { name, action, lasts, json } => {
                (ControlCommand::Service { name, action, lasts: lasts.map(u64::from) }, json)
            }
            Self::Switchover { instances: Instances { names, all }, back, release, force, lasts, json } => {
                let lasts = lasts.map(u64::from);
                (ControlCommand::Switchover { names, all, release, force, back, lasts }, json)
            }
            Self::Maintenance { mode, instances, reason, lasts, until_boot, release, force, json } => {
                let Instances { names, all } = instances;
                let on = mode == MaintenanceMode::On;
                let reason = reason.unwrap_or_default();
                let lasts = lasts.map(u64::from);
                let command =
                    ControlCommand::Maintenance { on, names, all, reason, lasts, until_boot, release, force };
                (command, json)
            }
            Self::Server { virtual_server, real_server, action, weight, seconds, reason, json } => {
                let task = match (action, weight) {
                    (ServerAction::Drain, None) => RealServerAction::Drain,
                    (ServerAction::Ready, None) => RealServerAction::Ready,
                    (ServerAction::Weight, Some(weight)) => RealServerAction::Weight(weight),
                    _ => return Err(Outcome::usage("error: only `weight` takes a number")),
                };
                let command = RealServerCommand { virtual_server, real_server, task, seconds, reason };
                (ControlCommand::Server(command), json)
            }
        };
        let command = command.validate().map_err(|error| Outcome::usage(format!("error: {error}")))?;
        Ok((command, json))
    }
}

/// Returns the clap definition of the whole command line: keepalived's options and the subcommands.
pub fn definition(name: ProgramName) -> clap::Command {
    let help = Arg::new("help").short('h').long("help").action(ArgAction::Help).help("Print help");
    let command = Subcommand::augment_subcommands(Flags::command())
        .bin_name("vrrpd")
        .subcommand_help_heading("Subcommands")
        .subcommand_value_name("SUBCOMMAND")
        // `Flags` disables clap's own `--help`, and subcommands inherit that setting.
        .mut_subcommands(|subcommand| subcommand.arg(help.clone()));
    match name {
        ProgramName::Vrrpd => command,
        ProgramName::Keepalived => for_keepalived(command),
    }
}

/// Adapts the subcommands for a program started as `keepalived`, which must accept every command line that earlier releases
/// accepted. In those releases, each read-only subcommand ignored the options of the other read-only subcommands.
fn for_keepalived(command: clap::Command) -> clap::Command {
    let flags = ["json", "check"].map(|id| Arg::new(id).long(id).action(ArgAction::SetTrue));
    let options = ["expect", "timeout", "output"].map(|id| Arg::new(id).long(id));
    let accept_all_options = |query: clap::Command| {
        let is_missing = |arg: &&Arg| query.get_arguments().all(|own| own.get_id() != arg.get_id());
        let missing: Vec<Arg> = flags.iter().chain(&options).filter(is_missing).cloned().collect();
        query.args(missing.into_iter().map(|arg| arg.hide(true)))
    };
    command.disable_help_subcommand(true).mut_subcommands(|subcommand| match subcommand.get_name() {
        "version" => subcommand.hide(true),
        "status" => accept_all_options(subcommand).mut_arg("expect", |arg| arg.requires(Resettable::Reset)),
        name if Query::has_subcommand(name) => accept_all_options(subcommand),
        _ => subcommand,
    })
}

/// Whether `name` is a subcommand. `help` and `version` count only if `with_builtins` is set.
pub(super) fn exists(name: &str, with_builtins: bool) -> bool {
    if BUILTINS.contains(&name) { with_builtins } else { Subcommand::has_subcommand(name) }
}

/// Returns the subcommand of which `name` may be a misspelling.
pub(super) fn similar(name: &str, with_builtins: bool) -> Option<String> {
    let mut command = definition(ProgramName::Vrrpd);
    command.build();
    let names = command.get_subcommands().map(clap::Command::get_name);
    nearest(name, names.filter(|name| exists(name, with_builtins))).map(str::to_owned)
}

/// Parses a subcommand with its arguments.
///
/// # Errors
/// A usage error, or the help text with status 0.
pub(super) fn parse(name: ProgramName, args: &[OsString]) -> Result<Subcommand, Outcome> {
    // Requests to the daemon are JSON, so they cannot carry invalid UTF-8.
    let args = args.iter().map(|arg| arg.to_string_lossy().into_owned());
    let matches = definition(name).try_get_matches_from(args);
    matches.and_then(|matches| Subcommand::from_arg_matches(&matches)).map_err(outcome_of)
}

fn outcome_of(mut error: clap::Error) -> Outcome {
    if !error.use_stderr() {
        return Outcome::output(error.to_string());
    }
    // Word the suggestion like those in vrrpd's other messages.
    let similar =
        error.remove(ContextKind::SuggestedValue).or_else(|| error.remove(ContextKind::SuggestedArg));
    if let Some(similar) = similar {
        let tip = format!("did you mean `{similar}`?");
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    let message = error.to_string();
    Outcome::error(Exit::Usage, message.lines().map(visible).collect::<Vec<_>>().join("\n"))
}

fn parse_expectation(arg: &str) -> Result<(String, String), &'static str> {
    let (name, state) = arg.split_once('=').ok_or("expected NAME=STATE")?;
    Ok((name.to_owned(), state.to_ascii_lowercase()))
}

fn service_action_parser() -> impl TypedValueParser<Value = ServiceAction> {
    PossibleValuesParser::new(ServiceAction::ALL.map(ServiceAction::as_str)).try_map(|name| {
        ServiceAction::ALL.into_iter().find(|action| action.as_str() == name).ok_or("unknown action")
    })
}
