//! The format of the history file: a header line, then one line of JSON for each state change or record of an
//! outage.
//!
//! Other versions read the file, so the JSON names must not change, and a new field needs a default. Secrets go
//! only into the `full_` fields.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_control::{Identity, InstanceRecord, InstanceTransition, ServerRecord};
use vrrpd_model::text::{Redacted, Secret, visible_within};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::ServerTransition;
use vrrpd_proto::engine::MAX_CAUSE_LEN;
use vrrpd_proto::vrrp::{Reason, State};

/// The first line of the file, with the format number.
pub(crate) const HEADER: &[u8] = b"{\"vrrpd_history\":1}\n";
/// Limit on the bytes that are written at once. The oldest changes are omitted.
pub(super) const MAX_BATCH_LEN: usize = 4 << 20;
/// Limit on the length of a text that is read. It allows for the ellipsis of a cause that has been shortened.
const MAX_TEXT_LEN: usize = MAX_CAUSE_LEN + "...".len();

/// One line of the file after the header.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Entry {
    Instance(InstanceTransition),
    Server(ServerRecord),
    Outage(InstanceRecord),
}

#[derive(Deserialize)]
struct OutageLine {
    outage: InstanceRecord,
}

#[derive(Serialize, Deserialize)]
struct ServerLine {
    unix_ms: u64,
    virtual_server: ServerTransition,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    full_detail: Option<Secret>,
    /// See [`Redacted::restore`].
    #[serde(default)]
    redacted: bool,
}

#[derive(Serialize, Deserialize)]
struct InstanceLine {
    /// Wall-clock time of the change, in milliseconds since the Unix epoch.
    unix_ms: u64,
    /// Monotonic time of the change, by which it is recognized in an upgrade handover.
    at: Instant,
    name: Arc<str>,
    identity: Option<Identity>,
    state: State,
    reason: Reason,
    /// Marks a `reason` of [`Reason::Switchover`] that stands for [`Reason::ClientProbe`]. Only 2.0.0 writes it.
    #[serde(default, skip_serializing)]
    client_probe: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cause: Option<Redacted>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    full_cause: Option<Secret>,
    /// See [`Redacted::restore`].
    #[serde(default)]
    redacted: bool,
}

/// What is wrong with the content of a history file.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Damage {
    #[error("it is damaged or has an unknown format")]
    Header,
    #[error("it has {0} damaged or unknown entries")]
    Entries(usize),
}

/// Encodes entries, given oldest first, as lines. `unix_at_zero` is the wall-clock time at [`Instant::ZERO`] of this boot.
///
/// The lines are not collected, because glibc does not return the megabytes that they can take from a thread's heap.
pub(crate) fn encode(
    entries: impl Iterator<Item = Entry> + Clone,
    unix_at_zero: Duration,
) -> impl Iterator<Item = Vec<u8>> {
    let lines = entries.filter_map(move |entry| {
        // Serializing these types cannot fail.
        let mut line = encode_line(entry, unix_at_zero).ok()?;
        line.push(b'\n');
        Some(line)
    });
    let mut remaining: usize = lines.clone().map(|line| line.len()).sum();
    lines.skip_while(move |line| {
        let is_too_long = remaining > MAX_BATCH_LEN;
        remaining -= line.len();
        is_too_long
    })
}

fn encode_line(entry: Entry, unix_at_zero: Duration) -> serde_json::Result<Vec<u8>> {
    let unix_ms = |at: Instant, earlier_run: Option<Duration>| {
        let unix = earlier_run.unwrap_or_else(|| unix_at_zero + at.since(Instant::ZERO));
        u64::try_from(unix.as_millis()).unwrap_or(u64::MAX)
    };
    match entry {
        Entry::Instance(InstanceTransition { name, identity, at, state, reason, cause, earlier_run }) => {
            let unix_ms = unix_ms(at, earlier_run);
            let full_cause = cause.as_ref().and_then(Redacted::full);
            serde_json::to_vec(&InstanceLine {
                unix_ms,
                at,
                name,
                identity,
                state,
                reason,
                client_probe: false,
                cause,
                full_cause,
                redacted: true,
            })
        }
        Entry::Server(ServerRecord { transition, earlier_run }) => serde_json::to_vec(&ServerLine {
            unix_ms: unix_ms(transition.at, earlier_run),
            full_detail: transition.detail.full(),
            virtual_server: transition,
            redacted: true,
        }),
        // 2.0.0 reports a line that it cannot parse as damage, but ignores the change of an instance that it lacks.
        Entry::Outage(outage) => serde_json::to_vec(&serde_json::json!({
            "outage": outage, "unix_ms": 0, "at": Instant::ZERO, "name": "", "state": State::Init, "reason": Reason::Stop,
        })),
    }
}

/// Returns the readable entries in a file's `content`, as changes of an earlier run, and any damage.
pub(crate) fn decode(content: &[u8]) -> (Vec<Entry>, Option<Damage>) {
    let Some(body) = content.strip_prefix(HEADER) else { return (Vec::new(), Some(Damage::Header)) };
    let (mut entries, mut damaged) = (Vec::new(), 0);
    for line in body.split_inclusive(|byte| *byte == b'\n') {
        match decode_outage(line).or_else(|| decode_instance(line)).or_else(|| decode_server(line)) {
            Some(entry) => entries.push(entry),
            None => damaged += 1,
        }
    }
    (entries, (damaged > 0).then_some(Damage::Entries(damaged)))
}

fn decode_outage(line: &[u8]) -> Option<Entry> {
    let OutageLine { outage } = serde_json::from_slice(line).ok()?;
    Some(Entry::Outage(InstanceRecord { record: outage.record.escaped(), ..outage }))
}

fn decode_instance(line: &[u8]) -> Option<Entry> {
    let InstanceLine {
        unix_ms,
        at,
        name,
        identity,
        state,
        reason,
        client_probe,
        cause,
        full_cause,
        redacted,
    } = serde_json::from_slice(line).ok()?;
    let reason = match reason {
        Reason::Switchover(peer) if client_probe => Reason::ClientProbe(peer),
        reason => reason,
    };
    let cause = cause.map(|cause| cause.restore(full_cause, redacted).visible_within(MAX_TEXT_LEN));
    let earlier_run = Some(Duration::from_millis(unix_ms));
    Some(Entry::Instance(InstanceTransition { name, identity, at, state, reason, cause, earlier_run }))
}

fn decode_server(line: &[u8]) -> Option<Entry> {
    let ServerLine { unix_ms, virtual_server: mut transition, full_detail, redacted } =
        serde_json::from_slice(line).ok()?;
    transition.detail = transition.detail.restore(full_detail, redacted).visible_within(MAX_TEXT_LEN);
    for text in std::iter::once(&mut transition.server).chain(&mut transition.real) {
        *text = visible_within(text, MAX_TEXT_LEN);
    }
    Some(Entry::Server(ServerRecord { transition, earlier_run: Some(Duration::from_millis(unix_ms)) }))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: &[u8] = include_bytes!("../../../../tests/fixtures/stored/history-1.jsonl");

    fn instance_changes(content: &[u8]) -> Vec<InstanceTransition> {
        let of_instance = |entry| if let Entry::Instance(change) = entry { Some(change) } else { None };
        decode(content).0.into_iter().filter_map(of_instance).collect()
    }

    #[test]
    fn a_file_of_format_1_is_read_whole_and_only_lines_with_output_are_rewritten() {
        let ((entries, damage), changes) = (decode(SAMPLE), instance_changes(SAMPLE));
        assert_eq!(damage, None);
        let codes: Vec<&str> = changes.iter().map(|change| change.reason.code()).collect();
        assert_eq!(codes, ["start", "silence", "better_master", "fault", "stop"]);
        assert_eq!(changes[3].cause.as_deref(), Some("interface eth0 is down"));
        assert_eq!(changes[0].earlier_run, Some(Duration::from_millis(1_798_300_000_000)));
        assert!(changes[2].cause.as_ref().unwrap().reveal().ends_with("7: connection refused (weight -60)"));

        let lines: Vec<Vec<u8>> = encode(entries.iter().cloned(), Duration::ZERO).collect();
        assert_eq!(decode(&[HEADER, &lines.concat()].concat()), (entries, None));
        let stored = SAMPLE.split_inclusive(|byte| *byte == b'\n').skip(1);
        let unmarked =
            lines.iter().map(|line| String::from_utf8_lossy(line).replace(",\"redacted\":true", ""));
        let unchanged: Vec<bool> =
            stored.zip(unmarked).map(|(stored, written)| stored == written.as_bytes()).collect();
        assert_eq!(unchanged, [true, true, false, true, true, true]);
    }

    #[test]
    fn a_stored_outage_is_read_whole_and_is_a_change_without_an_instance_for_2_0_0() {
        let sample = include_bytes!("../../../../tests/fixtures/stored/history-1-outages.jsonl");
        let (entries, damage) = decode(sample);
        assert!(matches!(entries[..], [Entry::Outage(_), Entry::Outage(_)]) && damage.is_none());

        let lines: Vec<Vec<u8>> = encode(entries.into_iter(), Duration::ZERO).collect();
        assert_eq!(
            String::from_utf8_lossy(&[HEADER, &lines.concat()].concat()),
            String::from_utf8_lossy(sample)
        );
        assert!(
            matches!(decode_instance(&lines[0]), Some(Entry::Instance(change)) if change.name.is_empty())
        );
    }

    #[test]
    fn output_that_an_older_release_stored_moves_to_a_field_that_it_ignores() {
        let full = "exited with status 1: hunter2";
        let old = String::from_utf8_lossy(SAMPLE).replace("interface eth0 is down", full);
        let entry = Entry::Instance(instance_changes(old.as_bytes()).swap_remove(3));

        let line = encode_line(entry.clone(), Duration::ZERO).unwrap();
        let json: serde_json::Value = serde_json::from_slice(&line).unwrap();
        assert_eq!(json["cause"], "exited with status 1 (output hidden; see the log)");
        assert_eq!(json["full_cause"], full);
        assert_eq!(decode_instance(&line), Some(entry));
    }

    #[test]
    fn an_automatic_switchover_is_read_as_this_version_and_as_2_0_0_store_it() {
        let change = |reason| InstanceTransition { reason, ..instance_changes(SAMPLE).swap_remove(3) };
        let automatic = Entry::Instance(change(Reason::ClientProbe(None)));

        let line = String::from_utf8(encode_line(automatic.clone(), Duration::ZERO).unwrap()).unwrap();
        assert_eq!(decode_instance(line.as_bytes()), Some(automatic.clone()));

        let flagged = line.replace(r#"{"ClientProbe":null}"#, r#"{"Switchover":null},"client_probe":true"#);
        assert_ne!(flagged, line);
        assert_eq!(decode_instance(flagged.as_bytes()), Some(automatic));
    }

    #[test]
    fn text_that_this_release_stored_is_not_searched_for_output() {
        let mut change = instance_changes(SAMPLE).swap_remove(3);
        change.cause = Some("the probe timed out: no answer".into());
        let entry = Entry::Instance(change);

        let line = encode_line(entry.clone(), Duration::ZERO).unwrap();
        assert_eq!(decode_instance(&line), Some(entry));
    }

    #[test]
    fn the_oldest_entries_of_a_huge_batch_are_omitted() {
        let entry = |name: &str| {
            let name = name.repeat(MAX_BATCH_LEN / 3).into();
            Entry::Instance(InstanceTransition::new(name, Instant::ZERO, State::Init, Reason::Stop))
        };
        let lines = encode(["a", "b", "c"].map(entry).into_iter(), Duration::ZERO);
        assert_eq!(lines.map(|line| line[line.len() / 2]).collect::<Vec<_>>(), b"bc");
    }

    #[test]
    fn a_file_that_is_cut_anywhere_keeps_its_complete_entries() {
        for end in HEADER.len()..SAMPLE.len() {
            let complete = SAMPLE[..=end].split(|byte| *byte == b'\n').count() - 2;
            assert_eq!(decode(&SAMPLE[..end]).0.len(), complete, "{end}");
        }
        assert_eq!(decode(&SAMPLE[..SAMPLE.len() - 5]).1, Some(Damage::Entries(1)));
        for foreign in [&b""[..], b"\0\xff", b"{\"vrrpd_history\":2}\n"] {
            assert_eq!(decode(foreign), (Vec::new(), Some(Damage::Header)));
        }
    }

    #[test]
    fn a_cause_from_the_file_is_bounded_and_escaped() {
        let hostile = format!("\\u001b[2J{}", "x".repeat(10_000));
        let content = String::from_utf8_lossy(SAMPLE).replace("interface eth0 is down", &hostile);
        let cause = instance_changes(content.as_bytes()).swap_remove(3).cause.unwrap();
        assert!(cause.starts_with("\\x1b[2Jx") && cause.len() < 2 * MAX_CAUSE_LEN, "{cause}");
    }
}
