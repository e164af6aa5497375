//! Resolves the notification settings of an instance or sync group, using the defaults from `global_defs`.

use vrrpd_model::config::NotifyScripts;

use crate::draft::{GlobalDraft, NotifyDraft, NotifySlot};

/// Builds the notification settings of an instance or sync group from its keywords and the global defaults.
pub(super) fn complete(draft: NotifyDraft, global: &GlobalDraft) -> NotifyScripts {
    let command = |placed: NotifySlot| placed.map(|placed| Box::new(placed.value));
    NotifyScripts {
        master: command(draft.master),
        backup: command(draft.backup),
        fault: command(draft.fault),
        stop: command(draft.stop),
        deleted: command(draft.deleted),
        reports_deleted: draft.reports_deleted,
        every: command(draft.every),
        master_rx_lower_pri: command(draft.master_rx_lower_pri),
        alert: command(draft.alert.or_else(|| global.notify.alert.clone())),
        priority_changes: draft.priority_changes.unwrap_or(global.notify.priority_changes),
        smtp_alert: draft.smtp_alert.or(global.notify.smtp_alert_vrrp).unwrap_or(global.notify.smtp_alert),
    }
}
