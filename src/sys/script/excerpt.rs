//! The one line of a child's standard error that explains its failure.

/// Maximum number of characters that are logged from a line of a child's standard error.
const SHOWN: usize = 200;

/// Selects one line for the log from a child's standard error of any length.
pub(crate) trait Excerpt: Default {
    /// Feeds in the next bytes of the child's output.
    fn push(&mut self, bytes: &[u8]);
    /// Returns the line of the child's output that was kept for the log, truncated and with control characters escaped.
    fn into_line(self) -> Option<String>;
}

/// Truncates a long line, and escapes control characters, line separators and bidirectional overrides.
pub(super) fn printable(line: &str) -> String {
    let mut shown = String::new();
    for c in line.chars().take(SHOWN) {
        let needs_escape = c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        if needs_escape { shown.extend(c.escape_default()) } else { shown.push(c) }
    }
    if line.chars().nth(SHOWN).is_some() {
        shown.push_str("...");
    }
    shown
}
