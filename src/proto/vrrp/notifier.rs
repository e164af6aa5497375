//! Decides which of an instance's states and alerts are reported to notify scripts, FIFOs and email.

use super::action::{Action, Notice, NoticeKind, Subject};
use super::alert::TakeoverAlert;
use super::election::Election;
use super::state::{ResumeState, State};

/// What has been notified for one instance.
#[derive(Debug, Default)]
pub struct Notifier {
    /// The state that was last reported to the notify scripts.
    notified: Option<State>,
    /// The state that was last added to the history. It differs from `notified` only during a `fast_handover`.
    recorded: Option<State>,
    /// Whether the stop or the removal of the instance has been notified. No state is notified afterwards.
    has_ended: bool,
    /// Whether the next state is notified even if it equals `notified`: the previous VRRP process had yet to start the
    /// scripts, or a reload gives the instance a name that was last notified with another state.
    must_renotify: bool,
    /// The lease, fencing and service alerts that are currently raised.
    alerts: Vec<TakeoverAlert>,
}

impl Notifier {
    /// Continues where a previous VRRP process has left off.
    pub(super) fn resume(&mut self, saved: Option<&ResumeState>) {
        self.notified = saved.map(|saved| saved.state);
        self.recorded = self.notified;
        self.must_renotify = saved.is_some_and(|saved| saved.is_notify_pending);
    }

    /// Returns the state that this or a previous VRRP process has notified last; INIT if there is none.
    pub fn notified_state(&self) -> State {
        self.notified.unwrap_or(State::Init)
    }

    /// Whether [`Self::notified_state`] has yet to be notified again.
    pub fn must_renotify(&self) -> bool {
        self.must_renotify
    }

    /// Returns the notification of [`Self::notified_state`] with the current settings, unless it is still to be sent.
    pub(crate) fn last_notice(&self, election: &Election) -> Option<Notice> {
        if self.must_renotify {
            return None;
        }
        Some(describe(election, NoticeKind::Entered(self.notified?)))
    }

    pub(super) fn renotify(&mut self) {
        self.must_renotify = true;
    }

    /// Notifies and records the current state, unless that has been done, as by a previous VRRP process.
    pub(super) fn notify_state(&mut self, election: &Election, out: &mut Vec<Action>) {
        if self.has_ended {
            return;
        }
        let (for_scripts, for_history) = (election.script_state(), election.reported_state());
        let is_forced = std::mem::take(&mut self.must_renotify);
        let must_notify = self.notified.replace(for_scripts) != Some(for_scripts) || is_forced;
        let must_record = self.recorded.replace(for_history) != Some(for_history) || is_forced;

        if must_notify && must_record && for_scripts == for_history {
            return out.push(notice(election, NoticeKind::Entered(for_scripts)));
        }
        if must_notify {
            out.push(Action::NotifyScripts(describe(election, NoticeKind::Entered(for_scripts))));
        }
        if must_record {
            out.push(Action::RecordTransition(describe(election, NoticeKind::Entered(for_history))));
        }
    }

    /// Makes the instance notify no further state. Returns `false` if that has been done before.
    pub(super) fn end(&mut self) -> bool {
        !std::mem::replace(&mut self.has_ended, true)
    }

    pub(super) fn notify_alert(
        &mut self,
        what: TakeoverAlert,
        is_over: bool,
        election: &Election,
        out: &mut Vec<Action>,
    ) {
        self.alerts.retain(|alert| *alert != what);
        self.alerts.extend((!is_over).then_some(what));
        out.push(notice(election, NoticeKind::Alert { what, state: election.reported_state(), is_over }));
    }

    /// Clears all alerts, which would otherwise stay raised after the instance has stopped.
    pub(super) fn end_alerts(&mut self, election: &Election, out: &mut Vec<Action>) {
        for alert in std::mem::take(&mut self.alerts) {
            self.notify_alert(alert, true, election, out);
        }
    }
}

/// Returns the action that notifies an event of the instance.
pub(super) fn notice(election: &Election, kind: NoticeKind) -> Action {
    Action::Notify(describe(election, kind))
}

fn describe(election: &Election, kind: NoticeKind) -> Notice {
    Notice {
        name: election.name().clone(),
        kind,
        subject: Subject::Instance(election.priority()),
        scripts: election.settings().notify.clone(),
        reason: election.reason(),
        cause: None,
    }
}
