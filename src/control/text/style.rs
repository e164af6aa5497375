//! How text output is presented: with or without color, and wrapped to which width.

use anstyle::AnsiColor;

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

impl Style {
    /// No color and no wrapping, for pipes and files.
    pub const PLAIN: Self = Self { color: false, width: None };

    /// Creates a style. Sentences are wrapped to `width` columns; table rows are never wrapped.
    pub fn new(color: bool, width: Option<usize>) -> Self {
        Self { color, width }
    }

    /// Colors `text`, which must already be escaped.
    pub(crate) fn paint(self, tone: Tone, text: &str) -> String {
        let style = match tone {
            _ if !self.color || text.is_empty() => anstyle::Style::new(),
            Tone::Plain => anstyle::Style::new(),
            Tone::Heading => anstyle::Style::new().bold(),
            Tone::Good => AnsiColor::Green.on_default(),
            Tone::Standby => AnsiColor::Cyan.on_default(),
            Tone::Warning => AnsiColor::Yellow.on_default().bold(),
            Tone::Critical => AnsiColor::Red.on_default().bold(),
        };
        format!("{style}{text}{style:#}")
    }
}
