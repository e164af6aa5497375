//! Notify FIFOs and mail settings from `global_defs`.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Account, Command};

/// A FIFO that receives one line per state change, and the optional script that reads it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fifo {
    /// Path of the notify FIFO; never empty.
    pub path: String,
    /// Owner of the FIFO. `None` means the default script user.
    pub account: Option<Account>,
    /// `notify_fifo_script` or its `vrrp_` or `lvs_` variant. It gets the FIFO's path as its last argument.
    pub reader: Option<Command>,
    /// `vrrp_notify_fifo`: the FIFO receives no virtual server events.
    #[serde(default)]
    pub instances_only: bool,
    /// `lvs_notify_fifo`: the FIFO receives only virtual server events.
    #[serde(default)]
    pub virtual_servers_only: bool,
}

/// Mail settings: the `smtp_*` and `notification_email*` keywords.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mail {
    /// `smtp_server`. No mail is sent without one.
    pub server: Option<MailServer>,
    /// `notification_email_from`, as written. `None` means the daemon's user at the local host name.
    pub from: Option<String>,
    /// `notification_email`, as written. No mail is sent if the list is empty.
    pub recipients: Vec<String>,
    /// `smtp_helo_name`: the name to send with `HELO`. `None` means the host name.
    pub helo_name: Option<String>,
    /// `smtp_connect_timeout`: timeout for each step of the SMTP dialogue. Never zero; the default is 30 s.
    pub timeout: Duration,
    /// Send mail when an instance enters FAULT. `no_email_faults` turns this off.
    pub faults: bool,
    /// `smtp_alert_checker`, or else the global `smtp_alert`: the default for a real server's `smtp_alert`.
    pub checkers: Option<bool>,
}

/// A mail relay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailServer {
    /// IP address or host name. A name is resolved again for each mail.
    pub host: String,
    /// TCP port.
    pub port: u16,
}

impl MailServer {
    /// The port of `smtp_server` when none is given.
    pub const PORT: u16 = 25;
}

impl Mail {
    /// Default of `smtp_connect_timeout`.
    pub const TIMEOUT: Duration = Duration::from_secs(30);
}

impl Default for Mail {
    fn default() -> Self {
        Self {
            server: None,
            from: None,
            recipients: Vec::new(),
            helo_name: None,
            timeout: Self::TIMEOUT,
            faults: true,
            checkers: None,
        }
    }
}
