//! D-Bus: whether this daemon is to be found there, and by which names.

use serde::{Deserialize, Serialize};

/// `enable_dbus`, `dbus_service_name`, `dbus_no_interface_name`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageBus {
    /// It is on.
    pub enabled: bool,
    /// The name that the daemon owns.
    pub service_name: String,
    /// Stands for the interface in the path of an instance that has none.
    pub no_interface: String,
}

impl MessageBus {
    /// keepalived's name.
    pub const SERVICE_NAME: &str = "org.keepalived.Vrrp1";
}

impl Default for MessageBus {
    fn default() -> Self {
        Self { enabled: false, service_name: Self::SERVICE_NAME.to_owned(), no_interface: "none".to_owned() }
    }
}
