//! Delivers the load balancer's notifications to scripts and FIFOs, and keeps the supervisor's [`Resume`] up to date.

use std::mem::take;
use std::time::Duration;

use vrrpd_model::config::GlobalDefs;
use vrrpd_proto::balancer::NotifiedUpdate;
use vrrpd_sys::notify::FifoWriters;
use vrrpd_sys::script::ScriptPermissions;

use super::scripts::Scripts;
use crate::daemon::ipc::channel::Sender;
use crate::daemon::ipc::checker::FromChecker;
use crate::daemon::ipc::checker_resume::{Resume, ResumeUpdate};

/// How long a shutdown waits for FIFO readers.
const READER_TIMEOUT: Duration = Duration::from_secs(1);

/// The notify scripts and FIFOs of the checker process.
#[derive(Default)]
pub(super) struct Notifier {
    scripts: Scripts,
    fifos: FifoWriters,
    /// The FIFO lines since the last [`Self::commit`].
    lines: Vec<String>,
    /// The updates since the last [`Self::commit`].
    updates: Vec<ResumeUpdate>,
    /// The content of the last [`ResumeUpdate::Unwritten`].
    backlogs: Vec<(String, usize)>,
    is_retiring: bool,
}

impl Notifier {
    pub(super) fn configure(
        &mut self,
        permissions: ScriptPermissions,
        global: &GlobalDefs,
        fifos: &[String],
    ) {
        self.scripts.configure(permissions, global);
        self.fifos.reopen(fifos);
    }

    /// Continues the unfinished notifications of the previous checker process.
    pub(super) fn resume(&mut self, resume: &Resume) {
        self.scripts.resume(resume);
        for (path, line) in resume.unwritten() {
            self.fifos.write_to(path, line);
        }
    }

    pub(super) fn scripts(&mut self) -> &mut Scripts {
        &mut self.scripts
    }

    pub(super) fn queue_line(&mut self, line: String) {
        if self.fifos.backlogs().next().is_some() {
            self.lines.push(line);
        }
    }

    pub(super) fn record(&mut self, update: NotifiedUpdate) {
        self.updates.push(ResumeUpdate::Notified(update));
    }

    /// Reports the new notifications to the supervisor in one message, and then writes their FIFO lines. Must be called
    /// before the event loop yields, which is when their scripts start.
    pub(super) fn commit(&mut self, sender: &mut Sender<FromChecker>) {
        self.updates.extend(self.scripts.take_updates());
        self.record_backlogs();
        if !self.lines.is_empty() {
            self.updates.push(ResumeUpdate::Lines(self.lines.clone()));
            self.send(sender);
            for line in take(&mut self.lines) {
                self.fifos.write(&line);
            }
            // The supervisor counts the lines as unwritten until the next report, even if no backlog has changed.
            self.backlogs.clear();
            self.record_backlogs();
        }
        self.send(sender);
    }

    fn record_backlogs(&mut self) {
        if self.fifos.backlogs().ne(self.backlogs.iter().map(|(path, count)| (&**path, *count))) {
            self.backlogs = self.fifos.backlogs().map(|(path, count)| (path.to_owned(), count)).collect();
            self.updates.push(ResumeUpdate::Unwritten(self.backlogs.clone()));
        }
    }

    fn send(&mut self, sender: &mut Sender<FromChecker>) {
        if !self.updates.is_empty() {
            // This fails if the supervisor has exited, and then no process will resume.
            drop(sender.send(&FromChecker::Resume(take(&mut self.updates))));
        }
    }

    /// Waits until a script or a FIFO makes progress. Cancel-safe.
    pub(super) async fn next(&mut self) {
        tokio::select! {
            () = self.scripts.next() => {}
            () = self.fifos.writable() => self.fifos.flush(),
        }
    }

    /// Makes [`Self::finish`] leave the remaining notifications to a replacement process.
    pub(super) fn retire(&mut self) {
        self.is_retiring = true;
    }

    /// Delivers the remaining notifications before the process exits.
    pub(super) async fn finish(&mut self, child_wait_time: Duration, heartbeat: impl Fn()) {
        if self.is_retiring {
            self.scripts.finish_spawns().await;
        } else {
            tokio::join!(self.scripts.finish(child_wait_time, heartbeat), self.fifos.finish(READER_TIMEOUT));
        }
    }
}
