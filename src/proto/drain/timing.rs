//! The times of a drain that depend on each other.

use std::time::Duration;

use vrrpd_model::config::DrainScope;

/// When a client retransmits for the fourth time, if its first timeout is Linux's minimum of 200 ms. Its next attempt
/// follows only after 6 s, so a node that gives up should do so before this one.
const FOURTH_RETRANSMISSION: Duration = Duration::from_secs(3);

/// How long a failing node keeps its connections. That makes a short advert interval as tolerant as the default one.
pub const GRACE_PERIOD: Duration = Duration::from_secs(3);
/// The longest hiccup that no connection notices. It also covers a restart of the VRRP process.
const LONGEST_HICCUP: Duration = Duration::from_secs(2);

/// How long a stopping daemon waits for its drains at most: 20 s.
pub(super) const SHUTDOWN_WAIT: Duration = DrainScope::MAX_WAIT_AT_STOP;

/// The time from an answer to the new master's next query.
pub(super) const QUERY_INTERVAL: Duration = Duration::from_millis(300);
/// The limits on the time after which an unanswered query is repeated. An old master answers only when it has left
/// MASTER, which `fast_handover` delays by some milliseconds.
pub(super) const MIN_RETRY_INTERVAL: Duration = Duration::from_millis(20);
pub(super) const MAX_RETRY_INTERVAL: Duration = Duration::from_millis(150);
/// Allows for the round trip of a signal, and for a late timer.
const SIGNAL_DELAY: Duration = Duration::from_millis(50);

/// How long a master forwards without an answer. A hiccup can begin just before a query, and end just after a retry.
pub(super) const ANSWER_TIMEOUT: Duration = QUERY_INTERVAL
    .saturating_add(LONGEST_HICCUP)
    .saturating_add(MAX_RETRY_INTERVAL)
    .saturating_add(SIGNAL_DELAY);
/// How long after the last query an old master assumes that the forwarding has ended: [`ANSWER_TIMEOUT`] and a margin.
pub(super) const QUERY_TIMEOUT: Duration = ANSWER_TIMEOUT.saturating_add(Duration::from_millis(500));
/// How long after its last query a new master counts as running. One query may be lost.
pub(super) const QUERY_GAP: Duration = QUERY_INTERVAL.saturating_mul(2);
/// For how long after a silent master's last advert its successor forwards without an answer. The margin lets the
/// rules disappear before the client's retransmission, which then gets its reset.
pub(super) const SILENCE_TIMEOUT: Duration = FOURTH_RETRANSMISSION.saturating_sub(Duration::from_millis(200));

/// How long after the successor's first advert new connections can still arrive at the old master.
pub(super) const SETTLE_TIME: Duration = Duration::from_millis(500);
/// For how much longer than that an old master keeps forwarding to its own predecessor, which is often its successor
/// too. If that node is busy and announces the VIPs late, its clients still send their segments here.
pub(super) const FORWARDING_MARGIN: Duration = SETTLE_TIME.saturating_mul(2);

const _: () = assert!(ANSWER_TIMEOUT.as_millis() < FOURTH_RETRANSMISSION.as_millis());
const _: () = assert!(LONGEST_HICCUP.as_millis() < SILENCE_TIMEOUT.as_millis());
const _: () = assert!(LONGEST_HICCUP.as_millis() < GRACE_PERIOD.as_millis());
