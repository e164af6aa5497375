//! `vrrpd __script UID GID GROUPS [FILES] [huge-pages] [agent] -- PROGRAM NAME ARG...`: changes the user,
//! then executes PROGRAM under the name NAME with a limit of FILES open files. `agent` selects the
//! environment of service and fence agents.
//!
//! Changing the user between fork and exec would require a real fork, which copies the page tables of a large
//! process and stalls its timers. Going through our own executable lets the worker use `posix_spawn` instead.
//! It also unblocks the signals that a starting daemon blocks.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::process::Command;

use nix::unistd::{Gid, Uid, dup2_stdout, setgid, setgroups, setuid};
use vrrpd_host::init_script;
use vrrpd_host::resources::shortage;

use super::inherited::{Inherited, reset_oom_score};
use super::permission::SHELL;
use super::{Identity, ScriptPermission, agent_environment};

/// The first argument that makes vrrpd act as the wrapper that executes a script.
pub const SCRIPT_ROLE: &str = "__script";

/// Argument that marks the program as a service or fence agent.
const AGENT: &str = "agent";

/// Exit status when the program cannot be executed, as in a shell.
const CANNOT_EXECUTE: u8 = 126;
/// Exit status for invalid arguments.
const USAGE_ERROR: u8 = 125;

/// The entry point of `vrrpd __script`; `args` are the arguments after [`SCRIPT_ROLE`]. Returns an exit
/// status only if the program did not replace this process: when it cannot be executed, and for the `monitor`
/// action of an LSB init script.
pub fn script_role(args: impl IntoIterator<Item = OsString>) -> u8 {
    let Some(Request { identity, inherited, is_agent, command_line }) = parse(args) else {
        return USAGE_ERROR;
    };
    let report = match (!identity.is_own()).then(take_report_pipe).transpose() {
        Ok(report) => report,
        Err(error) => return failed(&error, Some(io::stdout())),
    };
    reset_oom_score(&"self");
    // The script runs even if the original settings cannot be restored.
    let _ = inherited.apply();
    // An unprivileged daemon cannot change its supplementary groups, but it can still run scripts as its own user.
    if !identity.is_own() && become_user(&identity).is_err() && !identity.has_own_ids() {
        return CANNOT_EXECUTE;
    }
    // `exec` returns only on failure. It also resets SIGPIPE to its default action.
    let [program, name, args @ ..] = &command_line[..] else { return USAGE_ERROR };
    if is_agent && args == ["monitor"] && init_script::is_init_script(program.as_ref()) {
        let mut command = Command::new(program);
        agent_environment::prepare(command.arg("status"));
        return command.status().map_or_else(|error| failed(&error, report), init_script::monitor_status);
    }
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
    let _ = writeln!(io::stderr(), "cannot execute {}: {error}", program.display());
    failed(&error, report)
}

/// Moves standard output to a close-on-exec descriptor. When a program runs as another user, standard output
/// is a pipe on which this wrapper reports errors to the daemon.
fn take_report_pipe() -> io::Result<File> {
    let pipe = io::stdout().as_fd().try_clone_to_owned()?;
    dup2_stdout(File::options().write(true).open("/dev/null")?)?;
    Ok(pipe.into())
}

/// Returns the exit status for a program that cannot be executed. A resource shortage is also written to
/// `report`, because the daemon cannot distinguish this wrapper's exit status from the program's.
fn failed(error: &io::Error, report: Option<impl Write>) -> u8 {
    if let Some(mut report) = report
        && let Some(errno) = error.raw_os_error().filter(|_| shortage::is_shortage(error))
    {
        // The daemon may have exited.
        let _ = report.write_all(&errno.to_be_bytes()).and_then(|()| report.flush());
    }
    CANNOT_EXECUTE
}

/// The parsed arguments of `vrrpd __script`.
#[derive(Debug, PartialEq, Eq)]
struct Request {
    identity: Identity,
    inherited: Inherited,
    is_agent: bool,
    /// The program, its `argv[0]`, and its arguments.
    command_line: Vec<OsString>,
}

/// Returns the arguments for `vrrpd __script`, the wrapper that switches to a script's user and executes it.
/// `inherited` holds the process settings that the script must get, such as its open file limit.
pub(super) fn arguments(permission: &ScriptPermission, inherited: Inherited) -> Vec<OsString> {
    let ScriptPermission { program, called: name, identity, .. } = permission;
    let groups: Vec<String> = identity.groups.iter().map(u32::to_string).collect();
    let head = [SCRIPT_ROLE.into(), identity.uid.to_string(), identity.gid.to_string(), groups.join(",")];
    let args = head.into_iter().map(OsString::from).chain(inherited.to_args());
    let args = args.chain(permission.is_agent.then(|| AGENT.into()));
    args.chain(["--".into(), program.into(), name.into()]).collect()
}

fn parse(args: impl IntoIterator<Item = OsString>) -> Option<Request> {
    let mut args = args.into_iter();
    let uid = number(&args.next()?)?;
    let gid = number(&args.next()?)?;
    let groups = args.next()?;
    let groups = groups.to_str()?.split(',').filter(|group| !group.is_empty());
    let groups = groups.map(|group| group.parse().ok()).collect::<Option<Vec<u32>>>()?;
    let mut options: Vec<OsString> = args.by_ref().take_while(|arg| arg != "--").collect();
    let is_agent = options.pop_if(|arg| arg == AGENT).is_some();
    let inherited = Inherited::from_args(&options)?;
    let command_line: Vec<OsString> = args.collect();
    let identity = Identity { uid, gid, groups };
    (command_line.len() > 1).then_some(Request { identity, inherited, is_agent, command_line })
}

fn number(arg: &OsStr) -> Option<u32> {
    arg.to_str()?.parse().ok()
}

/// Switches this process to the user and groups of `identity`. Groups are set first, while it is still privileged.
fn become_user(identity: &Identity) -> io::Result<()> {
    let groups: Vec<Gid> = identity.groups.iter().copied().map(Gid::from_raw).collect();
    setgroups(&groups)?;
    setgid(Gid::from_raw(identity.gid))?;
    setuid(Uid::from_raw(identity.uid))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_round_trip() {
        for (groups, files, huge_pages, is_agent) in [
            (vec![], None, true, false),
            (vec![1], Some(1024), false, true),
            (vec![1, 4712], Some(u64::MAX), true, true),
        ] {
            let inherited = Inherited { files, huge_pages };
            let identity = Identity { uid: 1, gid: 2, groups };
            let (program, called) = ("/bin/true".into(), "yes".into());
            let permission = ScriptPermission { program, called, identity: identity.clone(), is_agent };
            let arguments = arguments(&permission, inherited);
            assert_eq!(arguments[0], SCRIPT_ROLE);
            let command_line = vec!["/bin/true".into(), "yes".into()];
            assert_eq!(
                parse(arguments.into_iter().skip(1)),
                Some(Request { identity, inherited, is_agent, command_line })
            );
        }
    }

    #[test]
    fn invalid_arguments_run_nothing() {
        for line in [
            "",
            "1",
            "1 2",
            "1 2 3",
            "1 2 3 -- /bin/true",
            "x 2 3 -- /bin/true true",
            "1 2 x -- /bin/true true",
            "1 2 3 x -- /bin/true true",
            "1 2 3 4 5 -- /bin/true true",
        ] {
            assert_eq!(script_role(line.split_whitespace().map(OsString::from)), USAGE_ERROR, "{line}");
        }
    }
}
