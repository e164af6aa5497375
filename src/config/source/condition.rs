//! `@ID` and `@^ID` before a line. Besides the id that a daemon was started with, `vrrpd` always is one of ours: so a file can
//! hold what keepalived passes over.

use crate::text::is_blank;

/// The id that every vrrpd has.
const OURS: &str = "vrrpd";

/// What a condition says about its line.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Judged {
    /// No condition, or one that holds: the line starts at this byte.
    Kept(usize),
    /// The line is not for this configuration id.
    Dropped,
}

/// Judges the prefix of `line`; only one prefix is looked at.
pub(super) fn judge(line: &str, config_id: &str) -> Judged {
    let start = line.len() - line.trim_start_matches(is_blank).len();
    let Some(condition) = line[start..].strip_prefix('@') else { return Judged::Kept(start) };
    let (negated, id) = match condition.strip_prefix('^') {
        Some(id) => (true, id),
        None => (false, condition),
    };
    let word = id.split(is_blank).next().unwrap_or_default();
    let rest = &id[word.len()..];
    let is_ours = word == config_id || word == OURS;
    if is_ours == negated || rest.trim_matches(is_blank).is_empty() {
        return Judged::Dropped;
    }
    Judged::Kept(line.len() - rest.trim_start_matches(is_blank).len())
}

/// A line without its condition, whether that holds or not.
pub(super) fn behind(line: &str) -> &str {
    let line = line.trim_start_matches(is_blank);
    if !line.starts_with('@') {
        return line;
    }
    line.split_once(is_blank).map_or("", |(_, rest)| rest.trim_start_matches(is_blank))
}

/// The id that a line names, before itself or in the value of a definition.
pub(super) fn ids(line: &str) -> Option<&str> {
    let line = line.trim_start_matches(is_blank);
    let value =
        if line.starts_with('$') { line.split_once('=')?.1.trim_start_matches(is_blank) } else { line };
    let condition = value.strip_prefix('@')?;
    condition.strip_prefix('^').unwrap_or(condition).split(is_blank).next().filter(|id| !id.is_empty())
}

#[cfg(test)]
mod tests {
    use super::{Judged, judge};

    #[test]
    fn the_whole_id_must_match() {
        let cases = [
            ("  priority 1", Judged::Kept(2)),
            ("@node1 priority 1", Judged::Kept(7)),
            ("  @node1 \t x", Judged::Kept(11)),
            ("@node x", Judged::Dropped),
            ("@^node1 x", Judged::Dropped),
            ("@^node2 x", Judged::Kept(8)),
            ("@ x", Judged::Dropped),
            ("@^ x", Judged::Kept(3)),
            ("@node1", Judged::Dropped),
            ("@vrrpd x", Judged::Kept(7)),
            ("@^vrrpd x", Judged::Dropped),
        ];
        for (line, want) in cases {
            assert_eq!(judge(line, "node1"), want, "{line}");
        }
    }
}
