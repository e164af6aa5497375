//! The `vrrpd server` command, which overrides the state or weight of a real server.

use serde::{Deserialize, Serialize};

use super::invalid::InvalidCommand;

/// Limit on the length of `--reason`, in bytes. The reason appears in every line that shows the override.
const MAX_REASON_LEN: usize = 200;

/// A command that sets or removes the override of one real server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RealServerCommand {
    /// Name of the virtual server: `10.0.0.100:80/tcp`, `fwmark:3` or `group:NAME`.
    pub virtual_server: String,
    /// Address and port of the real server, such as `10.0.0.5:80`.
    pub real_server: String,
    pub task: RealServerAction,
    /// Seconds after which the override expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds: Option<u32>,
    /// Free text that `status` and `why` show.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// What `vrrpd server` does to a real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RealServerAction {
    /// Send no new connections to the real server. Existing connections continue.
    Drain,
    /// Remove the override, so that the configuration and health checks apply again.
    Ready,
    /// Use this weight instead of the configured one.
    Weight(u32),
}

/// The highest weight that IPVS accepts.
const MAX_WEIGHT: u32 = 65_535;

impl RealServerCommand {
    /// Validates the command against the limits that are the same for all real servers.
    pub(crate) fn validate(&self) -> Result<(), InvalidCommand> {
        if matches!(self.task, RealServerAction::Weight(weight) if weight > MAX_WEIGHT) {
            return Err(InvalidCommand::WeightTooHigh(MAX_WEIGHT));
        }
        if self.task == RealServerAction::Ready && self.seconds.is_some() {
            return Err(InvalidCommand::ReadyWithDuration);
        }
        if self.seconds == Some(0) {
            return Err(InvalidCommand::ZeroDuration);
        }
        let is_line = |reason: &String| reason.len() <= MAX_REASON_LEN && !reason.contains(char::is_control);
        if !self.reason.as_ref().is_none_or(is_line) {
            return Err(InvalidCommand::ReasonNotOneLine(MAX_REASON_LEN));
        }
        Ok(())
    }
}
