//! Finds and adopts the resource agents, fence agents and notify scripts that a previous VRRP process left running.
//!
//! A start, stop or fence action is never interrupted: it may have sent a request to another daemon, which
//! would carry on. Monitor actions change nothing and are killed.

use std::ffi::OsString;
use std::fs::{self, File};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use vrrpd_model::config::{Agent, VrrpService, VrrpTakeover};
use vrrpd_proto::engine::{InstanceId, SavedTakeover};
use vrrpd_proto::takeover::services::{CallId, RunningCall, Task};
use vrrpd_sys::kernel;
use vrrpd_sys::notify::{NotifyRunner, RunningScript};
use vrrpd_sys::os::PidFd;
use vrrpd_sys::script::{self, Agents, Orphan};

use super::takeover_file::TakeoverFile;
use crate::daemon::ipc::state_records::SavedScript;
use crate::daemon::process::procfs::{ProcessId, Stat};

/// Interval between checks for the exit of an agent process on a kernel without pidfds.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Hands the agent processes of a previous VRRP process to `agents`. Returns the state with which the engine
/// resumes these `vrrp_takeover` blocks.
pub(super) fn adopt(
    takeovers: &[VrrpTakeover],
    file: &mut TakeoverFile,
    agents: &mut Agents,
) -> Vec<SavedTakeover> {
    if takeovers.is_empty() {
        return Vec::new();
    }

    let mut candidates: Vec<Candidate> = Stat::all_running().filter_map(Candidate::of).collect();
    let saved_calls = takeovers.iter().filter_map(|settings| file.takeover(&settings.name)?.call());
    let mut next_id = saved_calls.map(|call| call.id.0.wrapping_add(1)).max().unwrap_or_default();

    let mut resumed = Vec::new();
    for settings in takeovers {
        let mut saved = file.takeover(&settings.name).cloned();
        for service in settings.services().chain(saved.iter().flat_map(SavedTakeover::services)) {
            kill_monitors(service, &candidates);
        }
        adopt_fence_agents(settings, &mut candidates, agents);

        if saved.is_none()
            && let Some(call) = unsaved_call(settings, &candidates, &mut next_id)
        {
            saved = Some(SavedTakeover::inferred(settings, call));
        }
        if let Some(mut saved) = saved {
            adopt_call(&mut saved, &candidates, file, agents);
            resumed.push(saved);
        }
    }
    resumed
}

fn kill_monitors(service: &VrrpService, candidates: &[Candidate]) {
    for monitor in candidates.iter().filter(|candidate| candidate.is_call(service, Task::Monitor)) {
        // It may have exited by now.
        let _ = killpg(Pid::from_raw(monitor.process.pid), Signal::SIGKILL);
    }
}

/// Moves the running fence agents of a `vrrp_takeover` block from `candidates` to `agents`.
fn adopt_fence_agents(settings: &VrrpTakeover, candidates: &mut Vec<Candidate>, agents: &mut Agents) {
    let Some(fences) = &settings.fence else { return };
    for node in &fences.nodes {
        let is_agent = |candidate: &mut Candidate| {
            candidate.runs(&node.program()) && candidate.has(script::NODE_VARIABLE, &node.name)
        };
        for Candidate { process, .. } in candidates.extract_if(.., is_agent) {
            let remaining = node.timeout.saturating_sub(process.age().unwrap_or_default());
            if let Some(orphan) = orphan(process) {
                agents.adopt_fence(&node.name, orphan, remaining);
            }
        }
    }
}

/// Hands the service start or stop that was in progress to `agents`, or forgets it if its agent has exited.
fn adopt_call(
    saved: &mut SavedTakeover,
    candidates: &[Candidate],
    file: &mut TakeoverFile,
    agents: &mut Agents,
) {
    let Some(call) = saved.call() else { return };
    // The predecessor may have died before it recorded the process.
    let process = file.process(call.id).or_else(|| find_call(candidates, &call.service, call.task));

    if let Some(process) = process
        && let Some(orphan) = orphan(process)
    {
        file.record_process(call.id, process);
        agents.adopt(call, orphan);
    } else {
        saved.forget_call();
    }
}

fn find_call(candidates: &[Candidate], service: &VrrpService, task: Task) -> Option<ProcessId> {
    let agent = candidates.iter().find(|candidate| candidate.is_call(service, task))?;
    Some(agent.process)
}

/// Hands the notify `scripts` of a previous VRRP process to `runner`.
pub(super) fn adopt_scripts(scripts: Vec<(InstanceId, SavedScript)>, runner: &mut NotifyRunner) {
    for (id, SavedScript { process, is_overtaken }) in scripts {
        let Some(age) = process.age().filter(|age| *age < NotifyRunner::FOREGROUND_AGE) else { continue };
        let script = RunningScript { pid: process.pid, is_overtaken };
        let started = kernel::now() - age;

        let pidfd = PidFd::open(process.pid).ok();
        if process.is_running() {
            runner.adopt(id, script, started, exit(process, pidfd));
        } else if is_overtaken {
            // The script has exited while no VRRP process ran, which may require a repetition.
            runner.adopt(id, script, started, std::future::ready(()));
        }
    }
}

/// Searches `candidates` for an agent that is still starting or stopping a service. This is needed if the previous VRRP
/// process could not write its takeover file.
fn unsaved_call(settings: &VrrpTakeover, candidates: &[Candidate], next_id: &mut u32) -> Option<RunningCall> {
    let mut actions = settings.services().flat_map(|service| [(service, Task::Start), (service, Task::Stop)]);
    actions.find_map(|(service, task)| {
        let age = find_call(candidates, service, task)?.age()?;
        let since = kernel::now() - age;
        Some(RunningCall { id: CallId::allocate(next_id), service: Arc::clone(service), task, since })
    })
}

/// A process that may be a resource or fence agent left by a previous VRRP process in this network namespace.
struct Candidate {
    process: ProcessId,
    arguments: Vec<OsString>,
}

impl Candidate {
    fn of(stat: Stat) -> Option<Self> {
        let process = stat.id;
        // An agent leads a process group. A session leader is a daemon that an agent has started.
        if stat.group != process.pid || stat.session == process.pid {
            return None;
        }
        let worker = process.variable(script::WORKER_VARIABLE)?.parse().ok()?;
        let namespace = |pid: &str| fs::read_link(format!("/proc/{pid}/ns/net")).ok();
        let is_ours =
            Stat::running(worker).is_none() && namespace(&process.pid.to_string()) == namespace("self");
        is_ours.then(|| Self { process, arguments: process.arguments() })
    }

    fn runs(&self, program: &Path) -> bool {
        self.arguments.iter().any(|argument| argument == program)
    }

    fn has(&self, variable: &str, value: &str) -> bool {
        self.process.variable(variable).is_some_and(|found| found == value)
    }

    fn ends_with(&self, arguments: &[impl AsRef<str>]) -> bool {
        let arguments: Vec<OsString> = arguments.iter().map(|argument| argument.as_ref().into()).collect();
        self.arguments.ends_with(&arguments)
    }

    fn is_call(&self, service: &VrrpService, task: Task) -> bool {
        let (program, arguments) = script::agent_command(service, task);
        let is_call = self.runs(&program) && self.ends_with(&arguments);
        match &service.agent {
            Agent::Systemd(_) => is_call,
            Agent::Ocf { .. } | Agent::Program(_) => {
                is_call && self.has(script::SERVICE_VARIABLE, &service.name)
            }
        }
    }
}

/// Opens the pidfd and stderr pipe of an agent that is not our child. Returns `None` if it has exited.
fn orphan(process: ProcessId) -> Option<Orphan> {
    let pidfd = PidFd::open(process.pid).ok();
    // Checked after opening, so that the pidfd cannot refer to another process with the same pid.
    process.is_running().then(|| Orphan::new(process.pid, stderr(process), exit(process, pidfd)))
}

/// Opens the stderr pipe of an orphaned agent, which the previous VRRP process was reading. All descriptors
/// are searched, because a shell that redirects its standard error keeps the pipe under another number.
fn stderr(process: ProcessId) -> Option<File> {
    let mut descriptors = fs::read_dir(format!("/proc/{}/fd", process.pid)).ok()?.flatten();
    descriptors.find_map(|entry| {
        let is_anonymous = fs::read_link(entry.path()).ok()?.is_relative();
        let pipe = is_anonymous.then(|| fs::metadata(entry.path()))?.ok()?;
        if !pipe.file_type().is_fifo() || pipe.mode() & 0o777 != script::STDERR_MODE {
            return None;
        }
        File::options().read(true).write(true).open(entry.path()).ok()
    })
}

/// Waits for a process that is not our child to exit, and returns its exit status if that is available. Before Linux
/// 6.15, the status is lost as soon as init has reaped the process.
async fn exit(process: ProcessId, pidfd: Option<PidFd>) -> Option<ExitStatus> {
    let has_exited = match &pidfd {
        Some(pidfd) => pidfd.exited().await.is_ok(),
        None => false,
    };
    while !has_exited && process.is_running() {
        kernel::sleep_until(kernel::now() + POLL_INTERVAL).await;
    }
    process.zombie_status().or_else(|| pidfd?.exit_status())
}
