//! Removes secrets from the message of a configuration problem, which every local user and the status page can read.

use std::collections::HashSet;
use std::sync::LazyLock;

use vrrpd_model::text::may_contain_arguments;

use super::{MASK, mentions_secret, takes_command};
use crate::{Problem, keywords};

/// A message that contains one of these may quote a URL, or a word from a block that holds secrets.
const SECRET_MESSAGES: [&str; 5] = ["authentication", "auth_hmac", "SSL", "params", "://"];

/// Returns the message of `problem` without any secret, or `None` if only its code may be shown.
pub fn public_message(problem: &Problem) -> Option<String> {
    let (line, marked) =
        problem.excerpt.as_ref().map_or(("", 0), |excerpt| (excerpt.line.as_str(), excerpt.span.start));
    // `$` may expand to a secret.
    if mentions_secret(line) || line.contains('$') {
        return None;
    }
    let mut before = line.get(..marked).unwrap_or(line).split([' ', '\t', '{', '}', '"']);
    // A command may have been wrapped onto this line, or written in place of its `vrrp_script`.
    let may_be_command = line.contains('"') || line.trim_start().starts_with('-');
    let text = match problem.code {
        "script" => script_message(&problem.text)?,
        "unknown-user" => "the user or group for scripts does not exist, so they are disabled".to_owned(),
        "unknown-keyword" | "undefined" if may_be_command && problem.suggestion.is_none() => return None,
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
        let is_syntax = KEYWORDS.contains(word) || matches!(word, "\"" | "{" | "}");
        // A word that has been masked, escaped or expanded is no longer found in its line.
        let is_from_line = line.contains(word) || word.contains([MASK, '\\']) || line.contains('$');
        is_from_line && !is_path && !is_syntax
    };
    let parts = problem.text.split('`').enumerate();
    let parts: Vec<_> =
        parts.map(|(index, part)| if index % 2 == 1 && may_be_secret(part) { "..." } else { part }).collect();
    let suggestion = problem.suggestion.clone().filter(|word| !may_contain_arguments(word));
    Problem { text: parts.join("`"), suggestion, ..problem.clone() }.to_string()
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Request, read};

    /// Returns the last problem of `line` in a `vrrp_script` block.
    fn problem_of(line: &str) -> Problem {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), format!("vrrp_script db {{\n{line}\n}}\n")).unwrap();
        let problems = read(&Request::offline(file.path())).problems;
        problems.into_iter().rfind(|problem| problem.line == 2).unwrap()
    }

    #[test]
    fn no_part_of_a_value_that_may_be_secret_is_quoted() {
        let lines = [
            "interval https://10.0.0.9/hunter2",
            "interval https://u:x@10.0.0.9/hunter2",
            "interval https://10.0.0.9/hunter2\u{7}",
            "interval REDISCLI_AUTH=hunter2",
            "probe htp://10.0.0.9/hunter2?k=x",
            "probe 10.0.0.9/hunter2",
        ];
        let texts =
            lines.map(problem_of).map(|one| format!("{} {:?}", reply_line(&one), public_message(&one)));
        assert!(texts.iter().all(|text| text.contains("`...`") && !text.contains("hunter2")), "{texts:#?}");
    }

    #[test]
    fn ordinary_values_and_suggested_keywords_are_quoted() {
        for (line, expected) in [
            ("interval stopwatch", "`stopwatch`"),
            ("script \"/bin/true", "missing closing `\"`"),
            ("scirpt /bin/passwd", "did you mean `script`?"),
        ] {
            let text = reply_line(&problem_of(line));
            assert!(text.contains(expected), "{text}");
        }
    }
}
