//! `--format-config`: files in the form in which everybody writes them, with options of its own behind it.

use std::ffi::OsString;
use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use clap::Parser;
use vrrpd_config::{format, read_file};
use vrrpd_model::text::{visible, visible_path};
use vrrpd_model::units::any_bytes::text_of;

use super::verb_options::{self, wrong};
use super::{Options, Outcome, exit};

/// Stands for standard input.
const INPUT: &str = "-";

/// Files that somebody wants formatted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Formatting {
    files: Vec<PathBuf>,
    how: How,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum How {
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
    /// Change nothing, name the files that are not so yet, and end with 1 if there are any
    #[arg(long)]
    check: bool,
    /// Print this help
    #[arg(short = 'h', long)]
    help: bool,
    #[arg(hide = true)]
    operands: Vec<OsString>,
}

/// Reads the words behind `--format-config`; `usual` is the file that is meant when they name none.
///
/// # Errors
/// What is wrong; or the help, which is no error.
pub(super) fn parse(
    words: impl IntoIterator<Item = OsString>,
    usual: Option<OsString>,
) -> Result<Formatting, Outcome> {
    let flags: Flags = verb_options::read(words).map_err(|why| wrong(why.trim_end()))?;
    if flags.help {
        return Err(verb_options::help::<Flags>());
    }
    let how = match (flags.write, flags.check) {
        (true, true) => return Err(wrong("--write and --check exclude each other")),
        (true, false) => How::Write,
        (false, true) => How::Check,
        (false, false) => How::Print,
    };
    let mut files: Vec<PathBuf> = flags.operands.into_iter().map(PathBuf::from).collect();
    if files.is_empty() {
        files.push(usual.map_or_else(|| Options::FILE.into(), PathBuf::from));
    }
    if how == How::Write && files.iter().any(|file| is_input(file)) {
        return Err(wrong("--write: standard input is no file"));
    }
    Ok(Formatting { files, how })
}

fn is_input(file: &Path) -> bool {
    file == Path::new(INPUT)
}

/// Formats the files: 0 when all is well, 1 when `--check` finds one that is not in form, 4 for a file that cannot be read or
/// written, 5 for one whose braces do not fit together. Such a file stays as it is; the others are formatted.
pub fn format_config(asked: &Formatting) -> Outcome {
    let mut outcome = Outcome::default();
    for file in &asked.files {
        if let Err((status, why)) = one(file, asked.how, &mut outcome) {
            outcome.status = outcome.status.max(status);
            outcome.err += &format!("{}: {}\n", visible_path(file), visible(&why));
        }
    }
    outcome
}

fn one(file: &Path, how: How, outcome: &mut Outcome) -> Result<(), (u8, String)> {
    let before = if is_input(file) { input() } else { read_file(file).map_err(|error| error.to_string()) };
    let before = before.map_err(|why| (exit::PERMISSION, why))?;
    let after = format(before.clone()).map_err(|why| (exit::REPORTED, why.to_string()))?;
    match how {
        How::Print => outcome.out.push_str(&text_of(after)),
        How::Check if before != after => {
            outcome.out += &format!("{}\n", visible_path(file));
            outcome.status = outcome.status.max(exit::FATAL);
        }
        How::Write if before != after => {
            replace(file, &after)
                .map_err(|error| (exit::PERMISSION, format!("cannot be written: {error}")))?;
        }
        How::Check | How::Write => {}
    }
    Ok(())
}

fn input() -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    io::stdin().lock().read_to_end(&mut bytes).map(|_| bytes).map_err(|error| error.to_string())
}

/// Puts a file in the place of another one, whole or not at all, with the same owner and rights.
fn replace(file: &Path, bytes: &[u8]) -> io::Result<()> {
    // A link goes on leading to it.
    let file = fs::canonicalize(file)?;
    let before = fs::metadata(&file)?;
    // Patterns of `include` pass over hidden files.
    let mut name = OsString::from(".");
    name.push(file.file_name().unwrap_or_default());
    name.push(format!(".{}", std::process::id()));
    let new = file.with_file_name(name);
    let mut to = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    let written = (|| {
        let made = to.metadata()?;
        if (made.uid(), made.gid()) != (before.uid(), before.gid()) {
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

    fn run(words: &[&str], file: &Path) -> Outcome {
        let words = words.iter().map(OsString::from).chain([file.into()]);
        parse(words, None).map_or_else(|outcome| outcome, |asked| format_config(&asked))
    }

    #[test]
    fn a_file_is_printed_judged_or_written() {
        let folder = tempfile::tempdir().unwrap();
        let (file, link) = (folder.path().join("a.conf"), folder.path().join("link"));
        fs::write(&file, BAD).unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o640)).unwrap();
        std::os::unix::fs::symlink("a.conf", &link).unwrap();
        assert_eq!(run(&[], &file), Outcome { out: GOOD.to_owned(), ..Outcome::default() });
        let named = format!("{}\n", file.display());
        assert_eq!(run(&["--check"], &file), Outcome { out: named, status: 1, ..Outcome::default() });
        assert_eq!(fs::read_to_string(&file).unwrap(), BAD);
        assert_eq!(run(&["--write"], &link), Outcome::default());
        assert_eq!(fs::read_to_string(&file).unwrap(), GOOD);
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(fs::metadata(&file).unwrap().mode() & 0o777, 0o640);
        assert_eq!(run(&["--check"], &file), Outcome::default());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
    }

    #[test]
    fn what_cannot_be_formatted_is_named_and_stays() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("a.conf");
        fs::write(&file, "a {\n  b {\n}\n").unwrap();
        let outcome = run(&["--write"], &file);
        let why = format!("{}: a block that begins in line 1 is never closed\n", file.display());
        assert_eq!((outcome.status, outcome.err), (5, why));
        assert_eq!(fs::read_to_string(&file).unwrap(), "a {\n  b {\n}\n");
        assert_eq!(run(&[], &folder.path().join("none")).status, 4);
        assert_eq!(run(&["--write", "--check"], &file).status, 2);
        assert_eq!(run(&["--write"], Path::new("-")).status, 2);
        assert!(run(&["--wrote"], &file).err.contains("did you mean --write?"));
    }
}
