//! `vrrpd __script KIND PROGRAM NAME ARG...`: executes PROGRAM under the name NAME.
//!
//! With the KIND `agent`, it first prepares the environment of resource and fence agents. The KIND `script` is for a script
//! that only root with all its capabilities may execute.

use std::ffi::OsString;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::Command;

use vrrpd_host::init_script;

use super::exec::CANNOT_EXECUTE;
use super::exec_failure::exec_failure;
use super::permission::SHELL;
use super::{ScriptPermission, agent_environment};

/// The first argument that makes vrrpd act as the wrapper that executes a script.
pub const SCRIPT_ROLE: &str = "__script";

const AGENT: &str = "agent";
const SCRIPT: &str = "script";

/// Exit status for invalid arguments.
const USAGE_ERROR: u8 = 125;

/// The entry point of `vrrpd __script`; `args` are the arguments after [`SCRIPT_ROLE`]. Returns an exit
/// status only if the program did not replace this process: when it cannot be executed, and for the `monitor`
/// action of an LSB init script.
pub fn script_role(args: impl IntoIterator<Item = OsString>) -> u8 {
    let args: Vec<OsString> = args.into_iter().collect();
    let [kind, program, name, args @ ..] = &args[..] else { return USAGE_ERROR };
    let is_agent = match kind.to_str() {
        Some(AGENT) => true,
        Some(SCRIPT) => false,
        _ => return USAGE_ERROR,
    };
    if is_agent && args == ["monitor"] && init_script::is_init_script(program.as_ref()) {
        let mut command = Command::new(program);
        agent_environment::prepare(command.arg("status"));
        return command.status().map_or(CANNOT_EXECUTE, init_script::monitor_status);
    }
    // `exec` returns only on failure. It also resets SIGPIPE to its default action.
    let exec = |command: &mut Command| {
        if is_agent {
            agent_environment::prepare(command);
        }
        command.args(args).exec()
    };
    let mut error = exec(Command::new(program).arg0(name));
    if error.raw_os_error() == Some(libc::ENOEXEC) {
        error = exec(Command::new(SHELL).arg(program));
    }
    // Status output shows this as the script's own output. Nothing can be done if the write fails.
    let _ = writeln!(io::stderr(), "{}", exec_failure(program.as_ref(), &error));
    CANNOT_EXECUTE
}

/// Returns the arguments of vrrpd that precede the path of the script or agent.
pub(super) fn arguments(permission: &ScriptPermission) -> [&'static str; 2] {
    [SCRIPT_ROLE, if permission.is_agent { AGENT } else { SCRIPT }]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_arguments_run_nothing() {
        for line in ["", "script", "agent /bin/false", "other /bin/false false"] {
            assert_eq!(script_role(line.split_whitespace().map(OsString::from)), USAGE_ERROR, "{line}");
        }
    }
}
