//! Compares the keyword tables with keepalived's keywords, and checks that the generated documentation is up
//! to date.

#![allow(clippy::unwrap_used, clippy::panic, reason = "the whole crate is a test")]

mod completions;
mod dictionary;
mod lints;
mod manual;
mod page;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use vrrpd::config::keywords;

/// keepalived 2.4.3's keywords, one on each line, with block, syntax, default and meaning.
const KEEPALIVED: &str = include_str!("keywords.tsv");

/// Blocks without their own keyword table. `vrrp_track_file` is an old name of `track_file` and shares its
/// table.
const WITHOUT_TABLE: &[&str] = &["vrrp_track_file"];

/// vrrpd's own keywords as (block, keyword, description). Configurations prefix them with `@vrrpd`.
const OWN_KEYWORDS: &[(&str, &str, &str)] = &[
    (
        "virtual_server/real_server/SSL_GET",
        "sni_name",
        "The server name to send in the TLS handshake, also without enable_sni. The Host header is not affected. Default: the virtualhost, if enable_sni is set. keepalived accepts this after 2.4.3.",
    ),
    (
        "global_defs",
        "set_supplementary_groups",
        "Gives every script the supplementary groups of its user, as a colon before the group does for one script (USER :GROUP, or USER : for the primary group). Without it, only scripts of other users than the daemon's get them. keepalived accepts this after 2.4.3.",
    ),
    (
        "global_defs",
        "control",
        "With off, the control socket is disabled, so vrrpd status and the other subcommands do not work. Default: on. Write @vrrpd before it, so that keepalived ignores the line.",
    ),
    (
        "global_defs",
        "metrics",
        "Up to four addresses at which Prometheus finds /metrics. Default: none. Write @vrrpd before it, so that keepalived ignores the line.",
    ),
    (
        "global_defs",
        "metrics_names",
        "Whose names the series have: ours, or those of an exporter for keepalived. Default: vrrpd mehdy. Write @vrrpd before it, so that keepalived ignores the line.",
    ),
    (
        "global_defs",
        "control_group",
        "Members of this group may send commands to the daemon, such as vrrpd reload and vrrpd announce. Write @vrrpd before it.",
    ),
    (
        "global_defs",
        "notify_alert",
        "For instances without one of their own: a script that hears of conflicts. Default: none. Write @vrrpd before it, so that keepalived ignores the line.",
    ),
    (
        "vrrp_instance",
        "notify_alert",
        "A script that hears of conflicts: another master beside us, another host with our address, nodes that disagree. Write @vrrpd before it, so that keepalived ignores the line.",
    ),
    (
        "/",
        "vrrp_service",
        "A service that goes with an address; see docs/takeover.md. Put it in a separate file that is included with @vrrpd includea, so that keepalived ignores it.",
    ),
    (
        "/",
        "vrrp_takeover",
        "Which services start before and after the addresses of an instance or a sync group come, and stop when they go.",
    ),
    (
        "vrrp_service",
        "agent",
        "The program that starts, stops and monitors the service: an OCF agent, a unit of systemd, or a program that is called like an OCF agent.",
    ),
    ("vrrp_service", "params", "Parameters of the agent, which are checked against its meta-data."),
    (
        "vrrp_service",
        "start_timeout",
        "A start that takes longer has failed. Default: the agent's advice, else 20.",
    ),
    (
        "vrrp_service",
        "on_fail",
        "With `retry`, a failed service is retried with backoff, and the VIP and the other services stay. Default: `failover`.",
    ),
    (
        "vrrp_service",
        "stop_timeout",
        "A stop that takes longer has failed. Default: the agent's advice, else 20.",
    ),
    (
        "vrrp_service",
        "interval",
        "Time between two looks whether it runs; 0 for none. Default: the agent's advice, else 20.",
    ),
    (
        "vrrp_service",
        "timeout",
        "Such a look that takes longer has failed. Default: the agent's advice, else 20.",
    ),
    (
        "vrrp_takeover",
        "services",
        "From top to bottom at a takeover, from bottom to top when given up. The word address stands for the addresses, which come first if it is missing.",
    ),
    (
        "vrrp_takeover",
        "fail_limit",
        "So many failures in so many seconds are too many: another node is to serve. Default: 3 600.",
    ),
    (
        "vrrp_takeover",
        "lease",
        "The addresses are here only while a store permits it, so never on two nodes.",
    ),
    (
        "vrrp_takeover/lease",
        "etcd",
        "Members of one etcd cluster, the same on all nodes, by IP addresses or host names: all by https or all by http.",
    ),
    (
        "vrrp_takeover/lease",
        "on_store_loss",
        "Which node holds the VIPs while etcd is unreachable. release: none; keep: the current master; vrrp: the elected master. Must be \
         set.",
    ),
    (
        "vrrp_takeover/lease",
        "ttl",
        "How long after the last sign of a node another one may serve, 4 to 60 seconds. Default: 6.",
    ),
    (
        "vrrp_takeover/lease",
        "ca_file",
        "The CA certificates used to verify https endpoints. Default: the system's trust store.",
    ),
    (
        "vrrp_takeover/lease",
        "cert_file",
        "What this node shows to servers of https that ask for it. Without a CommonName.",
    ),
    (
        "vrrp_takeover/lease",
        "key_file",
        "The key of cert_file. Like all of these files only root need be able to read it.",
    ),
    ("vrrp_takeover/lease", "user", "A user of etcd that may read and write what begins with /vrrpd/."),
    ("vrrp_takeover/lease", "password_file", "A file with the password of user."),
    (
        "vrrp_takeover",
        "fence",
        "How a node is switched off that may still run its services, before they start here. One block for each node, the same in all files; needs a lease.",
    ),
    (
        "vrrp_takeover/fence",
        "agent",
        "A fence agent, whose options are checked against its metadata. A name stands for a file in /usr/sbin.",
    ),
    ("vrrp_takeover/fence", "action", "Whether the node is switched on again or stays off. Default: reboot."),
    ("vrrp_takeover/fence", "params", "Options of the agent for this node."),
    (
        "vrrp_takeover/fence",
        "timeout",
        "A try that takes longer has failed, 5 to 3600 seconds. After two of them another node may try. Default: 60.",
    ),
];

/// Blocks that only vrrpd has.
const OUR_BLOCKS: &[&str] = &["vrrp_service", "vrrp_takeover", "vrrp_takeover/lease", "vrrp_takeover/fence"];

type Blocks = BTreeMap<String, BTreeSet<String>>;

fn keepalived() -> Blocks {
    let mut blocks = Blocks::new();
    let rows = KEEPALIVED.lines().filter(|line| !line.starts_with('#')).skip(1);
    for row in rows.filter(|row| !row.starts_with('@')) {
        let (block, rest) = row.split_once('\t').unwrap();
        let keyword = rest.split('\t').next().unwrap();
        blocks.entry(block.to_owned()).or_default().insert(keyword.to_owned());
    }
    blocks
}

fn ours() -> Blocks {
    let mut blocks = Blocks::new();
    for row in keywords() {
        blocks.entry(row.block.to_owned()).or_default().insert(row.name.to_owned());
    }
    blocks
}

#[test]
fn the_tables_have_keepalived_s_keywords_and_no_others() {
    let (theirs, ours) = (keepalived(), ours());
    let mut wrong = Vec::new();
    for (block, names) in &ours {
        if OUR_BLOCKS.contains(&block.as_str()) {
            continue;
        }
        let Some(known) = theirs.get(block) else {
            wrong.push(format!("keepalived has no block `{block}`"));
            continue;
        };
        wrong.extend(known.difference(names).map(|name| format!("`{name}` is missing in {block}")));
        let others = names
            .difference(known)
            .filter(|name| !OWN_KEYWORDS.iter().any(|(home, own, _)| block == home && *name == own));
        wrong.extend(others.map(|name| format!("keepalived has no `{name}` in {block}")));
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn every_block_has_a_table_or_is_listed_as_one_without() {
    let ours = ours();
    let missing: Vec<String> = keepalived().into_keys().filter(|block| !ours.contains_key(block)).collect();
    assert_eq!(missing, WITHOUT_TABLE);
}

#[test]
fn the_lint_documentation_is_up_to_date() {
    assert_up_to_date("docs/lints.md", &lints::page());
}

#[test]
fn the_keyword_documentation_is_up_to_date() {
    assert_up_to_date("docs/keywords.md", &page::page(&keywords()));
}

/// Asserts that the generated `file` contains `text`. With `UPDATE=1` in the environment, writes the file
/// first.
fn assert_up_to_date(file: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&path, text).unwrap();
    }
    let written = fs::read_to_string(&path).unwrap_or_default();
    assert!(written == text, "{file} is stale: UPDATE=1 cargo test --release --test keywords");
}
