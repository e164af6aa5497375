//! The firewall keywords for `no_accept` and strict mode. The iptables keywords are accepted, but nftables is
//! always used.

use vrrpd_model::config::FirewallTable;

use super::super::line::{Line, LineResult};
use super::value::names;
use crate::draft::GlobalDraft;

const USES_NFTABLES: &str = "is implemented with nftables; the rules are in the table that `nftables` names";

/// Parses `nftables [<table>]`.
pub(super) fn table(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    names(line, 254)?;
    let name = line.arguments().first().map_or(FirewallTable::NAME.to_owned(), |word| word.to_string());
    draft.model.firewall.name = name;
    Ok(())
}

/// Parses `vrrp_iptables [<in> [<out>]]`.
pub(super) fn iptables(_: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    names(line, 27)?;
    line.warn(line.position(), USES_NFTABLES);
    Ok(())
}

/// Parses `vrrp_ipsets [<set> ...]`.
pub(super) fn ipsets(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    names(line, 30)?;
    if !std::mem::replace(&mut draft.has_ipsets, true) {
        line.warn(line.position(), USES_NFTABLES);
    }
    Ok(())
}
