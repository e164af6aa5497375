//! Selects the notify scripts for a state change and builds their arguments.

use std::fmt;
use std::sync::Arc;

use vrrpd_model::config::Command;

use super::format::{alert_arguments, arguments, fifo_state};
use crate::vrrp::{Notice, NoticeKind, State};

/// One invocation of a notify script for a VRRP instance or sync group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// Instance or sync group name, used in log messages.
    pub instance: Arc<str>,
    /// The keyword that configures the script, such as `notify_master`.
    pub keyword: &'static str,
    pub command: Command,
    /// Arguments that are appended to the script's configured arguments.
    pub appended: Vec<String>,
    /// Environment variables that the script gets in addition to the daemon's environment.
    pub variables: Vec<(String, String)>,
}

/// Names the script for the log, without its arguments.
impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} script {}", self.keyword, self.command)
    }
}

/// Returns the command lines of the notify scripts for a state change, in start order.
pub fn command_lines(notice: &Notice) -> Vec<Vec<String>> {
    calls(notice).into_iter().map(|call| [call.command.argv, call.appended].concat()).collect()
}

/// Returns the notify scripts for a state change in start order: the state's own script, then the generic
/// `notify`.
pub fn calls(notice: &Notice) -> Vec<Call> {
    let scripts = &notice.scripts;
    let (keyword, own) = match notice.kind {
        NoticeKind::Entered(State::Backup) => ("notify_backup", &scripts.backup),
        NoticeKind::Entered(State::Master) => ("notify_master", &scripts.master),
        NoticeKind::Entered(State::Fault) => ("notify_fault", &scripts.fault),
        NoticeKind::Stopped => ("notify_stop", &scripts.stop),
        NoticeKind::Deleted if scripts.reports_deleted => ("notify_deleted", &scripts.deleted),
        // `notify_fault` does not run, because nothing has failed.
        NoticeKind::Deleted => ("", &None),
        NoticeKind::LowerPriorityAdvert => ("notify_master_rx_lower_pri", &scripts.master_rx_lower_pri),
        NoticeKind::Conflict { .. } | NoticeKind::Alert { .. } | NoticeKind::NodeAlert { .. } => {
            ("notify_alert", &scripts.alert)
        }
        NoticeKind::Draining => ("notify_drain", &scripts.drain),
        NoticeKind::Entered(State::Init) | NoticeKind::PriorityChanged(_) | NoticeKind::Kept(_) => {
            ("", &None)
        }
    };
    let is_state_change =
        matches!(notice.kind, NoticeKind::Entered(_) | NoticeKind::Stopped | NoticeKind::Deleted);
    let state = fifo_state(notice).filter(|_| is_state_change);
    let call = |keyword, command: &Command, appended| {
        let (instance, command) = (Arc::clone(&notice.name), command.clone());
        Call { instance, keyword, command, appended, variables: Vec::new() }
    };
    let own = own.iter().map(|command| call(keyword, command, alert_arguments(notice).unwrap_or_default()));
    let every =
        state.and_then(|state| Some(call("notify", scripts.every.as_ref()?, arguments(notice, state))));
    own.chain(every).collect()
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::NotifyScripts;
    use vrrpd_model::units::Priority;

    use super::*;
    use crate::vrrp::{Reason, Subject};

    fn command(line: &str) -> Option<Box<Command>> {
        Some(Box::new(Command { argv: line.split(' ').map(str::to_owned).collect(), account: None }))
    }

    fn script_calls(kind: NoticeKind, reports_deleted: bool) -> Vec<String> {
        let scripts = NotifyScripts {
            master: command("master 1"),
            backup: command("backup"),
            fault: command("fault"),
            stop: command("stop"),
            deleted: command("deleted"),
            reports_deleted,
            every: command("every x"),
            master_rx_lower_pri: command("lower"),
            ..NotifyScripts::default()
        };
        let notice = Notice {
            name: "VI 1".into(),
            kind,
            subject: Subject::Instance(Priority::DEFAULT),
            scripts: Arc::new(scripts),
            reason: Reason::Start,
            cause: None,
        };
        let line = |call: Call| [call.command.argv, call.appended].concat().join("|");
        calls(&notice).into_iter().map(line).collect()
    }

    #[test]
    fn each_change_runs_its_own_script_and_the_generic_one_with_four_arguments() {
        let cases: [(NoticeKind, bool, &[&str]); 10] = [
            (NoticeKind::Entered(State::Init), false, &[]),
            (NoticeKind::Entered(State::Backup), false, &["backup", "every|x|INSTANCE|VI 1|BACKUP|100"]),
            (NoticeKind::Entered(State::Master), false, &["master|1", "every|x|INSTANCE|VI 1|MASTER|100"]),
            (NoticeKind::Entered(State::Fault), false, &["fault", "every|x|INSTANCE|VI 1|FAULT|100"]),
            (NoticeKind::Stopped, false, &["stop", "every|x|INSTANCE|VI 1|STOP|100"]),
            (NoticeKind::Deleted, true, &["deleted", "every|x|INSTANCE|VI 1|DELETED|100"]),
            (NoticeKind::Deleted, false, &["every|x|INSTANCE|VI 1|FAULT|100"]),
            (NoticeKind::LowerPriorityAdvert, false, &["lower"]),
            (NoticeKind::PriorityChanged(State::Master), false, &[]),
            (NoticeKind::Kept(State::Backup), false, &[]),
        ];
        for (kind, reports_deleted, want) in cases {
            assert_eq!(script_calls(kind, reports_deleted), want, "{kind:?}");
        }
    }
}
