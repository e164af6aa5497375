//! Messages that wait for the supervisor, which may be busy. Messages of one kind are merged, so the queue is
//! bounded.

use std::collections::{HashMap, VecDeque};

use vrrpd_control::{InstanceTransition, StatusBatch};
use vrrpd_model::config::{InstanceKey, Test};
use vrrpd_model::units::IfName;
use vrrpd_proto::engine::{AdminOverride, InstanceId, OperatorReply, Unmanaged};
use vrrpd_proto::vrrp::{Notice, Rejection, ReplayState};
use vrrpd_sys::kernel::ChangedSetting;

use crate::daemon::ipc::vrrp::{FromVrrp, MAX_SEEN_INTERFACES};

/// Maximum number of queued notifications, and of queued packet rejections. The oldest are dropped first.
const MAX_NOTICES: usize = 1024;

/// Maximum number of queued state changes. The oldest are dropped first.
const MAX_CHANGES: usize = 16_384;

/// The messages that have not been sent to the supervisor yet.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    ready: bool,
    reloaded: bool,
    not_reloaded: Option<String>,
    reload_wanted: bool,
    settings: Option<Vec<ChangedSetting>>,
    memories: HashMap<InstanceKey, ReplayState>,
    notices: VecDeque<(InstanceId, Notice)>,
    proven: Vec<Test>,
    changes: VecDeque<InstanceTransition>,
    rejections: VecDeque<Rejection>,
    duties: Option<Vec<(InstanceKey, AdminOverride)>>,
    unmanaged: Option<Unmanaged>,
    steered: Vec<(u32, OperatorReply)>,
    instances: VecDeque<StatusBatch>,
    interfaces: VecDeque<IfName>,
}

impl Outbox {
    /// Queues a message, merging it with a queued message of the same kind or replacing that.
    pub(super) fn put(&mut self, report: FromVrrp) {
        match report {
            // A startup failure is sent directly, before the outbox exists.
            FromVrrp::StartFailed(_) => {}
            FromVrrp::Ready => self.ready = true,
            FromVrrp::Reloaded => self.reloaded = true,
            FromVrrp::ReloadFailed(reason) => self.not_reloaded = Some(reason),
            FromVrrp::ReloadRequested => self.reload_wanted = true,
            FromVrrp::Settings(settings) => self.settings = Some(settings),
            FromVrrp::ReplayStates(memories) => self.memories.extend(memories),
            FromVrrp::Proven(proven) => self.proven.extend(proven),
            FromVrrp::Duties(duties) => self.duties = Some(duties),
            FromVrrp::Unmanaged(services) => self.unmanaged = Some(services),
            FromVrrp::CommandResults(steered) => self.steered.extend(steered),
            FromVrrp::Instances(slice) => {
                self.instances.retain(|queued| queued.first != slice.first);
                self.instances.push_back(slice);
            }
            FromVrrp::Interfaces(names) => {
                self.interfaces.extend(names);
                let excess = self.interfaces.len().saturating_sub(MAX_SEEN_INTERFACES);
                self.interfaces.drain(..excess);
            }
            FromVrrp::Changes(changes) => {
                self.changes.extend(changes);
                let excess = self.changes.len().saturating_sub(MAX_CHANGES);
                self.changes.drain(..excess);
            }
            FromVrrp::Rejections(rejections) => {
                self.rejections.extend(rejections);
                let excess = self.rejections.len().saturating_sub(MAX_NOTICES);
                self.rejections.drain(..excess);
            }
            FromVrrp::Notices(notices) => {
                self.notices.extend(notices);
                let excess = self.notices.len().saturating_sub(MAX_NOTICES);
                self.notices.drain(..excess);
            }
        }
    }

    /// Takes the next message. State that a replacement process needs is sent before messages that trigger
    /// new commands.
    pub(super) fn take(&mut self) -> Option<FromVrrp> {
        if let Some(settings) = self.settings.take() {
            return Some(FromVrrp::Settings(settings));
        }
        if !self.memories.is_empty() {
            return Some(FromVrrp::ReplayStates(self.memories.drain().collect()));
        }
        if !self.proven.is_empty() {
            return Some(FromVrrp::Proven(std::mem::take(&mut self.proven)));
        }
        if !self.notices.is_empty() {
            return Some(FromVrrp::Notices(std::mem::take(&mut self.notices).into()));
        }
        if !self.changes.is_empty() {
            return Some(FromVrrp::Changes(std::mem::take(&mut self.changes).into()));
        }
        if !self.rejections.is_empty() {
            return Some(FromVrrp::Rejections(std::mem::take(&mut self.rejections).into()));
        }
        if !self.interfaces.is_empty() {
            return Some(FromVrrp::Interfaces(std::mem::take(&mut self.interfaces).into()));
        }
        if let Some(duties) = self.duties.take() {
            return Some(FromVrrp::Duties(duties));
        }
        if let Some(services) = self.unmanaged.take() {
            return Some(FromVrrp::Unmanaged(services));
        }
        if !self.steered.is_empty() {
            return Some(FromVrrp::CommandResults(std::mem::take(&mut self.steered)));
        }
        if let Some(slice) = self.instances.pop_front() {
            return Some(FromVrrp::Instances(slice));
        }
        if let Some(reason) = self.not_reloaded.take() {
            return Some(FromVrrp::ReloadFailed(reason));
        }
        let pending = [
            (&mut self.ready, FromVrrp::Ready),
            (&mut self.reloaded, FromVrrp::Reloaded),
            (&mut self.reload_wanted, FromVrrp::ReloadRequested),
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
    fn messages_are_merged_while_the_supervisor_is_busy() {
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let key = VrrpInstance::with_defaults("one", Vrid::new(1).unwrap(), interval).key();
        let mut outbox = Outbox::default();
        outbox.put(FromVrrp::Ready);
        for _ in 0..100_000 {
            outbox.put(FromVrrp::ReplayStates(vec![(key.clone(), ReplayState::default())]));
            outbox.put(FromVrrp::ReloadRequested);
        }
        outbox.put(FromVrrp::Reloaded);
        let pending: Vec<String> =
            std::iter::from_fn(|| outbox.take()).map(|report| format!("{report:?}")).collect();
        assert_eq!(pending.len(), 4, "{pending:?}");
        assert!(pending[0].starts_with("ReplayStates"));
        assert_eq!(pending[1..], ["Ready", "Reloaded", "ReloadRequested"]);
    }
}
