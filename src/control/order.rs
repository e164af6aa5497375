//! Operator commands, their validation, and their form as HTTP requests.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use vrrpd_proto::engine::ServiceAction;

use super::server_order::ServerWish;
use super::span::LONGEST;

/// An operator command. It is sent as `POST /v1/NAME`, with its fields as the JSON body.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
//=> ControlCommand
pub enum Order {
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
    Server(ServerWish),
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

/// Limit on the names in one command. The VRRP process searches all instances for each name, which must not
/// delay adverts.
//=> MAX_NAMES
const NAMES: usize = 1000;
/// Limit on the length of a maintenance reason, in bytes.
//=> MAX_REASON_LEN
const REASON: usize = 1024;

impl Order {
    /// Returns the command if its fields are within their limits and consistent with each other.
    //=> validate
    pub(super) fn check(self) -> Result<Self, String> {
        let (names, all) = match &self {
            Self::Reload {} | Self::Upgrade {} => return Ok(self),
            Self::Server(wish) => {
                wish.check()?;
                return Ok(self);
            }
            Self::Service { action, lasts: Some(_), .. } if *action != ServiceAction::Unmanage => {
                return Err(format!("--for applies to `unmanage`, not to `{action}`"));
            }
            Self::Service { lasts: Some(seconds), .. } if !(1..=LONGEST.as_secs()).contains(seconds) => {
                return Err("--for takes from one second to 366 days".to_owned());
            }
            Self::Service { .. } => return Ok(self),
            Self::Fenced { names } if names.is_empty() => return Err("a node is to be named".to_owned()),
            Self::Fenced { names } => (names, false),
            Self::Announce { names, all } => (names, *all),
            Self::Switchover { back: true, release, force, lasts, .. }
                if *release || *force || lasts.is_some() =>
            {
                return Err("--back cannot be combined with --release, --force or --for".to_owned());
            }
            Self::Switchover { names, all, .. } => (names, *all),
            Self::Maintenance { reason, .. } if reason.len() > REASON => {
                return Err(format!("a reason has at most {REASON} bytes"));
            }
            Self::Maintenance { on: false, reason, lasts, until_boot, release, force, .. }
                if !reason.is_empty() || lasts.is_some() || *until_boot || *release || *force =>
            {
                return Err("the end of a maintenance needs nothing but names".to_owned());
            }
            Self::Maintenance { lasts: Some(_), until_boot: true, .. } => {
                return Err("there are --for and --until-boot".to_owned());
            }
            Self::Maintenance { names, all, .. } => (names, *all),
        };
        match (names.is_empty(), all) {
            (true, false) => Err("an instance or a sync group is to be named, or --all".to_owned()),
            _ if names.len() > NAMES => Err(format!("an order has at most {NAMES} names, or --all")),
            (false, true) => Err("there are names and --all".to_owned()),
            _ => Ok(self),
        }
    }

    /// Whether the command may have to wait for another node to take over.
    //=> waits_for_peer
    pub(super) fn takes_its_time(&self) -> bool {
        matches!(
            self,
            Self::Switchover { back: false, .. } | Self::Maintenance { on: true, force: false, .. }
        )
    }

    /// Returns the path and body of the HTTP request for this command.
    //=> to_request
    pub(super) fn request(&self) -> (String, String) {
        let Ok(Value::Object(whole)) = serde_json::to_value(self) else { return Default::default() };
        let parts = whole.into_iter().next().unwrap_or_default();
        (format!("/v1/{}", parts.0), parts.1.to_string())
    }

    /// Parses and validates a request. `name` is the part of the path after `/v1/`.
    //=> from_request
    pub(super) fn of_request(verb: &str, body: &[u8]) -> Result<Self, String> {
        let body = if body.trim_ascii().is_empty() { b"{}" } else { body };
        let fields: Value = serde_json::from_slice(body).map_err(|error| error.to_string())?;
        let whole = Map::from_iter([(verb.to_owned(), fields)]);
        let malformed =
            |error: serde_json::Error| error.to_string().replace("unknown variant", "unknown order");
        let order: Self = serde_json::from_value(Value::Object(whole)).map_err(malformed)?;
        order.check()
    }
}
