//! The subject and body of email alerts, in keepalived's wording.

use serde::{Deserialize, Serialize};
use vrrpd_proto::notify::state_name;
use vrrpd_proto::vrrp::{Notice, NoticeKind, State, Subject};

/// An email alert, without the sender and recipients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// The email's subject line, without the `router_id` prefix.
    pub subject: String,
    /// The body of the email, a single line.
    pub body: String,
}

impl Alert {
    /// The email alert for an event of an instance or sync group; `None` if that kind of event is not sent by
    /// email.
    pub fn of(notice: &Notice) -> Option<Self> {
        let subject = notice.subject;
        let (title, body) = match notice.kind {
            NoticeKind::Entered(state) => entered(subject, state)?,
            NoticeKind::Stopped => ("Stopping".to_owned(), stopping(subject).to_owned()),
            NoticeKind::Deleted if notice.scripts.reports_deleted => {
                ("Deleted".to_owned(), "VRRP Deleted at reload".to_owned())
            }
            NoticeKind::Deleted => entered(subject, State::Fault)?,
            NoticeKind::Conflict { what, is_over: false, .. } => ("Conflict".to_owned(), what.to_string()),
            NoticeKind::Conflict { what, is_over: true, .. } => {
                ("Conflict resolved".to_owned(), format!("Resolved: {what}"))
            }
            NoticeKind::Alert { what, is_over: false, .. } => {
                ("Takeover problem".to_owned(), what.to_string())
            }
            NoticeKind::Alert { what, is_over: true, .. } => {
                ("Takeover problem resolved".to_owned(), format!("Resolved: {what}"))
            }
            NoticeKind::LowerPriorityAdvert
            | NoticeKind::PriorityChanged(_)
            | NoticeKind::Kept(_)
            | NoticeKind::Draining
            | NoticeKind::NodeAlert { .. } => {
                return None;
            }
        };
        let kind = match subject {
            Subject::Instance(_) => "Instance",
            Subject::Group => "Group",
        };
        Some(Self {
            subject: format!("VRRP {kind} {} - {title}", notice.name),
            body: format!("=> {body} <="),
        })
    }
}

fn entered(subject: Subject, state: State) -> Option<(String, String)> {
    let state_name = state_name(state)?;
    let body = match (subject, state) {
        (Subject::Group, _) => format!("All VRRP group instances are now in {state_name} state"),
        (Subject::Instance(_), State::Master) => "VRRP Instance is now owning VRRP VIPs".to_owned(),
        (Subject::Instance(_), State::Init | State::Backup | State::Fault) => {
            "VRRP Instance is no longer owning VRRP VIPs".to_owned()
        }
    };
    Some((format!("Entering {state_name} state"), body))
}

fn stopping(subject: Subject) -> &'static str {
    match subject {
        Subject::Instance(_) => "VRRP Instance stopping",
        Subject::Group => "All VRRP group instances are now stopping",
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use vrrpd_model::config::NotifyScripts;
    use vrrpd_model::units::Priority;
    use vrrpd_proto::vrrp::Reason;

    use super::*;

    fn alert_text(subject: Subject, kind: NoticeKind, reports_deleted: bool) -> Option<(String, String)> {
        let scripts = Arc::new(NotifyScripts { reports_deleted, ..NotifyScripts::default() });
        let notice = Notice { name: "X".into(), kind, subject, scripts, reason: Reason::Start, cause: None };
        Alert::of(&notice).map(|alert| (alert.subject, alert.body))
    }

    #[test]
    fn alerts_use_the_wording_of_keepalived() {
        let (instance, group) = (Subject::Instance(Priority::DEFAULT), Subject::Group);
        let (stopped, deleted) = (NoticeKind::Stopped, NoticeKind::Deleted);
        let (master, backup, fault) = (
            NoticeKind::Entered(State::Master),
            NoticeKind::Entered(State::Backup),
            NoticeKind::Entered(State::Fault),
        );
        let cases = [
            (
                instance,
                master,
                false,
                "Instance X - Entering MASTER state",
                "VRRP Instance is now owning VRRP VIPs",
            ),
            (
                instance,
                backup,
                false,
                "Instance X - Entering BACKUP state",
                "VRRP Instance is no longer owning VRRP VIPs",
            ),
            (
                instance,
                fault,
                false,
                "Instance X - Entering FAULT state",
                "VRRP Instance is no longer owning VRRP VIPs",
            ),
            (instance, stopped, false, "Instance X - Stopping", "VRRP Instance stopping"),
            (
                instance,
                deleted,
                false,
                "Instance X - Entering FAULT state",
                "VRRP Instance is no longer owning VRRP VIPs",
            ),
            (instance, deleted, true, "Instance X - Deleted", "VRRP Deleted at reload"),
            (
                group,
                backup,
                false,
                "Group X - Entering BACKUP state",
                "All VRRP group instances are now in BACKUP state",
            ),
            (group, stopped, false, "Group X - Stopping", "All VRRP group instances are now stopping"),
        ];
        for (subject, kind, reports_deleted, title, body) in cases {
            let want = (format!("VRRP {title}"), format!("=> {body} <="));
            assert_eq!(alert_text(subject, kind, reports_deleted), Some(want));
        }
        for kind in [
            NoticeKind::Entered(State::Init),
            NoticeKind::LowerPriorityAdvert,
            NoticeKind::PriorityChanged(State::Master),
            NoticeKind::Kept(State::Master),
        ] {
            assert_eq!(alert_text(instance, kind, false), None, "{kind:?}");
        }
    }
}
