//! `vrrpd doctor`: reads the configuration, has the host observed, and prints the diagnosis.

mod allow;
mod costs;
mod etcd;
mod json;
mod memory;
mod migration;
mod progress;
mod running;
#[cfg(test)]
mod tests;
mod text;

use std::io;
use std::path::Path;
use std::time::Duration;

use nix::unistd::geteuid;
use vrrpd_config::{FileSource, Level, Request, config_ids, read};
use vrrpd_control::client;
use vrrpd_doctor::{
    BalancerObservation, Check, Examination, Identity, Observation, Plan, Report, Severity, Shell, Skipped,
};
use vrrpd_model::config::Model;
use vrrpd_model::text::visible_path;
use vrrpd_proto::track::Interfaces;
use vrrpd_sys::doctor::{interfaces, observe, read_firewalld};
use vrrpd_sys::kernel::{enter_first_network_namespace, enter_network_namespace};

use self::costs::{Costs, Site};
use self::etcd::ReadEtcdVersions;
use self::migration::Differences;
use self::progress::Progress;
use super::message::{MessageFormat, render_problems};
use super::stream::Stream;
use super::subcommand::DoctorRequest;
use super::{Options, Outcome, keepalived};
use crate::exit::Exit;

/// The exit statuses of the Nagios convention.
const WARNING: Exit = Exit::Failure;
const CRITICAL: Exit = Exit::Usage;
const UNKNOWN: Exit = Exit::Unreachable;

/// Where firewall programs are installed.
const PROGRAM_DIRS: [&str; 4] = ["/usr/sbin", "/sbin", "/usr/local/sbin", "/usr/bin"];

/// Why nothing could be checked.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("cannot use the configuration; `vrrpd doctor --interface NAME` needs none\n{0}")]
    Configuration(String),
    #[error("{0} has no vrrp_instance or virtual_server for this node; -i selects the @ID lines")]
    NothingConfigured(String),
    #[error("cannot enter network namespace {0}: {1}")]
    Namespace(String, io::Error),
    #[error("cannot list the interfaces: {0}")]
    Interfaces(io::Error),
}

/// Runs `vrrpd doctor`. The calling thread stays in the network namespace that it has examined. `socket` is the
/// status socket of the daemon, which need not run.
pub fn run_doctor(
    request: &DoctorRequest,
    options: &Options,
    socket: &Path,
    vrrp_pid: Option<i32>,
    read_etcd_versions: ReadEtcdVersions,
) -> Exit {
    // Offline, because a missing interface or script must not prevent the other checks, and no agent must be run.
    let source = options.config.request(&options.file, Level::Offline);
    let diagnose = |model: Model| {
        let mut migration = Differences::default();
        let mut identity = None;
        let mut ids = Vec::new();
        if request.interface.is_none() {
            let is_running = client::status(socket, &[]).is_ok();
            migration =
                migration::find(&source, &model, is_running, options.name.is_installed_as_keepalived());
            ids = config_ids(&source, &FileSource::default()).unwrap_or_default();
            identity = Some(Identity::new(source.config_id.to_owned(), ids.clone()));
        }
        let mut report = examine(request, &model, migration, identity, socket)?;
        allow::apply(&mut report, &request.allowed, &source);
        memory::add_note(&mut report, vrrp_pid);
        let peer_priorities = costs::peer_priorities(&model, &source, &ids, &report);
        let costs = Costs::of(&model, &Site { peer_priorities, find_probe: &costs::find_local_probe });
        // Last, because it drops the privileges.
        etcd::add_notes(&model, &mut report, read_etcd_versions);
        Ok((report, costs))
    };
    let (report, costs) = match load(request, options, &source).and_then(diagnose) {
        Ok(diagnosis) => diagnosis,
        Err(error) => {
            if request.json {
                drop(Stream::Stdout.write(json::render_error(&error.to_string()).as_bytes()));
            }
            let mut message = format!("error: {error}");
            // Another user may merely be unable to read the file.
            if matches!(error, Error::Configuration(_)) && geteuid().is_root() && keepalived::is_running() {
                message = format!("{}\n{}", message.trim_end(), text::CANNOT_START);
            }
            return Outcome::error(UNKNOWN, message).print();
        }
    };
    let output = if request.json {
        json::render(&report, &costs)
    } else {
        text::render(&report, &costs, request.interface.as_ref(), Stream::Stdout.terminal())
    };
    let is_written =
        Stream::Stdout.status_after(Stream::Stdout.write(output.as_bytes()), Exit::Success) == Exit::Success;
    if is_written { status(&report) } else { UNKNOWN }
}

/// Returns the part of the configuration that is to be examined.
fn load(request: &DoctorRequest, options: &Options, source: &Request<'_>) -> Result<Model, Error> {
    let mut model = Model::default();
    if request.reads_configuration {
        let invalid =
            |problems: &[_]| Error::Configuration(render_problems(problems, MessageFormat::Short, false));
        model = read(source).for_start().map_err(|refusal| invalid(&refusal.problems))?;
    }
    if options.config.without_vrrp {
        model.instances.clear();
    }
    if request.interface.is_some() {
        model.instances.retain(|instance| instance.interface == request.interface);
        model.virtual_servers.clear();
    } else if model.instances.is_empty() && model.virtual_servers.is_empty() {
        return Err(Error::NothingConfigured(visible_path(&options.file)));
    }
    let place = &mut model.global.place;
    place.net_namespace = options.config.namespace.clone().or(place.net_namespace.take());
    Ok(model)
}

fn examine(
    request: &DoctorRequest,
    model: &Model,
    differences: Differences,
    identity: Option<Identity>,
    socket: &Path,
) -> Result<Report, Error> {
    let place = &model.global.place;
    if let Some(name) = &place.net_namespace {
        enter_network_namespace(name).map_err(|error| Error::Namespace(name.clone(), error))?;
    }
    let is_keepalived_running = keepalived::is_running();
    let (migration, migration_notes) = differences.into_warnings_and_notes(is_keepalived_running);
    let before = interfaces().map_err(Error::Interfaces)?;
    let mut examination = Examination::new(model, &before, request.interface.as_ref());
    let mut plan = examination.plan();
    let ipvs_namespace = place.net_namespace_ipvs.as_deref().filter(|_| !model.virtual_servers.is_empty());
    let mut ipvs_plan = Plan::default();
    if ipvs_namespace.is_some() {
        ipvs_plan.balancer = std::mem::take(&mut plan.balancer);
    }
    let duration = request.duration.unwrap_or_else(|| examination.default_duration());
    let duration = if plan.endpoints.is_empty() { Duration::ZERO } else { duration };
    let mut progress = Progress::new(duration, !request.json && Stream::Stderr.is_terminal());
    let mut observation = observe(&plan, &before, duration, &mut |elapsed| progress.show(elapsed));
    progress.erase();
    examination.exclude_changed(&interfaces().map_err(Error::Interfaces)?);
    let status = client::status(socket, &[]);
    let is_daemon_absent = status.is_err() && request.interface.is_none();
    if let Ok(reply) = status {
        observation.daemon = running::views(model, reply.value);
    }
    if observation.firewall.has_firewalld() && !model.own_interfaces().is_empty() {
        observation.firewalld = Some(read_firewalld());
    }

    let shell = Shell { namespace: place.net_namespace.as_deref(), has_program };
    let mut ipvs_shell = shell;
    if let Some(name) = ipvs_namespace {
        ipvs_shell.namespace = Some(name).filter(|name| !name.is_empty());
        observe_ipvs_namespace(ipvs_shell.namespace, &ipvs_plan, &mut observation);
    }
    let mut report = examination.diagnose(&observation, shell, ipvs_shell);
    if let Some(identity) = identity {
        identity.add_findings(model, &before, &mut report);
    }
    Ok(Report {
        migration,
        migration_notes,
        is_daemon_absent,
        is_before_migration: is_daemon_absent && is_keepalived_running,
        ..report
    })
}

/// Replaces what `observation` has about load balancing with that of the namespace of IPVS; `None` is the default one.
fn observe_ipvs_namespace(namespace: Option<&str>, plan: &Plan, observation: &mut Observation) {
    observation.forwarding.clear();
    observation.balancer = BalancerObservation::default();
    match namespace.map_or_else(enter_first_network_namespace, enter_network_namespace) {
        Ok(()) => {
            let there = observe(plan, &Interfaces::default(), Duration::ZERO, &mut |_| {});
            observation.forwarding = there.forwarding;
            observation.balancer = there.balancer;
            let is_about_ipvs = |skipped: &Skipped| matches!(skipped.check, Check::Counters | Check::Routes);
            observation.skipped.extend(there.skipped.into_iter().filter(is_about_ipvs));
        }
        Err(error) => {
            let reason = format!("cannot enter the network namespace of IPVS: {error}");
            observation.skipped.push(Skipped { check: Check::Forwarding, interface: None, reason });
        }
    }
}

fn has_program(name: &str) -> bool {
    PROGRAM_DIRS.iter().any(|directory| Path::new(directory).join(name).is_file())
}

/// Returns the exit status. A skipped check outranks a warning, because it may hide an error.
fn status(report: &Report) -> Exit {
    if report.count(Severity::Error) > 0 {
        CRITICAL
    } else if !report.unchecked.is_empty() {
        UNKNOWN
    } else if report.count(Severity::Warning) > 0 {
        WARNING
    } else {
        Exit::Success
    }
}
