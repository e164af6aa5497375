//! Which failures of its service an instance's checks detect, as far as the configuration shows that.

use std::time::Duration;

use vrrpd_host::script::{commands, file_name};
use vrrpd_model::config::{Model, Probe, Test, VrrpInstance, VrrpScript};
use vrrpd_model::units::{Weight, parse_duration};

use super::command_line::CommandLine;
use super::destination::Request;
use super::health_checks::{HealthChecks, Script, Subject, named_server};

/// Programs that exit when the connection is established, which the kernel does for a service that hangs.
const CONNECTING_PROGRAMS: [&str; 4] = ["nc", "ncat", "netcat", "tcping"];
/// Commands that only pass on or discard a result.
const NEUTRAL_COMMANDS: [&str; 6] = ["sh", "bash", "dash", "ash", "exit", "exec"];
/// The servers that keep data, which a needless failover puts at risk.
const DATABASES: [&str; 6] = ["mysqld", "mariadb", "mariadbd", "postgres", "postgresql", "redis"];

/// What a check detects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Detects {
    /// It tests something else, or cannot fail.
    Nothing,
    /// It tests that the process runs, or that its port is open.
    Crash,
    /// It waits for a response.
    CrashAndHang,
    Unknown,
}

/// A `track_script` entry, or the `probe` lines of an instance.
#[derive(Clone, Copy, Debug)]
pub struct ServiceCheck<'m> {
    pub script: &'m VrrpScript,
    pub weight: Weight,
    pub detects: Detects,
    /// The time after which a run fails if the service hangs.
    pub timeout: Duration,
}

/// The checks of one node.
pub struct ServiceChecks<'m> {
    model: &'m Model,
    checks: HealthChecks<'m>,
}

impl<'m> ServiceChecks<'m> {
    pub fn new(model: &'m Model) -> Self {
        Self { model, checks: HealthChecks::new(model) }
    }

    /// Returns the checks that `instance` or its sync group tracks.
    pub fn of(&self, instance: &VrrpInstance) -> Vec<ServiceCheck<'m>> {
        let mut found = Vec::new();
        for tracked in self.checks.tracked_by(instance) {
            let script = tracked.script.settings;
            let timeout = script.timeout.unwrap_or(script.interval);
            let own_timeout = tracked.script.command_line().and_then(time_limit);
            found.push(ServiceCheck {
                script,
                weight: tracked.weight,
                detects: if tracked.reverse { Detects::Unknown } else { detects(tracked.script) },
                timeout: own_timeout.map_or(timeout, |own| own.min(timeout)),
            });
        }
        found
    }

    /// Whether the VIPs of `instance` follow a database or another role.
    pub fn is_database(&self, instance: &VrrpInstance) -> bool {
        let of_scripts = self.checks.tracked_by(instance).filter_map(|tracked| tracked.script.server);
        let of_processes = instance.track_processes.iter().filter_map(|tracked| {
            named_server(&self.model.track_processes.iter().find(|one| one.name == tracked.name)?.process)
        });
        let names_database = |name: &str| name.contains("mysql") || DATABASES.contains(&name);
        self.model.role_checks.tracked_by(instance).is_some()
            || of_scripts.chain(of_processes).any(names_database)
            || instance.track_scripts.iter().any(|tracked| names_database(&tracked.name))
    }

    /// Returns the URL of this node that a script of `instance` requests.
    pub fn requested_url(&self, instance: &VrrpInstance) -> Option<String> {
        let mut destinations =
            self.checks.tracked_by(instance).flat_map(|tracked| &tracked.script.destinations);
        destinations.find_map(|destination| {
            let Request::Http { tls, path } = &destination.request else { return None };
            let endpoint = std::net::SocketAddr::new(destination.address, destination.port?);
            let scheme = if *tls { "https" } else { "http" };
            destination.address.is_loopback().then(|| format!("{scheme}://{endpoint}/{path}"))
        })
    }
}

fn detects(script: &Script<'_>) -> Detects {
    let is_local = script.subject == Subject::LocalService;
    match &script.settings.test {
        _ if script.subject == Subject::Network => Detects::Nothing,
        Test::Ranking(probes) => detected_by_probes(probes),
        Test::Probes(probes) if is_local => detected_by_probes(probes),
        Test::Readable(_) if is_local => Detects::Crash,
        Test::Run(command) => detected_by_command(CommandLine::new(&command.argv), script),
        Test::Probes(_) | Test::Readable(_) => Detects::Unknown,
    }
}

fn detected_by_probes(probes: &[Probe]) -> Detects {
    let waits_for_response = |probe: &Probe| match probe {
        Probe::Http(_) | Probe::Dns(_) => true,
        Probe::Exchange(exchange) => exchange.expect.is_some(),
        Probe::Tcp(_) | Probe::Ping(_) => false,
    };
    if probes.iter().any(waits_for_response) { Detects::CrashAndHang } else { Detects::Crash }
}

fn detected_by_command(line: CommandLine<'_>, script: &Script<'_>) -> Detects {
    if line.why_it_cannot_fail().is_some() {
        return Detects::Nothing;
    }
    let mut programs: Vec<String> = commands(line.words()).into_iter().filter_map(program_of).collect();
    programs.retain(|program| !NEUTRAL_COMMANDS.contains(&program.as_str()));
    // A further command may restart the service, or reverse the result.
    let is_reversed = line.shell_text().is_some_and(|text| text.contains("&& exit 1") || text.contains('!'));
    let is_plain = programs.len() <= 1 && !is_reversed && !line.kills_processes();
    if !is_plain || script.subject != Subject::LocalService {
        return Detects::Unknown;
    }

    let is_device = line.shell_text().is_some_and(|text| text.contains("/dev/tcp/"));
    let only_connects =
        is_device || programs.iter().any(|program| CONNECTING_PROGRAMS.contains(&program.as_str()));
    if script.process.is_some() || only_connects {
        Detects::Crash
    } else if programs
        .iter()
        .any(|program| matches!(program.as_str(), "curl" | "wget" | "dig" | "check_http"))
    {
        Detects::CrashAndHang
    } else {
        Detects::Unknown
    }
}

fn program_of(words: Vec<String>) -> Option<String> {
    words.into_iter().next().map(|program| file_name(&program).to_owned())
}

/// Returns the time limit of curl.
fn time_limit(line: CommandLine<'_>) -> Option<Duration> {
    let words = commands(line.words()).concat();
    let option = words.windows(2).find(|pair| matches!(pair[0].as_str(), "-m" | "--max-time"))?;
    parse_duration(&option[1]).filter(|limit| !limit.is_zero())
}
