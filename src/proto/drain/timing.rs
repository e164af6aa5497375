//! The times of a drain that depend on each other.

use std::time::Duration;

use vrrpd_model::config::DrainScope;

/// When a client retransmits for the fourth time, if its first timeout is Linux's minimum of 200 ms. Its next attempt
/// follows only after 6 s.
const FOURTH_RETRANSMISSION: Duration = Duration::from_secs(3);
/// The longest hiccup that no connection notices. It also covers a restart of the VRRP process.
const LONGEST_HICCUP: Duration = Duration::from_secs(3);

/// How long a node keeps its connections while its probe is refused. No other failure ends a drain in less time.
pub const GRACE_PERIOD: Duration = Duration::from_secs(3);
/// How long it keeps them while a check fails in another way. Its service may only be slow.
pub const CHECK_TOLERANCE: Duration = Duration::from_secs(10);
/// For how long a master forwards to a node that has fallen silent. keepalived's default timing tolerates up to 3.6 s.
pub const SILENCE_TIMEOUT: Duration = Duration::from_millis(3700);
/// How long a node keeps its connections while a link is down. Its successor gives up first.
pub(super) const LINK_TOLERANCE: Duration = SILENCE_TIMEOUT.saturating_add(QUERY_INTERVAL);
/// How long a stopping daemon waits for its drains at most: 20 s.
pub(super) const SHUTDOWN_WAIT: Duration = DrainScope::MAX_WAIT_AT_STOP;

/// The least time for which the kernel keeps a drain or a forwarding without a renewal.
pub(super) const MIN_LEASE: Duration = Duration::from_secs(30);
/// The time between two renewals. It leaves a stalled daemon the rest of the lease.
pub(super) const RENEWAL_INTERVAL: Duration = Duration::from_secs(10);

/// The time from an answer to the new master's next query.
pub(super) const QUERY_INTERVAL: Duration = Duration::from_millis(300);
/// The limits on the time after which an unanswered query is repeated. An old master answers only when it has left
/// MASTER, which `fast_handover` delays by some milliseconds.
pub(super) const MIN_RETRY_INTERVAL: Duration = Duration::from_millis(20);
pub(super) const MAX_RETRY_INTERVAL: Duration = Duration::from_millis(150);

/// How long a master forwards to a node that has never answered, or withholds segments. The margin lets the rules
/// disappear before the client's retransmission, which then gets its reset.
pub(super) const ANSWER_TIMEOUT: Duration = FOURTH_RETRANSMISSION.saturating_sub(Duration::from_millis(500));
/// How long after the last query an old master assumes that the forwarding has ended.
pub(super) const QUERY_TIMEOUT: Duration = LONGEST_HICCUP;
/// For how much longer it then waits for the queries to resume, before it ends a drain that has no time limit.
pub(super) const RESUMPTION_WAIT: Duration = Duration::from_secs(10);
/// How long after its last query or answer a node counts as running. One may be lost.
pub(super) const QUERY_GAP: Duration = QUERY_INTERVAL.saturating_mul(2);

/// How long after the successor's first advert new connections can still arrive at the old master.
pub(super) const SETTLE_TIME: Duration = Duration::from_millis(500);
/// For how much longer than that an old master keeps forwarding to its own predecessor, which is often its successor
/// too. If that node is busy and announces the VIPs late, its clients still send their segments here.
pub(super) const FORWARDING_MARGIN: Duration = SETTLE_TIME.saturating_mul(2);

// A hiccup can begin just before a query, and end just after a retry.
const _: () = assert!(
    QUERY_INTERVAL.as_millis() + LONGEST_HICCUP.as_millis() + MAX_RETRY_INTERVAL.as_millis()
        < SILENCE_TIMEOUT.as_millis()
);
const _: () = assert!(2 * RENEWAL_INTERVAL.as_millis() < MIN_LEASE.as_millis());
