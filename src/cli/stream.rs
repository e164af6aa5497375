//! The standard output and error streams: what their terminal supports, and writes that report their errors.

use std::env;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::os::fd::AsFd;

use terminal_size::{Width, terminal_size_of};
use vrrpd_control::text::Style;
use vrrpd_model::units::any_bytes::bytes_of;

use crate::exit::Exit;

/// Width of help texts and explanations in a pipe or file.
const DEFAULT_WIDTH: usize = 80;
/// Limits on the width of help texts and explanations. Longer lines are hard to read.
const MIN_WIDTH: usize = 20;
const MAX_WIDTH: usize = 120;

/// What the destination of a stream can display. The default describes a pipe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Terminal {
    pub(super) color: bool,
    /// The number of columns, if it is known.
    pub(super) width: Option<usize>,
}

impl Terminal {
    /// Returns the width to which help texts and explanations are wrapped.
    pub(super) fn text_width(self) -> usize {
        self.width.map_or(DEFAULT_WIDTH, |width| width.clamp(MIN_WIDTH, MAX_WIDTH))
    }

    /// Applies `style` to `text`, if color is enabled.
    pub(super) fn paint(self, style: &clap::builder::styling::Style, text: &str) -> String {
        if self.color { format!("{style}{text}{style:#}") } else { text.to_owned() }
    }
}

/// One of the process's two output streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stream {
    Stdout,
    Stderr,
}

impl Stream {
    pub(super) fn is_terminal(self) -> bool {
        match self {
            Self::Stdout => io::stdout().is_terminal(),
            Self::Stderr => io::stderr().is_terminal(),
        }
    }

    /// Detects color support and width from the stream and from `NO_COLOR`, `TERM` and `COLUMNS`.
    pub(super) fn terminal(self) -> Terminal {
        let size = match self {
            Self::Stdout => terminal_size_of(io::stdout()),
            Self::Stderr => terminal_size_of(io::stderr()),
        };
        let columns = env::var("COLUMNS").ok().and_then(|text| text.parse().ok()).filter(|width| *width > 0);
        let is_wanted = is_color_wanted(env::var_os("NO_COLOR").as_deref(), env::var_os("TERM").as_deref());
        Terminal {
            color: is_wanted && self.is_terminal(),
            width: columns.or(size.map(|(Width(width), _)| width.into())),
        }
    }

    /// Returns the style of `status`, `why`, `nodes` and `watch`. In a pipe their lines are never wrapped, so that `grep` finds them.
    pub(super) fn style(self) -> Style {
        let terminal = self.terminal();
        Style::new(terminal.color, terminal.width.filter(|_| self.is_terminal()))
    }

    /// Writes `bytes` without buffering.
    pub(super) fn write(self, bytes: &[u8]) -> io::Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        // The handles of the standard library ignore EBADF, so use a duplicate of the descriptor.
        let mut file = File::from(match self {
            Self::Stdout => io::stdout().as_fd().try_clone_to_owned()?,
            Self::Stderr => io::stderr().as_fd().try_clone_to_owned()?,
        });
        file.write_all(bytes)?;
        // Network file systems report a full disk only when the file is closed.
        Ok(nix::unistd::close(file)?)
    }

    /// Writes `text`, and returns `status` unless the write fails; see [`Self::status_after`]. Bytes from a configuration file
    /// that are not valid UTF-8 are reproduced unchanged.
    pub(super) fn print(self, text: &str, status: Exit) -> Exit {
        self.status_after(self.write(&bytes_of(text)), status)
    }

    /// Reports a failed write on stderr, and turns a successful `status` into a failure. A closed pipe, as after `| head`, is not
    /// an error.
    pub(super) fn status_after(self, written: io::Result<()>, status: Exit) -> Exit {
        match written {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                let name = if self == Self::Stdout { "output" } else { "error" };
                let message = format!("error: cannot write to standard {name}: {error}\n");
                drop(Self::Stderr.write(message.as_bytes()));
                status.max(Exit::Failure)
            }
            _ => status,
        }
    }
}

/// Whether the environment allows color. An empty `NO_COLOR` counts as unset, see no-color.org.
fn is_color_wanted(no_color: Option<&OsStr>, term: Option<&OsStr>) -> bool {
    no_color.is_none_or(OsStr::is_empty) && term.is_none_or(|term| term != "dumb")
}
