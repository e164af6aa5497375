//! The privileges that the tables in `docs/reference/daemon.md` state for each process.

use std::collections::BTreeSet;

use nix::unistd::User;

use super::status::Status;

const PAGE: &str = include_str!("../../../../../docs/reference/daemon.md");
const PROCESSES: &str = "| Process | Task | Runs | User | Capabilities | `no_new_privs` | seccomp |";
const ADDITIONS: &str = "| Process | With | Also keeps |";
/// Without a user `vrrpd`, the unprivileged user's ID is this plus the PID of the main process.
const FIRST_SUBSTITUTE_UID: u32 = 2_100_000_000;

/// The privileges of one thread.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Privileges {
    uids: BTreeSet<u32>,
    permitted: BTreeSet<String>,
    effective: BTreeSet<String>,
    ambient: BTreeSet<String>,
    no_new_privs: bool,
    seccomp: bool,
}

impl Privileges {
    /// Returns the actual privileges of a `thread` of the daemon whose main process is `main`.
    pub(super) fn actual(thread: &Status, main: &Status) -> Self {
        Self {
            uids: thread.ids("Uid"),
            permitted: thread.capabilities("CapPrm"),
            effective: thread.capabilities("CapEff"),
            ambient: thread.capabilities("CapAmb"),
            no_new_privs: thread.field("NoNewPrivs") == "1",
            seccomp: thread.seccomp_filters() > main.seccomp_filters(),
        }
    }

    /// Returns the documented privileges of `process` in a configuration with `features`, which are cells of the column
    /// "With". `starts_scripts` is whether the process has scripts or agents to start.
    pub(super) fn documented(process: &str, features: &[&str], starts_scripts: bool, main: &Status) -> Self {
        let row =
            rows(PROCESSES).find(|row| row[0] == process).unwrap_or_else(|| panic!("no row for {process}"));
        let [_, _, _, user, capabilities, no_new_privs, seccomp] = row[..] else { panic!("{row:?}") };
        let flag = |cell| match cell {
            "Yes" => true,
            "No" => false,
            "Unless it starts scripts or agents" => !starts_scripts,
            other => panic!("unknown cell `{other}`"),
        };
        let uid = match user {
            "root" => 0,
            "`vrrpd`" => unprivileged_uid(main),
            other => panic!("unknown user `{other}`"),
        };
        let mut permitted = main.capabilities("CapPrm");
        if capabilities != "All" {
            let added = features.iter().map(|feature| addition(process, feature));
            let mut listed: Vec<_> = added.chain([capabilities]).flat_map(|cell| cell.split('`')).collect();
            if listed.contains(&"CAP_DAC_READ_SEARCH") && !permitted.contains("CAP_DAC_READ_SEARCH") {
                listed.push("CAP_DAC_OVERRIDE");
            }
            permitted.retain(|name| listed.contains(&name.as_str()));
        }
        Self {
            uids: [uid].into(),
            effective: permitted.clone(),
            permitted,
            ambient: BTreeSet::new(),
            no_new_privs: flag(no_new_privs),
            seccomp: flag(seccomp),
        }
    }
}

/// Returns the names of all documented processes.
pub(super) fn processes() -> BTreeSet<&'static str> {
    rows(PROCESSES).map(|row| row[0]).collect()
}

/// Returns the cell with the capabilities that `feature` adds to `process`.
fn addition(process: &str, feature: &str) -> &'static str {
    let is_listed = |row: &Vec<&str>| row[0].split(", ").any(|name| name.eq_ignore_ascii_case(process));
    let row = rows(ADDITIONS).filter(is_listed).find(|row| row[1] == feature);
    row.unwrap_or_else(|| panic!("no row for {process} with {feature}"))[2]
}

fn rows(header: &str) -> impl Iterator<Item = Vec<&'static str>> {
    let lines = PAGE.lines().skip_while(move |line| *line != header).skip(2);
    lines
        .take_while(|line| line.starts_with('|'))
        .map(|line| line.trim_matches('|').split('|').map(str::trim).collect())
}

fn unprivileged_uid(main: &Status) -> u32 {
    let substitute = FIRST_SUBSTITUTE_UID + main.field("Pid").parse::<u32>().unwrap();
    User::from_name("vrrpd").unwrap().map_or(substitute, |user| user.uid.as_raw())
}
