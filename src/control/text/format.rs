//! Formats times, counts and state changes for all text outputs.

use chrono::TimeDelta;

use crate::api::{Change, Timestamp};

/// Describes why a state changed.
pub(crate) fn cause(change: &Change) -> String {
    match &change.cause {
        Some(cause) if change.detail.is_empty() => cause.clone(),
        Some(cause) => format!("{}; cause: {cause}", reason_text(&change.reason, &change.detail)),
        None => reason_text(&change.reason, &change.detail),
    }
}

/// Describes the immediate reason for a state change, from its reason code and its detail.
pub(crate) fn reason_text(reason: &str, detail: &str) -> String {
    // For these reasons, the detail only identifies the new master.
    let needs_summary = detail.is_empty()
        || matches!(reason, "better_master" | "switchover" | "maintenance" | "client_probe");
    let summary = match reason {
        _ if !needs_summary => return detail.to_owned(),
        "start" => "the instance started",
        "stop" => "vrrpd was stopped",
        "silence" => "no valid adverts arrived from a MASTER",
        "preempted" => "this node preempted the MASTER",
        "release" => "the previous MASTER released the VIP",
        // With equal priorities, the higher address wins.
        "better_master" => "another node won the election",
        "fault" => "a required interface, check or other tracked object failed",
        "recovered" => "the cause of the FAULT state cleared",
        "group" => "its sync group changed state",
        "address_removed" => "another program removed a VIP, route or rule",
        "stalled" => "vrrpd was paused for longer than the master down interval",
        "switchover" => "an operator ran `vrrpd switchover`",
        "maintenance" => "an operator ran `vrrpd maintenance on`",
        "client_probe" => "this node switched over by itself, because it did not answer the client probe",
        "services" => {
            "a required service is stopping or not running, as for a shutdown, a preemption or a recovery"
        }
        "lease" => "the etcd lease expired",
        other => other,
    };
    if detail.is_empty() { summary.to_owned() } else { format!("{summary} (new MASTER: {detail})") }
}

/// Formats a duration as `3d 04:12` or `00:00:41`.
pub(crate) fn duration(time: TimeDelta) -> String {
    let seconds = time.num_seconds().max(0);
    let (days, hours, minutes) = (seconds / 86_400, seconds / 3600 % 24, seconds / 60 % 60);
    if days > 0 {
        format!("{days}d {hours:02}:{minutes:02}")
    } else {
        format!("{hours:02}:{minutes:02}:{:02}", seconds % 60)
    }
}

/// Formats a time in the local time zone, to the second.
pub(crate) fn time(at: Timestamp) -> String {
    at.local("%Y-%m-%d %H:%M:%S")
}

/// Formats a number with a regular noun, such as `1 problem` or `2 problems`.
pub fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Joins the parts that are not empty, with an empty line between them. Each part ends with a newline.
pub(super) fn paragraphs(parts: impl IntoIterator<Item = String>) -> String {
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("\n")
}
