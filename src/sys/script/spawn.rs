//! Spawns a script or agent in its own process group, and awaits it.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::process::ExitStatus;

use nix::errno::Errno;
use vrrpd_host::resources::shortage;
use vrrpd_model::text::Secret;

use super::ScriptPermission;
use super::child::Child;
use super::exec::{CANNOT_EXECUTE, Exec, Executed};
use super::exec_failure::{EXEC_FAILURE_MARKER, exec_failure};
use super::exec_strings::ExecStrings;
use super::group::Group;

/// Everything that is needed to start a script or agent. Streams that are not given go to `/dev/null`.
pub(crate) struct Launch {
    pub(crate) permission: ScriptPermission,
    pub(crate) args: Vec<String>,
    /// Environment variables that the program gets in addition to the daemon's environment.
    pub(crate) variables: Vec<(String, String)>,
    pub(crate) stdin: Option<File>,
    pub(crate) stderr: Option<File>,
}

impl Launch {
    pub(crate) fn new(permission: ScriptPermission, args: Vec<String>) -> Self {
        Self { permission, args, variables: Vec::new(), stdin: None, stderr: None }
    }

    /// Spawns the program as the leader of `group`, and blocks until the child has executed it. If that is impossible,
    /// the child exits with status 126, and the reason is written to its standard error.
    ///
    /// # Errors
    /// The host lacks the resources, or an argument contains a null byte.
    pub(super) fn spawn(&self, group: Group) -> io::Result<Leader> {
        let null = File::options().read(true).write(true).open("/dev/null")?;
        let (stdin, mut stderr) =
            (self.stdin.as_ref().unwrap_or(&null), self.stderr.as_ref().unwrap_or(&null));
        let strings = ExecStrings::new(&self.permission, &self.args, &self.variables)?;
        let (command, fallbacks) = strings.commands(&self.permission);
        let exec = Exec {
            command,
            fallbacks,
            environment: strings.environment(),
            streams: [stdin.as_fd(), null.as_fd(), stderr.as_fd()],
            identity: &self.permission.identity,
        };
        let (child, executed) = exec.spawn(&group)?;
        if let Executed::Nothing(error) = executed {
            let error = io::Error::from(error);
            // `execve` is where the kernel enforces the user's `RLIMIT_NPROC`.
            if shortage::is_shortage(&error) {
                group.forget_leader();
                return Err(error);
            }
            // Status output shows this as the script's own output. Nothing can be done if the write fails.
            drop(writeln!(stderr, "{}", exec_failure(&self.permission.program, &error)));
        }
        Ok(Leader { child, group, executed })
    }
}

/// A child process that leads its own process group.
#[derive(Debug)]
pub struct Leader {
    child: Child,
    group: Group,
    executed: Executed,
}

impl Leader {
    pub fn pid(&self) -> i32 {
        self.child.pid().as_raw()
    }

    pub fn group(&self) -> Group {
        self.group.clone()
    }

    /// Whether the child has exited because its program could not be executed. `output` is its standard error.
    pub(crate) fn failed_to_execute(&self, output: Option<&Secret>) -> bool {
        match self.executed {
            Executed::Nothing(_) => true,
            // The wrapper has tried again with all of root's capabilities. Only its message distinguishes its failure
            // from that of the script.
            Executed::Fallback(Errno::EACCES) => {
                self.child.exit_code() == Some(CANNOT_EXECUTE.into())
                    && output.is_some_and(|output| output.reveal().starts_with(EXEC_FAILURE_MARKER))
            }
            Executed::Command | Executed::Fallback(_) => false,
        }
    }

    /// Whether the program has no `#!` line, and the shell has exited because it could not run one of its commands.
    pub(crate) fn lacks_command(&self) -> bool {
        self.executed == Executed::Fallback(Errno::ENOEXEC)
            && matches!(self.child.exit_code(), Some(126 | 127))
    }

    /// Waits for the process group's leader to exit. If the group has been sent a signal, then kills the rest of it.
    pub async fn ended(&mut self) -> io::Result<ExitStatus> {
        let status = self.child.wait().await;
        self.group.wait_for_members().await;
        self.group.leader_exited();
        status
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::script::Identity;

    #[tokio::test]
    async fn the_user_id_that_means_unchanged_runs_nothing() {
        let identity = Identity { uid: u32::MAX, ..Identity::own() };
        let permission = ScriptPermission { identity, ..ScriptPermission::for_agent("/bin/true".into()) };
        let mut leader = Launch::new(permission, Vec::new()).spawn(Group::default()).unwrap();
        assert_eq!(leader.ended().await.unwrap().code(), Some(126));
    }
}
