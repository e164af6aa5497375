//! `vrrpd fmt` and `--format-config`, which normalize the indentation of configuration files.
//!
//! Doc comments on the fields of `FormatFlags` are user-visible help texts.

mod recognize;
mod rewrite;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use vrrpd_config::{FileSource, format, read_file};
use vrrpd_model::text::{visible, visible_path};
use vrrpd_model::units::any_bytes::text_of;

use self::recognize::{has_conf_extension, recognize};
use self::rewrite::rewrite;
use super::input_files::STDIN;
use super::{DefaultFile, Outcome};
use crate::exit::Exit;

/// The parsed arguments of `vrrpd fmt`.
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

#[derive(Debug, Args)]
pub(super) struct FormatFlags {
    /// Configuration files, or - for standard input [default: /etc/keepalived/keepalived.conf]
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    files: Vec<OsString>,
    /// Rewrite the files instead of printing them. Owner, mode, ACLs, extended attributes and links are preserved
    #[arg(short = 'w', long)]
    write: bool,
    /// Change nothing; list the files that need formatting, and exit with status 1 if there are any
    #[arg(long)]
    check: bool,
}

impl FormatFlags {
    /// Validates the arguments. If they name no file, `default_file` is formatted, which is the value of an earlier `-f`.
    ///
    /// # Errors
    /// A usage error.
    pub(super) fn into_args(self, default_file: Option<OsString>) -> Result<FormatArgs, Outcome> {
        let mode = match (self.write, self.check) {
            (true, true) => return Err(Outcome::usage("--write cannot be combined with --check")),
            (true, false) => Mode::Write,
            (false, true) => Mode::Check,
            (false, false) => Mode::Print,
        };
        let mut files: Vec<PathBuf> = self.files.into_iter().map(PathBuf::from).collect();
        if files.is_empty() {
            files.push(match default_file {
                Some(file) => file.into(),
                None => DefaultFile::choose().path().to_owned(),
            });
        }
        if mode == Mode::Write && files.iter().any(|file| is_input(file)) {
            return Err(Outcome::usage("--write cannot rewrite standard input; name a file or omit --write"));
        }
        Ok(FormatArgs { files, mode })
    }
}

fn is_input(file: &Path) -> bool {
    file == Path::new(STDIN)
}

/// Formats configuration files. The exit status is 1 if `--check` finds an unformatted file, 4 if a file cannot be read
/// or written, and 5 if its braces are unbalanced or it is not a configuration. Such a file is left unchanged, and the others are still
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
        FileSource::default().content(Path::new(FileSource::STDIN))
    } else {
        read_file(file)
    };
    let before = before.map_err(|error| (Exit::Permission, error.to_string()))?;
    let after = format(before.clone()).map_err(|reason| (Exit::Reported, reason.to_string()))?;
    let needs_recognition = match mode {
        Mode::Print => false,
        // An included fragment, such as a list of interfaces, may have no keyword, and `--check` cannot damage a file.
        Mode::Check => !is_input(file) && !has_conf_extension(file),
        Mode::Write => true,
    };
    if needs_recognition && before != after {
        recognize(file, &after).map_err(|reason| {
            (Exit::Reported, format!("skipped, not a keepalived configuration: {reason}"))
        })?;
    }
    match mode {
        Mode::Print => outcome.out.push_str(&text_of(after)),
        Mode::Check if before != after => {
            outcome.out += &format!("{}\n", visible_path(file));
            outcome.status = outcome.status.max(Exit::Failure);
        }
        Mode::Write if before != after => {
            rewrite(file, &before, &after)
                .map_err(|error| (Exit::Permission, format!("cannot write the file: {error}")))?;
        }
        Mode::Check | Mode::Write => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::{MetadataExt, PermissionsExt};

    use super::*;
    use crate::cli::{Action, ProgramName, parse};

    const BAD: &str = "global_defs {\nrouter_id  a\n}\n";
    const GOOD: &str = "global_defs {\n    router_id a\n}\n";

    fn run(args: &[&str], file: &Path) -> Outcome {
        let args = ["--format-config"].iter().chain(args).map(OsString::from).chain([file.into()]);
        match parse(ProgramName::Vrrpd, args).map(|invocation| invocation.action) {
            Ok(Action::Format(arguments)) => format_config(&arguments),
            Ok(action) => panic!("{action:?}"),
            Err(outcome) => outcome,
        }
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
    fn fragments_without_keywords_are_checked() {
        let directory = tempfile::tempdir().unwrap();
        let status = |mode, name, text: &str| {
            let file = directory.path().join(name);
            fs::write(&file, text).unwrap();
            run(&[mode], &file).status.code()
        };
        for text in ["eth0\neth1\n", "ops@example.com\n", "default via 10.0.0.1\n", "~SEQ(i, 1, 3) $BLOCK\n"]
        {
            assert_eq!((status("--check", "part", text), status("--write", "part", text)), (0, 0), "{text}");
            assert_eq!(status("--check", "part.conf", &format!("  {text}")), 1, "{text}");
        }
        assert_eq!(status("--check", "key", "two  words\n"), 5);
    }

    #[test]
    fn a_file_that_cannot_be_formatted_is_reported_and_left_unchanged() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("a.conf");
        fs::write(&file, "a {\n  b {\n}\n").unwrap();
        let outcome = run(&["--write"], &file);
        let reason = format!("{}: the block that starts on line 1 is never closed\n", file.display());
        assert_eq!((outcome.status.code(), outcome.err), (5, reason));
        assert_eq!(fs::read_to_string(&file).unwrap(), "a {\n  b {\n}\n");
        assert_eq!(run(&[], &directory.path().join("none")).status.code(), 4);
        assert_eq!(run(&["--write", "--check"], &file).status.code(), 2);
        assert_eq!(run(&["--write"], Path::new("-")).status.code(), 2);
        assert!(run(&["--wrote"], &file).err.contains("did you mean --write?"));
    }
}
