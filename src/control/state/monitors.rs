//! Builds the API form of health checks, client probes, tracked files, tracked processes and BFD sessions.

use std::collections::HashSet;

use vrrpd_model::text::Redacted;
use vrrpd_proto::track::{ClientProbeState, RunResult};

use super::cache::StateCache;
use super::description::InstanceDescription;
use super::updates::TrackScriptStatus;
use crate::api::{
    Check, CheckState, ClientProbe, Monitors, TrackFile, TrackProcess, VirtualServer, WallClock,
};

/// Returns all tracked objects of the node.
pub(super) fn all(cache: &StateCache) -> Monitors {
    let mut monitors = select(cache, |_| true);
    monitors.client_probes = client_probes(cache, &cache.description().instances);
    monitors
}

/// Returns the objects that `instances` track, and the BFD sessions that the real servers of `servers` check.
pub(super) fn tracked_by(
    cache: &StateCache,
    instances: &[&InstanceDescription],
    servers: &[VirtualServer],
) -> Monitors {
    let mut tracked = TrackedNames::default();
    for instance in instances {
        tracked.add_instance(instance);
    }
    for server in servers {
        tracked.add_virtual_server(server);
    }

    let mut monitors = select(cache, |script| tracked.has_script(script));
    monitors.track_files.retain(|file| tracked.files.contains(&file.name));
    monitors.track_processes.retain(|process| tracked.processes.contains(&process.name));
    monitors.client_probes = client_probes(cache, instances.iter().copied());
    monitors.bfd_sessions.retain(|session| tracked.sessions.contains(&session.name));
    monitors
}

/// The names of some instances, and of the objects that they or some virtual servers track.
#[derive(Default)]
struct TrackedNames<'a> {
    instances: HashSet<&'a String>,
    files: HashSet<&'a String>,
    processes: HashSet<&'a String>,
    sessions: HashSet<&'a String>,
}

impl<'a> TrackedNames<'a> {
    fn add_instance(&mut self, instance: &'a InstanceDescription) {
        self.instances.insert(&instance.name);
        self.files.extend(&instance.track_files);
        self.processes.extend(&instance.track_processes);
        self.sessions.extend(&instance.bfd_sessions);
    }

    fn add_virtual_server(&mut self, server: &'a VirtualServer) {
        for check in server.real_servers.iter().flat_map(|real| &real.checks) {
            if check.check == "BFD_CHECK" {
                self.sessions.insert(&check.target);
            }
        }
    }

    fn has_script(&self, script: &TrackScriptStatus) -> bool {
        script.instances.iter().any(|name| self.instances.contains(name))
    }
}

fn select(cache: &StateCache, is_wanted: impl Fn(&TrackScriptStatus) -> bool) -> Monitors {
    let (global, description) = (cache.global(), cache.description());
    // A check whose `track_script` entries are all ignored is in both lists, and only the omitted one gives the reason.
    let omitted: HashSet<&str> = global.omitted_scripts.iter().map(|script| &*script.name).collect();
    let defined =
        global.scripts.iter().filter(|one| !one.instances.is_empty() || !omitted.contains(&*one.name));
    let scripts = defined.chain(&global.omitted_scripts).filter(|script| is_wanted(script));
    let files = description.track_files.iter().zip(&global.file_values);
    let processes = description.track_processes.iter().zip(&global.processes);
    Monitors {
        checks: scripts.map(|script| check(script, cache.clock())).collect(),
        track_files: files.map(|(name, &value)| TrackFile { name: name.clone(), value }).collect(),
        track_processes: processes
            .map(|(name, &(count, quorum_met))| TrackProcess { name: name.clone(), count, quorum_met })
            .collect(),
        bfd_sessions: cache.bfd_sessions(),
        client_probes: Vec::new(),
    }
}

fn client_probes<'a>(
    cache: &StateCache,
    instances: impl IntoIterator<Item = &'a InstanceDescription>,
) -> Vec<ClientProbe> {
    let mut probes = Vec::new();
    for instance in instances {
        let Some(probe) = cache.status_of(instance).and_then(|status| status.client_probe.as_ref()) else {
            continue;
        };
        let mut detail = match &probe.state {
            ClientProbeState::Paused(reason) => reason.to_string(),
            ClientProbeState::Pending(None) => "no result yet".to_owned(),
            ClientProbeState::Pending(Some(failure)) => format!("not counted yet: {}", failure.text),
            ClientProbeState::Passing => "succeeded".to_owned(),
            ClientProbeState::Failing(failure) => failure.text.to_string(),
            ClientProbeState::Inherited(None) => "no run has succeeded since the last outage".to_owned(),
            ClientProbeState::Inherited(Some(failure)) => format!("still failing: {}", failure.text),
        };
        for line in &probe.skipped {
            detail += &format!("; the probe of {} is paused, because {}", line.address, line.reason);
        }
        let (state, since) = ((&probe.state).into(), cache.clock().at(probe.since));
        probes.push(ClientProbe { name: instance.name.clone(), state, since, detail });
    }
    probes
}

fn check(script: &TrackScriptStatus, clock: WallClock) -> Check {
    let state = match script.passes {
        Some(false) if !script.is_effective => CheckState::Failing,
        _ if script.disabled.is_some() => CheckState::Disabled,
        Some(true) => CheckState::Passing,
        Some(false) => CheckState::Failing,
        None if script.instances.is_empty() => CheckState::Unused,
        None => CheckState::Pending,
    };
    // The last run of a failing check may be a success that counts toward `rise`.
    let failure = script.last_failure.as_ref().filter(|_| state == CheckState::Failing);
    let run = failure.or(script.last_result.as_ref());
    let (detail, output) = match &script.disabled {
        Some(reason) if state == CheckState::Disabled => (reason.clone(), None),
        _ => run.map(RunResult::parts).unwrap_or_default(),
    };

    Check {
        name: script.name.clone(),
        probes: script.probes.iter().map(ToString::to_string).collect(),
        state,
        in_effect: script.is_effective && script.disabled.is_none(),
        since: script.since.map(|since| clock.at(since)),
        at: run.map(|run| clock.at(run.at)),
        exit_status: run.and_then(|run| run.exit_status()),
        detail: detail.to_string(),
        output: output.map(ToString::to_string).unwrap_or_default(),
        full_probes: script.probes.iter().map(Redacted::full).collect(),
        full_detail: detail.full(),
        full_output: output.and_then(Redacted::full),
    }
}
