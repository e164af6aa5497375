//! Generates the shell completions from the clap definitions.

use std::ffi::OsString;

use clap::builder::PossibleValuesParser;
use clap::{Arg, Command, ValueHint};
use clap_complete::{Shell, generate};
use vrrpd::cli::{ProgramName, definition, parse};

use crate::assert_up_to_date;

/// The allowed values of command line options, for shell completion. clap does not know them, because vrrpd validates
/// these options itself.
const OPTION_VALUES: &[(&str, &[&str])] = &[
    ("signum", &["STOP", "RELOAD", "DATA", "STATS", "STATS_CLEAR", "JSON"]),
    ("list_keywords", &["json"]),
    ("message_format", &["human", "short", "json", "log"]),
];

/// Returns the command line definition with completion hints: fixed values, file names where a file is
/// expected, and otherwise none.
fn command() -> Command {
    let with_words = OPTION_VALUES.iter().fold(definition(ProgramName::Vrrpd), |command, (id, words)| {
        command.mut_arg(id, |arg| arg.value_parser(PossibleValuesParser::new(*words)))
    });
    let without_file_names = |arg: Arg| match arg.get_value_hint() {
        ValueHint::Unknown if arg.get_action().takes_values() => arg.value_hint(ValueHint::Other),
        _ => arg,
    };
    with_words
        .mut_args(without_file_names)
        .mut_subcommands(|subcommand| subcommand.mut_args(without_file_names))
}

#[test]
fn completed_values_are_accepted() {
    for (id, words) in OPTION_VALUES {
        for word in *words {
            let option = format!("--{}={word}", id.replace('_', "-"));
            let refused = parse(ProgramName::Vrrpd, [OsString::from(&option), "-t".into()])
                .err()
                .is_some_and(|answer| answer.status.code() != 0);
            assert!(!refused, "{option}");
        }
    }
}

#[test]
fn the_shell_completions_are_up_to_date() {
    for (shell, file) in [(Shell::Bash, "vrrpd.bash"), (Shell::Zsh, "_vrrpd"), (Shell::Fish, "vrrpd.fish")] {
        let mut text = Vec::new();
        generate(shell, &mut command(), "vrrpd", &mut text);
        assert_up_to_date(&format!("packaging/completions/{file}"), &String::from_utf8(text).unwrap());
    }
}
