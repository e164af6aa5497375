//! What the worker has yet to tell its supervisor, which may be busy reading a configuration: of each kind the last word
//! counts, so nothing is lost and nothing piles up.

use std::collections::{HashMap, VecDeque};

use vrrpd_control::{Changed, Slice};
use vrrpd_model::config::{InstanceKey, Test};
use vrrpd_model::units::IfName;
use vrrpd_proto::engine::{InstanceId, Ordered, Steered, Unmanaged};
use vrrpd_proto::vrrp::{Memory, Notice, Rejection};
use vrrpd_sys::kernel::ChangedSetting;

use crate::daemon::ipc::vrrp::{MAX_SEEN_INTERFACES, Report};

/// Notices that may wait, and rejections; of more the oldest are lost.
const NOTICES: usize = 1024;

/// The same of changes.
const CHANGES: usize = 16_384;

/// Reports that wait.
#[derive(Debug, Default)]
pub(in crate::daemon) struct Outbox {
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
    /// Takes a report, in the place of one that it makes pointless.
    pub(in crate::daemon) fn put(&mut self, report: Report) {
        match report {
            // Whoever cannot begin has no outbox.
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
                self.instances.retain(|waits| waits.first != slice.first);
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

    /// What to tell next: what a successor needs comes before what the supervisor answers with new orders.
    pub(in crate::daemon) fn take(&mut self) -> Option<Report> {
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
        let told = [
            (&mut self.ready, Report::Ready),
            (&mut self.reloaded, Report::Reloaded),
            (&mut self.reload_wanted, Report::ReloadWanted),
        ];
        told.into_iter().find_map(|(waits, report)| std::mem::take(waits).then_some(report))
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::VrrpInstance;
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};

    use super::*;

    #[test]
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
        let told: Vec<String> =
            std::iter::from_fn(|| outbox.take()).map(|report| format!("{report:?}")).collect();
        assert_eq!(told.len(), 4, "{told:?}");
        assert!(told[0].starts_with("Memories"));
        assert_eq!(told[1..], ["Ready", "Reloaded", "ReloadWanted"]);
    }
}
