//! Finds the failing checks with `selects_role`. They raise no health problem, but other nodes must know of them.

use std::collections::{BTreeSet, HashMap};

use vrrpd_model::config::RoleChecks;
use vrrpd_proto::engine::{InstanceStatus, Tracked};
use vrrpd_proto::health::Failure;
use vrrpd_proto::vrrp::Fault;

use super::cache::StateCache;

/// The failing role checks of this node.
pub(super) struct RoleFailures<'a> {
    roles: &'a RoleChecks,
    /// The role checks that put each sync group into FAULT.
    by_group: HashMap<&'a str, BTreeSet<Failure>>,
}

impl<'a> RoleFailures<'a> {
    pub(super) fn new(cache: &'a StateCache) -> Self {
        let mut found = Self { roles: &cache.description().role_checks, by_group: HashMap::new() };
        for described in &cache.description().instances {
            let Some(group) = &described.group else { continue };
            let Some(status) = cache.status_of(described) else { continue };
            for fault in status.faults.iter().filter(|fault| !matches!(fault, Fault::SyncGroup(_))) {
                let checks = found.causes_of(fault);
                found.by_group.entry(group).or_default().extend(checks);
            }
        }
        found
    }

    /// Returns the role checks that put an instance into FAULT or lower its priority.
    pub(super) fn of(&self, status: &InstanceStatus) -> BTreeSet<Failure> {
        let mut checks: BTreeSet<Failure> =
            status.faults.iter().flat_map(|fault| self.causes_of(fault)).collect();
        checks.extend(status.penalties.iter().filter_map(|tracked| self.role_check(tracked)));
        checks
    }

    /// Whether an instance is in FAULT only because of role checks.
    pub(super) fn explain_fault(&self, status: &InstanceStatus) -> bool {
        !status.faults.is_empty() && status.faults.iter().all(|fault| !self.causes_of(fault).is_empty())
    }

    /// Returns the role checks that cause `fault`.
    pub(super) fn causes_of(&self, fault: &Fault) -> BTreeSet<Failure> {
        let tracked = match fault {
            Fault::Script(name) | Fault::Probes(name) => Tracked::Script(name.clone()),
            Fault::File(name) => Tracked::File(name.clone()),
            Fault::SyncGroup(group) => return self.by_group.get(&**group).cloned().unwrap_or_default(),
            _ => return BTreeSet::new(),
        };
        self.role_check(&tracked).into_iter().collect()
    }

    /// Returns the failure of `tracked`, if that is a role check.
    pub(super) fn role_check(&self, tracked: &Tracked) -> Option<Failure> {
        match tracked {
            Tracked::Script(name) if self.roles.scripts.contains(name) => Some(Failure::Check(name.clone())),
            Tracked::File(name) if self.roles.files.contains(name) => {
                Some(Failure::TrackedFile(name.clone()))
            }
            _ => None,
        }
    }
}
