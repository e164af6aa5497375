//! What may be ordered of a running daemon, by whoever may steer it, and the request that carries it.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use vrrpd_proto::engine::ServiceAction;

use super::server_order::ServerWish;
use super::span::LONGEST;

/// An order. Its name in the request is `/v1/NAME`, its fields are the body.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Order {
    /// Read the configuration again; answered when it runs or was refused.
    Reload {},
    /// Let the program that stands on the disk take over; answered when it serves or could not.
    Upgrade {},
    /// Announce virtual addresses again.
    Announce {
        /// Instances or sync groups.
        #[serde(default)]
        names: Vec<String>,
        /// All of them.
        #[serde(default)]
        all: bool,
    },
    /// Let a real server have no new connections, or another weight.
    Server(ServerWish),
    /// Clean up, restart, unmanage or manage a service.
    Service {
        /// Name of the `vrrp_service` block.
        name: String,
        /// What to do with it.
        action: ServiceAction,
        /// Seconds after which an unmanaged service is managed again.
        #[serde(default, rename = "for")]
        lasts: Option<u64>,
    },
    /// Let another node serve, or serve again.
    Switchover {
        /// Instances or sync groups.
        #[serde(default)]
        names: Vec<String>,
        /// All of them.
        #[serde(default)]
        all: bool,
        /// Give the addresses up at once.
        #[serde(default)]
        release: bool,
        /// Move the VIP even if a service fails to stop. Omitted when false, because older daemons reject unknown fields.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        force: bool,
        /// Undo an earlier one.
        #[serde(default)]
        back: bool,
        /// Seconds after which this node may take them back.
        #[serde(default, rename = "for")]
        lasts: Option<u64>,
    },
    /// Take a node for switched off, so that nobody has to fence it.
    Fenced {
        /// Names of nodes, as `fence` has them.
        names: Vec<String>,
    },
    /// Take part in nothing, or again.
    Maintenance {
        /// Whether to begin it.
        on: bool,
        /// Instances or sync groups.
        #[serde(default)]
        names: Vec<String>,
        /// All of them.
        #[serde(default)]
        all: bool,
        /// For people who see it.
        #[serde(default)]
        reason: String,
        /// Seconds after which it is over.
        #[serde(default, rename = "for")]
        lasts: Option<u64>,
        /// It is over when the host starts again.
        #[serde(default)]
        until_boot: bool,
        /// Give the addresses up at once.
        #[serde(default)]
        release: bool,
        /// Also when nobody else serves.
        #[serde(default)]
        force: bool,
    },
}

/// Most names in an order: each is looked for among all that there are while adverts are due.
const NAMES: usize = 1000;
/// Longest reason, in bytes.
const REASON: usize = 1024;

impl Order {
    /// Whether its parts fit together.
    ///
    /// # Errors
    /// What does not, in words.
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

    /// Whether another node may have to do something first.
    pub(super) fn takes_its_time(&self) -> bool {
        matches!(
            self,
            Self::Switchover { back: false, .. } | Self::Maintenance { on: true, force: false, .. }
        )
    }

    /// The path and the body of its request.
    pub(super) fn request(&self) -> (String, String) {
        let Ok(Value::Object(whole)) = serde_json::to_value(self) else { return Default::default() };
        let parts = whole.into_iter().next().unwrap_or_default();
        (format!("/v1/{}", parts.0), parts.1.to_string())
    }

    /// The order that such a request means.
    ///
    /// # Errors
    /// What is wrong with it, in words.
    pub(super) fn of_request(verb: &str, body: &[u8]) -> Result<Self, String> {
        let body = if body.trim_ascii().is_empty() { b"{}" } else { body };
        let fields: Value = serde_json::from_slice(body).map_err(|error| error.to_string())?;
        let whole = Map::from_iter([(verb.to_owned(), fields)]);
        let in_words =
            |error: serde_json::Error| error.to_string().replace("unknown variant", "unknown order");
        let order: Self = serde_json::from_value(Value::Object(whole)).map_err(in_words)?;
        order.check()
    }
}
