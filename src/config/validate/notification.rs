//! Resolves the notification settings of an instance or sync group, using the defaults from `global_defs`.

use vrrpd_model::config::NotifyScripts;

use crate::draft::{GlobalDraft, NotifyDraft, NotifySlot};

/// Builds the notification settings of an instance or sync group from its keywords and the global defaults.
pub(super) fn complete(draft: NotifyDraft, global: &GlobalDraft) -> NotifyScripts {
    let NotifyDraft {
        master,
        backup,
        fault,
        stop,
        deleted,
        reports_deleted,
        every,
        master_rx_lower_pri,
        alert,
        drain,
        priority_changes,
        smtp_alert,
    } = draft;
    let command = |placed: NotifySlot| placed.map(|placed| Box::new(placed.value));
    NotifyScripts {
        master: command(master),
        backup: command(backup),
        fault: command(fault),
        stop: command(stop),
        deleted: command(deleted),
        reports_deleted,
        every: command(every),
        master_rx_lower_pri: command(master_rx_lower_pri),
        alert: command(alert.or_else(|| global.notify.alert.clone())),
        drain: command(drain),
        priority_changes: priority_changes.unwrap_or(global.notify.priority_changes),
        smtp_alert: smtp_alert
            .or(global.notify.smtp_alert_vrrp)
            .or(global.notify.smtp_alert)
            .unwrap_or(false),
    }
}
