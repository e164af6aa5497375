//! Lints for health checks whose result does not follow the state of the service.

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_host::Identity;
use vrrpd_host::script::file_name;
use vrrpd_model::config::{Model, Test, TrackProcess, VrrpInstance};
use vrrpd_model::text::{nearest, seconds};

use super::Finding;
use super::command_line::{CommandLine, shell_words};
use super::destination::Request;
use super::health_checks::{HealthChecks, Script, Subject, named_server};
use super::scripts::LONGEST_DETECTION;

pub(super) fn lint(model: &Model, checks: &HealthChecks<'_>, found: &mut Vec<Finding>) {
    let tracked_files: FxHashSet<&str> = model.track_files.iter().map(|file| file.path.as_str()).collect();
    for script in checks.tracked() {
        let name = script.name();
        let mut add = |code, text| found.push(Finding::of_script(name, code, script.keyword(), text));

        if let Some(reason) = why_it_cannot_fail(script, &tracked_files) {
            let text = format!(
                "`{name}` succeeds even if the service has failed, because {reason}; make it exit with the status of the test"
            );
            add("check-cannot-fail", text);
        }
        if script.command_line().is_some_and(|line| line.kills_processes()) {
            let text = format!(
                "`{name}` terminates the processes that it looks for; add `-0`, which sends no signal"
            );
            add("check-stops-service", text);
        }
        if let Some(server) = script.process.as_deref().and_then(misspelled_server) {
            add("check-cannot-pass", misspelling_text(name, server));
        }
        if let Some(user) = user_without_permission(script, model) {
            let text = format!(
                "`{name}` runs as `{user}`, which may not signal other users' processes, so it never succeeds; use \
                 `pidof`, or add `user root` to the block"
            );
            add("check-cannot-pass", text);
        }
        for destination in &script.destinations {
            if let (Request::Http { tls, .. }, Some(port)) = (&destination.request, destination.port)
                && let Some(mismatch) = tls_mismatch(*tls, port)
            {
                add("wrong-protocol", format!("`{name}` {mismatch}; correct the scheme or the port"));
            }
        }
    }

    lint_processes(model, found);
    for instance in &model.instances {
        found.extend(reversed_check(instance, checks));
        found.extend(stopped_service(instance, checks));
    }
}

fn lint_processes(model: &Model, found: &mut Vec<Finding>) {
    // Whether any instance tracks the process with `reverse`.
    let mut reversed: FxHashMap<&str, bool> = FxHashMap::default();
    for entry in model.instances.iter().flat_map(|instance| &instance.track_processes) {
        *reversed.entry(&entry.name).or_default() |= entry.reverse;
    }

    for process in &model.track_processes {
        let TrackProcess { name, terminate_delay, .. } = process;
        let Some(&is_reversed) = reversed.get(name.as_str()) else { continue };
        let mut add = |code, keyword, text| {
            found.push(Finding { code, block: "vrrp_track_process", name: name.clone(), keyword, text });
        };

        if let Some(server) = misspelled_server(&process.process) {
            add("check-cannot-pass", "process", misspelling_text(name, server));
        }
        let forbids_process = process.quorum_max == Some(0);
        if let Some(server) = named_server(&process.process).filter(|_| forbids_process != is_reversed) {
            let cause = if is_reversed { "`reverse`" } else { "`quorum_max 0`" };
            let text = format!("with {cause}, `{name}` counts as failed while {server} runs; remove {cause}");
            add("check-reversed", "quorum_max", text);
        }
        if *terminate_delay > LONGEST_DETECTION {
            let text = format!(
                "`{name}` fails only {} after the process has exited; lower the delay, which is in seconds",
                seconds(*terminate_delay)
            );
            add("check-too-slow", "terminate_delay", text);
        }
    }
}

/// Returns the script's user, if the script signals a common server that does not run as that user.
fn user_without_permission<'m>(script: &Script<'m>, model: &'m Model) -> Option<&'m str> {
    /// Servers whose workers run as `nobody` in some builds. One permitted signal is enough for `killall` and `pkill`.
    const WITH_WORKERS_OF_NOBODY: [&str; 2] = ["nginx", "squid"];

    let Test::Run(command) = &script.settings.test else { return None };
    let user = command.account.as_ref().or(model.global.script_user.as_ref())?.user.as_str();
    let words = CommandLine::new(&command.argv).null_signal_command()?;
    // `kill` gets the main process from a PID file.
    let signals_workers = file_name(words.first()?) != "kill";
    let server = if signals_workers {
        words.iter().find_map(|word| named_server(word).or((word == "sshd").then_some("sshd")))?
    } else {
        script.server?
    };

    let is_denied = match user {
        "nobody" => !(signals_workers && WITH_WORKERS_OF_NOBODY.contains(&server)),
        Identity::DEFAULT_USER => true,
        _ => false,
    };
    is_denied.then_some(user)
}

fn why_it_cannot_fail(script: &Script<'_>, tracked_files: &FxHashSet<&str>) -> Option<String> {
    let line = script.command_line()?;
    // Such a command passes its result on through the file.
    let writes_tracked_file =
        shell_words(line.shell_text().unwrap_or_default()).any(|word| tracked_files.contains(word));
    if writes_tracked_file { None } else { line.why_it_cannot_fail() }
}

/// Returns the common server of whose name `process` is a misspelling. Short names resemble too many others.
fn misspelled_server(process: &str) -> Option<&'static str> {
    const CANDIDATES: [&str; 3] = ["haproxy", "nginx", "pgbouncer"];

    let server = nearest(process, CANDIDATES)?;
    // `pgrep` matches a part of a name, and a second instance of a server often has a suffix.
    let is_variant = process.contains(server) || server.contains(process);
    let is_pattern = !process.chars().all(|c| c.is_ascii_alphanumeric());
    // Many other programs end in `proxy`.
    let is_other = process.chars().next() != server.chars().next();
    (!is_variant && !is_pattern && !is_other).then_some(server)
}

fn misspelling_text(check: &str, server: &str) -> String {
    format!(
        "`{check}` looks for a process whose name resembles `{server}`, so it probably never succeeds; correct the name"
    )
}

/// Describes an HTTP request that goes to the standard port of the other scheme.
pub(super) fn tls_mismatch(tls: bool, port: u16) -> Option<&'static str> {
    match (tls, port) {
        (true, 80) => Some("uses TLS on port 80, where servers expect plain HTTP"),
        (false, 443) => Some("uses plain HTTP on port 443, where servers expect TLS"),
        _ => None,
    }
}

/// Reports `reverse` on the check of a server, which makes a node with a failed server the preferred one.
fn reversed_check(instance: &VrrpInstance, checks: &HealthChecks<'_>) -> Option<Finding> {
    let mut services =
        checks.tracked_by(instance).filter(|tracked| tracked.script.subject == Subject::LocalService);
    let first = services.next()?;
    // Beside an ordinary check, a reversed one detects a condition such as a maintenance page.
    if !first.reverse || services.any(|tracked| !tracked.reverse) || first.script.selects_role {
        return None;
    }
    if first.script.process.as_deref().is_some_and(|process| named_server(process).is_none()) {
        return None;
    }

    let text = format!(
        "`{}` is tracked with `reverse`, so a node loses the VIPs while its service works; remove `reverse`",
        first.script.name()
    );
    Some(Finding::of_instance(&instance.name, "check-reversed", "track_script", text))
}

/// Reports a notify script that stops the service which the node needs in order to become or stay MASTER.
fn stopped_service(instance: &VrrpInstance, checks: &HealthChecks<'_>) -> Option<Finding> {
    for (keyword, command) in
        [("notify_master", &instance.notify.master), ("notify_backup", &instance.notify.backup)]
    {
        let Some(command) = command else { continue };
        let Some(service) = CommandLine::new(&command.argv).service_of("stop") else { continue };

        let is_service = |script: &Script<'_>| {
            script.process.as_deref() == Some(service) || script.server == Some(service)
        };
        let mut scripts =
            checks.tracked_by(instance).filter(|tracked| !tracked.reverse && is_service(tracked.script));
        let script = scripts.next().map(|tracked| tracked.script.name());
        let process = instance
            .track_processes
            .iter()
            .find(|entry| !entry.reverse && named_server(&entry.name) == Some(service));
        let Some(check) = script.or(process.map(|entry| entry.name.as_str())) else { continue };

        let text = format!(
            "`{keyword}` stops the service that `{check}` tests, so that check fails on a node that must hold the VIPs; \
             keep the service running on all nodes"
        );
        return Some(Finding::of_instance(&instance.name, "check-stops-service", keyword, text));
    }
    None
}
