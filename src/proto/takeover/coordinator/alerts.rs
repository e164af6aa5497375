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

/// One kind of failure of one `vrrp_takeover` block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Failure {
    /// The first instance of the `vrrp_takeover` block, whose notify script reports the alert.
    member: InstanceId,
    kind: TakeoverAlert,
}

#[derive(Clone, Copy, Debug)]
struct Alert {
    failure: Failure,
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
        self.list.retain(|alert| alert.failure.member != member);
    }

    /// Records the current failures of all `vrrp_takeover` blocks, and raises or clears the alerts that are
    /// due.
    pub(super) fn update(&mut self, takeovers: &[TakeoverEntry], cx: &mut Context<'_>) {
        let present = present_failures(takeovers, cx);
        self.record_failures(cx.now, present);
        self.report_due(cx);
        self.list.retain(|alert| alert.is_present || alert.is_raised);
    }

    fn record_failures(&mut self, now: Instant, mut present: Vec<Failure>) {
        for alert in &mut self.list {
            let is_present = present.contains(&alert.failure);
            if is_present != alert.is_present {
                alert.is_present = is_present;
                alert.since = now;
            }
        }

        present.retain(|failure| self.list.iter().all(|alert| alert.failure != *failure));
        for failure in present {
            self.list.push(Alert { failure, is_present: true, since: now, is_raised: false });
        }
    }

    fn report_due(&mut self, cx: &mut Context<'_>) {
        for alert in &mut self.list {
            if alert.deadline().is_none_or(|at| at > cx.now) {
                continue;
            }
            alert.is_raised = alert.is_present;

            let Failure { member, kind } = alert.failure;
            if let Some(slot) = Slot::all(cx.view.count()).find(|slot| cx.view.id(*slot) == member) {
                let command = MemberCommand::Alert { alert: kind, is_over: !alert.is_present };
                cx.effects.push(TakeoverEffect::Member(slot, command));
            }
        }
    }
}

impl Alert {
    /// Returns the time at which this etcd or fencing alert will be raised or cleared, if its condition stays as it is.
    fn deadline(&self) -> Option<Instant> {
        if self.is_present == self.is_raised {
            return None;
        }

        let has_fencing_recovered = self.failure.kind == TakeoverAlert::Fence && !self.is_present;
        let delay = if has_fencing_recovered { FENCE_CLEAR_DELAY } else { DEBOUNCE };
        Some(self.since + delay)
    }
}

fn present_failures(takeovers: &[TakeoverEntry], cx: &Context<'_>) -> Vec<Failure> {
    let mut present = Vec::new();
    for takeover in takeovers {
        let Some(&slot) = takeover.members().first() else { continue };
        for kind in TakeoverAlert::ALL {
            if takeover.has_alert(kind) {
                present.push(Failure { member: cx.view.id(slot), kind });
            }
        }
    }
    present
}
