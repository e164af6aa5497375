//! Removes secrets from the message of a configuration problem, which every local user and the status page can read.

use std::collections::HashSet;
use std::sync::LazyLock;

use vrrpd_model::text::may_contain_arguments;

use super::takes_command;
use crate::{Problem, keywords};

/// A configuration line that contains one of these may contain a secret. `$` may expand to one.
const SECRET_LINES: [&str; 6] = ["pass", "secret", "key", "auth", "token", "$"];
/// A message that contains one of these may quote a URL, or a word from a block that holds secrets.
const SECRET_MESSAGES: [&str; 5] = ["authentication", "auth_hmac", "SSL", "params", "://"];

/// Returns the message of `problem` without any secret, or `None` if only its code may be shown.
pub fn public_message(problem: &Problem) -> Option<String> {
    let (line, marked) =
        problem.excerpt.as_ref().map_or(("", 0), |excerpt| (excerpt.line.as_str(), excerpt.span.start));
    let lowercase = line.to_lowercase();
    if SECRET_LINES.iter().any(|word| lowercase.contains(word)) {
        return None;
    }
    let mut before = line.get(..marked).unwrap_or(line).split([' ', '\t', '{', '}', '"']);
    let text = match problem.code {
        "script" => script_message(&problem.text)?,
        "unknown-user" => "the user or group for scripts does not exist, so they are disabled".to_owned(),
        _ if before.any(takes_command) => return None,
        _ => match &problem.suggestion {
            Some(word) => format!("{} (did you mean `{word}`?)", problem.text),
            None => problem.text.clone(),
        },
    };
    (!SECRET_MESSAGES.iter().any(|word| text.contains(word))).then_some(text)
}

/// Formats `problem` for the output of `vrrpd reload`, which deployment tools record. If its line may contain a secret,
/// only keywords and paths are quoted.
pub fn reply_line(problem: &Problem) -> String {
    static KEYWORDS: LazyLock<HashSet<&str>> =
        LazyLock::new(|| keywords().iter().map(|one| one.name).collect());
    if public_message(problem).is_some_and(|text| text.starts_with(&problem.text)) {
        return problem.to_string();
    }
    let line = problem.excerpt.as_ref().map_or("", |excerpt| &excerpt.line);
    let may_be_secret = |word: &str| {
        let is_path = word.starts_with('/') && !may_contain_arguments(word);
        (line.contains(word) || line.contains('$')) && !is_path && !KEYWORDS.contains(word)
    };
    let parts = problem.text.split('`').enumerate();
    let parts: Vec<_> =
        parts.map(|(index, part)| if index % 2 == 1 && may_be_secret(part) { "..." } else { part }).collect();
    Problem { text: parts.join("`"), ..problem.clone() }.to_string()
}

/// Reduces the message of a disabled script to its program and the reason. The first two arguments of an unquoted
/// command are read as its user and group, so those are never shown.
fn script_message(text: &str) -> Option<String> {
    let (program, why) = text.strip_prefix("script `")?.split_once("` ")?;
    if may_contain_arguments(program) {
        return None;
    }
    Some(if why.contains("runs as user") {
        format!(
            "script `{program}` is disabled, because its user or group does not exist; a command with arguments \
             needs double quotes"
        )
    } else {
        text.to_owned()
    })
}
