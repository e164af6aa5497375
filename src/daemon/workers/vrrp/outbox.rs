//! Messages that wait for the supervisor, which may be busy. Messages of one kind are merged, so the queue is
//! bounded.

use std::collections::{HashMap, VecDeque};

use vrrpd_control::{Changed, Slice};
use vrrpd_model::config::{InstanceKey, Test};
use vrrpd_model::units::IfName;
use vrrpd_proto::engine::{InstanceId, Ordered, Steered, Unmanaged};
use vrrpd_proto::vrrp::{Memory, Notice, Rejection};
use vrrpd_sys::kernel::ChangedSetting;

use crate::daemon::ipc::vrrp::{MAX_SEEN_INTERFACES, Report};

/// Maximum number of queued notifications, and of queued packet rejections. The oldest are dropped first.
//=> MAX_NOTICES
const NOTICES: usize = 1024;

/// Maximum number of queued state changes. The oldest are dropped first.
//=> MAX_CHANGES
const CHANGES: usize = 16_384;

/// The messages that have not been sent to the supervisor yet.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    ready: bool,
    reloaded: bool,
    not_reloaded: Option<String>,
    reload_wanted: bool,
    settings: Option<Vec<ChangedSetting>>,
    memories: HashMap<InstanceKey, Memory>,
    notices: VecDeque<(InstanceId, Notice)>,
    proven: Vec<Test>,
    changes: VecDeque<Changed>,
    rejections: VecDeque<Rejection>,
    duties: Option<Vec<(InstanceKey, Ordered)>>,
    unmanaged: Option<Unmanaged>,
    steered: Vec<(u32, Steered)>,
    instances: VecDeque<Slice>,
    interfaces: VecDeque<IfName>,
}

impl Outbox {
    /// Queues a message, merging it with a queued message of the same kind or replacing that.
    pub(super) fn put(&mut self, report: Report) {
        match report {
            // A startup failure is sent directly, before the outbox exists.
            Report::CannotBegin(_) => {}
            Report::Ready => self.ready = true,
            Report::Reloaded => self.reloaded = true,
            Report::NotReloaded(reason) => self.not_reloaded = Some(reason),
            Report::ReloadWanted => self.reload_wanted = true,
            Report::Settings(settings) => self.settings = Some(settings),
            Report::Memories(memories) => self.memories.extend(memories),
            Report::Proven(proven) => self.proven.extend(proven),
            Report::Duties(duties) => self.duties = Some(duties),
            Report::Unmanaged(services) => self.unmanaged = Some(services),
            Report::Steered(steered) => self.steered.extend(steered),
            Report::Instances(slice) => {
                self.instances.retain(|queued| queued.first != slice.first);
                self.instances.push_back(slice);
            }
            Report::Interfaces(names) => {
                self.interfaces.extend(names);
                let excess = self.interfaces.len().saturating_sub(MAX_SEEN_INTERFACES);
                self.interfaces.drain(..excess);
            }
            Report::Changes(changes) => {
                self.changes.extend(changes);
                let excess = self.changes.len().saturating_sub(CHANGES);
                self.changes.drain(..excess);
            }
            Report::Rejections(rejections) => {
                self.rejections.extend(rejections);
                let excess = self.rejections.len().saturating_sub(NOTICES);
                self.rejections.drain(..excess);
            }
            Report::Notices(notices) => {
                self.notices.extend(notices);
                let excess = self.notices.len().saturating_sub(NOTICES);
                self.notices.drain(..excess);
            }
        }
    }

    /// Takes the next message. State that a replacement process needs is sent before messages that trigger
    /// new commands.
    pub(super) fn take(&mut self) -> Option<Report> {
        if let Some(settings) = self.settings.take() {
            return Some(Report::Settings(settings));
        }
        if !self.memories.is_empty() {
            return Some(Report::Memories(self.memories.drain().collect()));
        }
        if !self.proven.is_empty() {
            return Some(Report::Proven(std::mem::take(&mut self.proven)));
        }
        if !self.notices.is_empty() {
            return Some(Report::Notices(std::mem::take(&mut self.notices).into()));
        }
        if !self.changes.is_empty() {
            return Some(Report::Changes(std::mem::take(&mut self.changes).into()));
        }
        if !self.rejections.is_empty() {
            return Some(Report::Rejections(std::mem::take(&mut self.rejections).into()));
        }
        if !self.interfaces.is_empty() {
            return Some(Report::Interfaces(std::mem::take(&mut self.interfaces).into()));
        }
        if let Some(duties) = self.duties.take() {
            return Some(Report::Duties(duties));
        }
        if let Some(services) = self.unmanaged.take() {
            return Some(Report::Unmanaged(services));
        }
        if !self.steered.is_empty() {
            return Some(Report::Steered(std::mem::take(&mut self.steered)));
        }
        if let Some(slice) = self.instances.pop_front() {
            return Some(Report::Instances(slice));
        }
        if let Some(reason) = self.not_reloaded.take() {
            return Some(Report::NotReloaded(reason));
        }
        let pending = [
            (&mut self.ready, Report::Ready),
            (&mut self.reloaded, Report::Reloaded),
            (&mut self.reload_wanted, Report::ReloadWanted),
        ];
        pending.into_iter().find_map(|(queued, report)| std::mem::take(queued).then_some(report))
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::VrrpInstance;
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};

    use super::*;

    #[test]
    //=> messages_are_merged_while_the_supervisor_is_busy
    fn nothing_is_lost_and_nothing_piles_up_while_the_supervisor_is_busy() {
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let key = VrrpInstance::with_defaults("one", Vrid::new(1).unwrap(), interval).key();
        let mut outbox = Outbox::default();
        outbox.put(Report::Ready);
        for _ in 0..100_000 {
            outbox.put(Report::Memories(vec![(key.clone(), Memory::default())]));
            outbox.put(Report::ReloadWanted);
        }
        outbox.put(Report::Reloaded);
        let pending: Vec<String> =
            std::iter::from_fn(|| outbox.take()).map(|report| format!("{report:?}")).collect();
        assert_eq!(pending.len(), 4, "{pending:?}");
        assert!(pending[0].starts_with("Memories"));
        assert_eq!(pending[1..], ["Ready", "Reloaded", "ReloadWanted"]);
    }
}
