//! Records since when each instance has had each of its faults and priority penalties.

use std::time::Duration;

use rustc_hash::FxHashMap;
use vrrpd_model::config::RoleChecks;
use vrrpd_model::units::{Family, Instant};

use super::assess::{Contribution, HostView, Tracked};
use crate::drain::{Health, Symptom};
use crate::track::{RunEnd, ScriptMonitor};
use crate::vrrp::{Fault, HiccupCause, InstanceId};

/// How long an IPv6 instance without a source address counts as healthy. After a link flap, the kernel reports the new
/// link-local address only when duplicate address detection has ended, which takes up to 2 s.
const ADDRESS_DETECTION_TIME: Duration = Duration::from_secs(3);

/// The origin of an instance's fault or priority penalty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Tracked(Tracked),
    /// A fault that no tracked object causes, such as a missing source address.
    Instance(Fault),
}

/// A fault or a priority penalty of one instance.
#[derive(Debug)]
pub(super) struct Impairment {
    pub(super) source: Source,
    /// The amount by which the priority is lower than without the impairment; `None` for a fault.
    pub(super) penalty: Option<u64>,
    pub(super) since: Instant,
    /// Whether the instance has had the impairment ever since it was started or reconfigured.
    pub(super) is_initial: bool,
}

impl Impairment {
    pub(super) fn is_role_check(&self, roles: &RoleChecks) -> bool {
        matches!(&self.source, Source::Tracked(tracked) if tracked.is_role_check(roles))
    }

    fn health(&self, now: Instant, family: Family, roles: &RoleChecks, host: &HostView<'_>) -> Health {
        match &self.source {
            _ if self.is_role_check(roles) => Health::Lost,
            Source::Tracked(Tracked::Script(name)) => match host.check(name) {
                Some(check) => self.health_of_check(check),
                None => Health::Failing(Symptom::FailingCheck, self.since),
            },
            Source::Tracked(Tracked::Interface(_)) => Health::Failing(Symptom::NoLink, self.since),
            // A node whose address stays away may have lost its routes to the clients too. They must then reconnect.
            Source::Instance(Fault::NoSource) => {
                let detection = if family == Family::V6 { ADDRESS_DETECTION_TIME } else { Duration::ZERO };
                let since = self.since + detection;
                if now < since { Health::Healthy } else { Health::Failing(Symptom::NoLink, since) }
            }
            Source::Tracked(Tracked::File(_) | Tracked::Process(_) | Tracked::Bfd(_))
            | Source::Instance(_) => Health::Lost,
        }
    }

    fn health_of_check(&self, check: &ScriptMonitor) -> Health {
        // The latest run counts, however many more `rise` needs.
        if check.contrary_results() > 0 {
            return Health::Healthy;
        }
        let is_refused = check.last_result().is_some_and(|result| result.end == RunEnd::ProbeRefused);
        let symptom = if is_refused { Symptom::RefusedProbe } else { Symptom::FailingCheck };
        Health::Failing(symptom, check.failing_since().unwrap_or(self.since))
    }
}

/// The impairments of all instances. A healthy instance has no entry.
#[derive(Debug, Default)]
pub(super) struct ImpairmentTable(FxHashMap<InstanceId, Vec<Impairment>>);

impl ImpairmentTable {
    /// Replaces the impairments of an instance. Those that it already had keep their start time. `is_initial` is set
    /// when the instance is being started or reconfigured.
    pub(super) fn record(
        &mut self,
        now: Instant,
        id: InstanceId,
        faults: &[Fault],
        penalties: Vec<Contribution>,
        is_initial: bool,
    ) {
        let before = self.0.remove(&id).unwrap_or_default();
        let faults = faults.iter().map(|fault| (source_of(fault), None));
        let penalties =
            penalties.into_iter().map(|one| (Source::Tracked(one.tracked), Some(one.weight.unsigned_abs())));
        let dated = |(source, penalty)| {
            let earlier = before.iter().find(|earlier| earlier.source == source);
            let (since, is_initial) = earlier.map_or((now, is_initial), |one| (one.since, one.is_initial));
            Impairment { source, penalty, since, is_initial }
        };
        let current: Vec<Impairment> = faults.chain(penalties).map(dated).collect();
        if !current.is_empty() {
            self.0.insert(id, current);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn remove(&mut self, id: InstanceId) {
        self.0.remove(&id);
    }

    /// Iterates over the tracked objects that lower the priority of an instance.
    pub(super) fn penalties(&self, id: InstanceId) -> impl Iterator<Item = &Tracked> {
        self.of(id).iter().filter(|one| one.penalty.is_some()).filter_map(|one| match &one.source {
            Source::Tracked(tracked) => Some(tracked),
            Source::Instance(_) => None,
        })
    }

    /// Returns whether an instance could serve its connections.
    pub(super) fn health(
        &self,
        now: Instant,
        id: InstanceId,
        family: Family,
        roles: &RoleChecks,
        host: &HostView<'_>,
    ) -> Health {
        self.of(id)
            .iter()
            .map(|one| one.health(now, family, roles, host))
            .fold(Health::Healthy, Health::worse)
    }

    /// Returns the newest failure of a check or a link, with its start time.
    pub(super) fn possible_hiccup(&self, id: InstanceId) -> Option<(Instant, HiccupCause)> {
        let failures = self.of(id).iter().filter_map(|one| match &one.source {
            Source::Tracked(Tracked::Script(name)) => Some((one.since, HiccupCause::Check(name.clone()))),
            Source::Tracked(Tracked::Interface(name)) => Some((one.since, HiccupCause::Link(name.clone()))),
            Source::Tracked(_) | Source::Instance(_) => None,
        });
        failures.max_by_key(|(since, _)| *since)
    }

    pub(super) fn of(&self, id: InstanceId) -> &[Impairment] {
        self.0.get(&id).map_or(&[], Vec::as_slice)
    }
}

fn source_of(fault: &Fault) -> Source {
    Tracked::of_fault(fault).map_or_else(|| Source::Instance(fault.clone()), Source::Tracked)
}
