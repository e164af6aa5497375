//! Operator commands, their validation, and their form as HTTP requests.

use std::time::Duration;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};
use vrrpd_model::text::visible;
use vrrpd_proto::engine::ServiceAction;

/// An operator command. It is sent as `POST /v1/NAME`, with its fields as the JSON body.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum ControlCommand {
    /// Reload the configuration. The reply is sent when it has been applied or rejected.
    Reload {
        /// Apply the configuration even if it has new errors or failing probes.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        force: bool,
        /// Only report what the reload would do.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        dry_run: bool,
        /// Reject the reload if a dry run would print warnings.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        deny_warnings: bool,
    },
    /// Switch to the installed binary. The reply is sent when the new binary is running or has failed.
    Upgrade {},
    /// Send gratuitous ARP or neighbor advertisements for the VIPs again.
    Announce {
        /// Names of instances or sync groups.
        #[serde(default)]
        names: Vec<String>,
        /// Whether the command applies to all VRRP instances.
        #[serde(default)]
        all: bool,
    },
    /// Drain a real server, override its weight, or remove the override.
    Server(RealServerCommand),
    /// Clean up, restart, unmanage or manage a service.
    Service {
        /// Name of the `vrrp_service` block.
        name: String,
        /// What to do with the service.
        action: ServiceAction,
        /// Seconds after which an unmanaged service is managed again.
        #[serde(default, rename = "for", deserialize_with = "whole_seconds")]
        lasts: Option<u64>,
    },
    /// Move the VIPs to another node, or back to this one.
    Switchover {
        /// Names of instances or sync groups.
        #[serde(default)]
        names: Vec<String>,
        /// Whether the command applies to all VRRP instances.
        #[serde(default)]
        all: bool,
        /// Release the VIPs immediately, without waiting for another node to advertise.
        #[serde(default)]
        release: bool,
        /// Move the VIP even if the peer's checks seem to be failing or a service fails to stop.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        force: bool,
        /// Name or address of the node that must take over. Requires `nodes`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<String>,
        /// Undo an earlier switchover.
        #[serde(default)]
        back: bool,
        /// Seconds after which this node may take the VIPs back.
        #[serde(default, rename = "for", deserialize_with = "whole_seconds")]
        lasts: Option<u64>,
        /// Wait until a client probe gets an answer from the new master. Without an answer, fail and try to undo the
        /// move. `force` disables this verification. Unlike on the command line, the default is false.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        verify: bool,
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
        /// Whether the command applies to all VRRP instances.
        #[serde(default)]
        all: bool,
        /// The operator's reason for the maintenance, shown by `vrrpd status` and `vrrpd why`.
        #[serde(default)]
        reason: String,
        /// Seconds after which the maintenance ends.
        #[serde(default, rename = "for", deserialize_with = "whole_seconds")]
        lasts: Option<u64>,
        /// End the maintenance at the next reboot.
        #[serde(default)]
        until_boot: bool,
        /// Release the VIPs immediately, without waiting for another node to advertise.
        #[serde(default)]
        release: bool,
        /// Enter maintenance even if no other node takes over, or if the other node's checks seem to be failing. With
        /// `"on":false`, leave maintenance without checking any node.
        #[serde(default)]
        force: bool,
        /// Wait until a client probe gets an answer from the new master. Without an answer, fail and try to undo the
        /// move. `force` disables this verification. Unlike on the command line, the default is false.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        verify: bool,
    },
    /// Pause automatic moves, as `vrrpd maintenance pause` does. The end of maintenance resumes them.
    Pause {
        /// Names of instances or sync groups.
        #[serde(default)]
        names: Vec<String>,
        /// Whether the command applies to all VRRP instances.
        #[serde(default)]
        all: bool,
        /// The operator's reason for the pause, shown by `vrrpd status` and `vrrpd why`.
        #[serde(default)]
        reason: String,
        /// Seconds after which the pause ends.
        #[serde(default, rename = "for", deserialize_with = "whole_seconds")]
        lasts: Option<u64>,
    },
}

/// Longest duration of `--for`, in seconds: 366 days.
pub const MAX_COMMAND_SECONDS: u32 = 366 * 86_400;
/// Limit on the names in one command. The VRRP process searches all instances for each name, which must not
/// delay adverts.
const MAX_NAMES: usize = 1000;
/// Limit on the length of a maintenance reason, in bytes.
const MAX_REASON_LEN: usize = 1024;

/// Reads a number of seconds and rounds it up.
fn whole_seconds<'de, D: Deserializer<'de>, T: From<u32>>(deserializer: D) -> Result<Option<T>, D::Error> {
    let Some(seconds) = Option::<f64>::deserialize(deserializer)? else { return Ok(None) };
    let duration = Duration::try_from_secs_f64(seconds.ceil()).ok();
    let whole = duration.and_then(|duration| u32::try_from(duration.as_secs()).ok());
    whole
        .map(|seconds| Some(seconds.into()))
        .ok_or_else(|| D::Error::custom(InvalidCommand::DurationOutOfRange))
}

/// Formats the names in a command for a progress message.
fn summary(names: &[String]) -> String {
    match names {
        [] => "all instances".to_owned(),
        [name] => visible(name).into_owned(),
        [first, rest @ ..] => format!("{} and {} more", visible(first), rest.len()),
    }
}

impl ControlCommand {
    /// Returns the command if its fields are within their limits and consistent with each other.
    pub fn validate(self) -> Result<Self, InvalidCommand> {
        let (names, all) = match &self {
            Self::Reload { force: true, deny_warnings: true, .. } => {
                return Err(InvalidCommand::ForceAndDeny);
            }
            Self::Reload { .. } | Self::Upgrade {} => return Ok(self),
            Self::Server(command) => return command.validate().map(|()| self),
            Self::Service { action, lasts: Some(_), .. } if *action != ServiceAction::Unmanage => {
                return Err(InvalidCommand::DurationNotAllowed(*action));
            }
            Self::Service { lasts: Some(seconds), .. }
            | Self::Switchover { lasts: Some(seconds), .. }
            | Self::Maintenance { lasts: Some(seconds), .. }
            | Self::Pause { lasts: Some(seconds), .. }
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
            Self::Switchover { to: Some(_), back, force, .. } if *back || *force => {
                return Err(InvalidCommand::ToWithOptions);
            }
            Self::Switchover { names, all, .. } => (names, *all),
            Self::Maintenance { reason, .. } | Self::Pause { reason, .. }
                if reason.len() > MAX_REASON_LEN =>
            {
                return Err(InvalidCommand::ReasonTooLong(MAX_REASON_LEN));
            }
            Self::Maintenance { on: false, reason, lasts, until_boot, release, .. }
                if !reason.is_empty() || lasts.is_some() || *until_boot || *release =>
            {
                return Err(InvalidCommand::MaintenanceOffWithOptions);
            }
            Self::Maintenance { lasts: Some(_), until_boot: true, .. } => {
                return Err(InvalidCommand::DurationAndUntilBoot);
            }
            Self::Maintenance { names, all, .. } | Self::Pause { names, all, .. } => (names, *all),
        };
        match (names.is_empty(), all) {
            (true, false) => Err(InvalidCommand::NoInstance),
            _ if names.len() > MAX_NAMES => Err(InvalidCommand::TooManyNames(MAX_NAMES)),
            (false, true) => Err(InvalidCommand::NamesAndAll),
            _ => Ok(self),
        }
    }

    /// Returns a line that says what the command waits for, or `None` if the daemon replies at once.
    pub fn progress(&self) -> Option<String> {
        let what = match self {
            Self::Reload { dry_run: true, .. } => "vrrpd to read and compare the configuration".to_owned(),
            Self::Reload { .. } => "vrrpd to read and apply the configuration".to_owned(),
            Self::Upgrade { .. } => {
                "the installed binary to check the configuration and take over".to_owned()
            }
            Self::Switchover { names, back: true, .. } => {
                format!("this node to take over {}", summary(names))
            }
            Self::Switchover { names, to: Some(node), .. } => {
                format!("{} to take over {}", visible(node), summary(names))
            }
            Self::Switchover { names, .. } | Self::Maintenance { on: true, names, .. } => {
                format!("another node to take over {}", summary(names))
            }
            Self::Maintenance { names, verify: true, .. } => {
                format!("{} to rejoin the election, and for any takeover", summary(names))
            }
            Self::Service { name, action: ServiceAction::Restart, .. } => {
                format!("service {} and the services after it to stop and start", visible(name))
            }
            Self::Service { name, action: ServiceAction::Cleanup, .. } => {
                format!("the probe of service {}", visible(name))
            }
            Self::Fenced { names } => format!("etcd to record that {} has been fenced", summary(names)),
            Self::Announce { .. }
            | Self::Server(_)
            | Self::Service { .. }
            | Self::Maintenance { .. }
            | Self::Pause { .. } => {
                return None;
            }
        };
        Some(format!("Waiting for {what} ..."))
    }

    /// Returns the path and body of the HTTP request for this command.
    pub fn to_request(&self) -> (String, String) {
        let Ok(Value::Object(whole)) = serde_json::to_value(self) else { return Default::default() };
        let (name, fields) = whole.into_iter().next().unwrap_or_default();
        (format!("/v1/{name}"), fields.to_string())
    }

    /// Parses and validates an operator command from an HTTP request. `name` is the part of the path after
    /// `/v1/`.
    pub fn from_request(name: &str, body: &[u8]) -> Result<Self, InvalidCommand> {
        let malformed = |error: serde_json::Error| {
            InvalidCommand::Malformed(error.to_string().replace("unknown variant", "unknown command"))
        };
        let body = if body.trim_ascii().is_empty() { b"{}" } else { body };
        let fields: Value = serde_json::from_slice(body).map_err(malformed)?;
        let whole = Map::from_iter([(name.to_owned(), fields)]);
        serde_json::from_value::<Self>(Value::Object(whole)).map_err(malformed)?.validate()
    }
}

/// Limit on the length of `vrrpd server --reason`, in bytes. The reason appears in every status line of the
/// real server.
const MAX_OVERRIDE_REASON_LEN: usize = 200;

/// A command that sets or removes the override of one real server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RealServerCommand {
    /// Name of the virtual server: `10.0.0.100:80/tcp`, `fwmark:3` or `group:NAME`.
    pub virtual_server: String,
    /// Address and port of the real server, such as `10.0.0.5:80`.
    pub real_server: String,
    /// Drain the real server, remove its override, or set its weight.
    pub task: RealServerAction,
    /// Seconds after which the real server override expires.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "whole_seconds")]
    pub seconds: Option<u32>,
    /// The reason for the override, shown by `vrrpd status` and `vrrpd why`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Proceed even if no real server gets new connections afterwards.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

/// What `vrrpd server` does to a real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RealServerAction {
    /// Send no new connections to the real server. Existing connections continue.
    Drain,
    /// Remove the override, so that the configuration and health checks apply again.
    Ready,
    /// Give the real server this IPVS weight instead of the configured one.
    Weight(u32),
}

/// The highest weight that IPVS accepts.
const MAX_WEIGHT: u32 = 65_535;

impl RealServerCommand {
    /// Validates a `vrrpd server` command without reference to the configuration.
    fn validate(&self) -> Result<(), InvalidCommand> {
        if matches!(self.task, RealServerAction::Weight(weight) if weight > MAX_WEIGHT) {
            return Err(InvalidCommand::WeightTooHigh(MAX_WEIGHT));
        }
        if self.task == RealServerAction::Ready && self.seconds.is_some() {
            return Err(InvalidCommand::ReadyWithDuration);
        }
        if self.seconds == Some(0) {
            return Err(InvalidCommand::ZeroDuration);
        }
        if self.seconds.is_some_and(|seconds| seconds > MAX_COMMAND_SECONDS) {
            return Err(InvalidCommand::DurationOutOfRange);
        }
        let reason = self.reason.as_deref().unwrap_or_default();
        if reason.len() > MAX_OVERRIDE_REASON_LEN || reason.contains(char::is_control) {
            return Err(InvalidCommand::ReasonNotOneLine(MAX_OVERRIDE_REASON_LEN));
        }
        Ok(())
    }
}

/// Why an operator command is invalid. A number in a variant is the limit that was exceeded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidCommand {
    /// The request is not valid JSON, or has an unknown command or field.
    #[error("{0}")]
    Malformed(String),
    #[error("--for applies to `unmanage`, not to `{0}`")]
    DurationNotAllowed(ServiceAction),
    #[error("--for must be between 1 second and 366 days")]
    DurationOutOfRange,
    #[error("name at least one node")]
    NoNode,
    #[error("--back cannot be combined with --release, --force or --for")]
    BackWithOptions,
    #[error("--to cannot be combined with --back or --force")]
    ToWithOptions,
    #[error("--reason must not be longer than {0} bytes")]
    ReasonTooLong(usize),
    #[error("`maintenance off` cannot be combined with --reason, --for, --until-boot or --release")]
    MaintenanceOffWithOptions,
    #[error("--for cannot be combined with --until-boot")]
    DurationAndUntilBoot,
    #[error("name an instance or a sync group, or use --all")]
    NoInstance,
    #[error("too many names: give at most {0}, or use --all")]
    TooManyNames(usize),
    #[error("--all cannot be combined with names")]
    NamesAndAll,
    #[error("--force cannot be combined with --deny")]
    ForceAndDeny,
    #[error("the weight must be between 0 and {0}")]
    WeightTooHigh(u32),
    #[error("--for applies to `drain` and `weight`, not to `ready`")]
    ReadyWithDuration,
    #[error("--for must be at least 1 second")]
    ZeroDuration,
    #[error("--reason must be a single line of at most {0} bytes")]
    ReasonNotOneLine(usize),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fractional_duration_is_rounded_up_and_sent_as_an_integer() {
        let command = ControlCommand::from_request("switchover", br#"{"all":true,"for":1.5}"#).unwrap();
        let body: Value = serde_json::from_str(&command.to_request().1).unwrap();
        assert_eq!(body["for"].as_u64(), Some(2));
    }

    #[test]
    fn a_server_override_lasts_at_most_366_days() {
        for (seconds, is_valid) in [(MAX_COMMAND_SECONDS, true), (MAX_COMMAND_SECONDS + 1, false)] {
            let body =
                format!(r#"{{"virtual_server":"a","real_server":"b","task":"drain","seconds":{seconds}}}"#);
            assert_eq!(ControlCommand::from_request("server", body.as_bytes()).is_ok(), is_valid);
        }
    }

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
            ("reload", r#"{"force":true,"deny_warnings":true}"#),
            ("service", r#"{"name":"db"}"#),
            ("service", r#"{"name":"db","action":"stop"}"#),
            ("service", r#"{"name":"db","action":"unmanage","for":0}"#),
            ("switchover", r#"{"all":true,"for":1e19}"#),
            ("maintenance", r#"{"on":true,"all":true,"for":-5}"#),
            ("maintenance", r#"{"on":true,"all":true,"for":0}"#),
            ("switchover", r#"{"all":true,"to":"lb2","force":true}"#),
            ("switchover", r#"{"all":true,"to":"lb2","back":true}"#),
            ("reload", "{"),
            ("explode", "{}"),
        ] {
            assert!(ControlCommand::from_request(name, body.as_bytes()).is_err(), "{name} {body}");
        }
    }
}
