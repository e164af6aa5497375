//! D-Bus settings.

use serde::{Deserialize, Serialize};

/// The D-Bus keywords: `enable_dbus`, `dbus_service_name` and `dbus_no_interface_name`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageBus {
    /// Whether the D-Bus interface is enabled.
    pub enabled: bool,
    /// The bus name that the daemon requests.
    pub service_name: String,
    /// Replaces the interface name in the object path of an instance that has no interface.
    pub no_interface: String,
}

impl MessageBus {
    /// Default bus name, the same as keepalived's.
    pub const SERVICE_NAME: &str = "org.keepalived.Vrrp1";
}

impl Default for MessageBus {
    fn default() -> Self {
        Self { enabled: false, service_name: Self::SERVICE_NAME.to_owned(), no_interface: "none".to_owned() }
    }
}
