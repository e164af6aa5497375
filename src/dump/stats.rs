//! `keepalived.stats`: the counters of each VRRP instance.

use vrrpd_proto::engine::{InstanceSnapshot, Snapshot};

/// Renders the counters of all instances, in configuration order.
pub(super) fn stats(snapshot: &Snapshot) -> String {
    snapshot.instances.iter().map(instance_stats).collect()
}

/// Renders the counters of one VRRP instance in keepalived's layout.
fn instance_stats(instance: &InstanceSnapshot) -> String {
    let c = &instance.counters;
    let name = instance.settings.name.replace('\n', " ");
    format!(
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
    )
}
