//! Messages that wait for the supervisor, which may be busy. Messages of one kind are merged, so the queue is
//! bounded.

use std::mem::discriminant;

use crate::daemon::ipc::vrrp::{FromVrrp, MAX_SEEN_INTERFACES};

/// Maximum number of queued notifications, and of queued packet rejections. The oldest are dropped first.
const MAX_NOTICES: usize = 1024;

/// Maximum number of VRRP state changes that wait to be sent to the supervisor. The oldest are dropped first.
const MAX_CHANGES: usize = 16_384;

/// The messages that have not been sent to the supervisor yet.
#[derive(Debug, Default)]
pub(super) struct Outbox(Vec<FromVrrp>);

impl Outbox {
    /// Queues a message for the supervisor, merging it with a queued message of the same kind or replacing that.
    pub(super) fn put(&mut self, mut message: FromVrrp) {
        let is_same_kind = |queued: &FromVrrp| match (queued, &message) {
            (FromVrrp::Instances { first: old, .. }, FromVrrp::Instances { first: new, .. })
            | (FromVrrp::Problems { first: old, .. }, FromVrrp::Problems { first: new, .. }) => old == new,
            _ => discriminant(queued) == discriminant(&message),
        };
        if let Some(index) = self.0.iter().position(is_same_kind) {
            let mut queued = self.0.remove(index);
            merge(&mut queued, message);
            message = queued;
        }
        match &mut message {
            FromVrrp::Interfaces(names) => keep_newest(names, MAX_SEEN_INTERFACES),
            FromVrrp::Changes(changes) => keep_newest(changes, MAX_CHANGES),
            FromVrrp::Outages(records) => keep_newest(records, MAX_CHANGES),
            FromVrrp::Rejections(rejections) => keep_newest(rejections, MAX_NOTICES),
            FromVrrp::Notices(notices) => keep_newest(notices, MAX_NOTICES),
            _ => {}
        }
        self.0.push(message);
    }

    /// Takes the next message to send to the supervisor.
    pub(super) fn take(&mut self) -> Option<FromVrrp> {
        let index = (0..self.0.len()).min_by_key(|index| rank(&self.0[*index]))?;
        Some(self.0.remove(index))
    }
}

/// Merges `message` into a queued message of the same kind. Event lists are concatenated; a state is replaced.
fn merge(queued: &mut FromVrrp, message: FromVrrp) {
    match (queued, message) {
        (FromVrrp::ReplayStates(old), FromVrrp::ReplayStates(new)) => old.extend(new),
        (FromVrrp::Proven(old), FromVrrp::Proven(new)) => old.extend(new),
        (FromVrrp::Notices(old), FromVrrp::Notices(new)) => old.extend(new),
        (FromVrrp::Changes(old), FromVrrp::Changes(new)) => old.extend(new),
        (FromVrrp::Outages(old), FromVrrp::Outages(new)) => old.extend(new),
        (FromVrrp::Rejections(old), FromVrrp::Rejections(new)) => old.extend(new),
        (FromVrrp::Interfaces(old), FromVrrp::Interfaces(new)) => old.extend(new),
        (FromVrrp::CommandResults(old), FromVrrp::CommandResults(new)) => old.extend(new),
        (queued, message) => *queued = message,
    }
}

fn keep_newest<T>(items: &mut Vec<T>, max: usize) {
    items.drain(..items.len().saturating_sub(max));
}

/// Returns the sending priority of a message to the supervisor; 0 is sent first. Crash recovery state precedes any
/// message that could make the supervisor send a new command.
fn rank(message: &FromVrrp) -> u8 {
    match message {
        FromVrrp::Settings(_) => 0,
        FromVrrp::ReplayStates(_) => 1,
        FromVrrp::Proven(_) => 2,
        FromVrrp::Notices(_) | FromVrrp::UnsavedScripts(_) | FromVrrp::EtcdFallback(_) => 3,
        FromVrrp::Changes(_) | FromVrrp::InstancesStopped => 4,
        FromVrrp::Outages(_) | FromVrrp::Rejections(_) => 5,
        FromVrrp::Interfaces(_) => 6,
        FromVrrp::AdminStates(_) => 7,
        FromVrrp::Unmanaged(_) => 8,
        FromVrrp::CommandResults(_) => 9,
        FromVrrp::Instances { .. } | FromVrrp::Problems { .. } => 10,
        FromVrrp::ReloadFailed(_) | FromVrrp::StartFailed(_) => 11,
        FromVrrp::Ready => 12,
        FromVrrp::Reloaded => 13,
        FromVrrp::ReloadRequested => 14,
        FromVrrp::Connections(_) => 15,
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::VrrpInstance;
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};
    use vrrpd_proto::vrrp::ReplayState;

    use super::*;

    #[test]
    fn messages_are_merged_while_the_supervisor_is_busy() {
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let key = VrrpInstance::with_defaults("one", Vrid::new(1).unwrap(), interval).key();
        let mut outbox = Outbox::default();
        outbox.put(FromVrrp::Ready);
        for _ in 0..100_000 {
            outbox.put(FromVrrp::ReplayStates([(key.clone(), ReplayState::default())].into()));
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
