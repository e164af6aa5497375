//! Finds the parts of configuration lines and messages that may be secret, so that diagnostics can omit them.

mod messages;

use std::ops::Range;

pub use self::messages::{public_message, reply_line};
use super::text::is_blank;

/// The value in `NAME=VALUE` is taken for a secret if the name contains one of these.
const SECRET_NAMES: [&str; 5] = ["pass", "pw", "secret", "token", "key"];

/// Whether the arguments of this keyword or agent parameter are a password or key.
pub(super) fn takes_secret(word: &str) -> bool {
    matches!(word, "auth_pass" | "key") || word.ends_with("password") || word.ends_with("passwd")
}

/// Whether a command line follows `keyword`.
pub(super) fn takes_command(keyword: &str) -> bool {
    match keyword {
        "vrrp_script" | "track_script" => false,
        "script" | "misc_path" | "quorum_up" | "quorum_down" => true,
        _ => keyword.starts_with("notify") || keyword.ends_with("_script"),
    }
}

/// Returns where the arguments of a command begin in `line`. The command follows a keyword for which `is_keyword` holds.
pub(super) fn command_arguments_start(line: &str, is_keyword: impl Fn(&str) -> bool) -> Option<usize> {
    let mut rest = line;
    let mut next_word = || {
        let (word, after) = rest.trim_start_matches(is_blank).split_once(is_blank)?;
        rest = after;
        Some(word)
    };
    while !is_keyword(next_word()?) {}
    let _program = next_word()?;
    let arguments = rest.trim_start_matches(is_blank);
    (!arguments.is_empty()).then(|| line.len() - arguments.len())
}

/// Masks the URL queries in `text`.
pub(super) fn mask_queries(text: &str) -> String {
    mask(text, |word| Some(word.find('?')? + 1..word.len()))
}

/// Masks the credentials in `SCHEME://USER:PASSWORD@HOST`, and the values of assignments such as `PGPASSWORD=x`.
pub(super) fn mask_credentials(text: &str) -> String {
    let text = mask(text, |word| Some(word.find("://")? + "://".len()..word.rfind('@')?));
    mask(&text, |word| {
        let (name, _) = word.split_once('=')?;
        let name = name.to_ascii_lowercase();
        SECRET_NAMES.iter().any(|part| name.contains(part)).then_some(name.len() + 1..word.len())
    })
}

/// Replaces the part of each word that `find_secret` returns by one asterisk per byte, so that offsets stay valid.
fn mask(text: &str, find_secret: impl Fn(&str) -> Option<Range<usize>>) -> String {
    let ends_word = |c| is_blank(c) || matches!(c, '"' | '`');
    let mut masked = String::with_capacity(text.len());
    for word in text.split_inclusive(ends_word) {
        let secret = find_secret(word.trim_end_matches(ends_word)).filter(|secret| !secret.is_empty());
        let secret = secret.unwrap_or_default();
        masked.extend([&word[..secret.start], &"*".repeat(secret.len()), &word[secret.end..]]);
    }
    masked
}

/// Returns where the arguments of a keyword that [`takes_secret`] begin in `line`.
pub(super) fn secret_start(line: &str) -> Option<usize> {
    let statement = line.trim_start_matches(is_blank);
    let (first, rest) = statement.split_at(statement.find(is_blank)?);
    let rest = if takes_secret(first) { rest } else { line.split_once("auth_pass")?.1 };
    Some(line.len() - arguments(rest)?.len())
}

/// Returns the arguments in `rest`, the part of a line that follows a keyword.
pub(super) fn arguments(rest: &str) -> Option<&str> {
    Some(rest.strip_prefix(is_blank)?.trim_start_matches(is_blank)).filter(|arguments| !arguments.is_empty())
}
