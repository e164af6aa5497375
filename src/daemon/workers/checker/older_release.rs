//! Infers the unfinished notify scripts after an upgrade from a release that does not record them, such as 84e3157.

use std::fs;

use nix::unistd::{Pid, getsid};
use vrrpd_proto::balancer::{Balancer, NotifyQueue, NotifyScript};
use vrrpd_sys::kernel;

use crate::daemon::ipc::checker_resume::{ResumeUpdate, RunningScript};
use crate::daemon::process::procfs::{Stat, runs};

/// Finds the running scripts by their command lines. If one reports an outdated state, the script of the current state
/// was queued behind it.
pub(super) fn unfinished_scripts(balancer: &Balancer) -> Vec<ResumeUpdate> {
    let (now, session) = (kernel::now(), getsid(None).map(Pid::as_raw));
    let namespace = |pid: i32| fs::read_link(format!("/proc/{pid}/ns/net")).ok();
    let own = namespace(Pid::this().as_raw());
    let mut candidates: Vec<_> = Stat::all_running()
        .filter(|stat| stat.group == stat.id.pid && Ok(stat.session) == session)
        // The namespace of a process with more privileges cannot be read.
        .filter(|stat| namespace(stat.id.pid).is_none_or(|other| Some(other) == own))
        .filter_map(|Stat { id, .. }| {
            let age = id.age().filter(|age| *age < NotifyQueue::WAIT_TIMEOUT)?;
            Some((id, now - age, id.arguments()))
        })
        .collect();
    let mut find = |script: NotifyScript| {
        let index = candidates.iter().position(|(.., arguments)| runs(arguments, &script.command))?;
        let (process, since, _) = candidates.swap_remove(index);
        Some(RunningScript { script, process, since })
    };
    let (mut running, mut queued) = (Vec::new(), Vec::new());
    for [current, outdated] in balancer.notify_scripts() {
        if let Some(script) = current.clone().and_then(&mut find) {
            running.push(script);
        } else if let Some(script) = outdated.and_then(&mut find) {
            running.push(script);
            queued.extend(current.map(ResumeUpdate::Queued));
        }
    }
    running.sort_by_key(|script| script.since);
    running.into_iter().map(ResumeUpdate::Running).chain(queued).collect()
}
