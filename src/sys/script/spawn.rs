//! Spawns a child in its own process group, and signals and awaits it.

use std::fs::File;
use std::io;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};

use nix::sys::signal::{SigSet, Signal, killpg};
use nix::unistd::Pid;
use tokio::io::AsyncReadExt;
use tokio::process::{Child, Command};
use tokio::time::sleep;
use vrrpd_host::resources::shortage;
use vrrpd_model::units::any_bytes::word_of;

use super::inherited::{Inherited, reset_oom_score};
use super::permission::SHELL;
use super::{ScriptPermission, role};

/// The running binary, even after an upgrade has replaced its file.
pub(super) const OWN_EXECUTABLE: &str = "/proc/self/exe";
/// Environment variables that could subvert the shell or loader of another user's program.
const DANGEROUS: [&str; 3] = ["IFS", "LD_PRELOAD", "LD_LIBRARY_PATH"];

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

    /// Spawns the program as the leader of `group`. Blocks until the child has called `exec`.
    pub(super) fn spawn(&self, group: Group) -> io::Result<Leader> {
        let child = self.spawn_child()?;
        let id = child.id().and_then(|id| i32::try_from(id).ok());
        let id = id.ok_or_else(|| io::Error::other("the child process has no PID"))?;
        group.begin(id);
        reset_oom_score(&id);
        Ok(Leader { child, group })
    }

    fn spawn_child(&self) -> io::Result<Child> {
        let permission = &self.permission;
        let inherited = Inherited::of_children();
        let differs = inherited != Inherited::default();
        // `posix_spawn` cannot set an agent's umask. The executable of the unit tests does not implement `__script`.
        let needs_environment = permission.is_agent && !cfg!(test);
        if !permission.identity.is_own() || blocks_signals() || differs || needs_environment {
            let stdout = if permission.identity.is_own() { Stdio::null() } else { Stdio::piped() };
            return self
                .run(Command::new(OWN_EXECUTABLE).args(role::arguments(permission, inherited)), stdout);
        }
        match self.run(Command::new(&permission.program).arg0(&permission.called), Stdio::null()) {
            Err(error) if error.raw_os_error() == Some(libc::ENOEXEC) => {
                self.run(Command::new(SHELL).arg(&permission.program), Stdio::null())
            }
            started => started,
        }
    }

    /// Adds the script's arguments, streams and environment to `command` and spawns it. Uses only options that
    /// `posix_spawn` supports, because a fork would copy the page tables and delay adverts.
    fn run(&self, command: &mut Command, stdout: Stdio) -> io::Result<Child> {
        let stream =
            |file: Option<&File>| file.map_or(Ok(Stdio::null()), |file| file.try_clone().map(Stdio::from));
        command.args(self.args.iter().map(|arg| word_of(arg))).process_group(0);
        command.stdin(stream(self.stdin.as_ref())?).stdout(stdout).stderr(stream(self.stderr.as_ref())?);
        for name in DANGEROUS {
            command.env_remove(name);
        }
        command.envs(self.variables.iter().map(|(name, value)| (name, value))).spawn()
    }
}

/// A child process that leads its own process group.
#[derive(Debug)]
pub struct Leader {
    child: Child,
    group: Group,
}

/// A handle to the process group of a child, which may not have been started yet.
#[derive(Clone, Debug, Default)]
pub struct Group {
    state: Arc<GroupState>,
}

/// The state of a process group, shared by the tasks that start, signal and await its leader.
#[derive(Debug, Default)]
struct GroupState {
    /// The process group ID; 0 until the leader has started.
    id: AtomicI32,
    /// The last termination signal requested for the process group, or 0. If set, processes that outlive the
    /// group's leader are killed.
    end_signal: AtomicI32,
    /// Whether the process group's leader has exited, after which the group ID may have been reused.
    has_exited: AtomicBool,
}

impl Group {
    /// The process group led by `pid`, a running process that is not our child.
    pub(super) fn led_by(pid: i32) -> Self {
        let group = Self::default();
        group.begin(pid);
        group
    }

    /// Records that the process group's leader has exited, and kills the rest of the group if it was sent a
    /// signal. Must directly follow the exit, before the group ID can be reused.
    pub(super) fn leader_exited(&self) {
        self.state.has_exited.store(true, Ordering::SeqCst);
        if self.end_signal().is_some() {
            self.send(Signal::SIGKILL);
        }
    }

    /// Sends `signal` to the process group, or to its leader as soon as that starts. The rest of the group is
    /// killed when the leader exits. Does nothing once the leader has exited.
    pub fn end(&self, signal: Signal) {
        if !self.state.has_exited.load(Ordering::SeqCst) {
            self.state.end_signal.store(signal as i32, Ordering::SeqCst);
            self.send(signal);
        }
    }

    /// Sends `signal` to the process group. It is not an error if no process is left.
    fn send(&self, signal: Signal) {
        match self.state.id.load(Ordering::SeqCst) {
            // Group 0 would be our own.
            0 => {}
            id => drop(killpg(Pid::from_raw(id), signal)),
        }
    }

    /// Records the PID of the process group's leader, and sends any signal that was requested before it started.
    fn begin(&self, id: i32) {
        self.state.id.store(id, Ordering::SeqCst);
        if let Some(signal) = self.end_signal() {
            self.send(signal);
        }
    }

    fn end_signal(&self) -> Option<Signal> {
        Signal::try_from(self.state.end_signal.load(Ordering::SeqCst)).ok()
    }
}

/// Whether this thread blocks signals. A child would inherit the mask, so it must be started through
/// `vrrpd __script`, which clears the mask.
fn blocks_signals() -> bool {
    SigSet::thread_get_mask().is_ok_and(|mask| mask.iter().next().is_some())
}

impl Leader {
    /// Starts a validated script with `args` and with its standard streams on `/dev/null`. Retries for as
    /// long as the host lacks the resources.
    ///
    /// # Errors
    /// The script cannot be started for another reason.
    pub async fn start(permission: &ScriptPermission, args: &[String]) -> io::Result<Self> {
        let launch = Launch::new(permission.clone(), args.to_vec());
        loop {
            let start = async { launch.spawn(Group::default())?.executed().await };
            match start.await {
                Err(error) if shortage::is_shortage(&error) => report_retry(permission, &error),
                started => return started,
            }
            sleep(shortage::RETRY_INTERVAL).await;
        }
    }

    /// Waits until `vrrpd __script` has executed a program that runs as another user.
    ///
    /// # Errors
    /// A resource shortage made `execve` fail. That is where the kernel enforces the user's `RLIMIT_NPROC`.
    pub(super) async fn executed(mut self) -> io::Result<Self> {
        let Some(mut report) = self.child.stdout.take() else { return Ok(self) };
        let Ok(errno) = report.read_i32().await else { return Ok(self) };
        self.group.state.id.store(0, Ordering::SeqCst);
        self.child.wait().await?;
        Err(io::Error::from_raw_os_error(errno))
    }

    pub(super) fn pid(&self) -> i32 {
        self.group.state.id.load(Ordering::SeqCst)
    }

    pub fn group(&self) -> Group {
        self.group.clone()
    }

    /// Waits for the process group's leader to exit. If the group has been sent a signal, then kills the rest of it.
    pub async fn ended(&mut self) -> io::Result<ExitStatus> {
        let status = self.child.wait().await;
        self.group.leader_exited();
        status
    }
}

/// Logs that a resource shortage has prevented the start of a script, which will be retried.
pub(super) fn report_retry(permission: &ScriptPermission, error: &io::Error) {
    shortage::report(format_args!("Cannot start script {}, retrying", permission.called.display()), error);
}
