//! The notifications with which a checker process continues where the previous one ended.
//!
//! The checker process reports each notification to the supervisor before it delivers it, and again afterwards. A crash in
//! between repeats the notification. The upgrade handover stores [`Resume`] as JSON, so the field names must not change.

use std::collections::{BTreeMap, HashMap, VecDeque};

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{Notified, NotifiedUpdate, NotifyScript, NotifySubject};

use crate::daemon::process::procfs::ProcessId;

/// What was last notified about each virtual and real server, and which of those notifications are unfinished.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Resume {
    notified: Notified,
    queued: QueuedScripts,
    /// Oldest first.
    running: Vec<RunningScript>,
    /// The UP scripts of a reload are waiting for its DOWN scripts.
    awaits_down_scripts: bool,
    /// The lines that have not been written yet, by the path of the notify FIFO.
    unwritten: BTreeMap<String, VecDeque<String>>,
}

/// A notify script that has been started and has not exited.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RunningScript {
    pub(crate) script: NotifyScript,
    pub(crate) process: ProcessId,
    pub(crate) since: Instant,
}

/// A change of [`Resume`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ResumeUpdate {
    Notified(NotifiedUpdate),
    /// The script replaces any queued script of the same server.
    Queued(NotifyScript),
    /// The script has been started, or cannot be.
    Dequeued(NotifyScript),
    Running(RunningScript),
    /// The script with this process no longer needs to be waited for.
    Ended(ProcessId),
    AwaitsDownScripts(bool),
    /// These lines are about to be written to every notify FIFO.
    Lines(Vec<String>),
    /// The path of every notify FIFO, and how many of its latest lines are still unwritten.
    Unwritten(Vec<(String, usize)>),
}

impl Resume {
    pub(crate) fn apply(&mut self, updates: Vec<ResumeUpdate>) {
        for update in updates {
            match update {
                ResumeUpdate::Notified(update) => self.notified.apply(update),
                ResumeUpdate::Queued(script) => self.queued.push(script),
                ResumeUpdate::Dequeued(script) => self.queued.remove(&script),
                ResumeUpdate::Running(script) => self.running.push(script),
                ResumeUpdate::Ended(process) => self.running.retain(|script| script.process != process),
                ResumeUpdate::AwaitsDownScripts(awaits) => self.awaits_down_scripts = awaits,
                ResumeUpdate::Lines(lines) => {
                    for unwritten in self.unwritten.values_mut() {
                        unwritten.extend(lines.iter().cloned());
                    }
                }
                ResumeUpdate::Unwritten(counts) => self.keep_lines(counts),
            }
        }
    }

    fn keep_lines(&mut self, counts: Vec<(String, usize)>) {
        let mut before = std::mem::take(&mut self.unwritten);
        for (path, count) in counts {
            let mut lines = before.remove(&path).filter(|_| count > 0).unwrap_or_default();
            lines.drain(..lines.len().saturating_sub(count));
            self.unwritten.entry(path).or_insert(lines);
        }
    }

    pub(crate) fn into_notified(self) -> Notified {
        self.notified
    }

    /// The scripts that have yet to be started, oldest first.
    pub(crate) fn queued(&self) -> Vec<NotifyScript> {
        self.queued.clone().into()
    }

    pub(crate) fn running(&self) -> &[RunningScript] {
        &self.running
    }

    pub(crate) fn awaits_down_scripts(&self) -> bool {
        self.awaits_down_scripts
    }

    /// The unwritten lines in order, each after the path of its notify FIFO.
    pub(crate) fn unwritten(&self) -> impl Iterator<Item = (&String, &String)> {
        self.unwritten.iter().flat_map(|(path, lines)| lines.iter().map(move |line| (path, line)))
    }
}

/// The latest unstarted script of each server, with its position in the queue.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<NotifyScript>", into = "Vec<NotifyScript>")]
struct QueuedScripts {
    scripts: HashMap<NotifySubject, (u64, NotifyScript)>,
    last_position: u64,
}

impl QueuedScripts {
    fn push(&mut self, script: NotifyScript) {
        self.last_position += 1;
        self.scripts.insert(script.subject, (self.last_position, script));
    }

    fn remove(&mut self, script: &NotifyScript) {
        // The next script of the server may have been queued while this one was being started.
        if self.scripts.get(&script.subject).is_some_and(|(_, queued)| queued == script) {
            self.scripts.remove(&script.subject);
        }
        if self.scripts.is_empty() {
            // Free the memory of a large burst.
            *self = Self::default();
        }
    }
}

impl From<Vec<NotifyScript>> for QueuedScripts {
    fn from(scripts: Vec<NotifyScript>) -> Self {
        let mut queued = Self::default();
        for script in scripts {
            queued.push(script);
        }
        queued
    }
}

impl From<QueuedScripts> for Vec<NotifyScript> {
    fn from(queued: QueuedScripts) -> Self {
        queued.scripts.into_values().collect::<BTreeMap<_, _>>().into_values().collect()
    }
}
