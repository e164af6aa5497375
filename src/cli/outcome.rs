//! The output and exit status of a command that does not start the daemon.

use std::fmt::Display;
use std::io::{self, Write};

use crate::exit::Exit;
use vrrpd_model::text::visible;
use vrrpd_model::units::any_bytes::bytes_of;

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

    /// Creates an outcome with `message` and a newline on stderr.
    pub(super) fn error(exit: Exit, message: impl Display) -> Self {
        Self { out: String::new(), err: format!("{message}\n"), status: exit }
    }

    /// Creates an outcome with exit status 1, and `message` and a newline on stderr.
    pub(crate) fn failure(message: impl Display) -> Self {
        Self::error(Exit::Failure, message)
    }

    /// Creates a usage error. Control characters are escaped, because `message` may quote arguments.
    pub(super) fn usage(message: impl Display) -> Self {
        Self::error(Exit::Usage, visible(message.to_string().trim_end()))
    }

    /// Writes the text for stdout and stderr as valid UTF-8, which JSON requires, and returns the exit status.
    pub fn print_utf8(&self) -> Exit {
        // Write errors are ignored, as in `print`.
        drop(io::stdout().write_all(self.out.as_bytes()));
        drop(io::stderr().write_all(self.err.as_bytes()));
        self.status
    }

    /// Writes the text for stdout and stderr, and returns the exit status. Bytes from a configuration file that are not valid
    /// UTF-8 are reproduced unchanged.
    pub fn print(&self) -> Exit {
        print(&mut io::stdout().lock(), &self.out);
        print(&mut io::stderr().lock(), &self.err);
        self.status
    }
}

/// Prints warnings about the command line to stderr.
pub fn warn(warnings: &[String]) {
    for line in warnings {
        print(&mut io::stderr(), &format!("{line}\n"));
    }
}

/// Writes and flushes `text`. Errors are ignored, because a closed pipe (`| head`) or a full disk must not
/// cause a panic.
pub(super) fn print(to: &mut dyn Write, text: &str) {
    if to.write_all(&bytes_of(text)).is_ok() {
        drop(to.flush());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_closed_pipe_does_not_cause_a_panic() {
        let (reader, mut writer) = io::pipe().unwrap();
        drop(reader);
        print(&mut writer, "text\n");
    }
}
