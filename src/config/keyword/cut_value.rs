//! Warns when `!` or `#` starts a comment inside a `probe` or a value of a `vrrp_service` or `vrrp_takeover` block, as
//! in `password Str0ng!pass`.

use crate::context::Context;
use crate::problem_kind::ProblemKind;
use crate::text::{Lines, Word};
use crate::tree::Statement;

/// The characters that start a comment.
const COMMENT: [char; 2] = ['!', '#'];
/// Keywords whose value is free text. The entries of `params` are free text too.
const TEXT_KEYWORDS: [&str; 6] = ["agent", "user", "password_file", "ca_file", "cert_file", "key_file"];

/// Warns about each value in `block` and its nested blocks that a `!` or `#` comment cuts short. This runs
/// before the block is parsed, because any problem reported during parsing makes the block invalid.
pub(super) fn check(block: &Statement, context: &mut Context<'_>) {
    for statement in block.children() {
        check(statement, context);
        if block.keyword() == "params" || TEXT_KEYWORDS.contains(&statement.keyword()) {
            check_line(&statement.words, context);
        }
    }
}

/// Warns if a `!` or `#` comment cuts the last of `words` short. The first word is the keyword.
pub(super) fn check_line(words: &[Word], context: &mut Context<'_>) {
    if let [name, value, ..] = words
        && words.last().is_some_and(|last| is_cut(last, context.lines))
    {
        context.problems.add(value.position, ProblemKind::CutValue { name: name.to_string() });
    }
}

/// Whether a `!` or `#` comment cuts `word` short, either on the word's own line or in a `$NAME=value`
/// definition that the word uses.
fn is_cut(word: &Word, lines: &Lines) -> bool {
    let Some(written) = lines.physical(word.position).and_then(|line| line.text.get(line.byte..)) else {
        return false;
    };
    let written = first_word(written);
    let mut names = written.split('$').skip(1).filter_map(|reference| {
        reference.trim_start_matches('{').split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next()
    });
    has_unquoted_comment(written) || names.any(|name| is_definition_cut(name, lines))
}

fn is_definition_cut(name: &str, lines: &Lines) -> bool {
    let start = format!("${name}=");
    let mut values = lines.physical_lines().filter_map(|line| line.split_once(&start));
    values.any(|(before, value)| !before.contains(COMMENT) && has_unquoted_comment(first_word(value)))
}

fn first_word(text: &str) -> &str {
    text.split_ascii_whitespace().next().unwrap_or_default()
}

fn has_unquoted_comment(word: &str) -> bool {
    word.split('"').next().is_some_and(|unquoted| unquoted.contains(COMMENT))
}

#[cfg(test)]
mod tests {
    use crate::tests::{VALID, on_fake_host};

    const FILE: &str = "
vrrp_service fs {
    agent /bin/check
    params {
        device VALUE
    }
    interval 5#seconds
}
vrrp_takeover VI_1 {
    services { fs }
    lease {
        etcd http://127.0.0.1:2379
        on_store_loss release
        user USER
        password_file /key
    }
}
";

    /// Returns the keyword or parameter named in each warning about a truncated value. Asserts that no
    /// message reveals the secret `s3c`.
    fn warned(text: &str) -> Vec<String> {
        let (reading, printed) = on_fake_host(&(VALID.replace("@@", "") + text));
        assert!(!format!("{:?}", reading.problems).contains("s3c"), "{:?}", reading.problems);
        assert_eq!(reading.exit_status(), 0, "{printed}");
        assert!(reading.problems.iter().all(|problem| problem.code == "cut-value"), "{printed}");
        reading.problems.iter().map(|problem| problem.text.split('`').nth(1).unwrap().to_owned()).collect()
    }

    #[test]
    fn a_value_that_a_comment_cuts_is_named_but_not_shown() {
        for value in ["s3c!ret", "s3c#ret", "s3c!", r"s3c\!ret", "'s3c#ret'", "$CUT", "x${CUT}", "$WHOLE!s3c"]
        {
            let text = format!("$CUT=s3c!ret\n$WHOLE=a\n{FILE}");
            assert_eq!(warned(&text.replace("VALUE", value)), ["device"], "{value}");
            assert_eq!(warned(&text.replace("USER", value)), ["user"], "{value}");
        }
    }

    #[test]
    fn quoted_values_and_separate_comments_cause_no_warning() {
        for value in
            ["\"s3c!ret\"", "\"s3c #ret\"", "s3c # note", "s3c\t!note", "\"s3c\"# note", "$QUOTED", "$NOTED"]
        {
            let text = format!("$QUOTED=\"s3c!ret\"\n$NOTED=s3c # note\n{FILE}");
            assert_eq!(warned(&text.replace("VALUE", value)), [""; 0], "{value}");
        }
    }

    #[test]
    fn the_parameters_of_a_fence_agent_are_checked() {
        let text = FILE.replace("    lease {", "fence node1 {\nparams {\npassword s3c!ret\n}\n}\nlease {");
        let (_, printed) = on_fake_host(&(VALID.replace("@@", "") + &text));
        assert!(
            printed.contains("warning: the value of `password`") && !printed.contains("s3c"),
            "{printed}"
        );
    }
}
