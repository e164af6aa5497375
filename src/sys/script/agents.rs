//! Runs the resource agents of services: OCF agents (API 1.1), programs with the same interface, and systemd
//! units.

use std::collections::HashMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::sync::Mutex;
use tracing::{info, warn};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::{Agent, VrrpService};
use vrrpd_model::text::Secret;
use vrrpd_proto::takeover::services::{AgentSignal, CallId, CallResult, RunningCall, ServiceCommand, Task};
use vrrpd_proto::track::Outcome;

use super::group::Group;
use super::orphan::Orphan;
use super::pipe_ends::WORKER_VARIABLE;
use super::runner::outcome;
use super::spawn::Launch;
use super::starter::Starter;
use super::stderr::StderrCapture;
use super::tasks::{TaskEvent, Tasks};
use super::{ScriptPermission, systemd};

/// `OCF_ROOT`, where agents find their shell library.
const ROOT: &str = "/usr/lib/ocf";
/// Environment variable with the name of the service.
pub const SERVICE_VARIABLE: &str = "OCF_RESOURCE_INSTANCE";
/// Exit status with which a fence agent reports that a node is off.
const NODE_IS_OFF: i32 = 2;

/// Runs resource agents and fence agents as child processes, and reports their results.
#[derive(Debug, Default)]
pub struct Agents {
    calls: HashMap<CallId, Group>,
    starter: Starter,
    tasks: Tasks<AgentEvent, Finished>,
    /// The outcome of the fence agent's last `status` action for each node.
    last_status: HashMap<String, Outcome>,
    /// A lock for each node to be fenced. It is held while a fence agent that a previous worker process
    /// started for that node is still running.
    fence_orphans: HashMap<String, Arc<Mutex<()>>>,
}

/// An event in one run of a resource agent or fence agent.
#[derive(Debug, PartialEq, Eq)]
pub enum AgentEvent {
    /// The resource agent or fence agent has started with this PID.
    Started(CallId, i32),
    /// The agent has exited or could not be started.
    Ended(CallId, CallResult),
}

/// How one run of a resource agent or fence agent appears in the log.
#[derive(Debug)]
pub(super) struct Label {
    /// The log prefix, such as "service db".
    pub(super) subject: String,
    pub(super) action: String,
    pub(super) logs: Logs,
}

impl Label {
    fn of_service(service: &VrrpService, task: Task) -> Self {
        let logs = if task == Task::Probe { Logs::Nothing } else { Logs::Failures };
        Self { subject: format!("service {}", service.name), action: task.to_string(), logs }
    }
}

/// Which results of a resource agent or fence agent are logged.
#[derive(Debug)]
pub(super) enum Logs {
    /// Do not log the resource agent's result. Most nonzero exit statuses of an OCF probe are normal, and the service
    /// state machine logs real failures.
    Nothing,
    Failures,
    /// Log a failure of the fence agent's `status` action only if the previous result for the named node was different.
    Changes(String),
}

#[derive(Debug)]
struct Finished {
    id: CallId,
    label: Label,
    result: CallResult,
}

impl Agents {
    /// Starts or signals the resource agent of a service in a `vrrp_takeover` block. `variable` returns an
    /// extra environment variable for a service name. Must be called within a runtime.
    pub fn perform(
        &mut self,
        command: ServiceCommand,
        variable: impl FnOnce(&str) -> Option<(String, String)>,
    ) {
        match command {
            ServiceCommand::Call(id, service, task) => self.call(id, &service, task, variable(&service.name)),
            ServiceCommand::Signal(id, how) => self.end(id, how),
            // These commands are for VRRP instances.
            ServiceCommand::AssignVips | ServiceCommand::WithholdVips => {}
        }
    }

    pub(super) fn end(&self, id: CallId, how: AgentSignal) {
        if let Some(group) = self.calls.get(&id) {
            group.end(match how {
                AgentSignal::Term => Signal::SIGTERM,
                AgentSignal::Kill => Signal::SIGKILL,
            });
        }
    }

    fn call(&mut self, id: CallId, service: &VrrpService, task: Task, variable: Option<(String, String)>) {
        let label = Label::of_service(service, task);
        if matches!(task, Task::Start | Task::Stop) {
            info!("{}: {task}", label.subject);
        }
        let (program, args) = agent_command(service, task);
        let mut launch = Launch::new(ScriptPermission::for_agent(program), args);
        launch.variables = variables(service, task).into_iter().chain(variable).collect();
        self.start(id, label, launch, None);
    }

    /// Starts a resource agent, or a fence agent that acts on `node`, in the background. Must be called within a
    /// runtime.
    pub(super) fn start(&mut self, id: CallId, label: Label, mut launch: Launch, node: Option<&str>) {
        let group = Group::default();
        self.calls.insert(id, group.clone());
        launch.variables.push((WORKER_VARIABLE.to_owned(), std::process::id().to_string()));
        let (starter, report) = (self.starter.clone(), self.tasks.reporter());
        let fence_orphan = node.and_then(|node| self.fence_orphans.get(node).cloned());
        self.tasks.spawn(async move {
            if let Some(running) = fence_orphan {
                drop(running.lock().await);
            }
            let (stderr, child_end) = StderrCapture::for_agent().await;
            launch.stderr = child_end;
            let result = match starter.start(group, launch).await {
                Ok(mut leader) => {
                    report(AgentEvent::Started(id, leader.pid()));
                    let (status, reason) = stderr.read_until(leader.ended()).await;
                    CallResult::Ended(status.map_or(Outcome::NotStarted, outcome), reason)
                }
                Err(error) => not_started(&label, &error),
            };
            Finished { id, label, result }
        });
    }

    /// Makes the agent call `id` fail with `error` without starting a process. Must be called within a
    /// runtime.
    pub(super) fn fail(&mut self, id: CallId, label: Label, error: &io::Error) {
        let result = not_started(&label, error);
        self.tasks.spawn(async move { Finished { id, label, result } });
    }

    /// Adopts a resource agent whose start or stop action a previous worker process began, and reports its
    /// result as usual. Must be called within a runtime.
    pub fn adopt(&mut self, call: &RunningCall, orphan: Orphan) {
        let (id, label) = (call.id, Label::of_service(&call.service, call.task));
        info!(
            "{}: waiting for the {} action that the previous VRRP process started",
            label.subject, label.action
        );
        self.calls.insert(id, orphan.group());
        self.tasks.spawn(async move { Finished { id, label, result: orphan.result().await } });
    }

    /// Lets a fence agent that a previous worker process started finish within `timeout`; further fence
    /// agents for `node` wait for it. Killing it could leave the node powered off halfway through a reboot.
    /// Must be called within a runtime.
    pub fn adopt_fence(&mut self, node: &str, orphan: Orphan, timeout: Duration) {
        info!("fence {node}: waiting for the agent that the previous VRRP process started");
        let running = self.fence_orphans.entry(node.to_owned()).or_default().clone().try_lock_owned();
        let (node, group) = (node.to_owned(), orphan.group());
        tokio::spawn(async move {
            if tokio::time::timeout(timeout, orphan.result()).await.is_err() {
                warn!("fence {node}: the agent of the previous VRRP process timed out; killing it");
                group.end(Signal::SIGKILL);
            }
            drop(running);
        });
    }

    /// Waits until a resource agent or fence agent starts or exits; forever while none is running.
    /// Cancel-safe.
    pub async fn next(&mut self) -> AgentEvent {
        match self.tasks.next().await {
            TaskEvent::Progress(started) => started,
            TaskEvent::Finished(Finished { id, label, result }) => {
                self.calls.remove(&id);
                self.log(label, &result);
                AgentEvent::Ended(id, result)
            }
        }
    }

    fn log(&mut self, Label { subject, action, logs }: Label, result: &CallResult) {
        let CallResult::Ended(outcome, reason) = result else { return };
        let is_logged = match logs {
            Logs::Nothing => false,
            Logs::Failures => *outcome != Outcome::Exited(0),
            Logs::Changes(node) => {
                self.last_status.insert(node, *outcome) != Some(*outcome)
                    && !matches!(outcome, Outcome::Exited(0 | NODE_IS_OFF))
            }
        };
        if is_logged {
            let reason = reason.as_ref().map(|reason| format!(": {}", reason.reveal())).unwrap_or_default();
            warn!("{subject}: {action} {outcome}{reason}");
        }
    }
}

/// The result for an agent that could not be started. A local resource shortage is not a failure of the
/// service or node, so the action is retried.
fn not_started(label: &Label, error: &io::Error) -> CallResult {
    if shortage::is_shortage(error) {
        shortage::report(format_args!("{}: cannot start the agent, retrying", label.subject), error);
        return CallResult::Postponed;
    }
    CallResult::Ended(Outcome::NotStarted, Some(Secret::new(error.to_string())))
}

/// The program and arguments that perform `task` on `service`.
pub fn agent_command(service: &VrrpService, task: Task) -> (PathBuf, Vec<String>) {
    match &service.agent {
        Agent::Systemd(unit) => systemd::command(unit, task),
        Agent::Ocf { .. } | Agent::Program(_) => (service.agent.program(), vec![task.to_string()]),
    }
}

fn variables(service: &VrrpService, task: Task) -> Vec<(String, String)> {
    let timeout = task.timeout(service);
    let param =
        |name: &str| service.params.iter().find(|param| param.0 == name).map(|param| param.1.as_str());
    let mut variables = vec![
        ("OCF_ROOT", ROOT.to_owned()),
        ("OCF_RA_VERSION_MAJOR", "1".to_owned()),
        ("OCF_RA_VERSION_MINOR", "1".to_owned()),
        (SERVICE_VARIABLE, service.name.clone()),
        ("OCF_CHECK_LEVEL", param("OCF_CHECK_LEVEL").unwrap_or("0").to_owned()),
        ("OCF_RESKEY_CRM_meta_timeout", timeout.as_millis().to_string()),
    ];
    let interval = if task == Task::Monitor { service.interval.as_millis() } else { 0 };
    variables.push(("OCF_RESKEY_CRM_meta_interval", interval.to_string()));
    // The agents' shell library reads `trace_ra` and `trace_dir` as parameters, but the file name only from this variable.
    variables.extend(param("trace_file").map(|file| ("OCF_TRACE_FILE", file.to_owned())));
    match &service.agent {
        Agent::Systemd(_) => return Vec::new(),
        Agent::Ocf { provider, kind } => {
            variables.push(("OCF_RESOURCE_PROVIDER", provider.clone()));
            variables.push(("OCF_RESOURCE_TYPE", kind.clone()));
        }
        Agent::Program(path) => {
            let kind = path.rsplit('/').next().unwrap_or_default();
            variables.push(("OCF_RESOURCE_TYPE", kind.to_owned()));
        }
    }
    let given = service.params.iter().map(|(name, value)| (format!("OCF_RESKEY_{name}"), value.clone()));
    variables.into_iter().map(|(name, value)| (name.to_owned(), value)).chain(given).collect()
}
