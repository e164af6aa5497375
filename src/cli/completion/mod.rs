//! Shell completion. The scripts for bash, zsh and fish run `vrrpd --complete -- WORD...` with the arguments up to the cursor, so
//! that all three share one implementation.
//!
//! The first line of the output is `files` if the shell should complete a file name, and otherwise `words`. Each further line has
//! a candidate, a tab and a description.

mod names;
#[cfg(test)]
mod tests;
mod values;

use std::ffi::OsString;
use std::path::Path;

use clap::{Arg, Command, ValueHint};

use self::names::Names;
use super::subcommand::Shell;
use super::{Outcome, ProgramName, definition};

/// The first argument of a completion request. It is an option, so that a release without it exits instead of starting a daemon.
pub(super) const COMPLETE: &str = "--complete";

/// The options whose remaining arguments are those of a subcommand.
const MODES: [(&str, &str); 3] =
    [("check-config", "check"), ("format-config", "fmt"), ("simulate", "simulate")];

/// Returns the completion script. It lists the subcommands itself, for the case that it cannot run vrrpd.
pub(super) fn script(shell: Shell) -> String {
    let template = match shell {
        Shell::Bash => include_str!("template.bash"),
        Shell::Zsh => include_str!("template.zsh"),
        Shell::Fish => include_str!("template.fish"),
    };
    let command = definition(ProgramName::Vrrpd);
    let names: Vec<&str> = command.get_subcommands().map(Command::get_name).collect();
    template.replace("@SUBCOMMANDS@", &names.join(" "))
}

/// A completion, and its description.
type Candidate = (String, String);

/// A partial command line that is to be completed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Completion {
    subcommand: Option<String>,
    /// The positional arguments before the cursor.
    operands: Vec<String>,
    /// The ID of the option whose argument is at the cursor.
    pending: Option<String>,
    /// The word at the cursor.
    word: String,
    /// The options that select a daemon, as they would precede a subcommand.
    selection: Vec<OsString>,
}

impl Completion {
    /// Reads the arguments up to the cursor. The last one is the word to complete, and may be empty.
    pub(super) fn new(words: &[OsString]) -> Self {
        let root = built_definition();
        let mut words: Vec<String> = words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
        let mut completion = Self { word: words.pop().unwrap_or_default(), ..Self::default() };
        for word in words {
            completion.read(&root, word);
        }
        completion
    }

    pub(super) fn selection(&self) -> &[OsString] {
        &self.selection
    }

    fn command<'c>(&self, root: &'c Command) -> &'c Command {
        self.subcommand.as_ref().and_then(|name| root.find_subcommand(name)).unwrap_or(root)
    }

    fn read(&mut self, root: &Command, word: String) {
        let command = self.command(root);
        if let Some(option) = self.pending.take().and_then(|id| find_id(command, &id)) {
            self.read_option(option, Some(&word));
        } else if let Some(long) = word.strip_prefix("--") {
            let (name, value) =
                long.split_once('=').map_or((long, None), |(name, value)| (name, Some(value)));
            if let Some((_, subcommand)) = MODES.iter().find(|(mode, _)| *mode == name) {
                self.subcommand = Some((*subcommand).to_owned());
            } else if let Some(option) = find_long(command, name) {
                self.read_option(option, value);
            }
        } else if let Some(cluster) = word.strip_prefix('-').filter(|cluster| !cluster.is_empty()) {
            for (at, letter) in cluster.char_indices() {
                let Some(option) = command.get_arguments().find(|arg| arg.get_short() == Some(letter)) else {
                    break;
                };
                let rest = cluster.get(at + 1..).filter(|rest| !rest.is_empty());
                if option.get_action().takes_values() {
                    return self.read_option(option, rest);
                }
                self.read_option(option, None);
            }
        } else if self.subcommand.is_none() && root.find_subcommand(&word).is_some() {
            self.subcommand = Some(word);
        } else {
            self.operands.push(word);
        }
    }

    fn read_option(&mut self, option: &Arg, value: Option<&str>) {
        if value.is_none() && option.get_action().takes_values() && !option.is_require_equals_set() {
            self.pending = Some(option.get_id().to_string());
        } else if let Some(letter @ ('r' | 's' | 'c' | 'C' | 'P')) = option.get_short() {
            self.selection.push(format!("-{letter}").into());
            self.selection.extend(value.map(OsString::from));
        }
    }

    /// Returns the candidates, including the names that the daemon at `socket` reports.
    pub fn run(&self, socket: &Path) -> Outcome {
        Outcome::output(self.render(&|| Names::fetch(socket)))
    }

    fn render(&self, names: &dyn Fn() -> Names) -> String {
        let Some(candidates) = self.candidates(names) else { return "files\n".to_owned() };
        let is_match =
            |(value, _): &&Candidate| value.starts_with(&self.word) && !value.contains(char::is_control);
        let lines = candidates.iter().filter(is_match).map(|(value, about)| format!("{value}\t{about}\n"));
        std::iter::once("words\n".to_owned()).chain(lines).collect()
    }

    /// Returns everything that may be typed at the cursor, or `None` for a file name.
    fn candidates(&self, names: &dyn Fn() -> Names) -> Option<Vec<Candidate>> {
        let root = built_definition();
        let command = self.command(&root);
        let values_of = |arg: Option<&Arg>, prefix: &str| {
            let Some(arg) = arg else { return Some(Vec::new()) };
            let values = || values::of(command.get_name(), arg, &self.operands, names).into_iter();
            (!matches!(arg.get_value_hint(), ValueHint::FilePath | ValueHint::DirPath))
                .then(|| values().map(|(value, about)| (format!("{prefix}{value}"), about)).collect())
        };
        if let Some(id) = &self.pending {
            values_of(find_id(command, id), "")
        } else if let Some((name, _)) = self.word.strip_prefix("--").and_then(|long| long.split_once('=')) {
            values_of(find_long(command, name), &format!("--{name}="))
        } else if self.word.starts_with('-') {
            Some(values::options(command, self.word.starts_with("--")))
        } else if self.subcommand.is_none() {
            Some(values::subcommands())
        } else {
            let is_list = |arg: &&Arg| matches!(arg.get_action(), clap::ArgAction::Append);
            let list = command.get_positionals().last().filter(is_list);
            values_of(command.get_positionals().nth(self.operands.len()).or(list), "")
        }
    }
}

fn built_definition() -> Command {
    let mut command = definition(ProgramName::Vrrpd);
    command.build();
    command
}

fn find_id<'c>(command: &'c Command, id: &str) -> Option<&'c Arg> {
    command.get_arguments().find(|arg| arg.get_id() == id)
}

fn find_long<'c>(command: &'c Command, name: &str) -> Option<&'c Arg> {
    command.get_arguments().find(|arg| arg.get_long() == Some(name))
}
