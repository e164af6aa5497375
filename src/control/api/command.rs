//! Operator commands, their validation, and their form as HTTP requests.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use vrrpd_proto::engine::ServiceAction;

use super::invalid::InvalidCommand;
use super::real_server_command::RealServerCommand;

/// An operator command. It is sent as `POST /v1/NAME`, with its fields as the JSON body.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum ControlCommand {
    /// Reload the configuration. The reply is sent when it has been applied or rejected.
    Reload {},
    /// Switch to the installed binary. The reply is sent when the new binary is running or has failed.
    Upgrade {},
    /// Send gratuitous ARP or neighbour advertisements for the VIPs again.
    Announce {
        /// Names of instances or sync groups.
        #[serde(default)]
        names: Vec<String>,
        /// Apply to all instances.
        #[serde(default)]
        all: bool,
    },
    /// Drain a real server, override its weight, or remove the override.
    Server(RealServerCommand),
    /// Clean up, restart, unmanage or manage a service.
    Service {
        /// Name of the `vrrp_service` block.
        name: String,
        action: ServiceAction,
        /// Seconds after which an unmanaged service is managed again.
        #[serde(default, rename = "for")]
        lasts: Option<u64>,
    },
    /// Move the VIPs to another node, or back to this one.
    Switchover {
        /// Names of instances or sync groups.
        #[serde(default)]
        names: Vec<String>,
        /// Apply to all instances.
        #[serde(default)]
        all: bool,
        /// Release the VIPs immediately, without waiting for another node to advertise.
        #[serde(default)]
        release: bool,
        /// Move the VIP even if a service fails to stop. Omitted when false, because older daemons reject unknown fields.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        force: bool,
        /// Undo an earlier switchover.
        #[serde(default)]
        back: bool,
        /// Seconds after which this node may take the VIPs back.
        #[serde(default, rename = "for")]
        lasts: Option<u64>,
    },
    /// Confirm manually that nodes are powered off, so that they need no fencing.
    Fenced {
        /// Node names, as in the `fence` blocks.
        names: Vec<String>,
    },
    /// Enter or leave maintenance, in which an instance takes no part in elections.
    Maintenance {
        /// True to enter maintenance, false to leave it.
        on: bool,
        /// Names of instances or sync groups.
        #[serde(default)]
        names: Vec<String>,
        /// Apply to all instances.
        #[serde(default)]
        all: bool,
        /// Free text that `status` and `why` show.
        #[serde(default)]
        reason: String,
        /// Seconds after which the maintenance ends.
        #[serde(default, rename = "for")]
        lasts: Option<u64>,
        /// End the maintenance at the next reboot.
        #[serde(default)]
        until_boot: bool,
        /// Release the VIPs immediately, without waiting for another node to advertise.
        #[serde(default)]
        release: bool,
        /// Enter maintenance even if no other node takes over.
        #[serde(default)]
        force: bool,
    },
}

/// Longest duration of `--for`, in seconds: 366 days.
pub const MAX_COMMAND_SECONDS: u32 = 366 * 86_400;
/// Limit on the names in one command. The VRRP process searches all instances for each name, which must not
/// delay adverts.
const MAX_NAMES: usize = 1000;
/// Limit on the length of a maintenance reason, in bytes.
const MAX_REASON_LEN: usize = 1024;

impl ControlCommand {
    /// Returns the command if its fields are within their limits and consistent with each other.
    pub fn validate(self) -> Result<Self, InvalidCommand> {
        let (names, all) = match &self {
            Self::Reload {} | Self::Upgrade {} => return Ok(self),
            Self::Server(wish) => {
                wish.validate()?;
                return Ok(self);
            }
            Self::Service { action, lasts: Some(_), .. } if *action != ServiceAction::Unmanage => {
                return Err(InvalidCommand::DurationNotAllowed(*action));
            }
            Self::Service { lasts: Some(seconds), .. }
                if !(1..=u64::from(MAX_COMMAND_SECONDS)).contains(seconds) =>
            {
                return Err(InvalidCommand::DurationOutOfRange);
            }
            Self::Service { .. } => return Ok(self),
            Self::Fenced { names } if names.is_empty() => return Err(InvalidCommand::NoNode),
            Self::Fenced { names } => (names, false),
            Self::Announce { names, all } => (names, *all),
            Self::Switchover { back: true, release, force, lasts, .. }
                if *release || *force || lasts.is_some() =>
            {
                return Err(InvalidCommand::BackWithOptions);
            }
            Self::Switchover { names, all, .. } => (names, *all),
            Self::Maintenance { reason, .. } if reason.len() > MAX_REASON_LEN => {
                return Err(InvalidCommand::ReasonTooLong(MAX_REASON_LEN));
            }
            Self::Maintenance { on: false, reason, lasts, until_boot, release, force, .. }
                if !reason.is_empty() || lasts.is_some() || *until_boot || *release || *force =>
            {
                return Err(InvalidCommand::MaintenanceOffWithOptions);
            }
            Self::Maintenance { lasts: Some(_), until_boot: true, .. } => {
                return Err(InvalidCommand::DurationAndUntilBoot);
            }
            Self::Maintenance { names, all, .. } => (names, *all),
        };
        match (names.is_empty(), all) {
            (true, false) => Err(InvalidCommand::NoInstance),
            _ if names.len() > MAX_NAMES => Err(InvalidCommand::TooManyNames(MAX_NAMES)),
            (false, true) => Err(InvalidCommand::NamesAndAll),
            _ => Ok(self),
        }
    }

    /// Whether the command may have to wait for another node to take over.
    pub fn waits_for_peer(&self) -> bool {
        matches!(
            self,
            Self::Switchover { back: false, .. } | Self::Maintenance { on: true, force: false, .. }
        )
    }

    /// Returns the path and body of the HTTP request for this command.
    pub fn to_request(&self) -> (String, String) {
        let Ok(Value::Object(whole)) = serde_json::to_value(self) else { return Default::default() };
        let parts = whole.into_iter().next().unwrap_or_default();
        (format!("/v1/{}", parts.0), parts.1.to_string())
    }

    /// Parses and validates a request. `name` is the part of the path after `/v1/`.
    pub fn from_request(name: &str, body: &[u8]) -> Result<Self, InvalidCommand> {
        let malformed = |error: serde_json::Error| {
            InvalidCommand::Malformed(error.to_string().replace("unknown variant", "unknown order"))
        };
        let body = if body.trim_ascii().is_empty() { b"{}" } else { body };
        let fields: Value = serde_json::from_slice(body).map_err(malformed)?;
        let whole = Map::from_iter([(name.to_owned(), fields)]);
        let order: Self = serde_json::from_value(Value::Object(whole)).map_err(malformed)?;
        order.validate()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_requests_are_rejected() {
        for (name, body) in [
            ("announce", "{}"),
            ("announce", "{\"name\":\"web\"}"),
            ("announce", "{\"names\":\"web\"}"),
            ("announce", r#"{"names":["web"],"all":true}"#),
            ("fenced", r#"{"names":[]}"#),
            ("maintenance", "{\"names\":[\"web\"]}"),
            ("maintenance", r#"{"on":true,"all":true,"for":60,"until_boot":true}"#),
            ("switchover", r#"{"all":true,"back":true,"force":true}"#),
            ("reload", "{\"file\":\"x\"}"),
            ("reload", "[]"),
            ("service", r#"{"name":"db"}"#),
            ("service", r#"{"name":"db","action":"stop"}"#),
            ("service", r#"{"name":"db","action":"unmanage","for":0}"#),
            ("reload", "{"),
            ("explode", "{}"),
        ] {
            assert!(ControlCommand::from_request(name, body.as_bytes()).is_err(), "{name} {body}");
        }
    }
}
