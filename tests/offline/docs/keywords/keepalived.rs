//! Compares the keyword tables with the keywords of keepalived 2.4.3.

use std::collections::BTreeSet;

use vrrpd::config::keywords;

use super::assert_none;

/// keepalived 2.4.3's keywords, one on each line, with block, syntax, default and meaning.
const KEEPALIVED: &str = include_str!("../../../fixtures/keywords.tsv");

/// `vrrp_track_file` is an old name of `track_file` and shares its table.
const WITHOUT_TABLE: &str = "vrrp_track_file";

/// Returns the rows as (block, keyword). A block that starts with `@` is the grammar of a line, such as a route.
pub(super) fn rows() -> impl Iterator<Item = (&'static str, &'static str)> {
    let rows = KEEPALIVED.lines().filter(|line| !line.starts_with('#')).skip(1);
    rows.map(|row| row.split('\t')).map(|mut cells| (cells.next().unwrap(), cells.next().unwrap()))
}

/// Returns keepalived's keywords as (block, keyword).
pub(super) fn known() -> BTreeSet<(&'static str, &'static str)> {
    rows().filter(|(block, _)| !block.starts_with('@')).collect()
}

#[test]
fn the_tables_have_all_of_keepalived_s_keywords() {
    let ours: BTreeSet<_> = keywords().iter().map(|row| (row.block, row.name)).collect();
    let known = known();
    let missing = known.difference(&ours).filter(|(block, _)| *block != WITHOUT_TABLE);
    assert_none(&missing.map(|(block, name)| format!("{name} is missing in {block}")).collect::<Vec<_>>());
}

/// keepalived rejects a configuration with one of these, so each addition must be deliberate.
#[test]
fn the_tables_add_only_these_keywords_to_keepalived_s_blocks() {
    let known = known();
    let added: BTreeSet<_> = keywords()
        .iter()
        .map(|row| (row.block, row.name))
        .filter(|row| !known.contains(row) && known.iter().any(|(block, _)| *block == row.0))
        .collect();
    let expected = [
        ("/", "vrrp_service"),
        ("/", "vrrp_takeover"),
        ("global_defs", "control"),
        ("global_defs", "control_group"),
        ("global_defs", "drain_connections"),
        ("global_defs", "fast_handover"),
        ("global_defs", "metrics"),
        ("global_defs", "metrics_names"),
        ("global_defs", "nodes"),
        ("global_defs", "notify_alert"),
        ("global_defs", "notify_wait"),
        ("global_defs", "publish_script_output"),
        ("global_defs", "seccomp"),
        ("global_defs", "set_supplementary_groups"),
        ("global_defs", "strict_script_exec"),
        ("global_defs", "warn_on_notify_failure"),
        ("virtual_server/real_server/HTTP_GET", "sni_name"),
        ("virtual_server/real_server/SSL_GET", "sni_name"),
        ("vrrp_instance", "client_probe"),
        ("vrrp_instance", "drain_connections"),
        ("vrrp_instance", "fast_handover"),
        ("vrrp_instance", "notify_alert"),
        ("vrrp_instance", "notify_drain"),
        ("vrrp_instance", "probe"),
        ("vrrp_instance", "reset_connections"),
        ("vrrp_script", "probe"),
        ("vrrp_script", "selects_role"),
        ("vrrp_sync_group", "notify_drain"),
        ("track_file", "selects_role"),
    ];
    assert_eq!(added, BTreeSet::from(expected));
}
