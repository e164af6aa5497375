//! What the configuration shows about each health check of a node.

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::config::{Model, Test, VrrpInstance, VrrpScript};
use vrrpd_model::units::Weight;

use super::command_line::CommandLine;
use super::destination::Destination;

/// The names of common programs to which clients connect.
const SERVERS: &[&str] = &[
    "haproxy",
    "nginx",
    "httpd",
    "apache2",
    "envoy",
    "traefik",
    "varnishd",
    "squid",
    "mysqld",
    "mariadb",
    "mariadbd",
    "proxysql",
    "postgres",
    "postgresql",
    "pgbouncer",
    "redis",
    "named",
    "unbound",
    "dnsdist",
    "postfix",
    "dovecot",
];

/// What a health check tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    /// A process or a port of this node.
    LocalService,
    /// Only whether other hosts answer pings.
    Network,
    Unknown,
}

/// A `vrrp_script` block.
pub(super) struct Script<'m> {
    pub(super) settings: &'m VrrpScript,
    pub(super) destinations: Vec<Destination>,
    /// The process or unit whose presence it tests.
    pub(super) process: Option<String>,
    /// The entry of [`SERVERS`] that its command line or its name contains.
    pub(super) server: Option<&'static str>,
    pub(super) subject: Subject,
    pub(super) selects_role: bool,
}

impl<'m> Script<'m> {
    fn new(settings: &'m VrrpScript, model: &Model) -> Self {
        let destinations = Destination::all_of(&settings.test);
        let line = command_line(settings);
        let process = line.and_then(CommandLine::tested_process);
        let words = line.map(CommandLine::words).unwrap_or_default();
        let server = words.iter().chain([&settings.name]).find_map(|word| named_server(word));

        let subject = if !destinations.is_empty() && destinations.iter().all(Destination::is_ping) {
            Subject::Network
        } else if process.is_some() || destinations.iter().any(|one| one.address.is_loopback()) {
            Subject::LocalService
        } else {
            Subject::Unknown
        };
        let selects_role = model.role_checks.scripts.contains(&settings.name);
        Self { settings, destinations, process, server, subject, selects_role }
    }

    pub(super) fn name(&self) -> &'m str {
        &self.settings.name
    }

    pub(super) fn command_line(&self) -> Option<CommandLine<'m>> {
        command_line(self.settings)
    }

    /// Returns the keyword of the line that defines the test.
    pub(super) fn keyword(&self) -> &'static str {
        if self.settings.probes().is_empty() { "script" } else { "probe" }
    }

    /// Whether it evidently tests a service of this node, though perhaps through a program that is unknown.
    pub(super) fn tests_service(&self) -> bool {
        self.subject == Subject::LocalService || (self.subject == Subject::Unknown && self.server.is_some())
    }
}

fn command_line(script: &VrrpScript) -> Option<CommandLine<'_>> {
    match &script.test {
        Test::Run(command) => Some(CommandLine::new(&command.argv)),
        Test::Readable(_) | Test::Probes(_) | Test::Ranking(_) => None,
    }
}

/// Returns the entry of [`SERVERS`] that is a part of `text`, as in `/etc/check_haproxy.sh`.
pub(super) fn named_server(text: &str) -> Option<&'static str> {
    let mut parts = text.split(|c: char| !c.is_ascii_alphanumeric());
    parts.find_map(|part| SERVERS.iter().copied().find(|server| *server == part))
}

/// An entry of `track_script`.
#[derive(Clone, Copy)]
pub(super) struct TrackedScript<'c, 'm> {
    pub(super) script: &'c Script<'m>,
    pub(super) weight: Weight,
    pub(super) reverse: bool,
}

/// The `vrrp_script` blocks of one node.
pub(super) struct HealthChecks<'m> {
    scripts: Vec<Script<'m>>,
    /// The index in `scripts` of each name.
    indexes: FxHashMap<&'m str, usize>,
    tracked: FxHashSet<&'m str>,
}

impl<'m> HealthChecks<'m> {
    pub(super) fn new(model: &'m Model) -> Self {
        let mut checks =
            Self { scripts: Vec::new(), indexes: FxHashMap::default(), tracked: FxHashSet::default() };
        for script in &model.scripts {
            if !checks.indexes.contains_key(script.name.as_str()) {
                checks.indexes.insert(&script.name, checks.scripts.len());
                checks.scripts.push(Script::new(script, model));
            }
        }
        for instance in &model.instances {
            checks.tracked.extend(instance.track_scripts.iter().map(|entry| entry.name.as_str()));
        }
        checks
    }

    pub(super) fn get(&self, name: &str) -> Option<&Script<'m>> {
        self.scripts.get(*self.indexes.get(name)?)
    }

    /// Iterates over the scripts that any instance tracks, in file order.
    pub(super) fn tracked(&self) -> impl Iterator<Item = &Script<'m>> {
        self.scripts.iter().filter(|script| self.tracked.contains(script.name()))
    }

    /// Iterates over the scripts that no instance tracks, in file order.
    pub(super) fn untracked(&self) -> impl Iterator<Item = &Script<'m>> {
        self.scripts.iter().filter(|script| !self.tracked.contains(script.name()))
    }

    /// Whether `instance` tracks a common server, such as HAProxy.
    pub(super) fn tracks_server(&self, instance: &VrrpInstance) -> bool {
        self.tracked_by(instance).any(|tracked| tracked.script.server.is_some())
    }

    /// Iterates over the scripts that `instance` or its sync group tracks.
    pub(super) fn tracked_by<'c>(
        &'c self,
        instance: &'c VrrpInstance,
    ) -> impl Iterator<Item = TrackedScript<'c, 'm>> {
        instance.track_scripts.iter().filter_map(|entry| {
            Some(TrackedScript {
                script: self.get(&entry.name)?,
                weight: entry.weight,
                reverse: entry.reverse,
            })
        })
    }
}
