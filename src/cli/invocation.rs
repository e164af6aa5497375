//! Parses the whole command line and selects what the program does.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use clap::{CommandFactory, FromArgMatches};
use vrrpd_control::ControlCommand;
use vrrpd_model::text::visible;

use super::flags::{Flags, IGNORED_OPTIONS};
use super::getopt::{self, Item, operands};
use super::subcommand::{self, Query, Subcommand};
use super::{FormatArgs, Genhash, LintPolicy, MessageFormat, Options, Outcome, ProgramName, Simulation};
use super::{format, genhash, info, nodes, simulate};
use crate::exit::Exit;

/// A parsed command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invocation {
    pub action: Action,
    pub options: Options,
    /// Warnings about options that are invalid or have no effect, one line each.
    pub warnings: Vec<String>,
    /// The exit status of `-t` if the configuration has no problems: `Success`, or `Reported` for an invalid option.
    pub options_status: Exit,
}

/// The mode that a command line selects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Run the daemon.
    Run,
    /// `-t`: check the configuration against this host. Problems are written to `log` if given, else to stderr.
    ConfigTest { log: Option<PathBuf> },
    /// `--check-config`: check each file separately, without inspecting this host. `files` is never empty.
    CheckConfig { files: Vec<PathBuf> },
    /// `--check-config --cluster`: check the nodes' files against each other. Each node has a name and a file.
    CheckCluster { nodes: Vec<(String, PathBuf)> },
    /// `--alive`: exit with status 0 if the daemon is running.
    Alive,
    /// A subcommand that reads the state of the running daemon.
    Query(Query),
    /// A subcommand that changes the state of the running daemon. With `json`, the reply is printed as JSON.
    Command { command: ControlCommand, json: bool },
    /// `reload --main-pid`: reload the daemon with this PID.
    ReloadMainProcess { pid: i32, command: ControlCommand, json: bool },
    /// `--genhash`: print the digest of a web page.
    Genhash(Box<Genhash>),
    /// `--simulate`: simulate a failure scenario.
    Simulate(Box<Simulation>),
    /// `--format-config`: normalize the indentation of configuration files.
    Format(FormatArgs),
}

/// Returns the argument `--genhash` if the program was started under the name `genhash`, according to
/// `argv0`.
pub fn implied_option(argv0: Option<&OsStr>) -> Option<OsString> {
    let name = argv0.map(Path::new).and_then(Path::file_name);
    name.filter(|name| *name == getopt::GENHASH).map(|_| "--genhash".into())
}

/// Parses the arguments that follow the program name.
///
/// # Errors
/// The [`Outcome`] to print if there is nothing to run: a usage error, or the output of `-v`, `help` and similar.
pub fn parse(name: ProgramName, args: impl IntoIterator<Item = OsString>) -> Result<Invocation, Outcome> {
    let mut command = Flags::command();
    let is_subcommand = |arg: &OsStr, before: &[Item]| {
        // After `--check-config`, `help` and `version` are file names.
        let has_builtins = name == ProgramName::Vrrpd && position_of("check-config", before).is_none();
        arg.to_str().is_some_and(|arg| subcommand::exists(arg, has_builtins))
    };
    let (items, mut subcommand_args) = getopt::read_to_subcommand(&mut command, args, is_subcommand);
    if let Some(output) = info::first_output(name, &items) {
        return Err(output);
    }
    if let Some(position) = position_of(getopt::GENHASH, &items) {
        let action = Action::Genhash(Box::new(genhash::parse(operands(&items[position..]))?));
        let ignored = "Warning -- `-T` not used as first option, previous options ignored";
        let warnings = (position > 0).then(|| ignored.to_owned()).into_iter().collect();
        return Ok(Invocation { warnings, ..without_options(name, action) });
    }
    let errors: Vec<String> = getopt::errors(&items).map(ToString::to_string).collect();
    if !errors.is_empty() {
        return Err(Outcome::failure(errors.join("\n")));
    }
    if let Some(position) = position_of(getopt::SIMULATE, &items) {
        let simulation = simulate::parse(operands(&items[position..]))?;
        return Ok(without_options(name, Action::Simulate(Box::new(simulation))));
    }
    if let Some(position) = position_of(getopt::FORMAT, &items) {
        let default_file = items[..position].iter().rev().find_map(|item| match item {
            Item::Option(name, file) if name == "use-file" => file.clone(),
            _ => None,
        });
        let formatting = format::parse(operands(&items[position..]), default_file)?;
        return Ok(without_options(name, Action::Format(formatting)));
    }
    let flags = command
        .try_get_matches_from(getopt::canonical(&items))
        .and_then(|matches| Flags::from_arg_matches(&matches))
        .map_err(|error| Outcome::failure(error.to_string().trim_end()))?;
    if let Some(node) = &flags.fenced {
        let is_repeated = items.iter().filter(|item| item.is_option("fenced")).count() > 1;
        if is_repeated || !subcommand_args.is_empty() || !flags.operands.is_empty() {
            // If an argument were dropped silently, the cluster would keep waiting for that node to be
            // fenced.
            return Err(Outcome::usage(
                "--fenced takes one node and nothing else; `vrrpd fenced NODE...` takes several",
            ));
        }
        subcommand_args = vec!["fenced".into(), node.clone()];
    }
    let action =
        (!subcommand_args.is_empty()).then(|| subcommand_action(name, &subcommand_args)).transpose()?;
    let invocation = from_flags(name, &flags, &items)?;
    Ok(Invocation { action: action.unwrap_or(invocation.action), ..invocation })
}

fn subcommand_action(name: ProgramName, args: &[OsString]) -> Result<Action, Outcome> {
    match subcommand::parse(name, args)? {
        Subcommand::Query(query) => Ok(Action::Query(query)),
        Subcommand::Command(arguments) => {
            let main_pid = arguments.main_pid();
            let (command, json) = arguments.into_command()?;
            Ok(match main_pid {
                Some(pid) => Action::ReloadMainProcess { pid, command, json },
                None => Action::Command { command, json },
            })
        }
        Subcommand::Version => Err(Outcome::output(info::version(name))),
    }
}

fn position_of(option: &str, items: &[Item]) -> Option<usize> {
    items.iter().position(|item| item.is_option(option))
}

/// Builds the parsed command line for a mode that ignores the daemon's options, such as `--simulate`.
fn without_options(name: ProgramName, action: Action) -> Invocation {
    let options = Options::new(name, &Flags::default(), &mut Vec::new());
    Invocation { action, options, warnings: Vec::new(), options_status: Exit::Success }
}

fn from_flags(name: ProgramName, flags: &Flags, items: &[Item]) -> Result<Invocation, Outcome> {
    if let Some(format) = &flags.message_format
        && MessageFormat::from_name(format).is_none()
    {
        let valid = "human, short, json, log, sarif, github and gitlab";
        let message = format!("--message-format: no format `{}`; there are {valid}", format.display());
        return Err(Outcome::failure(message));
    }
    let mut warnings = Vec::new();
    let lint_policy = LintPolicy::new(&flags.allow, &flags.deny).map_err(Outcome::failure)?;
    let options = Options { lint_policy, ..Options::new(name, flags, &mut warnings) };
    let has_bad_facility =
        flags.log_facility.is_some() && warnings.iter().any(|line| line.contains("facility"));
    warn_about_ignored_options(items, &mut warnings);
    if name == ProgramName::Vrrpd {
        reject_unknown_subcommand(flags)?;
    }
    let action = select_action(flags, &options, &mut warnings)?;
    let options = if action == Action::Run { options.with_absolute_paths() } else { options };
    let options_status = if has_bad_facility { Exit::Reported } else { Exit::Success };
    Ok(Invocation { action, options, warnings, options_status })
}

/// Rejects stray operands, so that `vrrpd stop` does not start a daemon, as keepalived would.
///
/// Service units written for keepalived must still start, so an operand causes only a warning in three cases: with `-t`; with
/// `--dont-fork`, unless the operand is a misspelt subcommand; and if the operand is empty, like a quoted empty variable.
fn reject_unknown_subcommand(flags: &Flags) -> Result<(), Outcome> {
    if flags.check_config || flags.config_test.is_some() {
        return Ok(());
    }
    let Some(operand) = flags.operands.iter().find(|operand| !operand.is_empty()) else { return Ok(()) };
    let operand = operand.to_string_lossy();
    let advice = match subcommand::similar(&operand, !flags.dont_fork) {
        Some(similar) => format!("did you mean `vrrpd {similar}`?"),
        None if flags.dont_fork => return Ok(()),
        None => "`vrrpd help` lists the subcommands".to_owned(),
    };
    Err(Outcome::error(Exit::Usage, format!("there is no `{}`; {advice}", visible(&operand))))
}

fn select_action(flags: &Flags, options: &Options, warnings: &mut Vec<String>) -> Result<Action, Outcome> {
    if flags.check_config && flags.cluster {
        if flags.operands.is_empty() {
            return Err(Outcome::failure("--cluster: expected the configurations of its nodes"));
        }
        let nodes = nodes::name_nodes(&flags.operands)
            .map_err(|error| Outcome::failure(format!("--cluster: {error}")))?;
        return Ok(Action::CheckCluster { nodes });
    }
    if flags.check_config {
        let files: Vec<PathBuf> = flags.operands.iter().map(PathBuf::from).collect();
        let files = if files.is_empty() { vec![options.file.clone()] } else { files };
        return Ok(Action::CheckConfig { files });
    }
    if flags.alive {
        return Ok(Action::Alive);
    }
    if !flags.operands.is_empty() {
        warnings.push(format!("Unexpected argument(s): {}", flags.operands.join(OsStr::new(" ")).display()));
    }
    let Some(log) = &flags.config_test else { return Ok(Action::Run) };
    Ok(Action::ConfigTest { log: log.as_ref().filter(|log| !log.is_empty()).map(PathBuf::from) })
}

/// Adds one warning for each distinct option that has no effect.
fn warn_about_ignored_options(items: &[Item], warnings: &mut Vec<String>) {
    for item in items {
        let Item::Option(name, _) = item else { continue };
        let warning = format!("--{name}: understood, no effect yet");
        if IGNORED_OPTIONS.contains(&name.as_str()) && !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }
}
