//! Embeds the test cases in `cases/` in the test binary, because it runs in a virtual machine.

use super::case::Case;

macro_rules! cases {
    ($($name:literal)*) => {
        vec![$(Case::parse($name, include_str!(concat!("cases/", $name, ".case")))),*]
    };
}

pub(crate) fn all() -> Vec<Case> {
    cases![
        "alpha-omega"
        "any-port"
        "better-quorum"
        "better-reload"
        "coming-and-going"
        "dead-at-start"
        "direct-routing"
        "fwmark"
        "group"
        "hashing"
        "inhibited"
        "ipv6"
        "mails"
        "mails-of-servers-alone"
        "nat"
        "pages"
        "quorum"
        "several-checks"
        "sorry-server"
        "suspended"
        "told-at-start"
        "tunnels"
        "udp"
        "unknown-scheduler"
        "weights-by-file"
        "weights-by-program"
    ]
}

/// Returns the names of the files in `cases/` that are missing from the list.
pub(crate) fn unlisted() -> Vec<String> {
    let directory =
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/system/guest/virtual_servers/cases"))
            .unwrap();
    let names =
        directory.map(|file| file.unwrap().path().file_stem().unwrap().to_string_lossy().into_owned());
    let known = all();
    names.filter(|name| known.iter().all(|case| case.name != name)).collect()
}
