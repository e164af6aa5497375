//! Debounces `notify_alert` for `vrrp_takeover` blocks: an alert is raised only for a lasting failure, and
//! cleared when the failure ends.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::effect::{MemberCommand, TakeoverEffect};
use super::entry::TakeoverEntry;
use super::view::Context;
use crate::vrrp::{InstanceId, Slot, TakeoverAlert};

/// How long a failure must last, or be absent, before its alert is raised or cleared. An etcd leader election
/// or a lost packet takes less.
const DEBOUNCE: Duration = Duration::from_secs(3);
/// Time without a fencing failure after which the fencing alert is cleared. It outlasts this node's pause between
/// attempts, during which other nodes may try to fence.
const FENCE_CLEAR_DELAY: Duration = Duration::from_secs(60);

/// The `notify_alert` alerts of `vrrp_takeover` blocks that are raised or about to be raised.
#[derive(Debug, Default)]
pub(super) struct Alerts {
    list: Vec<Alert>,
}

#[derive(Clone, Copy, Debug)]
struct Alert {
    /// The first instance of the `vrrp_takeover` block, whose notify script reports the alert.
    member: InstanceId,
    kind: TakeoverAlert,
    is_present: bool,
    /// When the failure that the alert reports last began or ended.
    since: Instant,
    is_raised: bool,
}

impl Alerts {
    pub(super) fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.list.iter().filter_map(Alert::deadline).min()
    }

    pub(super) fn forget(&mut self, member: InstanceId) {
        self.list.retain(|alert| alert.member != member);
    }

    /// Records the current failures of all `vrrp_takeover` blocks, and raises or clears the alerts that are
    /// due.
    pub(super) fn update(&mut self, takeovers: &[TakeoverEntry], cx: &mut Context<'_>) {
        let Context { now, view, .. } = *cx;
        let mut present = Vec::new();
        for takeover in takeovers {
            let Some(member) = takeover.members().first().map(|slot| view.id(*slot)) else { continue };
            let kinds = TakeoverAlert::ALL.into_iter().filter(|kind| takeover.has_alert(*kind));
            present.extend(kinds.map(|kind| (member, kind)));
        }
        for alert in &mut self.list {
            let is_present = present.contains(&(alert.member, alert.kind));
            if is_present != alert.is_present {
                alert.is_present = is_present;
                alert.since = now;
            }
        }
        present.retain(|key| !self.list.iter().any(|alert| (alert.member, alert.kind) == *key));
        let new = |(member, kind)| Alert { member, kind, is_present: true, since: now, is_raised: false };
        self.list.extend(present.into_iter().map(new));

        for alert in self.list.iter_mut().filter(|alert| alert.deadline().is_some_and(|at| at <= now)) {
            alert.is_raised = alert.is_present;
            let slot = Slot::all(view.count()).find(|slot| view.id(*slot) == alert.member);
            let command = MemberCommand::Alert { alert: alert.kind, is_over: !alert.is_present };
            cx.effects.extend(slot.map(|slot| TakeoverEffect::Member(slot, command)));
        }
        self.list.retain(|alert| alert.is_present || alert.is_raised);
    }
}

impl Alert {
    /// Returns the time at which this etcd or fencing alert will be raised or cleared, if its condition stays as it is.
    fn deadline(&self) -> Option<Instant> {
        let delay =
            if self.kind == TakeoverAlert::Fence && !self.is_present { FENCE_CLEAR_DELAY } else { DEBOUNCE };
        (self.is_present != self.is_raised).then(|| self.since + delay)
    }
}
