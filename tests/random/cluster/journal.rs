//! A node's notify script and FIFO reader, and the journal in which they record their calls.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

const PRELUDE: &str = r#"#!/bin/sh
record() { read now _ < /proc/uptime; echo "$now $*" >> /run/journal; }
"#;
/// Only vrrpd writes ALERT lines, and keepalived terminates the reader before it writes STOP, so both are left out.
const READER: &str = r#"while read kind name state _; do
    [ $kind = ALERT ] && continue
    case $state in MASTER | BACKUP | FAULT) record fifo $name $state ;; esac
done < $1
"#;
/// The resolution of `/proc/uptime`.
const RESOLUTION: Duration = Duration::from_millis(10);
/// A script that has not recorded its end after this time has been killed.
const LONGEST_SCRIPT: Duration = Duration::from_secs(4);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Script,
    ScriptEnd,
    Fifo,
}

struct Entry {
    time: Duration,
    kind: Kind,
    /// The name of the instance or sync group.
    name: String,
    state: String,
}

impl Entry {
    fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split(' ');
        let time = Duration::from_secs_f64(fields.next()?.parse().ok()?);
        let kind = match fields.next()? {
            "begin" => Kind::Script,
            "end" => Kind::ScriptEnd,
            "fifo" => Kind::Fifo,
            _ => return None,
        };
        Some(Self { time, kind, name: fields.next()?.trim_matches('"').into(), state: fields.next()?.into() })
    }

    fn ends(&self, script: &Self) -> bool {
        self.kind == Kind::ScriptEnd && self.name == script.name && self.state == script.state
    }
}

pub(super) struct Journal(Vec<Entry>);

impl Journal {
    /// Writes the scripts and an empty journal to the directory that is the node's `/run`.
    pub(super) fn install(directory: &Path, slow_states: &[(&str, u8)]) -> io::Result<()> {
        let mut notify = "record begin $2 $3\n".to_owned();
        for (state, seconds) in slow_states {
            notify += &format!("[ $3 = {state} ] && sleep {seconds}\n");
        }
        notify += "record end $2 $3\n";

        for (name, body) in [("notify", notify.as_str()), ("reader", READER)] {
            fs::write(directory.join(name), [PRELUDE, body].concat())?;
            fs::set_permissions(directory.join(name), Permissions::from_mode(0o755))?;
        }
        fs::write(directory.join("journal"), "")
    }

    pub(super) fn read(directory: &Path) -> Self {
        let text = fs::read_to_string(directory.join("journal")).expect("the journal is installed");
        Self(text.lines().filter_map(Entry::parse).collect())
    }

    pub(super) fn scripts_started(&self) -> usize {
        self.0.iter().filter(|entry| entry.kind == Kind::Script).count()
    }

    /// Returns the time of the last entry, or the time by which the scripts that are still running will have ended.
    pub(super) fn busy_until(&self) -> Duration {
        let times = self.0.iter().enumerate().map(|(index, entry)| {
            let is_running =
                entry.kind == Kind::Script && !self.0[index..].iter().any(|later| later.ends(entry));
            if is_running { entry.time + LONGEST_SCRIPT } else { entry.time }
        });
        times.max().unwrap_or_default()
    }

    /// Whether the last script of the instance that had ended by `time` was the one for MASTER.
    pub(super) fn service_runs(&self, instance: &str, time: Duration) -> bool {
        let has_ended =
            |entry: &&Entry| entry.kind == Kind::ScriptEnd && entry.time <= time && entry.name == instance;
        self.0.iter().rfind(has_ended).is_some_and(|entry| entry.state == "MASTER")
    }

    /// Returns the receiver and the state of each notification since `start`.
    pub(super) fn notifications(&self, start: Duration) -> impl Iterator<Item = (String, String)> {
        self.0
            .iter()
            .filter(move |entry| entry.time + RESOLUTION > start && entry.kind != Kind::ScriptEnd)
            .map(|entry| (format!("{:?} of {}", entry.kind, entry.name), entry.state.clone()))
    }
}
