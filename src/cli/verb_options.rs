//! The options of verbs that have their own, like `--simulate`, and what is said of wrong ones.

use std::ffi::OsString;

use clap::{CommandFactory, FromArgMatches};
use vrrpd_model::text::visible;

use super::getopt::{self, Item};
use super::{Outcome, exit};

/// Reads the words behind a verb whose options are `F`.
///
/// # Errors
/// What is wrong.
pub(super) fn read<F: CommandFactory + FromArgMatches>(
    words: impl IntoIterator<Item = OsString>,
) -> Result<F, String> {
    let mut command = F::command();
    let items = getopt::read(&mut command, words);
    if let Some(Item::Fault(fault)) = items.iter().find(|item| matches!(item, Item::Fault(_))) {
        return Err(fault.to_string());
    }
    let matches = command.try_get_matches_from(getopt::canonical(&items));
    matches.and_then(|matches| F::from_arg_matches(&matches)).map_err(|error| error.to_string())
}

/// How they are used, which is no error.
pub(super) fn help<F: CommandFactory>() -> Outcome {
    Outcome { out: F::command().render_help().to_string(), ..Outcome::default() }
}

/// The words are wrong, and why.
pub(super) fn wrong(why: &str) -> Outcome {
    Outcome { err: format!("{}\n", visible(why)), status: exit::WRONG_WORDS, ..Outcome::default() }
}
