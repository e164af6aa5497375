//! Test helpers for creating scripts.

use std::path::Path;
use std::process::Command;

use nix::unistd::{User, geteuid};
use vrrpd_model::config::Account;

/// Writes an executable file with this text.
///
/// A separate process writes it. Otherwise a child of another test could briefly inherit the descriptor, and
/// `exec` would fail with ETXTBSY.
pub(crate) fn write_executable(path: &Path, text: &str) {
    let args = ["-c", "printf %s \"$2\" >\"$1\" && chmod 755 \"$1\"", "sh"];
    let written = Command::new("/bin/sh").args(args).arg(path).arg(text).status();
    assert!(written.unwrap().success(), "{}", path.display());
}

/// The current user's account, under which a script can run without root.
pub(crate) fn own_account() -> Account {
    let user = User::from_uid(geteuid()).unwrap().expect("the current user has a name");
    Account { user: user.name, group: None }
}
