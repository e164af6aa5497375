//! Formats a tracing event as one line: `(NAME) message key=value ...`.

use std::fmt::{Debug, Write};

use tracing::field::{Field, Visit};
use vrrpd_model::units::any_bytes::readable;

/// Collects the instance name, message and fields of a tracing event or span.
#[derive(Default)]
pub(super) struct Line {
    instance: Option<String>,
    message: String,
    fields: String,
}

impl Line {
    /// The value of the `instance` field, if the tracing event or span has one.
    pub(super) fn into_instance(self) -> Option<String> {
        self.instance
    }

    /// The text of the log line. `span` is the instance name to use if the tracing event has none.
    pub(super) fn text(&self, span: Option<&str>) -> String {
        let prefix = self.instance.as_deref().or(span).map(|name| format!("({name}) ")).unwrap_or_default();
        // Control characters are replaced, so that a configuration or a peer cannot forge log lines or send
        // terminal escapes.
        let clean = |part: &String| readable(part).replace(char::is_control, " ");
        [&prefix, &self.message, &self.fields].map(clean).concat()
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
