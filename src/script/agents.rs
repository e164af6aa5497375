//! Calls of the agents of services: OCF agents (API 1.1), what is called like one, and units of systemd.

use std::collections::HashMap;
use std::fs::{self, File};
use std::future::pending;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid, getsid};
use tokio::task::JoinSet;
use tracing::{info, warn};

use super::ScriptPermission;
use super::complaint::Complaint;
use super::fence_agents::NODE;
use super::runner::heard_out;
use super::spawn::Group;
use super::starter::Starter;
use crate::config::model::{Agent, VrrpService, VrrpTakeover};
use crate::takeover::{CallId, How, Order, Task};
use crate::track::Outcome;

/// Where agents find their library.
const ROOT: &str = "/usr/lib/ocf";
/// Has the number of the worker that called.
const CALLER: &str = "VRRPD_WORKER";
/// Has the name of the service.
const INSTANCE: &str = "OCF_RESOURCE_INSTANCE";

/// The calls that are under way.
#[derive(Debug, Default)]
pub struct Agents {
    calls: HashMap<CallId, Group>,
    starter: Starter,
    ended: JoinSet<(CallId, Outcome, Option<Complaints>)>,
    /// How the last question about each node came out.
    known: HashMap<String, Outcome>,
}

/// What is executed for a call.
pub(super) struct Called {
    /// Whose agent it is, for people.
    pub(super) whom: String,
    /// What it is to do.
    pub(super) task: String,
    pub(super) told: Told,
    pub(super) program: PathBuf,
    pub(super) args: Vec<String>,
    pub(super) variables: Vec<(String, String)>,
    /// What it reads.
    pub(super) input: Option<File>,
}

/// What people hear of an end.
pub(super) enum Told {
    /// Each failure.
    Failures,
    /// Another outcome than that of the last question about this node.
    Changes(String),
}

/// Exit status of an agent that says that a node is off, which is an answer.
const NODE_IS_OFF: i32 = 2;

/// The node that was asked about, and what there is to say.
type Complaints = (String, String);

impl Agents {
    /// Does what a takeover orders of its agents; `variable` is one more for a service of this name. Must be called within a
    /// runtime.
    pub fn perform(&mut self, order: Order, variable: impl FnOnce(&str) -> Option<(String, String)>) {
        match order {
            Order::Call(id, service, task) => self.call(id, &service, task, variable(&service.name)),
            Order::End(id, how) => self.end(id, how),
            // Those are for instances.
            Order::Release | Order::Withhold => {}
        }
    }

    pub(super) fn end(&self, id: CallId, how: How) {
        if let Some(group) = self.calls.get(&id) {
            group.end(match how {
                How::Politely => Signal::SIGTERM,
                How::ByForce => Signal::SIGKILL,
            });
        }
    }

    fn call(&mut self, id: CallId, service: &VrrpService, task: Task, variable: Option<(String, String)>) {
        let whom = format!("service {}", service.name);
        if matches!(task, Task::Start | Task::Stop) {
            info!("{whom}: {task}");
        }
        let (program, args) = (service.agent.program(), words(service, task));
        let variables = variables(service, task).into_iter().chain(variable).collect();
        let (task, told) = (task.to_string(), Told::Failures);
        self.start(id, Called { whom, task, told, program, args, variables, input: None });
    }

    /// Must be called within a runtime.
    pub(super) fn start(&mut self, id: CallId, called: Called) {
        let Called { whom, task, told, program, args, mut variables, input } = called;
        let group = Group::default();
        self.calls.insert(id, group.clone());
        let permission = ScriptPermission::for_agent(program);
        variables.push((CALLER.to_owned(), std::process::id().to_string()));
        let starter = self.starter.clone();
        self.ended.spawn(async move {
            let complaint = Complaint::open().ok();
            let errors = complaint.as_ref().and_then(Complaint::writer);
            let started = starter.start_with(group, permission, args, variables, [input, errors]).await;
            let (outcome, line) = match started {
                Ok(mut leader) => {
                    let (outcome, line) = heard_out(&mut leader, complaint).await;
                    let said = line.map_or_else(String::new, |line| format!("; it says: {line}"));
                    (outcome, format!("{whom}: {task} {outcome}{said}"))
                }
                Err(error) => (Outcome::NotStarted, format!("{whom}: its agent cannot be started: {error}")),
            };
            match told {
                Told::Changes(node) => return (id, outcome, Some((node, line))),
                Told::Failures if outcome == Outcome::Exited(0) => {}
                Told::Failures => warn!("{line}"),
            }
            (id, outcome, None)
        });
    }

    /// A call that comes to nothing; people have heard why. Must be called within a runtime.
    pub(super) fn give_up(&mut self, id: CallId) {
        self.ended.spawn(async move { (id, Outcome::NotStarted, None) });
    }

    /// Waits for the end of a call; for ever while none is under way. Cancel-safe.
    pub async fn next(&mut self) -> (CallId, Outcome) {
        loop {
            match self.ended.join_next().await {
                None => return pending().await,
                // A task that panicked or was cancelled has no outcome; none of ours does either.
                Some(Err(_)) => {}
                Some(Ok((id, outcome, complaints))) => {
                    self.calls.remove(&id);
                    if let Some((node, line)) = complaints
                        && self.known.insert(node, outcome) != Some(outcome)
                        && !matches!(outcome, Outcome::Exited(0 | NODE_IS_OFF))
                    {
                        warn!("{line}");
                    }
                    return (id, outcome);
                }
            }
        }
    }
}

fn words(service: &VrrpService, task: Task) -> Vec<String> {
    match &service.agent {
        Agent::Ocf { .. } | Agent::Program(_) => vec![task.to_string()],
        Agent::Systemd(unit) => {
            let verb = match task {
                Task::Start => "start",
                Task::Stop => "stop",
                Task::Monitor | Task::Probe => "is-active",
            };
            [verb, "--quiet", "--", unit].map(str::to_owned).into()
        }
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
        (INSTANCE, service.name.clone()),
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

/// Ends the agents that a worker had called when it was killed: what they do would come after what is done from now on.
/// Their services are not touched.
pub fn end_orphans(takeovers: &[VrrpTakeover]) {
    // Those of systemd change nothing by themselves.
    let services = takeovers.iter().flat_map(VrrpTakeover::services);
    let services = services.filter(|service| !matches!(service.agent, Agent::Systemd(_)));
    let services = services.map(|service| (service.agent.program(), [INSTANCE, service.name.as_str()]));
    let nodes = takeovers.iter().filter_map(|one| one.fence.as_ref()).flat_map(|fences| &fences.nodes);
    let nodes = nodes.map(|node| (node.program(), [NODE, node.name.as_str()]));
    let agents: Vec<_> = services.chain(nodes).collect();
    if agents.is_empty() {
        return;
    }
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Some(process) = entry.file_name().to_str().and_then(|name| name.parse::<i32>().ok()) else {
            continue;
        };
        if let Some((_, [kind, name])) =
            agents.iter().find(|(program, whose)| is_orphan(process, program, *whose))
        {
            let kind = if *kind == NODE { "fence" } else { "service" };
            warn!("{kind} {name}: ending an agent that a killed worker had called");
            // One that has ended meanwhile is what is wanted.
            let _ = killpg(Pid::from_raw(process), Signal::SIGKILL);
        }
    }
}

/// Whether a process is an agent that has this variable, called by a worker that is gone.
fn is_orphan(process: i32, program: &Path, [variable, name]: [&str; 2]) -> bool {
    let read = |what: &str| fs::read(format!("/proc/{process}/{what}")).unwrap_or_default();
    let words = read("cmdline");
    if !words.split(|byte| *byte == 0).any(|word| word == program.as_os_str().as_bytes()) {
        return false;
    }
    let variables = read("environ");
    let value = |name: &str| {
        let mut all = variables.split(|byte| *byte == 0);
        all.find_map(|variable| variable.strip_prefix(name.as_bytes())?.strip_prefix(b"="))
    };
    let caller =
        value(CALLER).and_then(|text| std::str::from_utf8(text).ok()).and_then(|text| text.parse().ok());
    let is_gone = |caller: i32| kill(Pid::from_raw(caller), None) == Err(Errno::ESRCH);
    value(variable) == Some(name.as_bytes())
        && caller.is_some_and(is_gone)
        && getpgid(Some(Pid::from_raw(process))) == Ok(Pid::from_raw(process))
        // What has a session of its own is a service that its agent has started.
        && getsid(Some(Pid::from_raw(process))) != Ok(Pid::from_raw(process))
}
