//! Spawns a child in its own process group, and signals and awaits it.

use std::borrow::Cow;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::path::Path;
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
    /// The last termination signal requested, or 0. If set, processes that outlive the leader are killed.
    end_signal: AtomicI32,
    /// The leader has exited, so the group ID may have been reused.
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

    /// Signals the group. It is not an error if no process is left.
    fn send(&self, signal: Signal) {
        match self.state.id.load(Ordering::SeqCst) {
            // Group 0 would be our own.
            0 => {}
            id => drop(killpg(Pid::from_raw(id), signal)),
        }
    }

    /// Records the PID of the started leader, and delivers a pending signal.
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
    /// Starts the permitted program with `args` and with its standard streams on `/dev/null`. Retries for as long as the host
    /// lacks the resources.
    ///
    /// # Errors
    /// The program cannot be started for another reason.
    pub async fn start(permission: &ScriptPermission, args: &[String]) -> io::Result<Self> {
        loop {
            let args = args.iter().map(String::as_str);
            let start = async {
                Self::start_in(Group::default(), permission, args, &[], [None, None])?.executed().await
            };
            match start.await {
                Err(error) if shortage::is_shortage(&error) => {
                    let script = permission.called.display();
                    shortage::report(format_args!("Cannot start script {script}, retrying"), &error);
                }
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

    /// Spawns the program as the leader of `group`, with extra environment `variables`. `files` are its
    /// standard input and standard error.
    pub(super) fn start_in<'a>(
        group: Group,
        permission: &ScriptPermission,
        args: impl IntoIterator<Item = &'a str>,
        variables: &[(String, String)],
        files: [Option<&File>; 2],
    ) -> io::Result<Self> {
        let args: Vec<Cow<'_, OsStr>> = args.into_iter().map(word_of).collect();
        let args: Vec<&OsStr> = args.iter().map(|arg| &**arg).collect();
        let child = Self::spawn_permitted(permission, &args, variables, files)?;
        let id = child.id().and_then(|id| i32::try_from(id).ok());
        let id = id.ok_or_else(|| io::Error::other("the child has no number"))?;
        group.begin(id);
        reset_oom_score(&id);
        Ok(Self { child, group })
    }

    fn spawn_permitted(
        permission: &ScriptPermission,
        args: &[&OsStr],
        variables: &[(String, String)],
        files: [Option<&File>; 2],
    ) -> io::Result<Child> {
        let inherited = Inherited::of_children();
        let differs = inherited != Inherited::default();
        // `posix_spawn` cannot set an agent's umask. The executable of the unit tests does not implement
        // `__script`.
        let needs_environment = permission.is_agent && !cfg!(test);
        if !permission.identity.is_own() || blocks_signals() || differs || needs_environment {
            let argv = role::arguments(permission, inherited);
            let argv: Vec<&OsStr> =
                argv.iter().map(OsString::as_os_str).chain(args.iter().copied()).collect();
            let output = if permission.identity.is_own() { Stdio::null() } else { Stdio::piped() };
            return Self::spawn(Path::new(OWN_EXECUTABLE), None, &argv, variables, files, output);
        }
        match Self::spawn(
            &permission.program,
            Some(&permission.called),
            args,
            variables,
            files,
            Stdio::null(),
        ) {
            Err(error) if error.raw_os_error() == Some(libc::ENOEXEC) => {
                let program = permission.program.as_os_str();
                let argv: Vec<&OsStr> = [program].into_iter().chain(args.iter().copied()).collect();
                Self::spawn(Path::new(SHELL), None, &argv, variables, files, Stdio::null())
            }
            started => started,
        }
    }

    /// Spawns a program with only the options that `posix_spawn` supports: a fork would copy our page tables
    /// and delay adverts.
    fn spawn(
        program: &Path,
        name: Option<&Path>,
        args: &[&OsStr],
        variables: &[(String, String)],
        files: [Option<&File>; 2],
        output: Stdio,
    ) -> io::Result<Child> {
        let mut command = Command::new(program);
        if let Some(name) = name {
            command.arg0(name);
        }
        command.args(args).process_group(0);
        let [input, errors] = files.map(|file| file.map(File::try_clone).transpose());
        command
            .stdin(input?.map_or_else(Stdio::null, Stdio::from))
            .stdout(output)
            .stderr(errors?.map_or_else(Stdio::null, Stdio::from));
        for name in DANGEROUS {
            command.env_remove(name);
        }
        command.envs(variables.iter().map(|(name, value)| (name, value)));
        command.spawn()
    }

    pub(super) fn pid(&self) -> i32 {
        self.group.state.id.load(Ordering::SeqCst)
    }

    /// A handle to the child's process group.
    pub fn group(&self) -> Group {
        self.group.clone()
    }

    /// Waits for the leader to exit. The rest of the group is killed only if it was signalled before.
    pub async fn ended(&mut self) -> io::Result<ExitStatus> {
        let status = self.child.wait().await;
        self.group.leader_exited();
        status
    }
}
