//! Conditional lines, which start with `@ID` or `@^ID`. The ID `vrrpd` always matches, in addition to the
//! node's configuration ID, so a file can contain lines that keepalived ignores.

use crate::text::is_blank;

/// The ID that always matches in an `@ID` condition: vrrpd reads a line that starts with `@vrrpd`, and
/// keepalived skips it.
const VRRPD_ID: &str = "vrrpd";

/// The result of evaluating the `@ID` condition at the start of a line.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Evaluation {
    /// The line has no `@ID` condition, or one that matches. Its content starts at this byte offset.
    Kept(usize),
    /// The line's `@ID` condition does not match, or nothing follows it.
    Dropped,
}

/// Evaluates the `@ID` condition at the start of `line`. A line has at most one condition.
pub(super) fn evaluate(line: &str, config_id: &str) -> Evaluation {
    let start = line.len() - line.trim_start_matches(is_blank).len();
    let Some(condition) = line[start..].strip_prefix('@') else { return Evaluation::Kept(start) };
    let (negated, id) = match condition.strip_prefix('^') {
        Some(id) => (true, id),
        None => (false, condition),
    };
    let word = id.split(is_blank).next().unwrap_or_default();
    let rest = &id[word.len()..];
    let matches_id = word == config_id || word == VRRPD_ID;
    if matches_id == negated || rest.trim_matches(is_blank).is_empty() {
        return Evaluation::Dropped;
    }
    Evaluation::Kept(line.len() - rest.trim_start_matches(is_blank).len())
}

/// Returns `line` without its `@ID` condition, whether the condition matches or not.
pub(super) fn strip(line: &str) -> &str {
    let line = line.trim_start_matches(is_blank);
    if !line.starts_with('@') {
        return line;
    }
    line.split_once(is_blank).map_or("", |(_, rest)| rest.trim_start_matches(is_blank))
}

/// Returns the ID in the `@ID` condition at the start of a line or of a `$NAME` definition's value.
pub(super) fn id_of(line: &str) -> Option<&str> {
    let line = line.trim_start_matches(is_blank);
    let value =
        if line.starts_with('$') { line.split_once('=')?.1.trim_start_matches(is_blank) } else { line };
    let condition = value.strip_prefix('@')?;
    condition.strip_prefix('^').unwrap_or(condition).split(is_blank).next().filter(|id| !id.is_empty())
}

#[cfg(test)]
mod tests {
    use super::{Evaluation, evaluate};

    #[test]
    fn the_whole_id_must_match() {
        let cases = [
            ("  priority 1", Evaluation::Kept(2)),
            ("@node1 priority 1", Evaluation::Kept(7)),
            ("  @node1 \t x", Evaluation::Kept(11)),
            ("@node x", Evaluation::Dropped),
            ("@^node1 x", Evaluation::Dropped),
            ("@^node2 x", Evaluation::Kept(8)),
            ("@ x", Evaluation::Dropped),
            ("@^ x", Evaluation::Kept(3)),
            ("@node1", Evaluation::Dropped),
            ("@vrrpd x", Evaluation::Kept(7)),
            ("@^vrrpd x", Evaluation::Dropped),
        ];
        for (line, want) in cases {
            assert_eq!(evaluate(line, "node1"), want, "{line}");
        }
    }
}
