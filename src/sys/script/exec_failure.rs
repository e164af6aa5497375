//! The message for a script or agent that cannot be executed.

use std::io;
use std::path::Path;

use vrrpd_host::script::BadHeader;

/// Starts the message for a program with an absolute path. The daemon recognizes a failed wrapper process by it.
pub(super) const EXEC_FAILURE_MARKER: &str = "cannot execute /";

/// Explains why `execve` has failed. The kernel reports a missing interpreter as if the script were missing.
pub(super) fn exec_failure(program: &Path, error: &io::Error) -> String {
    let cause = match BadHeader::of(program).filter(BadHeader::prevents_execution) {
        Some(header) => format!("it {header}"),
        // This process may not be allowed to read the script of another user.
        None if error.kind() == io::ErrorKind::NotFound && program.try_exists().unwrap_or(true) => {
            "it or its interpreter is missing, or it has CRLF line ends; `vrrpd -t` shows which".to_owned()
        }
        None => error.to_string(),
    };
    format!("cannot execute {}: {cause}", program.display())
}
