//! Scripts for tests.

use std::path::Path;
use std::process::Command;

use nix::unistd::{User, geteuid};
use vrrpd_model::config::Account;

/// Writes an executable file with this text.
///
/// Another process writes it: a child that another test starts meanwhile would hold our descriptor for a moment, and
/// the kernel executes no file that is open for writing.
pub(crate) fn write_executable(path: &Path, text: &str) {
    let words = ["-c", "printf %s \"$2\" >\"$1\" && chmod 755 \"$1\"", "sh"];
    let written = Command::new("/bin/sh").args(words).arg(path).arg(text).status();
    assert!(written.unwrap().success(), "{}", path.display());
}

/// Ourselves, for whom a script runs without root.
pub(crate) fn own_account() -> Account {
    let user = User::from_uid(geteuid()).unwrap().expect("who runs tests has a name");
    Account { user: user.name, group: None }
}
