//! Compares keepalived's `keepalived.data` with vrrpd's line by line, and its BFD and virtual server dumps
//! with the `Model`.
//!
//! Each configuration runs briefly in one daemon after the other.

mod bfd;
mod compare;
mod daemon;
mod lines;
pub(crate) mod lvs;
mod text;
mod values;

use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use daemon::NoDump;
use text::Dump;
use vrrpd::config::{Level, Request, read};

use crate::compat::differential::corpus::File;
use crate::compat::differential::lab::{DIRECTORY, ID, Lab, enter_network};

/// Number of daemons that run concurrently. They spend most of their time in shutdown, which takes a second.
const DAEMONS: usize = 12;
/// The corpus directories whose configurations are run to compare dumps. The remaining directories need IPVS
/// or change how the daemon itself runs.
const DIRECTORIES: &[&str] = &[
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
/// Individual configurations from the remaining corpus directories whose dumps are compared too.
const EXTRA_FILES: &[&str] = &[
    "global/below",
    "global/booleans",
    "global/mail",
    "global/names",
    "global/seed",
    "global/start",
    "global/twice",
    "global/umask",
];
/// Configurations whose dumps cannot be compared, with the reason.
const LEFT_OUT: &[(&str, &str)] = &[
    ("static/track-group", "groups of static entries are not in the Model"),
    ("language/well-known", "a number is drawn in each process"),
    ("language/environment", "the environment of this process is not the daemon's"),
];
/// Harmless differences between the dumps of vrrpd and keepalived: file id, part of the line, and reason.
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
        "keepalived shows what an instance that never advertises would do by multicast",
    ),
    ("unicast/no-peer-yet", "Multicast address", "the same"),
    ("unicast/no-peer-yet", "Number of config faults", "the same"),
    ("vmac/mac-prefix", "MAC = ", "keepalived adds the origin of the last byte"),
];

/// Selects the test configurations for which the state dumps of vrrpd and keepalived are compared.
pub(crate) fn files(all: Vec<File>) -> Vec<File> {
    let theme = |file: &File| {
        DIRECTORIES.contains(&file.directory.as_str()) || EXTRA_FILES.contains(&file.id.as_str())
    };
    let chosen = |file: &File| theme(file) && LEFT_OUT.iter().all(|(id, _)| *id != file.id);
    all.into_iter().filter(chosen).collect()
}

/// Runs each configuration in vrrpd and keepalived. Returns the number of dump lines compared, and the differences.
pub(crate) fn compare_all(lab: &Lab, files: &[File]) -> (usize, Vec<String>) {
    let next = AtomicUsize::new(0);
    let outcome = Mutex::new((0, Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..DAEMONS {
            scope.spawn(|| {
                while let Some(file) = files.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let (fields, errors) = compare_file(lab, file);
                    let mut outcome = outcome.lock().unwrap();
                    outcome.0 += fields;
                    outcome.1.extend(errors);
                }
            });
        }
    });
    outcome.into_inner().unwrap()
}

/// Returns the VRRP part of a state dump. The BFD part starts at the second `Global definitions` heading.
fn vrrp_dump(dumps: &str) -> &str {
    const BEGINNING: &str = "------< Global definitions >------";
    dumps.match_indices(BEGINNING).nth(1).map_or(dumps, |(at, _)| &dumps[..at])
}

fn compare_file(lab: &Lab, file: &File) -> (usize, Vec<String>) {
    // Each daemon gets a new network, because it removes an interface's address that is also one of its VIPs.
    enter_network();
    let path = format!("{DIRECTORY}/{}.conf", file.id);
    let request = Request {
        file: Path::new(&path),
        config_id: ID,
        has_explicit_id: true,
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
        Err(NoDump { log }) => return (0, vec![format!("{}: keepalived does not run:\n{log}", file.id)]),
    };
    let mut bfd_differences = Vec::new();
    let fields =
        bfd::TABLE.compare(&Dump::parse(&theirs), &model, &model.bfd_instances, &mut bfd_differences);
    let bfd_differences: Vec<String> = bfd_differences.iter().map(ToString::to_string).collect();
    // Without instances, keepalived has no VRRP process.
    if model.instances.is_empty() && !model.bfd_instances.is_empty() {
        return (fields, unexplained(&file.id, &bfd_differences));
    }
    enter_network();
    let ours = match daemon::dump_of(Path::new(env!("CARGO_BIN_EXE_vrrpd")), conf, false) {
        Ok(text) => text,
        Err(NoDump { log }) => return (0, vec![format!("{}: vrrpd does not run:\n{log}", file.id)]),
    };
    let (lines, mut differences) = lines::compare(vrrp_dump(&theirs), vrrp_dump(&ours));
    differences.extend(bfd_differences);
    (fields + lines, unexplained(&file.id, &differences))
}

/// Describes each difference that is not in [`DIFFERENCES`], and each entry of that list that no longer
/// differs.
fn unexplained(id: &str, differences: &[String]) -> Vec<String> {
    let known: Vec<&str> =
        DIFFERENCES.iter().filter(|(file, ..)| *file == id).map(|(_, part, _)| *part).collect();
    let new = differences.iter().filter(|difference| !known.iter().any(|part| difference.contains(part)));
    let gone = known.iter().filter(|part| differences.iter().all(|difference| !difference.contains(**part)));
    let gone = gone.map(|part| format!("{id}: `{part}` is listed in DIFFERENCES, but does not differ"));
    new.map(|difference| format!("{id}: {difference}")).chain(gone).collect()
}
