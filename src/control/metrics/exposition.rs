//! A writer for the Prometheus text exposition format, version 0.0.4.

use std::fmt::{Display, Write};

/// The HTTP content type of the Prometheus text format.
pub(crate) const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The Prometheus metric type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Gauge,
    Counter,
    Histogram,
}

/// A metrics page under construction.
#[derive(Debug, Default)]
pub(super) struct Exposition {
    into_text: String,
}

/// A writer for one metric family. The format requires all samples of a family to be adjacent.
pub(super) struct Family<'e> {
    text: &'e mut String,
    name: &'static str,
    kind: Kind,
    help: &'static str,
    has_begun: bool,
}

/// Label names and values of one sample.
pub(super) type Labels<'l> = &'l [(&'static str, &'l str)];

impl Exposition {
    /// Starts a metric family. Its `HELP` and `TYPE` lines are only written if it gets a sample.
    pub(super) fn family(&mut self, name: &'static str, kind: Kind, help: &'static str) -> Family<'_> {
        Family { text: &mut self.into_text, name, kind, help, has_begun: false }
    }

    /// Writes a metric family that has one sample and no labels.
    pub(super) fn single(&mut self, name: &'static str, kind: Kind, help: &'static str, value: impl Display) {
        self.family(name, kind, help).sample(&[], value);
    }

    pub(super) fn into_text(self) -> String {
        self.into_text
    }
}

impl Family<'_> {
    pub(super) fn sample(&mut self, labels: Labels<'_>, value: impl Display) {
        self.sample_with_suffix("", labels, value);
    }

    /// Writes a sample whose name has a suffix, such as a histogram's `_bucket`.
    pub(super) fn sample_with_suffix(&mut self, suffix: &str, labels: Labels<'_>, value: impl Display) {
        let (name, text) = (self.name, &mut *self.text);
        if !std::mem::replace(&mut self.has_begun, true) {
            let kind = match self.kind {
                Kind::Gauge => "gauge",
                Kind::Counter => "counter",
                Kind::Histogram => "histogram",
            };
            // Writing to a string cannot fail.
            let _ = writeln!(text, "# HELP {name} {}\n# TYPE {name} {kind}", self.help);
        }
        text.push_str(name);
        text.push_str(suffix);
        for (index, (label, value)) in labels.iter().enumerate() {
            text.push(if index == 0 { '{' } else { ',' });
            text.push_str(label);
            text.push_str("=\"");
            escape(value, text);
            text.push('"');
        }
        let _ = writeln!(text, "{}{value}", if labels.is_empty() { " " } else { "} " });
    }
}

fn escape(value: &str, text: &mut String) {
    for character in value.chars() {
        match character {
            '\\' => text.push_str("\\\\"),
            '"' => text.push_str("\\\""),
            '\n' => text.push_str("\\n"),
            _ => text.push(character),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_values_are_escaped() {
        let mut page = Exposition::default();
        let mut family = page.family("x_info", Kind::Gauge, "What it is.");
        family.sample(&[("name", "a\"} 7\nx\\"), ("vrid", "5")], 1);
        family.sample(&[], 0.25);
        let _silent = page.family("y", Kind::Gauge, "Without samples.");
        let expected = "# HELP x_info What it is.\n# TYPE x_info gauge\nx_info{name=\"a\\\"} 7\\nx\\\\\",vrid=\"5\"} 1\nx_info 0.25\n";
        assert_eq!(page.into_text(), expected);
    }
}
