//! Generates `vrrpd.conf(5)` from the keyword tables and the descriptions in `keywords.tsv`.

use std::collections::HashMap;

use clap_mangen::roff::{Roff, bold, roman};
use vrrpd::config::{Listed, Status};

use super::{section, verbatim};
use crate::{KEEPALIVED, OWN_KEYWORDS};

/// The line grammars in `keywords.tsv`, each with the heading of its section in the manual.
const LINES: &[(&str, &str)] = &[
    ("@ipaddress-line", "Addresses: virtual_ipaddress, virtual_ipaddress_excluded, static_ipaddress"),
    ("@route-line", "Routes: virtual_routes, static_routes"),
    ("@nexthop-opts", "Route options after nexthop"),
    ("@encap", "Route options after encap"),
    ("@rule-line", "Rules: virtual_rules, static_rules"),
    ("@unicast_peer-line", "Peers: unicast_peer"),
    ("@track_interface-line", "Interfaces: track_interface"),
    ("@track_script-line", "Scripts: track_script"),
    ("@track_file-line", "Files: track_file of an instance or a group"),
    ("@track_process-line", "Processes: track_process"),
    ("@use_vmac-opts", "Options of use_vmac"),
    ("@use_ipvlan-opts", "Options of use_ipvlan"),
];

/// Defaults that differ from keepalived's. docs/differences.md gives the reasons.
const OUR_DEFAULTS: &[(&str, &str)] = &[
    ("process_name", "the name under which the program was invoked"),
    ("vrrp_rlimit_rttime", "no limit"),
    ("vrrp_rlimit_rtime", "no limit"),
];

/// A row of `keywords.tsv`.
struct KeywordRow<'a> {
    block: &'a str,
    name: &'a str,
    syntax: &'a str,
    default: &'a str,
    meaning: &'a str,
}

fn known() -> Vec<KeywordRow<'static>> {
    let rows = KEEPALIVED.lines().filter(|line| !line.starts_with('#')).skip(1);
    let cells = rows.map(|row| row.split('\t').collect::<Vec<_>>());
    cells
        .map(|cells| KeywordRow {
            block: cells[0],
            name: cells[1],
            syntax: cells[3],
            default: OUR_DEFAULTS
                .iter()
                .find(|(name, _)| *name == cells[1])
                .map_or(cells[6], |(_, ours)| ours),
            meaning: cells[11],
        })
        .collect()
}

/// Renders the manual page. Blocks whose keywords are all rejected at startup are omitted.
pub(super) fn page(rows: &[Listed]) -> String {
    let known = known();
    let find: HashMap<_, _> = known.iter().map(|row| ((row.block, row.name), row)).collect();
    let mut roff = Roff::new();
    roff.control("TH", ["vrrpd.conf", "5", "", "vrrpd"]);
    section(&mut roff, "NAME", &["vrrpd.conf - configuration of vrrpd, in keepalived.conf syntax"]);
    section(&mut roff, "SYNOPSIS", &["/etc/keepalived/keepalived.conf"]);
    section(&mut roff, "DESCRIPTION", DESCRIPTION);
    section(&mut roff, "EXAMPLE", &["One VIP on two nodes. The other node has priority 100:"]);
    verbatim(&mut roff, EXAMPLE);
    roff.control("SH", ["KEYWORDS"]);
    for block in blocks(rows) {
        roff.control("SS", [if block == "/" { "Root level" } else { block }]);
        for row in rows.iter().filter(|row| row.block == block) {
            let usage = format!(" {}", row.usage);
            let own = OWN_KEYWORDS.iter().find(|(block, name, _)| (row.block, row.name) == (*block, *name));
            let own = own.map(|(_, _, meaning)| format!("{meaning} "));
            let description =
                find.get(&(row.block, row.name)).map(|known| sentence(known)).or(own).unwrap_or_default();
            keyword(&mut roff, row.name, usage.trim_end(), &format!("{description}{}", effect(row)));
        }
    }
    roff.control("SH", ["BLOCK ENTRIES"]);
    for (grammar, title) in LINES {
        roff.control("SS", [*title]);
        for row in known.iter().filter(|row| row.block == *grammar) {
            keyword(&mut roff, row.syntax, "", &sentence(row));
        }
    }
    section(&mut roff, "SEE ALSO", &["vrrpd(8), ip-address(8), ip-route(8), ip-rule(8)"]);
    roff.to_roff()
}

/// Returns the blocks that have at least one keyword that the daemon accepts.
fn blocks(rows: &[Listed]) -> Vec<&'static str> {
    let mut blocks = Vec::new();
    for row in rows.iter().filter(|row| row.status != Status::Refused) {
        if !blocks.contains(&row.block) {
            blocks.push(row.block);
        }
    }
    blocks
}

fn keyword(roff: &mut Roff, name: &str, usage: &str, meaning: &str) {
    roff.control("TP", []);
    roff.text([bold(name), roman(usage)]);
    assert!(!meaning.is_empty(), "{name}: the list of keywords does not say what it means");
    roff.text([roman(meaning.trim_end())]);
}

fn sentence(row: &KeywordRow<'_>) -> String {
    let mut letters = row.meaning.chars();
    let meaning = match letters.next() {
        None | Some('-') => String::new(),
        Some(first) => {
            format!("{}{}. ", first.to_uppercase(), letters.as_str().trim_end_matches('.'))
        }
    };
    match row.default {
        "-" | "off" | "none" => meaning,
        default => format!("{meaning}Default: {default}. "),
    }
}

fn effect(row: &Listed) -> String {
    match row.status {
        Status::Effective => String::new(),
        Status::NoEffectYet => "No effect yet.".to_owned(),
        Status::Refused => format!("Refused: {}.", row.refusal.unwrap_or_default()),
    }
}

const DESCRIPTION: &[&str] = &[
    "Each line has one keyword followed by its arguments. Braces enclose the content of a block. A ! or # starts a comment. \
     Arguments that contain spaces must be in double quotes.",
    "include FILE reads another file. $NAME=TEXT defines the variable $NAME. A line that starts with @ID takes effect only on \
     the node whose host name or -i option is ID. ~SEQ(VAR, START, STEP, END) repeats the rest of its line.",
    "The syntax is that of keepalived.conf. vrrpd check FILE checks a file on any host; vrrpd -t also checks it against the \
     interfaces, users and scripts of the local host.",
];

const EXAMPLE: &str = "\
vrrp_instance web {
    interface eth0
    virtual_router_id 51
    priority 150
    virtual_ipaddress {
        10.0.0.100/24
    }
}";
