//! Parses the whole command line and selects what the program does.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use clap::{Args, CommandFactory, FromArgMatches};
use vrrpd_control::ControlCommand;
use vrrpd_sys::log::Facility;

use super::completion::{self, COMPLETE, Completion};
use super::flags::{Flags, IGNORED_OPTIONS};
use super::format::FormatFlags;
use super::getopt::{self, Item, ModeFlags, operands};
use super::input_files::{NodeFile, input_path, name_nodes};
use super::scenario::ScenarioFlags;
use super::stream::{Stream, Terminal};
use super::subcommand::{self, DoctorRequest, Query, Subcommand, unknown};
use super::{
    DefaultFile, FormatArgs, Genhash, LintPolicy, MessageFormat, Options, Outcome, ProgramName, Simulation,
};
use super::{explain, genhash, info};
use crate::exit::Exit;

/// The options that only `--check-config` uses.
const CHECK_OPTIONS: [&str; 4] = ["cluster", "deny", "allow", "root"];
/// The other options that select or configure a mode other than the daemon.
const MODE_OPTIONS: [&str; 5] = ["check-config", "clean-up", "config-test", "alive", "message-format"];

/// The circumstances of the process that affect parsing.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Environment {
    /// The destination of help texts.
    pub(super) stdout: Terminal,
    /// Whether systemd has started the program as a service.
    pub(super) is_service: bool,
}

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
    /// `check`, `--check-config`: check each file separately, without inspecting this host. `files` is never empty.
    CheckConfig { files: Vec<PathBuf> },
    /// `check --cluster`: check the nodes' files against each other.
    CheckCluster { nodes: Vec<NodeFile> },
    /// `doctor`: examine this host and its links.
    Doctor(DoctorRequest),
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
    /// `simulate`, `--simulate`: simulate a failure scenario.
    Simulate(Box<Simulation>),
    /// `fmt`, `--format-config`: normalize the indentation of configuration files.
    Format(FormatArgs),
    /// `--complete`: print the candidates for a shell's completion.
    Complete(Completion),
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
    let is_service = std::env::var_os("NOTIFY_SOCKET").is_some();
    parse_in(Environment { stdout: Stream::Stdout.terminal(), is_service }, name, args)
}

/// Like [`parse`], but independent of the process's environment.
pub(super) fn parse_in(
    environment: Environment,
    name: ProgramName,
    args: impl IntoIterator<Item = OsString>,
) -> Result<Invocation, Outcome> {
    let args: Vec<OsString> = args.into_iter().collect();
    if let [first, separator, words @ ..] = &args[..]
        && first == COMPLETE
        && separator == "--"
    {
        let completion = Completion::new(words);
        let flags = getopt::parse(completion.selection().to_vec()).unwrap_or_default();
        let options = Options::new(name, &flags, &mut Vec::new());
        return Ok(Invocation { options, ..without_options(name, Action::Complete(completion)) });
    }
    let mut command = Flags::command();
    let is_subcommand = |arg: &OsStr, before: &[Item]| {
        // After `--check-config`, words such as `check` and `help` are file names.
        let has_all = name == ProgramName::Vrrpd && position_of("check-config", before).is_none();
        arg.to_str().is_some_and(if has_all { subcommand::exists } else { subcommand::needs_daemon })
    };
    let (items, subcommand_args) = getopt::read_to_subcommand(&mut command, args, is_subcommand);
    let is_plugin = subcommand_args.first().is_some_and(|word| subcommand::has_plugin_statuses(word));
    from_arguments(environment, name, command, &items, subcommand_args).map_err(|outcome| {
        let is_unknown = is_plugin && outcome.status != Exit::Success;
        if is_unknown { Outcome { status: Exit::Unreachable, ..outcome } } else { outcome }
    })
}

/// Selects the mode from the options in `items` and from the subcommand that follows them, if any.
fn from_arguments(
    environment: Environment,
    name: ProgramName,
    command: clap::Command,
    items: &[Item],
    mut subcommand_args: Vec<OsString>,
) -> Result<Invocation, Outcome> {
    if let Some(output) = info::first_output(name, items, environment.stdout) {
        return Err(output);
    }
    if let Some(position) = position_of(getopt::GENHASH, items) {
        let action = Action::Genhash(Box::new(genhash::parse(operands(&items[position..]))?));
        let ignored = "Warning -- `-T` not used as first option, previous options ignored";
        let warnings = (position > 0).then(|| ignored.to_owned()).into_iter().collect();
        return Ok(Invocation { warnings, ..without_options(name, action) });
    }
    let errors: Vec<String> = getopt::errors(items).map(ToString::to_string).collect();
    if !errors.is_empty() {
        return Err(Outcome::failure(errors.join("\n")));
    }
    if let Some(position) = position_of(getopt::SIMULATE, items) {
        if position_of("root", items).is_some() {
            return Err(Outcome::usage("--root must follow --simulate"));
        }
        let simulation =
            mode_flags::<ScenarioFlags>("simulate", &items[position..], environment)?.into_simulation()?;
        return Ok(without_options(name, Action::Simulate(Box::new(simulation))));
    }
    if let Some(position) = position_of(getopt::FORMAT, items) {
        let default_file = items[..position].iter().rev().find_map(|item| match item {
            Item::Option(name, file) if name == "use-file" => file.clone(),
            _ => None,
        });
        let formatting =
            mode_flags::<FormatFlags>("fmt", &items[position..], environment)?.into_args(default_file)?;
        return Ok(without_options(name, Action::Format(formatting)));
    }
    let flags = command
        .try_get_matches_from(getopt::canonical(items))
        .and_then(|matches| Flags::from_arg_matches(&matches))
        .map_err(|error| Outcome::failure(error.to_string().trim_end()))?;
    if let Some(node) = &flags.fenced {
        let is_repeated = items.iter().filter(|item| item.is_option("fenced")).count() > 1;
        if is_repeated || !subcommand_args.is_empty() || !flags.operands.is_empty() {
            // If an argument were dropped silently, the cluster would keep waiting for that node to be
            // fenced.
            return Err(Outcome::usage(
                "--fenced takes exactly one node and no other arguments; for several nodes use `vrrpd fenced NODE...`",
            ));
        }
        subcommand_args = vec!["fenced".into(), node.clone()];
    }
    if let Some(word) = subcommand_args.first() {
        let (subcommand, selection) = subcommand::parse(name, &subcommand_args, environment.stdout)?;
        if name == ProgramName::Vrrpd {
            reject_options_before(&word.to_string_lossy(), items)?;
        }
        return from_subcommand(name, subcommand, selection.apply(flags), environment.stdout);
    }
    if name == ProgramName::Vrrpd {
        unknown::reject_operands(&flags, environment.is_service)?;
    }
    let invocation = from_flags(name, &flags, items)?;
    match CHECK_OPTIONS.iter().find(|option| position_of(option, items).is_some()) {
        Some(option) if invocation.action == Action::Run => Err(Outcome::usage(format!(
            "--{option} is not an option of the daemon; use `vrrpd check --{option}`"
        ))),
        _ => Ok(invocation),
    }
}

/// Parses the arguments that follow an option such as `--simulate`. They are those of `subcommand`, but may be abbreviated.
fn mode_flags<A: Args>(subcommand: &str, items: &[Item], environment: Environment) -> Result<A, Outcome> {
    let flags: ModeFlags<A> = getopt::parse(operands(items)).map_err(Outcome::usage)?;
    if flags.help {
        return Err(subcommand::help_of(ProgramName::Vrrpd, Some(subcommand), environment.stdout));
    }
    Ok(flags.args)
}

/// Rejects the options before `subcommand` that it would ignore.
///
/// The daemon's own options may precede a subcommand that concerns the daemon, so that one list of options serves to start a
/// daemon, to check its configuration and to query it.
fn reject_options_before(subcommand: &str, items: &[Item]) -> Result<(), Outcome> {
    let is_accepted = |option: &str| match subcommand {
        "fmt" => option == "use-file",
        "simulate" | "explain" | "completions" => false,
        _ => !CHECK_OPTIONS.contains(&option) && !MODE_OPTIONS.contains(&option),
    };
    let rejected = items.iter().find_map(|item| match item {
        Item::Option(option, _) if !is_accepted(option) => Some(option),
        _ => None,
    });
    rejected.map_or(Ok(()), |option| {
        Err(Outcome::usage(format!(
            "--{option} cannot precede the subcommand `{subcommand}`\nRun `vrrpd help {subcommand}` to list its options."
        )))
    })
}

/// Selects the action of `subcommand`. `flags` holds the daemon's options.
fn from_subcommand(
    name: ProgramName,
    subcommand: Subcommand,
    flags: Flags,
    terminal: Terminal,
) -> Result<Invocation, Outcome> {
    let mut options = Options::new(name, &flags, &mut Vec::new());
    let action = match subcommand {
        Subcommand::Query(query) => Action::Query(query),
        Subcommand::Command(arguments) => {
            let main_pid = arguments.main_pid();
            let (command, json) = arguments.into_command()?;
            match main_pid {
                Some(pid) => Action::ReloadMainProcess { pid, command, json },
                None => Action::Command { command, json },
            }
        }
        Subcommand::Check(arguments) => {
            return from_flags(name, &arguments.apply(flags), &[])
                .map_err(|outcome| Outcome::usage(outcome.err));
        }
        Subcommand::Doctor(arguments) => {
            if let Some(code) = &arguments.explain {
                return Err(explain::explain(code, terminal).map_or_else(Outcome::usage, Outcome::output));
            }
            let (request, flags) = arguments.apply(flags);
            options = Options::new(name, &flags, &mut Vec::new());
            Action::Doctor(request)
        }
        Subcommand::Fmt(arguments) => Action::Format(arguments.into_args(flags.file)?),
        Subcommand::Simulate(arguments) => Action::Simulate(Box::new(arguments.into_simulation()?)),
        Subcommand::Explain { code: None } => return Err(Outcome::output(explain::list(terminal))),
        Subcommand::Explain { code: Some(code) } => {
            return Err(explain::explain(&code, terminal).map_or_else(Outcome::usage, Outcome::output));
        }
        Subcommand::Completions { shell } => return Err(Outcome::output(completion::script(shell))),
        Subcommand::Version => return Err(Outcome::output(info::version(name))),
        Subcommand::Help { topic } => return Err(subcommand::help_of(name, topic.as_deref(), terminal)),
    };
    Ok(Invocation { action, options, warnings: Vec::new(), options_status: Exit::Success })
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
        let valid = "human, short, json, log, sarif, github or gitlab";
        let message = format!("--message-format: unknown format `{}`; expected {valid}", format.display());
        return Err(Outcome::failure(message));
    }
    let mut warnings = Vec::new();
    let lint_policy = LintPolicy::new(&flags.allow, &flags.deny).map_err(Outcome::failure)?;
    let options = Options { lint_policy, ..Options::new(name, flags, &mut warnings) };
    let has_bad_facility =
        flags.log_facility.as_deref().is_some_and(|arg| arg.to_str().and_then(Facility::named).is_none());
    warn_about_ignored_options(items, &mut warnings);
    let action = select_action(flags, &options, &mut warnings)?;
    let options = if action == Action::Run { options.with_absolute_paths() } else { options };
    let options_status = if has_bad_facility { Exit::Reported } else { Exit::Success };
    Ok(Invocation { action, options, warnings, options_status })
}

fn select_action(flags: &Flags, options: &Options, warnings: &mut Vec<String>) -> Result<Action, Outcome> {
    if flags.check_config && flags.cluster {
        if flags.operands.is_empty() {
            return Err(Outcome::failure("--cluster: no configuration files given; name one for each node"));
        }
        let nodes =
            name_nodes(&flags.operands).map_err(|error| Outcome::failure(format!("--cluster: {error}")))?;
        return Ok(Action::CheckCluster { nodes });
    }
    if flags.check_config {
        return Ok(Action::CheckConfig { files: files_to_check(flags, options) });
    }
    if flags.alive {
        return Ok(Action::Alive);
    }
    if !flags.operands.is_empty() {
        warnings.push(format!("Unexpected argument(s): {}", flags.operands.join(OsStr::new(" ")).display()));
    }
    let Some(log) = &flags.config_test else { return Ok(Action::Run) };
    if options.root.is_some() {
        return Err(Outcome::usage("-t checks the files on this host; use `vrrpd check --root` instead"));
    }
    if !flags.allow.is_empty() {
        warnings.push(
            "--allow has no effect with -t, which keeps keepalived's exit status; use `vrrpd check`"
                .to_owned(),
        );
    }
    Ok(Action::ConfigTest { log: log.as_ref().filter(|log| !log.is_empty()).map(PathBuf::from) })
}

fn files_to_check(flags: &Flags, options: &Options) -> Vec<PathBuf> {
    if !flags.operands.is_empty() {
        return flags.operands.iter().map(|operand| input_path(operand)).collect();
    }
    match &options.root {
        Some(root) if flags.file.is_none() => vec![DefaultFile::Etc.below(root)],
        _ => vec![input_path(options.file.as_os_str())],
    }
}

/// Adds one warning for each distinct option that has no effect.
fn warn_about_ignored_options(items: &[Item], warnings: &mut Vec<String>) {
    for item in items {
        let Item::Option(name, _) = item else { continue };
        let warning =
            format!("--{name}: option accepted for compatibility with keepalived, but it has no effect");
        if IGNORED_OPTIONS.contains(&name.as_str()) && !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }
}
