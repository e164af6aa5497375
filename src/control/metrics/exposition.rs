//! A writer for the Prometheus text exposition format, version 0.0.4.

use std::fmt::{Display, Write};

use vrrpd_model::text::visible;

/// The HTTP content type of the Prometheus text format.
pub(crate) const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// A metrics page under construction.
#[derive(Debug, Default)]
pub(super) struct Exposition {
    text: String,
}

/// A writer for one metric family. The format requires all samples of a family to be adjacent.
pub(super) struct Family<'e> {
    text: &'e mut String,
    name: &'static str,
    /// The `HELP` and `TYPE` lines of a metric family. They are written before its first sample, and the
    /// string is then empty.
    header: String,
}

/// Label names and values of one sample.
pub(super) type Labels<'l> = &'l [(&'static str, &'l str)];

/// The labels of one instance, rendered once for all of its samples.
pub(super) struct LabelSet(String);

impl LabelSet {
    pub(super) fn new(labels: Labels<'_>) -> Self {
        let mut text = String::new();
        write_labels(labels, &mut text);
        Self(text)
    }
}

impl Exposition {
    /// Starts a metric family of the Prometheus type `kind`. A family without samples is omitted.
    pub(super) fn family(&mut self, name: &'static str, kind: &str, help: &str) -> Family<'_> {
        Family { text: &mut self.text, name, header: format!("# HELP {name} {help}\n# TYPE {name} {kind}\n") }
    }

    pub(super) fn gauge(&mut self, name: &'static str, help: &str) -> Family<'_> {
        self.family(name, "gauge", help)
    }

    pub(super) fn counter(&mut self, name: &'static str, help: &str) -> Family<'_> {
        self.family(name, "counter", help)
    }

    pub(super) fn into_text(self) -> String {
        self.text
    }
}

impl Family<'_> {
    pub(super) fn sample(&mut self, labels: Labels<'_>, value: impl Display) {
        self.sample_with_suffix("", labels, value);
    }

    /// Writes a sample whose name has a suffix, such as a histogram's `_bucket`.
    pub(super) fn sample_with_suffix(&mut self, suffix: &str, labels: Labels<'_>, value: impl Display) {
        self.write_name();
        self.text.push_str(suffix);
        write_labels(labels, self.text);
        self.write_value(value);
    }

    pub(super) fn sample_of(&mut self, labels: &LabelSet, value: impl Display) {
        self.write_name();
        self.text.push_str(&labels.0);
        self.write_value(value);
    }

    fn write_name(&mut self) {
        if !self.header.is_empty() {
            self.text.push_str(&std::mem::take(&mut self.header));
        }
        self.text.push_str(self.name);
    }

    fn write_value(&mut self, value: impl Display) {
        // Writing to a string cannot fail.
        let _ = write!(self.text, "{value}");
        self.text.push('\n');
    }
}

/// Appends the labels of a sample and the space before its value.
fn write_labels(labels: Labels<'_>, text: &mut String) {
    let mut separator = "{";
    for (label, value) in labels {
        text.push_str(std::mem::replace(&mut separator, "\","));
        text.push_str(label);
        text.push_str("=\"");
        escape(value, text);
    }
    text.push_str(if labels.is_empty() { " " } else { "\"} " });
}

/// Appends a label value. The format allows control characters, but `vrrpd metrics` and curl print them on a terminal.
fn escape(value: &str, text: &mut String) {
    if value.bytes().all(|byte| matches!(byte, b' '..=b'~') && byte != b'\\' && byte != b'"') {
        return text.push_str(value);
    }
    text.push_str(&visible(value).replace('\\', "\\\\").replace('"', "\\\""));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_values_are_escaped() {
        let mut page = Exposition::default();
        let mut family = page.gauge("x_info", "What it is.");
        family.sample(&[("name", "a\"} 7\n\x1b\u{202e}x\\"), ("vrid", "5")], 1);
        family.sample(&[], 0.25);
        let _silent = page.gauge("y", "Without samples.");
        let expected = "# HELP x_info What it is.\n# TYPE x_info gauge\nx_info{name=\"a\\\"} 7\\\\x0a\\\\x1b\\\\u{202e}x\\\\\",vrid=\"5\"} 1\nx_info 0.25\n";
        assert_eq!(page.into_text(), expected);
    }
}
