//! What operators have ordered of an instance that holds, as it is shown.

use chrono::{DateTime, Local, Utc};
use serde::{Deserialize, Serialize};
use vrrpd_proto::engine::{InstanceStatus, Remark};
use vrrpd_proto::vrrp::Duty;

use super::text::plain;
use super::view::{Instance, Timestamp};

/// An administrative state set by an operator: maintenance, the hold after a switchover, or an unmanaged
/// service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> AdminStatus
pub struct Standing {
    /// When the operator set the state.
    pub since: Timestamp,
    /// The user who set the state.
    pub by: String,
    /// The text given with `--reason`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// When the state expires, if it does.
    pub until: Option<Timestamp>,
    /// Whether a reboot ends the state.
    pub until_boot: bool,
}

impl From<&Remark> for Standing {
    fn from(Remark { at, by, reason, until, until_boot }: &Remark) -> Self {
        Self {
            since: time(*at),
            by: by.clone(),
            reason: reason.clone(),
            until: until.map(time),
            until_boot: *until_boot,
        }
    }
}

impl Standing {
    /// Returns the instance's administrative state if it is of the kind `duty`.
    pub(super) fn of(status: &InstanceStatus, duty: Duty) -> Option<Box<Self>> {
        let ordered = status.ordered.as_ref().filter(|ordered| ordered.duty == duty)?;
        let mut standing = Self::from(&*ordered.remark);
        // A hold always ends with a reboot.
        standing.until_boot |= duty == Duty::Hold;
        Some(Box::new(standing))
    }

    /// Formats the state, such as "`what` since 12:00, by alice, until 13:00".
    pub(super) fn text(&self, what: &str) -> String {
        let mut text = format!("{what} since {}, by {}", clock(&self.since), plain(&self.by));
        if let Some(until) = &self.until {
            text.push_str(&format!(", until {}", clock(until)));
        }
        if !self.reason.is_empty() {
            text.push_str(&format!(": {}", plain(&self.reason)));
        }
        text
    }
}

/// Returns short remarks on the maintenance and switchover hold of an instance.
pub(super) fn remarks(instance: &Instance) -> Vec<String> {
    let maintenance = instance.maintenance.as_ref().map(|one| one.text("in maintenance"));
    let hold = instance.hold.as_ref().map(|one| one.text("held after a switchover"));
    maintenance.into_iter().chain(hold).collect()
}

/// Describes the maintenance and switchover hold of an instance in sentences, with the commands that end
/// them.
pub(super) fn sentences(instance: &Instance) -> String {
    let name = plain(&instance.name);
    let mut text = String::new();
    if let Some(one) = &instance.maintenance {
        let what = one.text("It is in maintenance");
        text.push_str(&format!("{what}. `vrrpd maintenance off {name}` ends that.\n"));
    }
    if let Some(one) = &instance.hold {
        let what = one.text("It leaves its addresses to the other node after a switchover");
        let outranks_master =
            instance.master.as_ref().is_none_or(|master| master.priority < instance.priority);
        let command = if instance.preempt && outranks_master {
            format!("`vrrpd switchover --back {name}`")
        } else {
            format!("`vrrpd switchover {name}` on that node")
        };
        text.push_str(&format!("{what}. {command} brings them here.\n"));
    }
    text
}

fn time(seconds: u64) -> Timestamp {
    let seconds = i64::try_from(seconds).unwrap_or(i64::MAX);
    Timestamp(DateTime::from_timestamp(seconds, 0).unwrap_or_default())
}

/// Formats a local time, with the date unless it is today.
fn clock(at: &Timestamp) -> String {
    let (at, today) = (at.0.with_timezone(&Local), Utc::now().with_timezone(&Local).date_naive());
    let form = if at.date_naive() == today { "%H:%M" } else { "%Y-%m-%d %H:%M" };
    at.format(form).to_string()
}
