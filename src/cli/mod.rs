//! The command line: keepalived's options and exit statuses, and our verb `--check-config`.
//!
//! In: argv. Out: an [`Invocation`] to carry out, or an [`Outcome`] to print and exit with.
//! Never here: what is run, the configuration, any process.

mod answer;
mod check;
mod effect;
pub mod exit;
mod flags;
mod format;
mod genhash;
mod getopt;
mod judging;
mod message;
mod nodes;
mod options;
mod outcome;
mod patterns;
mod program_name;
mod simulate;
mod verb_options;

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

pub use check::{check_cluster, check_config, config_test, warn};
use clap::{CommandFactory, FromArgMatches};
use effect::Effect;
use flags::Flags;
pub use format::{Formatting, format_config};
pub use genhash::Genhash;
use getopt::Item;
pub use judging::Judging;
pub use message::{MessageFormat, told};
pub use options::Options;
pub use outcome::Outcome;
pub use program_name::ProgramName;
pub use simulate::{Simulation, simulate};
use vrrpd_control as control;
use vrrpd_control::Verb;

/// What the command line asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invocation {
    /// What to do.
    pub action: Action,
    /// How.
    pub options: Options,
    /// What the operator should know, a line each.
    pub warnings: Vec<String>,
    /// What the options alone make of the exit status of a `-t`: [`exit::OK`] or [`exit::REPORTED`].
    pub options_status: u8,
}

/// The things that vrrpd can be asked to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Be a VRRP daemon.
    Run,
    /// `-t`: check the configuration and this host.
    ConfigTest {
        /// Where reports go instead of stderr.
        log: Option<PathBuf>,
    },
    /// `--check-config`: check each file by itself, offline.
    CheckConfig {
        /// At least one.
        files: Vec<PathBuf>,
    },
    /// The same with `--cluster`: check them together.
    CheckCluster {
        /// Names of the nodes and their files.
        nodes: Vec<(String, PathBuf)>,
    },
    /// `--alive`: tell whether the daemon runs.
    Alive,
    /// Ask the running daemon something.
    Ask(Verb),
    /// `--genhash`: print the digest of a page.
    Genhash(Box<Genhash>),
    /// `--simulate`: try a failover.
    Simulate(Box<Simulation>),
    /// `--format-config`: files in the usual form.
    Format(Formatting),
}

/// The option that a program called `genhash` has been given by its name.
pub fn implied_by(first_word: Option<&OsStr>) -> Option<OsString> {
    let name = first_word.map(Path::new).and_then(Path::file_name);
    name.filter(|name| *name == getopt::GENHASH).map(|_| "--genhash".into())
}

/// The list of options, for manuals and completions.
pub fn command() -> clap::Command {
    Flags::command()
}

/// Reads the words after the program's name, which is `name`.
///
/// # Errors
/// The [`Outcome`] to print when nothing is to be run: an answer (`-v`, `-h`, `--signum`) or faults.
pub fn parse(name: ProgramName, args: impl IntoIterator<Item = OsString>) -> Result<Invocation, Outcome> {
    let mut command = Flags::command();
    let is_verb = |word: &OsStr| word.to_str().is_some_and(control::is_verb);
    let (items, verb) = getopt::read_to_verb(&mut command, args, is_verb);
    if let Some(answer) = answer::at_once(name, &items) {
        return Err(answer);
    }
    if let Some(place) = place_of(getopt::GENHASH, &items) {
        return digest(name, &items, place);
    }
    if let Some(place) = place_of(getopt::SIMULATE, &items) {
        stop_if_any(faults(&items))?;
        let asked = simulate::parse(words_behind(&items, place))?;
        return Ok(unlike_a_daemon(name, Action::Simulate(Box::new(asked))));
    }
    if let Some(place) = place_of(getopt::FORMAT, &items) {
        stop_if_any(faults(&items))?;
        let usual = items[..place].iter().rev().find_map(|item| match item {
            Item::Option(name, file) if name == "use-file" => file.clone(),
            _ => None,
        });
        let asked = format::parse(words_behind(&items, place), usual)?;
        return Ok(unlike_a_daemon(name, Action::Format(asked)));
    }
    stop_if_any(faults(&items))?;
    let flags = command
        .try_get_matches_from(getopt::canonical(&items))
        .and_then(|matches| Flags::from_arg_matches(&matches))
        .map_err(|error| refusal(error.to_string()))?;
    let is_fenced = |item: &&Item| matches!(item, Item::Option(name, _) if name == "fenced");
    let more = items.iter().filter(is_fenced).count() > 1 || verb.is_some() || !flags.operands.is_empty();
    if flags.fenced.is_some() && more {
        // Somebody waits for each of them.
        let err =
            "--fenced takes one node and nothing else; `vrrpd fenced NODE...` takes several\n".to_owned();
        return Err(Outcome { err, status: exit::WRONG_WORDS, ..Outcome::default() });
    }
    let confirmed = || flags.fenced.clone().map(|node| ("fenced".into(), vec![node]));
    let verb = verb.or_else(confirmed);
    let verb = verb.map(|(verb, words)| control::parse(&verb.to_string_lossy(), &words)).transpose();
    let verb =
        verb.map_err(|wrong| Outcome { err: wrong + "\n", status: exit::WRONG_WORDS, ..Outcome::default() })?;
    let asked = invocation(name, flags, &items)?;
    Ok(match verb {
        Some(verb) => Invocation { action: Action::Ask(verb), ..asked },
        None => asked,
    })
}

fn place_of(option: &str, items: &[Item]) -> Option<usize> {
    items.iter().position(|item| matches!(item, Item::Option(name, _) if name == option))
}

/// What stands behind an option that has options of its own.
fn words_behind(items: &[Item], place: usize) -> impl Iterator<Item = OsString> {
    items[place + 1..].iter().filter_map(|item| match item {
        Item::Operand(word) => Some(word.clone()),
        Item::Option(..) | Item::Fault(_) => None,
    })
}

/// Something to which the options of a daemon mean nothing.
fn unlike_a_daemon(name: ProgramName, action: Action) -> Invocation {
    let options = Options::new(name, &Flags::default(), &mut Vec::new());
    Invocation { action, options, warnings: Vec::new(), options_status: exit::OK }
}

/// What stands behind `-T`, which is at this place.
fn digest(name: ProgramName, items: &[Item], place: usize) -> Result<Invocation, Outcome> {
    let asked = genhash::parse(words_behind(items, place))?;
    let ignored = "Warning -- `-T` not used as first option, previous options ignored";
    let warnings = (place > 0).then(|| ignored.to_owned()).into_iter().collect();
    Ok(Invocation { warnings, ..unlike_a_daemon(name, Action::Genhash(Box::new(asked))) })
}

fn invocation(name: ProgramName, flags: Flags, items: &[Item]) -> Result<Invocation, Outcome> {
    let mut warnings = Vec::new();
    stop_if_any(unknown_format(&flags).into_iter().collect())?;
    let judging = Judging::of(&flags.allow, &flags.deny).map_err(|why| refusal(why + "\n"))?;
    let options = Options { judging, ..Options::new(name, &flags, &mut warnings) };
    let invalid = flags.log_facility.is_some() && warnings.iter().any(|line| line.contains("facility"));
    judge_effects(items, &mut warnings);
    if name == ProgramName::Vrrpd
        && !(flags.check_config || flags.alive || flags.config_test.is_some())
        && let Some(word) = flags.operands.first().and_then(|word| word.to_str())
        && let Some(verb) = control::verb_like(word)
    {
        // Else a daemon would begin, as keepalived does whatever else is said.
        let err = format!("there is no `{word}`; did you mean `vrrpd {verb}`?\n");
        return Err(Outcome { err, status: exit::WRONG_WORDS, ..Outcome::default() });
    }
    let action = if flags.check_config && flags.cluster {
        if flags.operands.is_empty() {
            return Err(refusal("--cluster: expected the configurations of its nodes\n".to_owned()));
        }
        let nodes = nodes::named(&flags.operands).map_err(|why| refusal(format!("--cluster: {why}\n")))?;
        Action::CheckCluster { nodes }
    } else {
        action(&flags, &options, &mut warnings)
    };
    let options = if action == Action::Run { options.with_absolute_paths() } else { options };
    let options_status = if invalid { exit::REPORTED } else { exit::OK };
    Ok(Invocation { action, options, warnings, options_status })
}

fn action(flags: &Flags, options: &Options, warnings: &mut Vec<String>) -> Action {
    if flags.check_config {
        let named: Vec<PathBuf> = flags.operands.iter().map(PathBuf::from).collect();
        return Action::CheckConfig {
            files: if named.is_empty() { vec![options.file.clone()] } else { named },
        };
    }
    if flags.alive {
        return Action::Alive;
    }
    if !flags.operands.is_empty() {
        let words: Vec<String> = flags.operands.iter().map(|word| word.display().to_string()).collect();
        warnings.push(format!("Unexpected argument(s): {}", words.join(" ")));
    }
    match &flags.config_test {
        Some(log) => {
            let named = log.as_ref().filter(|log| !log.is_empty());
            Action::ConfigTest { log: named.map(PathBuf::from) }
        }
        None => Action::Run,
    }
}

fn unknown_format(flags: &Flags) -> Option<String> {
    let name = flags.message_format.as_ref().filter(|name| MessageFormat::named(name).is_none())?;
    Some(format!(
        "--message-format: no format `{}`; there are human, short, json, log, sarif, github and gitlab",
        name.display()
    ))
}

fn faults(items: &[Item]) -> Vec<String> {
    let fault = |item: &Item| match item {
        Item::Fault(fault) => Some(fault.to_string()),
        Item::Option(..) | Item::Operand(_) => None,
    };
    items.iter().filter_map(fault).collect()
}

/// Warns of each option without effect, once.
fn judge_effects(items: &[Item], warnings: &mut Vec<String>) {
    let mut seen: Vec<&str> = Vec::new();
    for item in items {
        let Item::Option(name, _) = item else { continue };
        if seen.contains(&name.as_str()) {
            continue;
        }
        seen.push(name);
        if effect::of(name) == Effect::None {
            warnings.push(format!("--{name}: understood, no effect yet"));
        }
    }
}

fn stop_if_any(lines: Vec<String>) -> Result<(), Outcome> {
    if lines.is_empty() { Ok(()) } else { Err(refusal(lines.join("\n") + "\n")) }
}

fn refusal(err: String) -> Outcome {
    Outcome { out: String::new(), err, status: exit::FATAL }
}

#[cfg(test)]
mod bad_judgement_tests;
#[cfg(test)]
mod tests;
