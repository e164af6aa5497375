//! `keepalived.stats`: the counters of each VRRP instance.

use std::fmt::Write;

use vrrpd_proto::engine::{InstanceSnapshot, Snapshot};

/// Renders the counters of all instances, in configuration order.
pub(super) fn stats(snapshot: &Snapshot) -> String {
    let mut text = String::new();
    snapshot.instances.iter().for_each(|instance| write_instance(&mut text, instance));
    text
}

/// Appends the counters of one instance, in keepalived's layout.
fn write_instance(text: &mut String, instance: &InstanceSnapshot) {
    let c = &instance.counters;
    let name = instance.settings.name.replace('\n', " ");
    // Writing to a string cannot fail.
    let _ = write!(
        text,
        "VRRP Instance: {name}
  Advertisements:
    Received: {}
    Sent: {}
  Became master: {}
  Released master: {}
  Packet Errors:
    Length: {}
    TTL: {}
    Invalid Type: {}
    Advertisement Interval: {}
    Address List: {}
  Authentication Errors:
    Invalid Type: {}
    Type Mismatch: {}
    Failure: {}
  Authentication Extension Errors:
    Missing: {}
    Malformed: {}
    Unknown Key: {}
    Invalid HMAC: {}
    Stale: {}
    Replay: {}
  Priority Zero:
    Received: {}
    Sent: {}
",
        c.received,
        c.sent,
        c.became_master,
        c.released_master,
        c.length_errors,
        c.hop_limit_errors,
        c.type_errors,
        c.interval_errors,
        c.address_list_errors,
        c.auth_type_errors,
        c.auth_mismatches,
        c.auth_failures,
        c.hmac_missing,
        c.hmac_malformed,
        c.hmac_unknown_keys,
        c.hmac_invalid,
        c.hmac_stale,
        c.hmac_replays,
        c.release_received,
        c.release_sent,
    );
}
