//! Finds what is wrong with the first line of a script.

use std::ffi::OsStr;
use std::io::{ErrorKind, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use vrrpd_model::text::may_contain_arguments;

use crate::{Identity, find_program, open_regular};

/// How much of a file the kernel reads to find its interpreter.
const HEADER_LEN: usize = 256;

/// A fault in the first line of a script. The message follows the script's name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadHeader {
    /// The carriage return is part of the interpreter's path.
    #[error("has CRLF (Windows) line ends, which `dos2unix` removes")]
    ReturnInPath,
    #[error("has an interpreter that is missing or not executable (`#!{0}`)")]
    Interpreter(String),
    /// The carriage return reaches the interpreter, which may accept it.
    #[error("has CRLF (Windows) line ends and probably always fails; convert it with `dos2unix`")]
    ReturnInArgument,
    /// `#!/usr/bin/env NAME`. The daemon may have another `PATH` than this process.
    #[error("probably always fails, because its interpreter `{0}` is not in PATH")]
    NotInPath(String),
    #[error("starts with a byte-order mark, which `dos2unix` removes")]
    ByteOrderMark,
    #[error("has no `#!` line")]
    Absent,
    #[error("{}", Self::ReturnInArgument)]
    AbsentWithReturn,
}

impl BadHeader {
    /// Examines a program. Returns `None` for a valid script, a binary, and a file that cannot be read.
    pub fn of(program: &Path) -> Option<Self> {
        let mut start = Vec::new();
        open_regular(program).ok()?.take(HEADER_LEN as u64).read_to_end(&mut start).ok()?;
        Self::parse(&start)
    }

    /// Whether the kernel refuses to execute the script. With the other faults it runs.
    pub fn prevents_execution(&self) -> bool {
        matches!(self, Self::ReturnInPath | Self::Interpreter(_))
    }

    pub(super) fn parse(content: &[u8]) -> Option<Self> {
        let start = content.get(..HEADER_LEN).unwrap_or(content);
        let line = start.split(|byte| *byte == b'\n').next().filter(|_| !start.contains(&0))?;
        let has_return = line.ends_with(b"\r");
        if line.starts_with(b"\xef\xbb\xbf#!") {
            return Some(Self::ByteOrderMark);
        }
        let Some(command) = line.strip_prefix(b"#!") else {
            return Some(if has_return { Self::AbsentWithReturn } else { Self::Absent });
        };
        let mut words = command.split(|byte| matches!(byte, b' ' | b'\t')).filter(|word| !word.is_empty());
        let path = words.next()?;
        if is_unusable(OsStr::from_bytes(path).as_ref()) {
            return Some(if path.ends_with(b"\r") {
                Self::ReturnInPath
            } else {
                Self::Interpreter(printable(path))
            });
        }
        // Perl and Python accept the carriage return.
        if has_return && (path.ends_with(b"sh") || path.ends_with(b"/env")) {
            return Some(Self::ReturnInArgument);
        }
        let name = words.next().filter(|name| path.ends_with(b"/env") && !name.starts_with(b"-"))?;
        let found = find_program(&String::from_utf8_lossy(name), &Identity::own(), false);
        found.is_err().then(|| Self::NotInPath(printable(name)))
    }
}

/// Whether no user can execute `interpreter`. A path that only this process may not search is assumed to work, and so is
/// one that is relative to the root directory, where a daemon runs.
fn is_unusable(interpreter: &Path) -> bool {
    match interpreter.metadata().or_else(|_| Path::new("/").join(interpreter).metadata()) {
        Ok(file) => !file.is_file() || file.mode() & 0o111 == 0,
        Err(error) => matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
    }
}

/// Returns the name of an interpreter, unless it looks like an assignment or a URL, which may be secret.
fn printable(name: &[u8]) -> String {
    let name = String::from_utf8_lossy(name);
    if may_contain_arguments(&name) { "...".to_owned() } else { name.into_owned() }
}

#[cfg(test)]
mod tests {
    use super::BadHeader::{self, *};

    #[test]
    fn each_fault_of_the_first_line_is_named() {
        for (start, expected) in [
            ("#!/bin/sh\nexit 0\r\n", None),
            ("#! /bin/sh -e", None),
            ("#!bin/sh\n", None),
            ("#!/usr/bin/env sh\n", None),
            ("#!/usr/bin/env -S TOKEN=secret sh\n", None),
            ("\x7fELF\x02\0\n", None),
            ("#!/bin/sh\r\n", Some(ReturnInPath)),
            ("#!/bin/sh -e\r\n", Some(ReturnInArgument)),
            ("#!/usr/bin/env sh\r\n", Some(ReturnInArgument)),
            ("exit 0\r\n", Some(AbsentWithReturn)),
            ("#!/nonexistent/python2 -psecret\n", Some(Interpreter("/nonexistent/python2".into()))),
            ("#!/etc/passwd\n", Some(Interpreter("/etc/passwd".into()))),
            ("#!/usr/bin/env nonexistent\n", Some(NotInPath("nonexistent".into()))),
            ("#!/usr/bin/env TOKEN=secret\n", Some(NotInPath("...".into()))),
            ("\u{feff}#!/bin/sh\r\n", Some(ByteOrderMark)),
            ("\n#!/bin/sh\n", Some(Absent)),
        ] {
            assert_eq!(BadHeader::parse(start.as_bytes()), expected, "{start:?}");
        }
    }
}
