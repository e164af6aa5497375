//! Renders help texts for the terminal, and wraps other prose to its width.

use clap::builder::StyledStr;

use super::stream::Terminal;

/// Renders a help text from clap. clap wraps descriptions, but not usage lines, so those are wrapped here.
pub(super) fn render(help: &StyledStr, terminal: Terminal) -> String {
    let text = if terminal.color { help.ansi().to_string() } else { help.to_string() };
    text.lines().map(|line| wrap(line.trim_end(), indent_of(line) + 4, terminal.text_width())).collect()
}

/// Breaks `line` at spaces into lines of at most `width` columns, each with a newline. Continuation lines are indented by
/// `indent` spaces. A long word is indented less, but never split.
pub(super) fn wrap(line: &str, indent: usize, width: usize) -> String {
    let mut text = String::new();
    let (mut column, mut has_word) = (0, false);
    for piece in line.split_inclusive(' ') {
        let word = piece.trim_end();
        if !word.is_empty() && column + columns_of(word) > width {
            text.truncate(text.trim_end().len());
            if has_word {
                text.push('\n');
                column = indent;
            }
            column = column.min(width.saturating_sub(columns_of(word)));
            text.extend(std::iter::repeat_n(' ', column));
        }
        text.push_str(piece);
        column += columns_of(piece);
        has_word |= !word.is_empty();
    }
    text + "\n"
}

fn indent_of(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// Counts the characters of `text`, without those of color sequences.
fn columns_of(text: &str) -> usize {
    let mut parts = text.split('\x1b');
    let plain = parts.next().unwrap_or_default();
    let styled = parts.map(|part| part.split_once('m').map_or(part, |(_, rest)| rest));
    styled.chain([plain]).map(|part| part.chars().count()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_broken_at_spaces_and_colors_have_no_width() {
        assert_eq!(wrap("  one  two three", 4, 10), "  one  two\n    three\n");
        assert_eq!(wrap("\x1b[1mone\x1b[0m two", 0, 7), "\x1b[1mone\x1b[0m two\n");
        assert_eq!(wrap("unbreakable word", 4, 6), "unbreakable\n  word\n");
        assert_eq!(wrap("    long", 4, 6), "  long\n");
        assert_eq!(wrap("", 4, 6), "\n");
    }
}
