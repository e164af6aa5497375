//! Formats administrative states: an instance in maintenance, an instance that stays BACKUP after a
//! switchover, and an unmanaged service.

use chrono::Utc;

use super::format::escape;
use crate::api::{AdminStatus, Instance, Timestamp};

/// Formats an administrative state, such as "`what` since 12:00, by alice, until 13:00".
pub(crate) fn describe(state: &AdminStatus, what: &str) -> String {
    let until = state.until.map_or(String::new(), |until| format!(", until {}", clock(until)));
    let reason = if state.reason.is_empty() { String::new() } else { format!(": {}", escape(&state.reason)) };
    format!("{what} since {}, by {}{until}{reason}", clock(state.since), escape(&state.by))
}

/// Returns short notes for `vrrpd status` if an instance is in maintenance or stays BACKUP after a
/// switchover.
pub(crate) fn notes(instance: &Instance) -> Vec<String> {
    let maintenance = instance.maintenance.as_ref().map(|one| describe(one, "in maintenance"));
    let hold = instance.hold.as_ref().map(|one| describe(one, "held after a switchover"));
    maintenance.into_iter().chain(hold).collect()
}

/// Returns the sentences of `vrrpd why` for an instance that is in maintenance or stays BACKUP after a
/// switchover, with the command that ends each state.
pub(crate) fn sentences(instance: &Instance) -> String {
    let name = escape(&instance.name);
    let mut text = String::new();
    if let Some(one) = &instance.maintenance {
        let what = describe(one, "It is in maintenance");
        text.push_str(&format!("{what}. `vrrpd maintenance off {name}` ends that.\n"));
    }
    if let Some(one) = &instance.hold {
        let what = describe(one, "It leaves its addresses to the other node after a switchover");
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

/// Formats a local time, with the date unless it is today.
fn clock(at: Timestamp) -> String {
    let is_today = at.local("%F") == Timestamp(Utc::now()).local("%F");
    at.local(if is_today { "%H:%M" } else { "%Y-%m-%d %H:%M" })
}
