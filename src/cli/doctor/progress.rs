//! Shows on a terminal how long `vrrpd doctor` has listened.

use std::time::Duration;

use crate::cli::stream::Stream;

/// One line on stderr that is overwritten as time passes.
pub(super) struct Progress {
    total: Duration,
    is_enabled: bool,
    line: String,
}

impl Progress {
    pub(super) fn new(total: Duration, is_enabled: bool) -> Self {
        Self { total, is_enabled: is_enabled && !total.is_zero(), line: String::new() }
    }

    pub(super) fn show(&mut self, elapsed: Duration) {
        let total = self.total.as_millis().div_ceil(1000);
        let line = format!("Listening for adverts: {}s of {total}s", elapsed.min(self.total).as_secs());
        if self.is_enabled && line != self.line {
            write(&format!("\r{line}"));
            self.line = line;
        }
    }

    pub(super) fn erase(self) {
        if !self.line.is_empty() {
            write(&format!("\r{}\r", " ".repeat(self.line.len())));
        }
    }
}

/// Progress is optional, so a failed write is not an error.
fn write(text: &str) {
    drop(Stream::Stderr.write(text.as_bytes()));
}
