//! Generates the fuzzing dictionary: every keyword, and the special syntax of the preprocessor.

use std::collections::BTreeSet;

use vrrpd::config::keywords;

/// Entries of the fuzzing dictionary that are not configuration keywords.
const OTHERS: &[&str] = &[
    "~SEQ(i,1,3) ",
    "~SEQx(",
    "~LST(",
    "~LST({i,j},{a,b}) ",
    "$X=",
    "${X}",
    "$X",
    "${_RANDOM 1 9}",
    "${_ENV X}",
    "$_PWD",
    "$_INSTANCE",
    "${_HASH}",
    "@node1 ",
    "@^node1 ",
    "include ",
    "includea ",
    "includew ",
    "k.conf",
    "\\x0a=== a.conf\\x0a",
    "a.conf",
    "{a,b}.conf",
    "\\\\\\x0a",
    "\\x22",
    "'",
    " {\\x0a",
    "\\x0a}\\x0a",
    "weight ",
    "reverse",
    "dev ",
    "via ",
    "nexthop ",
    "table ",
    "from ",
    "to ",
    "192.0.2.1",
    "10.0.0.0/8",
    "2001:db8::1/64",
    "fe80::1",
    "eth0",
    "hex:",
    "MASTER",
    "BACKUP",
    "PASS",
    "forever",
    "tcp ",
    "dns ",
    "ping ",
    "http://",
    "https://",
    "localhost",
    "[::1]:80",
    "%eth0",
    "status ",
    "contains ",
    " failover",
];

pub(crate) fn dictionary() -> String {
    let words: BTreeSet<String> = keywords().into_iter().map(|row| format!("{} ", row.name)).collect();
    let words = words.iter().map(String::as_str).chain(OTHERS.iter().copied());
    let lines: Vec<String> = words.map(|word| format!("\"{word}\"\n")).collect();
    format!("# Made by UPDATE=1 cargo test --test offline generated\n{}", lines.concat())
}
