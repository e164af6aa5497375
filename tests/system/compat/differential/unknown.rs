//! Checks that vrrpd reports the keywords that keepalived calls unknown.

use std::collections::BTreeSet;

/// A keyword that keepalived reports as unknown.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Unknown {
    pub(crate) line: usize,
    pub(crate) word: String,
}

/// A comparison of the keywords that keepalived and vrrpd report as unknown.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnknownKeywords {
    /// Number of keywords that both keepalived and vrrpd report as unknown.
    pub(crate) named: usize,
    /// Number of extra "unknown keyword" errors that keepalived reports after one mistake, such as an unknown or
    /// misplaced block or an unbalanced brace. vrrpd reports only the mistake itself.
    pub(crate) echoes: usize,
    /// The keywords that keepalived reports as unknown and vrrpd does not.
    pub(crate) missed: Vec<Unknown>,
}

/// A problem that vrrpd reported.
struct Problem {
    line: usize,
    code: String,
    message: String,
}

/// vrrpd's problem codes for mistakes that make keepalived lose track of the block structure.
const BRACES: &[&str] =
    &["missing-brace", "unexpected-brace", "surplus-brace", "unclosed-block", "unclosed-quote"];

/// keepalived 2.4.3's keywords.
const KEYWORDS: &str = include_str!("../../../fixtures/keywords.tsv");

/// Placeholder line number for any line in an included file. It sorts after every line of the main file.
const OTHER_FILE: usize = usize::MAX;

/// Compares keepalived's output with vrrpd's JSON lines for the configuration `text` in `file`.
pub(crate) fn compare(theirs: &str, ours: &str, file: &str, text: &str) -> UnknownKeywords {
    let ours: Vec<Problem> = ours.lines().filter_map(parse_problem).collect();
    let mut outcome = UnknownKeywords::default();
    for unknown in unknown(theirs, file) {
        if ours.iter().any(|problem| problem.message.contains(&format!("`{}`", unknown.word))) {
            outcome.named += 1;
        } else if is_echo(&unknown, &ours, text) {
            outcome.echoes += 1;
        } else {
            outcome.missed.push(unknown);
        }
    }
    outcome
}

/// Extracts the unknown keywords from keepalived's output, without braces and without the repeats of later
/// passes.
fn unknown(text: &str, file: &str) -> BTreeSet<Unknown> {
    let found = text.lines().filter_map(|line| {
        let (location, rest) = line.split_once(") Unknown keyword '")?;
        let word = rest.strip_suffix('\'')?;
        let (path, line) = location.strip_prefix('(')?.split_once("Line ")?;
        let is_main_file = path.is_empty() || path.starts_with(file);
        Some(Unknown {
            line: if is_main_file { line.parse().ok()? } else { OTHER_FILE },
            word: word.to_owned(),
        })
    });
    found.filter(|unknown| !["{", "}"].contains(&unknown.word.as_str())).collect()
}

fn parse_problem(line: &str) -> Option<Problem> {
    let value: serde_json::Value = serde_json::from_str(line).ok()?;
    Some(Problem {
        line: usize::try_from(value["line"].as_u64().unwrap_or(0)).ok()?,
        code: value["code"].as_str()?.to_owned(),
        message: value["message"].as_str()?.to_owned(),
    })
}

fn is_echo(unknown: &Unknown, ours: &[Problem], text: &str) -> bool {
    ours.iter().any(|problem| match problem.code.as_str() {
        code if BRACES.contains(&code) => problem.line <= unknown.line,
        "unknown-keyword" | "misplaced-keyword" => {
            let inside = block_at(text, problem.line).contains(&unknown.line);
            inside || follows_block(unknown, problem, text) && is_keyword_or_value(&unknown.word)
        }
        _ => false,
    })
}

/// Returns whether a keyword that keepalived rejects comes after a block that it does not know.
///
/// keepalived takes that block's `}` as the end of the enclosing block, and so misreads the keywords that follow.
fn follows_block(unknown: &Unknown, problem: &Problem, text: &str) -> bool {
    let opens = text.lines().nth(problem.line.saturating_sub(1)).is_some_and(|line| line.contains('{'));
    unknown.line == OTHER_FILE || (opens && problem.line < unknown.line)
}

/// Returns whether `word` is a keyword of some block, or a value such as an address.
fn is_keyword_or_value(word: &str) -> bool {
    let keyword = KEYWORDS.lines().any(|row| row.split('\t').nth(1) == Some(word));
    keyword || word.contains(|c: char| c.is_ascii_digit())
}

/// Returns the line range of the `{ }` block that opens at `line` of a configuration, or just `line` if none does.
fn block_at(text: &str, line: usize) -> std::ops::RangeInclusive<usize> {
    let mut depth = 0_usize;
    for (index, content) in text.lines().enumerate().skip(line.saturating_sub(1)) {
        for letter in content.chars() {
            match letter {
                '{' => depth += 1,
                '}' if depth <= 1 => return line..=index + 1,
                '}' => depth -= 1,
                _ => {}
            }
        }
        if depth == 0 && index + 1 > line {
            return line..=line;
        }
    }
    line..=text.lines().count()
}
