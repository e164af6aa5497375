//! The sections of the keyword reference, and the assignment of entries to them.

use super::entry::Entry;

/// Heading of the section for the keywords outside any block.
pub(super) const TOP_LEVEL: &str = "Top-level keywords";
/// Heading of the section for the keywords that most checkers share.
pub(super) const COMMON: &str = "Common checker options";

/// The headings of the sections, by topic and in the order of the page. A block's heading is its keyword.
pub(super) const TOPICS: &[(&str, &[&str])] = &[
    ("Failover", &["vrrp_instance", "authentication", "auth_hmac", "vrrp_sync_group"]),
    ("Health checks and tracking", &["vrrp_script", "track_file", "vrrp_track_process", "bfd_instance"]),
    ("Global settings", &["global_defs", TOP_LEVEL, "garp_group", "track_group"]),
    ("Load balancing", &["virtual_server", "real_server", "SSL"]),
    (
        "Checkers of real servers",
        &[
            COMMON,
            "TCP_CHECK",
            "HTTP_GET",
            "SSL_GET",
            "url",
            "MISC_CHECK",
            "DNS_CHECK",
            "SMTP_CHECK",
            "host",
            "UDP_CHECK",
            "PING_CHECK",
            "FILE_CHECK",
            "BFD_CHECK",
        ],
    ),
    ("Services, leases and fencing", &["vrrp_service", "vrrp_takeover", "lease", "fence"]),
];

/// Returns the headings of all sections.
pub(super) fn all() -> impl Iterator<Item = &'static str> {
    TOPICS.iter().flat_map(|(_, headings)| headings.iter().copied())
}

/// Returns the heading of the section for the block `path`.
pub(super) fn of_block(path: &str) -> &str {
    if path == "/" { TOP_LEVEL } else { path.rsplit('/').next().unwrap() }
}

/// Returns the heading of the section that contains `entry`.
pub(super) fn of_entry(entry: &Entry) -> &str {
    let checkers = entry.blocks.iter().filter(|path| path.ends_with("_CHECK"));
    if checkers.count() > 2 { COMMON } else { of_block(&entry.blocks[0]) }
}

#[test]
fn every_block_has_a_section() {
    for row in vrrpd::config::keywords() {
        assert!(all().any(|heading| heading == of_block(row.block)), "{} has no section", row.block);
    }
}
