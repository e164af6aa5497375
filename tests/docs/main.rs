//! Compares the keyword tables with keepalived's keywords, and checks that the generated documentation is up
//! to date.

#![allow(clippy::unwrap_used, clippy::panic, reason = "the whole crate is a test")]

mod completions;
mod dictionary;
mod lints;
mod manual;
mod markdown;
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
        "With off, the control socket is disabled, so vrrpd status and the other subcommands do not work. \
         Default: on. Prefix the line with @vrrpd, so that keepalived ignores it.",
    ),
    (
        "global_defs",
        "metrics",
        "Up to four addresses on which Prometheus metrics are served at /metrics. Default: none. Prefix the \
         line with @vrrpd, so that keepalived ignores it.",
    ),
    (
        "global_defs",
        "metrics_names",
        "The metric naming schemes to export: vrrpd's own, or that of a keepalived exporter. Default: vrrpd \
         mehdy. Prefix the line with @vrrpd, so that keepalived ignores it.",
    ),
    (
        "global_defs",
        "nodes",
        "The metrics listeners of all nodes of the cluster, including this one; at most 16. Each node polls the \
         others, for vrrpd nodes, for the alerts no_standby, split_brain and config_drift, and before a switchover. \
         Use the same line on all nodes, and prefix it with @vrrpd, so that keepalived ignores it.",
    ),
    (
        "global_defs",
        "control_group",
        "Members of this group may send commands to the daemon, such as vrrpd reload and vrrpd announce. \
         Prefix the line with @vrrpd, so that keepalived ignores it.",
    ),
    (
        "global_defs",
        "notify_alert",
        "The notify_alert script for instances that have none of their own. Default: none. Prefix the line \
         with @vrrpd, so that keepalived ignores it.",
    ),
    (
        "vrrp_instance",
        "notify_alert",
        "A script that is run when a conflict is detected, such as split brain, a duplicate VIP or a \
         configuration mismatch. Prefix the line with @vrrpd, so that keepalived ignores it.",
    ),
    (
        "vrrp_instance",
        "reset_connections",
        "Resets this host's TCP connections on the instance's VIPs before the VIPs are removed, so that clients \
         reconnect at once. Needs CONFIG_INET_DIAG_DESTROY. Default: off. Prefix the line with @vrrpd, so that \
         keepalived ignores it.",
    ),
    (
        "vrrp_script",
        "probe",
        "A TCP, HTTP, HTTPS, DNS or ping check that vrrpd performs itself, instead of running script. Addresses \
         are numeric or localhost. Several probe lines must all succeed, and an invalid one is a fatal error; see \
         docs/operating.md. Prefix the line with @vrrpd, so that keepalived ignores it and runs the script.",
    ),
    (
        "/",
        "vrrp_service",
        "A service that fails over with a VIP; see docs/takeover.md. Put it in a separate file that is \
         included with @vrrpd includea, so that keepalived ignores it.",
    ),
    (
        "/",
        "vrrp_takeover",
        "The services, lease and fencing of an instance or sync group. Services start when the node becomes \
         MASTER and stop when it leaves that state.",
    ),
    (
        "vrrp_service",
        "agent",
        "The program that starts, stops and monitors the service: an OCF agent, a systemd unit, or an \
         executable that follows the OCF conventions.",
    ),
    ("vrrp_service", "params", "Parameters of the agent, which are checked against its meta-data."),
    (
        "vrrp_service",
        "start_timeout",
        "Timeout of the start action in seconds. Default: the value in the agent's meta-data, or 20.",
    ),
    (
        "vrrp_service",
        "on_fail",
        "With `retry`, a failed service is retried with backoff, and the VIP and the other services stay. Default: `failover`.",
    ),
    (
        "vrrp_service",
        "stop_timeout",
        "Timeout of the stop action in seconds. Default: the value in the agent's meta-data, or 20.",
    ),
    (
        "vrrp_service",
        "interval",
        "Interval of the monitor action in seconds; 0 disables monitoring. Default: the value in the agent's \
         meta-data, or 20.",
    ),
    (
        "vrrp_service",
        "timeout",
        "Timeout of the monitor action in seconds. Default: the value in the agent's meta-data, or 20.",
    ),
    (
        "vrrp_takeover",
        "services",
        "The services in start order; they stop in reverse order. The entry address marks when the VIPs are \
         added. Without it, they are added first.",
    ),
    (
        "vrrp_takeover",
        "fail_limit",
        "The number of service failures, and the period in seconds, after which the node fails over. Default: \
         3 600.",
    ),
    (
        "vrrp_takeover",
        "lease",
        "The node holds the VIPs only while it holds a lease in etcd, which prevents split brain.",
    ),
    (
        "vrrp_takeover/lease",
        "etcd",
        "The endpoints of one etcd cluster, by IP address or host name. Use the same list on all nodes, and \
         either https or http for all endpoints.",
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
        "Time from a node's last lease renewal until another node may take over, 4 to 60 seconds. Default: 6.",
    ),
    (
        "vrrp_takeover/lease",
        "ca_file",
        "The CA certificates used to verify https endpoints. Default: the system's trust store.",
    ),
    (
        "vrrp_takeover/lease",
        "cert_file",
        "The client certificate for https endpoints. It must not have a Common Name.",
    ),
    (
        "vrrp_takeover/lease",
        "key_file",
        "The private key for cert_file. Like the other credential files, it needs to be readable only by \
         root.",
    ),
    ("vrrp_takeover/lease", "user", "An etcd user with read and write access to the key prefix /vrrpd/."),
    ("vrrp_takeover/lease", "password_file", "The file that contains the password of the etcd user."),
    (
        "vrrp_takeover",
        "fence",
        "How to fence a node that may still be running its services, before they start elsewhere. Define one \
         block per node, identical on all nodes. Requires a lease.",
    ),
    (
        "vrrp_takeover/fence",
        "agent",
        "The fence agent. Its parameters are checked against its metadata. A name without a path refers to \
         /usr/sbin.",
    ),
    (
        "vrrp_takeover/fence",
        "action",
        "Whether a fenced node is rebooted or stays powered off. Default: reboot.",
    ),
    ("vrrp_takeover/fence", "params", "The fence agent's parameters for this node."),
    (
        "vrrp_takeover/fence",
        "timeout",
        "Timeout of one fence attempt, 5 to 3600 seconds. After two failed attempts another node may try. \
         Default: 60.",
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
    assert_up_to_date("docs/reference/lints.md", &lints::page());
}

#[test]
fn the_keyword_documentation_is_up_to_date() {
    assert_up_to_date("docs/reference/keywords.md", &page::page(&keywords()));
}

/// Asserts that the generated `file` contains `text`. With `UPDATE=1` in the environment, writes the file
/// first.
fn assert_up_to_date(file: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&path, text).unwrap();
    }
    let written = fs::read_to_string(&path).unwrap_or_default();
    assert!(written == text, "{file} is stale: UPDATE=1 cargo test --release --test docs");
}
