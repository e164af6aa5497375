//! The notify scripts of an instance or sync group in `keepalived.data`.

use vrrpd_model::config::NotifyScripts;

use super::page::Page;
use super::scripts::Scripts;

pub(super) fn write_notify_scripts(page: &mut Page, scripts: &mut Scripts, notify: &NotifyScripts) {
    let all = [
        ("Backup", &notify.backup),
        ("Master", &notify.master),
        ("Fault", &notify.fault),
        ("Stop", &notify.stop),
        ("Deleted", &notify.deleted),
        ("Generic", &notify.every),
        ("Master rx lower pri", &notify.master_rx_lower_pri),
        ("Alert", &notify.alert),
    ];
    for (when, hook) in all {
        if let Some(command) = hook.as_ref().and_then(|hook| scripts.command(hook)) {
            page.field(&format!("{when} state transition script"), command);
        }
    }
}
