//! Builds the smallest valid configuration around a statement, and reads it as `vrrpd check` does.

use std::io::Write;

use vrrpd::config::{Reading, Request, read};

/// The minimal form of a block.
struct Block {
    /// The arguments between the block's keyword and its opening brace.
    arguments: &'static str,
    /// The statements without which the block is invalid. A statement under test replaces those with its keyword.
    required: &'static [&'static str],
    /// Statements that the enclosing block needs because of this block.
    siblings: &'static str,
    /// Top-level text that the block refers to.
    before: &'static str,
    /// Top-level text that refers to the block, so that the block is not reported as unused.
    after: String,
}

const INSTANCE: &[&str] = &["interface eth0", "virtual_router_id 51", "virtual_ipaddress {\n192.0.2.100\n}"];
const SERVICE: &str = "vrrp_service app {\nagent /usr/local/bin/app\n}\n";
const LEASE: &str = "lease {\netcd https://192.0.2.11:2379\non_store_loss release\n}";
const REAL_SERVER: &str = "real_server 192.0.2.11 80 {\n}";

/// Returns the instance `web` with the additional `statement`.
fn instance(statement: &str) -> String {
    format!("vrrp_instance web {{\n{}\n{statement}\n}}\n", INSTANCE.join("\n"))
}

fn minimal(name: &str) -> Block {
    let block =
        |arguments, required| Block { arguments, required, siblings: "", before: "", after: String::new() };
    let tracked = |keyword: &str, arguments, required| Block {
        after: instance(&format!("{keyword} {{\n{arguments}\n}}")),
        ..block(arguments, required)
    };
    let with_instance = |arguments, required| Block { after: instance(""), ..block(arguments, required) };
    match name {
        "global_defs" => with_instance("", &[]),
        "vrrp_instance" => block("web", INSTANCE),
        "authentication" => block("", &["auth_type PASS", "auth_pass s3cret"]),
        "auth_hmac" => block(
            "",
            &["key 1 hex:000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f", "active_key 1"],
        ),
        "vrrp_script" => tracked("track_script", "check", &["script /usr/bin/true"]),
        "track_file" => tracked("track_file", "state", &["file /run/state"]),
        "vrrp_track_process" => tracked("track_process", "daemon", &["process haproxy"]),
        "vrrp_sync_group" => Block {
            before: "vrrp_instance db {\ninterface eth1\nvirtual_router_id 52\nvirtual_ipaddress {\n198.51.100.100\n}\n}\n",
            ..with_instance("pair", &["group {\nweb\ndb\n}"])
        },
        "track_group" => with_instance("uplinks", &["group {\nweb\n}"]),
        "garp_group" => with_instance("", &["interface eth0", "garp_interval 0.1"]),
        "bfd_instance" => block("peer", &["neighbor_ip 192.0.2.2"]),
        "vrrp_service" => Block {
            after: instance("") + "vrrp_takeover web {\nservices {\napp\n}\n}\n",
            ..block("app", &["agent /usr/local/bin/app"])
        },
        "vrrp_takeover" => Block { before: SERVICE, ..with_instance("web", &["services {\napp\n}", LEASE]) },
        "lease" => block("", &["etcd https://192.0.2.11:2379", "on_store_loss release"]),
        "fence" => Block {
            siblings: "fence lb2 {\nagent fence_ipmilan\nparams {\nip 192.0.2.202\n}\n}",
            ..block("lb1", &["agent fence_ipmilan"])
        },
        "virtual_server" => {
            block("192.0.2.100 80", &["protocol TCP", "lb_algo rr", "lb_kind NAT", REAL_SERVER])
        }
        "real_server" => block("192.0.2.11 80", &[]),
        "HTTP_GET" | "SSL_GET" => block("", &["url {\npath /\n}"]),
        "url" => block("", &["path /"]),
        "MISC_CHECK" => block("", &["misc_path /usr/bin/true"]),
        "FILE_CHECK" => {
            Block { before: "track_file state {\nfile /run/state\n}\n", ..block("", &["track_file state"]) }
        }
        "BFD_CHECK" => {
            Block { before: "bfd_instance peer {\nneighbor_ip 192.0.2.11\n}\n", ..block("", &["name peer"]) }
        }
        "SSL" => Block {
            after: "virtual_server 192.0.2.100 443 {\nprotocol TCP\nlb_algo rr\nlb_kind NAT\n\
                    real_server 192.0.2.11 443 {\nSSL_GET {\nurl {\npath /\n}\n}\n}\n}\n"
                .to_owned(),
            ..block("", &[])
        },
        _ => block("", &[]),
    }
}

/// Splits `text` into its outermost statements, each with its nested lines.
fn statements(text: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    let mut depth = 0;
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
        match found.last_mut() {
            Some(statement) if depth > 0 => *statement += &format!("\n{line}"),
            _ => found.push(line.to_owned()),
        }
        depth = depth + line.matches('{').count() - line.matches('}').count();
    }
    found
}

/// Returns the words of the first line of `statement`, without a leading `@` condition.
fn head(statement: &str) -> impl Iterator<Item = &str> {
    statement.lines().next().unwrap_or_default().split_whitespace().skip_while(|word| word.starts_with('@'))
}

/// Returns a configuration that has `text` in the block `path`, and `root_text` at the top level.
///
/// Scaffolding gives way to the given text: a required statement to one with the same keyword, and a top-level block
/// to one with the same keyword and name.
pub(super) fn enclose(path: &str, text: &str, root_text: &str) -> String {
    let (mut text, mut before, mut after) = (text.to_owned(), String::new(), String::new());
    for name in path.rsplit('/').filter(|name| !name.is_empty()) {
        let block = minimal(name);
        let given = statements(&text);
        let is_given = |required: &str| given.iter().any(|own| head(own).next() == head(required).next());
        let required: Vec<&str> = block.required.iter().copied().filter(|line| !is_given(line)).collect();
        text = format!("{name} {} {{\n{}\n{text}\n}}", block.arguments, required.join("\n"));
        text += &format!("\n{}", block.siblings);
        before += block.before;
        after += &block.after;
    }
    let given = statements(root_text);
    let remaining = |text: &str| {
        let mut blocks = statements(text);
        blocks.retain(|block| !given.iter().any(|own| head(own).eq(head(block))));
        blocks.join("\n")
    };
    // A block must be defined before it is tracked, so instances come last.
    let (instances, others): (Vec<_>, Vec<_>) =
        given.iter().cloned().partition(|block| head(block).next() == Some("vrrp_instance"));
    [others.join("\n"), remaining(&before), text, instances.join("\n"), remaining(&after)].join("\n") + "\n"
}

/// Reads `configuration` without consulting this host.
pub(super) fn check(configuration: &str) -> Reading {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(configuration.as_bytes()).unwrap();
    read(&Request { config_id: "lb1", ..Request::offline(file.path()) })
}

#[test]
fn every_block_has_a_scaffold_without_problems() {
    let mut paths: Vec<&str> = vrrpd::config::keywords().iter().map(|row| row.block).collect();
    paths.dedup();
    let mut failures = Vec::new();
    for path in paths {
        let problems = check(&enclose(path, "", "")).problems;
        let unexpected = problems.iter().filter(|problem| !problem.text.contains("is deprecated"));
        failures.extend(unexpected.map(|problem| format!("{path}: {}", problem.text)));
    }
    super::assert_none(&failures);
}
