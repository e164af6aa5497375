//! The output and exit status of a command that does not start the daemon.

use std::fmt::Display;

use clap::builder::styling::{AnsiColor, Style};
use vrrpd_model::text::visible;

use super::stream::Stream;
use crate::exit::Exit;

/// The prefix of usage errors, which is the same as clap's.
const ERROR_LABEL: &str = "error:";
const ERROR_STYLE: Style = AnsiColor::Red.on_default();

/// The result of a command: its text for stdout and stderr, and its exit status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    pub out: String,
    pub err: String,
    pub status: Exit,
}

impl Outcome {
    /// Creates a successful outcome with `out` on stdout.
    pub(super) fn output(out: String) -> Self {
        Self { out, ..Self::default() }
    }

    /// Creates an outcome with `message` and a newline on stderr. Control characters other than newlines are escaped, because
    /// `message` may quote arguments or a reply of the daemon.
    pub(super) fn error(exit: Exit, message: impl Display) -> Self {
        Self { out: String::new(), err: visible_lines(&message.to_string()), status: exit }
    }

    /// Creates an outcome with exit status 1, and `message` and a newline on stderr.
    pub(crate) fn failure(message: impl Display) -> Self {
        Self::error(Exit::Failure, message)
    }

    /// Creates a usage error, which has exit status 2.
    pub(super) fn usage(message: impl Display) -> Self {
        let message = message.to_string();
        let message = message.strip_prefix(ERROR_LABEL).unwrap_or(&message).trim();
        Self::error(Exit::Usage, format!("{ERROR_LABEL} {message}"))
    }

    /// Writes the text for stdout and stderr, and returns the exit status, which is nonzero if a write fails. Bytes from a
    /// configuration file that are not valid UTF-8 are reproduced unchanged.
    pub fn print(&self) -> Exit {
        let status = Stream::Stdout.print(&self.out, self.status);
        let Some(message) = self.err.strip_prefix(ERROR_LABEL) else {
            return Stream::Stderr.print(&self.err, status);
        };
        let label = Stream::Stderr.terminal().paint(&ERROR_STYLE.bold(), ERROR_LABEL);
        Stream::Stderr.print(&(label + message), status)
    }

    /// Like [`Self::print`], for a reply of the daemon. The output is valid UTF-8, which JSON requires.
    pub(super) fn print_reply(&self) -> Exit {
        let status = Stream::Stdout.status_after(Stream::Stdout.write(self.out.as_bytes()), self.status);
        let terminal = Stream::Stderr.terminal();
        let err: String = self.err.lines().map(|line| terminal.paint(&ERROR_STYLE, line) + "\n").collect();
        Stream::Stderr.print(&err, status)
    }
}

/// Escapes the control characters in each line of `text`, and ends each line with a newline.
pub(super) fn visible_lines(text: &str) -> String {
    text.lines().map(|line| format!("{}\n", visible(line))).collect()
}

/// Prints warnings about the command line to stderr.
pub fn warn(warnings: &[String]) {
    for line in warnings {
        drop(Stream::Stderr.write(visible_lines(line).as_bytes()));
    }
}
