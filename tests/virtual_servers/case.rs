//! How a case is written.
//!
//! ```text
//! # What it is about.
//! differs: PART OF A LINE -- why only one of the two says it
//! == keepalived.conf
//! virtual_server ...        lines that begin with - are gone after the reload, those that begin with + come with it
//! == start                  an event, and the table that follows from it
//! TCP 10.0.0.100:80 rr
//!   10.1.0.1:80 Route 1
//! == down 10.1.0.1:80
//! ```
//!
//! Events: `start`, `down ADDRESS:PORT`, `up ADDRESS:PORT`, `write FILE TEXT`, `ip ARGUMENTS`, `reload`, `stop`; several of
//! them are joined by `and`. A line of a table that begins with `vrrpd:` or `keepalived:` is for that one alone, and so are
//! those with `2.2:` for a keepalived before 2.4, whose faults these are, and `2.4:` for all others. `until TEXT`
//! among them waits until both have told that. `HOOK WORDS` in a configuration is a program that notes the words, `DIR` the
//! folder of the daemon. Every `real_server` answers; see `servers.rs`.
//!
//! Checks begin at random. What one of them finds without a change of the table needs an `until`: else the next event may
//! come before it in one daemon and after it in the other.

use crate::node::{Program, is_before_2_4};
use crate::table;

/// Parts of lines that a keepalived before 2.4 has otherwise: it activates every check again at a reload, and calls a page
/// by TLS an HTTP_CHECK.
const BEFORE_2_4: &[&str] = &["Activating healthchecker ", "]:tcp:443 failed after "];
/// The alert mail for a failed HTTP check: its wording in keepalived before 2.4, and since then.
const HTTP_FAILURE_MAIL: (&str, &str) = (": HTTP request failed <=", ": HTTP/SSL request failed <=");

pub(crate) struct Case {
    pub(crate) name: &'static str,
    /// Before the reload, and after it.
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
        let one = |gone: char, there: char| {
            let lines = file.lines().filter(|line| !line.starts_with(gone));
            lines.map(|line| line.strip_prefix(there).unwrap_or(line)).collect::<Vec<_>>().join("\n") + "\n"
        };
        let mut steps: Vec<Step> = parts.map(|part| Step::parse(name, part)).collect();
        if steps.last().is_none_or(|last| last.name != "stop") {
            steps.push(Step::parse(name, "stop"));
        }
        Self { name, files: [one('+', '-'), one('-', '+')], steps, differs: differs.collect() }
    }

    /// Without what differs on purpose.
    pub(crate) fn what_counts(&self, told: &[String]) -> Vec<String> {
        let older = if is_before_2_4() { BEFORE_2_4 } else { &[] };
        let counts = |line: &&String| !self.differs.iter().chain(older).any(|part| line.contains(part));
        let (old, current) = HTTP_FAILURE_MAIL;
        let reworded =
            |line: &String| if is_before_2_4() { line.replace(old, current) } else { line.clone() };
        told.iter().filter(counts).map(reworded).collect()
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
            Some((whose, line)) => own.contains(&whose).then_some(line),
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
            _ => panic!("{case}: what is `{text}`?"),
        }
    }
}
