//! keepalived's own dump of what it understood (`keepalived.data`) beside ours, line by line; of BFD and virtual servers
//! beside our Model, field by field.
//!
//! Each file runs for a moment in both daemons, one after the other, and each is told to write its dump.

mod beside;
mod bfd;
mod compare;
mod daemon;
pub(crate) mod lvs;
mod text;
mod values;

use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use text::Dump;
use vrrpd::config::{Level, Request, read};

use crate::corpus::File;
use crate::lab::{FOLDER, ID, Lab, enter_network};

/// Daemons that run at a time: they mostly wait for their own end, which takes a second.
const DAEMONS: usize = 12;
/// What is run; other themes need a kernel with IPVS, or change the daemon itself.
const THEMES: &[&str] = &[
    "plain",
    "unicast",
    "ipv6",
    "sync",
    "tracking",
    "scripts",
    "authentication",
    "language",
    "routes",
    "rules",
    "bfd",
    "static",
    "vmac",
];
/// Files of other themes.
const ALSO: &[&str] = &[
    "global/below",
    "global/booleans",
    "global/mail",
    "global/names",
    "global/seed",
    "global/start",
    "global/twice",
    "global/umask",
];
/// Files of these themes that cannot be compared.
const LEFT_OUT: &[(&str, &str)] = &[
    ("static/track-group", "groups of static entries are not in the Model"),
    ("language/well-known", "a number is drawn in each process"),
    ("language/environment", "the environment of this process is not the daemon's"),
];
/// What differs without meaning: file, words of the line, reason.
const DIFFERENCES: &[(&str, &str, &str)] = &[
    (
        "rules/from-everywhere",
        "     from ",
        "keepalived shows the word `all` as 0.0.0.0/0, which selects the same",
    ),
    (
        "unicast/check-source",
        "Check unicast src",
        "keepalived adds `vrrp_check_unicast_src` when a packet comes in",
    ),
    (
        "unicast/no-peer-yet",
        "nicast",
        "keepalived shows what an instance that never speaks would do by multicast",
    ),
    ("unicast/no-peer-yet", "Multicast address", "the same"),
    ("unicast/no-peer-yet", "Number of config faults", "the same"),
    ("vmac/mac-prefix", "MAC = ", "keepalived says where its last byte is from"),
];

/// The files whose dump is compared.
pub(crate) fn files(all: Vec<File>) -> Vec<File> {
    let theme = |file: &File| THEMES.contains(&file.folder.as_str()) || ALSO.contains(&file.id.as_str());
    let chosen = |file: &File| theme(file) && LEFT_OUT.iter().all(|(id, _)| *id != file.id);
    all.into_iter().filter(chosen).collect()
}

/// Runs every file and compares; the lines that were compared, and what differs.
pub(crate) fn compare_all(lab: &Lab, files: &[File]) -> (usize, Vec<String>) {
    let next = AtomicUsize::new(0);
    let outcome = Mutex::new((0, Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..DAEMONS {
            scope.spawn(|| {
                enter_network();
                while let Some(file) = files.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let (fields, wrong) = compare_file(lab, file);
                    let mut outcome = outcome.lock().unwrap();
                    outcome.0 += fields;
                    outcome.1.extend(wrong);
                }
            });
        }
    });
    outcome.into_inner().unwrap()
}

/// Without what the process that speaks BFD has to say, which begins anew.
fn of_vrrp(dumps: &str) -> &str {
    const BEGINNING: &str = "------< Global definitions >------";
    dumps.match_indices(BEGINNING).nth(1).map_or(dumps, |(at, _)| &dumps[..at])
}

fn compare_file(lab: &Lab, file: &File) -> (usize, Vec<String>) {
    let path = format!("{FOLDER}/{}.conf", file.id);
    let request = Request {
        file: Path::new(&path),
        config_id: ID,
        strict_includes: false,
        level: Level::Host,
        vrrp_only: false,
        namespace: None,
    };
    let Some(model) = read(&request).model else {
        return (0, vec![format!("{}: we have no Model", file.id)]);
    };
    let conf = Path::new(&path);
    let theirs = match daemon::dump_of(&lab.keepalived, conf, !model.bfd_instances.is_empty()) {
        Ok(text) => text,
        Err(log) => return (0, vec![format!("{}: keepalived does not run:\n{log}", file.id)]),
    };
    let mut of_sessions = Vec::new();
    let fields = bfd::TABLE.compare(&Dump::parse(&theirs), &model, &model.bfd_instances, &mut of_sessions);
    let of_sessions: Vec<String> = of_sessions.iter().map(ToString::to_string).collect();
    // keepalived has no VRRP process then.
    if model.instances.is_empty() && !model.bfd_instances.is_empty() {
        return (fields, unexplained(&file.id, &of_sessions));
    }
    let ours = match daemon::dump_of(Path::new(env!("CARGO_BIN_EXE_vrrpd")), conf, false) {
        Ok(text) => text,
        Err(log) => return (0, vec![format!("{}: vrrpd does not run:\n{log}", file.id)]),
    };
    let (lines, mut differences) = beside::compare(of_vrrp(&theirs), of_vrrp(&ours));
    differences.extend(of_sessions);
    (fields + lines, unexplained(&file.id, &differences))
}

/// Differences without a reason, and reasons without a difference.
fn unexplained(id: &str, differences: &[String]) -> Vec<String> {
    let known: Vec<&str> =
        DIFFERENCES.iter().filter(|(file, ..)| *file == id).map(|(_, words, _)| *words).collect();
    let new = differences.iter().filter(|difference| !known.iter().any(|words| difference.contains(words)));
    let gone =
        known.iter().filter(|words| differences.iter().all(|difference| !difference.contains(**words)));
    let gone = gone.map(|words| format!("{id}: `{words}` stands in DIFFERENCES, but does not differ"));
    new.map(|difference| format!("{id}: {difference}")).chain(gone).collect()
}
