//! The parsed notification settings of `global_defs`, instances and sync groups.

use vrrpd_model::config::{Account, Command};

use super::located::Located;

/// The global FIFO settings, and the notification defaults for instances and sync groups.
#[derive(Debug, Default)]
pub(crate) struct NotifyDefaults {
    /// `vrrp_notify_priority_changes`: write priority changes to the notify FIFOs by default.
    pub(crate) priority_changes: bool,
    /// `smtp_alert`: send mail on state changes by default.
    pub(crate) smtp_alert: Option<bool>,
    /// `smtp_alert_vrrp`: the mail default for instances and sync groups.
    pub(crate) smtp_alert_vrrp: Option<bool>,
    /// The default `notify_alert` script.
    pub(crate) alert: NotifySlot,
    /// `notify_fifo`: the FIFO for all events.
    pub(crate) fifo: FifoDraft,
    /// `vrrp_notify_fifo`: the FIFO for VRRP events.
    pub(crate) vrrp_fifo: FifoDraft,
    /// `lvs_notify_fifo`: the FIFO for virtual server events.
    pub(crate) lvs_fifo: FifoDraft,
}

/// The path of a FIFO and its owner.
pub(crate) type FifoPath = (String, Option<Account>);

/// A notify FIFO and the script that reads it, which may be configured in either order.
#[derive(Debug, Default)]
pub(crate) struct FifoDraft {
    pub(crate) path: Option<Located<FifoPath>>,
    pub(crate) reader: NotifySlot,
}

/// An optional notify script with its position. It is boxed because most instances have none.
pub(crate) type NotifySlot = Option<Box<Located<Command>>>;

/// The `notify*` keywords of an instance or sync group, with their positions.
#[derive(Debug, Default)]
pub(crate) struct NotifyDraft {
    pub(crate) master: NotifySlot,
    pub(crate) backup: NotifySlot,
    pub(crate) fault: NotifySlot,
    pub(crate) stop: NotifySlot,
    pub(crate) deleted: NotifySlot,
    pub(crate) reports_deleted: bool,
    pub(crate) every: NotifySlot,
    pub(crate) master_rx_lower_pri: NotifySlot,
    pub(crate) alert: NotifySlot,
    pub(crate) drain: NotifySlot,
    pub(crate) priority_changes: Option<bool>,
    pub(crate) smtp_alert: Option<bool>,
}

impl NotifyDraft {
    /// Returns every `notify*` script field, whether set or not.
    pub(crate) fn all(&mut self) -> [&mut NotifySlot; 9] {
        [
            &mut self.master,
            &mut self.backup,
            &mut self.fault,
            &mut self.stop,
            &mut self.deleted,
            &mut self.every,
            &mut self.master_rx_lower_pri,
            &mut self.alert,
            &mut self.drain,
        ]
    }
}
