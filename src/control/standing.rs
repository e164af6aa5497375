//! What operators have ordered of an instance that holds, as it is shown.

use chrono::{DateTime, Local, Utc};
use serde::{Deserialize, Serialize};
use vrrpd_proto::engine::{InstanceStatus, Remark};
use vrrpd_proto::vrrp::Duty;

use super::text::plain;
use super::view::{Instance, Timestamp};

/// Who ordered it, since when, why, and until when.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// When it was ordered.
    pub since: Timestamp,
    /// The user.
    pub by: String,
    /// In his words.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// When it ends by itself; `None` when it does not.
    pub until: Option<Timestamp>,
    /// It ends when the host starts again.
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
    /// That of an instance with this duty, if it has it.
    pub(super) fn of(status: &InstanceStatus, duty: Duty) -> Option<Box<Self>> {
        let ordered = status.ordered.as_ref().filter(|ordered| ordered.duty == duty)?;
        let mut standing = Self::from(&*ordered.remark);
        // A hold always ends with a reboot.
        standing.until_boot |= duty == Duty::Hold;
        Some(Box::new(standing))
    }

    /// For example "`what` since 12:00, by alice, until 13:00".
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

/// What holds of an instance, in a few words each.
pub(super) fn remarks(instance: &Instance) -> Vec<String> {
    let maintenance = instance.maintenance.as_ref().map(|one| one.text("in maintenance"));
    let hold = instance.hold.as_ref().map(|one| one.text("held after a switchover"));
    maintenance.into_iter().chain(hold).collect()
}

/// The same in sentences, with how to end it.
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

/// The day too, unless it is today.
fn clock(at: &Timestamp) -> String {
    let (at, today) = (at.0.with_timezone(&Local), Utc::now().with_timezone(&Local).date_naive());
    let form = if at.date_naive() == today { "%H:%M" } else { "%Y-%m-%d %H:%M" };
    at.format(form).to_string()
}
