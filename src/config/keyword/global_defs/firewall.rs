//! The firewall keywords for `no_accept` and strict mode. The iptables keywords are accepted, but nftables is
//! always used.

use vrrpd_model::config::FirewallTable;

use super::super::line::{Line, LineResult};
use super::value::names;
use crate::draft::GlobalDraft;
use crate::problem_kind::ProblemKind;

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
    served_by_nftables(line, "vrrp_iptables");
    Ok(())
}

/// Parses `vrrp_ipsets [<set> ...]`.
pub(super) fn ipsets(_: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    names(line, 30)?;
    served_by_nftables(line, "vrrp_ipsets");
    Ok(())
}

fn served_by_nftables(line: &mut Line<'_, '_>, keyword: &'static str) {
    let what = "is served by nftables, in a table of its own (`nftables`)".to_owned();
    let position = line.position();
    line.context.problems.once(position, "global_defs", keyword, ProblemKind::Remark { keyword, what });
}
