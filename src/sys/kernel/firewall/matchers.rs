//! Rule fragments that several kinds of rules share.

use vrrpd_model::config::FirewallTable;

use crate::kernel::nftables::{DataType, Expressions, Header, Meta, Verdict};

/// The ICMPv6 type of a neighbour advertisement (RFC 4861 §4.4).
pub(super) const ADVERTISEMENT: u8 = 136;
/// The key type of a set of ICMPv6 types.
pub(super) const ICMPV6_TYPE: DataType = DataType { bytes: 1, type_id: 29, native: false };

/// Matches the packets of a transport protocol.
pub(super) fn of_protocol(protocol: i32) -> Expressions {
    Expressions::default().load_meta(Meta::Protocol).is(&[protocol as u8])
}

/// Matches ICMPv6 packets and loads their type into the first register.
pub(super) fn icmpv6_type() -> Expressions {
    of_protocol(libc::IPPROTO_ICMPV6).load(Header::Transport, 0, 1)
}

/// Ends a rule with `verdict`, preceded by a counter if `nftables_counters` is set.
pub(super) fn ending(settings: &FirewallTable, rule: Expressions, verdict: Verdict<'_>) -> Expressions {
    if settings.counters { rule.counter().verdict(verdict) } else { rule.verdict(verdict) }
}
