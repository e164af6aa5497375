//! Who is to be told: by `global_defs`, and by an instance or a sync group.

use vrrpd_model::config::{Account, Command};

use super::located::Located;

/// Where notices go besides scripts, and what instances and groups may override of it.
#[derive(Debug, Default)]
pub(crate) struct NotifyDefaults {
    /// `vrrp_notify_priority_changes`.
    pub(crate) priority_changes: bool,
    /// `smtp_alert`.
    pub(crate) smtp_alert: bool,
    /// The same, as far as it was said.
    pub(crate) smtp_alert_given: Option<bool>,
    /// `smtp_alert_vrrp`.
    pub(crate) smtp_alert_vrrp: Option<bool>,
    /// `notify_alert`.
    pub(crate) alert: Hook,
    /// `notify_fifo`.
    pub(crate) fifo: FifoDraft,
    /// `vrrp_notify_fifo`.
    pub(crate) vrrp_fifo: FifoDraft,
    /// `lvs_notify_fifo`.
    pub(crate) lvs_fifo: FifoDraft,
}

/// A path, and who its FIFO is made for.
pub(crate) type FifoPath = (String, Option<Account>);

/// A FIFO and its reader, which may be given in either order.
#[derive(Debug, Default)]
pub(crate) struct FifoDraft {
    pub(crate) path: Option<Located<FifoPath>>,
    pub(crate) reader: Hook,
}

/// A hook with its place. Most instances have none, so it stands elsewhere.
pub(crate) type Hook = Option<Box<Located<Command>>>;

/// The `notify*` keywords with their places.
#[derive(Debug, Default)]
pub(crate) struct HookDrafts {
    pub(crate) master: Hook,
    pub(crate) backup: Hook,
    pub(crate) fault: Hook,
    pub(crate) stop: Hook,
    pub(crate) deleted: Hook,
    pub(crate) reports_deleted: bool,
    pub(crate) every: Hook,
    pub(crate) master_rx_lower_pri: Hook,
    pub(crate) alert: Hook,
    pub(crate) priority_changes: Option<bool>,
    pub(crate) smtp_alert: Option<bool>,
}

impl HookDrafts {
    /// Each hook, whether given or not.
    pub(crate) fn all(&mut self) -> [&mut Hook; 8] {
        [
            &mut self.master,
            &mut self.backup,
            &mut self.fault,
            &mut self.stop,
            &mut self.deleted,
            &mut self.every,
            &mut self.master_rx_lower_pri,
            &mut self.alert,
        ]
    }
}
