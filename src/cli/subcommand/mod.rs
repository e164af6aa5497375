//! The subcommands. clap parses them, and the help, the manual page and the shell completions are derived from their definitions.
//!
//! Doc comments on variants and fields in this file are user-visible help texts.

mod check;
mod commands;
mod doctor;
mod examples;
mod queries;
mod selection;
#[cfg(test)]
mod tests;
pub(super) mod unknown;

use std::ffi::{OsStr, OsString};

use clap::builder::Styles;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, Args, CommandFactory, FromArgMatches, Subcommand as _, ValueEnum};

use self::check::CheckArgs;
use self::commands::CommandArgs;
use self::doctor::DoctorArgs;
pub use self::doctor::DoctorRequest;
pub use self::examples::examples;
pub use self::queries::Query;
use self::selection::Selection;
use super::flags::Flags;
use super::format::FormatFlags;
use super::scenario::ScenarioFlags;
use super::stream::Terminal;
use super::{Outcome, ProgramName, help};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Shell {
    Bash,
    Zsh,
    Fish,
}

// A doc comment on this enum, or on a type that is part of it, would replace the first line of the help.
#[derive(Debug, clap::Subcommand)]
pub(super) enum Subcommand {
    #[command(flatten)]
    Query(Query),
    #[command(flatten)]
    Command(CommandArgs),
    /// Find out why adverts do not get through, and list the virtual routers on a link
    ///
    /// Listens on the configured interfaces, tests this host's firewall and probes the VIPs. The command needs
    /// CAP_NET_RAW, and works with vrrpd, keepalived or no daemon running. It changes no rule, sysctl or address, and
    /// sends no advert. Run `vrrpd doctor` on every node. It ends with what a failure would cost the clients, and
    /// proposes lines that lower that.
    ///
    /// The codes of its findings are adverts-dropped, reverse-path, adverts-would-be-dropped, cannot-send, duplicate-address,
    /// stray-address, vrid-collision, forwarding-off, vip-blocked, vmac-filtered, director-loop, not-served, sysctl-unset,
    /// interface-is-port, subnet-route-displaced, replies-diverted, no-replies, real-server-off-link, udp-flows-stuck,
    /// arp-flux, conntrack-full, route-lost, no-vip, foreign-metrics-address, unknown-node-name, vip-off-link,
    /// vip-prefix-differs, master-not-in-peers and resets-blocked.
    /// `vrrpd explain CODE` describes one.
    ///
    /// The exit status is 0 if nothing was found, 1 for warnings, 2 for errors, and 3 if a check was skipped or for a usage error.
    Doctor(DoctorArgs),
    /// Check configuration files for errors and failover risks
    ///
    /// Needs no privileges and does not inspect this host; `vrrpd -t` also checks the host's interfaces, users and scripts. A warning
    /// changes the exit status only with --deny. `vrrpd explain CODE` describes a reported code.
    ///
    /// The exit status is 0 if the files are valid, 2 for a usage error or a keyword without its argument, 4 if a file cannot be
    /// read, 5 if other errors or denied warnings were reported, and 6 if a required include file cannot be read.
    Check(CheckArgs),
    /// Format configuration files
    ///
    /// Indents each line by its block depth and prints the result. Keywords, values and comments stay on their lines.
    ///
    /// The exit status is 1 if --check finds an unformatted file, 4 if a file cannot be read or written, and 5 if its braces are
    /// unbalanced or if --write or --check is given a file that is not a configuration. A file that causes status 5 is left unchanged.
    Fmt(FormatFlags),
    /// Simulate failures of a cluster offline
    ///
    /// Runs the daemon's state machines with the given configurations on a simulated network, and prints the state changes and
    /// which node holds each VIP. The exit status is 1 if an --expect condition is not met.
    ///
    /// TIME is the time since the start of the simulation, such as 10s, 500ms or 1m30s. With +DURATION, the simulated
    /// failure ends after that duration.
    #[command(override_usage = "vrrpd simulate [OPTIONS] [NAME=]FILE...")]
    Simulate(Box<ScenarioFlags>),
    /// Explain the code of a lint, health problem or finding, or list the codes
    Explain {
        /// A code that `vrrpd check`, `vrrpd status` or `vrrpd doctor` reports [default: list all codes]
        code: Option<String>,
    },
    /// Print a shell completion script
    Completions {
        /// The shell that loads the script
        shell: Shell,
    },
    /// Print the version
    Version,
    /// Print the help of vrrpd or of a subcommand
    Help {
        /// The subcommand to describe
        #[arg(value_name = "SUBCOMMAND")]
        topic: Option<String>,
    },
}

/// Returns the clap definition of the whole command line: keepalived's options and the subcommands.
pub fn definition(name: ProgramName) -> clap::Command {
    let command = with_examples(Subcommand::augment_subcommands(Flags::command()))
        .bin_name("vrrpd")
        .subcommand_help_heading("Subcommands")
        .subcommand_value_name("SUBCOMMAND")
        .disable_help_subcommand(true)
        .mut_subcommands(|subcommand| {
            // `Flags` disables clap's own `--help`, and subcommands inherit that setting.
            let help = Arg::new("help").short('h').long("help").action(ArgAction::Help).help("Print help");
            let subcommand = with_examples(subcommand.arg(help));
            if needs_daemon(subcommand.get_name()) { Selection::augment_args(subcommand) } else { subcommand }
        });
    match name {
        ProgramName::Vrrpd => command,
        ProgramName::Keepalived => for_keepalived(command),
    }
}

fn with_examples(command: clap::Command) -> clap::Command {
    let heading = *Styles::styled().get_header();
    let lines: String = examples(command.get_name()).iter().map(|line| format!("\n  {line}")).collect();
    command.after_help(format!("{heading}Examples:{heading:#}{lines}"))
}

/// Hides the subcommands that do not exist under the name `keepalived`.
fn for_keepalived(command: clap::Command) -> clap::Command {
    command.mut_subcommands(|subcommand| {
        if needs_daemon(subcommand.get_name()) { subcommand } else { subcommand.hide(true) }
    })
}

/// Whether `name` is any subcommand.
pub(super) fn exists(name: &str) -> bool {
    Subcommand::has_subcommand(name)
}

/// Whether `name` is a subcommand that contacts the running daemon. Only these exist under the name `keepalived`, which ignores
/// other arguments and starts.
pub(super) fn needs_daemon(name: &str) -> bool {
    Query::has_subcommand(name) || CommandArgs::has_subcommand(name)
}

/// Whether the subcommand `name` has the exit statuses of a monitoring plugin. Its usage errors then have status 3, because 1
/// and 2 mean that it has found a problem.
pub(super) fn has_plugin_statuses(name: &OsStr) -> bool {
    name == "nodes" || name == "doctor"
}

/// Returns the help of the subcommand `topic`, or of the whole program.
pub(super) fn help_of(name: ProgramName, topic: Option<&str>, terminal: Terminal) -> Outcome {
    let mut command = definition(name).term_width(terminal.text_width());
    command.build();
    let help = match topic.map(|topic| (topic, command.find_subcommand_mut(topic))) {
        None => command.render_help(),
        Some((topic, None)) => return unknown::error(topic),
        Some((_, Some(subcommand))) => {
            // Combine the full description with the compact list of options.
            let about = subcommand.get_long_about().or(subcommand.get_about()).cloned().unwrap_or_default();
            std::mem::take(subcommand).about(about).long_about(None).render_help()
        }
    };
    Outcome::output(help::render(&help, terminal))
}

/// Parses a subcommand with its arguments, and the options among them that select a daemon.
///
/// # Errors
/// A usage error, or the help text with status 0.
pub(super) fn parse(
    name: ProgramName,
    args: &[OsString],
    terminal: Terminal,
) -> Result<(Subcommand, Selection), Outcome> {
    let lossy = || args.iter().map(|arg| arg.to_string_lossy().into_owned());
    let matches = definition(name).try_get_matches_from(args).or_else(|error| match error.kind() {
        // Paths may be invalid UTF-8, but names cannot, because requests to the daemon are JSON.
        ErrorKind::InvalidUtf8 => definition(name).try_get_matches_from(lossy()),
        _ => Err(error),
    });
    let parsed = matches.and_then(|matches| {
        let selection = match matches.subcommand() {
            Some((subcommand, arguments)) if needs_daemon(subcommand) => {
                Selection::from_arg_matches(arguments)?
            }
            _ => Selection::default(),
        };
        Ok((Subcommand::from_arg_matches(&matches)?, selection))
    });
    parsed.map_err(|error| match error.kind() {
        ErrorKind::DisplayHelp => help_of(name, lossy().next().as_deref(), terminal),
        _ => usage_error(error, &lossy().next().unwrap_or_default()),
    })
}

/// Whether a command lacks both the names of its instances and `--all`, which clap's message does not mention.
fn lacks_instance_names(error: &clap::Error) -> bool {
    let Some(ContextValue::Strings(missing)) = error.get(ContextKind::InvalidArg) else { return false };
    error.kind() == ErrorKind::MissingRequiredArgument && missing.iter().any(|name| name == "<NAME>...")
}

fn usage_error(mut error: clap::Error, subcommand: &str) -> Outcome {
    // Word the suggestion like those in vrrpd's other messages. clap's tip to put `--` before an unknown option is misleading.
    error.remove(ContextKind::Suggested);
    let similar =
        error.remove(ContextKind::SuggestedValue).or_else(|| error.remove(ContextKind::SuggestedArg));
    if let Some(similar) = similar {
        let tip = format!("did you mean `{similar}`?");
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    if lacks_instance_names(&error) {
        let tip = "name an instance or sync group, as `vrrpd status` lists them, or use `--all`";
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    let message = error.to_string();
    let message = message.rsplit_once("For more information").map_or(&*message, |(message, _)| message);
    Outcome::usage(format!(
        "{}\n\nRun `vrrpd help {subcommand}` for details and examples.",
        message.trim_end()
    ))
}
