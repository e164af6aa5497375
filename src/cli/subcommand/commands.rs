//! The subcommands that change the daemon's state. They need root or membership of `control_group`.
//!
//! Doc comments on variants and fields in this file are user-visible help texts.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use vrrpd_control::{ControlCommand, RealServerAction, RealServerCommand};
use vrrpd_proto::engine::ServiceAction;

use crate::cli::{Outcome, duration};

#[derive(Debug, clap::Subcommand)]
pub(in crate::cli) enum CommandArgs {
    /// Move the VIPs to another node, or back to this one
    ///
    /// If the instance uses preemption or fast_handover, the other node takes over before this node releases the VIPs.
    /// An instance with a vrrp_service releases its VIPs before the other node takes over. Established TCP connections
    /// to this node break and may hang, unless the instance has drain_connections.
    ///
    /// After the switchover, this node does not preempt the new master. This restriction, called the hold, ends when
    /// the new master stops advertising, resigns or lowers its priority. The hold also ends with --back or
    /// `maintenance off`, after the time given with --for, or at a reboot.
    ///
    /// The switchover is undone and the exit status is 1 if no node takes over, if the new master's priority indicates failing
    /// health checks, or if a service fails to stop on this node or to start on the new master.
    ///
    /// With client_probe, the command then waits until the probe gets an answer from the new master. If the probe gets no
    /// answer, the exit status is 1. The move may then be undone, if the probe succeeded before the command and this node is
    /// healthy. --back is verified only with `nodes`. The daemon completes the command even if you interrupt it.
    Switchover {
        #[command(flatten)]
        instances: Instances,
        /// Proceed only if NODE is healthy and would win the election. Takes a name or address from `vrrpd nodes`
        #[arg(long, value_name = "NODE", conflicts_with_all = ["back", "force"])]
        to: Option<String>,
        /// Undo a switchover that was made on this node. With nopreempt, run `vrrpd switchover` on the other node
        /// instead
        #[arg(long, conflicts_with_all = ["release", "force", "lasts"])]
        back: bool,
        /// Release the VIPs before another node takes over, which is faster but briefly leaves them on no node. An
        /// instance with nopreempt or priority 255 always releases first, unless it has fast_handover
        #[arg(long)]
        release: bool,
        /// Continue even if the other node's health checks seem to be failing, or a service fails to stop
        #[arg(long)]
        force: bool,
        /// Do not wait for a client probe to verify the move. Implied by --force
        #[arg(long)]
        no_verify: bool,
        /// Allow the VIPs to return after this time, such as 90s, 1.5h, 1h30m or 2d
        #[arg(long = "for", value_name = "DURATION", value_parser = duration::parse_seconds)]
        lasts: Option<u32>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Take instances out of service, pause automatic moves, or end both
    ///
    /// `maintenance on` moves the VIPs to another node. This node then does not take over, even if all other nodes
    /// fail. Maintenance survives reloads, restarts and reboots. The command is undone and the exit status is 1 if no
    /// node takes over, if the new master's priority indicates failing health checks, or if a service fails to stop on
    /// this node or to start on the new master.
    ///
    /// With client_probe, `on` then waits until the probe gets an answer from the new master. If the probe gets no answer, the
    /// exit status is 1. The move may then be undone, if the probe succeeded before the command and this node is healthy. With
    /// drain_connections, the command finally waits until this node's TCP connections have ended, and fails if the probe gets
    /// no answer by then. The daemon completes the command even if you interrupt it.
    ///
    /// `maintenance pause` keeps the VIPs where they are, whatever the health checks and client probes show. Run it on
    /// every node. A backup still takes over from a master that stops or enters FAULT. Any move of the VIPs, or a
    /// reboot, ends the pause.
    ///
    /// `maintenance off` ends maintenance or a pause. The command waits up to 30 s for this node's
    /// health checks to pass, and is refused if they still fail. With a `nodes` line, the command is also refused if it
    /// would cause a split brain or drop a VIP. --force overrides both refusals. If this node is about to preempt, and
    /// `nodes` and client_probe are set, the command waits until the probe gets an answer from this node.
    Maintenance {
        /// What to do
        #[arg(value_name = "MODE")]
        mode: MaintenanceMode,
        #[command(flatten)]
        instances: Instances,
        /// Text to show in `status` and `why`
        #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
        reason: Option<String>,
        /// End the maintenance or pause after this time, such as 90s, 1.5h, 1h30m or 2d
        #[arg(long = "for", value_name = "DURATION", value_parser = duration::parse_seconds)]
        lasts: Option<u32>,
        /// Leave maintenance at the next reboot
        #[arg(long, conflicts_with = "lasts")]
        until_boot: bool,
        /// Release the VIPs at once, without draining connections. The VIPs are briefly on no node
        #[arg(long)]
        release: bool,
        /// Enter maintenance even if no node takes over, the other node's health checks seem to be failing, or a
        /// service fails. With `off`: leave maintenance even if a health check fails or a split brain would result
        #[arg(long)]
        force: bool,
        /// Do not wait for a client probe to verify the move. Implied by --force
        #[arg(long)]
        no_verify: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Reload the configuration and report the result
    ///
    /// Prints the problems in the configuration and a summary of the changes, and waits until the configuration has been
    /// applied (exit status 0) or rejected (1). A rejected reload changes nothing.
    Reload {
        /// Change nothing, and list what the reload would change, interrupt or reject
        #[arg(long, conflicts_with = "main_pid")]
        dry_run: bool,
        /// Reject the reload if --dry-run would warn, for example of a split brain, an interruption or a VIP move. The
        /// only value
        #[arg(long, value_name = "WHAT", value_parser = ["warnings"], conflicts_with_all = ["force", "main_pid"])]
        deny: Option<String>,
        /// Apply the configuration despite new errors, failing probes or risky edits. Invalid lines are ignored, as
        /// with SIGHUP
        #[arg(long)]
        force: bool,
        /// For service managers: reload the daemon that has this PID. If its control socket is disabled, send SIGHUP instead
        #[arg(long, value_name = "PID", value_parser = clap::value_parser!(i32).range(1..))]
        main_pid: Option<i32>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Switch to the installed binary without a failover
    ///
    /// The daemon keeps its PID and its VIPs, misses no advert and runs no notify script. An upgrade also reloads the
    /// configuration, so pending edits take effect and can move a VIP. The exit status is 0 if the new binary is
    /// running, and 1 if the old one continues. Only root and the daemon's user may run this command.
    Upgrade {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Announce the VIPs to the network again
    ///
    /// Sends gratuitous ARP for IPv4 and unsolicited neighbor advertisements for IPv6. Works only on the MASTER, and at most once a
    /// second.
    Announce {
        #[command(flatten)]
        instances: Instances,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Confirm manually that nodes have been fenced
    ///
    /// If a fence agent fails to power off a node, run this command on any surviving node. The fenced node's services
    /// then start elsewhere immediately, so make sure that it really is powered off.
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
    /// `cleanup` clears the service's failures, so that they no longer lower the node's priority or keep it out of
    /// elections. The command then checks the service and repeats a failed stop. The exit status is 1 if that check or
    /// stop fails. If a reload has removed the service, pass the name of its `vrrp_takeover` block as NAME.
    ///
    /// `restart` restarts the service and all later services of its `vrrp_takeover` block. The restart does not count
    /// as a failure. If the block lists the service before the entry `address`, the VIP is down during the restart. The
    /// exit status is 1 if a stop or start fails, or if the service is not active on this node.
    ///
    /// `unmanage` suspends the monitoring, starting and recovery of the service on this node, for manual work. The
    /// unmanaged state survives reloads, crashes, upgrades and reboots, and is a WARNING in `status --check`. vrrpd
    /// still stops an unmanaged service when the VIP leaves the node. A backup with an unmanaged service does not take
    /// over.
    ///
    /// `manage` checks an unmanaged service and resumes its monitoring.
    Service {
        /// A vrrp_service
        name: String,
        /// What to do with the service
        #[arg(value_parser = service_action_parser())]
        action: ServiceAction,
        /// With unmanage: manage the service again after this time, such as 90s, 1.5h, 1h30m or 2d
        #[arg(long = "for", value_name = "DURATION", value_parser = duration::parse_seconds)]
        lasts: Option<u32>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Drain a real server or override its weight
    ///
    /// `drain` stops new connections to the real server, while existing ones continue. With `persistence_timeout`,
    /// returning clients keep connecting to the drained server unless the sysctl
    /// `net.ipv4.vs.expire_quiescent_template` is 1. `weight N` overrides the real server's configured weight. `ready`
    /// undoes `drain` or `weight`, so that the configuration and the health checks apply again. An override survives a
    /// reload and a restart of the daemon, but not a reboot. The command is refused if no real server would get new
    /// connections afterwards.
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
        /// Remove the override after this time, such as 90s, 1.5h, 1h30m or 2d
        #[arg(long = "for", value_name = "DURATION", value_parser = duration::parse_seconds)]
        seconds: Option<u32>,
        /// Text to show in `status` and `why`
        #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
        reason: Option<String>,
        /// Proceed even if no real server gets new connections afterwards
        #[arg(long)]
        force: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

#[derive(Debug, Args)]
#[group(skip)]
pub(in crate::cli) struct Instances {
    /// Instances or sync groups
    #[arg(value_name = "NAME", required_unless_present = "all")]
    names: Vec<String>,
    /// Apply to all instances
    #[arg(long, conflicts_with = "names")]
    all: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(in crate::cli) enum MaintenanceMode {
    On,
    Pause,
    Off,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(in crate::cli) enum ServerAction {
    Drain,
    Ready,
    Weight,
}

impl CommandArgs {
    /// Returns the value of `reload --main-pid`.
    pub(in crate::cli) fn main_pid(&self) -> Option<i32> {
        if let Self::Reload { main_pid, .. } = self { *main_pid } else { None }
    }

    /// Returns the command to send, and whether to print the reply as JSON.
    ///
    /// # Errors
    /// A usage error that clap cannot detect, because it depends on the value of an argument.
    pub(in crate::cli) fn into_command(self) -> Result<(ControlCommand, bool), Outcome> {
        let (command, json) = match self {
            Self::Reload { force, dry_run, deny, json, .. } => {
                (ControlCommand::Reload { force, dry_run, deny_warnings: deny.is_some() }, json)
            }
            Self::Upgrade { json } => (ControlCommand::Upgrade {}, json),
            Self::Announce { instances: Instances { names, all }, json } => {
                (ControlCommand::Announce { names, all }, json)
            }
            Self::Fenced { names, json } => (ControlCommand::Fenced { names }, json),
            Self::Service { name, action, lasts, json } => {
                (ControlCommand::Service { name, action, lasts: lasts.map(u64::from) }, json)
            }
            Self::Switchover { instances, to, back, release, force, no_verify, lasts, json } => {
                let Instances { names, all } = instances;
                let lasts = lasts.map(u64::from);
                let verify = !no_verify && !force;
                (ControlCommand::Switchover { names, all, release, force, to, back, lasts, verify }, json)
            }
            Self::Maintenance {
                mode: MaintenanceMode::Pause, until_boot, release, force, no_verify, ..
            } if until_boot || release || force || no_verify => {
                return Err(Outcome::usage("`maintenance pause` takes only the options --for and --reason"));
            }
            Self::Maintenance { mode: MaintenanceMode::Pause, instances, reason, lasts, json, .. } => {
                let Instances { names, all } = instances;
                let reason = reason.unwrap_or_default();
                (ControlCommand::Pause { names, all, reason, lasts: lasts.map(u64::from) }, json)
            }
            Self::Maintenance {
                mode,
                instances,
                reason,
                lasts,
                until_boot,
                release,
                force,
                no_verify,
                json,
            } => {
                let Instances { names, all } = instances;
                let on = mode == MaintenanceMode::On;
                let reason = reason.unwrap_or_default();
                let lasts = lasts.map(u64::from);
                let verify = !no_verify && !force;
                let command = ControlCommand::Maintenance {
                    on,
                    names,
                    all,
                    reason,
                    lasts,
                    until_boot,
                    release,
                    force,
                    verify,
                };
                (command, json)
            }
            Self::Server { virtual_server, real_server, action, weight, seconds, reason, force, json } => {
                let task = match (action, weight) {
                    (ServerAction::Drain, None) => RealServerAction::Drain,
                    (ServerAction::Ready, None) => RealServerAction::Ready,
                    (ServerAction::Weight, Some(weight)) => RealServerAction::Weight(weight),
                    _ => return Err(Outcome::usage("only the action `weight` takes a number")),
                };
                let command = RealServerCommand { virtual_server, real_server, task, seconds, reason, force };
                (ControlCommand::Server(command), json)
            }
        };
        let command = command.validate().map_err(Outcome::usage)?;
        Ok((command, json))
    }
}

fn service_action_parser() -> impl TypedValueParser<Value = ServiceAction> {
    PossibleValuesParser::new(ServiceAction::ALL.map(ServiceAction::as_str)).try_map(|name| {
        ServiceAction::ALL.into_iter().find(|action| action.as_str() == name).ok_or("unknown action")
    })
}
