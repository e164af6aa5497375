//! The group of codes that `--deny failover` denies.

/// The name of the group in `--deny` and `vrrpd explain`.
pub const GROUP: &str = "failover";

/// The warnings that predict that clients lose service, at once or in a failover. Sorted.
///
/// A warning that working sites often have, such as `checks-differ` or `subnet-out-of-reach`, is no member. Neither is
/// a code that is an error whenever it predicts an outage.
pub const MEMBERS: &[&str] = &[
    "address-twice",
    "broken-command",
    "check-cannot-fail",
    "check-cannot-pass",
    "check-of-other-host",
    "check-reversed",
    "check-stops-service",
    "check-tests-differ",
    "check-too-slow",
    "checks-from-vip",
    "client-probe-of-other-vip",
    "drain-with-role",
    "fencing-differs",
    "gateway-splits",
    "groups-differ",
    "interfaces-differ",
    "lease-differs",
    "master-without-check",
    "network-address",
    "no-accept-with-service",
    "no-usable-real-server",
    "nopreempt-with-weight",
    "number-shared",
    "odd-character-in-command",
    "peers-one-sided",
    "probe-of-own-vip",
    "ranks-differ",
    "routes-differ",
    "rules-differ",
    "server-group-too-large",
    "servers-differ",
    "services-differ",
    "short-prefix",
    "slow-failover",
    "strict-drops-packets",
    "subnet-on-loopback",
    "sync-daemon-differs",
    "ttl-rejected",
    "unchecked-real-server",
    "untracked-check",
    "unusable-regex",
    "url-without-slash",
    "vip-in-use",
    "vip-is-source",
    "virtual-server-without-address",
    "weight-too-small",
    "wrong-protocol",
];

/// Whether `code` belongs to the group.
pub fn contains(code: &str) -> bool {
    MEMBERS.contains(&code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_members_are_sorted_codes() {
        assert!(MEMBERS.is_sorted());
        for code in MEMBERS {
            assert!(crate::lint::find(code).is_some(), "{code}");
        }
    }
}
