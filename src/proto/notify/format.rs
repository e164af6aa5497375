//! Formats state changes as notify script arguments and FIFO lines.

use crate::vrrp::{Notice, NoticeKind, State, Subject};

/// Returns the name of a state for notify scripts, or `None` for INIT, which is not reported.
pub fn state_name(state: State) -> Option<&'static str> {
    match state {
        State::Init => None,
        State::Backup => Some("BACKUP"),
        State::Master => Some("MASTER"),
        State::Fault => Some("FAULT"),
    }
}

/// Returns the four arguments that keepalived appends to the generic `notify` script.
pub(super) fn arguments(notice: &Notice, state: &str) -> Vec<String> {
    let (kind, priority) = kind_and_priority(notice);
    vec![kind.to_owned(), notice.name.to_string(), state.to_owned(), priority.to_string()]
}

/// Returns the newline-terminated notify FIFO line, such as `INSTANCE "VI_1" MASTER 150`, or `None` if the
/// event has none.
pub fn fifo_line(notice: &Notice) -> Option<String> {
    if let Some(mut fields) = alert_arguments(notice) {
        fields[1] = format!("\"{}\"", notice.name);
        return Some(fields.join(" ") + "\n");
    }
    let (kind, priority) = kind_and_priority(notice);
    Some(format!("{kind} \"{}\" {} {priority}\n", notice.name, fifo_state(notice)?))
}

/// Returns the `notify_alert` arguments for a conflict with another router or a lease, fencing or service
/// failure, and `None` for other events. Examples: `ALERT web MASTER 150 CONFLICT BEGIN second_master
/// 10.0.0.2`, `ALERT web BACKUP 100 TAKEOVER BEGIN store`.
///
/// The state is in the same position as in all other lines, so readers that check only that field stay
/// correct.
pub(super) fn alert_arguments(notice: &Notice) -> Option<Vec<String>> {
    let (topic, code, peer, state, is_over) = match notice.kind {
        NoticeKind::Conflict { what, state, is_over } => {
            ("CONFLICT", what.code(), Some(what.peer()), state, is_over)
        }
        NoticeKind::Alert { what, state, is_over } => ("TAKEOVER", what.code(), None, state, is_over),
        NoticeKind::NodeAlert { what, peer, state, is_over } => {
            ("CONFLICT", what.code(), peer.map(|peer| peer.to_string()), state, is_over)
        }
        _ => return None,
    };
    let (state, event) = (state_name(state).unwrap_or("INIT"), if is_over { "END" } else { "BEGIN" });
    let fields = ["ALERT", &notice.name, state, &kind_and_priority(notice).1.to_string(), topic, event, code];
    Some(fields.map(str::to_owned).into_iter().chain(peer).collect())
}

/// Returns the state field of a FIFO line. A removed instance is reported as FAULT unless `notify_deleted` is
/// configured.
pub(super) fn fifo_state(notice: &Notice) -> Option<&'static str> {
    match notice.kind {
        NoticeKind::Entered(state) | NoticeKind::Kept(state) => state_name(state),
        NoticeKind::Stopped => Some("STOP"),
        NoticeKind::Deleted if notice.scripts.reports_deleted => Some("DELETED"),
        NoticeKind::Deleted => Some("FAULT"),
        NoticeKind::LowerPriorityAdvert => Some("MASTER_RX_LOWER_PRI"),
        NoticeKind::PriorityChanged(State::Init)
        | NoticeKind::Draining
        | NoticeKind::Conflict { .. }
        | NoticeKind::Alert { .. }
        | NoticeKind::NodeAlert { .. } => None,
        NoticeKind::PriorityChanged(State::Master) => Some("MASTER_PRIORITY"),
        NoticeKind::PriorityChanged(State::Backup | State::Fault) => Some("BACKUP_PRIORITY"),
    }
}

/// Returns `INSTANCE` or `GROUP` and the priority, which is 0 for a sync group.
fn kind_and_priority(notice: &Notice) -> (&'static str, u8) {
    match notice.subject {
        Subject::Instance(priority) => ("INSTANCE", priority.get()),
        Subject::Group => ("GROUP", 0),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use vrrpd_model::config::NotifyScripts;
    use vrrpd_model::units::Priority;

    use super::*;
    use crate::vrrp::Reason;

    fn notice(kind: NoticeKind, subject: Subject) -> Notice {
        Notice {
            name: "VI 1".into(),
            kind,
            subject,
            scripts: Arc::new(NotifyScripts::default()),
            reason: Reason::Start,
            cause: None,
        }
    }

    #[test]
    fn lines_are_those_that_keepalived_was_seen_to_write() {
        let cases = [
            (NoticeKind::Entered(State::Init), None),
            (NoticeKind::Entered(State::Backup), Some("BACKUP")),
            (NoticeKind::Entered(State::Master), Some("MASTER")),
            (NoticeKind::Entered(State::Fault), Some("FAULT")),
            (NoticeKind::Kept(State::Backup), Some("BACKUP")),
            (NoticeKind::Stopped, Some("STOP")),
            (NoticeKind::Deleted, Some("FAULT")),
            (NoticeKind::LowerPriorityAdvert, Some("MASTER_RX_LOWER_PRI")),
            (NoticeKind::PriorityChanged(State::Master), Some("MASTER_PRIORITY")),
            (NoticeKind::PriorityChanged(State::Backup), Some("BACKUP_PRIORITY")),
            (NoticeKind::PriorityChanged(State::Fault), Some("BACKUP_PRIORITY")),
        ];
        for (kind, want) in cases {
            let line = fifo_line(&notice(kind, Subject::Instance(Priority::DEFAULT)));
            assert_eq!(line, want.map(|word| format!("INSTANCE \"VI 1\" {word} 100\n")), "{kind:?}");
        }
        let group = notice(NoticeKind::Entered(State::Backup), Subject::Group);
        assert_eq!(fifo_line(&group).as_deref(), Some("GROUP \"VI 1\" BACKUP 0\n"));
        assert_eq!(arguments(&group, "BACKUP"), ["GROUP", "VI 1", "BACKUP", "0"]);
    }
}
