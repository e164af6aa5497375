//! `-t`: checks the configuration of this node against this host, with keepalived's output and exit status.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use vrrpd_config::{FileSource, Level, read};
use vrrpd_model::units::any_bytes::bytes_of;

use super::lints::{invalid_patterns, locate};
use crate::cli::message::{MessageFormat, render_problems};
use crate::cli::stream::Stream;
use crate::cli::{Options, Outcome};
use crate::exit::Exit;

/// Runs `-t`, which checks the configuration against this host. `options_status` is the exit status caused by
/// invalid options alone.
///
/// Problems go to stderr or are appended to `log`, which is created with mode 0600 and must not be a symlink.
/// The default format is keepalived's, because tools parse it.
pub fn config_test(options: &Options, options_status: Exit, log: Option<&Path>) -> Exit {
    let log = match log.map(|path| (path.display(), open_log(path))) {
        None => None,
        Some((path, Ok(file))) => Some((path, file)),
        Some((path, Err(error))) => {
            return Outcome::failure(format!("Unable to open config-test log file {path}: {error}")).print();
        }
    };
    let request = options.config.request(&options.file, Level::Host);
    let mut reading = read(&request);
    if options.name.is_installed_as_keepalived() {
        reading.assume_keepalived_name();
    }
    let mut problems = reading.problems.clone();
    let patterns = reading.model.as_ref().map(invalid_patterns).unwrap_or_default();
    problems.extend(locate(&request, &FileSource::default(), &patterns));
    let status = match Exit::from(reading.exit_status()) {
        Exit::Success | Exit::Permission if options_status == Exit::Reported => Exit::Reported,
        status => status,
    };
    let color = log.is_none() && Stream::Stderr.terminal().color;
    let text = render_problems(&problems, options.message_format.unwrap_or(MessageFormat::Log), color);
    let Some((path, mut file)) = log else { return Stream::Stderr.print(&text, status) };
    match file.write_all(&bytes_of(&text)) {
        Ok(()) => status,
        Err(error) => Outcome::failure(format!("cannot write to {path}: {error}")).print().max(status),
    }
}

fn open_log(path: &Path) -> io::Result<std::fs::File> {
    OpenOptions::new().append(true).create(true).mode(0o600).custom_flags(libc::O_NOFOLLOW).open(path)
}
