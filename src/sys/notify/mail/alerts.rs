//! Decides which state changes cause an email alert: only those to a state that differs from the last state
//! reported.

use std::collections::HashMap;

use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::{Notice, NoticeKind, State};

use super::Alert;

/// Selects the events of instances and sync groups that cause an email alert.
#[derive(Debug)]
pub struct Alerts {
    /// The last state reported by email for each instance.
    reported: HashMap<InstanceId, State>,
    /// Whether FAULT is reported; `no_email_faults` turns that off.
    faults: bool,
}

impl Alerts {
    /// Creates the alert filter. `faults` is whether entering FAULT causes an email.
    pub fn new(faults: bool) -> Self {
        Self { reported: HashMap::new(), faults }
    }

    /// Applies the `no_email_faults` setting of a new configuration.
    pub fn set_faults(&mut self, faults: bool) {
        self.faults = faults;
    }

    /// The email alert for an event of instance `id`; `None` if no email should be sent.
    pub fn alert(&mut self, id: InstanceId, notice: &Notice) -> Option<Alert> {
        let wanted = notice.scripts.smtp_alert && self.record(id, notice);
        wanted.then(|| Alert::of(notice)).flatten()
    }

    fn record(&mut self, id: InstanceId, notice: &Notice) -> bool {
        match notice.kind {
            NoticeKind::Entered(State::Init) => false,
            NoticeKind::Entered(State::Fault) if !self.faults => false,
            NoticeKind::Entered(state) => self.reported.insert(id, state) != Some(state),
            NoticeKind::Deleted => {
                let reported = self.reported.remove(&id);
                notice.scripts.reports_deleted || (self.faults && reported != Some(State::Fault))
            }
            NoticeKind::Stopped | NoticeKind::Conflict { .. } | NoticeKind::Alert { .. } => true,
            NoticeKind::LowerPriorityAdvert
            | NoticeKind::PriorityChanged(_)
            | NoticeKind::Kept(_)
            | NoticeKind::Draining => false,
            // The supervisor mails these itself, so that it can combine them.
            NoticeKind::NodeAlert { .. } => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use vrrpd_model::config::NotifyScripts;
    use vrrpd_model::units::Priority;
    use vrrpd_proto::vrrp::{Reason, Subject};

    use super::*;

    fn alerts_sent(alerts: &mut Alerts, smtp_alert: bool, kinds: &[NoticeKind]) -> Vec<bool> {
        let scripts = Arc::new(NotifyScripts { smtp_alert, ..NotifyScripts::default() });
        let notice = |kind| Notice {
            name: "VI_1".into(),
            kind,
            subject: Subject::Instance(Priority::DEFAULT),
            scripts: Arc::clone(&scripts),
            reason: Reason::Start,
            cause: None,
        };
        kinds.iter().map(|kind| alerts.alert(InstanceId(1), &notice(*kind)).is_some()).collect()
    }

    #[test]
    fn state_is_reported_only_if_it_differs_from_the_last_report() {
        let entered = NoticeKind::Entered;
        let kinds =
            [State::Backup, State::Fault, State::Backup, State::Master].map(entered).into_iter().chain([
                NoticeKind::LowerPriorityAdvert,
                NoticeKind::PriorityChanged(State::Master),
                NoticeKind::Kept(State::Master),
                NoticeKind::Stopped,
            ]);
        let kinds: Vec<NoticeKind> = kinds.collect();
        let all = [true, true, true, true, false, false, false, true];
        assert_eq!(alerts_sent(&mut Alerts::new(true), true, &kinds), all);
        // As observed in keepalived: after an unreported FAULT, a return to BACKUP is not reported either.
        let no_faults = [true, false, false, true, false, false, false, true];
        assert_eq!(alerts_sent(&mut Alerts::new(false), true, &kinds), no_faults);
        assert_eq!(alerts_sent(&mut Alerts::new(true), false, &kinds), [false; 8]);
    }
}
