//! Describes administrative states: maintenance, a pause, the hold after a switchover, and an unmanaged service. The
//! text is not escaped yet.

use chrono::Utc;
use vrrpd_model::text::name_argument;

use crate::api::{AdminStatus, Instance, Timestamp};

/// Formats an administrative state, such as "`what` since 12:00, by alice, until 13:00".
pub(super) fn describe(state: &AdminStatus, what: &str) -> String {
    let until = state.until.map_or(String::new(), |until| format!(", until {}", clock(until)));
    let reason = if state.reason.is_empty() { String::new() } else { format!(": {}", state.reason) };
    format!("{what} since {}, by {}{until}{reason}", clock(state.since), state.by)
}

fn describe_unserving(state: &AdminStatus) -> String {
    format!("unserving since {}: {}", clock(state.since), state.reason)
}

fn describe_hold(state: &AdminStatus) -> String {
    if state.is_automatic {
        describe_unserving(state)
    } else if state.is_pause {
        describe(state, "automatic moves paused")
    } else {
        describe(state, "not preempting after a switchover")
    }
}

/// Returns the notes of `vrrpd status` for an instance that has an administrative state.
pub(super) fn notes(instance: &Instance) -> impl Iterator<Item = String> {
    let maintenance = instance.maintenance.as_ref().map(|one| describe(one, "in maintenance"));
    maintenance.into_iter().chain(instance.hold.as_deref().map(describe_hold))
}

/// Returns the sentences of `vrrpd why` for those states, with the command that ends each.
pub(super) fn sentences(instance: &Instance) -> Vec<String> {
    let name = &instance.name;
    let argument = name_argument(name);
    let mut sentences = Vec::new();
    if let Some(one) = &instance.maintenance {
        let what = describe(one, "has been in maintenance");
        sentences.push(format!("{name} {what}. To end it, run `vrrpd maintenance off {argument}`"));
    }
    if let Some(one) = instance.hold.as_ref().filter(|one| one.is_automatic) {
        let what = describe_unserving(one);
        sentences.push(format!(
            "{name} has been {what}. After a repair, run `vrrpd switchover --back {argument}`"
        ));
    } else if let Some(one) = instance.hold.as_ref().filter(|one| one.is_pause) {
        let what = describe(one, "has paused its automatic moves");
        sentences.push(format!("{name} {what}. To resume them, run `vrrpd maintenance off {argument}`"));
    } else if let Some(one) = &instance.hold {
        let what = describe(one, "has not been preempting after a switchover");
        let outranks_master =
            instance.master.as_ref().is_none_or(|master| master.priority < instance.priority);
        let command = if instance.preempt && outranks_master {
            format!("`vrrpd switchover --back {argument}`")
        } else {
            format!("`vrrpd switchover {argument}` on the MASTER")
        };
        sentences.push(format!("{name} {what}. To move the VIP back, run {command}"));
    }
    sentences
}

/// Formats a local time, with the date unless it is today.
fn clock(at: Timestamp) -> String {
    let is_today = at.local("%F") == Timestamp(Utc::now()).local("%F");
    at.local(if is_today { "%H:%M" } else { "%Y-%m-%d %H:%M" })
}
