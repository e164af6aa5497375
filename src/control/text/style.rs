//! How text output is presented: with or without color, and wrapped to which width.

use std::borrow::Cow;

use anstyle::AnsiColor;
use vrrpd_model::text::visible;

use crate::api::Verdict;

/// The capabilities of the terminal or pipe that receives text output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Style {
    color: bool,
    width: Option<usize>,
}

/// The meaning of a piece of text, which determines its color.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tone {
    Plain,
    Heading,
    Good,
    Standby,
    Warning,
    Critical,
}

impl Tone {
    /// Returns the tone for the state of an instance, check, BFD session or server, as named in JSON.
    pub(crate) fn of_state(state: &str) -> Self {
        match state {
            "master" | "up" | "passing" | "running" => Self::Good,
            "backup" => Self::Standby,
            "drained" | "inhibited" | "disabled" | "retrying" => Self::Warning,
            "fault" | "down" | "missing" | "failing" | "failed" | "stop_failed" => Self::Critical,
            _ => Self::Plain,
        }
    }

    pub(crate) fn of_verdict(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Ok => Self::Good,
            Verdict::Warning => Self::Warning,
            Verdict::Critical => Self::Critical,
        }
    }
}

impl Style {
    /// Returns the style for text that will be indented by `columns`.
    pub(super) fn indented(self, columns: usize) -> Self {
        Self { width: self.width.map(|width| width.saturating_sub(columns)), ..self }
    }

    /// No color and no wrapping, for pipes and files.
    pub const PLAIN: Self = Self { color: false, width: None };

    /// Creates a style. Sentences are wrapped to `width` columns, and tables are fitted to it where possible.
    pub fn new(color: bool, width: Option<usize>) -> Self {
        Self { color, width }
    }

    /// Returns the number of columns of the terminal, or `None` for a pipe or file.
    pub(super) fn width(self) -> Option<usize> {
        self.width
    }

    /// Formats `prefix` and the escaped `text` as lines that fit the width. Further lines are indented by the
    /// length of `prefix`. A word that is longer than a line is not split.
    pub(crate) fn wrap(self, prefix: &str, text: &str) -> String {
        let Some(width) = self.width else { return format!("{prefix}{text}\n") };
        let indent = prefix.chars().count();
        let (mut lines, mut column) = (prefix.to_owned(), indent);
        for (index, word) in text.split(' ').enumerate() {
            let length = word.chars().count();
            if index > 0 && column + 1 + length > width {
                lines.push('\n');
                lines.extend(std::iter::repeat_n(' ', indent));
                column = indent;
            } else if index > 0 {
                lines.push(' ');
                column += 1;
            }
            lines.push_str(word);
            column += length;
        }
        lines + "\n"
    }

    /// Escapes and wraps `text` after an indented label, such as `Action:`.
    pub(super) fn field(self, label: &str, text: &str) -> String {
        self.wrap(&format!("  {:<9}", format!("{label}:")), &visible(text))
    }

    /// Escapes and wraps a sentence, and ends it with a period and a newline.
    pub(crate) fn sentence(self, text: &str) -> String {
        self.wrap("", &format!("{}.", visible(text.trim_end_matches('.'))))
    }

    /// Colors `text`, which must already be escaped.
    pub(crate) fn paint(self, tone: Tone, text: &str) -> Cow<'_, str> {
        let style = match tone {
            _ if !self.color || text.is_empty() => return Cow::Borrowed(text),
            Tone::Plain => return Cow::Borrowed(text),
            Tone::Heading => anstyle::Style::new().bold(),
            Tone::Good => AnsiColor::Green.on_default(),
            Tone::Standby => AnsiColor::Cyan.on_default(),
            Tone::Warning => AnsiColor::Yellow.on_default().bold(),
            Tone::Critical => AnsiColor::Red.on_default().bold(),
        };
        Cow::Owned(format!("{style}{text}{style:#}"))
    }
}
