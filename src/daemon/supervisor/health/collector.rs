//! Polls the workers for their health problems on request, and merges them with those that the supervisor knows.
//!
//! One collection serves all requests that arrived before it began. Nothing happens without a request.

use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::StatusCursor;
use vrrpd_proto::health::{Problem, merge};
use vrrpd_sys::kernel;
use vrrpd_sys::notify::Mailer;

use super::edits::EditCheck;
use super::poll::Poll;
use super::processes::Process;
use crate::daemon::ipc::vrrp::{StoredConfig, ToVrrp};
use crate::daemon::subprocess::supervised::sleep_until;
use crate::daemon::supervisor::children::Children;
use crate::daemon::supervisor::commands::Commands;
use crate::daemon::supervisor::reload::Reload;

/// The recipients of one collection of problems.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Readers {
    /// The time that identifies the control process's request, if it has sent one.
    pub(crate) control: Option<Instant>,
    pub(crate) systemd: bool,
}

/// The collection of health problems that is in progress, and the requests for the next one.
#[derive(Debug, Default)]
pub(crate) struct Collector {
    vrrp: Poll<usize>,
    checker: Poll<StatusCursor>,
    edits: EditCheck,
    current: Option<Readers>,
    next: Readers,
}

impl Collector {
    pub(crate) fn request_for_control(&mut self, requested_at: Instant) {
        self.next.control = Some(requested_at);
    }

    pub(crate) fn request_for_systemd(&mut self) {
        self.next.systemd = true;
    }

    /// Records a page of problems from the VRRP process.
    pub(crate) fn record_vrrp(&mut self, problems: Vec<Problem>, next: Option<usize>) {
        self.vrrp.record(problems, next);
    }

    /// Records a page of problems from the checker process.
    pub(crate) fn record_checker(&mut self, problems: Vec<Problem>, next: Option<StatusCursor>) {
        self.checker.record(problems, next);
    }

    /// Waits until a query times out or the configuration files have been checked. Await this after the workers'
    /// messages, so that an answer which has arrived while the supervisor was busy still counts. Cancel-safe.
    pub(crate) async fn wait(&mut self) {
        let deadline = self.deadline();
        tokio::select! {
            biased;
            () = self.edits.finished() => return,
            () = sleep_until(deadline) => {}
        }
        let now = kernel::now();
        self.vrrp.expire(now);
        self.checker.expire(now);
        self.edits.expire(now);
    }

    fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[self.vrrp.deadline(), self.checker.deadline(), self.edits.deadline()])
    }

    /// Sends the queries that are due, and returns the problems when a collection is complete. Call it after every
    /// event, until it returns `None`.
    pub(crate) fn advance(
        &mut self,
        children: &mut Children,
        config: &StoredConfig,
        reload: &Reload,
        commands: &Commands,
        mailer: &Mailer,
    ) -> Option<(Readers, Vec<Problem>)> {
        if self.current.is_none() {
            if self.next == Readers::default() {
                return None;
            }
            if self.next.control.is_some() {
                self.edits.begin(config.sources.clone(), kernel::now());
            }
            self.current = Some(std::mem::take(&mut self.next));
            self.vrrp.begin();
            self.checker.begin();
        }
        let now = kernel::now();
        if let Some(cursor) = self.vrrp.next_query(now, children.vrrp().condition().started) {
            children.vrrp_mut().send(&ToVrrp::QueryProblems(cursor));
        }
        if let Some(cursor) = self.checker.next_query(now, children.checker().condition().started) {
            children.checker_mut().query_problems(cursor);
        }
        if self.deadline().is_some() {
            return None;
        }
        children.control_mut().set_config_edited(self.edits.is_edited());
        let mut problems = self.process_problems(children, reload.applying().is_some(), now);
        problems.extend(self.vrrp.problems().iter().chain(self.checker.problems()).cloned());
        problems.extend(children.vrrp().etcd_problem());
        problems.extend(children.control().problems(now));
        problems.extend(children.node_alerts().problems());
        problems.extend(children.seccomp().problems());
        problems.extend(config.errors.problems());
        problems.extend(reload.problem());
        problems.extend(commands.problems());
        problems.extend(mailer.problem().filter(|_| config.global.warn_on_notify_failure));
        Some((self.current.take()?, merge(problems)))
    }

    fn process_problems(&self, children: &Children, is_reloading: bool, now: Instant) -> Vec<Problem> {
        let (vrrp, checker) = (children.vrrp().condition(), children.checker().condition());
        let bfd = children.bfd().condition();
        let problems = [
            self.vrrp
                .overdue_since()
                .and_then(|since| Process::Vrrp.not_answering(&vrrp, is_reloading, since, now)),
            self.checker
                .overdue_since()
                .and_then(|since| Process::Checker.not_answering(&checker, false, since, now)),
            Process::Bfd.missing_heartbeat(&bfd, now),
            Process::Vrrp.restarting(&vrrp, now),
            Process::Checker.restarting(&checker, now),
            Process::Bfd.restarting(&bfd, now),
            Process::Control.restarting(&children.control().condition(), now),
        ];
        problems.into_iter().flatten().collect()
    }
}
