//! `--format-config`, which normalizes the indentation of configuration files. It has its own options.

use std::ffi::OsString;
use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use clap::{CommandFactory, Parser};
use vrrpd_config::{format, read_file};
use vrrpd_model::text::{visible, visible_path};
use vrrpd_model::units::any_bytes::text_of;

use super::{Options, Outcome, getopt};
use crate::exit::Exit;

/// The argument of `--format-config` that selects standard input instead of a file.
const STDIN: &str = "-";

/// The parsed arguments of `--format-config`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormatArgs {
    files: Vec<PathBuf>,
    mode: Mode,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Print,
    Write,
    Check,
}

#[derive(Debug, Parser)]
#[command(
    about = "Print configurations with their lines indented by their blocks; words and comments stay as they are"
)]
#[command(name = "vrrpd", no_binary_name = true, disable_help_flag = true, disable_version_flag = true)]
#[command(override_usage = "vrrpd --format-config [--write|--check] [FILE...]      (- is standard input)")]
struct Flags {
    /// Write into the files instead of printing
    #[arg(long)]
    write: bool,
    /// Change nothing; list the files that need formatting, and exit with status 1 if there are any
    #[arg(long)]
    check: bool,
    /// Print this help
    #[arg(short = 'h', long)]
    help: bool,
    #[arg(hide = true)]
    operands: Vec<OsString>,
}

/// Parses the arguments after `--format-config`. If they name no file, `default_file` is formatted, which is
/// the value of an earlier `-f`.
///
/// # Errors
/// A usage error, or the help text with status 0.
pub(super) fn parse(
    args: impl IntoIterator<Item = OsString>,
    default_file: Option<OsString>,
) -> Result<FormatArgs, Outcome> {
    let flags: Flags = getopt::parse(args).map_err(Outcome::usage)?;
    if flags.help {
        return Err(Outcome::output(Flags::command().render_help().to_string()));
    }
    let mode = match (flags.write, flags.check) {
        (true, true) => return Err(Outcome::usage("--write and --check exclude each other")),
        (true, false) => Mode::Write,
        (false, true) => Mode::Check,
        (false, false) => Mode::Print,
    };
    let mut files: Vec<PathBuf> = flags.operands.into_iter().map(PathBuf::from).collect();
    if files.is_empty() {
        files.push(default_file.map_or_else(|| Options::FILE.into(), PathBuf::from));
    }
    if mode == Mode::Write && files.iter().any(|file| is_input(file)) {
        return Err(Outcome::usage("--write: standard input is no file"));
    }
    Ok(FormatArgs { files, mode })
}

fn is_input(file: &Path) -> bool {
    file == Path::new(STDIN)
}

/// Formats configuration files. The exit status is 1 if `--check` finds an unformatted file, 4 if a file cannot be read
/// or written, and 5 if its braces are unbalanced. Such a file is left unchanged, and the others are still
/// processed.
pub fn format_config(arguments: &FormatArgs) -> Outcome {
    let mut outcome = Outcome::default();
    for file in &arguments.files {
        if let Err((status, reason)) = format_file(file, arguments.mode, &mut outcome) {
            outcome.status = outcome.status.max(status);
            outcome.err += &format!("{}: {}\n", visible_path(file), visible(&reason));
        }
    }
    outcome
}

fn format_file(file: &Path, mode: Mode, outcome: &mut Outcome) -> Result<(), (Exit, String)> {
    let before = if is_input(file) {
        read_stdin().map_err(|error| error.to_string())
    } else {
        read_file(file).map_err(|error| error.to_string())
    };
    let before = before.map_err(|reason| (Exit::Permission, reason))?;
    let after = format(before.clone()).map_err(|reason| (Exit::Reported, reason.to_string()))?;
    match mode {
        Mode::Print => outcome.out.push_str(&text_of(after)),
        Mode::Check if before != after => {
            outcome.out += &format!("{}\n", visible_path(file));
            outcome.status = outcome.status.max(Exit::Failure);
        }
        Mode::Write if before != after => {
            replace(file, &after)
                .map_err(|error| (Exit::Permission, format!("cannot be written: {error}")))?;
        }
        Mode::Check | Mode::Write => {}
    }
    Ok(())
}

fn read_stdin() -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    io::stdin().lock().read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Replaces a file atomically, keeping its owner and mode.
fn replace(file: &Path, bytes: &[u8]) -> io::Result<()> {
    // Resolve symlinks, so that the target is replaced and the link stays.
    let file = fs::canonicalize(file)?;
    let before = fs::metadata(&file)?;
    // The temporary file is hidden, so that `include` patterns do not match it.
    let mut name = OsString::from(".");
    name.push(file.file_name().unwrap_or_default());
    name.push(format!(".{}", std::process::id()));
    let new = file.with_file_name(name);
    let mut to = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    let written = (|| {
        let created = to.metadata()?;
        if (created.uid(), created.gid()) != (before.uid(), before.gid()) {
            fchown(&to, Some(before.uid()), Some(before.gid()))?;
        }
        to.write_all(bytes)?;
        to.set_permissions(Permissions::from_mode(before.mode() & 0o7777))?;
        to.sync_all()?;
        fs::rename(&new, &file)
    })();
    if written.is_err() {
        drop(fs::remove_file(&new));
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;

    const BAD: &str = "a {\nb  1\n}\n";
    const GOOD: &str = "a {\n    b 1\n}\n";

    fn run(args: &[&str], file: &Path) -> Outcome {
        let args = args.iter().map(OsString::from).chain([file.into()]);
        parse(args, None).map_or_else(|outcome| outcome, |arguments| format_config(&arguments))
    }

    #[test]
    fn a_file_is_printed_checked_or_written() {
        let directory = tempfile::tempdir().unwrap();
        let (file, link) = (directory.path().join("a.conf"), directory.path().join("link"));
        fs::write(&file, BAD).unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o640)).unwrap();
        std::os::unix::fs::symlink("a.conf", &link).unwrap();
        assert_eq!(run(&[], &file), Outcome { out: GOOD.to_owned(), ..Outcome::default() });
        let named = format!("{}\n", file.display());
        assert_eq!(
            run(&["--check"], &file),
            Outcome { out: named, status: Exit::Failure, ..Outcome::default() }
        );
        assert_eq!(fs::read_to_string(&file).unwrap(), BAD);
        assert_eq!(run(&["--write"], &link), Outcome::default());
        assert_eq!(fs::read_to_string(&file).unwrap(), GOOD);
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(fs::metadata(&file).unwrap().mode() & 0o777, 0o640);
        assert_eq!(run(&["--check"], &file), Outcome::default());
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2);
    }

    #[test]
    fn a_file_that_cannot_be_formatted_is_reported_and_left_unchanged() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("a.conf");
        fs::write(&file, "a {\n  b {\n}\n").unwrap();
        let outcome = run(&["--write"], &file);
        let reason = format!("{}: a block that begins in line 1 is never closed\n", file.display());
        assert_eq!((outcome.status.code(), outcome.err), (5, reason));
        assert_eq!(fs::read_to_string(&file).unwrap(), "a {\n  b {\n}\n");
        assert_eq!(run(&[], &directory.path().join("none")).status.code(), 4);
        assert_eq!(run(&["--write", "--check"], &file).status.code(), 2);
        assert_eq!(run(&["--write"], Path::new("-")).status.code(), 2);
        assert!(run(&["--wrote"], &file).err.contains("did you mean --write?"));
    }
}
