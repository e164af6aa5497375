//! Conditional lines, which start with `@ID` or `@^ID`. The ID `vrrpd` always matches, in addition to the
//! node's configuration ID, so a file can contain lines that keepalived ignores.

use crate::text::is_blank;

/// The ID that always matches in an `@ID` condition: vrrpd reads a line that starts with `@vrrpd`, and
/// keepalived skips it.
const VRRPD_ID: &str = "vrrpd";

/// Evaluates the `@ID` condition at the start of `line`. A line has at most one condition.
///
/// Returns the byte offset of the line's content, or `None` if the condition does not match or nothing follows it.
pub(super) fn evaluate(line: &str, config_id: &str, has_explicit_id: bool) -> Option<usize> {
    let start = line.len() - line.trim_start_matches(is_blank).len();
    let Some(condition) = line[start..].strip_prefix('@') else { return Some(start) };
    let (negated, id) = match condition.strip_prefix('^') {
        Some(id) => (true, id),
        None => (false, condition),
    };
    let word = id.split(is_blank).next().unwrap_or_default();
    let rest = &id[word.len()..];
    // keepalived documents a bare `@^` as the opposite of a bare `@`, but applies it with `-i` too.
    let matches_any_id = word.is_empty() && has_explicit_id && !negated;
    let matches_id = word == config_id || word == VRRPD_ID || matches_any_id;
    if matches_id == negated || rest.trim_matches(is_blank).is_empty() {
        return None;
    }
    Some(line.len() - rest.trim_start_matches(is_blank).len())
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

/// Returns the ID of the node for which the condition at the start of `line` selects or omits something.
pub(super) fn named_node(line: &str) -> Option<&str> {
    if !line.trim_start_matches(is_blank).starts_with('@') || strip(line).is_empty() {
        return None;
    }
    id_of(line).filter(|id| *id != VRRPD_ID)
}

#[cfg(test)]
mod tests {
    use super::evaluate;

    #[test]
    fn the_whole_id_must_match() {
        let cases = [
            ("  priority 1", Some(2)),
            ("@node1 priority 1", Some(7)),
            ("  @node1 \t x", Some(11)),
            ("@node x", None),
            ("@^node1 x", None),
            ("@^node2 x", Some(8)),
            ("@ x", None),
            ("@^ x", Some(3)),
            ("@node1", None),
            ("@vrrpd x", Some(7)),
            ("@^vrrpd x", None),
        ];
        for (line, want) in cases {
            assert_eq!(evaluate(line, "node1", false), want, "{line}");
        }
    }

    #[test]
    fn a_bare_condition_matches_an_explicit_id() {
        for (line, want) in
            [("@ x", Some(2)), ("@\tx", Some(2)), ("@^ x", Some(3)), ("@", None), ("@node x", None)]
        {
            assert_eq!(evaluate(line, "node1", true), want, "{line}");
        }
    }
}
