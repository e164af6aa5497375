//! Notify scripts that take time and affect the clients. A script without a defined behavior does nothing.
//!
//! The scripts of one host run one after another, like scripts that take a lock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::notify::calls;
use vrrpd_proto::vrrp::Notice;

use super::Host;

/// What a notify script does.
#[derive(Clone, Debug)]
pub struct ScriptBehavior {
    pub duration: Duration,
    pub effect: ScriptEffect,
}

/// The effect of a notify script. A service is identified by the name of its check, which fails while the service is
/// stopped. All services run when a host is powered on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScriptEffect {
    /// The script only takes time, like one that sends a message.
    None,
    /// The service runs from the end of the script.
    StartService(String),
    /// The service is stopped from the start of the script.
    StopService(String),
    /// The service is stopped while the script runs.
    RestartService(String),
    /// The script takes the exclusive resource at its end, and fails if another host has it. If any script has this
    /// effect, a host answers clients only while it has the resource.
    AcquireResource,
    /// The script frees the exclusive resource at its end. A loss of power frees it too.
    ReleaseResource,
}

/// The notify scripts of all hosts, and the state that they change.
#[derive(Debug, Default)]
pub(super) struct NotifyScripts {
    /// The behavior of each program.
    behaviors: BTreeMap<String, ScriptBehavior>,
    hosts: BTreeMap<usize, HostScripts>,
    resource_owner: Option<usize>,
}

#[derive(Debug, Default)]
struct HostScripts {
    running: Option<Run>,
    waiting: VecDeque<ScriptBehavior>,
    stopped_services: BTreeSet<String>,
}

#[derive(Debug)]
struct Run {
    effect: ScriptEffect,
    ends_at: Instant,
}

impl NotifyScripts {
    pub(super) fn define(&mut self, program: &str, behavior: ScriptBehavior) {
        self.behaviors.insert(program.to_owned(), behavior);
    }

    /// Queues the scripts for a notification. Returns whether there are any, and [`Self::advance`] must be called.
    pub(super) fn queue(&mut self, host: usize, notice: &Notice) -> bool {
        let mut has_queued = false;
        for call in calls(notice) {
            if let Some(behavior) = call.command.argv.first().and_then(|program| self.behaviors.get(program))
            {
                self.hosts.entry(host).or_default().waiting.push_back(behavior.clone());
                has_queued = true;
            }
        }
        has_queued
    }

    /// Ends the script of `host` if it is due, and starts the next one. Returns when a script that it has started ends.
    pub(super) fn advance(&mut self, now: Instant, host: usize) -> Option<Instant> {
        let scripts = self.hosts.get_mut(&host)?;
        if let Some(ended) = scripts.running.take_if(|run| run.ends_at <= now) {
            match ended.effect {
                ScriptEffect::StartService(check) | ScriptEffect::RestartService(check) => {
                    scripts.stopped_services.remove(&check);
                }
                ScriptEffect::AcquireResource => drop(self.resource_owner.get_or_insert(host)),
                ScriptEffect::ReleaseResource => drop(self.resource_owner.take_if(|owner| *owner == host)),
                ScriptEffect::None | ScriptEffect::StopService(_) => {}
            }
        }
        if scripts.running.is_some() {
            return None;
        }

        let ScriptBehavior { duration, effect } = scripts.waiting.pop_front()?;
        if let ScriptEffect::StopService(check) | ScriptEffect::RestartService(check) = &effect {
            scripts.stopped_services.insert(check.clone());
        }
        let ends_at = now + duration;
        scripts.running = Some(Run { effect, ends_at });
        Some(ends_at)
    }

    pub(super) fn power_off(&mut self, host: usize) {
        self.hosts.remove(&host);
        self.resource_owner.take_if(|owner| *owner == host);
    }

    /// Whether `check` passes on `host`: no fault is injected, and no script has stopped the service that it tests.
    pub(super) fn check_passes(&self, hosts: &[Host], host: usize, check: &str) -> bool {
        let is_stopped =
            self.hosts.get(&host).is_some_and(|scripts| scripts.stopped_services.contains(check));
        !is_stopped && !hosts[host].failing.contains(check)
    }

    /// Whether the scripts pass on an exclusive resource, and `host` does not have it.
    pub(super) fn lacks_resource(&self, host: usize) -> bool {
        let is_needed = self.behaviors.values().any(|script| script.effect == ScriptEffect::AcquireResource);
        is_needed && self.resource_owner != Some(host)
    }
}
