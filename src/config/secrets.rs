//! Finds the parts of configuration lines and messages that may be secret, so that diagnostics can omit them.

use std::iter::repeat_n;
use std::ops::Range;

use super::text::is_blank;

/// Replaces each byte of a secret, so that offsets stay valid.
pub(super) const MASK: char = '*';
/// Replaces a whole word or the rest of a line.
pub(super) const HIDDEN: &str = "<hidden>";

/// Whether a configuration line, or the name in `NAME=VALUE`, suggests that its value is a secret.
pub(super) fn mentions_secret(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    ["pass", "secret", "token", "key", "auth"].iter().any(|part| text.contains(part))
}

/// Whether the arguments of this keyword or agent parameter are a password or key.
pub(super) fn takes_secret(word: &str) -> bool {
    matches!(word, "auth_pass" | "key") || word.ends_with("password") || word.ends_with("passwd")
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

/// Masks the credentials and queries of URLs, and the values of assignments such as `PGPASSWORD=x`.
///
/// A word without a scheme has a query only with `expects_url`, because a question mark also occurs in `include` patterns
/// and regular expressions.
pub(super) fn mask(text: &str, expects_url: bool) -> String {
    let ends_word = |c| is_blank(c) || matches!(c, '"' | '`');
    let mut masked = String::with_capacity(text.len());
    for word in text.split_inclusive(ends_word) {
        let secrets = secret_ranges(word.trim_end_matches(ends_word), expects_url);
        for (offset, character) in word.char_indices() {
            if secrets.iter().flatten().any(|secret| secret.contains(&offset)) {
                masked.extend(repeat_n(MASK, character.len_utf8()));
            } else {
                masked.push(character);
            }
        }
    }
    masked
}

/// The ranges can overlap, as when a query contains `@` or a password contains `?`.
fn secret_ranges(word: &str, expects_url: bool) -> [Option<Range<usize>>; 3] {
    let after = |separator: usize| separator + 1..word.len();
    let authority = word.find("://").map(|scheme_len| scheme_len + "://".len());
    let credentials = authority.zip(word.rfind('@')).map(|(start, end)| start..end);
    let query = word.find('?').filter(|_| expects_url || authority.is_some()).map(after);
    // In a whole line, `pw` would match too many ordinary words.
    let is_secret = |name: &str| mentions_secret(name) || name.to_ascii_lowercase().contains("pw");
    let value = word.find('=').filter(|name_len| is_secret(&word[..*name_len])).map(after);
    [credentials, query, value]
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
