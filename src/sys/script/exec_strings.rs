//! The command lines and the environment with which a script or agent is executed.

use std::env;
use std::ffi::{CStr, CString, OsStr};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::sync::LazyLock;

use nix::errno::Errno;
use vrrpd_model::units::any_bytes::word_of;

use super::exec::{CommandLine, StringArray};
use super::permission::SHELL;
use super::{ScriptPermission, role};

/// The running binary, even after an upgrade has replaced its file.
pub(super) const OWN_EXECUTABLE: &str = "/proc/self/exe";
/// Environment variables that could subvert the shell or loader of another user's program.
const DANGEROUS: [&str; 3] = ["IFS", "LD_PRELOAD", "LD_LIBRARY_PATH"];
/// systemd's variables for vrrpd's unit. A service that inherits them behaves as that unit's main process.
const UNIT_VARIABLES: [&str; 3] = ["NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC"];

/// The variables that every script gets from the daemon's environment, which never changes.
static INHERITED: LazyLock<Vec<CString>> = LazyLock::new(|| {
    let safe = env::vars_os()
        .filter(|(name, _)| !DANGEROUS.iter().chain(&UNIT_VARIABLES).any(|hidden| name == hidden));
    safe.flat_map(|(name, value)| variable(&name, &value)).collect()
});

/// The C strings for one start of a program.
pub(super) struct ExecStrings {
    program: CString,
    called: CString,
    args: Vec<CString>,
    shell: CString,
    /// vrrpd's own binary, and its arguments that precede `program`.
    wrapper: [CString; 3],
    variables: Vec<CString>,
}

impl ExecStrings {
    /// # Errors
    /// A string contains a null byte.
    pub(super) fn new(
        permission: &ScriptPermission,
        args: &[String],
        variables: &[(String, String)],
    ) -> io::Result<Self> {
        let [role, kind] = role::arguments(permission);
        let variables = variables.iter().map(|(name, value)| variable(name.as_ref(), value.as_ref()));
        Ok(Self {
            program: c_string(&permission.program)?,
            called: c_string(&permission.called)?,
            args: args.iter().map(|arg| c_string(word_of(arg))).collect::<io::Result<_>>()?,
            shell: c_string(SHELL)?,
            wrapper: [c_string(OWN_EXECUTABLE)?, c_string(role)?, c_string(kind)?],
            variables: variables.collect::<io::Result<_>>()?,
        })
    }

    /// Returns the command to execute, and those to try if it fails with a certain error.
    pub(super) fn commands(
        &self,
        permission: &ScriptPermission,
    ) -> (CommandLine<'_>, Vec<(Errno, CommandLine<'_>)>) {
        let Self { program, called, shell, wrapper: [vrrpd, role, kind], .. } = self;
        let wrapped = self.command(vrrpd, [vrrpd, role, kind, program, called]);
        // The executable of the unit tests does not implement `__script`.
        if permission.is_agent && !cfg!(test) {
            return (wrapped, Vec::new());
        }
        let mut fallbacks = vec![(Errno::ENOEXEC, self.command(shell, [shell, program]))];
        if permission.identity.uid == 0 {
            // This process has dropped `CAP_DAC_OVERRIDE`, which root regains by executing the wrapper.
            fallbacks.push((Errno::EACCES, wrapped));
        }
        (self.command(program, [called]), fallbacks)
    }

    fn command<'a, const N: usize>(&'a self, path: &'a CStr, first: [&'a CString; N]) -> CommandLine<'a> {
        CommandLine { path, args: first.into_iter().chain(&self.args).map(CString::as_c_str).collect() }
    }

    pub(super) fn environment(&self) -> StringArray<'_> {
        let is_replaced =
            |inherited: &CStr| self.variables.iter().any(|added| name(added) == name(inherited));
        let inherited = INHERITED.iter().filter(|inherited| !is_replaced(inherited));
        inherited.chain(&self.variables).map(CString::as_c_str).collect()
    }
}

fn c_string(text: impl AsRef<OsStr>) -> io::Result<CString> {
    Ok(CString::new(text.as_ref().as_bytes())?)
}

fn variable(name: &OsStr, value: &OsStr) -> io::Result<CString> {
    c_string([name, value].join("=".as_ref()))
}

fn name(variable: &CStr) -> &[u8] {
    variable.to_bytes().split(|byte| *byte == b'=').next().unwrap_or_default()
}
