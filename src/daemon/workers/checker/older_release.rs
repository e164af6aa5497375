//! Infers the unfinished notify scripts after an upgrade from a version that does not record them, such as 0.1.0.

use std::ffi::OsString;
use std::fs;
use std::path::PathBuf;

use nix::unistd::{Pid, getsid};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{Balancer, NotifyQueue, NotifyScript};
use vrrpd_sys::kernel;

use crate::daemon::ipc::checker_resume::{ResumeUpdate, RunningScript};
use crate::daemon::process::procfs::{ProcessId, Stat, runs};

/// Finds the running scripts by their command lines. If one reports an outdated state, the script of the current state
/// was queued behind it.
pub(super) fn unfinished_scripts(balancer: &Balancer) -> Vec<ResumeUpdate> {
    let mut candidates = find_candidates();
    let mut running = Vec::new();
    let mut queued = Vec::new();
    for [current, outdated] in balancer.notify_scripts() {
        if let Some(current) = &current
            && let Some(script) = take_running(&mut candidates, current)
        {
            running.push(script);
        } else if let Some(outdated) = &outdated
            && let Some(script) = take_running(&mut candidates, outdated)
        {
            running.push(script);
            queued.extend(current.map(ResumeUpdate::Queued));
        }
    }

    running.sort_by_key(|script| script.since);
    running.into_iter().map(ResumeUpdate::Running).chain(queued).collect()
}

/// A process that may be a notify script of the older release.
struct Candidate {
    process: ProcessId,
    since: Instant,
    arguments: Vec<OsString>,
}

/// Returns the recently started process group leaders in this process's session and network namespace.
fn find_candidates() -> Vec<Candidate> {
    let now = kernel::now();
    let own_session = getsid(None).map(Pid::as_raw);
    let own_namespace = network_namespace(Pid::this().as_raw());

    let mut candidates = Vec::new();
    for Stat { id: process, group, session, .. } in Stat::all_running() {
        if group != process.pid || Ok(session) != own_session {
            continue;
        }

        // The namespace of a process with more privileges cannot be read.
        let namespace = network_namespace(process.pid);
        if namespace.is_some() && namespace != own_namespace {
            continue;
        }

        if let Some(age) = process.age()
            && age < NotifyQueue::WAIT_TIMEOUT
        {
            candidates.push(Candidate { process, since: now - age, arguments: process.arguments() });
        }
    }
    candidates
}

fn network_namespace(pid: i32) -> Option<PathBuf> {
    fs::read_link(format!("/proc/{pid}/ns/net")).ok()
}

/// Finds the candidate that runs `script`, and removes it so that it cannot match a second script.
fn take_running(candidates: &mut Vec<Candidate>, script: &NotifyScript) -> Option<RunningScript> {
    let index = candidates.iter().position(|candidate| runs(&candidate.arguments, &script.command))?;
    let Candidate { process, since, .. } = candidates.swap_remove(index);
    Some(RunningScript { script: script.clone(), process, since })
}
