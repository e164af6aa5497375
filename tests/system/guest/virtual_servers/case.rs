//! Parses the files in `cases/`.
//!
//! ```text
//! # Description.
//! differs: PART OF A LINE -- why only one daemon reports it
//! == keepalived.conf
//! virtual_server ...
//! == start
//! TCP 10.0.0.100:80 rr
//!   10.1.0.1:80 Route 1
//! == down 10.1.0.1:80
//! ```
//!
//! In the configuration, a reload removes the lines that begin with `-` and adds those that begin with `+`.
//! `HOOK ARGUMENTS` is a notify script that records its arguments, and `DIR` is the daemon's directory. Every
//! `real_server` answers at first; see `servers.rs`.
//!
//! Each further section is an event and the IPVS table that must follow. The events are `start`,
//! `down ADDRESS:PORT`, `up ADDRESS:PORT`, `write FILE TEXT`, `ip ARGUMENTS`, `reload` and `stop`, and `and`
//! joins several. A table line can be limited by a prefix: `vrrpd:`, `keepalived:`, `2.2:` for the bugs of
//! keepalived before 2.4, or `2.4:` for every other program. A line `until TEXT` waits until both daemons
//! have reported TEXT.
//!
//! Checks start at random times, so a result that does not change the table needs an `until`. Otherwise the
//! next event could precede it in one daemon and follow it in the other.

use super::node::{Program, is_before_2_4};
use super::table;

/// Parts of log lines that differ in keepalived before 2.4, which reactivates every check on a reload and
/// logs an `SSL_GET` as `HTTP_CHECK`.
const BEFORE_2_4: &[&str] = &["Activating healthchecker ", "]:tcp:443 failed after "];
/// The alert mail for a failed HTTP check: its wording in keepalived before 2.4, and since then.
const HTTP_FAILURE_MAIL: (&str, &str) = (": HTTP request failed <=", ": HTTP/SSL request failed <=");

pub(crate) struct Case {
    pub(crate) name: &'static str,
    /// The configuration before and after the reload.
    pub(crate) files: [String; 2],
    pub(crate) steps: Vec<Step>,
    differs: Vec<&'static str>,
}

pub(crate) struct Step {
    pub(crate) name: &'static str,
    pub(crate) action: Vec<Action>,
    table: Vec<&'static str>,
    pub(crate) until: Vec<&'static str>,
}

#[derive(Clone, Copy)]
pub(crate) enum Action {
    Start,
    Down(&'static str),
    Up(&'static str),
    Write(&'static str, &'static str),
    Ip(&'static str),
    Reload,
    Stop,
}

impl Case {
    pub(crate) fn parse(name: &'static str, text: &'static str) -> Self {
        let mut parts = text.split("\n== ");
        let head = parts.next().unwrap();
        let differs = head.lines().filter_map(|line| line.strip_prefix("differs: ")?.split(" -- ").next());
        let file = parts.next().and_then(|part| part.strip_prefix("keepalived.conf\n"));
        let file = file.unwrap_or_else(|| panic!("{name} has no configuration"));
        let one = |removed: char, added: char| {
            let lines = file.lines().filter(|line| !line.starts_with(removed));
            lines.map(|line| line.strip_prefix(added).unwrap_or(line)).collect::<Vec<_>>().join("\n") + "\n"
        };
        let mut steps: Vec<Step> = parts.map(|part| Step::parse(name, part)).collect();
        if steps.last().is_none_or(|last| last.name != "stop") {
            steps.push(Step::parse(name, "stop"));
        }
        Self { name, files: [one('+', '-'), one('-', '+')], steps, differs: differs.collect() }
    }

    /// Prepares a daemon's output for comparison: drops the lines in which vrrpd and keepalived differ on purpose, and
    /// updates the wording of older keepalived releases.
    pub(crate) fn comparable(&self, reports: &[String]) -> Vec<String> {
        let older = if is_before_2_4() { BEFORE_2_4 } else { &[] };
        let is_compared = |line: &&String| !self.differs.iter().chain(older).any(|part| line.contains(part));
        let (old, current) = HTTP_FAILURE_MAIL;
        let reworded =
            |line: &String| if is_before_2_4() { line.replace(old, current) } else { line.clone() };
        reports.iter().filter(is_compared).map(reworded).collect()
    }
}

impl Step {
    fn parse(case: &str, part: &'static str) -> Self {
        let (name, table) = part.split_once('\n').unwrap_or((part, ""));
        let (until, table) = table.lines().partition(|line| line.starts_with("until "));
        let action = name.split(" and ").map(|one| Action::parse(case, one)).collect();
        Self {
            name,
            action,
            table,
            until: Vec::into_iter(until).map(|line: &str| &line["until ".len()..]).collect(),
        }
    }

    pub(crate) fn table_of(&self, program: Program) -> Vec<String> {
        let own: &[&str] = match program {
            Program::Vrrpd => &["vrrpd", "2.4"],
            Program::Keepalived if is_before_2_4() => &["keepalived", "2.2"],
            Program::Keepalived => &["keepalived", "2.4"],
        };
        let lines = self.table.iter().filter_map(|line| match line.split_once(": ") {
            Some((prefix, line)) => own.contains(&prefix).then_some(line),
            None => Some(*line),
        });
        table::sorted(lines.map(str::to_owned).collect())
    }
}

impl Action {
    fn parse(case: &str, text: &'static str) -> Self {
        let (verb, rest) = text.split_once(' ').unwrap_or((text, ""));
        match verb {
            "start" => Self::Start,
            "down" => Self::Down(rest),
            "up" => Self::Up(rest),
            "write" => rest.split_once(' ').map(|(file, text)| Self::Write(file, text)).unwrap(),
            "ip" => Self::Ip(rest),
            "reload" => Self::Reload,
            "stop" => Self::Stop,
            _ => panic!("{case}: unknown event `{text}`"),
        }
    }
}
