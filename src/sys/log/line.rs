//! Formats a tracing event as one line: `(NAME) message key=value ...`.

use std::fmt::{Debug, Write};

use tracing::field::{Field, Visit};
use vrrpd_model::units::any_bytes::readable;

/// Collects the instance name, message and fields of a tracing event.
#[derive(Default)]
pub(super) struct Line {
    instance: Option<String>,
    message: String,
    fields: String,
}

impl Line {
    /// Clears the buffers for the next event, keeping their allocations.
    pub(super) fn clear(&mut self) {
        self.instance = None;
        self.message.clear();
        self.fields.clear();
    }

    /// Appends the text to `out`; `span` names the instance when the event itself does not.
    pub(super) fn write(&self, span: Option<&str>, out: &mut String) {
        if let Some(name) = self.instance.as_deref().or(span) {
            push_clean(out, &["(", name, ") "]);
        }
        push_clean(out, &[&self.message, &self.fields]);
    }
}

/// Appends text with control characters replaced, so that a configuration or a peer cannot forge log lines or
/// send terminal escapes.
fn push_clean(out: &mut String, parts: &[&str]) {
    for part in parts {
        out.extend(readable(part).chars().map(|c| if c.is_control() { ' ' } else { c }));
    }
}

impl Visit for Line {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        // Writing to a `String` fails only if a `Debug` impl does; the field is then truncated.
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            "instance" => write!(self.instance.get_or_insert_default(), "{value:?}"),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }
}

/// Extracts the `instance` field of a span.
#[derive(Default)]
pub(super) struct InstanceField(pub(super) Option<String>);

impl Visit for InstanceField {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        if field.name() == "instance" {
            self.0 = Some(format!("{value:?}"));
        }
    }
}
