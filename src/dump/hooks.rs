//! The notify scripts of an instance or sync group in `keepalived.data`.

use vrrpd_model::config::NotifyScripts;

use super::Data;

impl Data<'_> {
    pub(super) fn hooks(&mut self, notify: &NotifyScripts) {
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
            if let Some(command) = hook.as_ref().and_then(|hook| self.command(hook)) {
                self.page.field(&format!("{when} state transition script"), command);
            }
        }
    }
}
